//! Lets the marker of a shard remember which database has its records, and how far that was written
//! (P6). A holder then notices a database that has gone back in time.

use std::sync::Arc;
use std::time::Duration;

use quorate::durable::{SaveError, StateStore};
use serde::{Deserialize, Serialize};
use tokio::sync::{mpsc, oneshot};

use crate::backoff::Backoff;
use crate::config::StoreName;
use crate::persistence::{ShardBackend, ShardRecords, WriteCounter};

use super::layout::StoreLayout;
use super::marker::{Marker, MoveStage};
use super::open_stores::OpenStores;
use super::spread::DatabaseId;
use super::upgrade::SavedStates;

/// The pauses between two saves of the counters. They are short after an opening, so that the
/// marker soon tells this database from a copy that was made before.
const PAUSES: Backoff = Backoff::new(Duration::from_millis(250), Duration::from_secs(10));
/// The longest time for which the orderly end of a holder waits for the last save of the counters.
const LAST_SAVE_TIMEOUT: Duration = Duration::from_secs(1);

/// The part of a marker that describes its databases. It is empty for a shard in the regions.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct DatabaseMemory {
    /// The id of the database that takes the saves.
    pub(crate) id: Option<DatabaseId>,
    pub(super) written: ShardCounters,
    /// The counters in the store that the records are leaving.
    pub(super) source_written: ShardCounters,
}

/// The write counters of a shard in one database.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct ShardCounters {
    pub(super) records: WriteCounter,
    pub(super) rows: WriteCounter,
}

/// A request to save the counters at once. The sender is dropped when that is done.
pub(in crate::persistence) type SaveNow = oneshot::Sender<()>;

/// Keeps the memory in the marker up to date, under one lease.
pub(super) struct MemoryKeeper {
    backend: Arc<dyn ShardBackend>,
    state: Arc<dyn StateStore>,
    requests: mpsc::Receiver<SaveNow>,
    pauses: Backoff,
    /// The id that a database has given under this lease, with the name of that database.
    id: Option<(StoreName, DatabaseId)>,
}

impl DatabaseMemory {
    /// Returns the memory at the beginning of a move to another store.
    pub(super) fn moved(self) -> Self {
        Self {
            source_written: self.written,
            ..Self::default()
        }
    }
}

impl MemoryKeeper {
    pub(super) fn new(
        backend: Arc<dyn ShardBackend>,
        state: Arc<dyn StateStore>,
        requests: mpsc::Receiver<SaveNow>,
    ) -> Self {
        Self {
            backend,
            state,
            requests,
            pauses: PAUSES,
            id: None,
        }
    }

    /// Returns the marker with all that is known now.
    pub(super) fn update(&self, mut marker: Marker, stores: &OpenStores) -> Marker {
        if !self.backend.is_upgraded() {
            return marker;
        }
        let left = marker.stores().next().filter(|it| **it != marker.store);
        let counters = |store| {
            let ([records, rows], open) = (marker.claims(store), stores.written(store));
            ShardCounters {
                records: records.written.max(open.records),
                rows: rows.written.max(open.rows),
            }
        };
        let id = self.id.as_ref().filter(|it| it.0 == marker.store);
        marker.memory = DatabaseMemory {
            id: id.map(|it| it.1).or(marker.memory.id),
            written: counters(&marker.store),
            source_written: left.map(counters).unwrap_or_default(),
        };
        marker
    }

    /// Tells the databases of a marker of each other, and learns the id of its store.
    pub(super) async fn introduce(&mut self, marker: &Marker) -> Result<(), SaveError> {
        let id = self.backend.introduce(marker).await?;
        self.id = id.map(|id| (marker.store.clone(), id));
        Ok(())
    }

    /// Saves the counters whenever they have grown. The future may be dropped at any time, and must
    /// be dropped before another marker is saved.
    pub(super) async fn run(&mut self, layout: &StoreLayout, stores: &OpenStores) -> SaveError {
        if !layout.remembers_databases() {
            return std::future::pending().await;
        }
        let mut saved = layout.marker.clone();
        loop {
            let request = tokio::select! {
                Some(request) = self.requests.recv() => Some(request),
                () = tokio::time::sleep(self.pauses.next_pause()) => None,
            };
            // Only a database that has opened the shard's records is known to be the right one.
            let is_open =
                stores.written(&saved.store).records > layout.marker.memory.written.records;
            if !is_open || self.update(saved.clone(), stores) == saved {
                continue;
            }
            // If the database does not answer now, the counters are saved all the same.
            if self.id.is_none() && request.is_none() {
                let introducing = self.introduce(&saved);
                drop(tokio::time::timeout(LAST_SAVE_TIMEOUT, introducing).await);
            }
            saved = self.update(saved, stores);
            if let Err(error) = self.save(&saved).await {
                return error;
            }
        }
    }

    async fn save(&self, marker: &Marker) -> Result<(), SaveError> {
        let state = marker.encode(&SavedStates::default())?;
        self.state.save(Some(state)).await
    }
}

impl StoreLayout {
    fn remembers_databases(&self) -> bool {
        let has_database = self.marker.stores().any(|it| *it != StoreName::Regions);
        has_database && self.marker.stage != MoveStage::Importing
    }
}

impl ShardRecords {
    /// Saves how far the databases were written, before an orderly end of the holder.
    pub(crate) async fn remember_writes(&self) {
        if !self
            .open_layout()
            .is_some_and(|it| it.remembers_databases())
        {
            return;
        }
        let (request, done) = oneshot::channel();
        if self.memory_requests.try_send(request).is_ok() {
            drop(tokio::time::timeout(LAST_SAVE_TIMEOUT, done).await);
        }
    }

    /// Carries out `quorate accept-loss`. Returns whether a database had lost writes of the shard.
    /// The lease must then end, so that no actor goes on from a lost state.
    pub(crate) async fn accept_loss(&self) -> Result<bool, SaveError> {
        self.opened().await;
        let Some(layout) = self.open_layout() else {
            return Ok(false);
        };
        let rows = layout.rows.iter().flat_map(|it| it.stores());
        let stores = [&layout.store].into_iter().chain(&layout.source);
        let mut has_lost = false;
        for store in stores.chain(rows) {
            has_lost |= store.accept_loss().await?;
        }
        // The archive has the lost saves, so it must copy the shard again.
        let journal = self.backend.rows().journal.iter();
        journal.filter(|_| has_lost).for_each(|it| it.interrupt());
        Ok(has_lost)
    }
}
