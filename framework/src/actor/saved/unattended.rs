//! Work on the entries of an actor without that actor: for its cluster, and for operators.

use std::fmt;
use std::ops::Bound;
use std::sync::Arc;
use std::time::SystemTime;

use bytes::Bytes;

use super::change::Change;
use super::clock::time_of;
use super::encoding::PackedInput;
use super::entries::{ActorEntries, EntryChange, PAGE_ROWS_MAX, Spaces, Tail};
use super::sends::{Courier, Mark, MarkQuery, UnsentMessage, saved_at};
use super::tables::StoredTable;
use super::{OpenRecord, RowRange, RowStore, SaveError, StateStore, StoredState};
use crate::actor::system::System;
use crate::lease::Lease;

/// Delivers the outbox in a store, and completes when it is empty. No actor may use the store
/// until the future is dropped. A save may be in doubt then.
///
/// # Errors
/// The store has failed. The messages stay.
pub async fn deliver_unsent(
    system: System,
    lease: Lease,
    store: Arc<dyn StateStore>,
) -> Result<(), SaveError> {
    let courier = Courier {
        system,
        lease: Some(lease),
        is_unattended: true,
    };
    let mut record = load(OpenRecord::new(store, Some(courier))).await?;
    while let Some(entries) = record.sending() {
        entries.outbox.needs_write().await;
        save(&mut record, EntryChange::Deliveries).await?;
    }
    Ok(())
}

/// Drops the messages with these numbers, while no actor or courier uses the store. Returns how
/// many of them were still waiting.
///
/// # Errors
/// The store has failed. Some of the messages may be dropped.
pub async fn drop_unsent(
    store: Arc<dyn StateStore>,
    numbers: Vec<u64>,
) -> Result<usize, SaveError> {
    let mut record = load(OpenRecord::new(store, None)).await?;
    let Some(entries) = record.sending().cloned() else {
        return Ok(0);
    };
    let count = entries
        .outbox
        .lock()
        .drop_all(&numbers.into_iter().collect());
    while entries.outbox.lock().write_at().is_some() {
        save(&mut record, EntryChange::Deliveries).await?;
    }
    Ok(count)
}

/// Returns the number up to which a receiver has handled the batch of a query; `None` if
/// [`release_mark`] must follow. Other code may use the store meanwhile.
///
/// # Errors
/// The store has failed.
pub async fn read_mark(
    store: Arc<dyn StateStore>,
    query: MarkQuery,
) -> Result<Option<u64>, SaveError> {
    let mark = saved_mark(&load(OpenRecord::shared(store)).await?, query).await?;
    Ok((!query.releases(mark)).then(|| query.released.unwrap_or(mark.number)))
}

/// Releases a mark, while no other code uses the store. Returns the number of the release. The mark
/// of a receiver that has no state, and that no attempt `starts`, need not stay for late attempts.
///
/// # Errors
/// The store has failed.
pub async fn release_mark(
    store: Arc<dyn StateStore>,
    query: MarkQuery,
    starts: bool,
) -> Result<Option<u64>, SaveError> {
    let mut record = load(OpenRecord::new(store, None)).await?;
    let mark = saved_mark(&record, query).await?;
    if query.releases(mark) {
        let change = if starts || record.state().is_some() {
            EntryChange::Release(mark)
        } else {
            EntryChange::RemoveMark(mark)
        };
        save(&mut record, change).await?;
    }
    Ok(query.released)
}

/// Returns the mark that is not released. Its number is 0 if there is none.
async fn saved_mark(
    record: &OpenRecord,
    MarkQuery { life, .. }: MarkQuery,
) -> Result<Mark, SaveError> {
    let mut mark = Mark { life, number: 0 };
    if let Some((entries, space)) = record
        .entries()
        .zip(record.contents().extras.spaces.marks())
        && let Some(value) = entries.get((space, mark.key())).await?
    {
        mark.number = PackedInput(&value).number().unwrap_or(0);
    }
    Ok(mark)
}

impl MarkQuery {
    fn releases(self, mark: Mark) -> bool {
        (1..=self.released.unwrap_or(0)).contains(&mark.number)
    }
}

async fn load(mut record: OpenRecord) -> Result<OpenRecord, SaveError> {
    record
        .load()
        .await
        .map_err(|it| SaveError::Failed(it.to_string()))?;
    Ok(record)
}

async fn save(record: &mut OpenRecord, change: EntryChange) -> Result<(), SaveError> {
    let saved = record
        .write(vec![Change::Entry(change)], None, None)
        .await?;
    record.accept(saved);
    Ok(())
}

/// The entries of a record, for display. If the actor runs, rows may be newer than the record.
pub struct SavedEntries(pub(super) ActorEntries, pub(super) Spaces);

/// One entry of a table.
#[derive(Debug)]
pub struct EntryFacts {
    /// The position after which the next page begins.
    pub position: Bytes,
    /// The key as JSON.
    pub key: String,
    /// The value with its schema; `None` if it is damaged.
    pub value: Option<StoredState>,
}

/// One message that its receiver has not confirmed, as far as its sender has saved that.
#[derive(Debug)]
pub struct UnsentFacts {
    /// The number, by which the message can be dropped.
    pub number: u64,
    /// The time of the send.
    pub saved_at: SystemTime,
    /// The name and the key of the receiver.
    pub receiver: (String, String),
    /// The receiver's method.
    pub method: String,
    /// The arguments with their schema.
    pub arguments: StoredState,
}

#[allow(clippy::missing_errors_doc)]
impl SavedEntries {
    /// Returns `None` for a record without entries, or with damaged ones.
    pub fn of(record: &StoredState, rows: Option<Arc<dyn RowStore>>) -> Option<Self> {
        let extras = record.extras().filter(|it| !it.spaces.is_empty())?;
        let tail = Tail::decode(&extras.tail, &extras.spaces)?;
        Some(Self(ActorEntries::new(rows, tail), extras.spaces))
    }

    /// Returns the names of the tables that have had an entry.
    pub async fn tables(&self) -> Result<Vec<String>, SaveError> {
        match self.1.tables() {
            Some(space) => StoredTable::names(&self.0, space).await,
            None => Ok(Vec::new()),
        }
    }

    /// Returns up to `limit` entries of a table after a position. Only the last page is empty.
    pub async fn page(
        &self,
        table: &str,
        after: Option<Bytes>,
        limit: u16,
    ) -> Result<Vec<EntryFacts>, SaveError> {
        let (table, limit) = (StoredTable(table), limit.clamp(1, PAGE_ROWS_MAX));
        let (mut rest, mut found) = (table.range(Bound::Unbounded, Bound::Unbounded), Vec::new());
        if let Some(after) = after {
            rest = rest
                .filter(|it| it.from <= after)
                .and_then(|it| it.after(&after));
        }
        while found.is_empty()
            && let Some((space, range)) = self.1.tables().zip(rest.take())
        {
            let page;
            (page, rest) = self.0.page(space, RowRange { limit, ..range }).await?;
            for (position, value) in page.into_iter().take(limit.into()) {
                let value = table.with_schema(&self.0, space, &value).await?;
                found.push(EntryFacts {
                    key: table.key_as_json(&position),
                    position,
                    value,
                });
            }
        }
        Ok(found)
    }

    /// Returns the unsent messages, oldest first.
    pub async fn unsent(&self) -> Result<Vec<UnsentFacts>, SaveError> {
        let all = self.0.read_outbox(&self.1).await?.into_iter();
        let facts = all
            .filter(|(_, is_confirmed)| !is_confirmed)
            .map(|(unsent, _)| UnsentFacts::of(unsent));
        Ok(facts.collect())
    }
}

impl UnsentFacts {
    pub(super) fn of(unsent: UnsentMessage) -> Self {
        let (number, (name, key)) = (unsent.mark.number, unsent.to.parts());
        Self {
            number,
            saved_at: time_of(saved_at(number)),
            receiver: (name.to_owned(), key.to_owned()),
            method: unsent.message.method,
            arguments: unsent.message.arguments,
        }
    }
}

impl fmt::Debug for SavedEntries {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("SavedEntries")
    }
}
