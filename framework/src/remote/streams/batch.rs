//! The bytes of a batch of stream items. A batch is a sequence of *archives* (values encoded by
//! rkyv). Each archive is preceded by its length (`u32`), and by zeros up to a multiple of 16. Pure
//! code.
//!
//! Each archive contains a *run* of items, encoded like a vector. For a reader that needs a
//! conversion, it contains a single item instead. A run that cannot be encoded is split, so that
//! the items before a bad item are still delivered.

use std::ops::Range;

use rkyv::rancor::BoxedError;
use rkyv::util::AlignedVec;
use rkyv::vec::{ArchivedVec, VecResolver};
use rkyv::{Archive, Place, Serialize};

use crate::actor::stream::LENT_ITEMS_MAX;
use crate::message::codec::{Codec, Coded};
use crate::message::{ARCHIVE_BYTES_MAX, Archiver, Encodable, EncodeError, FrameBuf, encode};

/// No further item is added to a batch once it has reached this size.
pub(super) const FULL_BYTES: usize = 60 << 10;

/// The longest archive of an item. Even behind an almost full batch, it still fits into a frame.
pub(super) const ITEM_BYTES_MAX: usize = (8 << 20) - (64 << 10);
/// The longest archive of a run: one item, plus the 8 bytes of the vector's root.
pub(super) const RUN_BYTES_MAX: usize = ITEM_BYTES_MAX + 8;
const _: () = assert!(FULL_BYTES + 32 + RUN_BYTES_MAX <= ARCHIVE_BYTES_MAX);

/// Items of any type that wait to be sent.
pub(super) trait Items {
    fn count(&self) -> usize;
    fn write_item(&self, at: usize, buf: &mut FrameBuf<'_>) -> Result<(), EncodeError>;
    fn write_run(&self, run: Range<usize>, buf: &mut FrameBuf<'_>) -> Result<(), EncodeError>;
}

/// Consecutive items, which are archived like a vector.
pub(super) struct Run<'a, T>(pub(super) &'a [T]);

pub(super) type ArchivedRun<T> = ArchivedVec<<<T as Encodable>::Codec as Codec<T>>::Archived>;

/// The number of items in a stream's next run. It adapts to the size of the previous runs.
pub(super) struct RunLength(usize);

impl RunLength {
    pub(super) fn new() -> Self {
        Self(LENT_ITEMS_MAX)
    }

    /// Appends a run of the items from the position `from` on, and returns its length. Only a run
    /// of one item may be longer than a full batch, and none longer than `bytes_max`.
    pub(super) fn push(
        &mut self,
        batch: &mut AlignedVec<16>,
        (items, from): (&dyn Items, usize),
        bytes_max: usize,
    ) -> Result<usize, EncodeError> {
        let start = batch.len();
        loop {
            let count = self.0.min(items.count() - from);
            let limit = if count > 1 {
                bytes_max.min(FULL_BYTES)
            } else {
                bytes_max
            };
            match push(batch, limit, |buf| items.write_run(from..from + count, buf)) {
                Ok(()) if batch.len() - start < FULL_BYTES / 4 => {
                    self.0 = (2 * count).clamp(self.0, LENT_ITEMS_MAX);
                    return Ok(count);
                }
                Err(_) if count > 1 => self.0 = count / 2,
                pushed => return pushed.map(|()| count),
            }
        }
    }
}

impl<T: Encodable> Items for Run<'_, T> {
    fn count(&self) -> usize {
        self.0.len()
    }

    fn write_item(&self, at: usize, buf: &mut FrameBuf<'_>) -> Result<(), EncodeError> {
        encode(&Coded::<T, T::Codec>::new(&self.0[at]), buf)
    }

    fn write_run(&self, run: Range<usize>, buf: &mut FrameBuf<'_>) -> Result<(), EncodeError> {
        encode(&Run(&self.0[run]), buf)
    }
}

impl<T: Encodable> Archive for Run<'_, T> {
    type Archived = ArchivedRun<T>;
    type Resolver = VecResolver;

    fn resolve(&self, resolver: VecResolver, out: Place<Self::Archived>) {
        ArchivedVec::resolve_from_len(self.0.len(), resolver, out);
    }
}

impl<'a, 'b, T: Encodable> Serialize<Archiver<'a, 'b>> for Run<'_, T> {
    fn serialize(&self, to: &mut Archiver<'a, 'b>) -> Result<VecResolver, BoxedError> {
        T::Codec::write_all(self.0, to)
    }
}

/// Returns whether a run's stated length is at most what a sender would write. Items may have zero
/// bytes, so the size of the archive alone does not bound the work of reading them.
pub(super) fn is_short_run(archive: &[u8]) -> bool {
    let count = archive.last_chunk().map(|it| u32::from_le_bytes(*it));
    count.is_some_and(|it| it as usize <= LENT_ITEMS_MAX)
}

/// Returns the credit that a batch of this length uses, including the overhead of storing it.
pub(super) const fn cost(length: usize) -> usize {
    length + 64
}

/// Appends an archive, or nothing if `write` fails.
#[inline]
pub(super) fn push<E>(
    batch: &mut AlignedVec<16>,
    bytes_max: usize,
    write: impl FnOnce(&mut FrameBuf<'_>) -> Result<(), E>,
) -> Result<(), E> {
    let (at, start) = (batch.len(), archive_start(batch.len()));
    batch.resize(start, 0);
    write(&mut FrameBuf::new(batch, bytes_max)).inspect_err(|_| batch.resize(at, 0))?;
    let length = (batch.len() - start) as u32;
    batch[at..][..4].copy_from_slice(&length.to_le_bytes());
    Ok(())
}

/// Returns the archive at this offset, and advances it. `None` if the batch is damaged.
#[inline]
pub(super) fn take<'a>(batch: &'a [u8], at: &mut usize) -> Option<&'a [u8]> {
    let length = u32::from_le_bytes(*batch.get(*at..)?.first_chunk()?) as usize;
    let archive = batch.get(archive_start(*at)..)?.get(..length)?;
    *at = archive_start(*at) + length;
    Some(archive)
}

#[inline]
fn archive_start(at: usize) -> usize {
    (at + 4).next_multiple_of(16)
}
