//! Opens the stores of a shard, and moves its records to another store (K14). See `mod.rs` for
//! terms.
//!
//! The shard's saved *marker* names the stage of a move. The work of each stage may be repeated,
//! and ends with the save of the next marker. So a later holder can resume from the marker alone.

use std::sync::Arc;
use std::time::Duration;

use futures_util::future::try_join_all;
use quorate::durable::{SaveError, StateStore};
use tokio::sync::{mpsc, oneshot};

use crate::backoff::Backoff;
use crate::config::{Confinement, StoreName};
use crate::persistence::rows::{RowCleaner, RowLayout};
use crate::persistence::shard_records::{ShardRecords, StoreAccess};
use crate::persistence::{ShardPresence, ShardStore, StoreIdentity};
use crate::records::Agenda;

use super::layout::{BLANK_EXPIRY, StoreLayout, is_blank};
use super::marker::{Marker, MoveStage};
use super::spread::same_database;
use super::upgrade::SavedStates;

/// The pause after a failed step. It doubles up to the maximum.
const BACKOFF: Backoff = Backoff::new(Duration::from_millis(100), PAUSE_MAX);
const PAUSE_MAX: Duration = Duration::from_secs(5);
/// The time for which a new shard waits to learn the store of the first shard of its name, if this
/// node's file names no database.
const FIRST_SHARD_WAIT: Duration = Duration::from_millis(500);
/// The number of keys that are copied or deleted as one batch.
const PAGE_KEYS: u16 = 128;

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
    /// The open stores. Each is opened only once in an epoch, because an open store numbers the
    /// saves of that epoch, and a second one would use the same numbers again.
    opened: Vec<(StoreName, Arc<dyn ShardStore>)>,
    opened_rows: Vec<(StoreName, Arc<dyn ShardStore>)>,
    has_cleaner: bool,
}

impl Mover {
    pub(in crate::persistence) fn new(
        records: Arc<ShardRecords>,
        state: Arc<dyn StateStore>,
        requests: mpsc::Receiver<MoveRequest>,
    ) -> Self {
        Self {
            records,
            state,
            requests,
            opened: Vec::new(),
            opened_rows: Vec::new(),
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
        let marker = self.claim(marker, None).await?;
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
        let request = tokio::select! {
            biased;
            () = backend.rows().wanted(), if !marker.has_rows => return self.add_rows(layout).await,
            request = self.work(&marker, layout) => request?,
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

    /// Does the work of a stage, or waits for the next move. The future may be dropped at any time.
    async fn work(
        &mut self,
        marker: &Marker,
        layout: &StoreLayout,
    ) -> Result<Option<MoveRequest>, SaveError> {
        if let Some(source) = &layout.source {
            let records = &self.records;
            let copy = |key: String| async move {
                records.load_or_copy(layout, &key, false).await.map(drop)
            };
            self.for_all_keys(source, copy).await?;
            if let Some(rows) = &layout.rows {
                rows.copy(records.backend.rows()).await?;
            }
        } else if let MoveStage::Cleaning(source) = &marker.stage {
            self.delete_blanks(&layout.store).await?;
            if let Some(rows) = &layout.rows {
                // Listing the agenda also deletes the blank rows.
                rows.agenda(None, 1).await?;
            }
            if let Some(source) = source {
                self.leave(source, marker).await?;
            }
        } else {
            return Ok(Some(self.requests.recv().await.ok_or(SaveError::InDoubt)?));
        }
        Ok(None)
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

    /// Empties the source of a move. A store that is no longer configured keeps its records.
    async fn leave(&mut self, source: &StoreName, marker: &Marker) -> Result<(), SaveError> {
        let (backend, identity) = (Arc::clone(&self.records.backend), marker.source_identity);
        // The next marker forgets this identity, so a move back needs a new claim (P3).
        let releases = marker.has_named_database() && *source != StoreName::Regions;
        if let Some(presence) = backend.presence(source).filter(|_| releases)
            && presence.await? == ShardPresence::Absent
        {
            self.close(source);
            return Ok(());
        }
        let Ok(store) = self.store(source, identity) else {
            tracing::warn!(%source, "this node does not reach the store that a shard has left; delete the shard's old records there");
            return Ok(());
        };
        self.clear(&store).await?;
        self.clear_rows(source, identity, marker).await?;
        if releases {
            self.close(source);
            backend.release(source, identity).await?;
        }
        Ok(())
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
            self.close(&to);
            if to.is_named() && !are_databases && from.identity != StoreIdentity::default() {
                // A move from `[postgres]` has left a claim there, which would block a move back.
                self.close(&StoreName::Postgres);
                let backend = &self.records.backend;
                drop(backend.release(&StoreName::Postgres, from.identity).await);
            }
        } else if are_databases {
            return Err(SaveError::Failed(same_database(&from.store, &to)));
        } else {
            // Clear the target: a leftover record would hide the source's, or revive a deleted key.
            let target = self.store(&to, marker.identity)?;
            self.clear(&target).await?;
        }
        self.clear_rows(&to, marker.identity, &marker).await?;
        self.switch(marker).await
    }

    /// Fails if this node may not run the shard with a new marker.
    fn check(&self, marker: &Marker) -> Result<(), SaveError> {
        let refusal = self.records.backend.refusal(marker);
        refusal.map_or(Ok(()), |why| Err(SaveError::Failed(why)))
    }

    /// Prepares the store of a new marker, and returns the marker with the store's identity.
    async fn claim(
        &self,
        marker: Marker,
        known: Option<StoreIdentity>,
    ) -> Result<Marker, SaveError> {
        self.check(&marker)?;
        let identity = self.records.backend.claim(&marker.store, known).await?;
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
            Some(source) => Some(self.store(source, marker.source_identity)?),
            None => map.clone().map(|map| map as _),
        };
        Ok(StoreAccess::Open(Arc::new(StoreLayout {
            store: self.store(&marker.store, marker.identity)?,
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
        let store = self.row_store(&marker.store, marker.identity)?;
        let source = marker
            .source()
            .map(|it| self.row_store(it, marker.source_identity));
        if !std::mem::replace(&mut self.has_cleaner, true) {
            self.records.backend.rows().want();
            self.records
                .spawn(RowCleaner::run(Arc::clone(&self.records) as _));
        }
        Ok(Some(Arc::new(RowLayout::new(store, source.transpose()?))))
    }

    fn row_store(
        &mut self,
        name: &StoreName,
        identity: StoreIdentity,
    ) -> Result<Arc<dyn ShardStore>, SaveError> {
        if let Some((_, store)) = self.opened_rows.iter().find(|it| it.0 == *name) {
            return Ok(Arc::clone(store));
        }
        let store = self.records.backend.open_rows(name, identity)?;
        self.opened_rows.push((name.clone(), Arc::clone(&store)));
        Ok(store)
    }

    async fn clear_rows(
        &mut self,
        name: &StoreName,
        identity: StoreIdentity,
        marker: &Marker,
    ) -> Result<(), SaveError> {
        if !marker.has_rows {
            return Ok(());
        }
        let store = self.row_store(name, identity)?;
        RowLayout::clear(&*store, self.records.backend.rows()).await
    }

    fn store(
        &mut self,
        name: &StoreName,
        identity: StoreIdentity,
    ) -> Result<Arc<dyn ShardStore>, SaveError> {
        if let Some((_, store)) = self.opened.iter().find(|it| it.0 == *name) {
            return Ok(Arc::clone(store));
        }
        let store = self.records.backend.open(name, identity)?;
        self.opened.push((name.clone(), Arc::clone(&store)));
        Ok(store)
    }

    /// Closes a database that no request uses.
    fn close(&mut self, name: &StoreName) {
        for opened in [&mut self.opened, &mut self.opened_rows] {
            for (_, store) in opened.extract_if(.., |it| it.0 == *name) {
                store.close();
            }
        }
    }

    /// Deletes all records of a store that no request uses.
    async fn clear(&self, store: &Arc<dyn ShardStore>) -> Result<(), SaveError> {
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

impl Drop for Mover {
    fn drop(&mut self) {
        for (_, store) in self.opened.iter().chain(&self.opened_rows) {
            store.close();
        }
    }
}
