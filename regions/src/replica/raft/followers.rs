//! The leader's knowledge of the other replicas' disks, and of the entries that they still need.

use std::collections::BTreeMap;
use std::sync::MutexGuard;
use std::time::{Duration, Instant};

use quorate::host::Mutex;
use serde::{Deserialize, Serialize};

use crate::id::RaftId;
use crate::replica::disk::Fullness;

/// How long the report of a disk counts.
const LOAD_AGE_MAX: Duration = Duration::from_secs(2);
/// How long the log is kept for a replica that makes no progress.
const PROGRESS_AGE_MAX: Duration = Duration::from_secs(15);

/// The state of a replica's disk. Since format 2, each answer to entries or a heartbeat has it.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub(in super::super) struct DiskLoad {
    pub(in super::super) fullness: Fullness,
    /// Whether records arrive faster than the replica writes them.
    pub(in super::super) is_behind: bool,
}

/// The latest news of each replica.
#[derive(Default)]
pub(in super::super) struct Followers {
    loads: Mutex<BTreeMap<RaftId, (Instant, DiskLoad)>>,
    progress: Mutex<BTreeMap<RaftId, (Instant, u64)>>,
}

impl Followers {
    pub(super) fn note_load(&self, id: RaftId, load: DiskLoad) {
        recent(&self.loads, LOAD_AGE_MAX).insert(id, (Instant::now(), load));
    }

    /// Notes that a replica has the entries up to `index`, or receives a snapshot with them. The
    /// log is not kept for a thin replica, whose snapshot is small.
    pub(super) fn note_progress(&self, id: RaftId, index: u64) {
        if !id.is_thin() {
            recent(&self.progress, PROGRESS_AGE_MAX).insert(id, (Instant::now(), index));
        }
    }

    /// Returns the index of the slowest replica that makes progress.
    pub(super) fn slowest(&self) -> Option<u64> {
        let progress = recent(&self.progress, PROGRESS_AGE_MAX);
        progress.values().map(|(_, index)| *index).min()
    }

    /// Returns the load of a region whose leader has the load `own`, and these other voters.
    ///
    /// Records stop growing for any voter, which would otherwise be lost. Saves are refused or held
    /// back only for the leader, and for voters without which there is no majority.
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

/// Locks the news, and drops those that are too old.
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
