//! [`LearnerPace`]: a leader sends renewals and heartbeats to its learners only now and then.
//!
//! A learner counts for no quorum, and acts on no renewal. Yet each message costs it a write to
//! disk, and the leader of a large region would do little else. So a message waits for the next
//! round, unless the learner lacks an urgent entry or the news of that entry's commit. Every entry
//! with more than renewals is urgent.
//!
//! The engine sees a slow link, and sends no further heartbeat while one waits.

use std::sync::OnceLock;
use std::time::Duration;

use openraft::raft::AppendEntriesRequest;
use tokio::sync::watch;
use tokio::time::{Instant, timeout_at};

use crate::id::RaftId;

use super::super::settings::RaftTiming;
use super::super::status::ReplicaStatus;
use super::Types;

/// The longest time between two rounds.
const ROUND_MAX: Duration = Duration::from_secs(2);

/// Decides which of this replica's messages to the other replicas wait.
pub(in super::super) struct LearnerPace {
    /// The start of the first round. All learners share the rounds, so that the leader wakes once.
    origin: Instant,
    round: Duration,
    /// The index of the last entry that learners need at once.
    urgent: watch::Sender<u64>,
    status: OnceLock<watch::Receiver<ReplicaStatus>>,
}

/// The last message that a replica has accepted from one `RemoteReplica`.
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
    /// Creates the pace. The log writes the index of each urgent entry to `urgent`.
    pub(in super::super) fn new(timing: &RaftTiming, urgent: watch::Sender<u64>) -> Self {
        Self {
            origin: Instant::now(),
            // A learner of an earlier release believes after twice `election_max` that it has no
            // leader.
            round: (timing.election_max * 3 / 2).min(ROUND_MAX),
            urgent,
            status: OnceLock::new(),
        }
    }

    /// Sets the source of the list of learners. Until then no message waits.
    pub(in super::super) fn follow(&self, status: watch::Receiver<ReplicaStatus>) {
        self.status.get_or_init(|| status);
    }

    /// Lets no message wait until its learner has the entry at `index`.
    pub(in super::super) fn hurry(&self, index: u64) {
        self.urgent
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
        let newest = request.entries.last().map(|entry| entry.log_id);
        let catches_up = newest.is_some() && newest < request.leader_commit;
        if catches_up || !self.status.get().is_some_and(is_learner) {
            return;
        }
        let late = (last.sent_at - self.origin).as_nanos() % self.round.as_nanos();
        let next_round =
            last.sent_at + self.round.saturating_sub(Duration::from_nanos(late as u64));
        let mut urgent = self.urgent.subscribe();
        let lacks_urgent = urgent.wait_for(|index| *index > last.committed);
        let _ = timeout_at(next_round, lacks_urgent).await;
    }
}
