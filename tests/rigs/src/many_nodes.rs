//! Many nodes in three regions, each a process: the time until all see each other, and their cost
//! at rest. Each region has three voters, and all nodes can run the keyed actors of one name.
//!
//! For comparison it measures a bare server, which only echoes as many requests as a leader gets.

use std::fs;
use std::net::SocketAddr;
use std::path::Path;
use std::time::Instant;

use quorate_regions::operating::ClusterEvent;
use quorate_regions::prelude::*;
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::TcpStream;
use tokio::runtime::Builder;
use tokio::task::JoinSet;

use crate::Outcome;
use crate::figures::{self, figure};
use crate::testbed::ports::Ports;
use crate::testbed::process::{Process, die_with_the_parent, this_program};
use crate::testbed::protocol::{Output, encode};
use crate::testbed::{Testbed, cluster_file};

/// The voters of all regions, which are the first nodes.
pub const VOTERS: usize = 9;

const REGIONS: [&str; 3] = ["east", "south", "west"];
/// The time in which the shards spread, before the measurement.
const SETTLING: Duration = Duration::from_secs(20);
/// Long enough for each idle session to have its ping.
const MEASURED: Duration = Duration::from_secs(65);
const ECHOED: Duration = Duration::from_secs(15);
/// About the size of a renewal on the wire.
const REQUEST_BYTES: usize = 256;
/// Far longer than a cluster needs to form.
const PATIENCE: Duration = Duration::from_mins(5);
const MEAN_SHARE: &str = "Mean share of a core";

static IDLERS: Name<Idler> = Name::new("idlers");

#[actor]
#[derive(Default)]
struct Idler;

#[actor]
impl Idler {}

/// Runs a node until the driver ends. The node is ready when it sees this many members.
pub async fn node(file: &Path, nodes: usize) -> Outcome {
    die_with_the_parent()?;
    let builder = Cluster::builder(Config::load(file)?).keyed(IDLERS, |_| Idler::spec());
    let cluster = builder.join().await?;
    // So many nodes that poll for their members would take all of a slow machine.
    let (mut events, mut seen) = (cluster.events(), 0);
    while seen < nodes {
        match events.next().await.ok_or("the node has stopped")? {
            ClusterEvent::NodeUp { .. } => seen += 1,
            ClusterEvent::NodeDown { .. } => seen -= 1,
            _ => {}
        }
    }
    drop(events);
    print!("{}", encode(&Output::<()>::Ready));
    Ok(cluster.run().await?)
}

/// Starts the nodes with their files in `dir`, and prints what they cost.
pub async fn measure(dir: &Path, nodes: usize) -> Outcome {
    let mut ports = Ports::new();
    let addresses: Vec<_> = (0..nodes).map(|_| ports.take()).collect::<Result<_, _>>()?;
    let (mut testbed, begun) = (Testbed::with_rig((), PATIENCE), Instant::now());
    (0..nodes).try_for_each(|node| spawn(&mut testbed, dir, node, &addresses))?;
    testbed.until_ready(0..nodes).await?;
    let formed = figures::time(begun.elapsed());
    println!("each of {nodes} nodes has seen all others {formed} after the first start");

    testbed.pass(SETTLING).await?;
    let before = (0..nodes).filter_map(|it| testbed.process(it));
    let before: Vec<_> = before.map(busy_time).collect::<Outcome<_>>()?;
    testbed.pass(MEASURED).await?;
    let mut costs = Vec::new();
    for (child, before) in (0..nodes).filter_map(|it| testbed.process(it)).zip(before) {
        let busy = busy_time(child)?.saturating_sub(before);
        let cpu = 100.0 * busy.div_duration_f64(MEASURED);
        costs.push([cpu, megabytes(child)?]);
    }
    let (voters, others) = costs.split_at(VOTERS);
    for (row, costs) in [("A voter", voters), ("A node without a vote", others)] {
        let [(cpu, cpu_max), (memory, memory_max)] =
            [0, 1].map(|at| mean_and_max(costs.iter().map(|it| it[at])));
        figure(row, MEAN_SHARE, format!("{cpu:.2} %"));
        figure(row, "Highest share", format!("{cpu_max:.2} %"));
        figure(row, "Mean memory", format!("{memory:.0} MB"));
        figure(row, "Highest memory", format!("{memory_max:.0} MB"));
    }
    testbed.kill_all().await?;
    let cpu = 100.0 * echo_time(nodes).await?.div_duration_f64(ECHOED);
    figure("The bare tokio server", MEAN_SHARE, format!("{cpu:.2} %"));
    Ok(())
}

/// Returns how long a thread runs that answers each client once a second, for [`ECHOED`].
async fn echo_time(clients: usize) -> Outcome<Duration> {
    let listener = std::net::TcpListener::bind("127.0.0.1:0")?;
    let (mut accepted, mut asking) = (Vec::new(), JoinSet::new());
    for client in 0..clients {
        let mut stream = TcpStream::connect(listener.local_addr()?).await?;
        accepted.push(listener.accept()?.0);
        asking.spawn(async move {
            let second = Duration::from_secs(1);
            tokio::time::sleep(second * client as u32 / clients as u32).await;
            let mut bytes = [0; REQUEST_BYTES];
            while stream.write_all(&bytes).await.is_ok()
                && stream.read_exact(&mut bytes).await.is_ok()
            {
                tokio::time::sleep(second).await;
            }
        });
    }
    let serve = move || {
        let runtime = Builder::new_current_thread().enable_all().build()?;
        runtime.block_on(async {
            for stream in accepted {
                stream.set_nonblocking(true)?;
                let (mut reading, mut writing) = TcpStream::from_std(stream)?.into_split();
                tokio::spawn(async move { tokio::io::copy(&mut reading, &mut writing).await });
            }
            let busy = || run_time(Path::new("/proc/thread-self")).unwrap_or_default();
            let before = busy();
            tokio::time::sleep(ECHOED).await;
            std::io::Result::Ok(busy().saturating_sub(before))
        })
    };
    Ok(tokio::task::spawn_blocking(serve).await??)
}

fn spawn(testbed: &mut Testbed<()>, dir: &Path, node: usize, addresses: &[SocketAddr]) -> Outcome {
    let (name, region) = (format!("n{node}"), REGIONS[node % REGIONS.len()]);
    let mut config = cluster_file::node("many", region, &name, addresses[node], dir);
    for (first, region) in REGIONS.iter().enumerate() {
        let voters = (first..VOTERS).step_by(REGIONS.len());
        let named = voters.map(|it| (format!("n{it}"), addresses[it]));
        let (names, contacts): (Vec<_>, Vec<_>) = named.unzip();
        config = config.region(region, names.len() as u8, contacts);
        config = config.set(&format!("regions.{region}.initial_voters"), names);
    }
    let (file, mut command) = (dir.join(name).with_extension("toml"), this_program(&[])?);
    fs::write(&file, config.to_string())?;
    command
        .arg("node")
        .arg(&file)
        .arg(addresses.len().to_string());
    testbed.spawn(node, &mut command, Some(file.with_extension("log")))
}

/// Returns the time for which the present threads of a node have run.
fn busy_time(child: &Process) -> Outcome<Duration> {
    let threads = fs::read_dir(format!("/proc/{}/task", child.node()))?.flatten();
    let times = threads.filter_map(|it| run_time(&it.path()));
    let sum = times.reduce(|sum, it| sum + it);
    Ok(sum.ok_or("the kernel has no schedstat")?)
}

/// Returns the time for which the thread with this folder in `/proc` has run.
fn run_time(thread: &Path) -> Option<Duration> {
    let counts = fs::read_to_string(thread.join("schedstat")).ok()?;
    let nanos = counts.split(' ').next()?.parse().ok()?;
    Some(Duration::from_nanos(nanos))
}

/// Returns the resident memory of a node, with its share of the code that all nodes have in common.
fn megabytes(child: &Process) -> Outcome<f64> {
    let bytes = child.memory("smaps_rollup", "Pss:");
    Ok(bytes.ok_or("a node has ended")? as f64 / 1e6)
}

fn mean_and_max(values: impl ExactSizeIterator<Item = f64> + Clone) -> (f64, f64) {
    let mean = values.clone().sum::<f64>() / values.len() as f64;
    (mean, values.fold(0.0, f64::max))
}
