//! Random numbers from a seed, and deliberately wrong clocks.

use std::time::Duration;

use quorate_protocol::lease::Time;

/// The SplitMix64 generator. A seed always gives the same numbers.
#[derive(Debug, Clone)]
pub(crate) struct Dice(u64);

impl Dice {
    pub(crate) fn new(seed: u64) -> Self {
        Self(seed.wrapping_mul(0x9e37_79b9_7f4a_7c15) ^ 0x5eed)
    }

    pub(crate) fn any(&mut self) -> u64 {
        self.0 = self.0.wrapping_add(0x9e37_79b9_7f4a_7c15);
        let mut z = self.0;
        z = (z ^ (z >> 30)).wrapping_mul(0xbf58_476d_1ce4_e5b9);
        z = (z ^ (z >> 27)).wrapping_mul(0x94d0_49bb_1331_11eb);
        z ^ (z >> 31)
    }

    /// Returns a number in `from..to`.
    pub(crate) fn within(&mut self, from: u64, to: u64) -> u64 {
        from + self.any() % (to - from)
    }

    pub(crate) fn below(&mut self, to: usize) -> usize {
        self.within(0, to as u64) as usize
    }

    pub(crate) fn percent(&mut self, chance: u64) -> bool {
        self.any() % 100 < chance
    }
}

/// A host's clock. It starts at any value and runs at its own rate.
#[derive(Debug, Clone, Copy)]
pub(crate) struct HostClock {
    pub(crate) offset: u64,
    /// Nanoseconds that the clock counts in a million true ones.
    pub(crate) per_million: u64,
}

impl HostClock {
    /// Returns the clock's time at a true time.
    pub(crate) fn shows(&self, at: u64) -> Time {
        let counted = u128::from(at) * u128::from(self.per_million) / 1_000_000;
        Time(self.offset + counted as u64)
    }

    /// Returns the first true time at which the clock shows `time`.
    pub(crate) fn when(&self, time: Time) -> u64 {
        let counted = u128::from(time.0.saturating_sub(self.offset)) * 1_000_000;
        counted.div_ceil(u128::from(self.per_million)) as u64
    }

    /// Returns the true time at which the clock has counted `span` since `at`.
    pub(crate) fn later(&self, at: u64, span: Duration) -> u64 {
        self.when(self.shows(at).after(span)).max(at)
    }
}
