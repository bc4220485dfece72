//! [`Distance`]: the part of a region's answer time that no queue causes.
//!
//! Senders keep few messages under way, so that a slow region gets large batches. A message that is
//! on the wire is no load on its region, so a far region may have more.

use std::time::Duration;

/// The most messages that count as being on the wire.
const ON_THE_WIRE_MAX: usize = 48;

/// The shortest round trip to one region so far.
#[derive(Debug, Clone, Copy, Default)]
pub(crate) struct Distance(Option<Duration>);

impl Distance {
    /// The time between two messages on the wire.
    pub(crate) const SPACING: Duration = Duration::from_millis(2);

    pub(crate) fn answered(&mut self, took: Duration) {
        self.0 = Some(self.0.map_or(took, |it| it.min(took)));
    }

    /// Returns the number of messages that fill the wire.
    pub(crate) fn on_the_wire(&self) -> usize {
        let shortest = self.0.unwrap_or_default();
        ON_THE_WIRE_MAX.min((shortest.as_micros() / Self::SPACING.as_micros()) as usize)
    }
}
