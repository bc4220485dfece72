//! A region whose disks are lost comes back with a new group, and the old disks do no harm.

use std::net::{SocketAddr, TcpListener};
use std::path::Path;

use quorate::prelude::*;
use quorate_regions::{Cluster, Config, JoinError};
use tests::PATIENCE;
use tests::log_capture::LogCapture;
use tests::test_process::run_alone;
use tracing::Level;

static COUNTER: Name<Counter> = Name::new("counter");

/// Counts its calls.
#[actor]
#[derive(Default)]
pub struct Counter {
    total: u64,
}

#[actor]
impl Counter {
    /// Adds one, and returns the total and the epoch of this instance.
    pub fn add(&mut self, cx: &mut Context<Self>) -> (u64, u64) {
        self.total += 1;
        (self.total, cx.epoch().unwrap_or(0))
    }
}

/// The nodes of the cluster: one in each region, and a second machine in the west.
const NODES: [(&str, &str); 4] = [
    ("east", "east-1"),
    ("south", "south-1"),
    ("west", "west-1"),
    ("west", "west-2"),
];

struct Files<'a> {
    addresses: &'a [SocketAddr],
    dir: &'a Path,
}

impl Files<'_> {
    /// Returns the configuration of a node. `west` has further keys of the region west.
    fn of(&self, node: usize, west: &str) -> Config {
        let (region, name) = NODES[node];
        let [east, south, first, second] = self.addresses else {
            panic!("four nodes")
        };
        let text = format!(
            "cluster.name = 'test'\n\
             node = {{ name = '{name}', region = '{region}', listen = '{}', data_dir = '{}' }}\n\
             formation.stable_margin = '200ms'\n\
             singletons.counter = {{ home = ['west', 'east'] }}\n\
             [timings]\nlease = '3s'\nlease_max = '3s'\nstop_budget = '100ms'\ncall_timeout = '500ms'\n\
             heartbeat = '50ms'\nelection_min = '200ms'\nelection_max = '400ms'\n\
             [regions]\n\
             east = {{ voters = 1, discovery = {{ method = 'fixed', nodes = ['{east}'] }} }}\n\
             south = {{ voters = 1, discovery = {{ method = 'fixed', nodes = ['{south}'] }} }}\n\
             west = {{ voters = 1, {west}, discovery = {{ method = 'fixed', nodes = ['{first}', '{second}'] }} }}\n",
            self.addresses[node],
            self.dir.join(name).display()
        );
        Config::parse(&text, "test.toml").expect("a valid configuration")
    }

    async fn join(&self, node: usize, west: &str) -> Cluster {
        let joining = async {
            loop {
                let builder = Cluster::builder(self.of(node, west));
                match builder.singleton(COUNTER, Counter::spec()).join().await {
                    Ok(joined) => return joined,
                    // A node that was dropped closes its directory a little later.
                    Err(JoinError::DataDir(_)) => tokio::task::yield_now().await,
                    Err(error) => panic!("{name} cannot join: {error}", name = NODES[node].1),
                }
            }
        };
        let joined = tokio::time::timeout(PATIENCE, joining).await;
        joined.expect("it joins in time")
    }
}

/// Waits until a line of the log has this text, and returns what follows the text.
async fn logged(log: &LogCapture, text: &str) -> String {
    let search = async {
        loop {
            for line in log.take() {
                if let Some((_, rest)) = line.split_once(text) {
                    return rest.to_owned();
                }
            }
            tokio::time::sleep(Duration::from_millis(20)).await;
        }
    };
    let found = tokio::time::timeout(PATIENCE, search).await;
    found.unwrap_or_else(|_| panic!("the log never says {text:?}"))
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_region_whose_disks_are_lost_votes_again_with_a_new_group() {
    if run_alone(a_region_whose_disks_are_lost_votes_again_with_a_new_group) {
        return;
    }
    let log = LogCapture::install_for_all_threads(Level::INFO);
    let dir = tempfile::tempdir().expect("a directory");
    let held = NODES.map(|_| TcpListener::bind("127.0.0.1:0").expect("a free port"));
    let addresses = held.map(|held| held.local_addr().expect("a bound address"));
    let files = Files {
        addresses: &addresses,
        dir: dir.path(),
    };
    let first = "initial_voters = ['west-1']";
    let (east, south, lost) = tokio::join!(
        files.join(0, first),
        files.join(1, first),
        files.join(2, first)
    );
    let counter = east.singleton(COUNTER);
    let running = counter.add().timeout(PATIENCE).await;
    running.expect("it runs");
    drop(lost);

    // Without a confirmation, a new group gets no vote. The log says how to confirm.
    let second = "initial_voters = ['west-2']";
    let unconfirmed = tokio::spawn(Cluster::builder(files.of(3, second)).join());
    let group = logged(&log, "set lost_group = \"").await;
    let group = &group[..32];
    unconfirmed.abort();
    drop(unconfirmed.await);

    let (_, epoch) = counter.add().timeout(PATIENCE).await.expect("east has it");
    let second = format!("{second}, lost_group = '{group}'");
    let west = files.join(3, &second).await;
    logged(&log, "the region ends its recovery").await;

    // The lost disk comes back. Its node joins the new group.
    let back = files.join(2, first).await;
    logged(&log, "another group has taken the place").await;

    // Only east and the new group are left, and they are a majority. The lease never ended.
    south.leave().await.expect("nothing is stuck");
    for _ in 0..8 {
        let (_, now) = counter.add().timeout(PATIENCE).await.expect("east has it");
        assert_eq!(now, epoch);
        tokio::time::sleep(Duration::from_millis(500)).await;
    }
    drop((east, west, back));
}
