//! Ends lifetimes when records are loaded or listed (K12).
//!
//! An expired state is deleted in the store before any caller is told that it is absent. Hiding it
//! is not enough: the next holder's time may be behind, and it would start an actor from the state.

use std::collections::{BTreeSet, HashMap};
use std::sync::Arc;

use futures_util::{StreamExt as _, TryStreamExt as _, stream};
use quorate::durable::SaveError;
use quorate::host::Mutex;

use super::lifetime::{after_first_end, first_end, with_lifetime};
use super::migration::StoreLayout;
use super::rows::SaveFacts;
use super::sealed_keys::is_sealed;
use super::shard_records::ShardRecords;
use crate::mutations::Mutation;
use crate::persistence::{KeyPage, LoadedRecord};
use crate::records::{Agenda, WallTime};

/// The most expired keys that a listing reads from the *agenda*, the store's list of keys by their
/// time of expiry. If a shard has more, the listing checks the record of each key in its page
/// instead.
const EXPIRED_KEYS_MAX: u16 = 64;
/// The most keys that one list checks at once.
const CHECKS_MAX: usize = 16;
/// The most keys in a page during a move, when listing a key costs a load.
const MOVING_PAGE_KEYS: u16 = 8;

/// The keys whose actors have loaded their records. Each key has a count, because a new incarnation
/// may load before the previous one has dropped its `RunningKey`.
#[derive(Clone, Default)]
pub(super) struct RunningKeys(Arc<Mutex<HashMap<Arc<str>, usize>>>);

/// Keeps the lifetime of a key from ending, until it is dropped.
pub(crate) struct RunningKey(RunningKeys, Arc<str>);

impl RunningKeys {
    pub(super) fn add(&self, key: Arc<str>) -> RunningKey {
        *self.0.lock().entry(Arc::clone(&key)).or_default() += 1;
        RunningKey(self.clone(), key)
    }

    pub(super) fn has(&self, key: &str) -> bool {
        self.0.lock().contains_key(key)
    }
}

impl Drop for RunningKey {
    fn drop(&mut self) {
        let mut counts = self.0.0.lock();
        match counts.get_mut(&self.1) {
            Some(count @ 2..) => *count -= 1,
            _ => drop(counts.remove(&self.1)),
        }
    }
}

impl ShardRecords {
    /// Deletes the parts of a loaded record whose time has passed. The caller has the key's lock.
    pub(super) async fn expire(
        &self,
        layout: &StoreLayout,
        key: &str,
        mut loaded: LoadedRecord,
    ) -> Result<LoadedRecord, SaveError> {
        let end = loaded.record.as_ref().and_then(first_end);
        if self.has_passed(end).await?
            && let Some(record) = loaded.record.take()
        {
            if let Some(kept) = with_lifetime(&record, self.backend.lifetime(key))
                && !self.has_passed(first_end(&kept)).await?
            {
                self.write(layout, key, Some(kept.clone())).await?;
                loaded.record = Some(kept);
                return Ok(loaded);
            }
            if let Some(rest) = after_first_end(&record)
                && !self.has_passed(rest.expires_at).await?
            {
                loaded.record = Some(rest);
            }
            let is_indexed = self.has_index_rows(&record) && !Mutation::IndexesExpired.is_planted();
            if is_indexed {
                loaded.record = Some(self.with_index_change(loaded.record.unwrap_or_default()));
            }
            self.keep_old_record(layout, key).await;
            self.begin_write(layout, key, loaded.record.clone(), SaveFacts::REMOVAL)?
                .await?;
            if is_indexed {
                self.indexes.note_unattended();
            }
        }
        Ok(loaded)
    }

    /// Lists a page of keys, without those that have expired or were deleted during a move.
    pub(super) async fn live_keys(
        &self,
        layout: &StoreLayout,
        from: &str,
        limit: u16,
    ) -> Result<KeyPage, SaveError> {
        // Read the expired keys before the page. In the other order, an expired key that is deleted
        // between the two reads would be in the page but not among the expired keys, and so would
        // be listed.
        let (suspects, limit) = if layout.is_moving() {
            (None, limit.min(MOVING_PAGE_KEYS))
        } else {
            (self.expired_keys(layout).await?, limit)
        };
        let KeyPage { mut keys, next } = layout.keys(from, limit).await?;
        keys.retain(|it| !is_sealed(it));
        let suspects = &suspects;
        let checks = stream::iter(keys).map(|key| async move {
            let is_sure = suspects.as_ref().is_some_and(|it| !it.contains(&key));
            let is_live = is_sure || self.is_live(layout, &key).await?;
            Ok::<_, SaveError>(is_live.then_some(key))
        });
        let keys: Vec<_> = checks.buffered(CHECKS_MAX).try_collect().await?;
        let keys = keys.into_iter().flatten().collect();
        Ok(KeyPage { keys, next })
    }

    /// Returns all keys whose records have expired, and perhaps others; `None` if there are too
    /// many.
    async fn expired_keys(
        &self,
        layout: &StoreLayout,
    ) -> Result<Option<BTreeSet<String>>, SaveError> {
        let page = layout.due(Agenda::Expiries, None, EXPIRED_KEYS_MAX).await?;
        let mut keys = BTreeSet::new();
        for (time, key) in page.entries {
            if !self.has_passed(Some(time)).await? {
                return Ok(Some(keys));
            }
            keys.insert(key);
        }
        Ok((!page.has_more).then_some(keys))
    }

    async fn is_live(&self, layout: &StoreLayout, key: &str) -> Result<bool, SaveError> {
        let Some(record) = layout.peek(key).await? else {
            return Ok(false);
        };
        if !self.has_passed(record.due(Agenda::Expiries)).await? {
            return Ok(true);
        }
        Ok(self.load_from(layout, key).await?.record.is_some())
    }

    async fn has_passed(&self, time: Option<WallTime>) -> Result<bool, SaveError> {
        let Some(time) = time else {
            return Ok(false);
        };
        self.backend.has_passed(time).await.ok_or_else(|| {
            let why = "the lifetime of a key may have ended, and no majority of the regions has told this node the time; check that it reaches their voters";
            SaveError::Failed(why.to_owned())
        })
    }
}
