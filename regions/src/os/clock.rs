//! Reads the clocks of this host for leases, as L16 requires. No
//! other code of this crate reads them for that purpose.
//!
//! [`LeaseClock`] combines the readings of several clocks into one time. A node has one
//! [`HostClock`] for the leases that it holds, and another for its replica of the region.
//! [`ValidityCell`] says until when an actor may act. None of them uses a wall clock.

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::time::Duration;

use quorate::host::Mutex;
#[cfg(feature = "test-util")]
use quorate::host::world::SimulatedHost;
use rustix::time::{ClockId, clock_gettime};

use super::platform;
use crate::lease::{ClockReadings, ClockRole, Drift, LeaseClock, Time};

/// A lease clock of this process, shared by its threads.
#[derive(Debug, Clone)]
pub(crate) struct HostClock {
    clock: Arc<Mutex<LeaseClock>>,
    role: ClockRole,
    machine: MachineClocks,
}

impl HostClock {
    /// Starts a clock for `role`.
    pub(crate) fn start(role: ClockRole, drift: Drift) -> Self {
        let machine = MachineClocks::default();
        let clock = LeaseClock::new(role, drift, readings(machine));
        Self {
            clock: Arc::new(Mutex::new(clock)),
            role,
            machine,
        }
    }

    /// Returns the time since the clock was started.
    pub(crate) fn now(&self) -> Time {
        self.read().0
    }

    /// Returns the time since the clock was started, and the readings behind it. Logs a warning
    /// when the clocks of this host disagree.
    pub(crate) fn read(&self) -> (Time, ClockReadings) {
        // A panic under the lock is harmless: the next reading brings the clock up to date.
        let mut clock = self.clock.lock();
        let readings = readings(self.machine);
        let (now, disagreement) = clock.read(readings);
        drop(clock);
        if let Some(apart) = disagreement {
            let (role, fastest, slowest) = (self.role, apart.fastest, apart.slowest);
            tracing::warn!(
                ?role,
                ?fastest,
                ?slowest,
                "the clocks of this host differ by more than timings.clock_drift_ppm allows, or the host was suspended"
            );
        }
        (now, readings)
    }
}

/// The clocks of the machine on which this value was created. In a simulation, each machine's
/// clocks run at their own rate. The value remembers its machine, because the test's code may check
/// a lease of any machine.
#[derive(Debug, Clone, Copy)]
struct MachineClocks {
    #[cfg(feature = "test-util")]
    simulated: Option<SimulatedHost>,
}

impl MachineClocks {
    #[cfg_attr(not(feature = "test-util"), allow(clippy::unused_self))]
    fn read(self, real: impl FnOnce() -> u64) -> u64 {
        #[cfg(feature = "test-util")]
        if let Some(host) = self.simulated {
            return host.clock().as_nanos() as u64;
        }
        real()
    }
}

#[cfg_attr(not(feature = "test-util"), allow(clippy::derivable_impls))]
impl Default for MachineClocks {
    fn default() -> Self {
        Self {
            #[cfg(feature = "test-util")]
            simulated: SimulatedHost::current(),
        }
    }
}

/// The most nanoseconds that reading all clocks once may take. If it takes longer, the thread was
/// paused between two readings, and the clocks would seem to disagree.
const READINGS_APART_MAX: u64 = 100_000;
/// The most attempts to read all clocks within `READINGS_APART_MAX`.
const READINGS_TRIES: usize = 5;

fn readings(machine: MachineClocks) -> ClockReadings {
    let read = || {
        let readings = ClockReadings {
            boottime: machine.read(platform::boottime),
            monotonic: machine.read(platform::monotonic),
            monotonic_raw: machine.read(platform::monotonic_raw),
        };
        let apart = machine
            .read(platform::boottime)
            .saturating_sub(readings.boottime);
        (apart, readings)
    };
    let mut best = read();
    for _ in 1..READINGS_TRIES {
        if best.0 <= READINGS_APART_MAX {
            break;
        }
        let next = read();
        if next.0 < best.0 {
            best = next;
        }
    }
    best.1
}

pub(super) fn nanos(clock: ClockId) -> u64 {
    let now = clock_gettime(clock);
    // These clocks start at zero and never show a negative time.
    u64::try_from(now.tv_sec).unwrap_or(0) * 1_000_000_000 + u64::try_from(now.tv_nsec).unwrap_or(0)
}

/// The instant until which the actor of one epoch may act. The thread of the singleton manager
/// writes it. The framework reads it before the actor handles a message, and before the actor acts
/// on the outside world.
///
/// The end is stored for two clocks, `CLOCK_BOOTTIME` and `CLOCK_MONOTONIC_RAW`. In the second half
/// of the time that `set_end` has allowed, the cell is valid only while *both* clocks are before
/// their ends. After [`end`](Self::end) the cell never becomes valid again, and no other epoch uses
/// the cell (L13).
#[derive(Debug, Default)]
pub(crate) struct ValidityCell {
    boottime: AtomicU64,
    raw: AtomicU64,
    /// The instant, by `CLOCK_BOOTTIME`, at which half of the allowed time has passed. Until then
    /// it is enough to read that clock, because NTP cannot slow it to half the rate of the raw
    /// clock.
    halfway: AtomicU64,
    ended: AtomicBool,
    machine: MachineClocks,
}

impl ValidityCell {
    /// Sets the end to `remaining` after the instant of the readings `at`. The end is not measured
    /// from this call, because the thread may have been paused since it read the clocks.
    pub(crate) fn set_end(&self, at: ClockReadings, remaining: Duration) {
        let remaining = u64::try_from(remaining.as_nanos()).unwrap_or(u64::MAX);
        // Only one thread writes. Between these stores, a reader may see a mix of old and new
        // values. That is safe, because no mix keeps the cell valid beyond the later of the old and
        // the new end.
        self.halfway
            .store(at.boottime.saturating_add(remaining / 2), Ordering::Release);
        self.boottime
            .store(at.boottime.saturating_add(remaining), Ordering::Release);
        self.raw.store(
            at.monotonic_raw.saturating_add(remaining),
            Ordering::Release,
        );
    }

    /// Ends the epoch for good.
    pub(crate) fn end(&self) {
        self.ended.store(true, Ordering::Release);
    }

    /// Returns whether [`end`](Self::end) was called.
    pub(crate) fn was_ended(&self) -> bool {
        self.ended.load(Ordering::Acquire)
    }

    /// Returns whether the actor of this epoch may act now.
    pub(crate) fn is_valid(&self) -> bool {
        if self.was_ended() {
            return false;
        }
        let now = self.machine.read(platform::boottime);
        now < self.halfway.load(Ordering::Acquire)
            || (now < self.boottime.load(Ordering::Acquire)
                && self.machine.read(platform::monotonic_raw) < self.raw.load(Ordering::Acquire))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn readings() -> ClockReadings {
        super::readings(MachineClocks::default())
    }

    #[test]
    fn an_ended_cell_never_becomes_valid_again() {
        let cell = ValidityCell::default();
        assert!(!cell.is_valid());
        cell.set_end(readings(), Duration::from_mins(1));
        assert!(cell.is_valid());
        cell.end();
        cell.set_end(readings(), Duration::from_mins(10));
        assert!(!cell.is_valid());
    }

    #[test]
    fn a_pause_between_reading_the_clock_and_setting_the_end_extends_nothing() {
        let cell = ValidityCell::default();
        let before = readings();
        let minute = 60_000_000_000;
        let long_ago = ClockReadings {
            boottime: before.boottime.saturating_sub(minute),
            monotonic_raw: before.monotonic_raw.saturating_sub(minute),
            ..before
        };
        cell.set_end(long_ago, Duration::from_secs(4));
        assert!(!cell.is_valid());
        let one_clock_stood_still = ClockReadings {
            monotonic_raw: before.monotonic_raw,
            ..long_ago
        };
        cell.set_end(one_clock_stood_still, Duration::from_secs(4));
        assert!(!cell.is_valid(), "the clock that counted the pause decides");
    }

    #[test]
    fn in_the_second_half_the_raw_clock_ends_a_lease_whose_boot_clock_is_slow() {
        let (cell, now) = (ValidityCell::default(), readings());
        let term = Duration::from_nanos(now.boottime.min(now.monotonic_raw));
        let ago = |nanos: u64, time: Duration| nanos - u64::try_from(time.as_nanos()).unwrap();
        for (raw_elapsed, is_valid) in [(term / 2, true), (term, false)] {
            let at = ClockReadings {
                boottime: ago(now.boottime, term / 2),
                monotonic_raw: ago(now.monotonic_raw, raw_elapsed),
                ..now
            };
            cell.set_end(at, term);
            assert_eq!(cell.is_valid(), is_valid);
        }
    }

    #[test]
    fn the_clock_advances() {
        let clock = HostClock::start(ClockRole::Holder, Drift::DEFAULT);
        let first = clock.now();
        while clock.now() <= first {}
    }
}
