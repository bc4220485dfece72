//! The rows of one checkpoint: a read transaction of `records.redb`.
//!
//! Each value ends with a checksum. This finds damage that an earlier release has copied into a new
//! page, where the page's own checksum is valid.

use std::io;
use std::ops::Bound;
use std::sync::Arc;

use bytes::Bytes;
use redb::{ReadOnlyTable, ReadableTable};
use tokio::sync::watch;

use crate::id::mix;
use crate::records::{RowIter, directed};
use crate::replica::disk::io_error;

/// A key and its value.
pub(in crate::replica) type Row = (Bytes, Bytes);

/// The rows of one checkpoint. As long as this value or a clone exists, its read transaction keeps
/// redb from reusing the pages that later checkpoints free.
#[derive(Clone)]
pub(in crate::replica) struct StoredRows {
    pub(super) table: Arc<ReadOnlyTable<&'static [u8], &'static [u8]>>,
    /// Keeps the file open after a copy has replaced it.
    pub(super) _reader: watch::Receiver<()>,
}

impl StoredRows {
    /// Calls `read` with the value of a key, if the key has one.
    pub(super) fn get<T>(
        &self,
        key: &[u8],
        read: impl FnOnce(&[u8]) -> T,
    ) -> io::Result<Option<T>> {
        let found = ReadableTable::get(&*self.table, key).map_err(io_error)?;
        found
            .map(|it| verified(key, it.value()).map(read))
            .transpose()
    }

    pub(super) fn range(
        &self,
        keys: (Bound<&[u8]>, Bound<&[u8]>),
        is_reversed: bool,
    ) -> io::Result<RowIter<'_>> {
        let rows = ReadableTable::range(&*self.table, keys).map_err(io_error)?;
        Ok(Box::new(directed(rows, is_reversed).map(|row| {
            let (key, value) = row.map_err(io_error)?;
            let value = verified(key.value(), value.value())?;
            Ok((
                Bytes::copy_from_slice(key.value()),
                Bytes::copy_from_slice(value),
            ))
        })))
    }

    /// Returns the rows that follow `after`, until their size reaches `bytes`. Blocks on the disk.
    pub(in crate::replica) fn page(
        &self,
        after: Option<&[u8]>,
        bytes: usize,
    ) -> io::Result<Vec<Row>> {
        let from = after.map_or(Bound::Unbounded, Bound::Excluded);
        let mut rows = self.range((from, Bound::Unbounded), false)?;
        let (mut page, mut size) = (Vec::new(), 0);
        while size < bytes
            && let Some((key, value)) = rows.next().transpose()?
        {
            size += key.len() + value.len();
            page.push((key, value));
        }
        Ok(page)
    }
}

/// Fills `stored` with a value followed by its checksum.
pub(super) fn with_checksum<'a>(key: &[u8], value: &[u8], stored: &'a mut Vec<u8>) -> &'a [u8] {
    stored.clear();
    stored.extend_from_slice(value);
    stored.extend(checksum(key, value));
    stored
}

/// Returns a stored value without its checksum.
fn verified<'a>(key: &[u8], stored: &'a [u8]) -> io::Result<&'a [u8]> {
    match stored.split_last_chunk() {
        Some((value, sum)) if *sum == checksum(key, value) => Ok(value),
        _ => Err(io::Error::new(
            io::ErrorKind::InvalidData,
            "a value has a wrong checksum",
        )),
    }
}

fn checksum(key: &[u8], value: &[u8]) -> [u8; 4] {
    let mut sum = 1;
    for part in [key, value] {
        let (words, rest) = part.as_chunks();
        sum = mix(sum ^ part.len() as u64);
        for word in words {
            sum = mix(sum ^ u64::from_le_bytes(*word));
        }
        for byte in rest {
            sum = mix(sum ^ u64::from(*byte));
        }
    }
    (sum as u32).to_le_bytes()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_checksum_never_changes_and_finds_each_flipped_bit() {
        let stored = with_checksum(b"k", b"123456789", &mut Vec::new()).to_vec();
        assert_eq!(stored[9..], [8, 235, 108, 125]);
        assert!(verified(b"k", &stored).is_ok() && verified(b"j", &stored).is_err());
        for bit in 0..8 * stored.len() {
            let mut damaged = stored.clone();
            damaged[bit / 8] ^= 1 << (bit % 8);
            assert!(verified(b"k", &damaged).is_err());
        }
    }
}
