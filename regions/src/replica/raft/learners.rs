//! [`LearnerPace`]: lets a leader send lease renewals and heartbeats to its learners only once per
//! *round*, a fixed interval.
//!
//! A learner counts for no quorum, and does nothing with a renewal. Yet each message costs it a
//! write to disk, and the leader of a large region would do little else than send such messages. So
//! a message waits for the next round, unless the learner lacks an *urgent* entry or does not know
//! that this entry is committed. Every entry that contains anything other than renewals is urgent.
//! The exception is that entries with records are not urgent for a *thin* replica, which keeps no
//! records.
//!
//! To openraft this looks like a slow link. It sends no further heartbeat while one is waiting.

use std::ops::Range;
use std::sync::OnceLock;
use std::time::Duration;

use openraft::EntryPayload;
use openraft::raft::AppendEntriesRequest;
use tokio::sync::watch;
use tokio::time::{Instant, timeout_at};

use crate::id::RaftId;

use super::super::settings::{ENTRIES_PER_RPC_MAX, RaftTiming};
use super::super::status::ReplicaStatus;
use super::{Batch, LogEntry, Types};

/// The longest time between two rounds.
const ROUND_MAX: Duration = Duration::from_secs(2);
/// The growth of the log after which thin replicas get their entries before the next round. The
/// entries would otherwise leave the leader's memory, and be read from disk for each replica.
const THIN_BYTES_MAX: u64 = 2 << 20;

/// The index of the last entry that each kind of learner needs at once.
#[derive(Clone, Default)]
pub(in super::super) struct UrgentEntries {
    full: watch::Sender<u64>,
    thin: watch::Sender<u64>,
}

impl UrgentEntries {
    /// Notes a new entry if it is urgent. `bytes` is the range that the entry occupies in the log.
    pub(super) fn note(&self, entry: &LogEntry, bytes: Range<u64>) {
        let is_for_all = match &entry.payload {
            EntryPayload::Normal(batch) if batch.only_renews() => return,
            EntryPayload::Normal(Batch::Records(_)) => {
                bytes.start / THIN_BYTES_MAX != bytes.end / THIN_BYTES_MAX
            }
            _ => true,
        };
        self.full.send_replace(entry.log_id.index);
        if is_for_all {
            self.thin.send_replace(entry.log_id.index);
        }
    }

    fn of(&self, learner: RaftId) -> &watch::Sender<u64> {
        if learner.is_thin() {
            &self.thin
        } else {
            &self.full
        }
    }
}

/// Decides which of this replica's messages to the other replicas wait.
pub(in super::super) struct LearnerPace {
    /// The start of the first round. All learners share the rounds, so that the leader wakes once.
    origin: Instant,
    round: Duration,
    urgent: UrgentEntries,
    status: OnceLock<watch::Receiver<ReplicaStatus>>,
}

/// The last message that a replica has accepted from the `RemoteReplica` that calls it.
#[derive(Clone, Copy)]
pub(super) struct Delivery {
    sent_at: Instant,
    /// The last entry that the replica has, and knows to be committed.
    committed: u64,
}

impl Delivery {
    /// Describes a message that is sent now.
    pub(super) fn of(request: &AppendEntriesRequest<Types>) -> Self {
        let last = request.entries.last().map(|entry| entry.log_id);
        let committed = last.or(request.prev_log_id).min(request.leader_commit);
        Self {
            sent_at: Instant::now(),
            committed: committed.map_or(0, |id| id.index),
        }
    }
}

impl LearnerPace {
    /// Creates the pace. `urgent` is shared with the log, which notes its new entries there.
    pub(in super::super) fn new(timing: &RaftTiming, urgent: UrgentEntries) -> Self {
        Self {
            origin: Instant::now(),
            // A learner may believe that it has no leader after a silence of twice `election_max`,
            // so a round must be shorter than that.
            round: (timing.election_max * 3 / 2).min(ROUND_MAX),
            urgent,
            status: OnceLock::new(),
        }
    }

    /// Sets the source of the list of learners. Until then no message waits.
    pub(in super::super) fn follow(&self, status: watch::Receiver<ReplicaStatus>) {
        self.status.get_or_init(|| status);
    }

    /// Returns the source of the voters and learners, once it is set.
    pub(super) fn status(&self) -> Option<&watch::Receiver<ReplicaStatus>> {
        self.status.get()
    }

    /// Makes the entry at `index` urgent for all learners of the same kind as `learner`: either the
    /// thin ones, or those with records.
    pub(in super::super) fn hurry(&self, learner: RaftId, index: u64) {
        self.urgent
            .of(learner)
            .send_modify(|urgent| *urgent = index.max(*urgent));
    }

    /// Waits until `request` should be sent to `target`.
    pub(super) async fn wait(
        &self,
        target: RaftId,
        last: Delivery,
        request: &AppendEntriesRequest<Types>,
    ) {
        let is_learner =
            |it: &watch::Receiver<ReplicaStatus>| it.borrow().learners.contains_key(&target);
        // A learner that is catching up gets its entries at once. Under load, every learner lags a
        // little, because entries are committed while a message is on its way. So a thin replica
        // counts as catching up only if it lags by more than one full message.
        let lag = if target.is_thin() {
            ENTRIES_PER_RPC_MAX
        } else {
            0
        };
        let newest = request.entries.last().map(|entry| entry.log_id.index + lag);
        let catches_up = newest.is_some() && newest < request.leader_commit.map(|it| it.index);
        if catches_up || !self.status.get().is_some_and(is_learner) {
            return;
        }
        let late = (last.sent_at - self.origin).as_nanos() % self.round.as_nanos();
        let next_round =
            last.sent_at + self.round.saturating_sub(Duration::from_nanos(late as u64));
        let mut urgent = self.urgent.of(target).subscribe();
        let lacks_urgent = urgent.wait_for(|index| *index > last.committed);
        let _ = timeout_at(next_round, lacks_urgent).await;
    }
}
