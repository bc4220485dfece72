//! Cooldown of a singleton that cannot run on this node (L18).
//!
//! During the cooldown, this node does not try to win the singleton. Otherwise a node on which the
//! actor always fails could keep the other nodes from running it.

use std::time::Duration;

use super::super::time::Time;

/// Shortest and longest cooldown.
const COOLDOWN_MIN: Duration = Duration::from_secs(1);
const COOLDOWN_MAX: Duration = Duration::from_mins(1);

/// Cooldown of one singleton that has failed on this node.
#[derive(Debug, Clone, Copy)]
pub(super) struct Cooldown {
    pub(super) until: Time,
    span: Duration,
}

impl Cooldown {
    /// Returns the cooldown that begins now, twice as long as the last one. It starts at the
    /// minimum again if the lease had lasted for at least [`COOLDOWN_MAX`].
    pub(super) fn next(last: Option<Self>, now: Time, lasted: Duration) -> Self {
        let last = last.filter(|_| lasted < COOLDOWN_MAX);
        let span = last.map_or(COOLDOWN_MIN, |last| (last.span * 2).min(COOLDOWN_MAX));
        Self {
            until: now.after(span),
            span,
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn it_doubles_from_a_second_to_a_minute_and_starts_anew_after_a_long_lease() {
        let mut last = None;
        let mut spans = Vec::new();
        for _ in 0..8 {
            let next = Cooldown::next(last, Time(0), Duration::ZERO);
            spans.push(next.until.since(Time(0)).as_secs());
            last = Some(next);
        }
        assert_eq!(spans, [1, 2, 4, 8, 16, 32, 60, 60]);
        let good = Cooldown::next(last, Time(0), Duration::from_mins(1));
        assert_eq!(good.until, Time(0).after(COOLDOWN_MIN));
    }
}
