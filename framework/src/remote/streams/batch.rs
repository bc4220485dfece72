//! The bytes of a batch. Each item has its length (`u32`), zeros up to a multiple of 16, and then
//! its own archive. So an item that cannot travel loses none before it. Pure code.

use rkyv::util::AlignedVec;

use crate::message::{ARCHIVE_BYTES_MAX, FrameBuf};

/// The size from which a batch takes no further item.
pub(super) const FULL_BYTES: usize = 60 << 10;

/// The longest archive of an item. It fits into a frame behind any others of its batch.
pub(super) const ITEM_BYTES_MAX: usize = (8 << 20) - (64 << 10);
const _: () = assert!(FULL_BYTES + 32 + ITEM_BYTES_MAX <= ARCHIVE_BYTES_MAX);

/// Returns the credit that a batch of this length takes, with the memory that keeps it.
pub(super) const fn cost(length: usize) -> usize {
    length + 64
}

/// Appends an item, or nothing if `write` fails.
#[inline]
pub(super) fn push<E>(
    batch: &mut AlignedVec<16>,
    write: impl FnOnce(&mut FrameBuf<'_>) -> Result<(), E>,
) -> Result<(), E> {
    let (at, start) = (batch.len(), archive_start(batch.len()));
    batch.resize(start, 0);
    write(&mut FrameBuf::new(batch, ITEM_BYTES_MAX)).inspect_err(|_| batch.resize(at, 0))?;
    let length = (batch.len() - start) as u32;
    batch[at..][..4].copy_from_slice(&length.to_le_bytes());
    Ok(())
}

/// Returns the archive of the item at this offset, and advances it. `None` if the batch is damaged.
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
