//! The task that runs this node's part of the region's Raft group.
//!
//! [`Formation`] decides how the group forms, and [`ClusterFormation`] how the regions become one
//! cluster. This task runs their commands in order: a command that follows a write to disk waits
//! for that write. It also starts the replica.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

use quorate::ReplyPort;
use tokio::sync::{mpsc, oneshot, watch};
use tokio::time::Instant;

use crate::discovery::Contacts;
use crate::format::{self, FormatVersion};
use crate::formation::{
    ClusterFormation, ClusterSettings, Command, Formation, FormationSeq, FormationSettings,
    FormedGroup, Identity, NoAnswer, NodeStatus, RegionView, ReplyTo,
};
use crate::id::{
    Ballot, ConfigVersion, ProcessId, RaftGroupId, RaftId, RaftNode, RegionName, ResourceId,
};
use crate::lease::{ConfigVote, Recovery, SavedState, Time, VoteRecovery};
use crate::os::clock::HostClock;
use crate::os::random;
use crate::records::{ImportAnswer, ImportTag, RecordImport};
use crate::replica::{
    DataDir, KnownDoubts, RaftTiming, Replica, ReplicaStatus, StartError, StopCause,
};
use crate::rpc::{FormationCall, RemoteActors, RemoteRegions, Voter, VoterTransport};

use super::leader::may_speak_for_region;
use super::recovery::is_recovering;
use super::settling::{ChangeEvent, GroupChanges};

/// The most events that wait for this task.
pub(crate) const GROUP_EVENTS_MAX: usize = 256;

/// An input of the group's task.
pub(crate) enum RaftGroupEvent {
    /// A formation request from another node.
    Call(FormationCall),
    /// The answer of a contact to a formation request.
    Answered {
        contact: String,
        seq: FormationSeq,
        status: Result<NodeStatus, NoAnswer>,
    },
    /// The leader of an existing group gave this node a replica id.
    Joined { group: RaftGroupId, id: RaftId },
    /// The state of another region, or the reason why none of its nodes has said it.
    View(RegionName, Result<RegionView, String>),
    /// Whether the region's leader has committed an entry without this replica, before it starts.
    Asked {
        formed: FormedGroup,
        is_proved: bool,
    },
    /// The highest ballot that another region knows, after it has noted the one of this region's
    /// recovery.
    Noted(RegionName, Ballot),
    /// The vote of another region about the configuration after this version.
    Voted(RegionName, ConfigVersion, ConfigVote),
    /// States that singletons have saved in another region, after that of this one.
    States(
        RegionName,
        Option<ResourceId>,
        Vec<(ResourceId, SavedState)>,
    ),
    /// The result of a request with which this region's recovery imports records.
    Imported(ImportTag, ImportAnswer),
    /// The result of a request for a change of the regions.
    Change(ChangeEvent),
    /// A question what keeps this node from joining.
    Missing(oneshot::Sender<String>),
}

/// The settings of the group's task.
pub(crate) struct GroupSettings {
    pub(crate) node: RaftNode,
    pub(crate) process: ProcessId,
    pub(crate) formation: FormationSettings,
    /// See [`Formation::set_dual_stack`].
    pub(crate) is_dual_stack: bool,
    pub(crate) cluster: ClusterSettings,
    pub(crate) raft: RaftTiming,
    /// The time that a test has skipped.
    pub(crate) skipped: watch::Receiver<Duration>,
}

/// The state of the group's task.
pub(crate) struct RaftGroup {
    pub(crate) settings: GroupSettings,
    pub(crate) clock: HostClock,
    pub(crate) formation: Formation,
    pub(crate) cluster: ClusterFormation,
    pub(crate) dir: Option<DataDir>,
    pub(crate) replica: watch::Sender<Option<Replica>>,
    pub(crate) contacts: watch::Receiver<Contacts>,
    pub(crate) actors: Arc<RemoteActors<Voter>>,
    pub(crate) regions: Arc<RemoteRegions>,
    pub(crate) changes: GroupChanges,
    calls: mpsc::Receiver<FormationCall>,
    events: mpsc::Receiver<RaftGroupEvent>,
    pub(crate) sender: mpsc::Sender<RaftGroupEvent>,
    /// The reason why each region that was asked last has not answered.
    pub(super) silent_regions: BTreeMap<RegionName, String>,
    waiting: BTreeMap<ReplyTo, ReplyPort<Vec<u8>>>,
    next_reply: u64,
    pub(super) replica_watch: Option<ReplicaWatch>,
    pub(super) recovery: Recovery,
    pub(super) vote_recovery: VoteRecovery,
    pub(super) import: RecordImport,
    /// Whether the log says that the import waits for format 2.
    pub(super) has_logged_format: bool,
    /// Whether another group has taken the place of this one.
    pub(super) is_replaced: bool,
    /// The group whose replica can start now.
    ready: Option<FormedGroup>,
}

/// The changes of a replica that the group's task handles.
pub(super) struct ReplicaWatch {
    status: watch::Receiver<ReplicaStatus>,
    /// Index of the last entry that it applied.
    applied: watch::Receiver<u64>,
    doubts: watch::Receiver<KnownDoubts>,
}

/// The parts that the group's task is built from.
pub(crate) struct GroupParts {
    pub(crate) settings: GroupSettings,
    pub(crate) clock: HostClock,
    pub(crate) dir: DataDir,
    pub(crate) replica: watch::Sender<Option<Replica>>,
    pub(crate) contacts: watch::Receiver<Contacts>,
    pub(crate) actors: Arc<RemoteActors<Voter>>,
    pub(crate) regions: Arc<RemoteRegions>,
    pub(crate) changes: GroupChanges,
    /// Formation requests from other nodes.
    pub(crate) calls: mpsc::Receiver<FormationCall>,
    pub(crate) events: mpsc::Receiver<RaftGroupEvent>,
    pub(crate) sender: mpsc::Sender<RaftGroupEvent>,
}

impl RaftGroup {
    pub(crate) fn new(parts: GroupParts) -> Self {
        let GroupParts {
            settings,
            clock,
            dir,
            replica,
            contacts,
            actors,
            regions,
            changes,
            calls,
            events,
            sender,
        } = parts;
        let now = clock.now();
        let formation = formation(&settings, &dir, now);
        let cluster = ClusterFormation::new(settings.cluster.clone(), now);
        let (waiting, next_reply, replica_watch) = (BTreeMap::new(), 0, None);
        let dir = Some(dir);
        Self {
            vote_recovery: VoteRecovery::new(settings.process),
            settings,
            clock,
            formation,
            cluster,
            dir,
            replica,
            contacts,
            actors,
            regions,
            changes,
            calls,
            events,
            sender,
            silent_regions: BTreeMap::new(),
            waiting,
            next_reply,
            replica_watch,
            recovery: Recovery::default(),
            import: RecordImport::default(),
            has_logged_format: false,
            is_replaced: false,
            ready: None,
        }
    }

    /// Runs until the disk fails, the region is removed, or the task is dropped.
    ///
    /// # Errors
    ///
    /// The replica could not be started, or the disk failed while the group formed.
    pub(crate) async fn run(mut self) -> Result<(), StartError> {
        let mut contacts = self.contacts.clone();
        contacts.mark_changed();
        let mut known = self.regions.regions().clone();
        while !self.changes.has_ended() {
            while let Some(command) = self.formation.poll_command() {
                self.run_command(command).await?;
            }
            if let Some(formed) = self.ready.take() {
                self.start(formed).await?;
            }
            self.discard_useless().await?;
            self.run_region_tasks();
            self.run_changes();
            let deadline = self.deadline();
            let event = tokio::select! {
                biased;
                event = self.events.recv() => event,
                Some(call) = self.calls.recv() => Some(RaftGroupEvent::Call(call)),
                Ok(()) = contacts.changed() => {
                    self.read_contacts();
                    None
                }
                Ok(()) = known.changed() => {
                    let regions: BTreeSet<_> = known.borrow().all().map(|it| it.0.clone()).collect();
                    self.cluster.set_regions(regions.clone());
                    self.settings.cluster.regions = regions;
                    None
                }
                () = replica_changed(&mut self.replica_watch, self.cluster.is_active()) => None,
                () = tokio::time::sleep_until(deadline) => None,
            };
            self.handle(event);
        }
        // The region's silence tells an operator's command that the region has ended.
        let replica = self.replica.borrow().clone();
        if let Some(replica) = replica {
            replica.shutdown().await;
        }
        Ok(())
    }

    fn handle(&mut self, event: Option<RaftGroupEvent>) {
        let now = self.clock.now();
        match event {
            Some(RaftGroupEvent::Call(FormationCall { request, reply })) => {
                self.next_reply += 1;
                let to = ReplyTo(self.next_reply);
                self.waiting.insert(to, reply);
                self.formation.handle_request(now, to, request);
            }
            Some(RaftGroupEvent::Answered {
                contact,
                seq,
                status: Ok(status),
            }) => {
                self.formation.handle_response(now, &contact, seq, status);
            }
            Some(RaftGroupEvent::Answered {
                contact,
                seq,
                status: Err(reason),
            }) => {
                self.formation
                    .handle_no_response(now, &contact, seq, reason);
            }
            Some(RaftGroupEvent::Joined { group, id }) => {
                self.formation.handle_joined(now, group, id);
            }
            Some(RaftGroupEvent::View(region, Err(reason))) => {
                self.silent_regions.insert(region, reason);
            }
            Some(RaftGroupEvent::View(_, Ok(view))) => {
                self.form_if_lacking(&view);
                self.cluster.handle_view(now, view);
            }
            Some(RaftGroupEvent::Change(event)) => self.handle_change(now, event),
            Some(RaftGroupEvent::Asked { formed, is_proved }) => {
                if let Some(dir) = self.dir.as_mut().filter(|_| is_proved) {
                    dir.prove();
                }
                self.ready = Some(formed);
            }
            Some(RaftGroupEvent::Noted(region, highest)) => {
                self.recovery.handle_noted(region, highest);
            }
            Some(RaftGroupEvent::Voted(region, version, vote)) => {
                self.vote_recovery.handle_vote(region, version, vote);
            }
            Some(RaftGroupEvent::States(region, after, states)) => {
                self.recovery.handle_states(&region, after.as_ref(), states);
            }
            Some(RaftGroupEvent::Imported(tag, answer)) => self.handle_imported(tag, answer),
            // The receiver is gone when the node has joined meanwhile.
            Some(RaftGroupEvent::Missing(reply)) => drop(reply.send(self.missing(now))),
            None => self.formation.handle_timeout(now),
        }
    }

    /// Passes the present contacts of the region to its formation.
    pub(super) fn read_contacts(&mut self) {
        let known = self.contacts.borrow().clone();
        if known.answered {
            let listed = known.listed().map(|contact| contact.target.to_string());
            let now = self.clock.now();
            self.formation.handle_contacts(now, listed.collect());
        }
    }

    fn deadline(&self) -> Instant {
        let now = self.clock.now();
        let mut next = self.formation.next_deadline();
        if let Some(replica) = &*self.replica.borrow()
            && may_speak_for_region(replica)
        {
            next = self.cluster.next_deadline().map_or(next, |at| at.min(next));
            if replica.status().is_leader() && is_recovering(replica) {
                next = next.min(self.recovery.next_deadline());
            }
        }
        next = self.changes.next_deadline().map_or(next, |at| at.min(next));
        Instant::now() + next.since(now).max(Duration::from_millis(1))
    }

    async fn run_command(&mut self, command: Command) -> Result<(), StartError> {
        match command {
            Command::Send {
                contact,
                seq,
                request,
            } => self.send(contact, seq, request),
            Command::Reply { to, status } => {
                let bytes = format::encode(FormatVersion::OLDEST, &status);
                if let (Some(port), Ok(bytes)) = (self.waiting.remove(&to), bytes) {
                    port.send(bytes);
                }
            }
            Command::Persist(state) => {
                if let Some(dir) = &mut self.dir {
                    let failed = |error: std::io::Error| {
                        StartError::Stopped(StopCause::Disk(error.to_string().into()))
                    };
                    dir.save_formation(state).await.map_err(failed)?;
                }
            }
            Command::Start(formed) => match &self.dir {
                Some(dir) if dir.doubted_start().is_some() => self.ask_for_proof(formed),
                _ => self.start(formed).await?,
            },
            Command::Join { group, contacts } => self.request_id(group, &contacts),
            Command::Report(problem) => tracing::error!("{problem}"),
        }
        Ok(())
    }

    async fn start(&mut self, formed: FormedGroup) -> Result<(), StartError> {
        let Some(dir) = self.dir.take() else {
            return Ok(());
        };
        let transport = VoterTransport {
            region: self.settings.cluster.region.clone(),
            actors: Arc::clone(&self.actors),
            contacts: self.contacts.clone(),
        };
        let clock = self.clock.clone();
        let clock = Arc::new(move || clock.now());
        let (raft, skipped) = (self.settings.raft, self.settings.skipped.clone());
        let replica = Replica::start_with(dir, raft, Arc::new(transport), clock, skipped).await?;
        tracing::info!(group = %formed.group, id = %formed.id, "this node has started its replica of the region");
        if let Some(voters) = formed.bootstrap_voters()
            && let Err(error) = replica.bootstrap(voters).await
        {
            tracing::error!("cannot start the Raft group of this region: {error}");
        }
        self.keep_seat(replica.clone(), formed.id);
        self.replica_watch = Some(ReplicaWatch {
            status: replica.watch_status(),
            applied: replica.watch_applied(),
            doubts: replica.watch_doubts(),
        });
        self.replica.send_replace(Some(replica));
        Ok(())
    }
}

/// Returns the formation of a region as this node begins it.
pub(crate) fn formation(settings: &GroupSettings, dir: &DataDir, now: Time) -> Formation {
    let identity = Identity {
        name: settings.node.name.clone(),
        disk: dir.disk(),
    };
    let mut formation = Formation::new(
        settings.formation.clone(),
        identity,
        dir.formation_state().clone(),
        random::u128(),
        now,
    );
    formation.set_dual_stack(settings.is_dual_stack);
    formation
}

/// Completes when the replica's status or its doubts change. Until the regions are one cluster, it
/// also completes when the replica applies an entry.
async fn replica_changed(watched: &mut Option<ReplicaWatch>, is_active: bool) {
    let Some(replica) = watched else {
        return std::future::pending().await;
    };
    let changed = tokio::select! {
        changed = replica.status.changed() => changed,
        changed = replica.doubts.changed() => changed,
        changed = replica.applied.changed(), if !is_active => changed,
    };
    if changed.is_err() {
        // The replica has stopped, so no change will follow.
        *watched = None;
    }
}
