//! [`LogLayout`]: the places of the log's blocks in its file. Pure code.
//!
//! The file consists of *slots* of equal size. The blocks fill the slots in the order of a queue. A
//! purge moves the slots that it frees to the end of that queue, so a log of a steady size never
//! grows its file.

use std::collections::BTreeSet;
use std::ops::Range;

use serde::{Deserialize, Serialize};

use super::block::BLOCK_BYTES;

pub(super) const SLOT_BLOCKS: u64 = 64;
pub(super) const SLOT_BYTES: u64 = SLOT_BLOCKS * BLOCK_BYTES as u64;
/// The most slots that a growth adds in advance. Filling them delays one batch.
const GROWTH_SLOTS_MAX: usize = 8;
/// The most unused slots that a purge leaves in the queue: 64 MiB, the most that a purge frees.
const SPARE_SLOTS_MAX: usize = 256;

/// The value in `quorate.redb` that says where the log is.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(in crate::replica) struct LogLayout {
    /// The numbers of the blocks in use. Batches that are newer than the stored value follow them.
    pub(super) blocks: Range<u64>,
    /// The queue. Its first slot has the first block in use.
    slots: Vec<u32>,
}

impl LogLayout {
    /// Returns the position of a block in the file, if it has a slot.
    pub(super) fn offset(&self, block: u64) -> Option<u64> {
        let position = (block / SLOT_BLOCKS).checked_sub(self.blocks.start / SLOT_BLOCKS)?;
        let slot = self.slots.get(usize::try_from(position).ok()?)?;
        Some(u64::from(*slot) * SLOT_BYTES + block % SLOT_BLOCKS * BLOCK_BYTES as u64)
    }

    /// Returns the number of the first block that has no slot.
    pub(super) fn limit(&self) -> u64 {
        self.first_block_at(self.slots.len())
    }

    /// Returns the length that the file must have.
    pub(super) fn file_bytes(&self) -> u64 {
        let last = self.slots.iter().max();
        last.map_or(0, |it| (u64::from(*it) + 1) * SLOT_BYTES)
    }

    /// Returns the blocks in use that lie in a slot. The range may be empty.
    pub(super) fn blocks_in(&self, slot: u32) -> Range<u64> {
        let position = self.slots.iter().position(|it| *it == slot);
        let first = position.map_or(self.blocks.end, |it| self.first_block_at(it));
        first.max(self.blocks.start)..self.blocks.end.min(first + SLOT_BLOCKS)
    }

    /// Adds the slots that the blocks before `end` need, and some more.
    pub(super) fn grow(&mut self, end: u64) {
        let needed = end.saturating_sub(self.limit()).div_ceil(SLOT_BLOCKS) as usize;
        self.add_lowest_slots(needed.max(self.slots.len().min(GROWTH_SLOTS_MAX)));
    }

    /// Frees the blocks before `first`. The lowest unused slots come next, so that the end of a
    /// file that is too long becomes free.
    pub(super) fn begin_at(&mut self, first: u64) {
        let (count, skipped) = (self.slots.len(), self.blocks.start / SLOT_BLOCKS);
        self.slots
            .truncate((self.blocks.end.div_ceil(SLOT_BLOCKS) - skipped) as usize);
        self.slots.drain(..(first / SLOT_BLOCKS - skipped) as usize);
        self.blocks.start = first;
        self.add_lowest_slots((count - self.slots.len()).min(SPARE_SLOTS_MAX));
    }

    fn add_lowest_slots(&mut self, count: usize) {
        let taken: BTreeSet<u32> = self.slots.iter().copied().collect();
        let unused = (0..).filter(|it| !taken.contains(it));
        self.slots.extend(unused.take(count));
    }

    fn first_block_at(&self, position: usize) -> u64 {
        (self.blocks.start / SLOT_BLOCKS + position as u64) * SLOT_BLOCKS
    }
}
