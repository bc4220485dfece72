//! Asks for snapshots, and shortens the log: after a number of entries, when it has too many bytes,
//! and for an [erasure](super::erasure).
//!
//! With records, a snapshot is expensive to send. So the log then keeps more entries, and all that
//! a replica needs which is catching up. Otherwise that replica would need snapshot after snapshot.
//!
//! The engine postpones a purge while it sends these entries to a replica. If a slow or silent
//! replica lets the log grow further, its call is cancelled, and it gets a snapshot.

use std::sync::Arc;

use openraft::async_runtime::WatchReceiver as _;
use tokio::sync::watch;

use crate::replica::disk::RecordsFile;

use super::Raft;
use super::followers::Followers;
use super::log::Log;

/// The size at which the log is shortened.
const LOG_BYTES_MAX: u64 = 64 << 20;
/// The size at which a purge waits for no replica any more.
const LOG_BYTES_OVERDUE: u64 = 80 << 20;
/// The most bytes that stay. A replica that lags a little catches up from them, without a snapshot.
const LOG_BYTES_KEPT: u64 = 16 << 20;
/// The most bytes that stay because the records are larger still.
const RECORDS_BYTES_KEPT: u64 = 32 << 20;
/// The most entries that stay for this reason. Each start reads them.
const RECORDS_ENTRIES_KEPT: u64 = 20_000;
/// How many times as many entries lie between two snapshots once there are records. A snapshot
/// writes a page for each changed key, so keys that are saved often should share one.
const RECORDS_SNAPSHOT_FACTOR: u64 = 10;
/// How much larger than the records the log may grow for a replica that catches up.
const CATCH_UP_BYTES_MAX: u64 = 1 << 30;

/// The task that shortens the log of one replica.
pub(in super::super) struct Compaction {
    pub(in super::super) raft: Raft,
    pub(in super::super) log: Log,
    pub(in super::super) records: Arc<RecordsFile>,
    pub(in super::super) followers: Arc<Followers>,
    /// The number of entries between two snapshots, without records.
    pub(in super::super) snapshot_every: u64,
    /// The number of entries that stay before a snapshot.
    pub(in super::super) entries_kept: u64,
    /// The index of the last applied entry.
    pub(in super::super) applied: watch::Receiver<u64>,
    /// Gets the index of the last entry that must not be sent any more.
    pub(in super::super) overdue: watch::Sender<Option<u64>>,
    /// The index of the last entry that an erasure waits to be purged.
    pub(in super::super) erased: watch::Receiver<Option<u64>>,
}

impl Compaction {
    /// Runs until the replica has stopped.
    pub(in super::super) async fn run(mut self) {
        // The entries of a postponed purge need no second snapshot.
        let (mut requested, mut seen) = (None, None);
        let mut triggered = None;
        loop {
            let snapshot = self.raft.metrics().borrow_watched().snapshot;
            let snapshot = snapshot.map(|last| last.index);
            let applied = *self.applied.borrow();
            if applied.saturating_sub(snapshot.max(triggered).unwrap_or(0)) >= self.interval() {
                triggered = Some(applied);
                // The request fails only if this replica has stopped.
                drop(self.raft.trigger().snapshot().await);
            }
            let is_new = std::mem::replace(&mut seen, snapshot) != snapshot;
            let erased = self.last_to_erase();
            let last = self.last_to_purge(snapshot.filter(|_| is_new), requested);
            let last = last.max(erased);
            if let Some(last) = last.filter(|_| last > requested) {
                requested = Some(last);
                if self.purge(last).await.is_none() {
                    return;
                }
            }
            let is_urgent = erased.is_some() || self.log.bytes() > LOG_BYTES_OVERDUE;
            if is_urgent && self.log.first_index() <= requested {
                self.overdue.send_replace(requested);
                // The engine keeps the entries during its pauses between calls too. An empty list
                // means all replicas. The request fails only if this replica has stopped.
                drop(self.raft.trigger().reset_backoff([]).await);
            }
            tokio::select! {
                Ok(()) = self.erased.changed() => {}
                changed = self.applied.changed() => if changed.is_err() {
                    return;
                }
            }
        }
    }

    /// Returns the last entry of an erasure, once no replica that makes progress needs it.
    fn last_to_erase(&self) -> Option<u64> {
        let last = (*self.erased.borrow())?;
        let slowest = self.followers.slowest();
        slowest.is_none_or(|it| it >= last).then_some(last)
    }

    /// Returns the number of entries between two snapshots.
    fn interval(&self) -> u64 {
        match self.records.bytes() {
            0 => self.snapshot_every,
            _ => self.snapshot_every.saturating_mul(RECORDS_SNAPSHOT_FACTOR),
        }
    }

    /// Returns the last entry that should go, because of a new snapshot or of the log's size.
    fn last_to_purge(&self, snapshot: Option<u64>, requested: Option<u64>) -> Option<u64> {
        let (log, records) = (&self.log, self.records.bytes());
        let bytes_kept = records.min(RECORDS_BYTES_KEPT);
        let before_snapshot = |entries| snapshot?.checked_sub(entries);
        let spare = log
            .last_beyond(bytes_kept)
            .max(before_snapshot(RECORDS_ENTRIES_KEPT));
        let mut last = before_snapshot(self.entries_kept).min(spare);
        if log.last_beyond(LOG_BYTES_MAX) > requested {
            last = last.max(log.last_beyond(bytes_kept.max(LOG_BYTES_KEPT)));
        }
        if records == 0 || last.is_none() {
            return last;
        }
        if let Some(slowest) = self.followers.slowest()
            && log.bytes() < records + CATCH_UP_BYTES_MAX
            && !self.records.room().is_tight()
        {
            last = last.min(Some(slowest));
        }
        // The engine waits for a purge, so a long log goes in steps.
        last.min(log.last_beyond(log.bytes().saturating_sub(LOG_BYTES_MAX)))
    }

    /// Removes the entries up to `last`, once a snapshot has them. `None` if the replica has
    /// stopped.
    async fn purge(&mut self, last: u64) -> Option<()> {
        self.applied.wait_for(|index| *index >= last).await.ok()?;
        let mut metrics = self.raft.metrics();
        loop {
            let snapshot = metrics.borrow_watched().snapshot;
            if snapshot.is_some_and(|snapshot| snapshot.index >= last) {
                return self.raft.trigger().purge_log(last).await.ok();
            }
            // The engine ignores this request while it builds a snapshot, which may be too old.
            self.raft.trigger().snapshot().await.ok()?;
            while metrics.borrow_watched().snapshot == snapshot {
                metrics.changed().await.ok()?;
            }
        }
    }
}
