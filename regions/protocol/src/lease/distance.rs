//! [`Distance`]: the network latency to a region, without the time that requests wait in queues.
//!
//! Senders limit their unanswered messages, so that a slow region gets few large batches. A message
//! that is still travelling through the network ("on the wire") puts no load on the region, so a
//! sender may have more unanswered messages to a distant region.

use std::time::Duration;

/// The most messages that count as being on the wire.
const ON_THE_WIRE_MAX: usize = 48;

/// The shortest round trip to one region so far.
#[derive(Debug, Clone, Copy, Default)]
pub struct Distance(Option<Duration>);

impl Distance {
    /// The assumed interval between two consecutive messages on the wire.
    pub const SPACING: Duration = Duration::from_millis(2);

    pub fn answered(&mut self, took: Duration) {
        self.0 = Some(self.0.map_or(took, |it| it.min(took)));
    }

    /// Returns how many messages can be sent in the shortest round trip, one every `SPACING`, up to
    /// `ON_THE_WIRE_MAX`.
    pub fn on_the_wire(&self) -> usize {
        let shortest = self.0.unwrap_or_default();
        ON_THE_WIRE_MAX.min((shortest.as_micros() / Self::SPACING.as_micros()) as usize)
    }
}
