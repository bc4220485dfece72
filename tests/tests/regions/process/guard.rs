//! The parent process of a node releases its leases as soon as the node is dead. Each node is a
//! process, and a program outside of the cluster calls the singleton.

use std::net::{SocketAddr, TcpListener};
use std::path::Path;
use std::time::{Duration, Instant};

use quorate::prelude::*;
use quorate_regions::{Client, Cluster, Config, guard};
use tests::PATIENCE;
use tests::test_process::{Signal, TestProcess, signal};

const CONFIG_VAR: &str = "TEST_GUARD_CONFIG";
const REGIONS: [&str; 3] = ["east", "south", "west"];
/// The lease term, after which the singleton would run elsewhere without a guard.
const TERM: Duration = Duration::from_secs(6);

static WORKER: Name<Worker> = Name::new("worker");

/// Says in which process it runs.
#[actor]
#[derive(Default)]
pub struct Worker {
    helper: Option<u32>,
}

#[actor]
impl Worker {
    /// Starts another program, once. Returns the ids of this process and of that program.
    pub fn processes(&mut self) -> (u32, u32) {
        let start = || {
            let mut command = std::process::Command::new("sleep");
            command.arg("1000").spawn().expect("a program").id()
        };
        (std::process::id(), *self.helper.get_or_insert_with(start))
    }
}

/// A node with a guard, when the parent test starts this program again. Does nothing otherwise.
#[test]
fn node_process() {
    let Ok(config) = std::env::var(CONFIG_VAR) else {
        return;
    };
    guard();
    let runtime = tokio::runtime::Runtime::new().expect("a runtime");
    runtime.block_on(async {
        let config = Config::parse(&config, "test.toml").expect("the configuration is good");
        let builder = Cluster::builder(config).singleton(WORKER, Worker::spec());
        let cluster = builder.join().await;
        let cluster = cluster.unwrap_or_else(|error| panic!("{error}"));
        // A node does not replace members that it has never heard of until it has run for a lease
        // term.
        let known = async || {
            let status = cluster.status().await.expect("the node runs");
            let members = status.members.iter();
            members.filter(|member| member.address.is_some()).count()
        };
        while known().await < REGIONS.len() {
            tokio::time::sleep(Duration::from_millis(5)).await;
        }
        println!("\njoined");
        cluster.run().await.expect("the node leaves");
    });
}

fn config(node: usize, addresses: &[SocketAddr], dir: &Path) -> String {
    let (own, listen) = (REGIONS[node], addresses[node]);
    let regions = REGIONS.iter().zip(addresses).map(|(region, addr)| {
        format!(
            "regions.{region} = {{ voters = 1, discovery = {{ method = 'fixed', nodes = ['{addr}'] }} }}\n"
        )
    });
    format!(
        "cluster.name = 'guard'\n\
         node = {{ name = 'n', region = '{own}', listen = '{listen}', data_dir = '{}' }}\n\
         formation.stable_margin = '200ms'\n\
         timings.lease = '{}s'\n\
         singletons.worker = {{}}\n{}",
        dir.join(own).display(),
        TERM.as_secs(),
        regions.collect::<String>(),
    )
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[cfg_attr(not(quorate_portable), ignore = "slow: .ci/run scenarios")]
#[cfg_attr(quorate_portable, ignore = "a guard needs Linux")]
async fn a_killed_node_is_replaced_long_before_its_lease_would_expire() {
    let dir = tempfile::tempdir().expect("a directory");
    let held = REGIONS.map(|_| TcpListener::bind("127.0.0.1:0").expect("a free port"));
    let addresses = held.map(|listener| listener.local_addr().expect("a bound address"));
    let config = |node| config(node, &addresses, dir.path());
    let start = |node| TestProcess::start(node_process, &[(CONFIG_VAR, &config(node))]);
    let mut nodes = [0, 1, 2].map(start);
    for node in &mut nodes {
        while node.next_line().await != "joined" {}
    }
    let own = Config::parse(&config(0), "test.toml").expect("the configuration is good");
    let client = Client::connect(own).await.expect("a node answers");
    let worker = client.singleton(WORKER);
    let (first, helper) = worker.processes().timeout(PATIENCE).await.expect("it runs");

    let killed_at = Instant::now();
    signal(first, Signal::KILL);
    let second = loop {
        // A call that the dead process may have handled is lost.
        if let Ok((process, _)) = worker.processes().timeout(PATIENCE).await {
            break process;
        }
    };
    let took = killed_at.elapsed();
    println!("fail-over took {took:?}");
    assert_ne!(second, first);
    assert!(took < TERM / 4, "{took:?}");
    assert!(
        !Path::new(&format!("/proc/{helper}")).exists(),
        "its program runs on"
    );

    // The parent ends as its child did, and passes signals on.
    let [dead, left, _] = nodes;
    let (status, errors) = dead.ended().await;
    assert_eq!((status.code(), errors.as_str()), (Some(128 + 9), ""));
    let (_, status) = left.terminate().await;
    assert!(status.success(), "{status}");
}
