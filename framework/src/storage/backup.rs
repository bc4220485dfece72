//! Reads and rebuilds a record and its entries in the form that a backup uses.
//!
//! In a backup, a record lists its spaces (its sets of entries), but has no tail (the recently
//! changed entries). Instead, all entries follow the record, each with the index of its space,
//! whether the entry came from the tail or from a row.

use std::collections::BTreeMap;

use bytes::Bytes;

use super::entries::{PAGE_ROWS_MAX, Space, SpaceKind, Spaces, Tail};
use super::record::{Extras, KeyReceipts, ReplyFacts};
use super::tables::StoredTable;
use super::{
    Contents, ROW_KEY_BYTES_MAX, RecordFormat, RowKey, RowRange, RowSpace, SaveError, SavedEntries,
    SpaceId, StoredState, UnsentFacts, UnsentMessage,
};

/// The limit on the total size of the schemas that an `EntryReader` keeps for one actor.
const SCHEMA_BYTES_MAX: usize = 16 << 20;

/// A key that sorts after the key of every entry.
const END: &[u8] = &[0xff; 10];

/// Decodes the entries of one actor. They must be read in the order of the backup, because the
/// schema of a table comes before its values.
#[derive(Debug, Default)]
pub struct EntryReader {
    spaces: Spaces,
    receipts: KeyReceipts,
    schemas: BTreeMap<Bytes, Bytes>,
    schema_bytes: usize,
}

/// The meaning of an entry.
#[derive(Debug)]
pub enum EntryContent {
    /// The name of a table, a key as JSON, and the value, which is `None` if it is damaged.
    Value(String, String, Option<StoredState>),
    /// A durable message.
    Unsent(UnsentFacts),
    /// The flag that says that the receiver has confirmed the preceding message.
    Confirmation,
    /// An idempotency key.
    Reply(ReplyFacts),
    /// A schema, or a mark: the highest message number that the actor has handled from one outbox.
    Other,
}

/// Puts a record of a backup together again, with new spaces.
pub struct RestoredRecord {
    contents: Contents,
    tail: Tail,
    /// Set if the restore drops the outbox's messages. It has the space of the outbox, and a flag
    /// that is set if the actor awaits the answer of one of the dropped effects. If the flag is
    /// set, the outbox must stay, to deliver that answer.
    dropped: Option<(SpaceId, bool)>,
}

#[doc(hidden)]
impl StoredState {
    /// Returns the record for a backup; `None` if it is damaged.
    pub fn without_tail(self) -> Option<Self> {
        let mut contents = Contents::unpack(Some(self))?;
        contents.extras.tail.clear();
        contents.pack()
    }
}

impl SavedEntries {
    /// Returns the number of spaces.
    pub fn space_count(&self) -> usize {
        self.1.0.len()
    }

    /// Returns the entries of a space from a key on, and the key from which the next page begins.
    #[allow(clippy::missing_errors_doc)]
    pub async fn raw_page(
        &self,
        space: usize,
        from: Bytes,
    ) -> Result<(Vec<(Bytes, Bytes)>, Option<Bytes>), SaveError> {
        let Some(space) = self.1.0.get(space).filter(|_| from < END) else {
            return Ok((Vec::new(), None));
        };
        let range = RowRange {
            from,
            to: END.into(),
            is_reversed: false,
            limit: PAGE_ROWS_MAX,
        };
        let (entries, rest) = self.0.page(space.id, range).await?;
        Ok((entries, rest.map(|it| it.from)))
    }
}

impl EntryReader {
    /// Creates a reader for the entries of this record. Returns `None` if its spaces are damaged.
    pub fn of(record: &StoredState) -> Option<Self> {
        let extras = if record.has_entries() {
            record.extras()?
        } else {
            Extras::default()
        };
        Some(Self {
            spaces: extras.spaces,
            receipts: extras.receipts,
            ..Self::default()
        })
    }

    /// Returns whether the record has a space with this index, and the key is valid.
    pub fn fits(&self, space: usize, key: &[u8]) -> bool {
        space < self.spaces.0.len() && is_key(key)
    }

    /// Returns whether this is the index of the outbox.
    pub fn is_outbox(&self, space: usize) -> bool {
        matches!(self.kind(space), Some(SpaceKind::Outbox { .. }))
    }

    /// Decodes the next entry of the backup.
    pub fn read(&mut self, space: usize, key: Bytes, value: Bytes) -> EntryContent {
        match (self.kind(space), StoredTable::of_entry(&key)) {
            (Some(SpaceKind::Tables), Some(table)) => {
                let schema = table
                    .schema_key(&value)
                    .and_then(|it| self.schemas.get(&it));
                let value = schema.and_then(|it| StoredTable::join_schema(it, &value));
                EntryContent::Value(table.0.to_owned(), table.key_as_json(&key), value)
            }
            (Some(SpaceKind::Tables), None) if self.schema_bytes < SCHEMA_BYTES_MAX => {
                self.schema_bytes += key.len() + value.len();
                self.schemas.insert(key, value);
                EntryContent::Other
            }
            (Some(SpaceKind::Outbox { .. }), _) if value.is_empty() => EntryContent::Confirmation,
            (Some(SpaceKind::Outbox { .. }), _) => UnsentMessage::of_entry(&key, &value)
                .map_or(EntryContent::Other, |it| {
                    EntryContent::Unsent(UnsentFacts::of(it))
                }),
            (Some(SpaceKind::Expiring { .. }), _) => (self.receipts.facts_of_entry(&key, &value))
                .map_or(EntryContent::Other, EntryContent::Reply),
            _ => EntryContent::Other,
        }
    }

    /// Returns the value of an outbox entry with its actors renamed according to `names`. Returns
    /// `None` if `names` is empty or the entry cannot be decoded.
    pub fn readdressed(
        (key, value): (&Bytes, &Bytes),
        names: &BTreeMap<String, String>,
    ) -> Option<Bytes> {
        (!names.is_empty()).then_some(())?;
        let mut unsent = UnsentMessage::of_entry(key, value)?;
        unsent.readdress(names);
        Some(unsent.entry(RecordFormat::of_entry(value)).1)
    }

    fn kind(&self, space: usize) -> Option<SpaceKind> {
        Some(self.spaces.0.get(space)?.kind)
    }
}

impl RestoredRecord {
    /// Starts to rebuild a record that has entries. Returns `None` if the record is damaged.
    pub fn new(
        record: StoredState,
        keeps_outbox: bool,
        new_space: impl Fn() -> SpaceId,
    ) -> Option<Self> {
        let (mut contents, mut tail) = (Contents::unpack(Some(record))?, Tail::default());
        let spaces = &mut contents.extras.spaces;
        for space in &mut spaces.0 {
            space.id = new_space();
        }
        tail.confirm(0, spaces);
        for space in spaces.0.iter().filter(|it| it.has_rows) {
            tail.note_created(space.id);
        }
        let dropped = spaces
            .outbox()
            .filter(|_| !keeps_outbox)
            .map(|it| (it, false));
        Some(Self {
            contents,
            tail,
            dropped,
        })
    }

    /// Returns the spaces that the store must create.
    pub fn row_spaces(&self) -> Vec<RowSpace> {
        let spaces = self.contents.extras.spaces.0.iter();
        spaces.filter_map(Space::in_store).collect()
    }

    /// Adds an entry to `rows`, which the caller must write, or to the tail if its space has no
    /// rows. Returns the size of the tail, or `None` if the space or the key is invalid.
    pub fn add(
        &mut self,
        space: usize,
        key: Bytes,
        mut value: Bytes,
        rows: &mut Vec<(RowKey, Option<Bytes>)>,
    ) -> Option<usize> {
        let spaces = &self.contents.extras.spaces;
        let space = spaces.0.get(space).filter(|_| is_key(&key))?;
        if let Some((_, wants_answer)) = self.dropped.as_mut().filter(|it| it.0 == space.id) {
            let unsent = UnsentMessage::of_entry(&key, &value);
            let Some(rest) = unsent.and_then(UnsentMessage::into_dropped) else {
                return Some(self.tail.bytes());
            };
            (value, *wants_answer) = (rest.entry(self.contents.format).1, true);
        }
        if space.has_rows {
            rows.push(((space.id, key), Some(value)));
        } else {
            self.tail.set(0, (space.id, key), Some(value));
        }
        Some(self.tail.bytes())
    }

    /// Returns the finished record. The caller must write all its rows before saving it.
    pub fn finish(mut self) -> Option<StoredState> {
        let extras = &mut self.contents.extras;
        if let Some((outbox, false)) = self.dropped {
            extras.spaces.remove(Some(outbox));
            extras.effects = extras.effects.forgotten();
        }
        extras.tail = self.tail.encode(0, &extras.spaces);
        self.contents.pack()
    }
}

fn is_key(key: &[u8]) -> bool {
    (1..=ROW_KEY_BYTES_MAX).contains(&key.len()) && key < END
}
