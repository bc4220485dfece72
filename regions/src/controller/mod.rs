//! The task that drives the [`RegionController`]: it passes events in, and runs the commands in
//! order. A command that follows a write to disk waits for that write.
//!
//! - `commands`: runs one command; starts and discards the replica.
//! - `formation`: requests to the nodes of this region; `founder`: the order to form it.
//! - `calls`: requests to other regions, and proposals to this region's log.
//! - `repair`: closes a replica that has found damage, and sets its files aside.
//! - `log`: the lines for operators; `removal`: the file that a removed region leaves.

mod calls;
mod commands;
mod formation;
mod founder;
mod log;
mod removal;
mod repair;

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

use quorate::ReplyPort;
use tokio::sync::{mpsc, oneshot, watch};
use tokio::time::Instant;

use crate::cluster_time::ClusterTime;
use crate::discovery::Contacts;
use crate::formation::ReplyTo;
use crate::id::{ConfigVersion, RaftNode, RegionName};
use crate::lease::{RegionReport, SettleProgress};
use crate::os::clock::HostClock;
use crate::os::random;
use crate::replica::{
    CheckedDir, DamagedDir, DataDir, DirPlace, KnownDoubts, RaftTiming, Replica, ReplicaStatus,
    StartError,
};
use crate::rpc::{FormationCall, RemoteActors, RemoteRegions, Voter};
use quorate_protocol::controller::StopCause;

use quorate_protocol::controller::{ControllerCommand, ControllerEvent, ReplicaView};
use quorate_protocol::controller::{ControllerSettings, FormationStart, RegionController};

pub(crate) use founder::{FOUNDER, Founder};
pub(crate) use removal::REMOVED_FILE;

/// The most inputs that wait for the driver.
pub(crate) const CONTROLLER_INPUTS_MAX: usize = 256;
/// Time limit for a short request to another node.
const REQUEST_TIMEOUT: Duration = Duration::from_millis(800);

/// An input of the driver.
pub(crate) enum ControllerInput {
    /// A formation request from another node.
    Call(FormationCall),
    /// The result of a command.
    Event(Box<ControllerEvent>),
    /// Another region's report of how far it has *settled*, that is, caught up after a change of
    /// the set of regions. Only a removed region asks for reports.
    Report(RegionName, Box<RegionReport>),
    /// A request for a text that explains why this node has not joined its cluster yet.
    Missing(oneshot::Sender<String>),
}

/// The parts that the driver is built from.
pub(crate) struct ControllerParts {
    pub(crate) settings: ControllerSettings,
    pub(crate) dir: CheckedDir,
    pub(crate) raft: RaftTiming,
    /// The total time by which a test has moved the clock forward.
    pub(crate) skipped: watch::Receiver<Duration>,
    pub(crate) clock: HostClock,
    pub(crate) time: ClusterTime,
    pub(crate) place: DirPlace,
    /// Publishes the damage to the data directory that has left this node without a replica.
    pub(crate) damage: watch::Sender<Option<StopCause>>,
    pub(crate) replica: watch::Sender<Option<Replica>>,
    pub(crate) progress: watch::Sender<Option<SettleProgress>>,
    /// Publishes the configuration version that has removed this region, as soon as the other
    /// regions no longer need its data.
    pub(crate) removed: watch::Sender<Option<ConfigVersion>>,
    pub(crate) contacts: watch::Receiver<Contacts>,
    pub(crate) actors: Arc<RemoteActors<Voter>>,
    pub(crate) regions: Arc<RemoteRegions>,
    /// Formation requests from other nodes.
    pub(crate) calls: mpsc::Receiver<FormationCall>,
    pub(crate) inputs: mpsc::Receiver<ControllerInput>,
    pub(crate) sender: mpsc::Sender<ControllerInput>,
}

/// The controller, with the disk, the replica and the connections that its commands need.
pub(crate) struct ControllerDriver {
    controller: RegionController,
    node: RaftNode,
    keeps_records: bool,
    region: RegionName,
    /// The data directory, while no replica owns it.
    dir: Option<DataDir>,
    /// The data directory, while it waits for its repair.
    damaged_dir: Option<Arc<DamagedDir>>,
    raft: RaftTiming,
    skipped: watch::Receiver<Duration>,
    clock: HostClock,
    time: ClusterTime,
    place: DirPlace,
    damage: watch::Sender<Option<StopCause>>,
    replica: watch::Sender<Option<Replica>>,
    progress: watch::Sender<Option<SettleProgress>>,
    removed: watch::Sender<Option<ConfigVersion>>,
    contacts: watch::Receiver<Contacts>,
    actors: Arc<RemoteActors<Voter>>,
    regions: Arc<RemoteRegions>,
    calls: mpsc::Receiver<FormationCall>,
    inputs: mpsc::Receiver<ControllerInput>,
    sender: mpsc::Sender<ControllerInput>,
    waiting: BTreeMap<ReplyTo, ReplyPort<Vec<u8>>>,
    next_reply: u64,
    replica_watch: Option<ReplicaWatch>,
}

/// The changes of a replica that wake the driver.
struct ReplicaWatch {
    status: watch::Receiver<ReplicaStatus>,
    /// Index of the last log entry that the replica has applied.
    applied: watch::Receiver<u64>,
    doubts: watch::Receiver<KnownDoubts>,
}

impl ControllerDriver {
    pub(crate) fn new(parts: ControllerParts) -> Self {
        let (dir, damaged) = match parts.dir {
            CheckedDir::Whole(dir) => (Some(*dir), None),
            CheckedDir::Damaged(dir) => (None, Some(dir)),
        };
        let now = parts.clock.now();
        let start = dir
            .as_ref()
            .map_or_else(repair::unformed_start, formation_start);
        let mut driver = Self {
            node: parts.settings.node.clone(),
            keeps_records: parts.settings.keeps_records,
            region: parts.settings.cluster.region.clone(),
            controller: RegionController::new(now, parts.settings, start),
            dir,
            damaged_dir: None,
            raft: parts.raft,
            skipped: parts.skipped,
            clock: parts.clock,
            time: parts.time,
            place: parts.place,
            damage: parts.damage,
            replica: parts.replica,
            progress: parts.progress,
            removed: parts.removed,
            contacts: parts.contacts,
            actors: parts.actors,
            regions: parts.regions,
            calls: parts.calls,
            inputs: parts.inputs,
            sender: parts.sender,
            waiting: BTreeMap::new(),
            next_reply: 0,
            replica_watch: None,
        };
        if let Some(dir) = damaged {
            driver.begin_repair(dir);
        }
        driver
    }

    /// Runs until the disk fails, the region is removed, or the task is dropped.
    ///
    /// # Errors
    ///
    /// The replica could not be started, or the disk failed while the Raft group formed.
    pub(crate) async fn run(mut self) -> Result<(), StartError> {
        let mut contacts = self.contacts.clone();
        contacts.mark_changed();
        let mut known = self.regions.regions().clone();
        while self.removed.borrow().is_none() {
            self.pass().await?;
            let pause = self.controller.next_deadline().since(self.clock.now());
            let deadline = Instant::now() + pause.max(Duration::from_millis(1));
            let watches_entries = self.controller.watches_entries();
            let input = tokio::select! {
                biased;
                input = self.inputs.recv() => input,
                Some(call) = self.calls.recv() => Some(ControllerInput::Call(call)),
                Ok(()) = contacts.changed() => {
                    self.read_contacts();
                    None
                }
                Ok(()) = known.changed() => {
                    let regions = known.borrow().all().map(|it| it.0.clone()).collect();
                    self.controller.handle_regions(regions);
                    None
                }
                () = replica_changed(&mut self.replica_watch, watches_entries) => None,
                () = tokio::time::sleep_until(deadline) => None,
            };
            if let Some(command) = self.handle(input) {
                self.run_command(command).await?;
            }
        }
        // Stop the replica, so that the region no longer answers. The operator's command that
        // removes the region takes this silence as the sign that the region has ended.
        if let Some(replica) = self.replica() {
            replica.shutdown().await;
        }
        Ok(())
    }

    async fn pass(&mut self) -> Result<(), StartError> {
        if let Some(damage) = self.replica().and_then(|it| it.damage()) {
            self.handle_damage(damage).await?;
        }
        while let Some(command) = self.poll_formation() {
            self.run_command(command).await?;
        }
        let view = self.replica().as_ref().map(view_of);
        if let Some(view) = &view {
            for command in self.controller.discard_if_useless(self.clock.now(), view) {
                self.run_command(command).await?;
            }
        }
        self.controller.handle_wall_time(self.wall_time());
        let now = self.clock.now();
        let reading = self.replica().zip(view).map(|(replica, view)| {
            let controller = &mut self.controller;
            replica.read(|acceptor, times, now| controller.read_replica(now, view, acceptor, times))
        });
        for command in self.controller.advance(now, reading, random::u128) {
            self.run_command(command).await?;
        }
        Ok(())
    }

    fn handle(&mut self, input: Option<ControllerInput>) -> Option<ControllerCommand> {
        let (now, replica) = (self.clock.now(), self.replica());
        let controller = &mut self.controller;
        match input {
            // Do not answer while the data directory is damaged. Its files may record that this
            // node has promised to form a Raft group, or belongs to one. An answer would wrongly
            // deny both.
            Some(ControllerInput::Call(_)) if self.damaged_dir.is_some() => None,
            Some(ControllerInput::Call(FormationCall { request, reply })) => {
                self.next_reply += 1;
                let to = ReplyTo(self.next_reply);
                self.waiting.insert(to, reply);
                controller.handle_event(now, ControllerEvent::Request(to, request))
            }
            Some(ControllerInput::Event(event)) => controller.handle_event(now, *event),
            Some(ControllerInput::Report(region, report)) => match replica {
                Some(replica) => {
                    replica.read(|it, _, _| controller.handle_report(region, *report, Some(it)))
                }
                None => controller.handle_report(region, *report, None),
            },
            Some(ControllerInput::Missing(reply)) => {
                let view = replica.as_ref().map(view_of);
                let is_removed =
                    replica.is_some_and(|it| it.read(|acceptor, _, _| acceptor.is_removed()));
                let problem = self.contacts.borrow().last_error.clone();
                // The send fails if the node has joined meanwhile, because the receiver is then
                // gone.
                drop(reply.send(controller.missing(now, view, is_removed, problem)));
                None
            }
            None => {
                controller.handle_timeout(now);
                None
            }
        }
    }

    /// Passes the present contacts of the region to the controller.
    fn read_contacts(&mut self) {
        let known = self.contacts.borrow().clone();
        if known.answered {
            let listed = known.listed().map(|contact| contact.target.to_string());
            let now = self.clock.now();
            self.controller.handle_contacts(now, listed.collect());
        }
    }

    /// Returns this node's best estimate of the time since 1970.
    fn wall_time(&self) -> Duration {
        Duration::from_millis(self.time.guess().0)
    }

    fn replica(&self) -> Option<Replica> {
        self.replica.borrow().clone()
    }

    fn poll_formation(&mut self) -> Option<ControllerCommand> {
        let is_doubted = self.dir.as_ref().and_then(DataDir::doubted_start).is_some();
        self.controller.poll_formation(self.clock.now(), is_doubted)
    }
}

fn formation_start(dir: &DataDir) -> FormationStart {
    FormationStart {
        disk: dir.disk(),
        state: dir.formation_state().clone(),
        seed: random::u128(),
    }
}

fn disk_failed(error: impl std::fmt::Display) -> StartError {
    StartError::Stopped(StopCause::Disk(error.to_string().into()))
}

fn view_of(replica: &Replica) -> ReplicaView {
    let status = replica.status();
    let doubted = if status.is_leader() {
        replica.doubted_starts()
    } else {
        BTreeSet::new()
    };
    ReplicaView {
        raft_group: replica.group(),
        role: status.role,
        is_led: replica.is_led(),
        is_contradicted: replica.is_contradicted(),
        doubted,
    }
}

/// Passes the result of a command to the driver, unless the node has stopped.
async fn deliver(sender: &mpsc::Sender<ControllerInput>, event: ControllerEvent) {
    drop(sender.send(ControllerInput::Event(Box::new(event))).await);
}

/// Completes when the replica's status changes, or when its list of disks that may have been rolled
/// back changes. With `watches_entries`, it also completes when the replica applies a log entry.
async fn replica_changed(watched: &mut Option<ReplicaWatch>, watches_entries: bool) {
    let Some(replica) = watched else {
        return std::future::pending().await;
    };
    let changed = tokio::select! {
        changed = replica.status.changed() => changed,
        changed = replica.doubts.changed() => changed,
        changed = replica.applied.changed(), if watches_entries => changed,
    };
    if changed.is_err() {
        // The replica has stopped, so no change will follow.
        *watched = None;
    }
}
