//! A region is upgraded node by node, while a program calls its singleton. Each node is a process.
//!
//! There is only one release to test with. So a process with [`NEXT_FORMAT_VAR`] stands for a later
//! one: it knows two more format versions, with the same contents, as if the release between them
//! was skipped. A node of this release refuses all values of these versions, as it would with real
//! ones.

use std::net::{SocketAddr, TcpListener};
use std::path::Path;
use std::time::Duration;

use quorate::prelude::*;
use quorate_protocol::format::NEXT_FORMAT_VAR;
use quorate_regions::{Client, Cluster, Config};
use tests::PATIENCE;
use tests::test_process::TestProcess;
use tokio::signal::unix::{SignalKind, signal};

const CONFIG_VAR: &str = "QUORATE_TEST_UPGRADE_CONFIG";
const NODES: [&str; 3] = ["a", "b", "c"];

static COUNTER: Name<Counter> = Name::new("counter");

/// Counts its calls.
#[actor]
#[derive(Default)]
pub struct Counter {
    total: u64,
}

#[actor]
impl Counter {
    /// Adds one, and returns the total.
    pub fn add(&mut self) -> u64 {
        self.total += 1;
        self.total
    }
}

/// A node, when the parent test starts this program again. Does nothing otherwise.
#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn node_process() {
    let Ok(config) = std::env::var(CONFIG_VAR) else {
        return;
    };
    let config = Config::parse(&config, "test.toml").expect("the configuration is good");
    let mut terminate = signal(SignalKind::terminate()).expect("a signal handler");
    let builder = Cluster::builder(config).singleton(COUNTER, Counter::spec());
    let cluster = builder
        .join()
        .await
        .unwrap_or_else(|error| panic!("{error}"));
    let mut written = None;
    loop {
        let format = cluster.status().await.expect("it runs").format;
        if written != format {
            written = format;
            println!(
                "\nformat {}",
                format.expect("a node that has joined has a replica")
            );
        }
        let pause = tokio::time::sleep(Duration::from_millis(20));
        tokio::select! {
            _ = terminate.recv() => break,
            () = pause => {}
        }
    }
    cluster.leave().await.expect("the node leaves");
}

/// A running node.
struct Node(TestProcess);

impl Node {
    fn start(config: &str, is_later_release: bool) -> Self {
        let variables = [(CONFIG_VAR, config), (NEXT_FORMAT_VAR, "2")];
        let variables = &variables[..if is_later_release { 2 } else { 1 }];
        Self(TestProcess::start(node_process, variables))
    }

    /// Waits until the node reports the next change of its region's format version.
    async fn next_format(&mut self) -> String {
        loop {
            let line = self.0.next_line().await;
            if let Some(format) = line.strip_prefix("format ") {
                return format.to_owned();
            }
        }
    }

    /// Lets the node leave. Returns the format versions that it had reported since the last call of
    /// [`Self::next_format`].
    async fn leave(self) -> Vec<String> {
        let (lines, status) = self.0.terminate().await;
        assert!(status.success());
        let formats = lines.iter().filter_map(|line| line.strip_prefix("format "));
        formats.map(str::to_owned).collect()
    }
}

fn config(node: usize, addresses: &[SocketAddr], dir: &Path) -> String {
    let (name, listen) = (NODES[node], addresses[node]);
    let nodes: Vec<_> = addresses.iter().map(|addr| format!("'{addr}'")).collect();
    format!(
        "cluster.name = 'upgrade'\n\
         node = {{ name = '{name}', region = 'east', listen = '{listen}', data_dir = '{}' }}\n\
         formation.stable_margin = '200ms'\n\
         singletons.counter = {{}}\n\
         regions.east = {{ voters = 3, discovery = {{ method = 'fixed', nodes = [{}] }} }}",
        dir.join(name).display(),
        nodes.join(", "),
    )
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_region_is_upgraded_node_by_node_and_writes_the_new_format_last() {
    let dir = tempfile::tempdir().expect("a directory");
    let held = NODES.map(|_| TcpListener::bind("127.0.0.1:0").expect("a free port"));
    let addresses = held.map(|listener| listener.local_addr().expect("a bound address"));
    let config = |node| config(node, &addresses, dir.path());

    let mut nodes = [0, 1, 2].map(|node| Some(Node::start(&config(node), false)));
    for node in nodes.iter_mut().flatten() {
        assert_eq!(node.next_format().await, "7");
    }
    let own = Config::parse(&config(0), "test.toml").expect("the configuration is good");
    let client = Client::connect(own).await.expect("a node answers");
    let counter = client.singleton(COUNTER);
    let call = || counter.add().timeout(PATIENCE);
    call().await.expect("the singleton runs");

    for node in [0, 1, 2] {
        let old = nodes[node].take().expect("each node is upgraded once");
        let formats = old.leave().await;
        assert!(formats.iter().all(|it| it == "7"), "{formats:?}");
        let mut new = Node::start(&config(node), true);
        let is_last = node == 2;
        if !is_last {
            assert_eq!(new.next_format().await, "7");
        }
        call().await.expect("the singleton runs on");
        nodes[node] = Some(new);
    }
    for node in nodes.iter_mut().flatten() {
        // The last node may start before or after the change.
        while node.next_format().await != "9" {}
    }
    call().await.expect("the singleton runs on");

    let new = nodes[0].take().expect("it runs");
    new.leave().await;
    let old = Node::start(&config(0), false);
    let (status, errors) = old.0.ended().await;
    assert!(!status.success());
    assert!(
        errors.contains("has values of format version 9, and this release reads 1 to 7"),
        "{errors}"
    );
    call().await.expect("two nodes are a majority");
}
