//! [`LogFile`]: the Raft log in the file `raft.log`. A batch costs one write and one sync.
//!
//! The file is filled beforehand and then reused, so that a sync has no change of the file system
//! to write. Each batch begins a new block, so a torn write cannot harm an earlier batch. The page
//! `docs/internals/log-file.md` has the reasons for the format.
//!
//! - `batch`, `block`: the bytes of a batch, and of the pages that carry it.
//! - `layout`: the places of the blocks. The caller stores it in `quorate.redb`.
//! - `replay`: reads the log at a start.
//! - `upkeep`: the scrub and the erasure, a slot at a time.
//!
//! All functions block on the disk. After an error of a write, the caller must write nothing more.

mod batch;
mod block;
mod layout;
mod replay;
#[cfg(test)]
mod tests;
mod upkeep;

use std::collections::BTreeMap;
use std::io;
use std::ops::{Range, RangeInclusive};

use redb::StorageBackend;

pub(in crate::replica) use self::layout::LogLayout;
pub(super) use self::replay::Replay;
pub(in crate::replica) use self::upkeep::Upkeep;

use self::batch::Record;
use self::block::{BLOCK_BYTES, Block, BlockId, PAYLOAD_BYTES};
use super::write::LogWrite;
use super::writer::invalid;
use crate::formation::DiskId;
use crate::mutations::Mutation;

/// The name of the file in the data directory.
pub(in crate::replica) const FILE: &str = "raft.log";
/// The most bytes of one write. A larger batch takes several, and still only one sync.
const WRITE_BYTES_MAX: usize = 1 << 20;

/// An open log.
pub(super) struct LogFile {
    storage: Box<dyn StorageBackend>,
    disk: DiskId,
    layout: LogLayout,
    /// The place of each entry, by its index.
    entries: BTreeMap<u64, EntryPlace>,
    /// The first block of the last batch. That batch is never freed, so that each start has a block
    /// by which it recognises the file.
    last_batch: u64,
}

struct EntryPlace {
    /// The first block of the entry's batch.
    batch: u64,
    /// The position of the entry in the bytes of the batch.
    bytes: Range<usize>,
}

/// The cause of an [`io::Error`] of the kind `InvalidData`: a block in use cannot be read.
#[derive(Debug, thiserror::Error)]
pub(super) enum DamagedBlock {
    #[error("the block {0} is missing or has a wrong checksum")]
    Missing(u64),
    #[error("the block {0} cannot be read: {1}")]
    Unreadable(u64, io::Error),
}

impl LogFile {
    /// Returns the log of an empty file.
    pub(super) fn new(storage: Box<dyn StorageBackend>, disk: DiskId) -> Self {
        Self {
            storage,
            disk,
            layout: LogLayout::default(),
            entries: BTreeMap::new(),
            last_batch: 0,
        }
    }

    /// Reads and checks a log, and changes nothing. `layout` and `commits` are the stored values.
    /// [`clear_torn`](Self::clear_torn) must come before the first write.
    pub(super) fn open(
        storage: Box<dyn StorageBackend>,
        disk: DiskId,
        layout: LogLayout,
        commits: u64,
    ) -> io::Result<(Self, Replay)> {
        let mut log = Self {
            layout,
            ..Self::new(storage, disk)
        };
        let replay = log.replay(commits)?;
        Ok((log, replay))
    }

    pub(super) fn layout(&self) -> &LogLayout {
        &self.layout
    }

    /// Makes room for a batch of these writes. Returns whether the layout has changed. If so, it
    /// must be stored before the batch can be found at a start.
    pub(super) fn reserve(&mut self, writes: &[LogWrite]) -> io::Result<bool> {
        let end = self.layout.blocks.end + (batch::size(writes) / PAYLOAD_BYTES) as u64 + 1;
        if end <= self.layout.limit() {
            return Ok(false);
        }
        let (mut layout, length) = (self.layout.clone(), self.layout.file_bytes());
        layout.grow(end);
        self.storage.set_len(layout.file_bytes())?;
        // Page by page, because the kernel would cache a larger write in larger units, and then
        // handle a whole unit at each later write.
        let later_blocks = (end..layout.limit()).filter_map(|it| layout.offset(it));
        for offset in later_blocks.filter(|it| *it >= length) {
            self.storage.write(offset, &[0; BLOCK_BYTES])?;
        }
        self.storage.sync_data()?;
        self.layout = layout;
        Ok(true)
    }

    /// Writes and syncs a batch, for which room is reserved.
    pub(super) fn append(&mut self, commit: u64, writes: &[LogWrite]) -> io::Result<()> {
        let (bytes, first) = (batch::encode(commit, writes), self.layout.blocks.end);
        let blocks = bytes.len() / PAYLOAD_BYTES + 1;
        let mut pages = Vec::with_capacity(WRITE_BYTES_MAX.min(blocks * BLOCK_BYTES));
        for (position, number) in (0..blocks).zip(first..) {
            let rest = &bytes[position * PAYLOAD_BYTES..];
            let payload = &rest[..rest.len().min(PAYLOAD_BYTES)];
            self.block_id(number)
                .encode(position as u32, payload, &mut pages);
            let (end, next) = (
                self.offset(number)? + BLOCK_BYTES as u64,
                self.layout.offset(number + 1),
            );
            if position + 1 == blocks || next != Some(end) || pages.len() == WRITE_BYTES_MAX {
                self.storage.write(end - pages.len() as u64, &pages)?;
                pages.clear();
            }
        }
        if !Mutation::SkipsSync.is_planted() || commit.is_multiple_of(64) {
            self.storage.sync_data()?;
        }
        let (_, records) = batch::decode(&bytes).expect("an encoded batch can be decoded");
        self.note_batch(records, blocks as u64);
        Ok(())
    }

    /// Returns the index and the bytes of each entry within `indexes`.
    pub(super) fn entries(
        &self,
        indexes: RangeInclusive<u64>,
    ) -> impl Iterator<Item = io::Result<(u64, Vec<u8>)>> {
        let places = self.entries.range(indexes);
        places.map(|(index, place)| Ok((*index, self.read(place)?)))
    }

    /// Forgets the entries up to `last`. Their blocks stay in use.
    pub(super) fn forget_up_to(&mut self, last: u64) {
        self.entries = self.entries.split_off(&last);
        self.entries.remove(&last);
    }

    /// Frees the blocks before the first entry. The layout must be stored before the next batch.
    pub(super) fn free_blocks(&mut self) {
        let first = self.entries.values().map(|it| it.batch).min();
        self.layout.begin_at(first.unwrap_or(self.last_batch));
    }

    /// Cuts off the end of the file that the stored layout does not need.
    pub(super) fn trim(&self) -> io::Result<()> {
        if self.storage.len()? > self.layout.file_bytes() {
            self.storage.set_len(self.layout.file_bytes())?;
        }
        Ok(())
    }

    /// Takes a batch that follows the known ones. Returns the position of its last committed id.
    fn note_batch(&mut self, records: Vec<Record>, blocks: u64) -> Option<Range<usize>> {
        let (batch, mut committed) = (self.layout.blocks.end, None);
        for record in records {
            match record {
                Record::Entry(index, bytes) => {
                    self.entries.insert(index, EntryPlace { batch, bytes });
                }
                Record::TruncateFrom(first) => drop(self.entries.split_off(&first)),
                Record::Committed(bytes) => committed = Some(bytes),
            }
        }
        self.last_batch = batch;
        self.layout.blocks.end += blocks;
        committed
    }

    fn read(&self, place: &EntryPlace) -> io::Result<Vec<u8>> {
        let mut entry = Vec::with_capacity(place.bytes.len());
        while entry.len() < place.bytes.len() {
            let position = place.bytes.start + entry.len();
            let number = place.batch + (position / PAYLOAD_BYTES) as u64;
            let payload = self.payload(number)?;
            let part = payload
                .get(position % PAYLOAD_BYTES..)
                .filter(|it| !it.is_empty());
            let part = part.ok_or_else(|| DamagedBlock::missing(number))?;
            entry.extend_from_slice(&part[..part.len().min(place.bytes.len() - entry.len())]);
        }
        Ok(entry)
    }

    /// Reads a block that must be intact.
    fn payload(&self, number: u64) -> io::Result<Vec<u8>> {
        match self.block(number)? {
            Block::Intact { payload, .. } => Ok(payload),
            Block::Torn | Block::Absent | Block::Damaged => Err(DamagedBlock::missing(number)),
        }
    }

    fn block(&self, number: u64) -> io::Result<Block> {
        let mut page = [0; BLOCK_BYTES];
        let read = self.storage.read(self.offset(number)?, &mut page);
        read.map_err(|error| invalid(DamagedBlock::Unreadable(number, error.into())))?;
        Ok(self.block_id(number).decode(&page))
    }

    fn block_id(&self, number: u64) -> BlockId {
        BlockId {
            disk: self.disk,
            number,
        }
    }

    fn offset(&self, number: u64) -> io::Result<u64> {
        self.layout
            .offset(number)
            .ok_or_else(|| DamagedBlock::missing(number))
    }
}

impl DamagedBlock {
    /// Returns whether a damaged block is the cause of `error`.
    pub(super) fn has_caused(error: &io::Error) -> bool {
        matches!(error.get_ref(), Some(cause) if cause.is::<Self>())
    }

    fn missing(number: u64) -> io::Error {
        invalid(Self::Missing(number))
    }
}
