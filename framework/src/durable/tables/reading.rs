//! Reads the entries of a table, by key or by range, and converts values of other versions.

use std::any::TypeId;
use std::borrow::Borrow;
use std::collections::VecDeque;
use std::fmt;
use std::ops::{Bound, RangeBounds};

use bytes::Bytes;

use super::Table;
use super::entries::TableEntries;
use crate::actor::Actor;
use crate::actor::context::Context;
use crate::actor::system::System;
use crate::durable::saving::no_store;
use crate::durable::turn::TurnRecord;
use crate::message::{Body, Storable};
use crate::runtime::private_text::PrivateText;
use crate::storage::sealed::Encode;
use crate::storage::{
    ClockReading, PAGE_ROWS_MAX, RowRange, SaveError, StateStore, StoredState, TableKey, expiry_of,
    value_head,
};

/// The rows in the first page of a cursor without a limit. Each further page has twice as many.
const FIRST_PAGE_ROWS: u16 = 64;

/// Reason why an entry was not read. The read has changed nothing. It can be a reply, also to
/// another node.
#[quorate::message]
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[non_exhaustive]
pub enum ReadError {
    /// The store did not answer, for this reason. A later read may succeed.
    #[error("the table was not read: {}", PrivateText(.0))]
    Unavailable(#[message(private)] String),
    /// An entry does not fit the types of the table. The text names the entry and the difference.
    #[error("{}", PrivateText(.0))]
    Unreadable(#[message(private)] String),
}

/// The entries of a range, in the order of their keys. [`Context::range`] returns it.
///
/// It borrows the context, so no entry changes while it is read.
#[must_use = "a range is read by `collect` or `next`"]
pub struct TableCursor<'c, K, V> {
    /// `None` for an actor that has no entry in any table.
    reader: Result<Option<TableReader<'c, K, V>>, ReadError>,
    page: VecDeque<(Bytes, Bytes)>,
    rest: Option<RowRange>,
    left: usize,
    has_begun: bool,
    /// Whether the type of the stored keys must be checked if the range turns out empty. Keys of
    /// another type may sort outside of the bounds. Cleared once a key has been read.
    may_hide_keys: bool,
    /// The stored size of the values so far.
    pub(crate) read_bytes: usize,
}

/// One table of one actor.
struct TableReader<'c, K, V> {
    table: Table<K, V>,
    entries: TableEntries<'c>,
    store: &'c dyn StateStore,
    turn: &'c TurnRecord,
    system: &'c System,
    actor: &'static str,
    /// The first bytes of a value that needs no conversion.
    own_head: [[u8; 8]; 2],
}

impl<A: Actor> Context<A> {
    /// Returns the value of a key in a [`Table`]. A read sees all earlier saves of this actor.
    ///
    /// # Errors
    /// See [`ReadError`]. A value that cannot be read is an error, and never `None`. A missing key
    /// is an error too if the table's stored keys have another type.
    ///
    /// # Cancel safety
    /// May be dropped at any time.
    pub fn get<'c, K, Q, V>(
        &'c self,
        table: Table<K, V>,
        key: &Q,
    ) -> impl Future<Output = Result<Option<V>, ReadError>> + Send + use<'c, A, K, Q, V>
    where
        K: TableKey + Borrow<Q>,
        Q: Encode + ?Sized,
        V: Storable,
    {
        let (reader, key) = (self.reader(table), table.stored().key(key));
        async move {
            let Some(reader) = reader? else {
                return Ok(None);
            };
            let value = reader.entries.get(&key).await;
            match value.map_err(|it| reader.failed(it))? {
                Some(value) if has_expired(reader.store, &value).await => Ok(None),
                Some(value) => reader.value(&key, &value).await.map(Some),
                None => reader.check_key_type().await.map(|()| None),
            }
        }
    }

    /// Returns the entries of a [`Table`] whose keys are in a range; `..` stands for all.
    pub fn range<K: TableKey, V: Storable>(
        &self,
        table: Table<K, V>,
        keys: impl RangeBounds<K>,
    ) -> TableCursor<'_, K, V> {
        let [start, end] =
            [keys.start_bound(), keys.end_bound()].map(|it| it.map(|key| table.stored().key(key)));
        let has_bound = start != Bound::Unbounded || end != Bound::Unbounded;
        let range = table.stored().range(start, end);
        TableCursor {
            reader: self.reader(table),
            page: VecDeque::new(),
            may_hide_keys: has_bound && range.is_some(),
            rest: range.map(|it| RowRange {
                limit: FIRST_PAGE_ROWS,
                ..it
            }),
            left: usize::MAX,
            has_begun: false,
            read_bytes: 0,
        }
    }

    fn reader<K: TableKey, V: Storable>(
        &self,
        table: Table<K, V>,
    ) -> Result<Option<TableReader<'_, K, V>>, ReadError> {
        (table.note_use(self.system(), A::NAME)).map_err(ReadError::Unreadable)?;
        let durable = self.durable_ref().filter(|it| !it.record().needs_load());
        let durable = durable.ok_or_else(|| unavailable(no_store()))?;
        durable.turn().note_read();
        Ok(
            TableEntries::of(durable.record(), durable.staged()).map(|entries| TableReader {
                table,
                entries,
                store: &**durable.record().store(),
                turn: durable.turn(),
                system: self.system(),
                actor: A::NAME,
                own_head: value_head(V::STORED_SCHEMA.own()),
            }),
        )
    }
}

impl<K: TableKey, V: Storable> TableCursor<'_, K, V> {
    /// Reverses the order, so that the highest key comes first.
    ///
    /// # Panics
    /// After [`next`](Self::next).
    pub fn rev(mut self) -> Self {
        assert!(!self.has_begun, "a range was reversed after it was read");
        if let Some(range) = &mut self.rest {
            range.is_reversed ^= true;
        }
        self
    }

    /// Ends the range after so many entries, in the order in which they are read.
    pub fn limit(mut self, count: usize) -> Self {
        self.left = count;
        if let Some(range) = &mut self.rest {
            range.limit = u16::try_from(count)
                .unwrap_or(u16::MAX)
                .clamp(1, PAGE_ROWS_MAX);
        }
        self
    }

    /// Returns the next entry, or `None` at the end. One page at a time is in memory.
    ///
    /// # Errors
    /// After [`ReadError::Unreadable`], the next call returns the following entry. After any other
    /// error, it tries the same entry again.
    ///
    /// # Cancel safety
    /// May be dropped at any time, and no entry is skipped.
    pub async fn next(&mut self) -> Result<Option<(K, V)>, ReadError> {
        self.has_begun = true;
        let Some(reader) = self.reader.as_ref().map_err(Clone::clone)? else {
            return Ok(None);
        };
        while self.left > 0
            && self.page.is_empty()
            && let Some(range) = self.rest.clone()
        {
            let (page, rest) = reader
                .entries
                .page(range)
                .await
                .map_err(|it| reader.failed(it))?;
            self.page = without_expired(reader.store, page).await.into();
            self.rest = rest.map(|it| RowRange {
                limit: PAGE_ROWS_MAX.min(2 * it.limit),
                ..it
            });
        }
        let Some((key, value)) = self.page.front().filter(|_| self.left > 0) else {
            if self.may_hide_keys && self.left > 0 {
                let checked = reader.check_key_type().await;
                self.may_hide_keys = matches!(checked, Err(ReadError::Unavailable(_)));
                checked?;
            }
            return Ok(None);
        };
        self.may_hide_keys = false;
        let entry = reader
            .value(key, value)
            .await
            .and_then(|value| Ok((reader.key(key)?, value)));
        if !matches!(entry, Err(ReadError::Unavailable(_))) {
            self.read_bytes += value.len();
            self.page.pop_front();
            self.left -= 1;
        }
        entry.map(Some)
    }

    /// Returns all remaining entries. Give a range that may be large a [`limit`](Self::limit).
    ///
    /// # Errors
    /// The first error of [`next`](Self::next).
    pub async fn collect(mut self) -> Result<Vec<(K, V)>, ReadError> {
        let mut entries = Vec::new();
        while let Some(entry) = self.next().await? {
            entries.push(entry);
        }
        Ok(entries)
    }
}

impl<K: TableKey, V: Storable> TableReader<'_, K, V> {
    fn key(&self, key: &[u8]) -> Result<K, ReadError> {
        decode_key(self.table.stored().own_part(key)).ok_or_else(|| {
            self.unreadable(
                key,
                "its key has another type; other keys need a table of another name",
            )
        })
    }

    /// Makes sure that an entry is not missing only because the type of the keys has changed.
    async fn check_key_type(&self) -> Result<(), ReadError> {
        let (table, fits) = ((self.table.name, TypeId::of::<K>()), |it: &[u8]| {
            decode_key::<K>(it).is_some()
        });
        let Some((saved, space)) = self.entries.saved else {
            return Ok(());
        };
        let misfit = Box::pin(saved.misfit(space, table, fits)).await;
        let misfit = misfit.map_err(|it| self.failed(it))?;
        misfit.map_or(Ok(()), |key| self.key(&key).map(drop))
    }

    async fn value(&self, key: &[u8], value: &Bytes) -> Result<V, ReadError> {
        let decoded = if let Some(archive) = value.strip_prefix(self.own_head.as_flattened()) {
            self.system
                .read_saved(|| V::decode_stored(&Body::new(value.slice_ref(archive))))
        } else {
            let other_type = || self.unreadable(key, "it was staged with another type");
            let (saved, space) = self.entries.saved.ok_or_else(other_type)?;
            let stored = self
                .table
                .stored()
                .with_schema(saved, space, value)
                .await
                .map_err(|it| self.failed(it))?;
            let data = stored.as_ref().and_then(StoredState::data);
            let data = data.ok_or_else(|| self.unreadable(key, "its value is damaged"))?;
            let converted = self
                .table
                .types(self.actor)
                .in_system(self.system)
                .convert(data);
            let (reader, body) = converted.map_err(|why| {
                self.unreadable(key, format_args!("{why}; read its type by `Table::from`"))
            })?;
            self.system
                .read_saved(|| self.table.readers()[reader].1(&body))
        };
        decoded.map_err(|error| self.unreadable(key, error))
    }

    fn failed(&self, error: SaveError) -> ReadError {
        self.turn.note_failed_read();
        unavailable(error)
    }

    fn unreadable(&self, key: &[u8], why: impl fmt::Display) -> ReadError {
        let (name, key) = (self.table.name, self.table.stored().key_as_json(key));
        ReadError::Unreadable(format!(
            "the entry {key} of the table {name:?} cannot be read: {why}"
        ))
    }
}

/// Returns whether a value has expired. This is async, because a node that has just started may
/// have to wait for the store's clock.
async fn has_expired(store: &dyn StateStore, value: &[u8]) -> bool {
    match expiry_of(value) {
        Some(expires) => expires <= ClockReading::of(&*store.clock()).await.passed,
        None => false,
    }
}

async fn without_expired(
    store: &dyn StateStore,
    mut page: Vec<(Bytes, Bytes)>,
) -> Vec<(Bytes, Bytes)> {
    if page.iter().any(|(_, value)| expiry_of(value).is_some()) {
        let passed = ClockReading::of(&*store.clock()).await.passed;
        page.retain(|(_, value)| expiry_of(value).is_none_or(|it| it > passed));
    }
    page
}

fn decode_key<K: TableKey>(mut input: &[u8]) -> Option<K> {
    K::decode(&mut input).filter(|_| input.is_empty())
}

fn unavailable(error: SaveError) -> ReadError {
    ReadError::Unavailable(match error {
        SaveError::Failed(why) => why,
        _ => "the store did not answer in time".to_owned(),
    })
}

impl<K, V> fmt::Debug for TableCursor<'_, K, V> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("TableCursor")
    }
}
