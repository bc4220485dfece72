//! Records in PostgreSQL. `.ci/postgres` runs the ignored tests, each with a server of its own.

#[cfg(feature = "slow")]
mod archives;
#[cfg(feature = "slow")]
mod bucket;
#[cfg(feature = "slow")]
mod certificates;
#[cfg(feature = "slow")]
mod databases;
#[cfg(feature = "slow")]
mod effects;
#[cfg(feature = "slow")]
mod failing_methods;
#[cfg(feature = "slow")]
mod failures;
#[cfg(feature = "slow")]
mod indexes;
#[cfg(feature = "slow")]
mod isolation;
#[cfg(feature = "slow")]
mod json_view;
#[cfg(feature = "slow")]
mod locks;
#[cfg(feature = "slow")]
mod mistakes;
#[cfg(feature = "slow")]
mod outages;
#[cfg(feature = "slow")]
mod poolers;
mod proxy;
#[cfg(feature = "slow")]
mod records;
#[cfg(feature = "slow")]
mod rows;
pub(crate) mod server;
#[cfg(feature = "slow")]
mod standbys;
#[cfg(feature = "slow")]
mod stores;
#[cfg(feature = "slow")]
mod wrong_databases;

use std::convert::identity;

use quorate::prelude::*;
use quorate_regions::cli::{self, Exit};
use quorate_regions::config::ConfigBuilder;
use quorate_regions::testing::{TestCluster, TestNode};
use quorate_regions::{ClusterBuilder, ClusterSupervisor};
use tests::PATIENCE;
use tests::three_regions::until;
use tokio::task::JoinSet;

use self::server::Server;

static CARTS: Name<Cart> = Name::new("carts");
static CHILDREN: Name<ClusterSupervisor<Cart, u64>> = Name::new("children");
const DAY: Duration = Duration::from_hours(24);
const ONE_NODE: [(&str, usize); 1] = [("east", 1)];

/// The cart of one customer.
#[actor]
pub struct Cart(#[autosaved] Vec<String>);

#[actor]
impl Cart {
    /// Adds an item unless the cart has it, so a call may be repeated.
    pub fn add(&mut self, item: String) {
        if !self.0.contains(&item) {
            self.0.push(item);
        }
    }

    /// Adds a gift after a day.
    pub async fn promise(&mut self, cx: &mut Context<Self>) -> Result<(), SaveError> {
        cx.remind("gift", |me| me.add("gift".into()), DAY).await
    }

    /// Stops the actor, so that the next call loads the cart.
    pub fn leave(&self, cx: &mut Context<Self>) {
        cx.stop();
    }

    /// Returns the items.
    pub fn items(&self) -> Vec<String> {
        self.0.clone()
    }
}

fn spec() -> ChildSpec<Cart> {
    Cart::spec().view(|items: &Vec<String>| serde_json::json!(items))
}

fn program(node: ClusterBuilder) -> ClusterBuilder {
    node.keyed(CARTS, |key| {
        if key == "brief" {
            spec().forget_after(DAY)
        } else {
            spec()
        }
    })
}

fn in_postgres(config: ConfigBuilder) -> ConfigBuilder {
    config.set("singletons.carts.store", "postgres")
}

/// Lets requests fail soon.
fn impatient(config: ConfigBuilder) -> ConfigBuilder {
    in_postgres(config).set("postgres.timeout", "1s")
}

async fn start(
    server: &Server,
    regions: &[(&str, usize)],
    configure: impl FnOnce(ConfigBuilder) -> ConfigBuilder,
    program: fn(ClusterBuilder) -> ClusterBuilder,
) -> TestCluster {
    let configure = |config: ConfigBuilder| {
        let config = config.set("postgres.url_file", server.file("url"));
        configure(config.set("postgres.timeout", PATIENCE))
    };
    let cluster = TestCluster::start_with(regions, configure, program);
    cluster.await.expect("it starts")
}

async fn add(node: &TestNode, key: &str, item: &str) {
    let cart = node.keyed(CARTS).get(key);
    until("a save", async || cart.add(item.into()).await.ok()).await;
}

/// Calls `add` once, and describes its failure.
async fn try_add(node: &TestNode, key: &str, item: &str) -> Result<(), String> {
    let cart = node.keyed(CARTS).get(key);
    let added = cart.add(item.into()).timeout(PATIENCE).await;
    added.map_err(|error| format!("{error:?}: {error}"))
}

/// Gives each cart its key as an item, all at once, so that saves share their batches.
async fn fill(node: &TestNode, keys: &[String]) {
    let mut saves = JoinSet::new();
    for key in keys {
        let (cart, key) = (node.keyed(CARTS).get(key), key.clone());
        saves.spawn(async move { while cart.add(key.clone()).await.is_err() {} });
    }
    let saved = tokio::time::timeout(PATIENCE, saves.join_all());
    saved.await.expect("all are saved");
}

fn numbers(count: usize) -> Vec<String> {
    (0..count).map(|it| it.to_string()).collect()
}

/// Waits until the node has opened each shard of the carts.
async fn all_shards_open(server: &Server) {
    let opened = "SELECT count(*) FROM quorate_shards WHERE is_opened";
    server.until(opened, "64").await;
}

/// Returns the first answer of a cart.
async fn items(node: &TestNode, key: &str) -> Vec<String> {
    let cart = node.keyed(CARTS).get(key);
    until("the items", async || cart.items().await.ok()).await
}

/// Waits until saves of a key fail for this reason. No save may succeed before.
async fn assert_refused(node: &TestNode, key: &str, reason: &'static str) {
    let cart = node.keyed(CARTS).get(key);
    until(reason, async || {
        let saved = cart.add("refused".into()).await;
        assert!(saved.is_err(), "{reason}");
        let (_, status) = quorate(node, "status").await;
        assert!(!format!("{saved:?} {status}").contains(server::PASSWORD));
        status.contains(reason).then_some(())
    })
    .await;
}

async fn views(server: &Server, key: &str) -> Vec<String> {
    server
        .sql(&format!(
            "SELECT view FROM quorate_records WHERE key = '{key}' ORDER BY name"
        ))
        .await
}

async fn quorate(node: &TestNode, command: &str) -> (Exit, String) {
    let file = node.config_file().to_str().expect("a name in Unicode");
    let arguments = ["quorate", "--config", file]
        .into_iter()
        .chain(command.split(' '));
    let mut output = Vec::new();
    let exit = cli::run(arguments.map(std::ffi::OsString::from), &mut output, false);
    let exit = tokio::time::timeout(PATIENCE, exit).await.expect(command);
    (exit, String::from_utf8(output).expect("text"))
}

#[tokio::test]
async fn a_node_does_not_start_with_a_wrong_url_and_does_not_print_it() {
    let file = tempfile::NamedTempFile::new().expect("a file");
    std::fs::write(&file, "host=/nowhere password=open sesame=1").expect("a file");
    let configure = |config: ConfigBuilder| config.set("postgres.url_file", file.path());
    let error = TestCluster::start_with(&ONE_NODE, configure, identity).await;
    let error = format!("{0} {0:?}", error.expect_err("it is refused"));
    assert!(
        error.contains("is invalid") && !error.contains("sesame"),
        "{error}"
    );
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn callers_learn_that_the_database_of_a_new_name_cannot_be_reached() {
    let folder = tempfile::tempdir().expect("a folder");
    let url = folder.path().join("url");
    std::fs::write(&url, format!("host={}", folder.path().display())).expect("a file");
    let configure = |config| impatient(config).set("postgres.url_file", &*url);
    let cluster = TestCluster::start_with(&ONE_NODE, configure, program).await;
    let cluster = cluster.expect("it starts");
    // Only the first shard asks the database. These keys are in different shards.
    for key in ["ann", "bob"] {
        until("the cause", async || {
            let error = try_add(cluster.node("east", 0), key, "tea").await.err()?;
            error.contains("PostgreSQL is unavailable").then_some(())
        })
        .await;
    }
}

#[tokio::test]
async fn a_singleton_has_no_store() {
    let configure = |config: ConfigBuilder| config.set("singletons.carts.store", "regions");
    let error = TestCluster::start_with(&ONE_NODE, configure, |it| it.singleton(CARTS, spec()));
    let error = error.await.expect_err("it is refused").to_string();
    assert!(
        error.contains("remove `store` from [singletons.carts]"),
        "{error}"
    );
}
