//! [`ArchiveItem`]: one version of a record, of a row or of an effect (H2). Pure code.
//! `journal/mod.rs` defines the terms.
//!
//! Archives store these types as postcard, in the order of [`ItemId`]. So fields must stay as they
//! are, and variants may only be appended.

use bytes::Bytes;
use quorate::durable::StoredState;
use serde::{Deserialize, Serialize};

use super::ticks::Tick;
use crate::id::Part;
use crate::lease::State;
use crate::records::Record;

/// A rough estimate of the memory that an item needs in addition to its keys and values.
const ITEM_BYTES: usize = 320;

pub(crate) type ArchiveItem = (ItemId, ItemValue);

/// The sort key of an item. All versions of one record or row are adjacent, oldest first.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub(crate) struct ItemId {
    /// Effects come after all other items, so that a reader can list them alone.
    pub(crate) is_effect: bool,
    pub(crate) part: Part,
    pub(crate) key: String,
    pub(crate) slot: ItemSlot,
    /// The tick at which this version was confirmed, or 0 for an item of a base.
    pub(crate) tick: Tick,
    pub(crate) epoch: u64,
}

#[derive(Clone, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub(crate) enum ItemSlot {
    Record,
    /// The id of a space, such as a table, and the key of a row in it. An empty key marks the start
    /// of the space: all its rows are known from this item on.
    Row(u128, Bytes),
    /// The number of an effect in its outbox.
    Effect(u64),
}

#[derive(Clone, Serialize, Deserialize)]
pub(crate) enum ItemValue {
    /// A record that was saved. The changes of its rows are separate items. A blank record means
    /// that the key was deleted.
    Saved(Record),
    /// Like `Saved`, but the node has read the record from its store rather than written it.
    Loaded(Record),
    /// The value of a row or the entry of an effect; `None` removes a row.
    Entry(Option<Bytes>),
}

impl ItemId {
    /// Returns the id of a record in a base, which comes before all other items of its actor.
    pub(crate) fn of_actor(part: &Part, key: &str) -> Self {
        Self {
            is_effect: false,
            part: part.clone(),
            key: key.to_owned(),
            slot: ItemSlot::Record,
            tick: 0,
            epoch: 0,
        }
    }

    /// Returns the item for a row of the same actor and tick.
    pub(crate) fn row(&self, space: u128, key: Bytes, value: Option<Bytes>) -> ArchiveItem {
        let slot = ItemSlot::Row(space, key);
        (
            Self {
                slot,
                ..self.clone()
            },
            ItemValue::Entry(value),
        )
    }

    /// Returns the item which says that all rows of a space are known.
    pub(crate) fn start_of_space(&self, space: u128) -> ArchiveItem {
        self.row(space, Bytes::new(), None)
    }

    /// Takes the rows and the effects out of the record of this actor. A damaged record stays as
    /// it is, so that a restore reports it.
    pub(crate) fn split(&self, record: &mut Record) -> Vec<ArchiveItem> {
        let Some(split) = with_entries(record).and_then(|it| it.split_rows()) else {
            return Vec::new();
        };
        if let Some(StoredState { shape, bytes }) = split.rest {
            let bytes = bytes.into();
            record.state = Some(State { shape, bytes });
        }
        let starts = split.new_spaces.iter().map(|it| self.start_of_space(it.0));
        let rows = (split.rows.into_iter()).map(|((space, key), it)| self.row(space.0, key, it));
        let effects = split.effects.into_iter().map(|(number, entry)| {
            let id = Self {
                is_effect: true,
                slot: ItemSlot::Effect(number),
                ..self.clone()
            };
            (id, ItemValue::Entry(Some(entry)))
        });
        starts.chain(rows).chain(effects).collect()
    }

    /// Returns the memory that this id and a value take, roughly.
    pub(crate) fn size_with(&self, value: &ItemValue) -> usize {
        let row_key = match &self.slot {
            ItemSlot::Row(_, key) => key.len(),
            ItemSlot::Record | ItemSlot::Effect(_) => 0,
        };
        ITEM_BYTES + self.key.len() + row_key + value.size()
    }
}

impl ItemValue {
    pub(super) fn size(&self) -> usize {
        match self {
            Self::Saved(record) | Self::Loaded(record) => record.size(),
            Self::Entry(value) => value.as_ref().map_or(0, Bytes::len),
        }
    }
}

fn with_entries(record: &Record) -> Option<StoredState> {
    let State { shape, bytes } = record.state.as_ref()?;
    let packed = (*shape == StoredState::PACKED_SHAPE).then(|| StoredState {
        shape: *shape,
        bytes: bytes.to_vec(),
    });
    packed.filter(StoredState::has_entries)
}
