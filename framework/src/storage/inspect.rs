//! [`SavedEntries`]: the tables and the outbox of a record, as an operator reads them.

use std::fmt;
use std::ops::Bound;
use std::sync::Arc;
use std::time::SystemTime;

use bytes::Bytes;

use super::clock::time_of;
use super::entries::{ActorEntries, PAGE_ROWS_MAX, Spaces, Tail};
use super::outbox::saved_at;
use super::record::{KeyReceipt, ReplyFacts};
use super::tables::StoredTable;
use super::{GaveUp, Mark, RowRange, RowStore, SaveError, StoredState, UnsentMessage};

/// The entries of a record, for display. If the actor is running, the rows in the store may be
/// newer than the record.
pub struct SavedEntries(pub(super) ActorEntries, pub(super) Spaces);

/// One entry of a table.
#[derive(Debug)]
pub struct EntryFacts {
    /// The position of this entry. Pass it as `after` to get the entries that follow.
    pub position: Bytes,
    /// The key as JSON.
    pub key: String,
    /// The value with its schema; `None` if it is damaged.
    pub value: Option<StoredState>,
}

/// A durable message that, according to its sender's saved data, the receiver has not confirmed.
#[derive(Debug)]
pub struct UnsentFacts {
    /// The number, by which the message can be dropped.
    pub number: u64,
    /// The time of the send.
    pub saved_at: SystemTime,
    /// The name and the key of the receiver.
    pub receiver: (String, String),
    /// Whether this is an effect, whose receiver is a function.
    pub is_effect: bool,
    /// The receiver's method, or the kind of the effect.
    pub method: String,
    /// The arguments with their schema.
    pub arguments: StoredState,
    /// The end of an effect that was given up, and stays because no method takes its answer.
    pub gave_up: Option<GaveUp>,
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

    /// Returns up to `limit` entries of a table after a position. An empty page means that the
    /// table has no more entries.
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

    /// Returns up to `limit` idempotency keys of a record in their order, from the key `from` on.
    pub async fn replies(
        record: &StoredState,
        rows: Option<Arc<dyn RowStore>>,
        from: &str,
        limit: u16,
    ) -> Result<Vec<ReplyFacts>, SaveError> {
        let receipts = record.extras().unwrap_or_default().receipts;
        let mut found = record.reply_facts();
        found.retain(|it| *it.key >= *from);
        if let Some(Self(entries, spaces)) = Self::of(record, rows) {
            for space in spaces.expiring(0) {
                let mut rest = Some(RowRange {
                    from: KeyReceipt::entry_key(from),
                    to: Mark::default().key(),
                    is_reversed: false,
                    limit: limit.clamp(1, PAGE_ROWS_MAX),
                });
                let enough = found.len() + usize::from(limit);
                while let Some(range) = rest.take().filter(|_| found.len() < enough) {
                    let page;
                    (page, rest) = entries.page(space.id, range).await?;
                    found.extend(
                        page.iter()
                            .filter_map(|it| receipts.facts_of_entry(&it.0, &it.1)),
                    );
                }
            }
        }
        found.sort_by(|a, b| a.key.cmp(&b.key));
        found.truncate(limit.into());
        Ok(found)
    }

    /// Returns the unsent messages, oldest first.
    pub async fn unsent(&self) -> Result<Vec<UnsentFacts>, SaveError> {
        let all = self.0.read_outbox(&self.1).await?.0.into_iter();
        let facts = all
            .filter(|(_, is_confirmed)| !is_confirmed)
            .map(|(unsent, _)| UnsentFacts::of(unsent));
        Ok(facts.collect())
    }
}

impl UnsentFacts {
    pub(super) fn of(unsent: UnsentMessage) -> Self {
        let number = unsent.mark.number;
        let effect = unsent.effect.as_ref().filter(|it| it.then.is_none());
        Self {
            gave_up: effect.and_then(|it| GaveUp::of_answer(it.answer.as_ref()?)),
            number,
            saved_at: time_of(saved_at(number)),
            receiver: unsent.to.shown(),
            is_effect: unsent.effect.is_some(),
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
