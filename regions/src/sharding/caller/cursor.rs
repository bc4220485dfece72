//! Lists the keys of a name in byte order, by merging the pages of its shards.

use std::collections::VecDeque;
use std::fmt;

use futures_util::future::try_join_all;

use crate::id::SHARDS;
use crate::sharding::shard::KEY_BYTES_MAX;

use super::error::ReadError;
use super::records::NamedRecords;

/// The keys in a page of one shard. The number doubles with each page, so short lists are cheap.
const PAGE_KEYS_MIN: u16 = 16;
const PAGE_KEYS_MAX: u16 = 256;

/// The keys that have a saved state, a reminder or a recent idempotency key, in the order of their
/// bytes. [`KeyedActors::keys_after`](crate::keyed::KeyedActors::keys_after) and
/// [`keys_with_prefix`](crate::keyed::KeyedActors::keys_with_prefix) return it.
///
/// The cursor is not a snapshot. A key that exists throughout the listing is returned exactly once.
/// A key that is first saved or deleted meanwhile may or may not be returned.
#[must_use = "a cursor reads nothing until `next` is awaited"]
pub struct KeyCursor {
    records: Result<NamedRecords, ReadError>,
    prefix: String,
    after: Option<String>,
    shards: Vec<ShardKeys>,
}

#[derive(Clone)]
struct ShardKeys {
    keys: VecDeque<String>,
    /// The first key of the next page.
    next: Option<String>,
    limit: u16,
}

impl KeyCursor {
    pub(crate) fn new(
        records: Result<NamedRecords, ReadError>,
        prefix: &str,
        after: Option<&str>,
    ) -> Self {
        let from = prefix.max(after.unwrap_or_default());
        let shard = ShardKeys {
            keys: VecDeque::new(),
            next: Some(from[..from.floor_char_boundary(KEY_BYTES_MAX)].to_owned()),
            limit: PAGE_KEYS_MIN,
        };
        Self {
            shards: vec![shard; SHARDS as usize],
            records,
            prefix: prefix.to_owned(),
            after: after.map(str::to_owned),
        }
    }

    /// Returns the next key; `None` after the last one. Waits up to 30 s for a shard that moves.
    ///
    /// # Errors
    ///
    /// [`ReadError`]. The cursor stays in its place, so the call may be repeated.
    ///
    /// # Cancel safety
    ///
    /// No key is skipped when this future is dropped.
    pub async fn next(&mut self) -> Result<Option<String>, ReadError> {
        if self
            .shards
            .iter()
            .any(|it| it.keys.is_empty() && it.next.is_some())
        {
            self.fill().await?;
        }
        let pages = self.shards.iter_mut().map(|it| &mut it.keys);
        let first = pages
            .filter(|it| !it.is_empty())
            .min_by(|a, b| a.front().cmp(&b.front()));
        Ok(first.and_then(VecDeque::pop_front))
    }

    /// Fetches the next page of every shard that has few keys left, so that these reads share one
    /// round trip.
    async fn fill(&mut self) -> Result<(), ReadError> {
        let records = self.records.as_ref().map_err(Clone::clone)?;
        let (prefix, after) = (&self.prefix, self.after.as_ref());
        let mut reads = Vec::new();
        for (number, shard) in self.shards.iter_mut().enumerate() {
            reads.push(async move {
                while shard.keys.len() < usize::from(shard.limit / 4)
                    && let Some(from) = &shard.next
                {
                    let mut page = records.page(number, from, shard.limit).await?;
                    if page.keys.len() >= shard.limit.into() {
                        shard.limit = PAGE_KEYS_MAX.min(2 * shard.limit);
                    }
                    page.keys
                        .retain(|key| key.starts_with(prefix) && Some(key) > after);
                    shard.keys.extend(page.keys);
                    shard.next = page.next.filter(|next| next.starts_with(prefix));
                }
                Ok(())
            });
        }
        try_join_all(reads).await.map(drop)
    }
}

impl fmt::Debug for KeyCursor {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let name = self.records.as_ref().map_or("", NamedRecords::name);
        write!(f, "KeyCursor({name:?})")
    }
}
