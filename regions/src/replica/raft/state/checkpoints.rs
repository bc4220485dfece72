//! Writes the applied state to disk, while further entries are applied.
//!
//! A *checkpoint* is such a write, and also serves as openraft's snapshot. It is taken when
//! openraft asks for a snapshot, and when the *weight* of the changed rows (the memory that they
//! take) is too high. A region without records keeps its checkpoint in `quorate.redb`.

use std::io;
use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use openraft::RaftSnapshotBuilder;
use openraft::storage::Snapshot;
use openraft::type_config::alias::SnapshotOf;
use quorate::host::{erased, spawn_disk_work};
use tokio::sync::OwnedMutexGuard;

use crate::os::disk::lacks_descriptor;
use crate::replica::disk::{
    Checkpoint, DiskKey, NewRecordsFile, ReplacedFile, RowView, StoredRows, Write,
};
use crate::replica::region_state::RegionState;

use super::super::{SnapshotMeta, Types, encoded};
use super::StateMachine;

/// The weight of changed rows at which a checkpoint begins.
const CHECKPOINT_WEIGHT: usize = 20 << 20;
/// The weight at which a checkpoint begins on a disk that is nearly full. It is lower, because a
/// checkpoint needs room for each page that it changes.
const CHECKPOINT_WEIGHT_TIGHT: usize = 2 << 20;
/// The weight at which no entry is applied until a checkpoint has ended. That would delay leases,
/// so the leader delays record requests long before this weight is reached.
const CHANGES_WEIGHT_MAX: usize = 4 * CHECKPOINT_WEIGHT;
/// The pause after each page when `records.redb` is copied, so that the log gets time on the disk.
const COPY_PAUSE: Duration = Duration::from_millis(20);
/// The pause before a checkpoint that found no file descriptor is tried again.
const DESCRIPTOR_PAUSE: Duration = Duration::from_secs(1);

/// A snapshot, in the form in which openraft passes it between the state machine and the network.
pub(in crate::replica) struct SnapshotState {
    /// The encoded acceptor.
    pub(in super::super) acceptor: Bytes,
    pub(in super::super) rows: Option<SnapshotRows>,
}

/// The rows of a snapshot.
pub(in super::super) enum SnapshotRows {
    /// Rows of this replica, to be sent.
    Own(StoredRows),
    /// Rows of the leader, to be installed.
    Received(NewRecordsFile),
}

impl StateMachine {
    /// Returns whether rows change faster than checkpoints write them.
    pub(in crate::replica) fn is_behind(&self) -> bool {
        let limit = 2 * self.checkpoint_weight();
        self.applied().rows.weight() >= limit && self.saving.try_lock().is_err()
    }

    /// Begins a checkpoint if one is due. Waits for it only if the changed rows have reached
    /// `CHANGES_WEIGHT_MAX`.
    pub(super) async fn bound_changes(&self) {
        let weight = || self.applied().rows.weight();
        while weight() >= self.checkpoint_weight() && self.failure.get().is_none() {
            self.begin_checkpoint();
            if weight() < CHANGES_WEIGHT_MAX {
                return;
            }
            drop(self.saving.lock().await);
        }
    }

    /// Begins a checkpoint if the disk is low on room, because a delete frees room only once a
    /// checkpoint has written it to the file.
    pub(super) fn reclaim_room(&self) {
        let has_changes = self.applied().rows.weight() > 0;
        if has_changes && self.writer.records().room().is_low() {
            self.begin_checkpoint();
        }
    }

    /// Begins a checkpoint, unless one is under way.
    fn begin_checkpoint(&self) {
        if let Ok(saving) = Arc::clone(&self.saving).try_lock_owned() {
            let state = self.clone();
            tokio::spawn(erased(async move { state.checkpoint(saving).await }));
        }
    }

    fn checkpoint_weight(&self) -> usize {
        if self.writer.records().room().is_tight() {
            CHECKPOINT_WEIGHT_TIGHT
        } else {
            CHECKPOINT_WEIGHT
        }
    }

    async fn checkpoint(&self, _saving: OwnedMutexGuard<()>) {
        // A checkpoint opens its files before it changes anything, so it can safely be repeated if
        // the process is out of file descriptors.
        if let Err(error) = with_descriptor(|| self.write_checkpoint()).await {
            self.fail("a checkpoint cannot be written", &error);
        }
    }

    async fn write_checkpoint(&self) -> io::Result<()> {
        self.check()?;
        let (meta, acceptor, view) = {
            let mut applied = self.applied();
            let meta = SnapshotMeta {
                last_log_id: applied.last,
                last_membership: applied.membership.clone(),
            };
            let acceptor = applied.region_state.acceptor.clone();
            (meta, acceptor, applied.rows.freeze())
        };
        let (version, file) = (
            self.writer.formats().written(),
            Arc::clone(self.writer.records()),
        );
        let written = self.checkpoint_thread.run(move || {
            let acceptor = RegionState::snapshot(version, &acceptor)?;
            let rows = (!view.is_unused()).then(|| file.write(&view, &meta, &acceptor));
            let (acceptor, rows) = (acceptor.into(), rows.transpose()?);
            io::Result::Ok((
                Checkpoint {
                    meta,
                    acceptor,
                    rows,
                },
                view,
            ))
        });
        let (checkpoint, view) = written.await??;
        self.update_log_file(&checkpoint).await?;
        {
            let mut applied = self.applied();
            applied.rows.rebase(checkpoint.rows.clone());
            applied.checkpoint = Some(checkpoint);
        }
        // Frees the written changes outside of the lock, and off the thread that renews leases.
        Ok(self.checkpoint_thread.run(move || drop(view)).await?)
    }

    /// Replaces the whole state with the leader's.
    pub(super) async fn install(&self, meta: SnapshotMeta, state: SnapshotState) -> io::Result<()> {
        let SnapshotState { acceptor, rows } = state;
        let region_state = RegionState::restore(&acceptor, (self.clock)())?;
        let _saving = self.saving.lock().await;
        self.check()?;
        let file = Arc::clone(self.writer.records());
        let create = || {
            let file = Arc::clone(&file);
            async { spawn_disk_work(move || file.create()).await? }
        };
        let new = match rows {
            Some(SnapshotRows::Received(new)) => Some(new),
            Some(SnapshotRows::Own(_)) => return Err(io::ErrorKind::InvalidInput.into()),
            None if self.has_stored_rows() => Some(with_descriptor(create).await?),
            None => None,
        };
        let written = spawn_disk_work(move || {
            let rows = new
                .map(|new| file.replace(new, &meta, &acceptor))
                .transpose()?;
            io::Result::Ok(Checkpoint {
                meta,
                acceptor,
                rows,
            })
        });
        let checkpoint = written.await??;
        self.update_log_file(&checkpoint).await?;
        let mut applied = self.applied();
        applied.region_state = region_state;
        applied.rows = RowView::new(checkpoint.rows.clone());
        applied.last = checkpoint.meta.last_log_id;
        applied.membership = checkpoint.meta.last_membership.clone();
        applied.checkpoint = Some(checkpoint);
        Ok(())
    }

    /// Replaces `records.redb` by a copy that has only the rows of its last checkpoint.
    pub(in super::super) async fn rewrite_rows(&self) -> io::Result<()> {
        while self.has_stored_rows() {
            let file = Arc::clone(self.writer.records());
            let is_complete = self.checkpoint_thread.run(move || file.copy_page());
            if is_complete.await?.inspect_err(|error| self.review(error))?
                && let Some(replaced) = self.finish_copy().await?
            {
                replaced.unused().await;
                return Ok(spawn_disk_work(move || drop(replaced)).await?);
            }
            tokio::time::sleep(COPY_PAUSE).await;
        }
        Ok(())
    }

    /// Switches to the copy of `records.redb`, and returns the old file. Returns `None` if an
    /// installed snapshot or a failure has removed the copy meanwhile.
    async fn finish_copy(&self) -> io::Result<Option<ReplacedFile>> {
        let _saving = self.saving.lock().await;
        self.check()?;
        let Some(mut last) = self.applied().checkpoint.clone() else {
            return Ok(None);
        };
        let (file, same) = (Arc::clone(self.writer.records()), last.clone());
        let finished = self.checkpoint_thread.run(move || file.finish_copy(&same));
        let finished = finished.await.unwrap_or_else(|error| Err(error.into()));
        let failed = |error: &_| self.fail("records.redb cannot be replaced", error);
        let Some((rows, replaced)) = finished.inspect_err(failed)? else {
            return Ok(None);
        };
        last.rows = Some(rows);
        let mut applied = self.applied();
        applied.rows.rebase(last.rows.clone());
        applied.checkpoint = Some(last);
        Ok(Some(replaced))
    }

    /// Stores the checkpoint in `quorate.redb` if it has no rows. Checkpoints with rows are in
    /// `records.redb`, so for the first of those, this removes the old checkpoint from
    /// `quorate.redb`.
    async fn update_log_file(&self, new: &Checkpoint) -> io::Result<()> {
        let write = match &new.rows {
            None => {
                let meta = encoded::SnapshotMeta::from(&new.meta);
                self.writer.put(DiskKey::Snapshot, &(meta, &new.acceptor))?
            }
            Some(_) if self.has_stored_rows() => return Ok(()),
            Some(_) => Write::Remove(DiskKey::Snapshot),
        };
        self.writer.write(vec![write]).await
    }

    fn has_stored_rows(&self) -> bool {
        self.applied().checkpoint.iter().any(|it| it.rows.is_some())
    }

    /// Returns the last checkpoint.
    pub(super) fn snapshot(&self) -> Option<SnapshotOf<Types, SnapshotState>> {
        let Checkpoint {
            meta,
            acceptor,
            rows,
        } = self.applied().checkpoint.clone()?;
        let rows = rows.map(SnapshotRows::Own);
        let snapshot = SnapshotState { acceptor, rows };
        Some(Snapshot { meta, snapshot })
    }
}

/// Repeats a step of a checkpoint for as long as it finds no file descriptor.
async fn with_descriptor<T, F: Future<Output = io::Result<T>>>(
    step: impl Fn() -> F,
) -> io::Result<T> {
    let mut is_logged = false;
    loop {
        match step().await {
            Err(error) if lacks_descriptor(&error) => {
                if !std::mem::replace(&mut is_logged, true) {
                    tracing::warn!(
                        error = error.to_string(),
                        "a checkpoint waits for a file descriptor; raise the limit of open files, which is LimitNOFILE for systemd"
                    );
                }
            }
            result => return result,
        }
        tokio::time::sleep(DESCRIPTOR_PAUSE).await;
    }
}

impl RaftSnapshotBuilder<Types> for StateMachine {
    type SnapshotData = SnapshotState;

    async fn build_snapshot(&mut self) -> io::Result<SnapshotOf<Types, SnapshotState>> {
        self.checkpoint(Arc::clone(&self.saving).lock_owned().await)
            .await;
        self.check()?;
        self.snapshot()
            .ok_or_else(|| io::ErrorKind::NotFound.into())
    }
}
