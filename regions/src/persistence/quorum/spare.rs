//! [`SpareRegions`]: finds the regions that a majority does not need at present.
//!
//! Each request with saves costs its region a sync. So the saves for a *spare* region wait until
//! [`DELAY_MAX`] after its last request, and share the next one. If a faster region stalls, its
//! answers grow old within that time, and no region is spare any more.

use std::collections::BTreeMap;
use std::time::Duration;

use quorate::host::Mutex;
use tokio::time::Instant;

use crate::id::RegionName;
use crate::lease::majority;

/// The longest time by which a save to a spare region is delayed.
pub(super) const DELAY_MAX: Duration = Duration::from_millis(10);

/// The last answer of each region to the saves of this node.
pub(super) struct SpareRegions {
    /// This region is never spare, because regional names save only there.
    own: RegionName,
    /// The time of each answer, and the time that the region took for it.
    answers: Mutex<BTreeMap<RegionName, (Instant, Duration)>>,
}

impl SpareRegions {
    pub(super) fn new(own: RegionName) -> Self {
        let answers = Mutex::default();
        Self { own, answers }
    }

    pub(super) fn note_answer(&self, region: &RegionName, sent: Instant, now: Instant) {
        let answer = (now, now - sent);
        self.answers.lock().insert(region.clone(), answer);
    }

    /// Returns whether a majority has just answered faster than `region`. `regions` is the number
    /// of regions that vote.
    pub(super) fn is_spare(&self, region: &RegionName, regions: usize, now: Instant) -> bool {
        let answers = self.answers.lock();
        let Some((_, slow)) = answers.get(region).filter(|_| *region != self.own) else {
            return false;
        };
        let faster = answers.iter().filter(|(name, (at, took))| {
            now - *at < DELAY_MAX && (**name == self.own || (took, *name) < (slow, region))
        });
        faster.count() >= majority(regions)
    }
}
