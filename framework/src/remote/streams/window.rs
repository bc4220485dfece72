//! [`Window`]: the bytes that may be on their way to a reader, or wait for it. Pure code.
//!
//! A window grows only when it has kept a hungry reader waiting. So most streams stay small, and
//! one that needs to can fill a long link.

/// The credit with which each stream begins.
pub(super) const FIRST_BYTES: usize = 64 << 10;
pub(super) const BYTES_MAX: usize = 4 << 20;

/// The most bytes by which all windows of one session have grown.
const SESSION_GROWTH_MAX: usize = 128 << 20;

/// The number of pulls that give the credit of a whole window.
const PULLS: usize = 16;

pub(super) struct Window {
    size: usize,
    /// The credit that is taken and not given again. The last item may exceed the size.
    used: usize,
    /// The part of `used` that the reader has taken.
    read: usize,
}

impl Window {
    pub(super) fn new() -> Self {
        Self {
            size: FIRST_BYTES,
            used: 0,
            read: 0,
        }
    }

    pub(super) fn growth(&self) -> usize {
        self.size - FIRST_BYTES
    }

    /// Counts a batch that has arrived. Returns false if its sender had no credit.
    pub(super) fn handle_arrival(&mut self, cost: usize) -> bool {
        let had_credit = self.used < self.size;
        self.used += cost;
        had_credit
    }

    /// Counts a batch that the reader begins. Returns the credit for a pull, if one is due.
    pub(super) fn handle_read(
        &mut self,
        cost: usize,
        was_limited: bool,
        session_growth: &mut usize,
    ) -> Option<usize> {
        self.read += cost;
        let mut growth = 0;
        if was_limited && self.read == self.used {
            // A share of the rest, so that later streams can grow too.
            let share = (SESSION_GROWTH_MAX - *session_growth) / 16;
            growth = share.min(7 * self.size).min(BYTES_MAX - self.size);
            self.size += growth;
            *session_growth += growth;
        }
        (growth > 0 || self.read >= self.size / PULLS).then(|| {
            self.used -= self.read;
            std::mem::take(&mut self.read) + growth
        })
    }
}
