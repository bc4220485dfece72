//! A running replica of a region's Raft group, and its public operations.

use std::collections::{BTreeMap, BTreeSet};
use std::fmt;
use std::path::PathBuf;
use std::sync::Arc;
use std::time::Duration;

use openraft::async_runtime::WatchReceiver as _;
use openraft::errors::{Fatal, RaftError};
use quorate::host::{Mutex, erased};
use tokio::sync::watch;
use tokio::task::JoinSet;

use crate::format::FormatVersion;
use crate::id::{ProcessId, RaftGroupId, RaftId, RaftNode, StartId};
use crate::lease::{Acceptor, ApplyTimes, Op, Outcome, Time};

use super::departures::remove_silent_learners;
use super::disk::{Damage, DataDir, DataDirOwner, Writer};
use super::doubts::{Doubts, KnownDoubts, term_after_doubt};
use super::error::{OpenError, ProposeError, RaftGroupError, StartError};
use super::raft::compaction::Compaction;
use super::raft::erasure::Erasure;
use super::raft::learners::LearnerPace;
use super::raft::log::Log;
use super::raft::remote_replica::RpcNetwork;
use super::raft::rpc_server::RpcServer;
use super::raft::scrub::Scrub;
use super::raft::state::StateMachine;
use super::raft::{Freed, Raft, Types, Vote, quietly};
use super::requests::{ProposalQueue, RecordQueue};
use super::settings::{RaftTiming, RaftTimingError};
use super::status::{self, ReplicaStatus};
use super::transport::{RaftTransport, RpcKind};
use super::upgrade::FormatNudge;
use super::voter_changes;
use quorate_protocol::controller::{Role, StopCause};

/// Reads the region's clock: the *smaller* elapsed time of `CLOCK_MONOTONIC` and
/// `CLOCK_MONOTONIC_RAW` (L16). The caller provides it, because the
/// replica reads no clock itself.
pub type ReplicaClock = Arc<dyn Fn() -> Time + Send + Sync>;

/// A running replica of the region's group. Clones share the same replica.
#[derive(Clone)]
pub struct Replica {
    pub(super) inner: Arc<ReplicaInner>,
}

pub(super) struct ReplicaInner {
    group: RaftGroupId,
    pub(super) id: RaftId,
    pub(super) raft: Raft,
    pub(super) network: RpcNetwork,
    pub(super) state: StateMachine,
    pub(super) rpc_server: Arc<RpcServer>,
    proposals: ProposalQueue,
    pub(super) records: RecordQueue,
    pub(super) status: watch::Receiver<ReplicaStatus>,
    pub(super) timing: RaftTiming,
    pub(super) writer: Writer,
    doubts: Arc<Doubts>,
    /// The last Raft term in which this leader was asked to add a voter, and the time of the first
    /// such request in that term.
    pub(super) leads_since: Mutex<Option<(u64, std::time::Instant)>>,
    /// Locked while a learner is added, because openraft refuses a second change meanwhile.
    pub(super) adding: tokio::sync::Mutex<()>,
    pub(super) nudge: FormatNudge,
    path: PathBuf,
    owner: DataDirOwner,
    process: ProcessId,
    /// The background tasks, which end when this is dropped. They submit record requests, shorten
    /// the log, erase deleted keys, scrub the files, and finish changes of the membership.
    _tasks: JoinSet<()>,
}

impl Replica {
    /// Starts the replica of the data directory `dir`, on the current tokio runtime.
    ///
    /// # Errors
    ///
    /// [`StartError`]. The directory is closed, and its contents are unchanged.
    #[cfg(feature = "mutations")]
    pub async fn start(
        dir: DataDir,
        timing: RaftTiming,
        transport: Arc<dyn RaftTransport>,
        clock: ReplicaClock,
    ) -> Result<Self, StartError> {
        let (_, skipped) = watch::channel(Duration::ZERO);
        let unknown = Duration::ZERO;
        let started = Self::start_with(dir, timing, transport, clock, unknown, skipped).await;
        started.map_err(|(error, _)| error)
    }

    /// Starts the replica as [`start`](Self::start) does. If the disk may have been rolled back,
    /// the Raft term is computed from `wall_time`, which counts from 1970. `skipped` is the time by
    /// which a test has advanced the clock, and shortens the pauses between the rounds that erase
    /// deleted keys from the files. If damage has caused an error, that damage is returned with it.
    pub(crate) async fn start_with(
        dir: DataDir,
        timing: RaftTiming,
        transport: Arc<dyn RaftTransport>,
        clock: ReplicaClock,
        wall_time: Duration,
        skipped: watch::Receiver<Duration>,
    ) -> Result<Self, (StartError, Option<Damage>)> {
        let writer = dir.writer().clone();
        let error = match Self::assemble(dir, timing, transport, clock, wall_time, skipped).await {
            Ok(replica) => return Ok(replica),
            Err(error) => error,
        };
        writer.close().await;
        Err(match writer.health().damage() {
            Some(damage) => (StartError::Stopped(damage.stop_cause()), Some(damage)),
            None => (error, None),
        })
    }

    async fn assemble(
        dir: DataDir,
        timing: RaftTiming,
        transport: Arc<dyn RaftTransport>,
        clock: ReplicaClock,
        wall_time: Duration,
        skipped: watch::Receiver<Duration>,
    ) -> Result<Self, StartError> {
        let doubts = Arc::new(Doubts::new(dir.doubted_start()));
        let (path, owner) = (dir.path().to_owned(), dir.owner().clone());
        let process = dir.process();
        let (formed, stored, writer) = dir.into_parts();
        let (group, id) = formed
            .map(|formed| (formed.group, formed.id))
            .ok_or(StartError::NotFormed)?;
        let config = timing
            .config(group.to_string())
            .map_err(StartError::Timing)?;
        let disk_failed =
            |error: std::io::Error| StartError::Stopped(StopCause::Disk(error.to_string().into()));
        let state = StateMachine::load(
            stored.snapshot,
            stored.has_deletions,
            clock,
            writer.clone(),
            Arc::clone(&doubts),
        )
        .map_err(disk_failed)?;
        let vote = stored.vote.map(|vote| match doubts.own() {
            Some(_) => Vote::new(term_after_doubt(vote.leader_id.term, wall_time), id),
            None => vote,
        });
        let log = Log::new(
            vote,
            stored.committed,
            stored.purged,
            stored.entries,
            writer.clone(),
        );
        let formats = writer.formats();
        let overdue = watch::Sender::new(None);
        let network = RpcNetwork {
            overdue: overdue.subscribe(),
            group,
            id,
            transport,
            formats: Arc::clone(formats),
            doubts: Arc::clone(&doubts),
            followers: Arc::default(),
            pace: Arc::new(LearnerPace::new(&timing, log.urgent())),
            gathering: log.gathering(),
            state: state.clone(),
        };
        let raft = quietly(Raft::new(
            id,
            Arc::new(config),
            network.clone(),
            log.clone(),
            state.clone(),
        ))
        .await
        .map_err(|error| match error {
            RaftError::Fatal(fatal) => StartError::Stopped(stop_cause(&fatal)),
            RaftError::APIError(error) => {
                StartError::Timing(RaftTimingError::Engine(error.to_string()))
            }
        })?;
        let records = Arc::clone(writer.records());
        let rpc_server = RpcServer::new(&network, raft.clone(), log.clone(), Arc::clone(&records));
        let rpc_server = Arc::new(rpc_server);
        let mut tasks = JoinSet::new();
        let erasure = Erasure {
            raft: raft.clone(),
            log: log.clone(),
            state: state.clone(),
            writer: writer.clone(),
            purge: watch::Sender::default(),
            started_at: wall_time,
            last_weekly: stored.weekly_erasure,
            skipped,
        };
        let compaction = Compaction {
            raft: raft.clone(),
            log,
            records,
            followers: Arc::clone(&network.followers),
            snapshot_every: timing.snapshot_every,
            entries_kept: timing.entries_kept(),
            applied: state.watch(),
            overdue,
            erased: erasure.purge.subscribe(),
        };
        let scrub = Scrub {
            raft: raft.clone(),
            writer: writer.clone(),
        };
        tasks.spawn(erased(quietly(scrub.run())));
        tasks.spawn(erased(quietly(erasure.run())));
        tasks.spawn(erased(quietly(compaction.run())));
        let changes = voter_changes::finish_changes(raft.clone(), timing.election_max);
        tasks.spawn(erased(quietly(changes)));
        let departures = remove_silent_learners(raft.clone(), Arc::clone(formats), timing);
        tasks.spawn(erased(quietly(departures)));
        let status = status::follow(raft.server_metrics(), raft.metrics(), writer.clone());
        network.pace.follow(status.clone());
        let inner = ReplicaInner {
            group,
            id,
            records: RecordQueue::start(raft.clone(), Arc::clone(&rpc_server), &mut tasks),
            rpc_server,
            proposals: ProposalQueue::start(raft.clone(), &timing),
            status,
            raft,
            network,
            state,
            timing,
            writer,
            doubts,
            leads_since: Mutex::default(),
            adding: tokio::sync::Mutex::default(),
            nudge: FormatNudge::default(),
            path,
            owner,
            process,
            _tasks: tasks,
        };
        Ok(Self {
            inner: Arc::new(inner),
        })
    }

    /// Starts a new group with these voters. Does nothing if the group has started already.
    ///
    /// Only one replica of a new group needs to do this. The leader's first proposal must then be
    /// [`OpKind::Form`](crate::lease::OpKind::Form).
    ///
    /// # Errors
    ///
    /// [`RaftGroupError::Stopped`].
    ///
    /// # Panics
    ///
    /// When this replica is not one of `voters`.
    pub async fn bootstrap(
        &self,
        voters: BTreeMap<RaftId, RaftNode>,
    ) -> Result<(), RaftGroupError> {
        assert!(
            voters.contains_key(&self.inner.id),
            "the replica that starts a group must be one of its voters"
        );
        match quietly(self.inner.raft.initialize(voters)).await {
            // The voters are valid, so openraft can only refuse because the group has started.
            Ok(()) | Err(RaftError::APIError(_)) => Ok(()),
            Err(RaftError::Fatal(fatal)) => Err(RaftGroupError::Stopped(stop_cause(&fatal))),
        }
    }

    /// Returns an id for each start of a replica whose disk may have lost log entries. This covers
    /// this replica's own start, and the starts of replicas whose answers it has counted. As the
    /// leader, this replica promises and grants nothing until the region has begun a recovery for
    /// these starts (L26).
    pub fn doubted_starts(&self) -> BTreeSet<StartId> {
        self.inner.doubts.open()
    }

    /// Returns whether the group has lost entries that this replica has applied. Then the replica
    /// follows no leader any more; [`discard`](Self::discard) it.
    pub fn is_contradicted(&self) -> bool {
        self.inner.doubts.is_contradicted()
    }

    /// Returns a receiver that is notified when [`doubted_starts`](Self::doubted_starts) or
    /// [`is_contradicted`](Self::is_contradicted) changes.
    pub(crate) fn watch_doubts(&self) -> watch::Receiver<KnownDoubts> {
        self.inner.doubts.watch()
    }

    /// Stops the replica and removes its state from the disk. Returns the data directory of a node
    /// that has never belonged to a group.
    ///
    /// # Errors
    ///
    /// [`OpenError`], also if the disk fails.
    pub async fn discard(&self) -> Result<DataDir, OpenError> {
        drop(quietly(self.inner.raft.shutdown()).await);
        let ReplicaInner {
            writer,
            path,
            owner,
            process,
            ..
        } = &*self.inner;
        DataDir::begin_anew(writer.clone(), path.clone(), owner.clone(), *process).await
    }

    /// Returns the damage for which this replica has stopped, or is about to.
    pub(crate) fn damage(&self) -> Option<Damage> {
        self.inner.writer.health().damage()
    }

    /// Returns a sentence for each problem of the files that does not stop the replica.
    pub(crate) fn file_problems(&self) -> Vec<String> {
        self.inner.writer.health().problems()
    }

    /// Returns the time since all pages of the files were last found intact, at the start or by the
    /// scrub, which rereads the files in the background.
    #[cfg(feature = "admin")]
    pub fn unchecked_for(&self) -> Duration {
        self.inner.writer.health().unchecked_for()
    }

    /// Returns the id of the group.
    pub fn group(&self) -> RaftGroupId {
        self.inner.group
    }

    /// Returns the id of this replica.
    #[cfg(feature = "mutations")]
    pub fn id(&self) -> RaftId {
        self.inner.id
    }

    /// Returns the present status of this replica.
    pub fn status(&self) -> ReplicaStatus {
        self.inner.status.borrow().clone()
    }

    pub(super) fn role(&self) -> Role {
        self.inner.status.borrow().role.clone()
    }

    /// Returns the format version that this replica writes.
    pub fn format_version(&self) -> FormatVersion {
        self.inner.writer.formats().written()
    }

    pub(crate) fn writes_newest_format(&self) -> bool {
        self.inner.writer.formats().is_newest()
    }

    /// Returns the newest format version of which this replica can tell that its whole region knows
    /// it. Only the leader can tell of a version that is not written yet.
    pub(crate) fn region_format(&self) -> FormatVersion {
        if self.check_leads().is_err() {
            return self.format_version();
        }
        let metrics = self.inner.raft.metrics();
        let metrics = metrics.borrow_watched();
        let voters = metrics.membership_config.membership().voter_ids();
        let others = voters.filter(|id| *id != metrics.id);
        (self.inner.writer.formats()).common(FormatVersion::newest(), others)
    }

    /// Makes this replica, and with it its region, write at least this format version.
    pub(crate) fn change_format(&self, version: FormatVersion) {
        self.inner.writer.formats().follow(version);
    }

    /// Returns the number of entries in this replica's log that it has not applied yet.
    pub fn unapplied(&self) -> u64 {
        let metrics = self.inner.raft.metrics();
        let metrics = metrics.borrow_watched();
        let applied = metrics.last_applied.as_ref().map_or(0, |last| last.index);
        metrics.last_log_index.unwrap_or(0).saturating_sub(applied)
    }

    /// Returns a receiver for the status of this replica.
    pub fn watch_status(&self) -> watch::Receiver<ReplicaStatus> {
        self.inner.status.clone()
    }

    /// Returns a receiver for the index of the last entry that this replica applied.
    pub fn watch_applied(&self) -> watch::Receiver<u64> {
        self.inner.state.watch()
    }

    /// Returns a receiver that is notified when this replica has applied the release of a grant.
    pub(crate) fn watch_freed(&self) -> watch::Receiver<Freed> {
        self.inner.state.watch_freed()
    }

    /// Takes the grants that were released since the last call.
    pub(crate) fn take_freed(&self) -> Freed {
        self.inner.state.take_freed()
    }

    /// Calls `f` with this replica's acceptor, apply times and clock. No entry is applied
    /// meanwhile, so `f` must be short. The state may be out of date.
    pub fn read<T>(&self, f: impl FnOnce(&Acceptor, &mut ApplyTimes, Time) -> T) -> T {
        self.inner
            .state
            .with(|region_state, now| f(&region_state.acceptor, &mut region_state.apply_times, now))
    }

    /// Proposes operations in one log entry, and returns the results of applying them, in their
    /// order.
    ///
    /// # Errors
    ///
    /// [`ProposeError`] says whether the operations may still be applied. With
    /// [`ProposeError::Unknown`] they may be applied at any later time.
    ///
    /// # Cancel safety
    ///
    /// If this future is dropped, the operations may have reached the log or not.
    pub async fn propose(
        &self,
        ops: Vec<Op>,
        timeout: Duration,
    ) -> Result<Vec<Outcome>, ProposeError> {
        let outcomes = self.inner.proposals.propose(ops, timeout).await;
        match (outcomes, self.role()) {
            // openraft's error does not say why the replica stopped, but the status does.
            (Err(ProposeError::Stopped(_)), Role::Stopped(cause)) => {
                Err(ProposeError::Stopped(cause))
            }
            (outcomes, _) => outcomes,
        }
    }

    /// Returns when this replica has applied every entry that was committed before the call. A
    /// majority of the voters confirms it.
    ///
    /// # Errors
    ///
    /// [`RaftGroupError`]; nothing changed.
    #[cfg(feature = "mutations")]
    pub async fn ensure_linearizable(&self, timeout: Duration) -> Result<(), RaftGroupError> {
        use openraft::ReadPolicy;
        use openraft::errors::LinearizableReadError;

        let raft = &self.inner.raft;
        match tokio::time::timeout(timeout, raft.ensure_linearizable(ReadPolicy::ReadIndex)).await {
            Ok(Ok(_)) => Ok(()),
            Ok(Err(RaftError::APIError(LinearizableReadError::ForwardToLeader(to)))) => {
                Err(RaftGroupError::NotLeader(to.leader_node))
            }
            Ok(Err(RaftError::APIError(_))) => Err(RaftGroupError::NotLeader(None)),
            Ok(Err(RaftError::Fatal(fatal))) => Err(RaftGroupError::Stopped(stop_cause(&fatal))),
            Err(_) => Err(RaftGroupError::Unknown(timeout)),
        }
    }

    /// Answers a call from another replica, which a [`RaftTransport`] delivered. If the bytes are
    /// invalid, the answer is a refusal.
    pub async fn handle_rpc(&self, kind: RpcKind, bytes: &[u8]) -> Vec<u8> {
        if kind == RpcKind::Lease {
            return self.handle_relayed(bytes).await;
        }
        self.notice_old_leader(kind, bytes);
        quietly(self.inner.rpc_server.handle(kind, bytes)).await
    }

    /// Stops the replica and closes its data directory.
    pub async fn shutdown(&self) {
        if quietly(self.inner.raft.try_shutdown()).await.is_err() {
            tracing::error!(id = %self.inner.id, "the replica of this region had panicked before its shutdown; please report it");
        }
        self.inner.writer.close().await;
    }
}

impl fmt::Debug for Replica {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Replica")
            .field("group", &self.inner.group)
            .field("id", &self.inner.id)
            .finish_non_exhaustive()
    }
}

pub(super) fn stop_cause(fatal: &Fatal<Types>) -> StopCause {
    match fatal {
        Fatal::StorageError(error) => StopCause::Disk(error.to_string().into()),
        Fatal::Panicked => StopCause::Panicked,
        Fatal::Stopped => StopCause::ShutDown,
    }
}
