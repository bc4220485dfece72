//! Asks openraft for snapshots, and shortens (*purges*) the log. That happens after a number of
//! entries, when the log has too many bytes, and for an [erasure](super::erasure).
//!
//! Once the region has records, a snapshot is expensive to send. So the log then keeps more
//! entries, including all those that a replica needs while it catches up. Otherwise that replica
//! would need one snapshot after another.
//!
//! openraft postpones a purge while it is sending the affected entries to a replica. If the log
//! grows too large because that replica is slow or silent, the call to the replica is cancelled,
//! and the replica gets a snapshot instead.

use std::sync::Arc;
use std::time::Duration;

use openraft::async_runtime::WatchReceiver as _;
use tokio::sync::watch;

use crate::replica::disk::RecordsFile;

use super::Raft;
use super::followers::Followers;
use super::log::Log;

/// The size at which the log is shortened.
const LOG_BYTES_MAX: u64 = 64 << 20;
/// The size of the log at which a purge no longer waits for any replica.
const LOG_BYTES_OVERDUE: u64 = 80 << 20;
/// The bytes that stay when the log is shortened for its size. A replica that lags a little catches
/// up from them, without a snapshot.
const LOG_BYTES_KEPT: u64 = 16 << 20;
/// The log keeps as many bytes as the records have, up to this limit, because sending those entries
/// is cheaper than sending a snapshot.
const RECORDS_BYTES_KEPT: u64 = 32 << 20;
/// The most entries that the log keeps under the rule of `RECORDS_BYTES_KEPT`. Their number is
/// limited because each start reads them all.
const RECORDS_ENTRIES_KEPT: u64 = 20_000;
/// The factor by which the interval between snapshots grows once there are records. A snapshot
/// writes a page for each changed key, so many saves of a key should share one snapshot.
const RECORDS_SNAPSHOT_FACTOR: u64 = 10;
/// While a replica catches up, the log is kept for it until the log is this many bytes larger than
/// the records.
const CATCH_UP_BYTES_MAX: u64 = 1 << 30;
/// The shortest time between two reviews of the log. Otherwise each entry would wake this task.
const REVIEW_PAUSE: Duration = Duration::from_millis(20);

/// The task that shortens the log of one replica.
pub(in super::super) struct Compaction {
    pub(in super::super) raft: Raft,
    pub(in super::super) log: Log,
    pub(in super::super) records: Arc<RecordsFile>,
    pub(in super::super) followers: Arc<Followers>,
    /// The number of entries between two snapshots, without records.
    pub(in super::super) snapshot_every: u64,
    /// The number of entries that stay in the log although a snapshot includes them.
    pub(in super::super) entries_kept: u64,
    /// The index of the last applied entry.
    pub(in super::super) applied: watch::Receiver<u64>,
    /// Publishes the last index of a purge that can wait no longer. Calls that are sending entries
    /// up to that index are cancelled.
    pub(in super::super) overdue: watch::Sender<Option<u64>>,
    /// The index up to which an erasure needs the log to be purged.
    pub(in super::super) erased: watch::Receiver<Option<u64>>,
}

impl Compaction {
    /// Runs until the replica has stopped.
    pub(in super::super) async fn run(mut self) {
        // Remember the last requested purge, so that a purge which openraft has postponed does not
        // cause a second snapshot.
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
                // openraft also postpones the purge while it backs off between calls, so end those
                // pauses. An empty list means all replicas. The request fails only if this replica
                // has stopped.
                drop(self.raft.trigger().reset_backoff([]).await);
            }
            tokio::time::sleep(REVIEW_PAUSE).await;
            tokio::select! {
                Ok(()) = self.erased.changed() => {}
                changed = self.applied.changed() => if changed.is_err() {
                    return;
                }
            }
        }
    }

    /// Returns the index up to which an erasure needs a purge, or `None` while a replica that makes
    /// progress still needs those entries.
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

    /// Returns the index up to which to purge, because of a new snapshot or of the log's size.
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
        // openraft blocks during a purge, so a long log is purged in steps.
        last.min(log.last_beyond(log.bytes().saturating_sub(LOG_BYTES_MAX)))
    }

    /// Purges the entries up to `last`, once a snapshot includes them. Returns `None` if the
    /// replica has stopped.
    async fn purge(&mut self, last: u64) -> Option<()> {
        self.applied.wait_for(|index| *index >= last).await.ok()?;
        let mut metrics = self.raft.metrics();
        loop {
            let snapshot = metrics.borrow_watched().snapshot;
            if snapshot.is_some_and(|snapshot| snapshot.index >= last) {
                return self.raft.trigger().purge_log(last).await.ok();
            }
            // openraft ignores this request while it is building a snapshot. That snapshot may be
            // too old, so the loop checks again.
            self.raft.trigger().snapshot().await.ok()?;
            while metrics.borrow_watched().snapshot == snapshot {
                metrics.changed().await.ok()?;
            }
        }
    }
}
