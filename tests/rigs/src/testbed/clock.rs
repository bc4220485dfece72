//! The clock that all processes of a run share: CLOCK_MONOTONIC is the same in all processes of one
//! machine.
//!
//! So the records of instances, caller and driver can be put in one order. It has no part in the
//! leases: the runtime has its own clocks.

use std::time::Duration;

use rustix::time::{ClockId, clock_gettime};

/// The current time, in nanoseconds on CLOCK_MONOTONIC.
pub fn now_ns() -> u64 {
    let now = Duration::try_from(clock_gettime(ClockId::Monotonic));
    nanos(now.expect("CLOCK_MONOTONIC counts up from zero"))
}

/// Converts a duration to nanoseconds. Longer than 584 years becomes `u64::MAX`.
pub fn nanos(duration: Duration) -> u64 {
    u64::try_from(duration.as_nanos()).unwrap_or(u64::MAX)
}

/// Whole milliseconds from `start_ns` to `at_ns`, or 0 when `at_ns` is earlier.
pub fn ms_between(start_ns: u64, at_ns: u64) -> u64 {
    at_ns.saturating_sub(start_ns) / 1_000_000
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_clock_never_goes_back() {
        let first = now_ns();
        assert!(now_ns() >= first);
    }

    #[test]
    fn milliseconds_are_whole_and_never_negative() {
        assert_eq!(ms_between(1_000_000, 3_999_999), 2);
        assert_eq!(ms_between(5, 4), 0);
    }
}
