//! The encoding of an actor's tables as entries. Each value is one entry. Each schema is stored
//! once per table, in an entry of its own.
//!
//! ```text
//! key                       value
//! 0 table 0 schema:u64      the text of the schema
//! 1 table 0 key             shape:u64 schema:u64 archive        `schema` is the hash of the text
//! ```
//! These bytes are stored for ever. A value that expires has its time of expiry before the archive.

use std::ops::Bound;

use bytes::Bytes;

use super::expiry::expiry_block;
use super::key;
use super::key::sealed::Encode;
use crate::message::schema::OwnSchema;
use crate::message::{Storable, shape};
use crate::storage::record::PackedInput;
use crate::storage::stored::{archive_of, prefixed};
use crate::storage::{
    ActorEntries, PAGE_ROWS_MAX, ROW_KEY_BYTES_MAX, RowRange, SaveError, SpaceId, StoredState,
};

const SCHEMA: u8 = 0;
const VALUE: u8 = 1;
/// The longest encoded key. It has room for 256 bytes that must all be escaped.
const KEY_BYTES_MAX: usize = 528;
/// The largest archive of a value.
const VALUE_BYTES_MAX: usize = 128 << 10;

/// A table without its types.
#[derive(Clone, Copy)]
pub(crate) struct StoredTable<'a>(pub(crate) &'a str);

/// The entry of a value, and that of its schema.
pub(crate) struct EncodedEntry {
    pub(crate) key: Bytes,
    pub(crate) value: Bytes,
    pub(crate) schema: (Bytes, Bytes),
    /// The milliseconds for which the entry is kept. The save adds the time of expiry.
    pub(crate) kept: Option<u64>,
}

impl StoredTable<'_> {
    /// Returns the names of the tables that have had a value.
    pub(crate) async fn names(
        entries: &ActorEntries,
        space: SpaceId,
    ) -> Result<Vec<String>, SaveError> {
        let schemas = entries.all_below(space, &[VALUE]).await?;
        let names = schemas
            .iter()
            .filter_map(|(key, _)| key.split(|it| *it == 0).nth(1));
        let mut names: Vec<_> = names
            .map(|it| String::from_utf8_lossy(it).into_owned())
            .collect();
        names.dedup();
        Ok(names)
    }

    pub(crate) async fn has_entries(
        self,
        entries: &ActorEntries,
        space: SpaceId,
    ) -> Result<bool, SaveError> {
        let mut rest = self.range(Bound::Unbounded, Bound::Unbounded);
        while let Some(range) = rest {
            let page;
            (page, rest) = entries.page(space, RowRange { limit: 1, ..range }).await?;
            if !page.is_empty() {
                return Ok(true);
            }
        }
        Ok(false)
    }

    pub(crate) fn encode<V: Storable>(
        self,
        key: &(impl Encode + ?Sized),
        value: &V,
        kept: Option<u64>,
    ) -> Result<EncodedEntry, SaveError> {
        let (key, own, name) = (self.key(key), V::STORED_SCHEMA.own(), self.0);
        if self.own_part(&key).len() > KEY_BYTES_MAX {
            return Err(SaveError::Refused(format!(
                "a key of the table {name:?} is longer than 256 bytes"
            )));
        }
        let archive = archive_of(value).map_err(|error| {
            SaveError::Refused(format!(
                "a value of the table {name:?} cannot be encoded: {error}"
            ))
        })?;
        if archive.len() > VALUE_BYTES_MAX {
            return Err(SaveError::TooLarge(VALUE_BYTES_MAX as u64));
        }
        let (head, block) = (value_head(own), expiry_block(kept.is_some(), &archive));
        Ok(EncodedEntry {
            key,
            value: [head.as_flattened(), &block, &archive].concat().into(),
            kept,
            schema: (
                self.join(SCHEMA, &head[1]).into(),
                own.text.as_bytes().into(),
            ),
        })
    }

    /// Returns the key of an entry. A key that is too long for any entry is truncated, which does
    /// not change how it compares with the keys that can exist.
    pub(crate) fn key(self, key: &(impl Encode + ?Sized)) -> Bytes {
        let mut out = self.join(VALUE, &[]);
        key.encode(&mut out);
        out.truncate(ROW_KEY_BYTES_MAX - 1);
        out.into()
    }

    /// Returns the range between the keys of two entries; `None` if it is empty.
    pub(crate) fn range(self, start: Bound<Bytes>, end: Bound<Bytes>) -> Option<RowRange> {
        let after = |key: Bytes| Bytes::from([&key, &[0][..]].concat());
        let from = match start {
            Bound::Included(key) => key,
            Bound::Excluded(key) => after(key),
            Bound::Unbounded => self.join(VALUE, &[]).into(),
        };
        let to = match end {
            Bound::Included(key) => after(key),
            Bound::Excluded(key) => key,
            Bound::Unbounded => self.join(VALUE, &[0xff]).into(),
        };
        (from < to).then_some(RowRange {
            from,
            to,
            is_reversed: false,
            limit: PAGE_ROWS_MAX,
        })
    }

    /// Returns the user's key in the key of an entry.
    pub(crate) fn own_part(self, key: &[u8]) -> &[u8] {
        key.get(self.0.len() + 2..).unwrap_or_default()
    }

    pub(crate) fn key_as_json(self, key: &[u8]) -> String {
        key::to_json(self.own_part(key)).unwrap_or_else(|| "null".to_owned())
    }

    /// Returns a value in the form of a state, with its schema; `None` if it is damaged.
    pub(crate) async fn with_schema(
        self,
        entries: &ActorEntries,
        space: SpaceId,
        value: &[u8],
    ) -> Result<Option<StoredState>, SaveError> {
        let Some(key) = self.schema_key(value) else {
            return Ok(None);
        };
        let schema = entries.schema((space, key)).await?;
        Ok(schema.and_then(|it| Self::join_schema(&it, value)))
    }

    /// Returns the table of a value's entry; `None` for the entry of a schema.
    pub(crate) fn of_entry(key: &[u8]) -> Option<StoredTable<'_>> {
        let name = key.strip_prefix(&[VALUE])?.split(|it| *it == 0).next()?;
        str::from_utf8(name).ok().map(StoredTable)
    }

    /// Returns the key of the entry that has the schema of a value.
    pub(crate) fn schema_key(self, value: &[u8]) -> Option<Bytes> {
        Some(self.join(SCHEMA, value.get(8..16)?).into())
    }

    pub(crate) fn join_schema(schema: &[u8], value: &[u8]) -> Option<StoredState> {
        Some(StoredState {
            shape: PackedInput(value).number()?,
            bytes: prefixed(str::from_utf8(schema).ok()?, value.get(16..)?),
        })
    }

    fn join(self, kind: u8, rest: &[u8]) -> Vec<u8> {
        [&[kind], self.0.as_bytes(), &[0], rest].concat()
    }
}

/// Returns the shape and the hash with which the values of a type begin.
pub(crate) fn value_head(own: &OwnSchema) -> [[u8; 8]; 2] {
    [
        StoredState::shape_for(own.layout.shape),
        shape::start(&own.text),
    ]
    .map(u64::to_le_bytes)
}
