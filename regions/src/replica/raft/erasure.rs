//! Erases the bytes of deleted keys from the files of a replica.
//!
//! After a delete, the key and its states remain in the log and in the pages that redb has freed.
//! The key may also remain as a separator in the inner pages of redb's trees. So a *round* of
//! erasure purges the log, overwrites its free blocks, and replaces both databases by copies of
//! their live contents. Each replica runs its own rounds, and only after a delete. The pause before
//! a round grows with the size of the records, so steady deletes cost a constant rate of writes.
//!
//! Removing an entry that an actor has saved, such as an item of a table, is too common to start a
//! round. A weekly round erases the bytes of such entries.

use std::io;
use std::time::Duration;

use openraft::async_runtime::WatchReceiver as _;
use tokio::sync::watch;
use tokio::time::{Instant, sleep, timeout};

use super::super::disk::{Writer, closed};
use super::Raft;
use super::log::Log;
use super::state::StateMachine;

/// The pause from a delete to its round, in which further deletes gather.
const PAUSE_MIN: Duration = Duration::from_mins(5);
/// The further pause for each GiB of records. Rounds then copy at most 300 kB/s on average.
const PAUSE_PER_GIB: Duration = Duration::from_hours(1);
/// The pause between two weekly rounds, and the further pause for each GiB of records.
const WEEK: Duration = Duration::from_hours(7 * 24);
const WEEK_PER_GIB: Duration = Duration::from_hours(6);
/// The largest log that a round copies. No log entry can be written during the copy, and lease
/// renewals must not wait long.
const LOG_BYTES_MAX: u64 = 32 << 20;
/// The interval at which a round asks the compaction again for a purge that was postponed.
const PURGE_RETRY_INTERVAL: Duration = Duration::from_secs(1);

/// The task that erases deleted keys on one replica.
pub(in super::super) struct Erasure {
    pub(in super::super) raft: Raft,
    pub(in super::super) log: Log,
    pub(in super::super) state: StateMachine,
    pub(in super::super) writer: Writer,
    /// Publishes the index up to which the [compaction](super::compaction) must purge the log.
    pub(in super::super) purge: watch::Sender<Option<u64>>,
    /// The time at which the replica started. Like `last_weekly`, the time at which the last weekly
    /// round was due, it counts from 1970.
    pub(in super::super) started_at: Duration,
    pub(in super::super) last_weekly: Option<Duration>,
    /// The time by which a test has advanced the clock. It shortens the pauses.
    pub(in super::super) skipped: watch::Receiver<Duration>,
}

impl Erasure {
    /// Runs until the replica has stopped.
    pub(in super::super) async fn run(self) {
        tokio::select! {
            () = self.run_rounds() => {}
            Ok(()) = self.ask_weekly() => {}
        }
    }

    /// Starts a round once a week, by noting a delete. The schedule is kept across restarts.
    async fn ask_weekly(&self) -> io::Result<()> {
        let (began, skipped) = (Instant::now(), *self.skipped.borrow());
        let now =
            || self.started_at + began.elapsed() + self.skipped.borrow().saturating_sub(skipped);
        let (mut last, deletions) = (self.last_weekly, self.state.deletions());
        loop {
            let week = WEEK + WEEK_PER_GIB.mul_f64(self.gib());
            let rest = last.map(|it| it.saturating_add(week).saturating_sub(now()));
            self.pause(rest.unwrap_or_default().clamp(PAUSE_MIN, week))
                .await;
            if last.is_some() {
                let applied = *self.state.watch().borrow();
                deletions.note(applied).await?;
            }
            deletions.note_week(*last.insert(now())).await?;
        }
    }

    fn gib(&self) -> f64 {
        self.writer.records().bytes() as f64 / f64::from(1 << 30)
    }

    async fn run_rounds(&self) {
        // Deletes from before this start get only the shortest pause. Otherwise a node that
        // restarts more often than the full pause would never run a round.
        let mut is_overdue = self.state.deletions().last().is_some();
        loop {
            self.state.deletions().wait().await;
            let pause = PAUSE_MIN + PAUSE_PER_GIB.mul_f64(self.gib());
            let was_overdue = std::mem::take(&mut is_overdue);
            self.pause(if was_overdue { PAUSE_MIN } else { pause })
                .await;
            let erased = self.erase_within(pause).await;
            let health = self.writer.health();
            match erased {
                Ok(()) => drop(health.set_overdue_erasure(None)),
                Err(_) if health.damage().is_some() => return,
                Err(error) => match error.kind() {
                    io::ErrorKind::BrokenPipe => return,
                    io::ErrorKind::StorageFull => self.report(
                        "the disk has no room for a second records.redb; enlarge the volume",
                    ),
                    _ => self.report(&format!(
                        "{error}; the node tries again, so check its disk if this stays"
                    )),
                },
            }
        }
    }

    /// Shows in the status why the erasure is overdue, and logs each new reason once.
    fn report(&self, why: &str) {
        let problem = format!(
            "the erasure of deleted keys from the data directory is overdue, because {why}"
        );
        let known = self
            .writer
            .health()
            .set_overdue_erasure(Some(problem.clone()));
        if known.as_ref() != Some(&problem) {
            tracing::warn!("{problem}");
        }
    }

    async fn pause(&self, time: Duration) {
        let mut skipped = self.skipped.clone();
        let end = skipped.borrow().saturating_add(time);
        tokio::select! {
            () = sleep(time) => {}
            Ok(_) = skipped.wait_for(|skipped| *skipped >= end) => {}
        }
    }

    /// Runs a round to its end, and reports it as overdue once it has taken `time`.
    async fn erase_within(&self, time: Duration) -> io::Result<()> {
        let mut round = std::pin::pin!(self.erase());
        if let Ok(erased) = timeout(time, &mut round).await {
            return erased;
        }
        self.report("it takes too long; check the region's other nodes, and the speed of the disk");
        round.await
    }

    async fn erase(&self) -> io::Result<()> {
        self.writer.records().check_room_for_copy(0)?;
        let applied = *self.state.watch().borrow();
        let last = self.state.deletions().last().unwrap_or(0).max(applied);
        self.purge_up_to(last).await?;
        if self.log.bytes() > LOG_BYTES_MAX {
            return Err(io::Error::other("the log is too long to be copied now"));
        }
        self.writer.erase().await?;
        self.state.rewrite_rows().await?;
        tracing::debug!(last, "the bytes of deleted keys are erased");
        self.state.deletions().note_erased(last).await
    }

    /// Returns when a checkpoint includes the entries up to `last`, and they are purged from the
    /// log.
    async fn purge_up_to(&self, last: u64) -> io::Result<()> {
        let mut metrics = self.raft.metrics();
        let mut purged = std::pin::pin!(async {
            while (metrics.borrow_watched().purged).is_none_or(|it| it.index < last) {
                metrics.changed().await.map_err(|_| closed())?;
            }
            Ok(())
        });
        loop {
            self.purge.send_replace(Some(last));
            if let Ok(result) = timeout(PURGE_RETRY_INTERVAL, &mut purged).await {
                self.purge.send_replace(None);
                return result;
            }
        }
    }
}
