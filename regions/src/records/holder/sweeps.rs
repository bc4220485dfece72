//! Drops the tombstones of deleted keys (K11).
//!
//! Raising the floor of a bucket saves a tombstone for each key without a row. That is right only
//! in a source, and while no save of the bucket is under way. So a bucket keeps its tombstones for
//! as long as one of its keys is saved without a pause.

use crate::lease::{Mutation, Time};
use crate::records::message::{SWEPT_MAX, ShardOp};
use crate::records::record::{BUCKETS, BucketSet, bucket_of};

use super::ShardHolder;

/// The round in the tag of each sweep. No other round has this number.
pub(super) const SWEEP_ROUND: u64 = 0;

impl ShardHolder {
    pub(super) fn sweep(&mut self, now: Time) {
        let has_source = |bucket| self.regions.iter().any(|it| it.sources.has(bucket));
        let mut wanted = BucketSet::of(|it| self.tombstones[usize::from(it)] > 0 && has_source(it));
        // A scan would take a sweep that is under way for a difference, and save tombstones again.
        if wanted == BucketSet::default() || self.comparison.is_scanning() {
            return;
        }
        self.tick_soon(now);
        if !self.mutations.has(Mutation::SweepsDuringSaves) {
            for (key, _) in self.keys.iter().filter(|(_, it)| it.is_written()) {
                wanted.remove(bucket_of(key));
            }
        }
        let mut room = SWEPT_MAX as u64;
        for (bucket, count) in (0..BUCKETS).zip(&mut self.tombstones) {
            if room == 0 {
                wanted.remove(bucket);
            } else if wanted.has(bucket) {
                let swept = room.min(*count);
                (room, *count) = (room - swept, *count - swept);
            }
        }
        let version = self.next_version();
        for index in 0..self.regions.len() {
            let region = &self.regions[index];
            let is_source = |it| region.sources.has(it) || self.mutations.has(Mutation::SweepsAll);
            let buckets = BucketSet::of(|it| wanted.has(it) && is_source(it));
            if let Some(position) = region.answered.filter(|_| buckets != BucketSet::default()) {
                let op = self.write_op(ShardOp::Sweep {
                    buckets,
                    version,
                    generation: position.generation,
                });
                self.send(index, SWEEP_ROUND, op);
            }
        }
    }

    /// Lets a comparison count the tombstones of a region again. They have the text of their keys,
    /// which must not stay until the next delete.
    pub(super) fn note_lost_sweep(&mut self, now: Time, region: usize) {
        (0..BUCKETS).for_each(|bucket| self.note_missed_save(now, region, bucket));
    }
}
