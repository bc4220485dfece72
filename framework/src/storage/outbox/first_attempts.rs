//! [`FirstAttempts`]: the pauses of old messages, across the couriers of one process (D5).
//!
//! An outbox gets a new courier at each start and end of its sender. If each of them drew a new
//! pause, a sender that is called often, or that sends to itself, could keep its messages for ever.

use std::collections::BTreeMap;

use tokio::time::Instant;

use super::lane::SendBatch;
use super::unsent::UnsentMessage;
use crate::header::ref_name::RefName;
use crate::runtime::lock::Mutex;

/// The most lanes that are remembered. A lane that is forgotten only draws its pause again.
const LANES_MAX: usize = 16_384;

/// The loaded lanes, by the lives of their senders and by their receivers.
#[derive(Default)]
pub(crate) struct FirstAttempts(Mutex<BTreeMap<(u128, RefName), LoadedLane>>);

struct LoadedLane {
    /// The number of the first message at the last load, and whether that was confirmed.
    position: (u64, bool),
    stage: AttemptStage,
}

#[derive(Clone, Copy)]
pub(super) enum AttemptStage {
    Planned(Instant),
    /// A batch is under way without its sender. It may start that sender, which ends the courier.
    Unattended,
    /// A batch is under way beside its sender.
    Attended,
    Made,
}

impl FirstAttempts {
    /// Returns the time of the first batch of a lane that begins with this message. That is `drawn`
    /// unless an earlier courier has left a better one. Also returns whether the sender has ended
    /// during the last batch, without any progress.
    pub(super) fn plan(
        &self,
        (first, is_confirmed): (&UnsentMessage, bool),
        is_unattended: bool,
        drawn: Instant,
    ) -> (Instant, bool) {
        let (key, position) = (lane_of(first), (first.mark.number, is_confirmed));
        let mut lanes = self.0.lock();
        let last = lanes.remove(&key).map(|it| (it.position, it.stage));
        let at = match last {
            Some((earlier, _)) if earlier < position => Instant::now(),
            Some((_, AttemptStage::Unattended)) if !is_unattended => Instant::now(),
            Some((_, AttemptStage::Planned(at))) => at,
            _ => drawn,
        };
        if lanes.len() >= LANES_MAX {
            lanes.clear();
        }
        let stage = AttemptStage::Planned(at);
        lanes.insert(key, LoadedLane { position, stage });
        (
            at,
            matches!(last, Some((same, AttemptStage::Attended)) if same == position),
        )
    }

    /// Notes the start or the end of a batch.
    pub(super) fn note(&self, batch: &SendBatch, stage: AttemptStage) {
        if let Some(first) = batch.messages.first()
            && let Some(lane) = self.0.lock().get_mut(&lane_of(first))
        {
            lane.stage = stage;
        }
    }
}

fn lane_of(unsent: &UnsentMessage) -> (u128, RefName) {
    (unsent.mark.life, unsent.to.clone())
}
