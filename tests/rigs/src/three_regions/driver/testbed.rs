//! This rig on the testbed: starts the ledger and the nodes of a layout, and turns a wait that
//! fails into a broken promise.

use std::collections::BTreeMap;
use std::error::Error;
use std::time::Duration;

use super::patience::{LOOK_EVERY, PATIENCE, Patience};
use super::reported::Reported;
use crate::Outcome;
use crate::testbed::Rig;
use crate::testbed::process::this_program;
use crate::three_regions::args::NodeArgs;
use crate::three_regions::layout::Layout;
use crate::three_regions::promises::BrokenPromise;
use crate::three_regions::protocol::{Line, Order};
use crate::three_regions::report::{FailOver, HandOff};
use crate::three_regions::stale_writer::StaleWriter;
use crate::three_regions::timeline::Timeline;

/// The name of the ledger's process.
pub(super) const LEDGER: &str = "ledger";

pub(crate) type Testbed = crate::testbed::Testbed<ThreeRegions>;

/// The layout, the reports of the processes, and the measurements of the driver.
pub(crate) struct ThreeRegions {
    pub(crate) timeline: Timeline,
    pub(crate) layout: Layout,
    pub(crate) reported: Reported,
    pub(crate) observed: Observed,
    pub(super) stale_writer: StaleWriter,
    /// The number of starts of each node.
    runs: BTreeMap<String, u32>,
}

/// Measurements of the driver, for the report.
#[derive(Debug, Default)]
pub(crate) struct Observed {
    pub(super) nodes: u32,
    pub(super) fail_overs: Vec<FailOver>,
    pub(super) hand_offs: Vec<HandOff>,
    pub(super) stale_writes_offered: u32,
    pub(super) fenced_writes_refused: u32,
    /// The epoch of the instance whose process was paused.
    pub(super) paused_epoch: Option<u64>,
    /// The processes whose logs explain a failure of the present step.
    pub(crate) interesting: Vec<String>,
}

impl Rig for ThreeRegions {
    type Order = Order;
    type Report = Line;

    fn note(&mut self, process: &str, line: Line) -> Result<(), String> {
        self.reported.take(process.to_owned(), line);
        Ok(())
    }
}

/// An error of the testbed means that a process has failed.
impl From<Box<dyn Error + Send + Sync>> for BrokenPromise {
    fn from(error: Box<dyn Error + Send + Sync>) -> Self {
        Self::new("processes-live", error.to_string())
    }
}

impl Testbed {
    pub(crate) fn new(timeline: Timeline, layout: Layout) -> Self {
        let rig = ThreeRegions {
            timeline,
            stale_writer: StaleWriter::new(layout.ledger),
            layout,
            reported: Reported::default(),
            observed: Observed::default(),
            runs: BTreeMap::new(),
        };
        Self::with_rig(rig, PATIENCE)
    }

    /// Starts the ledger.
    pub(super) fn start_ledger(&mut self) -> Outcome {
        let mut command = this_program(&[])?;
        command.args(["ledger", &self.layout.ledger.to_string()]);
        self.spawn(LEDGER, &mut command, Some(self.layout.log_file(LEDGER)))
    }

    /// Starts a node, for the first time or again.
    pub(crate) fn start_node(&mut self, name: &str) -> Outcome {
        *self.runs.entry(name.to_owned()).or_default() += 1;
        let layout = &self.layout;
        let node = layout.node(name).ok_or("the layout has no such node")?;
        let arguments = NodeArgs {
            config: layout.config_file(node),
            name: name.to_owned(),
            record: layout.record_file(name, self.runs[name]),
            ledger: layout.ledger,
            calls: node.calls,
            till: node.till,
        };
        let (mut command, log) = (this_program(&node.via)?, layout.log_file(name));
        self.spawn(name, command.args(arguments.to_arguments()), Some(log))
    }

    /// Returns whether this process runs now.
    pub(super) fn runs(&self, name: &str) -> bool {
        self.process(name).is_some()
    }

    /// The nodes of a region that run now.
    pub(crate) fn running_in(&self, region: &str) -> Vec<String> {
        let nodes = self.layout.region(region).map(|node| node.name.clone());
        nodes.filter(|name| self.runs(name)).collect()
    }

    /// Takes what processes report until `is_there` returns true, however slow the machine is.
    ///
    /// # Errors
    ///
    /// A fatal failure of a process. After minutes, `promise` counts as broken, because `what` was
    /// not seen.
    pub(crate) async fn wait_for(
        &mut self,
        promise: &'static str,
        what: &str,
        is_there: impl Fn(&Self) -> bool,
    ) -> Result<(), BrokenPromise> {
        let mut patience = Patience::new(self.timeline, promise, what);
        while !self.holds_within(LOOK_EVERY, &is_there).await? {
            patience.look()?;
        }
        Ok(())
    }

    /// As [`wait_for`](Self::wait_for), for at most `limit`: a time that is itself a promise.
    ///
    /// # Errors
    ///
    /// As there, after `limit`.
    pub(crate) async fn wait_within(
        &mut self,
        promise: &'static str,
        what: &str,
        limit: Duration,
        is_there: impl Fn(&Self) -> bool,
    ) -> Result<(), BrokenPromise> {
        if self.holds_within(limit, is_there).await? {
            return Ok(());
        }
        let sentence = format!("{what} was not seen within {} s", limit.as_secs());
        Err(BrokenPromise::new(promise, sentence))
    }

    /// As [`pass`](Self::pass), for the end of a step.
    pub(crate) async fn watch(&mut self, time: Duration) -> Result<(), BrokenPromise> {
        Ok(self.pass(time).await?)
    }

    /// Tells all nodes to leave, and kills those that are not gone within `limit`. Returns the
    /// killed ones.
    pub(super) async fn leave(&mut self, limit: Duration) -> Outcome<Vec<String>> {
        let mut nodes: Vec<_> = self.runs.keys().cloned().collect();
        for name in &nodes {
            self.allow_end(name);
            // A node that takes no orders is killed below.
            let _deaf = self.send(name, Order::Leave).await;
        }
        let have_left = |it: &Self| nodes.iter().all(|name| it.has_ended(name));
        self.holds_within(limit, have_left).await?;
        nodes.retain(|name| !self.has_ended(name));
        self.kill(&nodes).await?;
        Ok(nodes)
    }

    /// Tells the ledger to leave, and waits for its last words: the totals.
    pub(super) async fn close_ledger(&mut self) -> Result<(), BrokenPromise> {
        self.allow_end(LEDGER);
        self.send(LEDGER, Order::Leave).await?;
        let what = "the totals of the ledger";
        self.wait_for("total-is-kept", what, |it| it.has_ended(LEDGER))
            .await
    }
}
