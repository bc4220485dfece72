//! The ordered table of bytes in which a replica keeps its records.

use std::collections::BTreeMap;
use std::io;
use std::ops::{Bound, Deref};

use bytes::Bytes;
use smallvec::SmallVec;

/// The most bytes of a key that needs no allocation.
const SHORT_BYTES: usize = 24;

/// The key of a row, which is ordered like its bytes.
///
/// Each save looks up several keys among all changed rows, so keys must be cheap: a short key needs
/// no allocation, and most comparisons look only at one number.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct RowKey {
    /// The first eight bytes as a big-endian number. A shorter key is padded with zeros.
    start: u64,
    bytes: SmallVec<[u8; SHORT_BYTES]>,
}

impl RowKey {
    /// Returns the key that consists of these parts.
    pub fn of<'a>(parts: impl IntoIterator<Item = &'a [u8]>) -> Self {
        // A plain array takes the parts of a short key faster than a `SmallVec` does.
        let (mut short, mut length, mut long) = ([0; SHORT_BYTES], 0, Vec::new());
        for part in parts {
            if let Some(room) = short.get_mut(length..length + part.len()) {
                room.copy_from_slice(part);
            } else {
                if long.is_empty() {
                    long.reserve(2 * SHORT_BYTES + part.len());
                    long.extend_from_slice(&short[..length]);
                }
                long.extend_from_slice(part);
            }
            length += part.len();
        }
        let start = long.first_chunk().or(short.first_chunk());
        let start = u64::from_be_bytes(*start.expect("the array has more than eight bytes"));
        let bytes = if long.is_empty() {
            SmallVec::from_buf_and_len(short, length)
        } else {
            SmallVec::from_vec(long)
        };
        Self { start, bytes }
    }
}

impl Deref for RowKey {
    type Target = [u8];

    fn deref(&self) -> &[u8] {
        &self.bytes
    }
}

/// Keys and values, in the byte order of the keys.
pub type RowIter<'a> = Box<dyn Iterator<Item = io::Result<(Bytes, Bytes)>> + 'a>;

/// A table at one position of the log. An error means that the disk has failed.
pub trait RowTable {
    /// Calls `read` with the value of a key, if the key has one.
    fn read(&self, key: &RowKey, read: &mut dyn FnMut(&[u8])) -> io::Result<()>;
    /// Returns the rows from `from` up to but excluding `to`, which must be greater. Reads lazily.
    fn range(&self, from: &[u8], to: &[u8]) -> io::Result<RowIter<'_>> {
        self.rows(from, to, false)
    }
    /// As [`range`](Self::range), and with the highest key first if `is_reversed`.
    fn rows(&self, from: &[u8], to: &[u8], is_reversed: bool) -> io::Result<RowIter<'_>>;
}

/// A table to which a log entry is applied. Reads see the changes.
pub trait RowTableMut: RowTable {
    /// Sets the value of a key; `None` removes the row.
    fn set(&mut self, key: RowKey, value: Option<Bytes>) -> io::Result<()>;
    /// Notes that a key, its state or its tombstone is deleted, so that its bytes must be erased
    /// from the disk.
    fn note_deletion(&mut self) {}
}

/// A table in memory.
pub type MemoryTable = BTreeMap<Bytes, Bytes>;

impl RowTable for MemoryTable {
    fn read(&self, key: &RowKey, read: &mut dyn FnMut(&[u8])) -> io::Result<()> {
        self.get(&key[..]).inspect(|it| read(it));
        Ok(())
    }

    fn rows(&self, from: &[u8], to: &[u8], is_reversed: bool) -> io::Result<RowIter<'_>> {
        let rows = Self::range::<[u8], _>(self, (Bound::Included(from), Bound::Excluded(to)));
        Ok(Box::new(
            directed(rows, is_reversed).map(|(key, it)| Ok((key.clone(), it.clone()))),
        ))
    }
}

impl RowTableMut for MemoryTable {
    fn set(&mut self, key: RowKey, value: Option<Bytes>) -> io::Result<()> {
        match value {
            Some(value) => self.insert(Bytes::copy_from_slice(&key), value),
            None => self.remove(&key[..]),
        };
        Ok(())
    }
}

/// Returns the items from the front, or from the back.
pub fn directed<T>(
    mut items: impl DoubleEndedIterator<Item = T>,
    is_reversed: bool,
) -> impl Iterator<Item = T> {
    std::iter::from_fn(move || {
        if is_reversed {
            items.next_back()
        } else {
            items.next()
        }
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn keys_are_ordered_like_their_bytes() {
        let lengths = [0, 1, 7, 8, 9, 24, 25];
        let ends: [&[u8]; 5] = [&[], &[0], &[0, 0], &[1], &[255]];
        let starts = [0, 1, 255].map(|byte| lengths.map(|length| vec![byte; length]));
        let keys = starts.as_flattened().iter();
        let keys = keys.flat_map(|start| ends.map(|end| RowKey::of([start, end])));
        for (a, b) in keys
            .clone()
            .flat_map(|a| keys.clone().map(move |b| (a.clone(), b)))
        {
            assert_eq!(a.cmp(&b), a[..].cmp(&b[..]), "{a:?}, {b:?}");
        }
    }
}
