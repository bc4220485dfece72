//! [`Staged`]: the changes of a turn that wait for its write. Pure code.
//!
//! The changes stay in a list until that write. Once applied to the actor's record, they could only
//! be undone by loading the record again.

use std::collections::BTreeMap;

use bytes::Bytes;

use crate::durable::saving::ENTRY_BYTES_MAX;
use crate::storage::{Change, EntryChange, RowRange, SaveError};

/// The changes of one turn since its beginning or its last checkpoint.
#[derive(Default)]
pub(crate) struct Staged {
    pub(crate) changes: Vec<Change>,
    /// The size of the entries and messages; `None` without any.
    pub(crate) entry_bytes: Option<usize>,
    /// The number of changes that were added, with those that a `forget` has dropped since.
    pub(super) added: usize,
    pub(super) forgets: bool,
    /// The reason why a change could not be staged. If set, no change of the turn may be written.
    pub(super) refusal: Option<SaveError>,
    /// The staged value of each entry, or `None` for a removal, so that reads see the changes.
    entries: BTreeMap<Bytes, Option<Bytes>>,
}

impl Staged {
    /// Adds the changes of one `Saving`, except for its state.
    pub(super) fn add(&mut self, changes: Vec<Change>) -> Result<(), SaveError> {
        for change in changes {
            match &change {
                Change::State(_) => continue,
                Change::Forget => self.forget(),
                Change::Entry(entry) => self.add_entry(entry),
                _ => {}
            }
            self.changes.push(change);
            self.added += 1;
        }
        if self.entry_bytes > Some(ENTRY_BYTES_MAX) {
            self.refuse(SaveError::TooLarge(ENTRY_BYTES_MAX as u64));
        }
        self.refusal.clone().map_or(Ok(()), Err)
    }

    /// Notes that the turn must be undone. Returns the first reason for that.
    pub(crate) fn refuse(&mut self, error: SaveError) -> SaveError {
        self.changes.clear();
        self.entries.clear();
        self.refusal.get_or_insert(error).clone()
    }

    pub(crate) fn is_empty(&self) -> bool {
        self.changes.is_empty() && self.refusal.is_none()
    }

    /// Returns whether the turn has deleted all entries that were saved before it.
    pub(crate) fn forgets(&self) -> bool {
        self.forgets
    }

    /// Returns the staged change of an entry: its value, or `None` for its removal.
    pub(crate) fn entry(&self, key: &Bytes) -> Option<&Option<Bytes>> {
        self.entries.get(key)
    }

    /// Merges the staged entries into a page of saved entries. The page covers the first part of
    /// `range`, and `rest` is the part that it does not cover.
    pub(crate) fn overlay(
        &self,
        page: Vec<(Bytes, Bytes)>,
        range: &RowRange,
        rest: Option<&RowRange>,
    ) -> Vec<(Bytes, Bytes)> {
        let covered = match rest {
            None => &range.from..&range.to,
            Some(rest) if range.is_reversed => &rest.to..&range.to,
            Some(rest) => &range.from..&rest.from,
        };
        let mut merged = BTreeMap::from_iter(page);
        for (key, value) in self.entries.range::<Bytes, _>(covered) {
            match value {
                Some(value) => merged.insert(key.clone(), value.clone()),
                None => merged.remove(key),
            };
        }
        let mut page = Vec::from_iter(merged);
        if range.is_reversed {
            page.reverse();
        }
        page
    }

    fn add_entry(&mut self, change: &EntryChange) {
        *self.entry_bytes.get_or_insert(0) += change.size();
        let (key, value) = match change {
            EntryChange::Put(entry) => (&entry.key, Some(entry.value.clone())),
            EntryChange::Remove(key) => (key, None),
            _ => return,
        };
        self.entries.insert(key.clone(), value);
    }

    fn forget(&mut self) {
        use EntryChange::{Put, Remove};

        self.forgets = true;
        self.entries.clear();
        (self.changes).retain(|it| !matches!(it, Change::Entry(Put(_) | Remove(_))));
    }
}
