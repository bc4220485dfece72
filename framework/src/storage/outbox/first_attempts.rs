//! [`FirstAttempts`]: remembers, from one courier to the next, when the messages loaded from a
//! record get their first attempt (D5).
//!
//! A courier (the task that delivers an outbox) waits for a random pause before it sends old
//! messages. An outbox gets a new courier whenever its sender starts or ends. If each courier chose
//! a new pause, a sender that is called often, or that sends to itself, might never deliver them.

use std::collections::BTreeMap;

use tokio::time::Instant;

use super::lane::SendBatch;
use super::unsent::{Destination, UnsentMessage};
use crate::runtime::lock::Mutex;

/// The most lanes that are remembered. A forgotten lane merely gets a new random pause.
const LANES_MAX: usize = 16_384;

/// The loaded lanes (the messages for one receiver), keyed by the outbox's id and the receiver.
#[derive(Default)]
pub(crate) struct FirstAttempts(Mutex<BTreeMap<(u128, Destination), LoadedLane>>);

struct LoadedLane {
    /// The number of the first message at the last load, and whether that was confirmed.
    position: (u64, bool),
    stage: AttemptStage,
}

#[derive(Clone, Copy)]
pub(super) enum AttemptStage {
    Planned(Instant),
    /// A batch is in flight while its sender is not running. The batch may cause the sender to
    /// start, which ends the courier.
    Unattended,
    /// A batch is in flight while its sender is running.
    Attended,
    Made,
}

impl FirstAttempts {
    /// Returns the time for the first batch of a lane that begins with the message `first`. This is
    /// normally `drawn`, a random time. The batch is due at once if the lane has made progress
    /// since the last load, or if the sender's start has interrupted a batch. A time that an
    /// earlier courier has planned and not used is kept.
    ///
    /// Also returns whether the sender ended during the last batch, without any progress.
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

fn lane_of(unsent: &UnsentMessage) -> (u128, Destination) {
    (unsent.mark.life, unsent.to.clone())
}
