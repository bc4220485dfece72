//! Splits a record for the archive of a cluster, which keeps every save (rule H2).
//!
//! The *tail* of a record contains its recently changed entries, grouped into sets called *spaces*.
//! If a space is stored as rows, its changes are taken out of the tail, so that the archive can
//! merge them by key. A space without rows stays in the record, which always has all its entries.

use bytes::Bytes;

use super::entries::{SpaceKind, StoredTail};
use super::{Contents, RowKey, SpaceId, StoredState, UnsentFacts, UnsentMessage};

/// The parts of a confirmed record.
#[derive(Debug, Default)]
pub struct SplitRecord {
    /// The record without the changes of rows; `None` if it has no space with rows.
    pub rest: Option<StoredState>,
    /// The spaces that may have rows, but that the store has not created yet. None of their entries
    /// has left the tail, so `rows` contains all of them.
    pub new_spaces: Vec<SpaceId>,
    /// The changes of rows. `None` removes a row.
    pub rows: Vec<(RowKey, Option<Bytes>)>,
    /// The number and the entry of each effect in the tail.
    pub effects: Vec<(u64, Bytes)>,
}

/// The location of the entries of one space.
#[derive(Debug)]
pub enum SpaceEntries {
    /// The entries are rows of this space.
    Rows(SpaceId),
    /// The record has these entries, in the order of their keys.
    InRecord(Vec<(Bytes, Bytes)>),
}

#[doc(hidden)]
impl StoredState {
    /// Takes a record with entries apart. Returns `None` if it is damaged.
    pub fn split_rows(&self) -> Option<SplitRecord> {
        let (extras, mut split) = (self.extras()?, SplitRecord::default());
        let mut rest = Vec::new();
        for tail in StoredTail::all(&extras.tail)? {
            let space = extras.spaces.0.iter().find(|it| it.id == tail.space)?;
            let is_outbox = matches!(space.kind, SpaceKind::Outbox { .. });
            if is_outbox || space.has_rows {
                for (key, value) in tail.changes()? {
                    split
                        .effects
                        .extend(effect(key, value).filter(|_| is_outbox));
                    if space.has_rows {
                        let key = (space.id, Bytes::copy_from_slice(key));
                        split.rows.push((key, value.map(Bytes::copy_from_slice)));
                    }
                }
            }
            if space.has_rows && !tail.is_created {
                split.new_spaces.push(space.id);
            }
            let changes = if space.has_rows { &[] } else { tail.changes };
            StoredTail { changes, ..tail }.put(&mut rest);
        }
        if extras.spaces.0.iter().any(|it| it.has_rows) {
            let mut contents = Contents::unpack(Some(self.clone()))?;
            contents.extras.tail = rest;
            split.rest = contents.pack();
        }
        Some(split)
    }

    /// Returns the spaces of a record that was [split](Self::split_rows), in the order of a backup.
    /// `None` if the record is damaged.
    pub fn space_entries(&self) -> Option<Vec<SpaceEntries>> {
        let extras = self.extras()?;
        let tails = StoredTail::all(&extras.tail)?;
        let spaces = extras.spaces.0.iter().map(|space| {
            if space.has_rows {
                return Some(SpaceEntries::Rows(space.id));
            }
            let changes = tails.iter().find(|it| it.space == space.id)?.changes()?;
            let copy = Bytes::copy_from_slice;
            let entries = changes
                .iter()
                .filter_map(|it| Some((copy(it.0), copy(it.1?))));
            Some(SpaceEntries::InRecord(entries.collect()))
        });
        spaces.collect()
    }
}

impl UnsentFacts {
    /// Reads the entry of the message or the effect with this number.
    pub fn of_entry(number: u64, value: &[u8]) -> Option<Self> {
        UnsentMessage::of_entry(&number.to_be_bytes(), value).map(Self::of)
    }
}

/// Returns the number and the value of an entry of an outbox, if it is an effect.
fn effect(key: &[u8], value: Option<&[u8]>) -> Option<(u64, Bytes)> {
    let unsent = UnsentMessage::of_entry(key, value?).filter(|it| it.effect.is_some())?;
    Some((unsent.mark.number, Bytes::copy_from_slice(value?)))
}
