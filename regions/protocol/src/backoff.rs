//! [`Backoff`]: pauses that double up to a maximum (exponential back-off, without jitter).
//!
//! The value only computes durations. Each caller waits by its own clock, and decides which
//! failures are safe to retry. The `Backoff` of an actor is a different type: a setting for
//! restarts.

use std::time::Duration;

/// A position in a sequence of pauses, each twice as long as the last, up to a maximum.
#[derive(Clone, Copy, Debug)]
pub struct Backoff {
    pause: Duration,
    max: Duration,
}

impl Backoff {
    /// Creates a sequence that begins with `min`, which must not be longer than `max`.
    pub const fn new(min: Duration, max: Duration) -> Self {
        Self { pause: min, max }
    }

    /// Returns the next pause, and doubles the pause after it.
    pub fn next_pause(&mut self) -> Duration {
        let pause = self.pause;
        self.pause = pause.saturating_mul(2).min(self.max);
        pause
    }

    /// Returns the next pause without advancing.
    pub fn peek(&self) -> Duration {
        self.pause
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn pauses_double_and_then_stay_at_the_maximum() {
        let mut backoff = Backoff::new(Duration::from_secs(1), Duration::from_secs(5));
        for pause in [1, 2, 4, 5, 5].map(Duration::from_secs) {
            assert_eq!(backoff.peek(), pause);
            assert_eq!(backoff.next_pause(), pause);
        }
    }

    #[test]
    fn the_longest_pause_does_not_overflow() {
        let mut backoff = Backoff::new(Duration::MAX, Duration::MAX);
        assert_eq!(backoff.next_pause(), Duration::MAX);
        assert_eq!(backoff.peek(), Duration::MAX);
    }
}
