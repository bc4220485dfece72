//! The scrub and the erasure of the log. Both take one slot at a time, so that a batch waits for at
//! most one slot.

use std::io;
use std::ops::Range;

use super::super::writer::invalid;
use super::LogFile;
use super::block::BLOCK_BYTES;
use super::layout::SLOT_BYTES;
use crate::mutations::Mutation;

/// The result of a step.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(in crate::replica) enum Upkeep {
    /// The step has used the disk.
    Worked,
    /// The slot had nothing for this step.
    Skipped,
    /// The file has no such slot.
    Ended,
}

impl LogFile {
    /// Returns the bytes of a slot in the file.
    pub(in super::super) fn slot_bytes(slot: u32) -> Range<u64> {
        u64::from(slot) * SLOT_BYTES..(u64::from(slot) + 1) * SLOT_BYTES
    }

    /// Checks the blocks in use that lie in a slot.
    pub(in super::super) fn scrub(&self, slot: u32) -> io::Result<Upkeep> {
        if Self::slot_bytes(slot).start >= self.layout.file_bytes() {
            return self.check_length().map(|()| Upkeep::Ended);
        }
        let blocks = self.layout.blocks_in(slot);
        if blocks.is_empty() {
            return Ok(Upkeep::Skipped);
        }
        for number in blocks {
            self.payload(number)?;
        }
        Ok(Upkeep::Worked)
    }

    /// Overwrites the pages of a slot that are not in use, unless they have only zeros.
    pub(in super::super) fn erase(&self, slot: u32) -> io::Result<Upkeep> {
        let bytes = Self::slot_bytes(slot);
        if bytes.start >= self.layout.file_bytes() {
            return Ok(Upkeep::Ended);
        }
        let used = self
            .layout
            .blocks_in(slot)
            .filter_map(|it| self.layout.offset(it));
        let (used, mut upkeep): (Vec<_>, _) = (used.collect(), Upkeep::Skipped);
        for offset in bytes.step_by(BLOCK_BYTES).filter(|it| !used.contains(it)) {
            let mut page = [0; BLOCK_BYTES];
            let is_blank = self.storage.read(offset, &mut page).is_ok() && page == [0; BLOCK_BYTES];
            if !is_blank && !Mutation::KeepsFreedBlocks.is_planted() {
                self.storage.write(offset, &[0; BLOCK_BYTES])?;
                upkeep = Upkeep::Worked;
            }
        }
        if upkeep == Upkeep::Worked {
            self.storage.sync_data()?;
        }
        Ok(upkeep)
    }

    /// Overwrites the blocks of a torn batch. The next batch gets the same numbers, and if it is
    /// torn too, the sectors of both could pass for one batch.
    ///
    /// The sync also covers a whole batch whose process was killed before its own sync.
    pub(in super::super) fn clear_torn(&self, torn: &[u64]) -> io::Result<()> {
        for number in torn {
            self.storage
                .write(self.offset(*number)?, &[0; BLOCK_BYTES])?;
        }
        Ok(self.storage.sync_data()?)
    }

    pub(super) fn check_length(&self) -> io::Result<()> {
        if self.storage.len()? < self.layout.file_bytes() {
            return Err(invalid("it has lost its end"));
        }
        Ok(())
    }
}
