//! Releases in progress. Each one is repeated until its region has answered (L8).

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use crate::id::{Ballot, Epoch, RaftGroupId, RegionName, ResourceId};

use super::super::message::Seq;
use super::super::time::Time;

/// All Releases that have not been answered.
#[derive(Debug, Default)]
pub(super) struct Releases {
    pending: BTreeMap<(RegionName, ResourceId), PendingRelease>,
    /// Released leases for which a quorum has not answered yet.
    quorums: BTreeMap<ResourceId, ReleaseQuorum>,
}

/// A Release to one region.
#[derive(Debug, Clone)]
pub(super) struct PendingRelease {
    pub(super) group: RaftGroupId,
    pub(super) epoch: Epoch,
    pub(super) highest_ballot: Ballot,
    /// Sequence number, the same for each repetition; `None` until the first sending.
    pub(super) seq: Option<Seq>,
    next_send: Time,
    interval: Duration,
}

#[derive(Debug)]
struct ReleaseQuorum {
    epoch: Epoch,
    quorum: usize,
    confirmed: BTreeSet<RegionName>,
}

impl Releases {
    /// Starts to count the answers for this epoch, so that [`Self::answered`] can report a quorum.
    pub(super) fn track(&mut self, resource: &ResourceId, epoch: Epoch, quorum: usize) {
        self.quorums.insert(
            resource.clone(),
            ReleaseQuorum {
                epoch,
                quorum,
                confirmed: BTreeSet::new(),
            },
        );
    }

    /// Adds a Release of `epoch` and lower ones in one region. It is due at `now`, and is then
    /// repeated after `interval`, which doubles each time.
    pub(super) fn add(
        &mut self,
        (now, interval): (Time, Duration),
        (region, group): (&RegionName, RaftGroupId),
        resource: &ResourceId,
        (epoch, highest_ballot): (Epoch, Ballot),
    ) {
        let key = (region.clone(), resource.clone());
        let fresh = PendingRelease {
            group,
            epoch,
            highest_ballot,
            seq: None,
            next_send: now,
            interval,
        };
        let pending = self.pending.entry(key).or_insert_with(|| fresh.clone());
        if pending.epoch < epoch || pending.highest_ballot < highest_ballot {
            *pending = PendingRelease {
                epoch: epoch.max(pending.epoch),
                highest_ballot: highest_ballot.max(pending.highest_ballot),
                ..fresh
            };
        }
    }

    /// Returns the Releases to send now. `take_seq` assigns a number to each new one.
    pub(super) fn due(
        &mut self,
        now: Time,
        interval_max: Duration,
        mut take_seq: impl FnMut() -> Seq,
    ) -> Vec<(RegionName, ResourceId, PendingRelease)> {
        let mut due = Vec::new();
        for ((region, resource), pending) in self
            .pending
            .iter_mut()
            .filter(|(_, it)| it.next_send <= now)
        {
            pending.seq.get_or_insert_with(&mut take_seq);
            pending.next_send = now.after(pending.interval);
            pending.interval = (pending.interval * 2).min(interval_max);
            due.push((region.clone(), resource.clone(), pending.clone()));
        }
        due
    }

    /// Handles the answer to a Release. Returns the lease if a quorum has now cleared it.
    pub(super) fn answered(
        &mut self,
        region: &RegionName,
        resource: &ResourceId,
        seq: Seq,
    ) -> Option<(ResourceId, Epoch)> {
        let key = (region.clone(), resource.clone());
        let pending = self
            .pending
            .get(&key)
            .filter(|pending| pending.seq == Some(seq))?;
        let epoch = pending.epoch;
        self.pending.remove(&key);
        self.confirm(key.0, resource, epoch)
    }

    /// Drops the Releases to each region for which `stays` returns false, as if that region had
    /// answered. Returns the leases that a quorum has now cleared.
    pub(super) fn retain(
        &mut self,
        stays: impl Fn(&RegionName) -> bool,
    ) -> Vec<(ResourceId, Epoch)> {
        let dropped = self.pending.extract_if(.., |(region, _), _| !stays(region));
        let dropped: Vec<_> = dropped.collect();
        let cleared = dropped.into_iter();
        let cleared = cleared.filter_map(|((region, of), it)| self.confirm(region, &of, it.epoch));
        cleared.collect()
    }

    fn confirm(
        &mut self,
        region: RegionName,
        resource: &ResourceId,
        epoch: Epoch,
    ) -> Option<(ResourceId, Epoch)> {
        let ending = self
            .quorums
            .get_mut(resource)
            .filter(|ending| ending.epoch <= epoch)?;
        ending.confirmed.insert(region);
        if ending.confirmed.len() < ending.quorum {
            return None;
        }
        self.quorums
            .remove(resource)
            .map(|ending| (resource.clone(), ending.epoch))
    }

    pub(super) fn next_deadline(&self) -> Option<Time> {
        self.pending.values().map(|pending| pending.next_send).min()
    }

    pub(super) fn is_empty(&self) -> bool {
        self.pending.is_empty()
    }
}
