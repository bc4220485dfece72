//! One lease clock, computed from several clocks of a host (L16).
//!
//! Elapsed time is measured on each clock separately, from one reading to the next. A holder adds
//! the *largest* elapsed time and a region the *smallest*. So if one clock is wrong, the holder
//! stops early or the region waits longer. The driver reads the clocks; wall clocks are not among
//! them.

use std::time::Duration;

use super::time::{Drift, Time};

/// The difference between two clocks that is tolerated at each reading, in addition to their drift,
/// because the clocks are not read at exactly the same instant.
const READING_JITTER: Duration = Duration::from_millis(10);

/// Readings of a host's clocks at one instant, each in nanoseconds since that clock began.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct ClockReadings {
    /// `CLOCK_BOOTTIME`: also counts while the host is suspended.
    pub boottime: u64,
    /// `CLOCK_MONOTONIC`: stands still while the host is suspended. NTP corrects its rate.
    pub monotonic: u64,
    /// `CLOCK_MONOTONIC_RAW`: stands still while the host is suspended. NTP does not correct its
    /// rate.
    pub monotonic_raw: u64,
}

/// The purpose of a lease clock, which decides whether the clock errs by running fast or slow.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum ClockRole {
    /// Counts the larger elapsed time of `CLOCK_BOOTTIME` and `CLOCK_MONOTONIC_RAW`.
    Holder,
    /// Counts the smaller elapsed time of `CLOCK_MONOTONIC` and `CLOCK_MONOTONIC_RAW`.
    Region,
}

/// Two clocks of this host differ by more than the agreed drift allows.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct ClockDisagreement {
    /// Time that the faster clock counted since the last reading.
    pub fastest: Duration,
    /// Time that the slower clock counted since the last reading.
    pub slowest: Duration,
}

/// A lease clock.
#[derive(Debug, Clone)]
pub struct LeaseClock {
    role: ClockRole,
    drift: Drift,
    last: ClockReadings,
    now: Time,
}

impl LeaseClock {
    /// Creates a clock that shows [`Time`] zero at these readings.
    pub fn new(role: ClockRole, drift: Drift, readings: ClockReadings) -> Self {
        Self {
            role,
            drift,
            last: readings,
            now: Time::default(),
        }
    }

    /// Returns the time at the last reading.
    pub fn now(&self) -> Time {
        self.now
    }

    /// Advances the clock to these readings. Returns the new time, and a [`ClockDisagreement`] if
    /// the two clocks moved apart.
    ///
    /// A suspended host causes a disagreement in a holder's clock.
    pub fn read(&mut self, readings: ClockReadings) -> (Time, Option<ClockDisagreement>) {
        let elapsed = |reading: fn(&ClockReadings) -> u64| {
            Duration::from_nanos(reading(&readings).saturating_sub(reading(&self.last)))
        };
        let raw = elapsed(|it| it.monotonic_raw);
        let other = match self.role {
            ClockRole::Holder => elapsed(|it| it.boottime),
            ClockRole::Region => elapsed(|it| it.monotonic),
        };
        let (fastest, slowest) = (raw.max(other), raw.min(other));
        self.now = self.now.after(if self.role == ClockRole::Holder {
            fastest
        } else {
            slowest
        });
        self.last = readings;
        let apart = fastest.saturating_sub(slowest) > self.drift.spread(fastest) + READING_JITTER;
        (
            self.now,
            apart.then_some(ClockDisagreement { fastest, slowest }),
        )
    }
}
