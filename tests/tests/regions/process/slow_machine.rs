//! A cluster on machines with little processor time: it forms, it stays, and it recovers from a
//! time with almost none.
//!
//! Each node is a process with a fixed share of one core. These variables change the test, for
//! measurements: `QUORATE_SLOW_SHARE` in percent, `QUORATE_SLOW_NODES` in each region,
//! `QUORATE_SLOW_NAMES` of keyed actors, and `QUORATE_SLOW_TIMINGS`, the lines of that section.

use std::env;
use std::fmt::Write as _;
use std::io::Write as _;
use std::net::{SocketAddr, TcpListener};
use std::os::unix::fs::OpenOptionsExt as _;
use std::path::Path;
use std::time::{Duration, Instant, SystemTime};

use quorate::prelude::*;
use quorate_regions::operating::Status;
use quorate_regions::{Cluster, Config, generate_secret};
use tests::processor_share::ProcessorShare;
use tests::test_process::{Signal, TestProcess, signal};

const CONFIG_VAR: &str = "QUORATE_TEST_SLOW_CONFIG";
const NAMES_VAR: &str = "QUORATE_SLOW_NAMES";
/// Begins a line in which a node says whether it finds the cluster whole.
const WHOLE: &str = "whole: ";
/// The line by which a node says that the status names a member with too little processor time.
const STARVED: &str = "starved";
/// A cluster has stayed when it was whole for so long. Leases that are not renewed end earlier.
const STAYS: Duration = Duration::from_secs(6);
const REGIONS: [&str; 3] = ["east", "south", "west"];
/// The share of a core that a node gets while its machine has almost no time.
const STALLED_PERCENT: u32 = 1;
const STALL: Duration = Duration::from_secs(12);
/// Far longer than a cluster takes. Each node gets a fixed share, so the time depends little on the
/// machine.
const PATIENCE: Duration = Duration::from_mins(3);

static NAMES: [Name<Cart>; 4] = [
    Name::new("carts"),
    Name::new("orders"),
    Name::new("invoices"),
    Name::new("feeds"),
];

/// Counts its items.
#[actor]
#[derive(Default)]
pub struct Cart {
    items: u64,
}

#[actor]
impl Cart {
    /// Adds an item, and returns how many there are.
    pub fn add(&mut self) -> u64 {
        self.items += 1;
        self.items
    }
}

fn number(variable: &str, default: u32) -> u32 {
    env::var(variable).map_or(default, |it| it.parse().expect("a number"))
}

/// A node, when the parent test starts this program again. Does nothing otherwise.
#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn node_process() {
    let Ok(path) = env::var(CONFIG_VAR) else {
        return;
    };
    let text = std::fs::read_to_string(&path).expect("a file");
    let mut builder = Cluster::builder(Config::parse(&text, &path).expect("a valid file"));
    let names = &NAMES[..number(NAMES_VAR, 4) as usize];
    for name in names {
        builder = builder.keyed(*name, |_| Cart::spec());
    }
    let cluster = builder.join().await.expect("it joins");
    loop {
        let at = SystemTime::now();
        let status = cluster.status().await.expect("it runs");
        let is_whole = cluster.is_ready() && is_whole(&status);
        println!("\n{WHOLE}{} {is_whole}", millis(at));
        let mut problems = status.members.iter().flat_map(|it| &it.problems);
        if problems.any(|problem| problem.contains("too little processor time")) {
            println!("{STARVED}");
        }
        tokio::time::sleep(Duration::from_secs(1)).await;
    }
}

fn millis(at: SystemTime) -> u128 {
    let since_epoch = at.duration_since(SystemTime::UNIX_EPOCH);
    since_epoch.expect("a clock that is set").as_millis()
}

/// Returns whether all regions answer, and each shard has a holder.
fn is_whole(status: &Status) -> bool {
    status.regions.iter().all(|region| region.answers)
        && status.singletons.iter().all(|shard| shard.holder.is_some())
}

struct Node {
    /// Dropped first: it may send signals to the process.
    share: ProcessorShare,
    process: TestProcess,
}

impl Node {
    /// Returns whether the node found the cluster whole when it looked first after `since`.
    async fn finds_it_whole(&mut self, since: SystemTime) -> bool {
        loop {
            let line = self.process.next_line().await;
            let found = line.strip_prefix(WHOLE).and_then(|it| it.split_once(' '));
            let Some((at, is_whole)) = found else {
                continue;
            };
            if at.parse::<u128>().expect("a time") >= millis(since) {
                return is_whole == "true";
            }
        }
    }
}

/// Waits until all nodes find the cluster whole, and it stays so. Returns when that began.
async fn until_whole(nodes: &mut [Node]) -> Duration {
    let (begun, mut since) = (Instant::now(), None);
    loop {
        let (now, mut whole) = (SystemTime::now(), 0);
        for node in nodes.iter_mut() {
            whole += usize::from(node.finds_it_whole(now).await);
        }
        since = (whole == nodes.len()).then(|| since.unwrap_or_else(Instant::now));
        if let Some(since) = since.filter(|since| since.elapsed() >= STAYS) {
            return since - begun;
        }
        let count = nodes.len();
        assert!(
            begun.elapsed() < PATIENCE,
            "only {whole} of {count} nodes find it whole"
        );
    }
}

fn config(dir: &Path, addresses: &[SocketAddr], node: usize) -> String {
    let timings = env::var("QUORATE_SLOW_TIMINGS").unwrap_or_default();
    let mut text = format!(
        "cluster.name = 'slow'\n\
         node = {{ name = 'n{node}', region = '{}', listen = '{}', data_dir = '{}' }}\n\
         tls.secret_file = '{}'\n[timings]\n{timings}\n",
        REGIONS[node % 3],
        addresses[node],
        dir.join(format!("n{node}")).display(),
        dir.join("secret").display(),
    );
    for (index, region) in REGIONS.iter().enumerate() {
        let own = addresses.iter().skip(index).step_by(3);
        let own: Vec<_> = own.map(|address| format!("'{address}'")).collect();
        let (voters, nodes) = (own.len(), own.join(", "));
        writeln!(
            text,
            "[regions.{region}]\nvoters = {voters}\ndiscovery = {{ method = 'fixed', nodes = [{nodes}] }}"
        )
        .expect("a string takes all");
    }
    text
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[cfg_attr(not(quorate_portable), ignore = "slow: .ci/run scenarios")]
async fn a_cluster_forms_on_slow_machines_and_recovers_when_they_had_no_time() {
    let (percent, count) = (
        number("QUORATE_SLOW_SHARE", 12),
        3 * number("QUORATE_SLOW_NODES", 1) as usize,
    );
    let dir = tempfile::tempdir().expect("a directory");
    let mut secret = std::fs::File::options();
    let secret = secret.write(true).create_new(true).mode(0o600);
    let secret = secret.open(dir.path().join("secret"));
    let written = secret.and_then(|mut file| file.write_all(generate_secret().as_bytes()));
    written.expect("a new file");
    let held = (0..count).map(|_| TcpListener::bind("127.0.0.1:0").expect("a free port"));
    let held: Vec<_> = held.collect();
    let addresses = held.iter().map(|it| it.local_addr().expect("an address"));
    let addresses: Vec<_> = addresses.collect();
    drop(held);
    let mut nodes = Vec::new();
    for node in 0..count {
        let path = dir.path().join(format!("n{node}.toml"));
        std::fs::write(&path, config(dir.path(), &addresses, node)).expect("a file");
        let path = path.to_str().expect("text");
        let process = TestProcess::start(node_process, &[(CONFIG_VAR, path)]);
        let share = ProcessorShare::new(process.id(), percent);
        nodes.push(Node { share, process });
    }
    let formed = until_whole(&mut nodes).await;
    let method = nodes[0].share.method();
    println!("{count} nodes with {percent} % of a core, by {method}: whole after {formed:.1?}");

    for node in &nodes {
        node.share.set(STALLED_PERCENT);
    }
    tokio::time::sleep(STALL).await;
    for node in &nodes {
        node.share.set(percent);
    }
    let recovered = until_whole(&mut nodes).await;
    println!("after {STALL:?} with {STALLED_PERCENT} %: whole again after {recovered:.1?}");

    // A fast machine may have been on time even with so little. After this pause none is.
    let Node { share, process } = nodes.remove(0);
    drop(share);
    signal(process.id(), Signal::STOP);
    tokio::time::sleep(Duration::from_millis(1_500)).await;
    signal(process.id(), Signal::CONT);
    let told = async { while nodes[0].process.next_line().await != STARVED {} };
    let told = tokio::time::timeout(PATIENCE, told).await;
    told.expect("the status names the lack of processor time");
}
