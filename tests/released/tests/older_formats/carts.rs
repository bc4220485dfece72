//! Opens clusters whose data is behind their release, also while a voter or a region stays down.

use std::path::Path;

use quorate_regions::{Cluster, Config};
use tempfile::TempDir;
use tokio::task::JoinSet;
use tokio::time::timeout;

use crate::common::{PATIENCE, becomes};
use crate::files::{copy_all, lock};
use crate::server::Server;
use crate::stored::carts::program::{self, CARTS, IMPORTERS, INVOICES, ORDERS};
use crate::stored::carts::{FEED, GUESTS, IMPORTED, ONE_REGION, ORDER, config, with_database};

#[test]
fn a_default_cluster_opens_without_one_voter_and_then_with_it() {
    let config = |dir: &Path, node| config(dir, &ONE_REGION, node).build().expect("it is valid");
    opens("default", 3, 1, config);
}

#[test]
fn maps_are_imported_without_one_region_which_then_catches_up() {
    opens("map", 3, 1, |dir, node| program::config(dir, 3, node));
}

#[test]
fn an_interrupted_import_goes_on() {
    opens("importing", 3, 1, |dir, node| program::config(dir, 3, node));
}

#[test]
fn a_region_on_format_1_catches_up_with_newer_ones() {
    let invoice = ORDERS.len() as u64 + 1;
    opens("mixed", 3, invoice, |dir, node| {
        program::config(dir, 3, node)
    });
}

#[test]
#[ignore = "needs PostgreSQL: .ci/run postgres"]
fn tables_of_version_1_open() {
    let server = Server::start(&["carts"]);
    let dump = Path::new(env!("CARGO_MANIFEST_DIR")).join("data/carts/postgres/carts.sql");
    server.load("carts", &dump);
    opens("postgres", 1, 1, |dir, _| {
        let config = with_database(dir, &server.url_file("carts"));
        config.build().expect("it is valid")
    });
}

/// Starts a majority of the nodes of a folder, and finds all actors. If there are three nodes, the
/// last one then takes the place of the first, and must find the actors and their new items.
fn opens(folder: &str, nodes: usize, invoice: u64, config: impl Fn(&Path, usize) -> Config) {
    let (_lock, copy) = (lock("data"), TempDir::new().expect("a directory"));
    let data = Path::new(env!("CARGO_MANIFEST_DIR")).join("data/carts");
    copy_all(&data.join(folder), copy.path()).expect("the data are copied");
    let join = |node| program::join(config(copy.path(), node));
    // The runtime is dropped before the lock, so the next test finds the addresses free.
    let runtime = tokio::runtime::Runtime::new().expect("a runtime");
    runtime.block_on(async {
        let majority: JoinSet<_> = (0..=nodes / 2).map(join).collect();
        let majority = timeout(PATIENCE, majority.join_all()).await;
        let mut majority = majority.expect("the nodes join in time");
        has_actors(&majority[0], invoice, &[]).await;
        let cart = majority[0].keyed(CARTS).get("guest-0");
        let added = cart.add("new").once("new").timeout(PATIENCE);
        assert_eq!(added.await, Ok(Ok(2)));

        if nodes == 3 {
            let last = timeout(PATIENCE, join(2)).await.expect("it joins in time");
            majority.remove(0).leave().await.expect("it leaves");
            has_actors(&last, invoice, &["new"]).await;
        }
    });
}

/// Checks all stored actors. The first cart has got these further items.
async fn has_actors(node: &Cluster, invoice: u64, further: &[&str]) {
    let invoices = node.singleton(INVOICES);
    becomes(invoice, async || invoices.number(ORDER).await.ok()?.ok()).await;
    let importer = node.supervisor(IMPORTERS).get(FEED);
    becomes(IMPORTED, async || Some(importer.progress().await.ok()?.1)).await;

    let carts = (0..GUESTS).map(|guest| {
        let key = format!("guest-{guest}");
        let cart = node.keyed(CARTS).get(&key);
        let further = further.iter().filter(|_| guest == 0);
        let mut items = vec![key];
        items.extend(further.map(|it| (*it).to_owned()));
        async move { becomes(items, async || cart.items().await.ok()).await }
    });
    futures_util::future::join_all(carts).await;
}
