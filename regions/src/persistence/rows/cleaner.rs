//! Deletes the rows of the spaces that their owners have dropped (T8).
//!
//! ```text
//! in use -- a review finds it unused --> dropped -- its entries are deleted everywhere --> gone
//! ```
//!
//! A *space* is a group of rows, and its *owner* is the actor whose record lists (*names*) it. A
//! *review* compares an owner's spaces with its record, and the *agenda* lists the spaces by the
//! time of their next review. A space is *unused* if its owner's record no longer names it, or if
//! it has expired.
//!
//! A space in use has a *space row*, and a dropped space has a *dropped row*. So a later holder
//! finds all unfinished work in the store.

use std::collections::BTreeSet;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use bytes::Bytes;
use futures_util::{StreamExt as _, TryStreamExt as _, stream};
use quorate::durable::SaveError;
use quorate::host::SpaceId;
use tokio::sync::Notify;
use tokio::time::{sleep, timeout};

use crate::backoff::Backoff;
use crate::mutations::Mutation;
use crate::records::{KeyRange, WallTime};

use super::encoding::{
    DROPPED, SpaceRow, dropped_key, is_restored, owner_prefix, range_of, rest_of, row_key,
    row_record, space_after,
};
use super::host::RowHost;
use super::layout::deletes;

/// The pause before each pass, so that one pass handles many spaces that an actor drops in quick
/// succession. The pause doubles while passes leave work undone.
const BACKOFF: Backoff = Backoff::new(Duration::from_secs(1), Duration::from_secs(16));
/// The longest time between two listings of the agenda. The listing is repeated because a row that
/// an earlier holder left in doubt may appear late.
const LIST_INTERVAL: Duration = Duration::from_mins(10);
/// The number of space rows in one page of the agenda.
const AGENDA_ROWS: u16 = 64;
/// The most owners that are reviewed at once.
const OWNERS_MAX: usize = 8;
/// The most pages of one space that are deleted at once.
const PAGES_MAX: usize = 4;

/// The only task that deletes spaces under a lease. Its atomic flags guard no other memory, so
/// relaxed ordering is enough.
pub(in crate::persistence) struct RowCleaner {
    host: Arc<dyn RowHost>,
    /// Notified when the store may have a dropped space.
    dropped: Notify,
    /// Whether there may be a dropped space whose entries no pass has deleted yet. If so, `finish`
    /// deletes entries even while a region is down.
    is_behind: AtomicBool,
}

impl RowCleaner {
    /// Cleans until the future is dropped.
    pub(in crate::persistence) async fn run(host: Arc<dyn RowHost>) {
        let (dropped, is_behind) = (Notify::new(), AtomicBool::new(true));
        let cleaner = Self {
            host,
            dropped,
            is_behind,
        };
        tokio::join!(cleaner.keep_reviewing(), cleaner.keep_finishing());
    }

    async fn keep_reviewing(&self) {
        let (rows, mut backoff) = (self.host.rows(), BACKOFF);
        loop {
            sleep(backoff.next_pause()).await;
            let owners = std::mem::take(&mut rows.work().reviews);
            self.review_all(owners).await;
            if self.follow_agenda().await.is_err() {
                rows.list_by(WallTime(0));
                continue;
            }
            backoff = BACKOFF;
            let list_at = rows.work().list_at;
            tokio::select! {
                biased;
                () = rows.changed.notified() => {}
                _ = timeout(LIST_INTERVAL, rows.clock.sleep_until(list_at)) => {}
            }
        }
    }

    /// Reviews the owners of the space rows that are due, if it is time to list the agenda.
    async fn follow_agenda(&self) -> Result<(), SaveError> {
        let rows = self.host.rows();
        let (passed, mut after) = (rows.clock.passed(), None);
        let list_at = rows.work().list_at;
        // If `list_at` is more than one interval ahead, the clock has gone back, so list now.
        if passed < list_at && list_at <= passed.after(LIST_INTERVAL) {
            return Ok(());
        }
        rows.work().list_at = passed.after(LIST_INTERVAL);
        self.dropped.notify_one();
        loop {
            let (gate, layout) = self.host.enter_rows().await?;
            let mut page = layout.agenda(after, AGENDA_ROWS).await?;
            drop(gate);
            after = page.entries.last().filter(|_| page.has_more).cloned();
            if let Some((next, _)) = page.entries.iter().find(|it| it.0 > passed) {
                rows.list_by(*next);
                after = None;
            }
            page.entries.retain(|it| it.0 <= passed);
            let keys: Vec<_> = page.entries.into_iter().map(|(_, key)| key).collect();
            let mut owners = BTreeSet::new();
            for (record, key) in self.host.get(keys.clone()).await?.into_iter().zip(keys) {
                owners.extend(record.and_then(|it| Some(SpaceRow::decode(&key, &it)?.owner)));
            }
            self.review_all(owners).await;
            if after.is_none() {
                return Ok(());
            }
        }
    }

    async fn review_all(&self, owners: BTreeSet<String>) {
        let review = |owner: String| async move {
            if self.review(&owner).await.is_err() {
                self.is_behind.store(true, Ordering::Relaxed);
                self.dropped.notify_one();
                self.host.rows().review(&owner);
                // Without this pause, a store that fails at once would be asked about every owner
                // once a second.
                sleep(BACKOFF.peek()).await;
            }
        };
        stream::iter(owners)
            .for_each_concurrent(OWNERS_MAX, review)
            .await;
    }

    /// Drops the spaces that an owner no longer uses. Schedules the next review of each other space
    /// that was due.
    async fn review(&self, owner: &str) -> Result<(), SaveError> {
        let rows = self.host.rows();
        let mut written = rows.written_spaces(owner);
        let spaces = self.spaces_of(owner).await?;
        if spaces.is_empty() && written.is_empty() {
            return Ok(());
        }
        // Check the writes again: a restore may have begun while the spaces were listed, and may
        // end while the state is read. Its spaces must not be taken for unused ones.
        written.extend(rows.written_spaces(owner));
        // Read the state only after listing the spaces. An older state might not name a new space
        // yet, which would then be dropped as unused.
        let mut state = self.host.confirmed_state(owner).await?;
        // A restore fills its spaces before it saves the record. If that save is in doubt, a record
        // that names these spaces could still appear, which `final_state` rules out (B7).
        let is_doubtful = |id: SpaceId| {
            is_restored(id)
                && !written.contains(&id)
                && !state.as_ref().is_some_and(|it| it.may_name(id))
        };
        if spaces.iter().any(|(it, _)| is_doubtful(it.id)) {
            state = self.host.final_state(owner).await?;
        }
        let state = state.filter(|_| !Mutation::CleansNamedSpace.is_planted());
        let is_named = |id: SpaceId| state.as_ref().is_some_and(|it| it.may_name(id));
        written.extend(rows.written_spaces(owner));
        if !written.iter().copied().all(is_named) {
            rows.review(owner);
        }
        let (passed, mut unused, mut renewed) = (rows.clock.passed(), Vec::new(), Vec::new());
        for (space, due) in spaces {
            if (space.has_ended(passed) || !is_named(space.id)) && !written.contains(&space.id) {
                unused.push(space);
            } else if due <= Some(passed) {
                renewed.push((space.key(), Some(space.record(passed))));
            }
        }
        self.drop_spaces(&unused).await?;
        // A failure, as in a full store, is harmless: the rows are still due at the next listing.
        drop(self.host.write(renewed).await);
        Ok(())
    }

    /// Returns the space rows of an owner, with the times of their reviews.
    async fn spaces_of(&self, owner: &str) -> Result<Vec<(SpaceRow, Option<WallTime>)>, SaveError> {
        let (mut spaces, mut rest) = (Vec::new(), Some(range_of(&owner_prefix(owner))));
        while let Some(range) = rest {
            let page = self.host.range(range.clone()).await?;
            for (key, record) in page.records {
                let own = SpaceRow::decode(&key, &record).filter(|it| it.owner == owner);
                spaces.extend(own.map(|it| (it, record.expires_at)));
            }
            rest = rest_of(range, page.last);
        }
        Ok(spaces)
    }

    async fn drop_spaces(&self, spaces: &[SpaceRow]) -> Result<(), SaveError> {
        // Dropped rows have no value, so even a full store accepts them.
        let dropped = |it: &SpaceRow| (dropped_key(it.id), Some(row_record(Bytes::new())));
        if !Mutation::DropsSpaceRowEarly.is_planted() {
            self.host
                .write(spaces.iter().map(dropped).collect())
                .await?;
        }
        self.host
            .write(spaces.iter().map(|it| (it.key(), None)).collect())
            .await?;
        for space in spaces {
            self.delete_entries(space.id).await?;
            self.dropped.notify_one();
        }
        Ok(())
    }

    async fn keep_finishing(&self) {
        loop {
            self.dropped.notified().await;
            let mut backoff = BACKOFF;
            loop {
                sleep(backoff.next_pause()).await;
                let is_behind = self.is_behind.swap(false, Ordering::Relaxed);
                match self.finish(is_behind).await {
                    Ok(true) => break,
                    Err(_) if is_behind => self.is_behind.store(true, Ordering::Relaxed),
                    Ok(false) | Err(_) => {}
                }
            }
        }
    }

    /// Deletes the entries of each dropped space, and its dropped row once no copy of the store has
    /// an entry. Returns whether no dropped space remains.
    async fn finish(&self, is_behind: bool) -> Result<bool, SaveError> {
        let (mut rest, mut is_done) = (Some(range_of(DROPPED)), true);
        while let Some(range) = rest {
            let page = self.host.range(range.clone()).await?;
            // While a region is down, no space can be proved empty and dropped spaces pile up. Stop
            // early instead of reading them all in vain.
            if !page.is_everywhere && !is_behind && !self.has_all_copies().await? {
                return Ok(page.records.is_empty() && page.last.is_none() && is_done);
            }
            let mut gone = Vec::new();
            for (key, _) in page.records {
                match space_after(DROPPED, &key) {
                    Some(space) if self.delete_entries(space).await? => gone.push((key, None)),
                    Some(_) => is_done = false,
                    None => {}
                }
            }
            self.host.write(gone).await?;
            rest = rest_of(range, page.last);
        }
        Ok(is_done)
    }

    /// Returns whether all copies of the store are up to date. It reads an unused range, because a
    /// write under way in the range would make `is_everywhere` false.
    async fn has_all_copies(&self) -> Result<bool, SaveError> {
        let unused = range_of(&row_key(SpaceId(0), &[]));
        Ok(self.host.range(unused).await?.is_everywhere)
    }

    /// Deletes the entries of a space. Returns true if no copy of the store had any.
    async fn delete_entries(&self, space: SpaceId) -> Result<bool, SaveError> {
        if !Mutation::CleansUnderSnapshot.is_planted() {
            // The old record in a backup snapshot may name this space.
            self.host.rows().snapshots.ended().await;
        }
        let was_empty = &AtomicBool::new(true);
        let read = |rest: Option<KeyRange>| async move {
            let Some(range) = rest else {
                return Ok(None);
            };
            let permit = self.host.rows().page_permit().await;
            let page = self.host.range(range.clone()).await?;
            was_empty.fetch_and(
                page.is_everywhere && page.records.is_empty(),
                Ordering::Relaxed,
            );
            Ok(Some((
                (permit, deletes(page.records)),
                rest_of(range, page.last),
            )))
        };
        stream::try_unfold(Some(range_of(&row_key(space, &[]))), read)
            .try_for_each_concurrent(PAGES_MAX, |(permit, changes)| async move {
                let _permit = permit;
                self.host.write(changes).await
            })
            .await?;
        Ok(was_empty.load(Ordering::Relaxed))
    }
}
