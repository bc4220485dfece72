//! Shortens a log that has too many bytes.
//!
//! The engine takes a snapshot after a number of entries, whatever their size. With large saved
//! states, these entries would fill the disk and the memory.
//!
//! The engine postpones a purge while it sends these entries to a replica. If a slow or silent
//! replica lets the log grow further, its call is cancelled, and it gets a snapshot.

use openraft::async_runtime::WatchReceiver as _;
use tokio::sync::watch;

use super::Raft;
use super::log::Log;

/// The size at which the log is shortened.
const LOG_BYTES_MAX: usize = 64 << 20;
/// The size at which a purge waits for no replica any more.
const LOG_BYTES_OVERDUE: usize = 80 << 20;
/// The most bytes that stay. A replica that lags a little catches up from them, without a snapshot.
const LOG_BYTES_KEPT: usize = 16 << 20;

/// Runs until the replica has stopped. `applied` is the index of its last applied entry.
/// `overdue` gets the index of the last entry that must not be sent any more.
pub(in super::super) async fn run(
    raft: Raft,
    log: Log,
    mut applied: watch::Receiver<u64>,
    overdue: watch::Sender<Option<u64>>,
) {
    // The entries of a postponed purge need no second snapshot.
    let mut requested = None;
    loop {
        if log.last_beyond(LOG_BYTES_MAX) > requested
            && let Some(last) = log.last_beyond(LOG_BYTES_KEPT)
        {
            requested = Some(last);
            if purge(&raft, &mut applied, last).await.is_none() {
                return;
            }
        }
        if log.last_beyond(LOG_BYTES_OVERDUE).is_some() {
            overdue.send_replace(requested);
            // The engine keeps the entries during its pauses between calls too. An empty list means
            // all replicas. The request fails only if this replica has stopped.
            drop(raft.trigger().reset_backoff([]).await);
        }
        if applied.changed().await.is_err() {
            return;
        }
    }
}

/// Removes the entries up to `last`, once a snapshot has them. `None` if the replica has stopped.
async fn purge(raft: &Raft, applied: &mut watch::Receiver<u64>, last: u64) -> Option<()> {
    applied.wait_for(|applied| *applied >= last).await.ok()?;
    let mut metrics = raft.metrics();
    loop {
        let snapshot = metrics.borrow_watched().snapshot;
        if snapshot.is_some_and(|snapshot| snapshot.index >= last) {
            return raft.trigger().purge_log(last).await.ok();
        }
        // The engine ignores this request while it builds a snapshot, which may be too old.
        raft.trigger().snapshot().await.ok()?;
        while metrics.borrow_watched().snapshot == snapshot {
            metrics.changed().await.ok()?;
        }
    }
}
