//! [`Tail`]: the changed entries that are saved inside the record, until they are *written back* as
//! separate rows (T1 to T3). Entries are grouped into sets called *spaces*. Pure code.
//!
//! ```text
//!   a change:  set ---- its save succeeds ----> confirmed ---- its row is written ----> gone
//!
//! tail      (space:u128 is_created:u8 changes:bytes)*
//! changes   (key:bytes 0 | key:bytes 1 value:bytes)*
//! ```
//! These bytes are stored for ever. An entry keeps one version for each unconfirmed save, so that
//! a save need not copy the tail: its record is encoded only if it is written.

use std::collections::BTreeMap;

use bytes::Bytes;

use super::spaces::Spaces;
use crate::mutations::ActorMutation;
use crate::storage::record::{PackedInput, put_bytes};
use crate::storage::{RowKey, RowRange, RowSpace, SpaceId};

/// The encoded overhead of one space and of one change, without keys and values.
const SPACE_BYTES: usize = 21;
const CHANGE_BYTES: usize = 9;

/// The tail of one incarnation.
#[derive(Default)]
pub(crate) struct Tail {
    spaces: BTreeMap<SpaceId, SpaceTail>,
    /// The number of the last confirmed save. The loaded record has 0.
    confirmed: u64,
    /// The total size of the versions that are still in memory although a later version exists.
    replaced_bytes: usize,
}

#[derive(Default)]
struct SpaceTail {
    /// The versions of each entry, oldest first. No list is empty.
    changes: BTreeMap<Bytes, Vec<EntryVersion>>,
    /// The total size of the newest version of each entry.
    bytes: usize,
    /// Whether the store has created the space. Until then, no change leaves the tail.
    is_created: bool,
    /// The space as the store knows it. Set only while the space's changes may be written back.
    in_store: Option<RowSpace>,
    /// The number of the first save whose record no longer lists the space.
    dropped_by: Option<u64>,
}

/// The value that a save has given to an entry; `None` for a removal.
#[derive(Clone)]
pub(super) struct EntryVersion {
    number: u64,
    pub(super) value: Option<Bytes>,
}

/// The changes of one space, as a record has them.
#[derive(Clone, Copy)]
pub(crate) struct StoredTail<'a> {
    pub(crate) space: SpaceId,
    pub(crate) is_created: bool,
    pub(crate) changes: &'a [u8],
}

/// The key of an entry, and its value unless it is removed.
type StoredChange<'a> = (&'a [u8], Option<&'a [u8]>);

impl Tail {
    pub(crate) fn set(&mut self, number: u64, (space, key): RowKey, value: Option<Bytes>) {
        let (space, new) = (
            self.spaces.entry(space).or_default(),
            EntryVersion { number, value },
        );
        let versions = space.changes.entry(key.clone()).or_default();
        let replaced = versions.last().map_or(0, |it| it.size(&key));
        space.bytes = space.bytes + new.size(&key) - replaced;
        self.replaced_bytes += replaced;
        versions.push(new);
    }

    /// Adds a space that has no entry yet. A tail must have each space of its record.
    pub(super) fn add_space(&mut self, space: SpaceId) {
        self.spaces.entry(space).or_default();
    }

    /// Returns the last change of an entry.
    pub(super) fn get(&self, (space, key): &RowKey) -> Option<&EntryVersion> {
        self.spaces.get(space)?.changes.get(key)?.last()
    }

    /// Returns the last changes in a range.
    pub(super) fn range(&self, space: SpaceId, range: &RowRange) -> BTreeMap<Bytes, Option<Bytes>> {
        let changes = self
            .spaces
            .get(&space)
            .map(|it| it.changes.range::<Bytes, _>(&range.from..&range.to));
        let changes = changes.unwrap_or_default();
        changes
            .filter_map(|(key, all)| Some((key.clone(), all.last()?.value.clone())))
            .collect()
    }

    /// Returns whether some entries of a space may lie only in the store.
    pub(super) fn is_created(&self, space: SpaceId) -> bool {
        self.spaces.get(&space).is_some_and(|it| it.is_created)
    }

    pub(super) fn bytes_of(&self, space: SpaceId) -> usize {
        self.spaces.get(&space).map_or(0, |it| it.bytes)
    }

    /// Returns an upper bound for the encoded size of the tail in the newest save.
    pub(crate) fn bytes(&self) -> usize {
        let named = self.spaces.values().filter(|it| it.dropped_by.is_none());
        named.map(|it| SPACE_BYTES + it.bytes).sum()
    }

    pub(super) fn replaced_bytes(&self) -> usize {
        self.replaced_bytes
    }

    /// Returns the size of the values and their keys, without the removals.
    pub(super) fn value_bytes(&self) -> usize {
        let changes = self.spaces.values().flat_map(|it| &it.changes);
        changes
            .filter_map(|(key, all)| Some(all.last().filter(|it| it.value.is_some())?.size(key)))
            .sum()
    }

    /// Ends the write-back for the spaces that the save with this number does not name (T2).
    pub(super) fn drop_others(&mut self, number: u64, named: &Spaces) {
        for (id, space) in &mut self.spaces {
            if space.dropped_by.is_none() && !named.0.iter().any(|it| it.id == *id) {
                (space.dropped_by, space.in_store) = (Some(number), None);
            }
        }
    }

    /// Notes that the record of a save is confirmed.
    pub(crate) fn confirm(&mut self, number: u64, named: &Spaces) {
        self.confirmed = number;
        self.spaces
            .retain(|_, it| it.dropped_by.is_none_or(|by| by > number));
        for confirmed in &named.0 {
            let space = self.spaces.entry(confirmed.id).or_default();
            space.in_store = confirmed.in_store().filter(|_| space.dropped_by.is_none());
            for versions in space.changes.values_mut() {
                let count = versions.partition_point(|it| it.number <= number);
                // A removal is kept only to hide a row, so a space without rows does not need it.
                let keeps_last = versions[..count]
                    .last()
                    .is_some_and(|it| confirmed.has_rows || it.value.is_some());
                versions.drain(..count - usize::from(keeps_last));
            }
        }
        self.count_again();
    }

    /// Discards the changes of all saves after the save with this number.
    pub(super) fn discard_after(&mut self, number: u64) {
        for space in self.spaces.values_mut() {
            space.dropped_by.take_if(|by| *by > number);
            for versions in space.changes.values_mut() {
                versions.retain(|it| it.number <= number);
            }
        }
        self.count_again();
    }

    /// Returns the changes that may be written back (T2).
    pub(super) fn unwritten(&self) -> impl Iterator<Item = (RowSpace, &Bytes, &EntryVersion)> {
        let confirmed = if ActorMutation::WritesBackEarly.is_planted() {
            u64::MAX
        } else {
            self.confirmed
        };
        let spaces = self
            .spaces
            .values()
            .filter_map(|it| Some((it.in_store?, it)));
        spaces.flat_map(move |(in_store, space)| {
            space
                .as_of(confirmed)
                .map(move |(key, it)| (in_store, key, it))
        })
    }

    pub(crate) fn note_created(&mut self, space: SpaceId) {
        if let Some(space) = self.spaces.get_mut(&space) {
            space.is_created = true;
        }
    }

    /// Removes the changes that the store has confirmed as rows. Later versions stay (T3).
    pub(super) fn note_written_back(&mut self, written_back: &[(RowKey, EntryVersion)]) {
        for ((space, key), version) in written_back {
            if let Some(versions) = self
                .spaces
                .get_mut(space)
                .and_then(|it| it.changes.get_mut(key))
            {
                versions.retain(|it| {
                    it.number > version.number
                        && !ActorMutation::LeavesWithLaterChanges.is_planted()
                });
            }
        }
        self.count_again();
    }

    /// Returns the tail for the record of the save with this number.
    pub(crate) fn encode(&self, number: u64, named: &Spaces) -> Vec<u8> {
        let number = if ActorMutation::WritesLaterChanges.is_planted() {
            u64::MAX
        } else {
            number
        };
        let mut out = Vec::new();
        for named in &named.0 {
            let Some(space) = self.spaces.get(&named.id) else {
                continue;
            };
            let mut changes = Vec::with_capacity(space.bytes);
            for (key, version) in space
                .as_of(number)
                .filter(|(_, it)| named.has_rows || it.value.is_some())
            {
                put_bytes(&mut changes, key);
                changes.push(version.value.is_some().into());
                if let Some(value) = &version.value {
                    put_bytes(&mut changes, value);
                }
            }
            let stored = StoredTail {
                space: named.id,
                is_created: space.is_created,
                changes: &changes,
            };
            stored.put(&mut out);
        }
        out
    }

    /// Reads the tail of a confirmed record.
    pub(crate) fn decode(bytes: &[u8], named: &Spaces) -> Option<Self> {
        let mut tail = Self::default();
        for stored in StoredTail::all(bytes)? {
            tail.spaces.entry(stored.space).or_default().is_created = stored.is_created;
            for (key, value) in stored.changes()? {
                let key = (stored.space, Bytes::copy_from_slice(key));
                tail.set(0, key, value.map(Bytes::copy_from_slice));
            }
        }
        // A record that was truncated before its tail must not be mistaken for one without entries.
        let is_whole = named.0.iter().all(|it| tail.spaces.contains_key(&it.id));
        tail.confirm(0, named);
        is_whole.then_some(tail)
    }

    fn count_again(&mut self) {
        self.replaced_bytes = 0;
        for SpaceTail { changes, bytes, .. } in self.spaces.values_mut() {
            *bytes = 0;
            changes.retain(|key, versions| {
                let mut sizes = versions.iter().map(|it| it.size(key));
                *bytes += sizes.next_back().unwrap_or(0);
                self.replaced_bytes += sizes.sum::<usize>();
                !versions.is_empty()
            });
        }
    }
}

impl<'a> StoredTail<'a> {
    /// Divides the tail of a record into its spaces.
    pub(crate) fn all(bytes: &'a [u8]) -> Option<Vec<Self>> {
        let (mut input, mut all) = (PackedInput(bytes), Vec::new());
        while !input.0.is_empty() {
            all.push(Self {
                space: SpaceId(input.id()?),
                is_created: input.flag()?,
                changes: input.bytes()?,
            });
        }
        Some(all)
    }

    pub(crate) fn changes(self) -> Option<Vec<StoredChange<'a>>> {
        let (mut input, mut changes) = (PackedInput(self.changes), Vec::new());
        while !input.0.is_empty() {
            let (key, has_value) = (input.bytes()?, input.flag()?);
            let value = if has_value {
                Some(input.bytes()?)
            } else {
                None
            };
            changes.push((key, value));
        }
        Some(changes)
    }

    pub(crate) fn put(self, out: &mut Vec<u8>) {
        out.extend(self.space.0.to_le_bytes());
        out.push(self.is_created.into());
        put_bytes(out, self.changes);
    }
}

impl SpaceTail {
    /// Returns the last version of each entry up to the save with this number.
    fn as_of(&self, number: u64) -> impl Iterator<Item = (&Bytes, &EntryVersion)> {
        let changes = self.changes.iter();
        changes
            .filter_map(move |(key, all)| Some((key, all.iter().rfind(|it| it.number <= number)?)))
    }
}

impl EntryVersion {
    pub(super) fn size(&self, key: &[u8]) -> usize {
        CHANGE_BYTES + key.len() + self.value.as_ref().map_or(0, Bytes::len)
    }
}
