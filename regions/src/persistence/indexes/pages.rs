//! Reads a range of one index in one shard (X6). Nodes exchange these types, so their fields must
//! stay as they are.

use std::cmp::Ordering;
use std::time::Duration;

use quorate::durable::SaveError;
use quorate::message;
use serde::{Deserialize, Serialize};
use tokio::time::timeout;

use super::encoding::IndexId;
use crate::persistence::ShardRecords;
use crate::persistence::rows::RowHost;
use crate::persistence::shard_records::StoreAccess;
use crate::records::{KeyRange, PAGE_KEYS_MAX};

/// The time for which a read waits for an incomplete index. That is enough to fill a small index.
const FILL_WAIT: Duration = Duration::from_secs(3);
/// The most characters of a bound that are compared. No position is longer.
const POSITION_CHARS_MAX: usize = 2_048;

/// The positions from `from` (inclusive) to `to` (exclusive).
#[message]
#[derive(Clone)]
pub(crate) struct IndexRange {
    pub(crate) index: u64,
    pub(crate) from: String,
    pub(crate) to: String,
    pub(crate) is_reversed: bool,
    pub(crate) limit: u16,
    pub(crate) needs_complete: bool,
}

#[derive(Default, Serialize, Deserialize)]
pub(crate) struct IndexedPage {
    /// The positions and the values. This may be empty even if further pages follow.
    pub(crate) rows: Vec<(String, Vec<u8>)>,
    /// The last position that the page covers; `None` if the page reaches the end of the range.
    pub(crate) last: Option<String>,
}

impl IndexRange {
    /// Compares two positions in the order of the range.
    pub(crate) fn order(&self, a: &str, b: &str) -> Ordering {
        if self.is_reversed { b.cmp(a) } else { a.cmp(b) }
    }

    /// Returns the part of the range that follows a position.
    pub(crate) fn after(mut self, last: String) -> Self {
        if self.is_reversed {
            self.to = self.to.min(last);
        } else {
            self.from = self.from.max(last + "\0");
        }
        self
    }
}

impl ShardRecords {
    /// Returns whether this node still holds the shard, and its stores are open.
    pub(crate) fn serves_reads(&self) -> bool {
        self.backend.is_lease_valid() && matches!(self.access(), StoreAccess::Open(_))
    }

    /// Returns the first rows of a range; `None` if `needs_complete` is set and the index is
    /// incomplete.
    pub(crate) async fn index_page(
        &self,
        range: IndexRange,
    ) -> Result<Option<IndexedPage>, SaveError> {
        let id = IndexId(range.index);
        if self.backend.indexes().iter().all(|it| it.id != id) {
            return Ok((!range.needs_complete).then(IndexedPage::default));
        }
        if range.needs_complete && !self.becomes_complete(id).await? {
            return Ok(None);
        }
        let (host, prefix) = (self as &dyn RowHost, id.prefix());
        let key = |bound: &str| {
            prefix
                .chars()
                .chain(bound.chars().take(POSITION_CHARS_MAX))
                .collect()
        };
        let (from, to): (String, String) = (key(&range.from), key(&range.to));
        if from >= to {
            return Ok(Some(IndexedPage::default()));
        }
        let page = host.range(KeyRange {
            from,
            to,
            is_reversed: range.is_reversed,
            limit: range.limit.clamp(1, PAGE_KEYS_MAX as u16),
        });
        let page = page.await?;
        let position = |key: &str| key.get(prefix.len()..).unwrap_or_default().to_owned();
        let rows = page.records.into_iter();
        let rows = rows.filter_map(|(key, it)| Some((position(&key), it.state?.bytes.into())));
        Ok(Some(IndexedPage {
            rows: rows.collect(),
            last: page.last.as_deref().map(position),
        }))
    }

    async fn becomes_complete(&self, id: IndexId) -> Result<bool, SaveError> {
        let mut filled = self.indexes.filled.subscribe();
        let has_all = filled.wait_for(|it| it.as_ref().is_some_and(|it| it.contains(&id)));
        if timeout(FILL_WAIT, has_all).await.is_ok() {
            return Ok(true);
        }
        // Until the stored list of complete indexes is read, this index may be complete, so the
        // answer is `InDoubt`.
        let is_known = self.indexes.filled.borrow().is_some();
        self.if_valid(is_known.then_some(false).ok_or(SaveError::InDoubt)?)
    }
}
