//! The rows of the actors of a shard. They are kept in the same stores as the shard's records.

use std::any::Any;
use std::collections::BTreeSet;
use std::sync::Arc;

use futures_util::future::BoxFuture;
use quorate::durable::{SaveError, StoredState, Storing};
use quorate::host::{RowStore, SpaceId};
use tokio::sync::Semaphore;

use crate::hosting::{BackupSnapshot, BackupSource};
use crate::persistence::{ShardRecords, stored};
use crate::records::{Record, RecordPage, WallTime};

use super::actor_rows::ActorRows;
use super::host::{EnteredRows, RowHost};
use super::lease_rows::LeaseRows;

impl ShardRecords {
    /// Returns the rows of a key.
    pub(crate) fn rows_of(self: &Arc<Self>, key: &str) -> Arc<dyn RowStore> {
        let (host, owner) = (Arc::clone(self) as _, key.into());
        Arc::new(ActorRows { host, owner })
    }
}

impl RowHost for ShardRecords {
    fn rows(&self) -> &LeaseRows {
        self.backend.rows()
    }

    fn enter_rows(&self) -> BoxFuture<'_, Result<EnteredRows<'_>, SaveError>> {
        Box::pin(async move {
            loop {
                let changed = self.changed();
                let (gate, layout) = self.enter().await?;
                if let Some(rows) = &layout.rows {
                    return Ok((Some(gate), Arc::clone(rows)));
                }
                drop(gate);
                // Ask the mover to open the rows. It first notes in the marker that the shard has
                // rows, so that later holders open them too.
                self.rows().want();
                changed.await;
            }
        })
    }

    fn confirmed_state<'a>(
        &'a self,
        owner: &'a str,
    ) -> BoxFuture<'a, Result<Option<StoredState>, SaveError>> {
        Box::pin(async move {
            let record = self.load(owner).await?.record;
            Ok(record.and_then(|it| it.state).map(stored))
        })
    }

    fn final_state<'a>(
        &'a self,
        owner: &'a str,
    ) -> BoxFuture<'a, Result<Option<StoredState>, SaveError>> {
        Box::pin(async move {
            Ok(self
                .save_again(owner)
                .await?
                .and_then(|it| it.state)
                .map(stored))
        })
    }

    fn is_lease_valid(&self) -> bool {
        self.backend.is_lease_valid()
    }
}

impl BackupSource for ShardRecords {
    fn mark_snapshot(&self, room: Arc<Semaphore>) -> Arc<BackupSnapshot> {
        self.rows().mark_snapshot(room)
    }

    fn is_confined(self: Arc<Self>) -> Storing<bool> {
        Box::pin(async move { Ok(self.confinement().await?.is_confined()) })
    }

    fn records_from(self: Arc<Self>, from: String, passed: WallTime) -> Storing<RecordPage> {
        Box::pin(async move { self.page(from, passed).await })
    }

    fn record_of_key(self: Arc<Self>, key: String) -> Storing<Record> {
        Box::pin(async move { Ok(self.load(&key).await?.record.unwrap_or_default()) })
    }

    fn rows_of_key(self: Arc<Self>, key: &str) -> Arc<dyn RowStore> {
        self.rows_of(key)
    }

    fn reserve_spaces(
        self: Arc<Self>,
        key: &str,
        spaces: BTreeSet<SpaceId>,
    ) -> Box<dyn Any + Send + Sync> {
        let (host, owner) = (self as _, key.into());
        Box::new(ActorRows { host, owner }.reserve(spaces))
    }
}
