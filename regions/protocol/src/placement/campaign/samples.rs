//! Watches all shards that have the same name and the same holder by probing only one of them.
//!
//! One renewal extends all grants of a process (L7), so its shards expire together. Only one shard,
//! the *sample*, is therefore probed regularly to detect the expiry. The other shards are probed
//! when the sample's holder changes, when this node's region releases them, or when the session to
//! their holder closes, and otherwise only rarely. So the work of an idle node grows with the
//! number of nodes, and not with the number of shards.

use crate::id::{Epoch, ProcessId, ResourceId};
use crate::lease::Time;

use super::{Campaign, WatchedResource};

/// The lease terms between two probes of a shard that is not the sample.
const TERMS_PER_PROBE: u32 = 8;

impl Campaign {
    /// Records the holder that a quorum has named for a shard, or `None` if the holder is in doubt.
    /// If the shard was the sample of a different holder, that holder's other shards of the same
    /// name are probed at once.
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

    /// Returns the recorded holder of `shard`, provided that a quorum has named the same process as
    /// the holder of the sample after `since`.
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
