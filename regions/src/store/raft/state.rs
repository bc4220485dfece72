//! The region's state as openraft applies it: the acceptor, and this replica's own apply times.
//!
//! The state is in memory. A snapshot of it is on disk before the log entries in it are purged. A
//! restarted replica loads the snapshot and applies the later entries again. Apply times always
//! come from this replica's clock at that moment, for entries and for snapshots
//! ([L2](crate::docs::lease_protocol)).

use std::collections::BTreeSet;
use std::io;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

use bytes::Bytes;
use futures_util::{Stream, StreamExt};
use openraft::storage::{EntryResponder, RaftStateMachine, Snapshot};
use openraft::type_config::alias::SnapshotOf;
use openraft::{EntryPayload, OptionalSend, RaftSnapshotBuilder};
use tokio::sync::watch;

use crate::format;
use crate::id::{ProcessId, ResourceId};
use crate::lease::{Acceptor, Op, OpKind, Outcome, Time};

use super::super::disk::{DiskKey, Writer};
use super::super::doubts::Doubts;
use super::super::region_state::RegionState;
use super::super::region_store::RegionClock;
use super::{LogId, Outcomes, SnapshotMeta, StoredMembership, Types};

/// The applied state of one replica. Clones share the same state.
#[derive(Clone)]
pub(in super::super) struct StateMachine {
    applied: Arc<Mutex<Applied>>,
    index: Arc<watch::Sender<u64>>,
    /// Grants that were released and not taken yet.
    freed: Arc<watch::Sender<Freed>>,
    clock: RegionClock,
    /// Locked while a snapshot is written, so that an older snapshot never replaces a newer one.
    saving: Arc<tokio::sync::Mutex<()>>,
    writer: Writer,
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
    snapshot: Option<(SnapshotMeta, Bytes)>,
}

impl StateMachine {
    /// Restores the state from `snapshot`, or creates an empty one.
    pub(in super::super) fn load(
        snapshot: Option<(SnapshotMeta, Bytes)>,
        clock: RegionClock,
        writer: Writer,
        doubts: Arc<Doubts>,
    ) -> io::Result<Self> {
        let region_state = match &snapshot {
            None => RegionState::default(),
            Some((_, bytes)) => RegionState::restore(bytes, clock())?,
        };
        let (last, membership) = match &snapshot {
            None => (None, StoredMembership::default()),
            Some((meta, _)) => (meta.last_log_id, meta.last_membership.clone()),
        };
        let (index, _) = watch::channel(last.map_or(0, |last| last.index));
        let applied = Applied {
            region_state,
            last,
            membership,
            snapshot,
        };
        Ok(Self {
            applied: Arc::new(Mutex::new(applied)),
            index: Arc::new(index),
            freed: Arc::default(),
            clock,
            saving: Arc::default(),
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

    /// Returns the id of the last applied entry.
    pub(super) fn last_applied(&self) -> Option<LogId> {
        self.applied().last
    }

    /// Notes for which starts an applied entry has begun a recovery.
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

    fn applied(&self) -> MutexGuard<'_, Applied> {
        // A panic while an entry is applied stops the replica. Readers still see the state at that
        // moment.
        self.applied.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

impl RaftStateMachine<Types> for StateMachine {
    type SnapshotData = Bytes;
    type SnapshotBuilder = SnapshotWriter;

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
            let mut outcomes = Outcomes::default();
            {
                let mut applied = self.applied();
                applied.last = Some(entry.log_id);
                match entry.payload {
                    EntryPayload::Blank => {}
                    EntryPayload::Normal(batch) => {
                        outcomes.0 = applied.region_state.apply(
                            entry.log_id.index,
                            &batch.0,
                            (self.clock)(),
                        );
                        self.note_recoveries(&batch.0, &outcomes.0);
                        self.note_freed(&batch.0, &outcomes.0);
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
        Ok(())
    }

    async fn get_snapshot_builder(&mut self) -> SnapshotWriter {
        let applied = self.applied();
        let meta = SnapshotMeta {
            last_log_id: applied.last,
            last_membership: applied.membership.clone(),
        };
        SnapshotWriter {
            state: self.clone(),
            meta,
            acceptor: Some(applied.region_state.acceptor.clone()),
        }
    }

    async fn install_snapshot(
        &mut self,
        meta: &SnapshotMeta,
        snapshot: Bytes,
    ) -> Result<(), io::Error> {
        let region_state = RegionState::restore(&snapshot, (self.clock)())?;
        let _one = self.saving.lock().await;
        self.writer
            .write(vec![
                self.writer.put(DiskKey::Snapshot, &(meta, &snapshot))?,
            ])
            .await?;
        {
            let mut applied = self.applied();
            applied.region_state = region_state;
            applied.last = meta.last_log_id;
            applied.membership = meta.last_membership.clone();
            applied.snapshot = Some((meta.clone(), snapshot));
        }
        self.index
            .send_replace(meta.last_log_id.map_or(0, |last| last.index));
        Ok(())
    }

    async fn get_current_snapshot(
        &mut self,
    ) -> Result<Option<SnapshotOf<Types, Bytes>>, io::Error> {
        let applied = self.applied();
        Ok(applied
            .snapshot
            .clone()
            .map(|(meta, snapshot)| Snapshot { meta, snapshot }))
    }
}

/// A snapshot of the state that is being written to disk.
pub(in super::super) struct SnapshotWriter {
    state: StateMachine,
    meta: SnapshotMeta,
    acceptor: Option<Acceptor>,
}

impl RaftSnapshotBuilder<Types> for SnapshotWriter {
    type SnapshotData = Bytes;

    async fn build_snapshot(&mut self) -> Result<SnapshotOf<Types, Bytes>, io::Error> {
        let acceptor = self.acceptor.take();
        let acceptor = acceptor.ok_or_else(|| io::Error::other("a snapshot is built once"))?;
        let version = self.state.writer.formats().written();
        // Encoding may take long. Meanwhile entries are applied.
        let encoded = tokio::task::spawn_blocking(move || format::encode(version, &acceptor));
        let snapshot = Bytes::from(encoded.await?.map_err(io::Error::other)?);
        let meta = self.meta.clone();
        let _one = self.state.saving.lock().await;
        let newest = self
            .state
            .applied()
            .snapshot
            .as_ref()
            .and_then(|(meta, _)| meta.last_log_id);
        // Meanwhile the leader may have sent a newer snapshot.
        if newest <= meta.last_log_id {
            self.state
                .writer
                .write(vec![
                    self.state
                        .writer
                        .put(DiskKey::Snapshot, &(&meta, &snapshot))?,
                ])
                .await?;
            self.state.applied().snapshot = Some((meta.clone(), snapshot.clone()));
        }
        Ok(Snapshot { meta, snapshot })
    }
}
