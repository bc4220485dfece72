//! The leader's knowledge of the other replicas' disks, and of the entries that they still need.

use std::cmp::Reverse;
use std::collections::BTreeMap;
use std::sync::MutexGuard;
use std::time::{Duration, Instant};

use quorate::host::Mutex;
use serde::{Deserialize, Serialize};

use crate::id::RaftId;
use crate::replica::disk::Fullness;

/// The time after which a replica's report about its disk is ignored.
const LOAD_AGE_MAX: Duration = Duration::from_secs(2);
/// How long the leader keeps the log entries that a replica still needs, after that replica has
/// last made progress.
const PROGRESS_AGE_MAX: Duration = Duration::from_secs(15);

/// The state of a replica's disk. Since format 2, each answer to entries or a heartbeat has it.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub(in super::super) struct DiskLoad {
    pub(in super::super) fullness: Fullness,
    /// Whether records arrive faster than the replica writes them.
    pub(in super::super) is_behind: bool,
}

/// The latest disk load and log progress of each other replica, with the time of each report.
#[derive(Default)]
pub(in super::super) struct Followers {
    loads: Mutex<BTreeMap<RaftId, (Instant, DiskLoad)>>,
    progress: Mutex<BTreeMap<RaftId, (Instant, u64)>>,
}

impl Followers {
    pub(super) fn note_load(&self, id: RaftId, load: DiskLoad) {
        recent(&self.loads, LOAD_AGE_MAX).insert(id, (Instant::now(), load));
    }

    /// Notes that a replica has the entries up to `index`, or is receiving a snapshot that includes
    /// them. A thin replica is left out: it has no records, so its snapshot is small, and the log
    /// need not be kept for it.
    pub(super) fn note_progress(&self, id: RaftId, index: u64) {
        if !id.is_thin() {
            recent(&self.progress, PROGRESS_AGE_MAX).insert(id, (Instant::now(), index));
        }
    }

    /// Returns whether `one` has more entries than `other`, or had the same ones first.
    pub(super) fn is_ahead(&self, one: RaftId, other: RaftId) -> bool {
        let progress = self.progress.lock();
        let rank = |id| {
            progress
                .get(&id)
                .map(|(at, index)| (*index, Reverse(*at), id))
        };
        rank(one) > rank(other)
    }

    /// Returns the log index of the slowest replica among those that have made progress lately.
    pub(super) fn slowest(&self) -> Option<u64> {
        let progress = recent(&self.progress, PROGRESS_AGE_MAX);
        progress.values().map(|(_, index)| *index).min()
    }

    /// Returns the disk load of the region. `own` is the leader's load, and `others` are the other
    /// voters.
    ///
    /// If any voter is short of room, the records stop growing (`Low`), because the region would
    /// otherwise lose that voter. Saves are refused (`Full`) or delayed (`is_behind`) only if the
    /// leader has that problem, or if too few healthy voters remain for a majority.
    pub(in super::super) fn region_load(&self, own: DiskLoad, others: &[RaftId]) -> DiskLoad {
        let loads = recent(&self.loads, LOAD_AGE_MAX);
        let loads = || others.iter().filter_map(|id| Some(loads.get(id)?.1));
        let hits_majority = |suffers: fn(DiskLoad) -> bool| {
            let well = loads().filter(|load| !suffers(*load)).count();
            suffers(own) || (loads().any(suffers) && well < others.len().div_ceil(2))
        };
        let fullest = loads().map(|it| it.fullness).fold(own.fullness, Ord::max);
        DiskLoad {
            fullness: if hits_majority(|it| it.fullness == Fullness::Full) {
                Fullness::Full
            } else {
                fullest.min(Fullness::Low)
            },
            is_behind: hits_majority(|it| it.is_behind),
        }
    }
}

/// Locks the reports, and drops those that are older than `age_max`.
fn recent<T>(
    news: &Mutex<BTreeMap<RaftId, (Instant, T)>>,
    age_max: Duration,
) -> MutexGuard<'_, BTreeMap<RaftId, (Instant, T)>> {
    let mut news = news.lock();
    news.retain(|_, (at, _)| at.elapsed() < age_max);
    news
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn one_bad_disk_of_three_stops_growth_but_no_saves() {
        let load = |fullness, is_behind| DiskLoad {
            fullness,
            is_behind,
        };
        let (good, bad) = (load(Fullness::Ample, false), load(Fullness::Full, true));
        let followers = Followers::default();
        let region = |own| followers.region_load(own, &[RaftId(2), RaftId(3)]);
        followers.note_load(RaftId(4), bad);
        assert_eq!(region(good), good, "a learner does not count");
        assert_eq!(region(bad), bad);
        followers.note_load(RaftId(2), bad);
        assert_eq!(region(good), bad, "the third voter is silent");
        followers.note_load(RaftId(3), good);
        assert_eq!(region(good), load(Fullness::Low, false));
    }
}
