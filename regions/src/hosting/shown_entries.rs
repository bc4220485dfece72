//! [`ShownEntries`]: the tables and the unsent messages of an actor as JSON, for operators.
//!
//! Nodes exchange these types, so their fields must stay as they are. While an actor runs, the
//! entries that are shown may come from different moments.

use std::collections::BTreeMap;
use std::sync::Arc;

use bytes::Bytes;
use quorate::durable::{SaveError, StoredState};
use quorate::host::{RowStore, SavedEntries, UnsentFacts};
use quorate::message;
use serde::{Deserialize, Serialize};

use crate::records::WallTime;

/// The most entries of each table in an overview. `PAGE_ENTRIES` is the most in a page of one
/// table.
const FIRST_ENTRIES: u16 = 10;
const PAGE_ENTRIES: u16 = 500;

/// The name under which the replies of calls with an idempotency key are shown.
pub(crate) const REPLIES: &str = "quorate.replies";

/// The most messages in an overview.
const MESSAGES_MAX: usize = 100;

/// The size limit for the JSON of one value. It is also the budget for a whole answer: once the
/// values have reached this size, no more are added.
pub(super) const JSON_BYTES_MAX: usize = 1 << 20;

/// The answer to an operator who names an unknown message.
pub(crate) const NOT_WAITING: &str =
    "no message with this number waits; `quorate state` lists the unsent messages";

/// The start of a page of one table.
#[message]
#[derive(Clone)]
pub(crate) struct TablePosition {
    pub(crate) table: String,
    /// The `next` of the page before; empty for the first page.
    pub(crate) after: Vec<u8>,
}

/// Some entries of one actor.
#[derive(Default, Serialize, Deserialize)]
#[serde(default)]
pub(crate) struct ShownEntries {
    pub(crate) tables: Vec<ShownTable>,
    /// The oldest messages.
    pub(crate) unsent: Vec<ShownMessage>,
    pub(crate) unsent_count: usize,
}

#[derive(Serialize, Deserialize)]
pub(crate) struct ShownTable {
    pub(crate) name: String,
    /// The keys and values as JSON. A value that cannot be shown is `None`.
    pub(crate) entries: Vec<(String, Option<String>)>,
    /// The position after which further entries follow, if there are any.
    pub(crate) next: Option<Vec<u8>>,
}

#[derive(Serialize, Deserialize)]
pub(crate) struct ShownMessage {
    /// The message's number. It is a string, because JavaScript would round a 64-bit number.
    pub(crate) number: String,
    pub(crate) saved_at: u64,
    pub(crate) receiver: String,
    pub(crate) key: String,
    pub(crate) method: String,
    pub(crate) arguments: Option<String>,
}

impl ShownEntries {
    /// Reads the requested `page` of one table. Without a `page`, reads an overview: the oldest
    /// unsent messages and the first entries of each table.
    pub(crate) async fn read(
        state: Option<&StoredState>,
        rows: Option<Arc<dyn RowStore>>,
        page: Option<TablePosition>,
    ) -> Result<Self, SaveError> {
        let (mut shown, mut room) = (Self::default(), JSON_BYTES_MAX);
        let saved = state.and_then(|it| SavedEntries::of(it, rows.clone()));
        let tables = match &saved {
            Some(saved) => saved.tables().await?,
            None => Vec::new(),
        };
        let wants_replies = page.as_ref().is_none_or(|it| it.table == REPLIES);
        if let Some(state) = state.filter(|_| wants_replies && !tables.contains(&REPLIES.into())) {
            let after = page.as_ref().map(|it| &it.after[..]);
            let replies = ShownTable::of_replies(state, rows, after, &mut room).await?;
            let is_shown = page.is_some() || !replies.entries.is_empty();
            shown.tables.extend(is_shown.then_some(replies));
        }
        let Some(saved) = saved else {
            return Ok(shown);
        };
        if let Some(page) = page {
            if tables.contains(&page.table) {
                shown
                    .tables
                    .push(ShownTable::read(&saved, page, PAGE_ENTRIES, &mut room).await?);
            }
            return Ok(shown);
        }
        let unsent = saved.unsent().await?;
        shown.unsent_count = unsent.len();
        for message in unsent.into_iter().take(MESSAGES_MAX) {
            shown.unsent.push(ShownMessage::of(message, &mut room));
        }
        for table in tables {
            let start = TablePosition {
                table,
                after: Vec::new(),
            };
            shown
                .tables
                .push(ShownTable::read(&saved, start, FIRST_ENTRIES, &mut room).await?);
        }
        shown.tables.sort_by_key(|it| it.name == REPLIES);
        Ok(shown)
    }
}

impl ShownMessage {
    pub(super) fn of(message: UnsentFacts, room: &mut usize) -> Self {
        Self {
            number: message.number.to_string(),
            saved_at: WallTime::from(message.saved_at).0,
            receiver: message.receiver.0,
            key: message.receiver.1,
            method: message.method,
            arguments: json(&message.arguments, room),
        }
    }
}

impl ShownTable {
    /// Reads the idempotency keys of a record and their replies, as if they were a table. Reads a
    /// page that starts at `page_from`, or else the first few keys.
    async fn of_replies(
        state: &StoredState,
        rows: Option<Arc<dyn RowStore>>,
        page_from: Option<&[u8]>,
        room: &mut usize,
    ) -> Result<Self, SaveError> {
        let limit = page_from.map_or(FIRST_ENTRIES, |_| PAGE_ENTRIES);
        let from = String::from_utf8_lossy(page_from.unwrap_or_default());
        let mut table = Self {
            name: REPLIES.to_owned(),
            entries: Vec::new(),
            next: None,
        };
        for reply in SavedEntries::replies(state, rows, &from, limit + 1).await? {
            if table.entries.len() >= limit.into() || *room == 0 {
                table.next = Some(reply.key.into());
                break;
            }
            let json = reply.reply.filter(|it| it.len() <= JSON_BYTES_MAX);
            let json = json.as_deref().unwrap_or("null");
            let value = format!(r#"{{"ends_at":{},"reply":{json}}}"#, reply.end);
            *room = room.saturating_sub(value.len());
            let key = StoredState::of(&reply.key).to_json().unwrap_or_default();
            table.entries.push((key, Some(value)));
        }
        Ok(table)
    }

    async fn read(
        saved: &SavedEntries,
        start: TablePosition,
        limit: u16,
        room: &mut usize,
    ) -> Result<Self, SaveError> {
        let mut table = Self {
            name: start.table,
            entries: Vec::new(),
            next: None,
        };
        let mut last = Bytes::from(start.after);
        loop {
            let after = Some(last.clone()).filter(|it| !it.is_empty());
            let page = saved.page(&table.name, after, limit + 1).await?;
            if page.is_empty() {
                return Ok(table);
            }
            for entry in page {
                if table.entries.len() >= limit.into() || *room == 0 {
                    table.next = Some(last.into());
                    return Ok(table);
                }
                table
                    .entries
                    .push((entry.key, entry.value.and_then(|it| json(&it, room))));
                last = entry.position;
            }
        }
    }
}

/// Returns an error unless the unsent message `number` exists and is the oldest for its receiver,
/// or is an effect that was given up. Dropping a message stops the actor, so this check comes
/// first: a mistyped number then stops nothing.
pub(crate) async fn check_droppable(
    state: Option<&StoredState>,
    rows: Option<Arc<dyn RowStore>>,
    number: u64,
) -> Result<(), String> {
    let saved = state
        .and_then(|it| SavedEntries::of(it, rows))
        .ok_or(NOT_WAITING)?;
    let mut oldest = BTreeMap::new();
    for message in saved.unsent().await.map_err(|it| it.to_string())? {
        let first = match message.gave_up {
            Some(_) => message.number,
            None => *oldest.entry(message.receiver).or_insert(message.number),
        };
        if first == number {
            return Ok(());
        }
        if message.number == number {
            return Err(format!(
                "only the oldest message for a receiver can be dropped, and that is {first}"
            ));
        }
    }
    Err(NOT_WAITING.to_owned())
}

/// Returns a value as JSON, and subtracts its length from `room`. Returns `None` if no room is
/// left, or if the value is too large or has no JSON.
fn json(value: &StoredState, room: &mut usize) -> Option<String> {
    let json = (*room > 0)
        .then(|| value.to_json())?
        .filter(|it| it.len() <= JSON_BYTES_MAX)?;
    *room = room.saturating_sub(json.len());
    Some(json)
}
