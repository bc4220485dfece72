//! How long a holder may act, and when a handler that still runs has exceeded the stop budget (L11,
//! L14).

use std::time::Duration;

use crate::id::Epoch;

use super::time::Time;

/// The right to act under one epoch. This is a copy of the holder's state. The driver writes it to
/// the *validity cell*, the shared value that tells the actor until when it may act. Each epoch has
/// its own cell, which is never reused (L13).
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct ValidityPeriod {
    /// Epoch of the lease.
    pub epoch: Epoch,
    /// First instant, by the holder's clock, at which the actor may no longer act.
    pub until: Time,
    /// Time that aborting the actor may take after `until`.
    pub stop_budget: Duration,
}

impl ValidityPeriod {
    /// Whether the actor may handle a message, or produce any output, at `now`.
    pub fn is_valid(&self, now: Time) -> bool {
        now < self.until
    }

    /// Whether both the lease and the stop budget have run out at `now`. A handler that still runs
    /// may then overlap with a successor.
    pub fn is_overrun(&self, now: Time) -> bool {
        now >= self.until.after(self.stop_budget)
    }
}

/// Returns `(quorum-th largest of acknowledged) + term - stop_budget` (L11), or `None` with fewer
/// than `quorum` values.
///
/// Each value in `acknowledged` belongs to one region. It is the holder's clock reading from just
/// before it sent a request that the region then acknowledged.
pub fn valid_until(
    acknowledged: impl Iterator<Item = Time>,
    quorum: usize,
    term: Duration,
    stop_budget: Duration,
) -> Option<Time> {
    let mut sent: Vec<Time> = acknowledged.collect();
    sent.sort_unstable_by(|a, b| b.cmp(a));
    let decisive = sent.get(quorum.checked_sub(1)?)?;
    Some(decisive.after(term).before(stop_budget))
}
