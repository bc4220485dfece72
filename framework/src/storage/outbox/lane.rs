//! [`Lane`]: the queue of one sender's messages for one receiver. It chooses the size of each
//! batch, and the pause after a failed batch (D4, D5). Pure code.
//!
//! When all messages are confirmed, the lane sends a *release*, which tells the receiver that no
//! message will be repeated.

use std::collections::VecDeque;
use std::sync::Arc;
use std::time::Duration;

use super::unsent::{Destination, UnsentMessage};
use crate::mutations::ActorMutation;
use crate::storage::StoredState;

/// The number of messages in a lane's first batch, and the limits for later batches.
const FIRST_BATCH: usize = 8;
const BATCH_MAX: usize = 512;
const BATCH_BYTES_MAX: usize = 1 << 20;
/// A batch that takes longer is followed by a smaller one, so that the receiver serves others too.
const BATCH_TIME: Duration = Duration::from_millis(500);
/// The bounds of the pause after a failed batch.
const PAUSE_MIN: Duration = Duration::from_millis(100);
pub(super) const PAUSE_MAX: Duration = Duration::from_mins(1);
/// The shortest pause after a refusal. With a shorter pause, a panicking method would come near the
/// restart limit of its supervisor.
const REFUSAL_PAUSE_MIN: Duration = Duration::from_secs(3);
/// The shortest pause after the second loss of the receiver's node. It is four times as long after
/// each further loss. The first loss is most likely an ordinary fail-over.
const NODE_LOSS_PAUSE_MIN: Duration = Duration::from_secs(10);
/// A release is given up once the lane has made no progress for `RELEASE_TIMEOUT`, and the release
/// is then refused `LAST_REFUSALS` times in a row, at most `LAST_PAUSE` apart. One refusal is not
/// enough, because the timeout may have passed during an outage.
const RELEASE_TIMEOUT: Duration = Duration::from_mins(10);
const LAST_REFUSALS: u8 = 3;
const LAST_PAUSE: Duration = Duration::from_secs(15);

#[derive(Default)]
pub(super) struct Lane {
    pub(super) waiting: VecDeque<Arc<UnsentMessage>>,
    /// The last confirmed message.
    pub(super) last: Option<Arc<UnsentMessage>>,
    pub(super) is_releasable: bool,
    /// Whether the lane waits for the time of its next batch, or has a batch under way.
    pub(super) is_scheduled: bool,
    /// The time that the lane had already spent without progress when it was loaded.
    pub(super) stalled_before: Duration,
    /// The effects up to this number are in doubt: an attempt may have carried them out, although
    /// no answer has come (F4).
    pub(super) doubted_up_to: u64,
    /// The number of the last message in the batch that is under way, or 0.
    pub(super) under_way_up_to: u64,
    /// The number of consecutive refusals of a release since `RELEASE_TIMEOUT` has passed.
    last_refusals: u8,
    /// The number of batches, since the last progress, during which the receiver's node was lost.
    node_losses: u32,
    /// The size of the next batch, once a batch has ended.
    batch: Option<usize>,
    /// The time of the last progress, or of the load.
    progress_at: Duration,
}

/// Messages for one receiver that are sent together, or one release.
pub(crate) struct SendBatch {
    pub(crate) to: Destination,
    pub(crate) messages: Vec<Arc<UnsentMessage>>,
    pub(super) is_release: bool,
    /// Whether the lane's previous batch has failed. If so, its effect is retried alone, and does
    /// not share an attempt with the effects of other lanes.
    pub(crate) is_retry: bool,
    pub(crate) doubted_up_to: u64,
    pub(super) began: Duration,
    /// The batches of items that the first effect has reported so far (F12).
    pub(crate) saved_items: Vec<Arc<StoredState>>,
}

/// The number of messages that the receiver has confirmed, and why the next message failed, if so.
pub(crate) type BatchResult = (usize, Option<BatchFailure>);

#[derive(Clone, Debug)]
pub(crate) struct BatchFailure {
    /// Whether the receiver keeps as many keys or items as it may.
    pub(crate) lacks_room: bool,
    pub(crate) why: String,
    pub(crate) fault: BatchFault,
    /// The number of the last effect that the failed attempt included, if that is known.
    pub(crate) attempted_up_to: Option<u64>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum BatchFault {
    /// The cause is the receiver or the message.
    Refusal,
    /// The receiver's node was lost during the batch, perhaps because of the message.
    NodeDown,
    /// The receiver is busy or out of reach.
    Transient,
    /// The attempt of an effect has surely changed nothing.
    WithoutEffect,
}

impl BatchFault {
    pub(crate) fn because(self, why: impl Into<String>) -> BatchFailure {
        BatchFailure {
            why: why.into(),
            fault: self,
            attempted_up_to: None,
            lacks_room: false,
        }
    }
}

impl SendBatch {
    /// Returns whether the receiver will save a return address.
    pub(super) fn has_calls(&self) -> bool {
        !self.is_release
            && self
                .messages
                .iter()
                .any(|it| it.message.callback().is_some())
    }

    pub(super) fn has_effects(&self) -> bool {
        self.messages.first().is_some_and(|it| it.effect.is_some())
    }
}

impl Lane {
    /// Returns the oldest messages, or else the release.
    pub(super) fn next_batch(&self, now: Duration, to: Destination) -> SendBatch {
        let (is_release, mut bytes) = (self.waiting.is_empty(), 0);
        let waiting = self.waiting.iter().take(self.batch.unwrap_or(FIRST_BATCH));
        let waiting = waiting.take_while(|it| {
            bytes += it.size();
            bytes <= BATCH_BYTES_MAX
        });
        let messages = waiting.chain(self.last.iter().filter(|_| is_release));
        SendBatch {
            to,
            messages: messages.cloned().collect(),
            is_release,
            is_retry: self.has_failed(),
            doubted_up_to: self.doubted_up_to,
            began: now,
            saved_items: Vec::new(),
        }
    }

    /// Notes the end of a batch. Returns the pause that a failure needs, without jitter.
    pub(super) fn note_result(
        &mut self,
        now: Duration,
        batch: &SendBatch,
        confirmed: usize,
        failure: Option<&BatchFailure>,
    ) -> Duration {
        let fault = failure.map(|it| it.fault);
        self.under_way_up_to = 0;
        if confirmed > 0 {
            self.note_progress(now);
        }
        let pause_min = match fault {
            Some(BatchFault::Refusal) => REFUSAL_PAUSE_MIN,
            Some(BatchFault::NodeDown) if !batch.is_release => self.note_node_loss(),
            _ => PAUSE_MIN,
        };
        if let Some(last) = batch.messages.last()
            && let Some(failure) = failure.filter(|it| it.fault != BatchFault::WithoutEffect)
        {
            let attempted = failure.attempted_up_to.unwrap_or(last.mark.number);
            self.doubted_up_to = self.doubted_up_to.max(attempted);
        }
        // A batch of effects keeps no receiving actor busy, so the next batch need not be smaller
        // if this one was slow.
        let is_quick = batch.has_effects() || now.saturating_sub(batch.began) <= BATCH_TIME;
        let size = if fault.is_none() && is_quick {
            FIRST_BATCH.max(2 * confirmed)
        } else if ActorMutation::RepeatsWholeBatch.is_planted() {
            batch.messages.len()
        } else {
            confirmed / 2
        };
        (self.batch, self.is_scheduled) = (Some(size.clamp(1, BATCH_MAX)), false);
        let (stalled, is_refused) = (self.stalled(now), fault == Some(BatchFault::Refusal));
        let is_overdue = batch.is_release && is_refused && stalled >= RELEASE_TIMEOUT;
        let pause_max = if is_overdue { LAST_PAUSE } else { PAUSE_MAX };
        self.last_refusals = if is_overdue {
            self.last_refusals + 1
        } else {
            0
        };
        (stalled / 2).max(pause_min).min(pause_max)
    }

    /// Returns whether the last batch has failed, or was too slow.
    pub(super) fn has_failed(&self) -> bool {
        self.batch == Some(1)
    }

    /// Notes that the last batch of an earlier courier has failed.
    pub(super) fn note_earlier_failure(&mut self) {
        self.batch = Some(1);
    }

    /// Returns the time without progress.
    pub(super) fn stalled(&self, now: Duration) -> Duration {
        self.stalled_before + now.saturating_sub(self.progress_at)
    }

    pub(super) fn gives_release_up(&self) -> bool {
        self.last_refusals == LAST_REFUSALS
    }

    pub(super) fn note_progress(&mut self, now: Duration) {
        (self.progress_at, self.stalled_before) = (now, Duration::ZERO);
        self.node_losses = 0;
    }

    /// Counts a loss of the receiver's node, and returns the shortest pause after it.
    fn note_node_loss(&mut self) -> Duration {
        self.node_losses += 1;
        let further = self.node_losses.checked_sub(2);
        further.map_or(PAUSE_MIN, |it| {
            NODE_LOSS_PAUSE_MIN * 4u32.saturating_pow(it)
        })
    }
}
