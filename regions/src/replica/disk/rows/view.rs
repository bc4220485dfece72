//! The table of records at one position of the log: layers of changes above the last checkpoint.
//!
//! A clone is cheap and never changes. So reads and checkpoints hold no lock while they wait for
//! the disk, and cannot delay the entries that renew leases.

use std::cmp::Reverse;
use std::collections::BTreeMap;
use std::io;
use std::iter::{self, Peekable};
use std::ops::Bound;
use std::sync::Arc;

use bytes::Bytes;

use crate::records::{RowIter, RowKey, RowTable, RowTableMut, directed};

use super::stored::StoredRows;

/// The bytes that each change counts for in addition to its key and value. The total, or *weight*,
/// of the changes decides when a checkpoint is due, and even a small change makes a checkpoint
/// write a whole page.
const CHANGE_WEIGHT: usize = 512;

/// A key with its new value; `None` removes the row.
type ChangedRow = (Bytes, Option<Bytes>);
pub(super) type BorrowedChange<'a> = (&'a [u8], Option<&'a [u8]>);
type ChangeIter<'a> = Box<dyn Iterator<Item = io::Result<ChangedRow>> + 'a>;
type Keys<'a> = (Bound<&'a [u8]>, Bound<&'a [u8]>);

/// The table at one position of the log. Reads block on the disk.
#[derive(Clone, Default)]
pub(in crate::replica) struct RowView {
    stored: Option<StoredRows>,
    /// The changes since `stored`, the oldest first.
    layers: Vec<Arc<RowChanges>>,
    /// The number of layers that a checkpoint is writing. They take no further changes.
    frozen: usize,
    /// Whether a read that needs `stored` fails instead.
    avoids_disk: bool,
}

impl RowView {
    pub(in crate::replica) fn new(stored: Option<StoredRows>) -> Self {
        Self {
            stored,
            ..Self::default()
        }
    }

    /// Returns a table whose reads fail with `WouldBlock` if they need the disk.
    pub(in crate::replica) fn in_memory(self) -> Self {
        Self {
            avoids_disk: true,
            ..self
        }
    }

    /// Returns whether no row was ever written.
    pub(in crate::replica) fn is_unused(&self) -> bool {
        self.stored.is_none() && self.layers.is_empty()
    }

    /// Returns an upper bound for the memory of the changes.
    pub(in crate::replica) fn weight(&self) -> usize {
        self.layers.iter().map(|layer| layer.weight).sum()
    }

    /// Lets `edit` write to this table. Returns its changes, for [`push`](Self::push).
    pub(in crate::replica) fn edit<T>(
        self,
        edit: impl FnOnce(&mut dyn RowTableMut) -> io::Result<T>,
    ) -> io::Result<(T, RowChanges)> {
        let mut table = EditedRows {
            below: self,
            changes: RowChanges::default(),
        };
        Ok((edit(&mut table)?, table.changes))
    }

    /// Adds the changes of the next log entry.
    pub(in crate::replica) fn push(&mut self, mut top: RowChanges) {
        if top.rows.is_empty() {
            return;
        }
        // Merge the new layer into those below. A layer that a reader shares must be copied for
        // that, so it is merged only once the new layer has half its size. This keeps both the
        // copying and the number of layers logarithmic.
        while self.layers.len() > self.frozen
            && let Some(below) = self
                .layers
                .pop_if(|it| Arc::strong_count(it) == 1 || it.rows.len() <= 2 * top.rows.len())
        {
            let newer = std::mem::replace(&mut top, Arc::unwrap_or_clone(below));
            for (key, value) in newer.rows {
                top.set(key, value);
            }
        }
        self.layers.push(Arc::new(top));
    }

    /// Begins a checkpoint. Returns the table that it must write.
    pub(in crate::replica) fn freeze(&mut self) -> Self {
        self.frozen = self.layers.len();
        self.clone()
    }

    /// Ends a checkpoint: `stored` has the frozen changes.
    pub(in crate::replica) fn rebase(&mut self, stored: Option<StoredRows>) {
        self.layers.drain(..std::mem::take(&mut self.frozen));
        self.stored = stored;
    }

    /// Returns the changes since the last checkpoint, in the order of their keys.
    pub(super) fn changes(&self) -> impl Iterator<Item = BorrowedChange<'_>> {
        let rows = self.layers.iter().rev().flat_map(|it| &it.rows);
        let mut changes: Vec<_> = rows.map(|(key, it)| (&key[..], it.as_deref())).collect();
        // The sort is stable, so the newest change of each key comes first, and stays.
        changes.sort_by_key(|(key, _)| *key);
        changes.dedup_by_key(|(key, _)| *key);
        changes.into_iter()
    }

    fn read_below(
        &self,
        top: Option<&RowChanges>,
        key: &RowKey,
        read: &mut dyn FnMut(&[u8]),
    ) -> io::Result<()> {
        let layers = self.layers.iter().map(Arc::as_ref).chain(top);
        if let Some(changed) = layers.rev().find_map(|it| it.rows.get(key)) {
            changed.as_deref().into_iter().for_each(read);
        } else if let Some(stored) = self.stored()? {
            stored.get(key, read)?;
        }
        Ok(())
    }

    fn stored(&self) -> io::Result<Option<&StoredRows>> {
        match &self.stored {
            Some(_) if self.avoids_disk => Err(io::ErrorKind::WouldBlock.into()),
            stored => Ok(stored.as_ref()),
        }
    }

    fn range_below<'a>(
        &'a self,
        top: Option<&'a RowChanges>,
        from: &[u8],
        to: &[u8],
        is_reversed: bool,
    ) -> io::Result<RowIter<'a>> {
        // `BTreeMap::range` would panic for a range whose end lies before its start.
        let keys = (Bound::Included(from), Bound::Excluded(to.max(from)));
        let layers = self.layers.iter().map(Arc::as_ref).chain(top);
        let mut sources: Vec<_> = layers.rev().map(|it| it.range(keys, is_reversed)).collect();
        if let Some(stored) = self.stored()? {
            let rows = stored.range(keys, is_reversed)?;
            sources.push(Box::new(
                rows.map(|row| row.map(|(key, it)| (key, Some(it)))),
            ));
        }
        let present = |(key, value): ChangedRow| Some((key, value?));
        let rows = merge(sources, is_reversed).filter_map(move |row| row.map(present).transpose());
        Ok(Box::new(rows))
    }
}

impl RowTable for RowView {
    fn read(&self, key: &RowKey, read: &mut dyn FnMut(&[u8])) -> io::Result<()> {
        self.read_below(None, key, read)
    }

    fn rows(&self, from: &[u8], to: &[u8], is_reversed: bool) -> io::Result<RowIter<'_>> {
        self.range_below(None, from, to, is_reversed)
    }
}

/// Changes of rows that are in memory only.
#[derive(Clone, Default)]
pub(in crate::replica) struct RowChanges {
    rows: BTreeMap<RowKey, Option<Bytes>>,
    weight: usize,
    /// Whether the log entry that has made these changes has deleted a key or a state.
    pub(in crate::replica) has_deletion: bool,
}

impl RowChanges {
    fn set(&mut self, key: RowKey, value: Option<Bytes>) {
        let fixed = CHANGE_WEIGHT + key.len();
        let weight = |value: &Option<Bytes>| fixed + value.as_ref().map_or(0, Bytes::len);
        self.weight += weight(&value);
        self.weight -= self.rows.insert(key, value).as_ref().map_or(0, weight);
    }

    fn range(&self, keys: Keys<'_>, is_reversed: bool) -> ChangeIter<'_> {
        let [from, to] = [keys.0, keys.1].map(|bound| bound.map(|key| RowKey::of([key])));
        let rows = directed(self.rows.range((from, to)), is_reversed);
        Box::new(rows.map(|(key, value)| Ok((Bytes::copy_from_slice(key), value.clone()))))
    }
}

/// The table while a log entry is applied.
struct EditedRows {
    below: RowView,
    changes: RowChanges,
}

impl RowTable for EditedRows {
    fn read(&self, key: &RowKey, read: &mut dyn FnMut(&[u8])) -> io::Result<()> {
        self.below.read_below(Some(&self.changes), key, read)
    }

    fn rows(&self, from: &[u8], to: &[u8], is_reversed: bool) -> io::Result<RowIter<'_>> {
        self.below
            .range_below(Some(&self.changes), from, to, is_reversed)
    }
}

impl RowTableMut for EditedRows {
    fn set(&mut self, key: RowKey, value: Option<Bytes>) -> io::Result<()> {
        self.changes.set(key, value);
        Ok(())
    }

    fn note_deletion(&mut self) {
        self.changes.has_deletion = true;
    }
}

/// Merges sorted sources. The first source that has a key decides its value.
fn merge(
    sources: Vec<ChangeIter<'_>>,
    is_reversed: bool,
) -> impl Iterator<Item = io::Result<ChangedRow>> {
    let mut sources: Vec<Peekable<_>> = sources.into_iter().map(Iterator::peekable).collect();
    iter::from_fn(move || {
        // An error has no key, and so comes first.
        let fronts = sources.iter_mut().enumerate().filter_map(|(at, source)| {
            Some((source.peek()?.as_ref().ok().map(|(key, _)| key), at))
        });
        let (_, first) = if is_reversed {
            fronts.min_by_key(|(key, _)| key.map(Reverse))?
        } else {
            fronts.min()?
        };
        let change = sources[first].next()?;
        if let Ok((key, _)) = &change {
            for older in &mut sources[first + 1..] {
                older.next_if(|it| it.as_ref().is_ok_and(|(same, _)| same == key));
            }
        }
        Some(change)
    })
}
