//! An operator's requests about many unsent messages. Nodes exchange these types, so their fields
//! must stay as they are.

use std::sync::Arc;

use quorate::durable::{SaveError, StoredState};
use quorate::host::{RowStore, SavedEntries};
use quorate::message;
use serde::{Deserialize, Serialize};

use super::shown_entries::{JSON_BYTES_MAX, ShownMessage};

/// The most messages in one answer.
const PAGE_MESSAGES: usize = 2_048;

#[message]
#[derive(Clone)]
pub(crate) enum UnsentRequest {
    /// Lists the keys of one shard that have an outbox. `after` is the last `next`.
    Senders {
        shard: u8,
        after: Option<(u64, String)>,
    },
    /// Lists the messages of one sender after this number. Only the last page is empty.
    List { after: u64 },
    /// Ends the pauses of one sender.
    Retry,
    /// Drops the messages of one sender with these numbers.
    Drop(Vec<u64>),
}

/// Only the fields that belong to the request are set.
#[derive(Default, Serialize, Deserialize)]
pub(crate) struct UnsentAnswer {
    /// The keys that have an outbox. For a singleton, this is only the empty key.
    pub(crate) senders: Vec<String>,
    pub(crate) next: Option<(u64, String)>,
    pub(crate) messages: Vec<ShownMessage>,
    pub(crate) dropped: usize,
}

impl UnsentAnswer {
    pub(crate) fn of_drop(dropped: usize) -> Self {
        Self {
            dropped,
            ..Self::default()
        }
    }

    /// Reads a page of a record's unsent messages, whose numbers are higher than `after`.
    pub(crate) async fn page(
        state: Option<StoredState>,
        rows: Option<Arc<dyn RowStore>>,
        after: u64,
    ) -> Result<Self, SaveError> {
        let (mut page, mut room) = (Self::default(), JSON_BYTES_MAX);
        if let Some(saved) = state.and_then(|it| SavedEntries::of(&it, rows)) {
            let later = saved.unsent().await?.into_iter();
            for message in later.filter(|it| it.number > after).take(PAGE_MESSAGES) {
                room = room.saturating_sub(message.receiver.1.len());
                if room == 0 {
                    break;
                }
                page.messages.push(ShownMessage::of(message, &mut room));
            }
        }
        Ok(page)
    }
}
