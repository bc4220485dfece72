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
use super::{RowRange, RowStore, SaveError, StateStore, Storage, StoredState};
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
    let mut storage = load(
        store,
        Some(Courier {
            system,
            lease: Some(lease),
            is_unattended: true,
        }),
    )
    .await?;
    while let Some(entries) = storage.sending() {
        entries.outbox.needs_write().await;
        save_deliveries(&mut storage).await?;
    }
    Ok(())
}

/// Drops the message with this number, while no actor or courier uses the store. Returns false
/// unless the message is the first that waits for its receiver.
///
/// # Errors
/// The store has failed.
pub async fn drop_unsent(store: Arc<dyn StateStore>, number: u64) -> Result<bool, SaveError> {
    let mut storage = load(store, None).await?;
    let is_dropped = storage
        .sending()
        .is_some_and(|it| it.outbox.lock().drop_first(number));
    if is_dropped {
        save_deliveries(&mut storage).await?;
    }
    Ok(is_dropped)
}

/// The mark of one sender that its receiver has saved, and that is not released.
pub struct SavedMark {
    storage: Storage,
    mark: Mark,
    released: Option<u64>,
}

#[allow(clippy::missing_errors_doc)]
impl SavedMark {
    /// Reads the mark. Other code may use the store meanwhile.
    pub async fn read(store: Arc<dyn StateStore>, query: MarkQuery) -> Result<Self, SaveError> {
        let (storage, MarkQuery { life, released }) = (load(store, None).await?, query);
        let mut mark = Mark { life, number: 0 };
        if let Some((entries, space)) = storage.entries().zip(storage.saved.extras.spaces.marks())
            && let Some(value) = entries.get((space, mark.key())).await?
        {
            mark.number = PackedInput(&value).number().unwrap_or(0);
        }
        Ok(Self {
            storage,
            mark,
            released,
        })
    }

    /// Returns the number up to which the batch of the query is done; `None` if a release is due.
    pub fn answer(&self) -> Option<u64> {
        match self.released {
            Some(released) if (1..=released).contains(&self.mark.number) => None,
            released => released.or(Some(self.mark.number)),
        }
    }

    /// Releases the mark if that is due, and returns the answer. No other code may have used the
    /// store since the read.
    pub async fn release(mut self) -> Result<Option<u64>, SaveError> {
        if self.answer().is_none() {
            let change = match self.storage.saved.state {
                Some(_) => EntryChange::Release(self.mark),
                None => EntryChange::RemoveMark(self.mark),
            };
            self.storage.write(vec![Change::Entry(change)]).await?;
        }
        Ok(self.answer().or(self.released))
    }
}

async fn load(store: Arc<dyn StateStore>, courier: Option<Courier>) -> Result<Storage, SaveError> {
    let mut storage = Storage::new(store, courier);
    storage
        .load()
        .await
        .map_err(|it| SaveError::Failed(it.to_string()))?;
    Ok(storage)
}

async fn save_deliveries(storage: &mut Storage) -> Result<(), SaveError> {
    storage.saved = storage
        .write(vec![Change::Entry(EntryChange::Deliveries)])
        .await?;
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
