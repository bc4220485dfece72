//! The state to which openraft applies log entries: the acceptor, which decides about leases, the
//! times at which this replica has applied its grants, and the rows of the records. `records` reads
//! and changes the rows; `checkpoints` writes the state to disk.
//!
//! Applying an entry changes only memory. A checkpoint is on disk before the log entries in it are
//! purged. A restarted replica loads the checkpoint and applies the later entries again. An apply
//! time is always read from this replica's own clock when an entry or a snapshot is applied
//! (L2).

mod checkpoints;
mod records;
mod row_threads;

pub(super) use checkpoints::{SnapshotRows, SnapshotState};
use quorate::host::Mutex;

use std::collections::BTreeSet;
use std::io;
use std::sync::{Arc, MutexGuard, OnceLock};

use futures_util::{Stream, StreamExt};
use openraft::storage::{EntryResponder, RaftStateMachine};
use openraft::type_config::alias::SnapshotOf;
use openraft::{EntryPayload, OptionalSend};
use tokio::sync::watch;

use crate::id::{ProcessId, ResourceId};
use crate::lease::{Op, OpKind, Outcome, Time};
use crate::replica::disk::{Checkpoint, RowChanges, RowView};
use crate::replica::handle::ReplicaClock;

use self::row_threads::RowThreads;
use super::super::disk::{Deletions, RECORDS_FILE, Writer};
use super::super::doubts::Doubts;
use super::super::region_state::RegionState;
use super::{Batch, LogId, Outcomes, SnapshotMeta, StoredMembership, Types};

/// The most threads that read rows, for requests and for snapshots.
const READ_THREADS: usize = 3;

/// The applied state of one replica. Clones share the same state.
#[derive(Clone)]
pub(in super::super) struct StateMachine {
    applied: Arc<Mutex<Applied>>,
    index: Arc<watch::Sender<u64>>,
    /// The released grants that `take_freed` has not returned yet.
    freed: Arc<watch::Sender<Freed>>,
    clock: ReplicaClock,
    /// Locked while a checkpoint is written, so that an older one never replaces a newer one.
    saving: Arc<tokio::sync::Mutex<()>>,
    /// The first failure of a checkpoint or of a read. No entry is applied after it.
    failure: Arc<OnceLock<String>>,
    apply_thread: Arc<RowThreads>,
    checkpoint_thread: Arc<RowThreads>,
    read_threads: Arc<RowThreads>,
    writer: Writer,
    deletions: Arc<Deletions>,
    doubts: Arc<Doubts>,
}

/// Grants that a region has released.
#[derive(Debug, Default)]
pub(crate) struct Freed {
    /// The resources that were released one by one.
    pub(crate) resources: BTreeSet<ResourceId>,
    /// The processes that were reported dead. The region has released all that they held.
    pub(crate) dead: Vec<ProcessId>,
}

struct Applied {
    region_state: RegionState,
    last: Option<LogId>,
    membership: StoredMembership,
    rows: RowView,
    checkpoint: Option<Checkpoint>,
}

impl StateMachine {
    /// Restores the state from `checkpoint`, or creates an empty one.
    pub(in super::super) fn load(
        checkpoint: Option<Checkpoint>,
        has_deletions: bool,
        clock: ReplicaClock,
        writer: Writer,
        doubts: Arc<Doubts>,
    ) -> io::Result<Self> {
        let region_state = match &checkpoint {
            None => RegionState::default(),
            Some(it) => RegionState::restore(&it.acceptor, clock())?,
        };
        let (last, membership) = match &checkpoint {
            None => (None, StoredMembership::default()),
            Some(Checkpoint { meta, .. }) => (meta.last_log_id, meta.last_membership.clone()),
        };
        let (index, _) = watch::channel(last.map_or(0, |last| last.index));
        let applied = Applied {
            region_state,
            last,
            membership,
            rows: RowView::new(checkpoint.as_ref().and_then(|it| it.rows.clone())),
            checkpoint,
        };
        Ok(Self {
            applied: Arc::new(Mutex::new(applied)),
            index: Arc::new(index),
            freed: Arc::default(),
            clock,
            saving: Arc::default(),
            failure: Arc::default(),
            apply_thread: Arc::new(RowThreads::new("quorate-apply", 1)?),
            checkpoint_thread: Arc::new(RowThreads::new("quorate-write", 1)?),
            read_threads: Arc::new(RowThreads::new("quorate-read", READ_THREADS)?),
            deletions: Arc::new(Deletions::new(writer.clone(), has_deletions)),
            writer,
            doubts,
        })
    }

    /// Calls `look` with the state and the present time of the region's clock. No entry is applied
    /// meanwhile.
    pub(in super::super) fn with<T>(&self, look: impl FnOnce(&mut RegionState, Time) -> T) -> T {
        let mut applied = self.applied();
        look(&mut applied.region_state, (self.clock)())
    }

    /// Returns a receiver for the index of the last applied entry.
    pub(in super::super) fn watch(&self) -> watch::Receiver<u64> {
        self.index.subscribe()
    }

    /// Returns a receiver that is notified when a grant was released.
    pub(in super::super) fn watch_freed(&self) -> watch::Receiver<Freed> {
        self.freed.subscribe()
    }

    /// Takes the grants that were released since the last call.
    pub(in super::super) fn take_freed(&self) -> Freed {
        let mut taken = Freed::default();
        self.freed.send_if_modified(|freed| {
            taken = std::mem::take(freed);
            false
        });
        taken
    }

    /// Notes which grants an applied entry has released.
    fn note_freed(&self, ops: &[Op], outcomes: &[Outcome]) {
        let released = ops.iter().zip(outcomes);
        let mut released = released
            .filter(|(_, outcome)| matches!(outcome, Outcome::Released { cleared: true }))
            .map(|(op, _)| &op.kind)
            .peekable();
        if released.peek().is_none() {
            return;
        }
        self.freed.send_modify(|freed| {
            for kind in released {
                match kind {
                    OpKind::ReleaseDead(dead) => freed.dead.push(*dead),
                    OpKind::Release { resource, .. } => {
                        freed.resources.insert(resource.clone());
                    }
                    _ => {}
                }
            }
        });
    }

    pub(super) fn deletions(&self) -> &Deletions {
        &self.deletions
    }

    /// Returns the id of the last applied entry.
    pub(super) fn last_applied(&self) -> Option<LogId> {
        self.applied().last
    }

    /// Notes the recoveries that an applied entry has begun. Each names the starts of replicas
    /// whose disks may have been rolled back, and those starts are no longer doubted.
    fn note_recoveries(&self, ops: &[Op], outcomes: &[Outcome]) {
        for (op, outcome) in ops.iter().zip(outcomes) {
            if let (OpKind::Recover(starts), Outcome::Recovery(_)) = (&op.kind, outcome) {
                self.doubts.cover(starts);
                if self.doubts.own().is_none() {
                    self.writer.prove();
                }
            }
        }
    }

    fn fail(&self, what: &str, error: &io::Error) {
        self.review(error);
        self.failure.get_or_init(|| format!("{what}: {error}"));
    }

    /// Stops the replica if this error of `records.redb` shows damage.
    fn review(&self, error: &io::Error) {
        self.writer.health().review(RECORDS_FILE, error);
    }

    /// Fails if a checkpoint or a read has failed before.
    fn check(&self) -> io::Result<()> {
        let failure = self.failure.get().cloned();
        failure.map_or(Ok(()), |what| Err(io::Error::other(what)))
    }

    fn applied(&self) -> MutexGuard<'_, Applied> {
        // A panic while an entry is applied stops the replica. Readers still see the state at that
        // moment.
        self.applied.lock()
    }
}

impl RaftStateMachine<Types> for StateMachine {
    type SnapshotData = SnapshotState;
    type SnapshotBuilder = Self;

    async fn applied_state(&mut self) -> Result<(Option<LogId>, StoredMembership), io::Error> {
        let applied = self.applied();
        Ok((applied.last, applied.membership.clone()))
    }

    async fn apply<S>(&mut self, mut entries: S) -> Result<(), io::Error>
    where
        S: Stream<Item = Result<EntryResponder<Types>, io::Error>> + Unpin + OptionalSend,
    {
        while let Some(next) = entries.next().await {
            let (entry, responder) = next?;
            self.check()?;
            let (mut outcomes, mut changes) = (Outcomes::default(), RowChanges::default());
            if let EntryPayload::Normal(Batch::Records(requests)) = &entry.payload {
                let prepared = self.prepare_records(entry.log_id.index, Arc::clone(requests));
                (outcomes.records, changes) = prepared.await?;
            }
            if changes.has_deletion {
                self.deletions.note(entry.log_id.index).await?;
            }
            {
                let mut applied = self.applied();
                applied.last = Some(entry.log_id);
                match entry.payload {
                    EntryPayload::Blank => {}
                    EntryPayload::Normal(Batch::Records(_)) => applied.rows.push(changes),
                    EntryPayload::Normal(Batch::Leases(ops)) => {
                        outcomes.leases =
                            applied
                                .region_state
                                .apply(entry.log_id.index, &ops, (self.clock)());
                        self.note_recoveries(&ops, &outcomes.leases);
                        self.note_freed(&ops, &outcomes.leases);
                    }
                    EntryPayload::Normal(Batch::Change(binding, op)) => {
                        let acceptor = &mut applied.region_state.acceptor;
                        outcomes.refusal = acceptor.apply_change(&binding, &op).err();
                    }
                    EntryPayload::Membership(membership) => {
                        applied.membership = StoredMembership::new(Some(entry.log_id), membership);
                    }
                }
            }
            self.index.send_replace(entry.log_id.index);
            if let Some(responder) = responder {
                responder.send(outcomes);
            }
        }
        self.reclaim_room();
        Ok(())
    }

    async fn get_snapshot_builder(&mut self) -> Self {
        self.clone()
    }

    async fn install_snapshot(
        &mut self,
        meta: &SnapshotMeta,
        snapshot: SnapshotState,
    ) -> Result<(), io::Error> {
        let index = meta.last_log_id.map_or(0, |last| last.index);
        // This replica has skipped entries, which may have deleted keys whose bytes are still in
        // its log. So schedule an erasure.
        if snapshot.rows.is_some() && self.last_applied().is_some() {
            self.deletions.note(index).await?;
        }
        let installed = self.install(meta.clone(), snapshot).await;
        installed.inspect_err(|error| self.review(error))?;
        self.index.send_replace(index);
        Ok(())
    }

    async fn get_current_snapshot(
        &mut self,
    ) -> Result<Option<SnapshotOf<Types, SnapshotState>>, io::Error> {
        Ok(self.snapshot())
    }
}
