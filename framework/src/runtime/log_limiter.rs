//! Limits a log line that would otherwise be written once for each message of a flood.

use std::time::{Duration, Instant};

/// Events are counted for this long, then the count starts again.
const WINDOW: Duration = Duration::from_secs(10);

/// The events of each 10 s that [`log_limited`] logs in full, over all systems of the process.
pub(crate) const LOGGED_IN_FULL: u64 = 100;

/// Counts events of one kind and says which of them to log.
///
/// In each window of 10 s, the first, second, fourth, eighth event and so on are logged. So a
/// single event is never missed, the last line of a flood counts at least half of its events, and a
/// million events write 20 lines. This needs no timer.
#[derive(Debug, Default)]
pub struct LogLimiter {
    window: Mutex<Option<Window>>,
    /// The number of events at the start of each window that are all logged.
    in_full: u64,
}

#[derive(Debug)]
struct Window {
    started: Instant,
    events: u64,
}

impl LogLimiter {
    /// Creates a limiter that has counted nothing.
    pub const fn new() -> Self {
        Self::in_full(0)
    }

    /// Creates a limiter that also logs each of the first `events` of a window. This suits log
    /// lines that each name a different object.
    pub const fn in_full(events: u64) -> Self {
        Self {
            window: Mutex::new(None),
            in_full: events,
        }
    }

    /// Counts one event. If the event should be logged, returns the number of events in this window
    /// so far.
    pub fn count(&self) -> Option<u64> {
        self.count_at(Instant::now())
    }

    fn count_at(&self, now: Instant) -> Option<u64> {
        let mut window = self.window.lock();
        // The first event after a window has ended opens a new window.
        window.take_if(|window| now.saturating_duration_since(window.started) >= WINDOW);
        let window = window.get_or_insert(Window {
            started: now,
            events: 0,
        });
        window.events += 1;
        let is_due = window.events <= self.in_full || window.events.is_power_of_two();
        is_due.then_some(window.events)
    }
}

/// Logs a message with fields, like `tracing::event!`. The first [`LOGGED_IN_FULL`] events of each
/// 10 s are all logged. A [`LogLimiter`] picks among the further events, whose lines also show the
/// count.
macro_rules! log_limited {
    (target: $target:literal, $level:ident, $message:literal, $($fields:tt)+) => {
        if tracing::enabled!(target: $target, tracing::Level::$level) {
            use $crate::runtime::log_limiter::{LOGGED_IN_FULL, LogLimiter};
            static LIMITER: LogLimiter = LogLimiter::in_full(LOGGED_IN_FULL);
            match LIMITER.count() {
                Some(last_10s) if last_10s > LOGGED_IN_FULL => {
                    tracing::event!(target: $target, tracing::Level::$level, { last_10s, $($fields)+ }, $message);
                }
                Some(_) => {
                    tracing::event!(target: $target, tracing::Level::$level, { $($fields)+ }, $message);
                }
                None => {}
            }
        }
    };
}

pub(crate) use log_limited;

use crate::runtime::lock::Mutex;

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_flood_is_logged_in_few_lines_and_the_next_one_from_its_start() {
        let limiter = LogLimiter::new();
        let start = Instant::now();
        let lines = |now: Instant, events: usize| -> Vec<u64> {
            (0..events).filter_map(|_| limiter.count_at(now)).collect()
        };
        assert_eq!(lines(start, 1), [1]);
        assert_eq!(lines(start + WINDOW / 2, 99), [2, 4, 8, 16, 32, 64]);
        assert_eq!(lines(start + WINDOW, 3), [1, 2]);
    }

    #[test]
    fn lines_about_different_objects_are_logged_in_full_at_first() {
        let limiter = LogLimiter::in_full(5);
        let start = Instant::now();
        let lines: Vec<u64> = (0..40).filter_map(|_| limiter.count_at(start)).collect();
        assert_eq!(lines, [1, 2, 3, 4, 5, 8, 16, 32]);
    }
}
