//! Opens the stores of a shard, and moves its records to another store (K14). See `mod.rs` for
//! terms.
//!
//! The shard's saved *marker* names the stage of a move. The work of each stage may be repeated,
//! and ends with the save of the next marker. So a later holder can resume from the marker alone.

use std::sync::Arc;
use std::time::Duration;

use quorate::durable::{SaveError, StateStore};
use tokio::sync::{mpsc, oneshot};

use crate::backoff::Backoff;
use crate::config::{Confinement, StoreName};
use crate::persistence::StoreIdentity;
use crate::persistence::rows::{RowCleaner, RowLayout};
use crate::persistence::shard_records::{ShardRecords, StoreAccess};

use super::layout::StoreLayout;
use super::marker::{Marker, MoveStage};
use super::memory::{MemoryKeeper, SaveNow};
use super::open_stores::OpenStores;
use super::spread::same_database;
use super::stage_work::StageWork;
use super::upgrade::SavedStates;

/// The pause after a failed step. It doubles up to the maximum.
const BACKOFF: Backoff = Backoff::new(Duration::from_millis(100), PAUSE_MAX);
const PAUSE_MAX: Duration = Duration::from_secs(5);
/// The time for which a new shard waits to learn the store of the first shard of its name, if this
/// node's file names no database.
const FIRST_SHARD_WAIT: Duration = Duration::from_millis(500);

/// An operator's request to move one shard.
pub(in crate::persistence) struct MoveRequest {
    pub(super) to: StoreName,
    /// The confinement after the move; `None` if the operator ends the confinement (J2).
    pub(super) confinement: Option<Confinement>,
    pub(super) begun: oneshot::Sender<Result<(), SaveError>>,
}

/// The only task that saves the marker of a shard. Dropping it closes the stores.
pub(in crate::persistence) struct Mover {
    records: Arc<ShardRecords>,
    /// The store of the shard's singleton.
    state: Arc<dyn StateStore>,
    requests: mpsc::Receiver<MoveRequest>,
    stores: OpenStores,
    memory: MemoryKeeper,
    has_cleaner: bool,
}

impl Mover {
    pub(in crate::persistence) fn new(
        records: Arc<ShardRecords>,
        state: Arc<dyn StateStore>,
        requests: mpsc::Receiver<MoveRequest>,
        memory_requests: mpsc::Receiver<SaveNow>,
    ) -> Self {
        let backend = || Arc::clone(&records.backend);
        Self {
            stores: OpenStores::new(backend()),
            memory: MemoryKeeper::new(backend(), Arc::clone(&state), memory_requests),
            records,
            state,
            requests,
            has_cleaner: false,
        }
    }

    pub(in crate::persistence) async fn run(mut self) {
        let mut backoff = BACKOFF;
        loop {
            let result = match self.records.access() {
                StoreAccess::Opening | StoreAccess::Failed(_) => {
                    let opened = self.open().await;
                    self.publish(opened)
                }
                StoreAccess::Open(layout) => self.advance(&layout).await,
                StoreAccess::Refused(..) | StoreAccess::Closed => return,
            };
            let Err(error) = result else {
                self.records.set_failure(None);
                backoff = BACKOFF;
                continue;
            };
            match error {
                SaveError::Failed(why) => self.records.set_failure(Some(why)),
                // Saves in doubt are normal when a lease ends, so report them only if they persist.
                SaveError::InDoubt if backoff.peek() < PAUSE_MAX => {}
                error => self.records.set_failure(Some(error.to_string())),
            }
            tokio::time::sleep(backoff.next_pause()).await;
        }
    }

    /// Loads the state of the shard. A shard without a marker gets one before its first request.
    async fn open(&mut self) -> Result<StoreAccess, SaveError> {
        let (marker, map) = Marker::decode(self.state.load().await?)?;
        if let Some(marker) = marker {
            let backend = &self.records.backend;
            if backend.refusal(&marker).is_none() {
                for store in marker.source().into_iter().chain([&marker.store]) {
                    backend.check_database(store, &marker).await?;
                }
            }
            return self.access(marker, map);
        }
        let store = self.first_store().await?;
        let confinement = self.records.backend.confinement(&store);
        let mut marker = Marker::first(store, confinement);
        if !map.is_empty() {
            marker.stage = MoveStage::Importing;
        }
        if let Some(why) = self.records.backend.refusal(&marker) {
            return Ok(StoreAccess::Refused(marker, why));
        }
        self.records.backend.check_new(&marker.store).await?;
        let marker = self.claim(marker, None).await?;
        let marker = self.memory.update(marker, &self.stores);
        match self.state.save(Some(marker.encode(&map)?)).await {
            Ok(()) => self.access(marker, map),
            Err(error) => self.reload(error).await,
        }
    }

    /// Returns the store of a shard without a marker.
    async fn first_store(&self) -> Result<StoreName, SaveError> {
        let backend = &self.records.backend;
        if let Some(database) = backend.first_database().await? {
            return Ok(database);
        }
        // A shard that is meant for a database must wait for it. The database may have records that
        // a lost cluster has left, and a marker for the regions would hide them.
        let is_for_regions = backend.named_store() == StoreName::Regions;
        let wait = if is_for_regions {
            FIRST_SHARD_WAIT
        } else {
            PAUSE_MAX
        };
        match tokio::time::timeout(wait, backend.first_store()).await {
            Ok(store) if !store.is_named() => Ok(store),
            Err(_) if !is_for_regions => Err(backend.why_no_store().await),
            // `first_database` fails if other shards have got named databases meanwhile.
            _ => Ok(backend
                .first_database()
                .await?
                .unwrap_or(StoreName::Regions)),
        }
    }

    /// Does the work of the present stage, and saves the marker of the next one.
    async fn advance(&mut self, layout: &StoreLayout) -> Result<(), SaveError> {
        let (marker, backend) = (layout.marker.clone(), Arc::clone(&self.records.backend));
        let work = StageWork {
            records: &self.records,
            stores: &self.stores,
        };
        let is_settled = marker.stage == MoveStage::Settled;
        let request = tokio::select! {
            biased;
            () = backend.rows().wanted(), if !marker.has_rows => return self.add_rows(layout).await,
            done = work.run(layout), if !is_settled => done.map(|()| None)?,
            request = self.requests.recv(), if is_settled => Some(request.ok_or(SaveError::InDoubt)?),
            error = self.memory.run(layout, &self.stores) => {
                // The load decides the outcome of the failed save, which changed only the memory.
                self.state.load().await?;
                return Err(error);
            }
        };
        let Some(request) = request else {
            return self.switch(marker.next()).await;
        };
        // The operator may have stopped waiting.
        if !request.begun.is_closed() {
            let begun = self.begin_move(marker, request.to, request.confinement);
            let _ = request.begun.send(begun.await);
        }
        Ok(())
    }

    /// Sets `has_rows` in the marker. Requests need not wait, because their stores do not change.
    async fn add_rows(&mut self, layout: &StoreLayout) -> Result<(), SaveError> {
        let marker = Marker {
            has_rows: true,
            ..layout.marker.clone()
        };
        let map = layout.map.as_deref().cloned().unwrap_or_default();
        self.save_marker(marker, map).await
    }

    async fn begin_move(
        &mut self,
        from: Marker,
        to: StoreName,
        confinement: Option<Confinement>,
    ) -> Result<(), SaveError> {
        let marker = from.towards(to.clone(), confinement)?;
        if to == from.store {
            self.check(&marker)?;
            return self.switch(marker).await;
        }
        let marker = self.claim(marker, Some(from.identity)).await?;
        let are_databases = marker.stores().all(|it| *it != StoreName::Regions);
        if marker.identity != from.identity {
            // The target is new and empty. Do not open it before the marker is saved: an opened
            // claim is final, so a retry after a failed save could not claim the target.
            self.stores.close(&to);
            if to.is_named() && !are_databases && from.identity != StoreIdentity::default() {
                // A move from `[postgres]` has left a claim there, which would block a move back.
                self.stores.close(&StoreName::Postgres);
                let backend = &self.records.backend;
                drop(backend.release(&StoreName::Postgres, from.identity).await);
            }
        } else if are_databases {
            return Err(SaveError::Failed(same_database(&from.store, &to)));
        } else {
            // Clear the target: a leftover record would hide the source's, or revive a deleted key.
            let target = self.stores.records(&to, &marker)?;
            self.work().clear(&target).await?;
        }
        self.work().clear_rows(&to, &marker).await?;
        self.switch(marker).await
    }

    fn work(&self) -> StageWork<'_> {
        StageWork {
            records: &self.records,
            stores: &self.stores,
        }
    }

    /// Fails if this node may not run the shard with a new marker.
    fn check(&self, marker: &Marker) -> Result<(), SaveError> {
        let refusal = self.records.backend.refusal(marker);
        refusal.map_or(Ok(()), |why| Err(SaveError::Failed(why)))
    }

    /// Prepares the store of a new marker, and returns the marker with the store's identity.
    async fn claim(
        &mut self,
        marker: Marker,
        known: Option<StoreIdentity>,
    ) -> Result<Marker, SaveError> {
        self.check(&marker)?;
        let identity = self.records.backend.claim(&marker, known).await?;
        self.memory.introduce(&marker).await?;
        let present = marker.source().unwrap_or(&marker.store);
        let has_rows = marker.has_rows || self.records.backend.inherits_rows(present).await?;
        Ok(Marker {
            identity,
            has_rows,
            ..marker
        })
    }

    /// Saves a marker while all requests wait.
    async fn switch(&mut self, marker: Marker) -> Result<(), SaveError> {
        let records = Arc::clone(&self.records);
        let _gate = records.gate.write().await;
        self.save_marker(marker, SavedStates::default()).await
    }

    async fn save_marker(&mut self, marker: Marker, map: SavedStates) -> Result<(), SaveError> {
        let marker = self.memory.update(marker, &self.stores);
        let saved = self.state.save(Some(marker.encode(&map)?)).await;
        let access = match saved.clone() {
            Ok(()) => self.access(marker, map),
            Err(error) => self.reload(error).await,
        };
        self.publish(access).and(saved)
    }

    /// Loads the marker after its save has failed with `error`. The load decides the outcome of
    /// that save, because every later holder will find the marker that was loaded (L31).
    async fn reload(&mut self, error: SaveError) -> Result<StoreAccess, SaveError> {
        let (marker, map) = Marker::decode(self.state.load().await?)?;
        self.access(marker.ok_or(error)?, map)
    }

    fn publish(&self, access: Result<StoreAccess, SaveError>) -> Result<(), SaveError> {
        let published = access.clone().unwrap_or_else(StoreAccess::Failed);
        self.records.publish(published);
        access.map(drop)
    }

    /// Opens the stores that the state of the shard names.
    fn access(&mut self, marker: Marker, map: SavedStates) -> Result<StoreAccess, SaveError> {
        if let Some(why) = self.records.backend.refusal(&marker) {
            return Ok(StoreAccess::Refused(marker, why));
        }
        let map = (marker.stage == MoveStage::Importing).then(|| Arc::new(map));
        let source = match marker.source() {
            Some(source) => Some(self.stores.records(source, &marker)?),
            None => map.clone().map(|map| map as _),
        };
        Ok(StoreAccess::Open(Arc::new(StoreLayout {
            store: self.stores.records(&marker.store, &marker)?,
            source,
            map,
            rows: self.open_rows(&marker)?,
            marker,
        })))
    }

    fn open_rows(&mut self, marker: &Marker) -> Result<Option<Arc<RowLayout>>, SaveError> {
        if !marker.has_rows {
            return Ok(None);
        }
        let store = self.stores.rows(&marker.store, marker)?;
        let source = marker.source().map(|it| self.stores.rows(it, marker));
        if !std::mem::replace(&mut self.has_cleaner, true) {
            self.records.backend.rows().want();
            self.records
                .spawn(RowCleaner::run(Arc::clone(&self.records) as _));
        }
        Ok(Some(Arc::new(RowLayout::new(store, source.transpose()?))))
    }
}
