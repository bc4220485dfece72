//! Reads the log at a start, and decides where it ends.
//!
//! The log ends before the first batch that is not whole. A crash can tear only the last batch, so
//! anything else that is missing is damage: a block that the stored layout counts, or a block
//! before a later batch.

use std::io;

use super::super::writer::invalid;
use super::block::{Block, PAYLOAD_BYTES};
use super::{DamagedBlock, LogFile, batch};

/// The findings of a replay.
pub(in super::super) struct Replay {
    /// The number of commits to `quorate.redb` and to the log together.
    pub(in super::super) commits: u64,
    /// The encoded id of the last entry that a batch knew to be committed.
    pub(in super::super) committed: Option<Vec<u8>>,
    /// The blocks after the end of the log that have parts of an incomplete batch.
    pub(in super::super) torn: Vec<u64>,
}

impl LogFile {
    /// Reads all batches. `commits` is the number of commits that `quorate.redb` knows of.
    pub(super) fn replay(&mut self, commits: u64) -> io::Result<Replay> {
        self.check_length()?;
        let mut replay = Replay {
            commits,
            committed: None,
            torn: Vec::new(),
        };
        let stored_end = self.layout.blocks.end;
        self.layout.blocks.end = self.layout.blocks.start;
        while let Some((bytes, blocks)) = self.next_batch()? {
            let (commit, records) =
                batch::decode(&bytes).ok_or_else(|| invalid("a batch cannot be decoded"))?;
            if self.layout.blocks.end >= stored_end {
                replay.commits += 1;
                if commit != replay.commits {
                    return Err(invalid("it is newer than quorate.redb"));
                }
            }
            if let Some(committed) = self.note_batch(records, blocks) {
                replay.committed = Some(bytes[committed].to_vec());
            }
        }
        let end = self.layout.blocks.end;
        if end < stored_end {
            return Err(DamagedBlock::missing(end));
        }
        for number in end..self.layout.limit() {
            match self.block(number) {
                // The log's end was readable, so an unreadable block beyond it is most likely
                // unused.
                Ok(Block::Absent) | Err(_) => {}
                Ok(Block::Intact { position, .. }) if u64::from(position) == number - end => {
                    replay.torn.push(number);
                }
                Ok(Block::Torn) => replay.torn.push(number),
                Ok(Block::Intact { .. } | Block::Damaged) => {
                    return Err(DamagedBlock::missing(end));
                }
            }
        }
        Ok(replay)
    }

    /// Returns the bytes of the batch after the known ones, and the number of its blocks.
    fn next_batch(&self) -> io::Result<Option<(Vec<u8>, u64)>> {
        let mut bytes = Vec::new();
        for (expected, number) in (0..).zip(self.layout.blocks.end..self.layout.limit()) {
            match self.block(number)? {
                Block::Intact { position, payload } if position == expected => {
                    bytes.extend_from_slice(&payload);
                    if payload.len() < PAYLOAD_BYTES {
                        return Ok(Some((bytes, u64::from(position) + 1)));
                    }
                }
                Block::Absent | Block::Torn => break,
                Block::Intact { .. } | Block::Damaged => return Err(DamagedBlock::missing(number)),
            }
        }
        Ok(None)
    }
}
