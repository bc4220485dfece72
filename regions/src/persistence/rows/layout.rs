//! The stores of the rows under one lease, and the work of a move between them (K14).
//!
//! As with records, a row that the new store lacks during a move is read from the old store (the
//! *source*), and a delete saves a blank record that hides the source's row. Unlike with records, a
//! reader need not copy the row to the new store. While the outcome of a row's write is unknown,
//! the owner's record still has the entry in its tail, and that entry overrides the row (T3).

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use futures_util::future::try_join;
use quorate::durable::SaveError;
use tokio::sync::RwLock;

use crate::persistence::ShardStore;
use crate::persistence::migration::{BLANK_EXPIRY, blank, is_blank};
use crate::records::{Agenda, DuePage, KeyRange, PAGE_KEYS_MAX, Record, RecordPage, WallTime};

use super::encoding::{range_of, rest_of};
use super::lease_rows::LeaseRows;

/// The most passes over a store until all its copies are empty, and the pause between two.
const CLEAR_PASSES_MAX: usize = 20;
const CLEAR_PAUSE: Duration = Duration::from_millis(250);

/// The keys of rows with their new records; `None` deletes a row.
pub(in crate::persistence) type RowChanges = Vec<(String, Option<Record>)>;

/// The open stores of the rows of one shard or singleton.
pub(in crate::persistence) struct RowLayout {
    store: Arc<dyn ShardStore>,
    source: Option<Arc<dyn ShardStore>>,
    /// Shared by writes. `rewrite` locks it exclusively, so that no write comes between its read of
    /// some rows and its save of them.
    writes: RwLock<()>,
}

impl RowLayout {
    pub(in crate::persistence) fn new(
        store: Arc<dyn ShardStore>,
        source: Option<Arc<dyn ShardStore>>,
    ) -> Self {
        let writes = RwLock::default();
        Self {
            store,
            source,
            writes,
        }
    }

    pub(in crate::persistence) fn stores(&self) -> impl Iterator<Item = &Arc<dyn ShardStore>> {
        [&self.store].into_iter().chain(&self.source)
    }

    pub(super) async fn write(&self, mut changes: RowChanges) -> Result<(), SaveError> {
        if self.source.is_some() {
            for (_, record) in &mut changes {
                record.get_or_insert_with(blank);
            }
        }
        let _shared = self.writes.read().await;
        self.store.save_many(changes).await
    }

    pub(super) async fn get(&self, keys: Vec<String>) -> Result<Vec<Option<Record>>, SaveError> {
        let (own, older) = match &self.source {
            Some(it) => try_join(self.store.load_many(keys.clone()), it.load_many(keys)).await?,
            None => (self.store.load_many(keys).await?, Vec::new()),
        };
        let mut older = older.into_iter();
        let latest = own.into_iter().map(|it| it.or(older.next().flatten()));
        Ok(latest.map(|it| it.filter(|it| !is_blank(it))).collect())
    }

    pub(super) async fn range(&self, range: KeyRange) -> Result<RecordPage, SaveError> {
        let own = self.store.range(range.clone());
        let mut page = match &self.source {
            Some(source) => {
                let (own, older) = try_join(own, source.range(range.clone())).await?;
                merged(&range, own, older)
            }
            None => own.await?,
        };
        page.records.retain(|(_, it)| !is_blank(it));
        Ok(page)
    }

    /// Lists the space rows by the times of their reviews. Blank records left by a move come first
    /// in the agenda, and are deleted here. Returns nothing while there is a source, because the
    /// blank records must still hide its rows.
    pub(in crate::persistence) async fn agenda(
        &self,
        mut after: Option<(WallTime, String)>,
        limit: u16,
    ) -> Result<DuePage, SaveError> {
        let mut asked = limit;
        while self.source.is_none() {
            let mut page = self.store.due(Agenda::Expiries, after, asked).await?;
            let blanks = page.entries.partition_point(|it| it.0 == BLANK_EXPIRY);
            if blanks == 0 {
                return Ok(page);
            }
            page.entries.truncate(blanks);
            (after, asked) = (page.entries.last().cloned(), PAGE_KEYS_MAX as u16);
            let keys = page.entries.into_iter().map(|(_, key)| (key, ())).collect();
            self.rewrite(keys, |own, ()| own.filter(is_blank).map(|_| None))
                .await?;
        }
        Ok(DuePage::default())
    }

    /// Copies each row that the new store lacks from the source.
    pub(in crate::persistence) async fn copy(&self, rows: &LeaseRows) -> Result<(), SaveError> {
        let mut rest = Some(range_of(""));
        while let Some((source, range)) = self.source.as_ref().zip(rest) {
            let _permit = rows.page_permit().await;
            let page = source.range(range.clone()).await?;
            // A row that the new store has already may be unconfirmed, so it is saved again.
            self.rewrite(page.records, |own, older| Some(own.or(Some(older))))
                .await?;
            rest = rest_of(range, page.last);
        }
        Ok(())
    }

    /// Deletes all rows of a store that no request uses. All regions must be up: a row left in one
    /// region would keep deleted data, and could replace a newer row if the shard moves back to
    /// this store.
    pub(in crate::persistence) async fn clear(
        store: &dyn ShardStore,
        rows: &LeaseRows,
    ) -> Result<(), SaveError> {
        for _ in 0..CLEAR_PASSES_MAX {
            let (mut rest, mut is_empty) = (Some(range_of("")), true);
            while let Some(range) = rest {
                let _permit = rows.page_permit().await;
                let page = store.range(range.clone()).await?;
                is_empty &= page.is_everywhere && page.records.is_empty();
                store.save_many(deletes(page.records)).await?;
                rest = rest_of(range, page.last);
            }
            if is_empty {
                return Ok(());
            }
            tokio::time::sleep(CLEAR_PAUSE).await;
        }
        let why = "a move of entries needs all regions, and one is down or still catches up";
        Err(SaveError::Failed(why.to_owned()))
    }

    pub(super) fn close(&self) {
        self.store.close();
    }

    /// Changes rows according to their present records, with no other write in between.
    async fn rewrite<T>(
        &self,
        rows: Vec<(String, T)>,
        change: impl Fn(Option<Record>, T) -> Option<Option<Record>>,
    ) -> Result<(), SaveError> {
        let keys = rows.iter().map(|(key, _)| key.clone()).collect();
        let exclusive = self.writes.write().await;
        let present = self.store.load_many(keys).await?;
        let mut changes = Vec::new();
        for ((key, value), own) in rows.into_iter().zip(present) {
            changes.extend(change(own, value).map(|record| (key, record)));
        }
        let saving = self.store.save_many(changes);
        drop(exclusive);
        saving.await
    }
}

pub(super) fn deletes(records: Vec<(String, Record)>) -> RowChanges {
    records.into_iter().map(|(key, _)| (key, None)).collect()
}

/// Merges a page of the new store with a page of the source. The new store's rows win, and the
/// result covers only the part of the range that both pages cover.
fn merged(range: &KeyRange, own: RecordPage, older: RecordPage) -> RecordPage {
    let order = |a: &String, b: &String| range.order(a, b);
    let mut last = own.last.into_iter().chain(older.last).min_by(order);
    let mut latest = BTreeMap::from_iter(older.records);
    latest.extend(own.records);
    let mut records = Vec::from_iter(latest);
    records.retain(|(key, _)| last.as_ref().is_none_or(|last| order(key, last).is_le()));
    records.sort_by(|a, b| order(&a.0, &b.0));
    if records.len() > range.limit.into() {
        records.truncate(range.limit.into());
        last = records.last().map(|(key, _)| key.clone());
    }
    RecordPage {
        records,
        last,
        is_everywhere: false,
    }
}
