//! A *block* of the log: one page of the file, with a part of one batch.
//!
//! ```text
//! sector   tag (4 bytes) | checksum (4) | 504 bytes of the block's contents
//! contents position in the batch (4) | size of the payload (2) | payload
//! ```
//!
//! The tag comes from the block's number, which is never used for another place in the log. So the
//! stale bytes of a reused file never count. Sectors beyond the payload have only zeros.
//!
//! A disk writes a sector as a whole or not at all. After a loss of power, each sector is therefore
//! intact or stale. A sector of this block with a wrong bit is neither, and so is known as damaged.

use crate::formation::DiskId;
use crate::mutations::Mutation;

pub(super) const BLOCK_BYTES: usize = 4_096;
/// The payload of each block of a batch but the last, which has less.
pub(super) const PAYLOAD_BYTES: usize = SECTORS * SECTOR_CONTENT_BYTES - HEADER_BYTES;

const SECTOR_BYTES: usize = 512;
const SECTORS: usize = BLOCK_BYTES / SECTOR_BYTES;
const SECTOR_CONTENT_BYTES: usize = SECTOR_BYTES - 8;
const HEADER_BYTES: usize = 6;
/// The most wrong bits with which a tag is still recognised, if the sector's checksum is right.
/// Without this limit, one of 2^32 stale sectors would count as damaged by its checksum alone.
const WRONG_TAG_BITS_MAX: u32 = 2;

/// Identifies a block among those of all logs.
#[derive(Clone, Copy)]
pub(super) struct BlockId {
    pub(super) disk: DiskId,
    pub(super) number: u64,
}

/// The result of reading a block.
#[derive(Debug, PartialEq, Eq)]
pub(super) enum Block {
    /// The block is whole, and follows `position` other blocks of its batch.
    Intact { position: u32, payload: Vec<u8> },
    /// Only some of the block's sectors were written.
    Torn,
    /// The page has nothing of this block.
    Absent,
    /// A sector has changed after it was written.
    Damaged,
}

impl BlockId {
    /// Appends the page of this block to `pages`.
    pub(super) fn encode(self, position: u32, payload: &[u8], pages: &mut Vec<u8>) {
        let mut contents = [0; SECTORS * SECTOR_CONTENT_BYTES];
        contents[..4].copy_from_slice(&position.to_le_bytes());
        contents[4..HEADER_BYTES].copy_from_slice(&(payload.len() as u16).to_le_bytes());
        contents[HEADER_BYTES..][..payload.len()].copy_from_slice(payload);
        let end = pages.len() + BLOCK_BYTES;
        let sectors = (0..).zip(contents.chunks(SECTOR_CONTENT_BYTES));
        for (sector, part) in
            sectors.take((HEADER_BYTES + payload.len()).div_ceil(SECTOR_CONTENT_BYTES))
        {
            pages.extend_from_slice(&self.tag().to_le_bytes());
            pages.extend_from_slice(&self.checksum(sector, part));
            pages.extend_from_slice(part);
        }
        pages.resize(end, 0);
    }

    pub(super) fn decode(self, page: &[u8; BLOCK_BYTES]) -> Block {
        // The contents of the intact sectors before the first stale one.
        let mut contents = Vec::new();
        let (mut has_intact, mut has_stale) = (false, false);
        for (sector, bytes) in (0..).zip(page.chunks(SECTOR_BYTES)) {
            let (tag, part) = (
                u32::from_le_bytes(*bytes.first_chunk().expect("a sector")),
                &bytes[8..],
            );
            let has_checksum = || bytes[4..8] == self.checksum(sector, part);
            let is_damaged = match (tag ^ self.tag()).count_ones() {
                0 if has_checksum() || Mutation::TrustsLogBlocks.is_planted() => {
                    has_intact = true;
                    if !has_stale {
                        contents.extend_from_slice(part);
                    }
                    continue;
                }
                0 => true,
                1..=WRONG_TAG_BITS_MAX => has_checksum(),
                _ => false,
            };
            if is_damaged && !Mutation::TakesDamageForTear.is_planted() {
                return Block::Damaged;
            }
            has_stale = true;
        }
        if !has_intact {
            return Block::Absent;
        }
        split_contents(&contents).unwrap_or(Block::Torn)
    }

    /// Returns an odd tag, so that zeros are none. The factor is odd too, so 2^31 blocks in a row
    /// have different tags, and most of them differ in many bits.
    fn tag(self) -> u32 {
        ((self.number as u32) << 1 | 1).wrapping_mul(0x9e37_79b9)
    }

    fn checksum(self, sector: u8, part: &[u8]) -> [u8; 4] {
        let mut id = [sector; 25];
        id[..16].copy_from_slice(&self.disk.0.to_le_bytes());
        id[16..24].copy_from_slice(&self.number.to_le_bytes());
        let mut hasher = crc32fast::Hasher::new();
        hasher.update(&id);
        hasher.update(part);
        hasher.finalize().to_le_bytes()
    }
}

/// Returns the intact block, unless `contents` end before its payload does.
fn split_contents(contents: &[u8]) -> Option<Block> {
    let (position, rest) = contents.split_first_chunk()?;
    let (size, rest) = rest.split_first_chunk()?;
    Some(Block::Intact {
        position: u32::from_le_bytes(*position),
        payload: rest.get(..u16::from_le_bytes(*size).into())?.to_vec(),
    })
}
