//! Upgrades three regions node by node, under calls with `once`.
//!
//! The old nodes are the programs that `.ci/upgrade` builds, which go on with their own checks. The
//! new nodes run in this process, and the first of them makes the calls. That script therefore
//! builds this test like a node, without the features `test-util` and `mutations`.

use std::fs::{self, File};

use quorate_regions::config::ConfigBuilder;
use quorate_regions::prelude::*;
use quorate_regions::{HandOffError, HandOffTarget};
use rustix::process::{Pid, Signal, kill_process};
use tempfile::TempDir;
use tokio::join;
use tokio::process::{Child, Command};
use tokio::time::timeout;

use crate::common::{PATIENCE, becomes};
use crate::counter::{Counted, Counter, MANY_KEYS, round};
use crate::lock;
use crate::program::{self, CARTS, INVOICES, ORDERS};
use crate::stored::accounts::{ACCOUNTS, TILLS, accounts};

/// The number of keyed actors. They are spread over all nodes.
const KEYED: usize = 6;
/// A node that has so many shards is getting its share.
const SHARDS_MIN: usize = 24;

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "needs a node of 0.1.1: .ci/run upgrade"]
async fn nodes_of_the_second_release_take_keys_back_until_the_last_is_upgraded() {
    let mut nodes = Nodes::start(Release::Second).await;
    let n0 = nodes.upgrade(0).await;
    let mut counters = nodes.counters(&n0);
    nodes.bring_actors(&n0, 0).await;
    round(&mut counters).await;
    give_back(&n0, &["n1", "n2"], &mut counters).await;

    // A majority of the regions is new now.
    let (n1, ()) = join!(nodes.upgrade(1), round(&mut counters));
    nodes.bring_actors(&n1, 1).await;
    round(&mut counters).await;
    give_back(&n1, &["n2"], &mut counters).await;

    // A drained node takes actors only after a new start.
    n1.leave().await.expect("it leaves");
    let n1 = nodes.join(1).await;
    nodes.finish([n0, n1], counters).await;
}

/// The first release cannot read a state with keys, so an actor that has one stays on new nodes.
#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "needs a node of 0.1.0: .ci/run upgrade"]
async fn nodes_of_the_first_release_refuse_keys_and_lose_none() {
    let mut nodes = Nodes::start(Release::First).await;
    let n0 = nodes.upgrade(0).await;
    let mut counters = nodes.counters(&n0);
    nodes.bring_actors(&n0, 0).await;
    nodes.bring_actors(&n0, 2).await;
    let invoices = n0.singleton(INVOICES);
    let refused = invoices.number(0).once("refused").await;
    let is_unknown = matches!(refused, Err(CallError::UnknownMessage { .. }));
    assert!(is_unknown, "{refused:?}");
    nodes.bring_actors(&n0, 0).await;
    round(&mut counters).await;

    let (n1, ()) = join!(nodes.upgrade(1), round(&mut counters));
    join!(nodes.bring_actors(&n1, 1), round(&mut counters));
    let back = n1.hand_off(INVOICES.as_str(), region(2)).await;
    assert!(matches!(back, Err(HandOffError::NoTarget(_))), "{back:?}");
    nodes.finish([n0, n1], counters).await;
}

/// Drains the only new node that has actors. The old nodes must know all keys, and add more.
async fn give_back(node: &Cluster, old: &[&str], counters: &mut Vec<Counter>) {
    node.drain().await;
    becomes(true, async || {
        let holders = holders(node).await?;
        Some(holders.iter().all(|it| old.contains(&it.1.as_str())))
    })
    .await;
    round(counters).await;
}

/// Returns each singleton and shard with the name of its node; `None` unless all have one.
async fn holders(node: &Cluster) -> Option<Vec<(String, String)>> {
    let all = node.status().await?.singletons.into_iter();
    all.map(|it| Some((it.resource.to_string(), it.holder?.node?.to_string())))
        .collect()
}

fn region(number: usize) -> HandOffTarget {
    HandOffTarget::Region(format!("r{number}").parse().expect("a name"))
}

#[derive(Clone, Copy)]
enum Release {
    First,
    Second,
}

/// The old processes and the files of a cluster. The node `nN` is alone in the region `rN`.
struct Nodes {
    release: Release,
    old: Vec<Child>,
    dir: TempDir,
    _lock: File,
}

impl Nodes {
    /// Starts the old nodes, and waits until each has finished a round of its own checks.
    async fn start(release: Release) -> Self {
        let mut nodes = Self {
            release,
            old: Vec::new(),
            dir: TempDir::new().expect("a directory"),
            _lock: lock("keys"),
        };
        let outputs = [0, 1, 2].map(|it| nodes.dir.path().join(format!("n{it}.out")));
        for (number, output) in outputs.iter().enumerate() {
            let file = output.with_extension("toml");
            fs::write(&file, nodes.config(number).to_string()).expect("a file");
            let (variable, arguments): (_, &[_]) = match (release, number) {
                (Release::First, 0) => ("RELEASED_NODE", &["store"]),
                (Release::First, _) => ("RELEASED_NODE", &[]),
                // Two nodes make the same deposits, which leaves the first till to this test.
                (Release::Second, 0 | 1) => ("RELEASED_BANK", &["1", "1"]),
                (Release::Second, _) => ("RELEASED_BANK", &["2", "1"]),
            };
            let mut command = Command::new(std::env::var(variable).expect(variable));
            command.arg(file).args(arguments).kill_on_drop(true);
            command.stdout(File::create(output).expect("a file"));
            nodes.old.push(command.spawn().expect("the node starts"));
        }
        for output in &outputs {
            becomes(true, async || Some(fs::metadata(output).ok()?.len() > 0)).await;
        }
        nodes
    }

    /// Upgrades the last node. Then the singleton and a keyed actor go beyond 1,000 keys, and all
    /// keys survive a restart of the cluster.
    async fn finish(mut self, [n0, n1]: [Cluster; 2], mut counters: Vec<Counter>) {
        let (n2, ()) = join!(self.upgrade(2), round(&mut counters));
        let [singleton, keyed] = counters.first_chunk_mut().expect("two actors");
        join!(singleton.add_up_to(MANY_KEYS), keyed.add_up_to(MANY_KEYS));
        assert_eq!([singleton.keys, keyed.keys], [MANY_KEYS; 2]);
        // The other actors move their keys to rows only now, if the format has changed late.
        let mut others = counters.split_off(2);
        round(&mut others).await;
        counters.extend(others);
        leave([n0, n1, n2]).await;

        let (n0, n1, n2) = join!(self.join(0), self.join(1), self.join(2));
        for (counter, new) in counters.iter_mut().zip(self.counters(&n0)) {
            counter.actor = new.actor;
        }
        round(&mut counters).await;
        leave([n0, n1, n2]).await;
    }

    async fn upgrade(&mut self, number: usize) -> Cluster {
        let child = &mut self.old[number];
        let pid = child.id().and_then(|it| Pid::from_raw(it.cast_signed()));
        kill_process(pid.expect("the node runs"), Signal::TERM).expect("a signal");
        let status = timeout(PATIENCE, child.wait()).await;
        let status = status.expect("it ends in time").expect("it is waited for");
        assert!(status.success(), "the old n{number} has failed: {status}");
        self.join(number).await
    }

    async fn join(&self, number: usize) -> Cluster {
        println!("n{number} starts with the present crates");
        let config = self.config(number).build().expect("a good configuration");
        let joined = Box::pin(async {
            match self.release {
                Release::First => Ok(program::join(config).await),
                Release::Second => accounts(Cluster::builder(config)).join().await,
            }
        });
        let joined = timeout(PATIENCE, joined).await;
        joined.expect("it joins in time").expect("it joins")
    }

    /// Hands the singleton to a node, and waits until that node has shards too.
    async fn bring_actors(&self, asked: &Cluster, number: usize) {
        println!("actors move to n{number}");
        let singleton = match self.release {
            Release::First => INVOICES.as_str(),
            Release::Second => TILLS[0].as_str(),
        };
        becomes((true, SHARDS_MIN), async || {
            let mut held = holders(asked).await?;
            held.retain(|it| it.1 == format!("n{number}"));
            let has_singleton = held.iter().any(|it| it.0.ends_with(singleton));
            if !has_singleton {
                drop(asked.hand_off(singleton, region(number)).await);
            }
            Some((has_singleton, held.len().min(SHARDS_MIN)))
        })
        .await;
    }

    /// Returns the singleton, and then the keyed actors.
    fn counters(&self, node: &Cluster) -> Vec<Counter> {
        let (singleton, base) = match self.release {
            Release::First => (Counted::Invoices(node.singleton(INVOICES)), ORDERS.len()),
            Release::Second => (Counted::Account(node.singleton(TILLS[0])), 0),
        };
        let mut counters = vec![Counter::new(singleton, base as u64)];
        for key in (0..KEYED).map(|it| format!("counted-{it}")) {
            let actor = match self.release {
                Release::First => Counted::Cart(node.keyed(CARTS).get(&key)),
                Release::Second => Counted::Account(node.keyed(ACCOUNTS).get(&key)),
            };
            counters.push(Counter::new(actor, 0));
        }
        counters
    }

    fn config(&self, number: usize) -> ConfigBuilder {
        let address = |node: usize| format!("127.77.{}.{}:7400", 8 + self.release as u8, node + 1);
        let mut config = Config::builder("keys")
            .node(&format!("r{number}"), &format!("n{number}"))
            .set("node.listen", address(number))
            .set("node.data_dir", self.dir.path().join(format!("n{number}")))
            .set("timings.lease_max", "4s");
        for node in 0..3 {
            config = config.region(&format!("r{node}"), 1, [address(node)]);
            config = config.set(
                &format!("regions.r{node}.initial_voters"),
                [format!("n{node}")],
            );
        }
        config
    }
}

async fn leave([n0, n1, n2]: [Cluster; 3]) {
    let (a, b, c) = join!(n0.leave(), n1.leave(), n2.leave());
    a.and(b).and(c).expect("all nodes leave");
}
