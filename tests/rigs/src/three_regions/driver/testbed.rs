//! The processes of a run: starts and signals them, and waits for what they report.

use std::collections::BTreeMap;
use std::io;
use std::time::Duration;

use rustix::process::Pid;
use tokio::sync::mpsc;
use tokio::time::{Instant, timeout_at};

use super::patience::Patience;
use super::reported::Reported;
use crate::testbed::process::{EVENTS_MAX, Event, Process, kill_all};
use crate::three_regions::args::NodeArgs;
use crate::three_regions::layout::Layout;
use crate::three_regions::promises::BrokenPromise;
use crate::three_regions::protocol::Order;
use crate::three_regions::report::{FailOver, HandOff};
use crate::three_regions::stale_writer::StaleWriter;
use crate::three_regions::timeline::Timeline;

/// The name of the ledger's process.
pub(super) const LEDGER: &str = "ledger";

/// The processes, what they have reported, and what the driver has measured.
#[derive(Debug)]
pub(crate) struct Testbed {
    pub(crate) timeline: Timeline,
    pub(crate) layout: Layout,
    pub(crate) reported: Reported,
    pub(crate) observed: Observed,
    pub(super) stale_writer: StaleWriter,
    processes: BTreeMap<String, Process>,
    runs: BTreeMap<String, u32>,
    sender: mpsc::Sender<Event>,
    events: mpsc::Receiver<Event>,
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

impl Testbed {
    pub(crate) fn new(timeline: Timeline, layout: Layout) -> Self {
        let (sender, events) = mpsc::channel(EVENTS_MAX);
        Self {
            timeline,
            stale_writer: StaleWriter::new(layout.ledger),
            layout,
            reported: Reported::default(),
            observed: Observed::default(),
            processes: BTreeMap::new(),
            runs: BTreeMap::new(),
            sender,
            events,
        }
    }

    /// Starts the ledger.
    pub(super) fn start_ledger(&mut self) -> Result<(), BrokenPromise> {
        let arguments = ["ledger", &self.layout.ledger.to_string()].map(str::to_owned);
        self.start(LEDGER, |_, _| arguments.to_vec())
    }

    /// Starts a node, for the first time or again.
    pub(crate) fn start_node(&mut self, name: &str) -> Result<(), BrokenPromise> {
        self.start(name, |layout, run| {
            let node = layout
                .node(name)
                .expect("nodes are started by the names in the layout");
            let arguments = NodeArgs {
                config: layout.config_file(node),
                name: name.to_owned(),
                record: layout.record_file(name, run),
                ledger: layout.ledger,
                calls: node.calls,
                till: node.till,
            };
            arguments.to_arguments()
        })
    }

    fn start(
        &mut self,
        name: &str,
        arguments: impl FnOnce(&Layout, u32) -> Vec<String>,
    ) -> Result<(), BrokenPromise> {
        let run = self.runs.entry(name.to_owned()).or_insert(0);
        *run += 1;
        let arguments = arguments(&self.layout, *run);
        let log = self.layout.log_file(name);
        let via = self.layout.node(name).map_or(&[][..], |node| &node.via);
        let process = Process::start(name, *run, via, &arguments, &log, self.sender.clone());
        let process = process.map_err(|error| {
            BrokenPromise::new("processes-live", format!("{name} does not start: {error}"))
        })?;
        self.processes.insert(name.to_owned(), process);
        Ok(())
    }

    /// Returns whether the present run of this process is ready.
    pub(super) fn is_ready(&self, name: &str) -> bool {
        let run = self.runs.get(name).copied().unwrap_or(0);
        self.reported.ready.contains(&(name.to_owned(), run))
    }

    /// Returns whether this process runs now.
    pub(super) fn runs(&self, name: &str) -> bool {
        self.processes.contains_key(name)
    }

    /// The process id of a node that runs now.
    pub(crate) fn pid(&self, name: &str) -> Option<Pid> {
        self.processes.get(name).map(Process::node)
    }

    /// The nodes of a region that run now.
    pub(crate) fn running_in(&self, region: &str) -> Vec<String> {
        let runs = |name: &&str| self.processes.contains_key(*name);
        let nodes = self.layout.region(region).map(|node| node.name.as_str());
        nodes.filter(runs).map(str::to_owned).collect()
    }

    /// Sends an order to a process.
    pub(super) async fn order(&mut self, name: &str, order: &Order) -> Result<(), BrokenPromise> {
        let Some(process) = self.processes.get_mut(name) else {
            return Err(BrokenPromise::new(
                "processes-live",
                format!("{name} does not run"),
            ));
        };
        let told = process.order(order).await;
        told.map_err(|error| {
            BrokenPromise::new("processes-live", format!("{name} takes no orders: {error}"))
        })
    }

    /// Sends SIGKILL to these processes and waits until they are gone. Returns the time of the
    /// first signal.
    pub(crate) async fn kill(&mut self, names: &[String]) -> u64 {
        let mut killed: Vec<_> = names.iter().filter_map(|it| self.remove(it)).collect();
        kill_all(&mut killed).await
    }

    /// Takes a process out of the testbed, so that its end is no failure.
    fn remove(&mut self, name: &str) -> Option<Process> {
        let process = self.processes.remove(name)?;
        let run = (name.to_owned(), self.runs[name]);
        self.reported.may_end.insert(run);
        Some(process)
    }

    /// Kills the process of a guarded node, and waits until its guard has ended. Returns the time
    /// of the signal.
    pub(crate) async fn crash(&mut self, name: &str) -> u64 {
        let Some(mut process) = self.remove(name) else {
            return 0;
        };
        let signal_ns = process.crash();
        let _status = process.gone().await;
        signal_ns
    }

    /// Sends SIGSTOP and returns the time.
    pub(super) fn pause(&self, name: &str) -> u64 {
        self.processes
            .get(name)
            .map(Process::pause)
            .unwrap_or_default()
    }

    /// Sends SIGCONT and returns the time.
    pub(super) fn resume(&self, name: &str) -> u64 {
        self.processes
            .get(name)
            .map(Process::resume)
            .unwrap_or_default()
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
        loop {
            if self.wait_until(Patience::next_look(), &is_there).await? {
                return Ok(());
            }
            patience.look()?;
        }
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
        if self.wait_until(Instant::now() + limit, is_there).await? {
            return Ok(());
        }
        let sentence = format!("{what} was not seen within {} s", limit.as_secs());
        Err(BrokenPromise::new(promise, sentence))
    }

    /// Returns whether `is_there` returned true before `end`.
    async fn wait_until(
        &mut self,
        end: Instant,
        is_there: impl Fn(&Self) -> bool,
    ) -> Result<bool, BrokenPromise> {
        loop {
            if let Some(fatal) = self.reported.fatal.take() {
                return Err(fatal);
            }
            if is_there(self) {
                return Ok(true);
            }
            // The testbed keeps a sender, so the channel never ends.
            match timeout_at(end, self.events.recv()).await {
                Ok(Some(event)) => self.reported.take(event),
                Ok(None) | Err(_) => return Ok(false),
            }
        }
    }

    /// Takes what processes report for this long.
    ///
    /// # Errors
    ///
    /// A fatal failure of a process.
    pub(crate) async fn watch(&mut self, time: Duration) -> Result<(), BrokenPromise> {
        self.watch_until(Instant::now() + time).await
    }

    /// Takes what processes report until `end`.
    ///
    /// # Errors
    ///
    /// A fatal failure of a process.
    pub(crate) async fn watch_until(&mut self, end: Instant) -> Result<(), BrokenPromise> {
        while let Ok(Some(event)) = timeout_at(end, self.events.recv()).await {
            self.reported.take(event);
        }
        self.reported.fatal.take().map_or(Ok(()), Err)
    }

    /// Tells all nodes to leave, and kills those that are not gone within `limit`. Returns the
    /// killed ones.
    pub(super) async fn leave(&mut self, limit: Duration) -> Vec<String> {
        let end = Instant::now() + limit;
        let ledger = self.processes.remove_entry(LEDGER);
        for (name, process) in &mut self.processes {
            let run = (name.clone(), self.runs[name]);
            self.reported.may_end.insert(run);
            // A process that takes no orders is killed below.
            let _deaf = process.order(&Order::Leave).await;
        }
        let mut stayed = Vec::new();
        for (name, mut process) in std::mem::take(&mut self.processes) {
            if timeout_at(
                end,
                gone(&mut process, &mut self.events, &mut self.reported),
            )
            .await
            .is_err()
            {
                process.kill();
                let _status = process.gone().await;
                stayed.push(name);
            }
        }
        self.processes.extend(ledger);
        stayed
    }

    /// Tells the ledger to leave, and waits for its last words: the totals.
    pub(super) async fn close_ledger(&mut self) -> Result<(), BrokenPromise> {
        let run = (LEDGER.to_owned(), 1);
        self.reported.may_end.insert(run.clone());
        self.order(LEDGER, &Order::Leave).await?;
        let what = "the totals of the ledger";
        let ended = |testbed: &Self| testbed.reported.ended.contains(&run);
        self.wait_for("total-is-kept", what, ended).await
    }

    /// Kills all processes that still run.
    pub(crate) async fn kill_all(&mut self) {
        let running: Vec<String> = self.processes.keys().cloned().collect();
        self.kill(&running).await;
    }
}

/// Waits for the end of a process, and takes events meanwhile: a process whose pipe is full cannot
/// end.
async fn gone(
    process: &mut Process,
    events: &mut mpsc::Receiver<Event>,
    seen: &mut Reported,
) -> io::Result<()> {
    loop {
        tokio::select! {
            status = process.gone() => return status.map(drop),
            Some(event) = events.recv() => seen.take(event),
        }
    }
}
