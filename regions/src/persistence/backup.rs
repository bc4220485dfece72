//! Reads and writes the records of a shard in pages of many keys, for backups and restores. Also
//! keeps the old value of a record that changes while a backup snapshot is open (B2).

use std::time::Duration;

use futures_util::future::try_join_all;
use quorate::durable::SaveError;

use crate::config::StoreName;
use crate::mutations::Mutation;
use crate::records::{KeyRange, PAGE_KEYS_MAX, PageRoom, Record, RecordPage, WallTime};

use super::lifetime::{after_first_end, stamped};
use super::migration::StoreLayout;
use super::{ShardRecords, first_end, is_blank};

/// The number of keys that `load_listed` lists for a page. It loads `LOADS_MAX` of them at once.
const LISTED_KEYS: u16 = 256;
const LOADS_MAX: usize = 16;

/// A string of this many `char::MAX` sorts after every key, because no key is that long.
const END_LETTERS: usize = 257;

impl ShardRecords {
    /// Returns a page of records from the key `from` on. A state whose lifetime has ended by the
    /// time `passed` is left out, unless its actor runs.
    pub(super) async fn page(
        &self,
        from: String,
        passed: WallTime,
    ) -> Result<RecordPage, SaveError> {
        let (_gate, layout) = self.enter().await?;
        let mut page = if layout.source.is_none() {
            let to = String::from(char::MAX).repeat(END_LETTERS);
            layout
                .store
                .range(KeyRange {
                    from,
                    to,
                    is_reversed: false,
                    limit: PAGE_KEYS_MAX as u16,
                })
                .await?
        } else {
            load_listed(&layout, from).await?
        };
        for (key, record) in &mut page.records {
            if first_end(record).is_some_and(|end| end <= passed) && !self.running.has(key) {
                *record = after_first_end(record).unwrap_or_default();
            }
        }
        self.if_valid(page)
    }

    /// Saves, in one batch, the records whose keys have no record yet. Returns the index in
    /// `records` and the expiry of each saved record.
    ///
    /// Skips locked keys and blank records, and saves nothing during a move or while a backup
    /// snapshot is open. The caller must handle the skipped records one by one.
    pub(crate) async fn insert_new(
        &self,
        records: &[(&str, &Record, Option<Duration>)],
    ) -> Result<Vec<(usize, Option<WallTime>)>, SaveError> {
        let (_gate, layout) = self.enter().await?;
        if records.is_empty() || layout.source.is_some() {
            return Ok(Vec::new());
        }
        let guards: Vec<_> = records.iter().map(|it| self.locks.try_lock(it.0)).collect();
        let present = layout
            .store
            .load_many(records.iter().map(|it| it.0.to_owned()).collect())
            .await?;
        let (now, snapshots) = (self.backend.now().await, &self.backend.rows().snapshots);
        if !snapshots.open().is_empty() {
            return Ok(Vec::new());
        }
        let (mut saves, mut ends) = (Vec::new(), Vec::new());
        for (index, &(key, record, lifetime)) in records.iter().enumerate() {
            if guards[index].is_some() && present[index].is_none() && !is_blank(record) {
                let record = stamped(record.clone(), now, lifetime);
                ends.push((index, record.expires_at));
                saves.push((key.to_owned(), Some(record)));
            }
        }
        if layout.marker.store == StoreName::Regions {
            layout.store.save_many(saves).await?;
        } else {
            // A database batches single saves by itself, and only single saves fill the columns
            // that users query with SQL.
            try_join_all(
                saves
                    .into_iter()
                    .map(|(key, it)| layout.store.save(&key, it)),
            )
            .await?;
        }
        self.if_valid(ends)
    }

    /// Saves the record of a key again, unchanged. This overrides any save of an earlier holder
    /// whose outcome is unknown, and which could otherwise still appear.
    pub(super) async fn save_again(&self, key: &str) -> Result<Option<Record>, SaveError> {
        let (_gate, layout) = self.enter().await?;
        let _guard = self.locks.lock(key).await;
        let loaded = self.read(&layout, key, false).await?;
        self.write(&layout, key, loaded.record.clone()).await?;
        self.if_valid(loaded.record)
    }

    /// Gives the open backup snapshots a record that is about to change. The caller has the key's
    /// lock.
    pub(super) async fn keep_old_record(&self, layout: &StoreLayout, key: &str) {
        let snapshots = &self.backend.rows().snapshots;
        loop {
            snapshots.saves_allowed().await;
            if !snapshots.lack(key, None) || Mutation::SnapshotLosesRecords.is_planted() {
                return;
            }
            let old = match layout.store.unconfirmed(key) {
                Some(record) => Ok(record),
                None => Box::pin(layout.peek(key))
                    .await
                    .map(Option::unwrap_or_default),
            };
            for snapshot in snapshots.open() {
                match &old {
                    Ok(record) => snapshot.keep_record(key, record),
                    Err(error) => snapshot.give_up(format!(
                        "a record has changed that could not be read first: {error}"
                    )),
                }
            }
        }
    }

    /// Returns whether all copies of the store, such as the regions, are up to date. It reads an
    /// empty range, because only `is_everywhere` in the answer matters.
    pub(super) async fn has_all_copies(&self) -> bool {
        let Ok((_gate, layout)) = self.enter().await else {
            return false;
        };
        let from = String::from(char::MAX).repeat(END_LETTERS);
        let range = KeyRange {
            to: format!("{from}\0"),
            from,
            is_reversed: false,
            limit: 1,
        };
        layout.source.is_none()
            && layout
                .store
                .range(range)
                .await
                .is_ok_and(|it| it.is_everywhere)
    }
}

/// Reads a page by listing its keys and loading each one. This replaces the read of a range during
/// a move.
async fn load_listed(layout: &StoreLayout, from: String) -> Result<RecordPage, SaveError> {
    let mut listed = layout.keys(&from, LISTED_KEYS).await?;
    // `next` becomes the page's `last`, which is inclusive, so that key must be loaded too.
    listed.keys.extend(listed.next.clone());
    let mut page = RecordPage {
        last: listed.next,
        ..RecordPage::default()
    };
    let mut room = PageRoom::WHOLE;
    for keys in listed.keys.chunks(LOADS_MAX) {
        for (key, record) in keys
            .iter()
            .zip(try_join_all(keys.iter().map(|it| layout.peek(it))).await?)
        {
            if !room.take(key, record.as_ref().map(Record::size)) {
                page.last = page.records.last().map(|(key, _)| key.clone());
                return Ok(page);
            }
            page.records.push((key.clone(), record.unwrap_or_default()));
        }
    }
    Ok(page)
}
