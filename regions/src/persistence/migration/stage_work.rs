//! The work of the stages of a move: copies the records of a shard, and empties their source. See
//! `mod.rs` for terms. All of it may be repeated, and its futures may be dropped at any time.

use std::sync::Arc;

use futures_util::future::try_join_all;
use quorate::durable::SaveError;

use crate::config::StoreName;
use crate::persistence::rows::RowLayout;
use crate::persistence::{ShardPresence, ShardRecords, ShardStore};
use crate::records::Agenda;

use super::layout::{BLANK_EXPIRY, StoreLayout, is_blank};
use super::marker::{Marker, MoveStage};
use super::memory::DatabaseMemory;
use super::open_stores::OpenStores;

/// The number of keys that are copied or deleted as one batch.
const PAGE_KEYS: u16 = 128;

/// The parts of a shard that the work of a move needs.
pub(super) struct StageWork<'a> {
    pub(super) records: &'a ShardRecords,
    pub(super) stores: &'a OpenStores,
}

impl StageWork<'_> {
    /// Does the work of the stage that the layout's marker names.
    pub(super) async fn run(&self, layout: &StoreLayout) -> Result<(), SaveError> {
        if let Some(source) = &layout.source {
            let records = self.records;
            let copy = |key: String| async move {
                records.load_or_copy(layout, &key, false).await.map(drop)
            };
            self.for_all_keys(source, copy).await?;
            if let Some(rows) = &layout.rows {
                rows.copy(records.backend.rows()).await?;
            }
        } else if let MoveStage::Cleaning(source) = &layout.marker.stage {
            self.delete_blanks(&layout.store).await?;
            if let Some(rows) = &layout.rows {
                // Listing the agenda also deletes the blank rows.
                rows.agenda(None, 1).await?;
            }
            if let Some(source) = source {
                self.leave(source, &layout.marker).await?;
            }
        }
        Ok(())
    }

    /// Empties the source of a move. A store that is no longer configured keeps its records.
    async fn leave(&self, source: &StoreName, marker: &Marker) -> Result<(), SaveError> {
        let backend = &self.records.backend;
        // The next marker forgets this identity, so a move back needs a new claim (P3).
        let releases = marker.has_named_database() && *source != StoreName::Regions;
        if let Some(presence) = backend.presence(source).filter(|_| releases)
            && presence.await? == ShardPresence::Absent
        {
            self.stores.close(source);
            return Ok(());
        }
        // The source's records are no longer needed, so it does not matter if some are lost.
        let marker = &Marker {
            memory: DatabaseMemory::default(),
            ..marker.clone()
        };
        let Ok(store) = self.stores.records(source, marker) else {
            tracing::warn!(%source, "this node does not reach the store that a shard has left; delete the shard's old records there");
            return Ok(());
        };
        self.clear(&store).await?;
        self.clear_rows(source, marker).await?;
        if releases {
            self.stores.close(source);
            backend.release(source, marker.source_identity).await?;
        }
        Ok(())
    }

    pub(super) async fn clear_rows(
        &self,
        name: &StoreName,
        marker: &Marker,
    ) -> Result<(), SaveError> {
        if !marker.has_rows {
            return Ok(());
        }
        let store = self.stores.rows(name, marker)?;
        RowLayout::clear(&*store, self.records.backend.rows()).await
    }

    /// Deletes all records of a store that no request uses.
    pub(super) async fn clear(&self, store: &Arc<dyn ShardStore>) -> Result<(), SaveError> {
        self.for_all_keys(store, |key| store.save(&key, None)).await
    }

    async fn delete_blanks(&self, store: &Arc<dyn ShardStore>) -> Result<(), SaveError> {
        let delete = |key: String| async move {
            let _guard = self.records.locks.lock(&key).await;
            match store.load(&key).await?.record {
                Some(record) if is_blank(&record) => store.save(&key, None).await,
                _ => Ok(()),
            }
        };
        let mut after = None;
        loop {
            let mut page = store.due(Agenda::Expiries, after, PAGE_KEYS).await?;
            page.entries.retain(|(time, _)| *time == BLANK_EXPIRY);
            after = page.entries.last().filter(|_| page.has_more).cloned();
            let keys = page.entries.into_iter().map(|(_, key)| key).collect();
            self.for_each(keys, &delete).await?;
            if after.is_none() {
                return Ok(());
            }
        }
    }

    async fn for_all_keys<F: Future<Output = Result<(), SaveError>>>(
        &self,
        store: &Arc<dyn ShardStore>,
        work: impl Fn(String) -> F,
    ) -> Result<(), SaveError> {
        let mut next = Some(String::new());
        while let Some(from) = next {
            let page = store.keys(&from, PAGE_KEYS).await?;
            self.for_each(page.keys, &work).await?;
            self.records.set_failure(None);
            next = page.next;
        }
        Ok(())
    }

    async fn for_each<F: Future<Output = Result<(), SaveError>>>(
        &self,
        keys: Vec<String>,
        work: &impl Fn(String) -> F,
    ) -> Result<(), SaveError> {
        let with_permit = |key| async move {
            let _permit = self.records.backend.move_permits().acquire().await;
            work(key).await
        };
        try_join_all(keys.into_iter().map(with_permit)).await?;
        Ok(())
    }
}
