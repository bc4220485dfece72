//! The disks of two voters are restored from old copies while the third voter is frozen. It has
//! applied entries that its region has lost, so it begins anew and votes again.

use std::fs;
use std::net::{SocketAddr, TcpListener};
use std::path::Path;
use std::time::Duration;

use quorate::prelude::*;
use quorate_regions::replica::Role;
use quorate_regions::{Client, Cluster, Config};
use tests::PATIENCE;
use tests::log_capture::LogCapture;
use tests::test_process::{Signal, TestProcess, signal};
use tracing::Level;

const CONFIG_VAR: &str = "QUORATE_TEST_RESTORED_CONFIG";
const NODES: [&str; 3] = ["a", "b", "c"];
const FILE: &str = "quorate.redb";

static COUNTER: Name<Counter> = Name::new("counter");

/// Says under which epoch it runs.
#[actor]
#[derive(Default)]
pub struct Counter {}

#[actor]
impl Counter {
    /// Returns the epoch of this instance.
    pub fn epoch(&mut self, cx: &mut Context<Self>) -> u64 {
        cx.epoch().unwrap_or(0)
    }
}

/// A node, when the parent test starts this program again. Does nothing otherwise. Prints when it
/// starts a replica, and when that replica votes.
#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn node_process() {
    let Ok(config) = std::env::var(CONFIG_VAR) else {
        return;
    };
    let log = LogCapture::install_for_all_threads(Level::INFO);
    let config = Config::parse(&config, "test.toml").expect("the configuration is good");
    let builder = Cluster::builder(config).singleton(COUNTER, Counter::spec());
    let cluster = builder
        .join()
        .await
        .unwrap_or_else(|error| panic!("{error}"));
    let mut is_new = false;
    loop {
        let lines = log.take();
        let started = lines
            .iter()
            .filter(|line| line.contains("has started its replica"));
        for _ in started {
            println!("\nstarted");
            is_new = true;
        }
        let status = cluster.status().await.expect("it runs");
        let votes = matches!(status.role, Some(Role::Leader | Role::Follower { .. }));
        // A new voter has its role while the change of the voters still needs all the old ones.
        if is_new && votes && status.regions.iter().any(|it| it.losses_survived() == 1) {
            println!("\nvotes");
            is_new = false;
        }
        tokio::time::sleep(Duration::from_millis(50)).await;
    }
}

async fn wait_for(node: &mut TestProcess, line: &str) {
    while node.next_line().await != line {}
}

/// Returns the epoch of the instance that answers. A call to a node that dies fails in doubt.
async fn epoch(counter: &ActorRef<Counter>) -> u64 {
    let answered = async {
        loop {
            if let Ok(epoch) = counter.epoch().await {
                return epoch;
            }
        }
    };
    let answered = tokio::time::timeout(PATIENCE, answered).await;
    answered.expect("two nodes are a majority")
}

fn config(node: usize, addresses: &[SocketAddr], dir: &Path) -> String {
    let (name, listen) = (NODES[node], addresses[node]);
    let nodes: Vec<_> = addresses.iter().map(|addr| format!("'{addr}'")).collect();
    format!(
        "cluster.name = 'restored'\n\
         node = {{ name = '{name}', region = 'east', listen = '{listen}', data_dir = '{}' }}\n\
         formation.stable_margin = '200ms'\n\
         singletons.counter = {{}}\n\
         timings = {{ lease = '3s', lease_max = '3s', stop_budget = '100ms', call_timeout = '500ms', \
         heartbeat = '50ms', election_min = '200ms', election_max = '400ms' }}\n\
         regions.east = {{ voters = 3, discovery = {{ method = 'fixed', nodes = [{}] }} }}",
        dir.join(name).display(),
        nodes.join(", "),
    )
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[cfg_attr(
    quorate_portable,
    ignore = "two recoveries from one copy repeat an epoch"
)]
async fn a_node_that_applied_what_its_region_has_lost_begins_anew_and_votes_again() {
    let dir = tempfile::tempdir().expect("a directory");
    let held = NODES.map(|_| TcpListener::bind("127.0.0.1:0").expect("a free port"));
    let addresses = held.map(|listener| listener.local_addr().expect("a bound address"));
    let start = |node| {
        let config = config(node, &addresses, dir.path());
        TestProcess::start(node_process, &[(CONFIG_VAR, &config)])
    };
    let copy = |from: &str, to: &str| {
        for node in ["b", "c"] {
            let dir = dir.path().join(node);
            fs::copy(dir.join(from), dir.join(to)).expect("a file is copied");
        }
    };

    let (mut a, mut b, mut c) = (start(0), start(1), start(2));
    for node in [&mut a, &mut b, &mut c] {
        wait_for(node, "votes").await;
    }
    b.kill().await;
    c.kill().await;
    copy(FILE, "copy");
    let (mut b, mut c) = (start(1), start(2));
    for node in [&mut b, &mut c] {
        wait_for(node, "votes").await;
    }
    let client = config(0, &addresses, dir.path());
    let client = Config::parse(&client, "test.toml").expect("the configuration is good");
    let client = Client::connect(client).await.expect("a node answers");
    let counter = client.singleton(COUNTER);
    let lost = epoch(&counter).await;

    signal(a.id(), Signal::STOP);
    b.kill().await;
    c.kill().await;
    copy("copy", FILE);
    let (_b, c) = (start(1), start(2));
    let after = epoch(&counter).await;
    assert!(after > lost, "{after} comes after {lost}");
    signal(a.id(), Signal::CONT);
    wait_for(&mut a, "started").await;
    wait_for(&mut a, "votes").await;

    // Now a and b must be a majority.
    c.kill().await;
    epoch(&counter).await;
}
