//! Reads and writes rows under a lease. A result counts only if the lease is still valid, because
//! another holder may otherwise have written since.

use std::sync::Arc;

use bytes::Bytes;
use futures_util::future::BoxFuture;
use quorate::durable::{SaveError, StoredState};
use tokio::sync::RwLockReadGuard;

use crate::records::{KeyRange, Record, RecordPage};

use super::layout::{RowChanges, RowLayout};
use super::lease_rows::{LeaseRows, RowRequest};

/// The stores of the rows, with the guard that keeps a move from replacing them.
pub(super) type EnteredRows<'a> = (Option<RwLockReadGuard<'a, ()>>, Arc<RowLayout>);

/// A shard or a singleton under one lease. It gives access to rows and to their owners' states.
pub(in crate::persistence) trait RowHost: Send + Sync + 'static {
    fn rows(&self) -> &LeaseRows;

    /// Returns the stores, which are opened on first use.
    fn enter_rows(&self) -> BoxFuture<'_, Result<EnteredRows<'_>, SaveError>>;

    /// Returns a confirmed state of an owner. It is at least as new as the last state that the
    /// owner's actor knows to be confirmed.
    fn confirmed_state<'a>(
        &'a self,
        owner: &'a str,
    ) -> BoxFuture<'a, Result<Option<StoredState>, SaveError>>;

    /// Returns the state as [`confirmed_state`](Self::confirmed_state) does, and also ensures that
    /// no save in doubt can replace that state afterwards.
    fn final_state<'a>(
        &'a self,
        owner: &'a str,
    ) -> BoxFuture<'a, Result<Option<StoredState>, SaveError>> {
        self.confirmed_state(owner)
    }

    fn is_lease_valid(&self) -> bool;
}

impl dyn RowHost {
    pub(in crate::persistence) async fn write(&self, changes: RowChanges) -> Result<(), SaveError> {
        if changes.is_empty() {
            return Ok(());
        }
        let _cached = (self.rows().cache).begin_write(changes.iter().map(|(key, _)| key.as_str()));
        let (_gate, layout) = self.enter_rows().await?;
        self.accept(RowRequest::Write, layout.write(changes).await)
    }

    pub(in crate::persistence) async fn get(
        &self,
        keys: Vec<String>,
    ) -> Result<Vec<Option<Record>>, SaveError> {
        if keys.is_empty() {
            return Ok(Vec::new());
        }
        let (_gate, layout) = self.enter_rows().await?;
        self.accept(RowRequest::Read, layout.get(keys).await)
    }

    /// Returns the values of entries, from the node's cache where possible (T15).
    pub(super) async fn entries(&self, keys: Vec<String>) -> Result<Vec<Option<Bytes>>, SaveError> {
        let (cache, mut misses) = (&self.rows().cache, Vec::new());
        let mut values = Vec::with_capacity(keys.len());
        for (position, key) in keys.into_iter().enumerate() {
            let cached = cache
                .get(&key)
                .map_err(|miss| misses.push((position, key, miss)));
            values.push(cached.ok());
        }
        let records = self
            .get(misses.iter().map(|(_, key, _)| key.clone()).collect())
            .await?;
        for ((position, key, miss), record) in misses.into_iter().zip(records) {
            values[position] = record.and_then(|it| it.state).map(|it| it.bytes);
            cache.fill(miss, key, values[position].as_ref());
        }
        self.is_lease_valid()
            .then_some(values)
            .ok_or(SaveError::InDoubt)
    }

    pub(in crate::persistence) async fn range(
        &self,
        range: KeyRange,
    ) -> Result<RecordPage, SaveError> {
        let (_gate, layout) = self.enter_rows().await?;
        self.accept(RowRequest::Read, layout.range(range).await)
    }

    fn accept<T>(&self, kind: RowRequest, result: Result<T, SaveError>) -> Result<T, SaveError> {
        if !self.is_lease_valid() {
            return Err(SaveError::InDoubt);
        }
        self.rows().note_result(kind, result.as_ref().err());
        result
    }
}
