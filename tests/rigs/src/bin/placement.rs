//! Measures what the regions cost, on loopback addresses.
//!
//! `cargo run --release -F rigs --bin placement saves` counts saves a second, `take-over` measures
//! the time until the shards of a lost node run elsewhere, and `rest` the writes to disk of 10,000
//! leases. These have three nodes in this process. `nodes 100` starts so many processes instead.

use std::collections::BTreeMap;
use std::net::SocketAddr;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Instant;

use quorate::prelude::*;
use quorate_regions::{Cluster, Config};
use rigs::testbed::cluster_file;
use rigs::testbed::ports::Ports;
use rigs::testbed::stdio::log_to_stderr;
use rigs::{Outcome, many_nodes};
use tempfile::TempDir;
use tokio::task::JoinSet;

const REGIONS: [&str; 3] = ["east", "south", "west"];
/// The lease term of the clusters.
const TERM: Duration = Duration::from_secs(4);
/// The shards of the actors that are registered under one name.
const SHARDS: usize = 64;
/// How long each rate is measured.
const MEASURED: Duration = Duration::from_secs(5);

/// Saves a number as often as it is called.
#[actor]
struct Counter(#[autosaved] u64);

#[actor]
impl Counter {
    /// Counts a call, and saves the count.
    pub fn count(&mut self) -> u64 {
        self.0 += 1;
        self.0
    }
}

/// Three regions of one node each, which run the same keyed actors.
struct Nodes {
    clusters: Vec<Cluster>,
    names: Vec<Name<Counter>>,
    _dir: TempDir,
}

impl Nodes {
    async fn start(names: usize) -> Outcome<Self> {
        let dir = tempfile::tempdir()?;
        let mut ports = Ports::new();
        let addresses = [ports.take()?, ports.take()?, ports.take()?];
        // Names live as long as the program.
        let name = |number| Name::new(Box::leak(format!("counters-{number}").into_boxed_str()));
        let names: Vec<_> = (0..names).map(name).collect();
        let mut joining = JoinSet::new();
        for node in 0..REGIONS.len() {
            let mut builder = Cluster::builder(config(node, &addresses, &dir)?);
            for name in &names {
                builder = builder.keyed(*name, |_| Counter::spec());
            }
            joining.spawn(builder.join());
        }
        let joined = joining.join_all().await.into_iter();
        let nodes = Self {
            clusters: joined.collect::<Result<_, _>>()?,
            names,
            _dir: dir,
        };
        nodes.wait_until_held(REGIONS.len()).await;
        Ok(nodes)
    }

    /// Waits until every shard has a holder among the first nodes. Returns how many each has.
    async fn wait_until_held(&self, nodes: usize) -> BTreeMap<String, usize> {
        loop {
            let mut held = BTreeMap::new();
            for cluster in &self.clusters[..nodes] {
                let status = cluster.status().await.expect("the node runs");
                let own = Some(&status.node);
                let singletons = status.singletons.iter();
                let held_here = singletons.filter(|it| {
                    let holder = it.holder.as_ref();
                    holder.is_some_and(|it| it.is_running && it.node.as_ref() == own)
                });
                held.insert(status.node.to_string(), held_here.count());
            }
            if held.values().sum::<usize>() >= self.names.len() * SHARDS {
                return held;
            }
            tokio::time::sleep(Duration::from_millis(20)).await;
        }
    }

    /// Returns the saves a second of so many actors, each with one caller.
    async fn saves(&self, actors: usize) -> f64 {
        let saved = Arc::new(AtomicU64::new(0));
        let carts = self.clusters[0].keyed(self.names[0]);
        let mut callers = JoinSet::new();
        for number in 0..actors {
            let (counter, saved) = (carts.get(&number.to_string()), Arc::clone(&saved));
            callers.spawn(async move {
                loop {
                    if counter.count().await.is_ok() {
                        saved.fetch_add(1, Ordering::Relaxed);
                    }
                }
            });
        }
        // The first calls start the actors.
        tokio::time::sleep(Duration::from_secs(1)).await;
        let before = saved.load(Ordering::Relaxed);
        tokio::time::sleep(MEASURED).await;
        let after = saved.load(Ordering::Relaxed);
        callers.shutdown().await;
        (after - before) as f64 / MEASURED.as_secs_f64()
    }
}

fn config(node: usize, addresses: &[SocketAddr], dir: &TempDir) -> Outcome<Config> {
    let (name, listen) = (format!("n{node}"), addresses[node]);
    let mut file = cluster_file::node("placement", REGIONS[node], &name, listen, dir.path())
        .set("formation.stable_margin", "200ms")
        .set("timings.lease", TERM);
    for (region, address) in REGIONS.iter().zip(addresses) {
        file = file.region(region, 1, [*address]);
    }
    Ok(file.build()?)
}

/// Returns the bytes that this process writes to disk in a second.
async fn disk_writes() -> Outcome<u64> {
    let written = || -> Outcome<u64> {
        let io = std::fs::read_to_string("/proc/self/io")?;
        let bytes = io
            .lines()
            .find_map(|line| line.strip_prefix("write_bytes: "));
        Ok(bytes.ok_or("the kernel counts no writes")?.parse()?)
    };
    tokio::time::sleep(TERM).await;
    let before = written()?;
    tokio::time::sleep(MEASURED * 2).await;
    Ok((written()? - before) / (MEASURED * 2).as_secs())
}

async fn saves() -> Outcome {
    let nodes = Nodes::start(1).await?;
    let (one, many) = (nodes.saves(1).await, nodes.saves(1_000).await);
    println!("saves a second: {one:.0} by one actor, {many:.0} by 1,000 actors");
    let written = disk_writes().await?;
    println!("64 leases at rest: {written} bytes a second are written to disk");
    Ok(())
}

async fn take_over() -> Outcome {
    let mut nodes = Nodes::start(47).await?;
    tokio::time::sleep(TERM).await;
    let held = nodes.wait_until_held(REGIONS.len()).await;
    let lost = nodes.clusters.pop().expect("three nodes");
    let moving = held[lost.status().await.expect("it runs").node.as_str()];
    let begun = Instant::now();
    drop(lost);
    nodes.wait_until_held(REGIONS.len() - 1).await;
    let late = begun.elapsed().as_secs_f64() - TERM.as_secs_f64();
    println!("the {moving} shards of a lost node ran again {late:.2} s after a lease term");
    Ok(())
}

async fn rest() -> Outcome {
    let begun = Instant::now();
    let _nodes = Nodes::start(157).await?;
    let started = begun.elapsed().as_secs_f64();
    println!("10,048 leases were won {started:.1} s after the start of the nodes");
    let written = disk_writes().await?;
    println!("10,048 leases at rest: {written} bytes a second are written to disk");
    Ok(())
}

async fn nodes(count: usize) -> Outcome {
    if count <= many_nodes::VOTERS {
        return Err(format!("name more than {} nodes", many_nodes::VOTERS).into());
    }
    let dir = tempfile::tempdir()?;
    let measured = many_nodes::measure(dir.path(), count).await;
    if measured.is_err() {
        eprintln!("the logs stay in {}", dir.keep().display());
    }
    measured
}

#[tokio::main]
async fn main() -> Outcome {
    log_to_stderr();
    let arguments: Vec<_> = std::env::args().skip(1).collect();
    match arguments.iter().map(String::as_str).collect::<Vec<_>>()[..] {
        ["saves"] => saves().await,
        ["take-over"] => take_over().await,
        ["rest"] => rest().await,
        ["nodes", count] => nodes(count.parse()?).await,
        ["node", file, count] => many_nodes::node(file.as_ref(), count.parse()?).await,
        _ => Err("usage: placement saves|take-over|rest|nodes COUNT".into()),
    }
}
