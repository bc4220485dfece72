//! An operator's access to the saved data of a singleton, whether its actor runs or not (B9).

use std::sync::Arc;
use std::time::Duration;

use quorate::durable::{Lease, SaveError, StateStore as _};
use quorate::host::reset_streaming_effects;
use quorate::{ExitReason, StartError};
use tokio::time::{Instant, timeout, timeout_at};

use super::{HostedSingleton, KILL_AFTER, KILL_WAIT, SingletonHost as _};
use crate::hosting::{HeldData, KeyResult, LeaseStore, RestoreTarget, Task, is_vacant_for, stored};
use crate::records::Record;

/// How long a singleton whose start has failed keeps its lease after an operator's last request.
const WANTED_TIME: Duration = Duration::from_secs(5);

/// A singleton under one lease.
struct LeasedSingleton(Arc<HostedSingleton>, Arc<LeaseStore>);

impl HostedSingleton {
    /// Makes the saved data accessible to operators, and starts the actor unless it is paused.
    pub(super) async fn start_with_data(
        self: Arc<Self>,
        lease: Lease,
        store: Arc<LeaseStore>,
    ) -> Result<(), StartError> {
        *self.store.lock() = Some((Arc::downgrade(&store), lease.clone()));
        if self.is_paused {
            let loaded = store.load().await;
            return loaded
                .map(drop)
                .map_err(|it| StartError::Failed(ExitReason::error(it)));
        }
        if let Some(check) = &self.start_check {
            let checked = check().await;
            checked.map_err(|it| StartError::Failed(ExitReason::error(it)))?;
        }
        let started = Arc::clone(&self).spawn(lease, Some(store)).await;
        if started.is_err() {
            let wanted = || self.wanted_until.lock().filter(|it| *it > Instant::now());
            while let Some(until) = wanted()
                && timeout_at(until, self.stop_requested()).await.is_err()
            {}
            drop(self.repair.lock().await);
        }
        started
    }

    pub(super) fn stop_requested(&self) -> impl Future<Output = ()> + use<> {
        let mut stops = self.stops.subscribe();
        async move { drop(stops.wait_for(|it| *it).await) }
    }

    pub(super) fn note_wanted(&self) {
        *self.wanted_until.lock() = Some(Instant::now() + WANTED_TIME);
    }

    /// Returns the store and the lease, or `None` if the lease is no longer valid.
    pub(super) fn store(&self) -> Option<(Arc<LeaseStore>, Lease)> {
        let (store, lease) = self.store.lock().clone()?;
        Some((store.upgrade().filter(|it| it.cell.is_valid())?, lease))
    }

    pub(super) fn data(self: Arc<Self>) -> Option<HeldData> {
        let (store, lease) = self.store()?;
        Some(HeldData {
            lease,
            state: Arc::clone(&store),
            types: self.record_types(),
            store: store
                .rows
                .clone()
                .filter(|it| it.is_loaded() || self.has_own_store())?,
            actors: Arc::new(LeasedSingleton(self, store)),
        })
    }

    /// Stops the actor, and kills it if the stop takes too long. The caller must hold the lock
    /// `repair`.
    pub(super) async fn force_stop(&self, store: &LeaseStore) -> Result<(), &'static str> {
        let _ = store.operator_stop.set(());
        let actor = self.local();
        if !self.is_paused
            && timeout(KILL_AFTER, self.shut_down()).await.is_err()
            && let Some(actor) = actor
        {
            actor.kill();
            let why = "a handler or a hook of the singleton does not end; restart its node";
            timeout(KILL_WAIT, actor.gone()).await.map_err(|_| why)?;
        }
        Ok(())
    }

    pub(super) fn has_own_store(&self) -> bool {
        self.spec
            .as_ref()
            .is_some_and(|it| it.own_store().is_some())
    }
}

impl LeasedSingleton {
    async fn write(&self, record: Record, replaces: bool) -> Result<bool, SaveError> {
        let Self(host, store) = self;
        if host.has_own_store() {
            return Err(SaveError::Failed(
                "its spec has a store of its own".to_owned(),
            ));
        }
        let _repair = host.repair.lock().await;
        let may_write = async || {
            let rows = store.rows.clone().filter(|_| store.cell.is_valid());
            let present = rows
                .ok_or(SaveError::InDoubt)?
                .record_of_key(String::new())
                .await?;
            Ok::<_, SaveError>(replaces || is_vacant_for(&present, &record))
        };
        if !may_write().await? {
            return Ok(false);
        }
        host.force_stop(store)
            .await
            .map_err(|why| SaveError::Failed(why.to_owned()))?;
        store.load().await?;
        if !may_write().await? {
            return Ok(false);
        }
        let state = record.state.map(stored);
        if let Some(state) = &state {
            reset_streaming_effects(&host.system, state);
        }
        let saved = store.save(state).await;
        if saved.is_err() {
            // The failed save may still have been stored, so give the lease up. Otherwise this node
            // would go by the old state, and could delete the restored entries as unused, although
            // the stored state refers to them.
            store.abandon();
            host.stops.send_replace(true);
        }
        saved.map(|()| true)
    }
}

impl RestoreTarget for LeasedSingleton {
    fn restore(
        self: Arc<Self>,
        mut records: Vec<(String, Record)>,
        replaces: bool,
    ) -> Task<Vec<KeyResult>> {
        Box::pin(async move {
            match records.pop() {
                Some((key, record)) => vec![(key, self.write(record, replaces).await)],
                None => Vec::new(),
            }
        })
    }
}
