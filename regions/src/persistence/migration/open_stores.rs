//! The stores that the holder of a shard has opened.

use std::collections::BTreeMap;
use std::sync::Arc;

use quorate::durable::SaveError;
use quorate::host::Mutex;

use crate::config::StoreName;
use crate::persistence::{ShardBackend, ShardStore};

use super::marker::Marker;
use super::memory::ShardCounters;

type StoresByName = Mutex<BTreeMap<StoreName, Arc<dyn ShardStore>>>;

/// The open stores of one lease. Dropping this closes them.
///
/// Each store is opened only once in an epoch, because an open store numbers the saves of that
/// epoch, and a second one would use the same numbers again.
pub(super) struct OpenStores {
    backend: Arc<dyn ShardBackend>,
    records: StoresByName,
    rows: StoresByName,
}

impl OpenStores {
    pub(super) fn new(backend: Arc<dyn ShardBackend>) -> Self {
        Self {
            backend,
            records: Mutex::default(),
            rows: Mutex::default(),
        }
    }

    /// Returns the records in one of the stores of a marker.
    pub(super) fn records(
        &self,
        name: &StoreName,
        marker: &Marker,
    ) -> Result<Arc<dyn ShardStore>, SaveError> {
        let [claim, _] = marker.claims(name);
        get_or_open(&self.records, name, || self.backend.open(name, claim))
    }

    /// Returns the rows in one of the stores of a marker.
    pub(super) fn rows(
        &self,
        name: &StoreName,
        marker: &Marker,
    ) -> Result<Arc<dyn ShardStore>, SaveError> {
        let [_, claim] = marker.claims(name);
        get_or_open(&self.rows, name, || self.backend.open_rows(name, claim))
    }

    /// Returns the counters that a store has confirmed, as far as it is open.
    pub(super) fn written(&self, name: &StoreName) -> ShardCounters {
        let of = |stores: &StoresByName| stores.lock().get(name).map(|it| it.written());
        ShardCounters {
            records: of(&self.records).unwrap_or_default(),
            rows: of(&self.rows).unwrap_or_default(),
        }
    }

    /// Closes a database that no request uses.
    pub(super) fn close(&self, name: &StoreName) {
        for stores in [&self.records, &self.rows] {
            stores.lock().remove(name).inspect(|it| it.close());
        }
    }
}

fn get_or_open(
    stores: &StoresByName,
    name: &StoreName,
    open: impl FnOnce() -> Result<Arc<dyn ShardStore>, SaveError>,
) -> Result<Arc<dyn ShardStore>, SaveError> {
    let mut stores = stores.lock();
    if !stores.contains_key(name) {
        stores.insert(name.clone(), open()?);
    }
    Ok(Arc::clone(&stores[name]))
}

impl Drop for OpenStores {
    fn drop(&mut self) {
        for stores in [&self.records, &self.rows] {
            stores.lock().values().for_each(|it| it.close());
        }
    }
}
