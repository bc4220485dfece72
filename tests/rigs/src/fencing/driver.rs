//! The process that starts the nodes and pauses one of them.

use std::collections::VecDeque;
use std::io;
use std::net::SocketAddr;
use std::path::Path;
use std::time::Duration;

use quorate_regions::MainError;
use tempfile::TempDir;
use tokio::time::timeout;

use super::report::{Report, Step};
use super::{CALLER, DatabaseError, NODES, SALES};
use crate::Outcome;
use crate::testbed::ports::Ports;
use crate::testbed::process::{Process, this_program};
use crate::testbed::{Rig, Testbed, cluster_file};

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
        let _judged_already = nodes.kill_all().await;
        ended.map_err(|_| format!("the example did not end within {RUN_MAX:?}"))?
    }
}

/// Returns the last number that the new instance has written.
async fn replace_a_paused_instance(nodes: &mut Nodes) -> Outcome<i64> {
    let old = nodes.next_report().await?;
    nodes.signal(&old.node, Process::pause)?;
    let (mut written, mut sales) = (old.items, 0);
    loop {
        let report = nodes.next_report().await?;
        match report.step {
            Step::Written if report.node != old.node => {
                (written, sales) = (report.items, sales + 1);
                if sales == SALES {
                    println!("{} goes on, and its write reaches the database", old.node);
                    nodes.signal(&old.node, Process::resume)?;
                }
            }
            Step::Refused if report.node == old.node => return Ok(written),
            _ => return Err("the database has admitted the wrong instance".into()),
        }
    }
}

/// The processes of the nodes, and the reports that the driver has not printed yet.
type Nodes = Testbed<VecDeque<Report>>;

impl Rig for VecDeque<Report> {
    type Order = ();
    type Report = Report;

    fn note(&mut self, _: &str, report: Report) -> Result<(), String> {
        self.push_back(report);
        Ok(())
    }
}

impl Nodes {
    fn start(dir: &Path) -> Outcome<Self> {
        let (mut nodes, mut ports) = (Self::with_rig(VecDeque::new(), RUN_MAX), Ports::new());
        let addresses = [ports.take()?, ports.take()?, ports.take()?];
        for (name, listen) in NODES.into_iter().zip(addresses) {
            let (mut command, file) = (this_program(&[])?, config(name, listen, dir, &addresses));
            nodes.spawn(name, command.arg(name).arg(dir).arg(file), None)?;
        }
        Ok(nodes)
    }

    fn signal(&self, node: &str, signal: fn(&Process) -> u64) -> Outcome {
        signal(self.process(node).ok_or("an unknown node has reported")?);
        Ok(())
    }

    /// Waits for the next report of any node, and prints it.
    async fn next_report(&mut self) -> Outcome<Report> {
        self.until("a report", |it| !it.is_empty()).await?;
        let report = self.pop_front().ok_or("no node has reported")?;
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
