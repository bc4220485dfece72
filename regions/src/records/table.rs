//! The ordered table of bytes in which a replica keeps its records.

use std::borrow::Cow;
use std::collections::BTreeMap;
use std::io;
use std::ops::Bound;

use bytes::Bytes;

/// Keys and values, in the byte order of the keys.
pub type RowIter<'a> = Box<dyn Iterator<Item = io::Result<(Bytes, Bytes)>> + 'a>;

/// A table at one position of the log. An error means that the disk has failed.
pub trait RowTable {
    /// Returns the value of a key.
    fn get(&self, key: &[u8]) -> io::Result<Option<Cow<'_, [u8]>>>;
    /// Returns the rows from the key `from` on and before `to`, which is greater. Reads lazily.
    fn range(&self, from: &[u8], to: &[u8]) -> io::Result<RowIter<'_>> {
        self.rows(from, to, false)
    }
    /// As [`range`](Self::range), and with the highest key first if `is_reversed`.
    fn rows(&self, from: &[u8], to: &[u8], is_reversed: bool) -> io::Result<RowIter<'_>>;
}

/// A table to which a log entry is applied. Reads see the changes.
pub trait RowTableMut: RowTable {
    /// Sets the value of a key; `None` removes the row.
    fn set(&mut self, key: Bytes, value: Option<Bytes>) -> io::Result<()>;
    /// Notes that a key, its state or its tombstone is deleted, and must leave the disk.
    fn note_deletion(&mut self) {}
}

/// A table in memory.
pub type MemoryTable = BTreeMap<Bytes, Bytes>;

impl RowTable for MemoryTable {
    fn get(&self, key: &[u8]) -> io::Result<Option<Cow<'_, [u8]>>> {
        Ok(Self::get(self, key).map(|it| it[..].into()))
    }

    fn rows(&self, from: &[u8], to: &[u8], is_reversed: bool) -> io::Result<RowIter<'_>> {
        let rows = Self::range::<[u8], _>(self, (Bound::Included(from), Bound::Excluded(to)));
        Ok(Box::new(
            directed(rows, is_reversed).map(|(key, it)| Ok((key.clone(), it.clone()))),
        ))
    }
}

impl RowTableMut for MemoryTable {
    fn set(&mut self, key: Bytes, value: Option<Bytes>) -> io::Result<()> {
        match value {
            Some(value) => self.insert(key, value),
            None => self.remove(&key),
        };
        Ok(())
    }
}

/// Returns the items from the front, or from the back.
pub(crate) fn directed<T>(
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
