//! Drops the tombstones of deleted keys (K11, K17).
//!
//! A *tombstone* is the row of a deleted key. A *sweep* raises the *floor* of a bucket, and drops
//! the tombstones up to it. The floor is a *label*, the epoch and the version that order saves.
//! Every key without a row counts as deleted by a save with that label.
//!
//! Raising the floor is thus like saving a tombstone for each key without a row. That is correct
//! only in a *source*, a region that is up to date in the bucket, and only below the saves that the
//! source may still lack. So a floor stays below the oldest page of saves that is under way. A save
//! of a single key replaces the key's earlier saves, which the source may then lack too. So a
//! bucket is not swept while such a save is under way, and keeps its tombstones for as long as one
//! of its keys is saved continuously.

use std::collections::BTreeMap;

use crate::lease::Time;
use crate::mutations::Mutation;
use crate::records::message::{SWEPT_MAX, ShardOp};
use crate::records::record::{BucketSet, bucket_of};

use super::ShardHolder;
use super::budget::RepairPermit;

/// The round number in the tag of each sweep. No real round has this number.
pub(super) const SWEEP_ROUND: u64 = 0;
/// The most sweeps that a holder with a permit sends to a region at once.
const SWEEPS_MAX: usize = 8;

/// The numbers of tombstones in the buckets that have any.
pub(super) type TombstoneCounts = BTreeMap<u8, u64>;

/// The tombstones of a shard, and the sweeps that are under way.
#[derive(Debug, Default)]
pub(super) struct Sweeps {
    /// An upper bound for the tombstones that may be swept now, because they are older than every
    /// page that is being saved.
    pub(super) tombstones: TombstoneCounts,
    /// No floor rises until the pages up to this version have ended.
    pinned_until: u64,
    /// The time at which the holder stops waiting for the answers to its last sweeps.
    deadline: Time,
    /// Lets the next sweeps follow as soon as the last ones are answered.
    permit: Option<RepairPermit>,
}

impl ShardHolder {
    /// Counts the tombstones of a save. While an earlier page is under way, they are counted with
    /// that page, so that they are swept only after it has ended.
    pub(super) fn count_tombstones(&mut self, version: u64, counts: TombstoneCounts) {
        let earlier = self.pages.all.range_mut(..version).next_back();
        let sums = earlier.map_or(&mut self.sweeps.tombstones, |(_, it)| &mut it.tombstones);
        for (bucket, count) in counts {
            let sum = sums.entry(bucket).or_default();
            *sum = sum.saturating_add(count);
        }
    }

    /// Keeps all floors from rising until the pages that are now under way have ended. A source may
    /// lack even the earlier records of their keys, which a floor would then delete.
    pub(super) fn pin_floors(&mut self) {
        if !Mutation::SweepsNewSources.is_planted() {
            self.sweeps.pinned_until = self.last_version;
        }
    }

    pub(super) fn sweep(&mut self, now: Time) {
        // Wait for the last sweeps. If sweeps overtook each other, they would drop different
        // tombstones from those that were counted for them.
        if self.expects_sweeps() && now < self.sweeps.deadline {
            return self.tick_soon(now);
        }
        self.sweeps.permit = None;
        for region in &mut self.regions {
            region.sweeps = 0;
        }
        let has_source = |bucket| self.regions.iter().any(|it| it.sources.has(bucket));
        let mut wanted =
            BucketSet::of(|it| self.sweeps.tombstones.contains_key(&it) && has_source(it));
        // Do not sweep during a comparison's scan. The scan would see a sweep that only some
        // regions have applied as a difference, and would save the tombstones again.
        if wanted.is_empty() || self.comparison.is_scanning() {
            return;
        }
        self.tick_soon(now);
        let passes_pages = Mutation::SweepsPastPages.is_planted();
        let version = match self.pages.oldest().filter(|_| !passes_pages) {
            Some(oldest) if oldest <= self.sweeps.pinned_until => return,
            Some(oldest) => oldest,
            None => self.next_version(),
        };
        if !Mutation::SweepsDuringSaves.is_planted() {
            for (key, _) in self.written_keys(|_| true) {
                wanted.remove(bucket_of(key));
            }
        }
        self.sweeps.deadline = now.after(self.timing.term);
        self.send_sweep(&mut wanted, version);
        if !wanted.is_empty()
            && let Some(permit) = self.budget.take()
        {
            self.sweeps.permit = Some(permit);
            (1..SWEEPS_MAX).for_each(|_| self.send_sweep(&mut wanted, version));
        }
    }

    /// Handles the end of a sweep. If the region has not confirmed it, a comparison counts the
    /// tombstones again. Tombstones contain the text of deleted keys, which must not stay on disk
    /// until some later delete causes the next sweep.
    pub(super) fn end_sweep(&mut self, now: Time, index: usize, is_done: bool) {
        let region = &mut self.regions[index];
        region.sweeps = region.sweeps.saturating_sub(1);
        if !is_done {
            region.lost_sweep = Some(self.last_round);
            self.tick_soon(now);
        } else if self.sweeps.permit.is_some() && !self.expects_sweeps() {
            self.sweep(now);
        }
    }

    fn expects_sweeps(&self) -> bool {
        self.regions
            .iter()
            .any(|it| it.sweeps > 0 && it.lost_sweep.is_none())
    }

    /// Takes as many buckets from `wanted` as one sweep can empty, and sweeps their sources.
    fn send_sweep(&mut self, wanted: &mut BucketSet, version: u64) {
        let (mut taken, mut room) = (BucketSet::default(), SWEPT_MAX as u64);
        self.sweeps.tombstones.retain(|bucket, count| {
            if room > 0 && wanted.has(*bucket) {
                let swept = room.min(*count);
                (room, *count) = (room - swept, *count - swept);
                taken.insert(*bucket);
            }
            *count > 0
        });
        *wanted = wanted.without(taken);
        for index in 0..self.regions.len() {
            let region = &self.regions[index];
            let is_source = |it| region.sources.has(it) || Mutation::SweepsAll.is_planted();
            let buckets = BucketSet::of(|it| taken.has(it) && is_source(it));
            if let Some(position) = region.answered.filter(|_| !buckets.is_empty()) {
                let op = self.write_op(ShardOp::Sweep {
                    buckets,
                    version,
                    generation: position.generation,
                });
                self.regions[index].sweeps += 1;
                self.send(index, SWEEP_ROUND, op);
            }
        }
    }
}
