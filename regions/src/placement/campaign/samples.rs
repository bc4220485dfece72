//! Watches all shards of one name and one holder by a sample.
//!
//! One renewal extends all grants of a process (L7), so its shards expire together. Only one of
//! them, the sample, is probed for that. The others are probed when the sample changes, when the
//! own region releases them, when the session to their holder closes, and else seldom. So the work
//! of an idle node follows the number of nodes, not that of the shards.

use crate::id::{Epoch, ProcessId, ResourceId};
use crate::lease::Time;

use super::{Campaign, WatchedResource};

/// The lease terms between two probes of a shard that is not the sample.
const TERMS_PER_PROBE: u32 = 8;

impl Campaign {
    /// Records that a shard has this steady holder, or none.
    pub(super) fn settle(
        &mut self,
        now: Time,
        resource: &ResourceId,
        holder: Option<(ProcessId, Epoch)>,
    ) {
        let Some(watched) = self.watched.get_mut(resource) else {
            return;
        };
        let Some(name) = watched.shard_of.clone() else {
            return;
        };
        let before = std::mem::replace(&mut watched.settled, holder);
        let [before, holder] = [before, holder].map(|it| it.map(|(process, _)| process));
        if let Some(process) = holder {
            let sample = self.samples.entry((process, name.clone()));
            if sample.or_insert_with(|| resource.clone()) != resource {
                watched.probe_after(now, TERMS_PER_PROBE * self.timing.term);
            }
        }
        let Some(before) = before.filter(|it| Some(*it) != holder) else {
            return;
        };
        let key = (before, name);
        if self.samples.get(&key) != Some(resource) {
            return;
        }
        self.samples.remove(&key);
        for other in self.watched.values_mut() {
            if other.settled.is_some_and(|(process, _)| process == before)
                && other.shard_of.as_ref() == Some(&key.1)
            {
                (other.joins_at, other.probe_at, other.probed_at) = (now, now, None);
            }
        }
    }

    /// Returns the holder of a settled shard, if a quorum has named it for the sample after
    /// `since`.
    pub(super) fn sampled_holder(
        &self,
        shard: &WatchedResource,
        since: Time,
        quorum: usize,
    ) -> Option<(ProcessId, Epoch)> {
        let (process, epoch) = shard.settled?;
        let sample = self.samples.get(&(process, shard.shard_of.clone()?))?;
        let (named, _) = self.watched.get(sample)?.holder(since, quorum)?;
        (named == process).then_some((process, epoch))
    }
}
