//! How fast the regions answer at present, and how many attempts may therefore be under way.
//!
//! An attempt to win a lease must end within half a lease term, and renewals wait in the same
//! queues as attempts. On a slow machine, a thousand simultaneous attempts would all be too late.
//! So the *window*, the number of attempts that may be under way, grows when attempts are quick and
//! shrinks when they are slow, like the congestion window of TCP. Pure code.

use std::collections::BTreeMap;
use std::time::Duration;

use crate::id::RegionName;
use crate::lease::{Time, Timing, majority};

/// The initial and smallest window. Attempts share messages, so a smaller window would hardly
/// reduce the load.
pub(super) const ATTEMPTS_MIN: usize = 8;
/// The largest window.
const ATTEMPTS_MAX: usize = 1_024;

/// If the regions are far away but not overloaded, attempts may exceed the window, up to this
/// number. It is enough for all shards of two names.
const DISTANT_ATTEMPTS_MAX: usize = 128;

/// The measured round trips, and the window of attempts.
#[derive(Debug)]
pub(super) struct Pace {
    attempt_timeout: Duration,
    /// The mean and the shortest round trip to each region.
    round_trips: BTreeMap<RegionName, [Duration; 2]>,
    /// The mean round trip to a majority of the regions.
    round_trip: Duration,
    /// The shortest round trip to a majority of the regions. It is caused by distance and not by
    /// load, so fewer attempts would not shorten it.
    shortest: Duration,
    /// The number of attempts that are under way.
    attempts: usize,
    /// The number of attempts that may be under way.
    window: usize,
    halved_at: Time,
}

impl Pace {
    pub(super) fn new(timing: &Timing) -> Self {
        Self {
            attempt_timeout: timing.attempt_timeout(),
            shortest: Duration::ZERO,
            round_trips: BTreeMap::new(),
            round_trip: Duration::ZERO,
            attempts: 0,
            window: ATTEMPTS_MIN,
            halved_at: Time::default(),
        }
    }

    /// Records how long `region` took for an answer.
    pub(super) fn answered(&mut self, region: &RegionName, took: Duration) {
        let [mean, shortest] = self.round_trips.entry(region.clone()).or_insert([took; 2]);
        // Limit the weight of an outlier: one answer that waited for an election or for the end of
        // a network partition says little about the region's speed.
        let counted = took.min(4 * *mean + self.attempt_timeout / 16);
        (*mean, *shortest) = ((*mean + counted) / 2, took.min(*shortest));
        [self.round_trip, self.shortest] = [0, 1].map(|which| {
            let mut all: Vec<_> = self.round_trips.values().map(|it| it[which]).collect();
            all.sort_unstable();
            all[majority(all.len()) - 1]
        });
    }

    /// Returns the time in which a majority of the regions answers.
    pub(super) fn round_trip(&self) -> Duration {
        self.round_trip
    }

    /// Returns the time that a node needs to win a lease and announce it: three requests and one
    /// message.
    pub(super) fn attempt_time(&self) -> Duration {
        4 * self.round_trip
    }

    /// Returns the shortest measured round trip to a majority of the regions, which includes no
    /// time in queues.
    pub(super) fn shortest(&self) -> Duration {
        self.shortest
    }

    /// Returns how many more attempts may begin.
    pub(super) fn room(&self) -> usize {
        self.window
            .max(self.on_the_wire())
            .saturating_sub(self.attempts)
    }

    /// Returns how many attempts are allowed because the regions are far away, or zero if answers
    /// are being delayed by queues. Attempts to distant regions spend most of their time in the
    /// network, so running them in several small batches would only add round trips.
    fn on_the_wire(&self) -> usize {
        let is_calm = self.round_trip < (2 * self.shortest).min(self.attempt_timeout / 8);
        let attempts = 2 * self.shortest.as_millis() as usize;
        usize::from(is_calm) * attempts.min(DISTANT_ATTEMPTS_MAX)
    }

    pub(super) fn attempt_began(&mut self) {
        self.attempts += 1;
    }

    pub(super) fn begin_anew(&mut self) {
        self.window = ATTEMPTS_MIN;
    }

    /// Widens the window after a quick attempt, and halves it after a slow attempt. After an
    /// attempt that timed out, the window returns to its minimum.
    pub(super) fn attempt_ended(&mut self, now: Time, began: Time) {
        self.attempts = self.attempts.saturating_sub(1);
        let took = now.since(began);
        let queued = took.saturating_sub(3 * self.shortest);
        if took >= self.attempt_timeout {
            self.begin_anew();
        } else if queued < self.attempt_timeout / 4 {
            self.window = (self.window + 1).min(ATTEMPTS_MAX);
        } else if queued >= self.attempt_timeout / 2 && began >= self.halved_at {
            // An attempt that began before the last halving was slowed by the old, wider window, so
            // it does not halve the window again.
            self.window = (self.window / 2).max(ATTEMPTS_MIN);
            self.halved_at = now;
        }
    }
}
