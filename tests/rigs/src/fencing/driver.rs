//! The process that starts the nodes and pauses one of them.

use std::io;
use std::net::SocketAddr;
use std::path::Path;
use std::time::Duration;

use quorate_regions::MainError;
use tempfile::TempDir;
use tokio::io::{AsyncBufReadExt, BufReader, Lines};
use tokio::net::unix::pipe;
use tokio::process::Command;
use tokio::time::timeout;

use super::report::{Report, Step};
use super::{CALLER, DatabaseError, NODES, SALES};
use crate::testbed::cluster_file;
use crate::testbed::ports::Ports;
use crate::testbed::process::{Process, kill_all};

/// The longest time that a run may take. Most take 7 s.
const RUN_MAX: Duration = Duration::from_secs(20);

/// The process that the user has started.
#[derive(Debug)]
pub struct Driver {
    dir: TempDir,
}

impl Driver {
    pub(super) fn new() -> io::Result<Self> {
        let dir = tempfile::tempdir()?;
        Ok(Self { dir })
    }

    /// Returns a directory that all processes of the example share.
    pub fn dir(&self) -> &Path {
        self.dir.path()
    }

    /// Runs the example and prints its steps. `load` returns the number of items in the database.
    ///
    /// Call this on the main thread: the kernel kills the nodes when the thread that started them
    /// ends.
    ///
    /// # Errors
    ///
    /// The write of the old instance has changed the database, a node has failed, or the run took
    /// longer than 20 s.
    pub async fn run<E: DatabaseError>(
        &self,
        load: impl AsyncFnOnce() -> Result<i64, E>,
    ) -> Result<(), MainError> {
        let mut nodes = Nodes::start(self.dir())?;
        let steps = async {
            let written = replace_a_paused_instance(&mut nodes).await?;
            let items = load().await?;
            println!("the database has {items}");
            // The new instance may have sold another item, so fewer are fine.
            if items > written {
                return Err("the old instance has changed the database".into());
            }
            Ok(())
        };
        let ended = timeout(RUN_MAX, steps).await;
        kill_all(&mut nodes.processes).await;
        ended.map_err(|_| format!("the example did not end within {RUN_MAX:?}"))?
    }
}

/// Returns the last number that the new instance has written.
async fn replace_a_paused_instance(nodes: &mut Nodes) -> Result<i64, MainError> {
    let old = nodes.next_report().await?;
    let paused = NODES.iter().position(|it| *it == old.node);
    let paused = paused.ok_or("an unknown node has reported")?;
    nodes.processes[paused].pause();
    let (mut written, mut sales) = (old.items, 0);
    loop {
        let report = nodes.next_report().await?;
        match report.step {
            Step::Written if report.node != old.node => {
                (written, sales) = (report.items, sales + 1);
                if sales == SALES {
                    println!("{} goes on, and its write reaches the database", old.node);
                    nodes.processes[paused].resume();
                }
            }
            Step::Refused if report.node == old.node => return Ok(written),
            _ => return Err("the database has admitted the wrong instance".into()),
        }
    }
}

/// The processes of the nodes, in the order of [`NODES`]. Dropping this kills them.
struct Nodes {
    processes: [Process; 3],
    reports: Lines<BufReader<pipe::Receiver>>,
}

impl Nodes {
    fn start(dir: &Path) -> Result<Self, MainError> {
        let (sender, reports) = pipe::pipe()?;
        let sender = sender.into_blocking_fd()?;
        let mut ports = Ports::new();
        let addresses = [ports.take()?, ports.take()?, ports.take()?];
        let start = |node: usize| -> io::Result<Process> {
            let config = config(NODES[node], addresses[node], dir, &addresses);
            let mut command = Command::new(std::env::current_exe()?);
            command.args([NODES[node], &dir.to_string_lossy(), &config]);
            Process::spawn(command.stdout(sender.try_clone()?))
        };
        Ok(Self {
            processes: [start(0)?, start(1)?, start(2)?],
            reports: BufReader::new(reports).lines(),
        })
    }

    /// Waits for the next report of any node, and prints it.
    async fn next_report(&mut self) -> Result<Report, MainError> {
        let [east, west, south] = &mut self.processes;
        let line = tokio::select! {
            line = self.reports.next_line() => line?.ok_or("all nodes have ended")?,
            _ = east.gone() => return Err("a node has ended".into()),
            _ = west.gone() => return Err("a node has ended".into()),
            _ = south.gone() => return Err("a node has ended".into()),
        };
        let report: Report = serde_json::from_str(&line)?;
        println!("{report}");
        match report.step {
            Step::Failed(_) => Err("a write has failed".into()),
            _ => Ok(report),
        }
    }
}

/// Returns the `regions.toml` of a node. Its times are short, so that the example is.
fn config(name: &str, listen: SocketAddr, dir: &Path, addresses: &[SocketAddr]) -> String {
    let mut file = cluster_file::node("shop", name, name, listen, dir)
        .set("timings.lease", "2s")
        .set("timings.lease_max", "2s")
        .set("timings.stop_budget", "100ms")
        .set("timings.call_timeout", "500ms")
        .set("timings.heartbeat", "50ms")
        .set("timings.election_min", "200ms")
        .set("timings.election_max", "400ms")
        // Otherwise the old process may abort before its write is answered.
        .set("singletons.stock.overrun", "alarm");
    for (region, address) in NODES.into_iter().zip(addresses) {
        file = file
            .region(region, 1, [*address])
            .set(&format!("regions.{region}.initial_voters"), [region])
            .set(&format!("regions.{region}.witness"), region == CALLER);
    }
    file.to_string()
}
