//! A database of the user's own, whose reads and writes fail on request. The last load fences all
//! other connections off. Its records are small and its large rows are slow, so tails get full.

use std::future::ready;
use std::sync::Arc;
use std::sync::atomic::Ordering::Relaxed;
use std::sync::atomic::{AtomicBool, AtomicU64};
use std::time::Duration;

use bytes::Bytes;
use quorate::durable::{MemoryStore, SaveError, StateStore, StoredState, Storing};
use quorate::host::{RowKey, RowPage, RowRange, RowSpace, RowStore, SpaceId};

/// The size of an entry of which a record has room for only one.
pub(super) const LARGE_BYTES: usize = 20_000;

#[derive(Clone, Default)]
pub(super) struct Connection {
    memory: MemoryStore,
    last_load: Arc<AtomicU64>,
    pub(super) own: Arc<Switches>,
}

#[derive(Default)]
pub(super) struct Switches {
    load: AtomicU64,
    /// Lasts until the next load.
    pub(super) fails_writes: AtomicBool,
    pub(super) fails_reads: AtomicBool,
}

impl Connection {
    /// Returns another connection to the same data.
    pub(super) fn another(&self) -> Self {
        Self {
            own: Arc::default(),
            ..self.clone()
        }
    }

    fn unless<T: Send + 'static>(
        &self,
        fails: bool,
        work: impl FnOnce(&dyn RowStore) -> Storing<T>,
    ) -> Storing<T> {
        if fails || self.own.load.load(Relaxed) != self.last_load.load(Relaxed) {
            return Box::pin(ready(Err(SaveError::Failed("the database is away".into()))));
        }
        work(&*self.memory.rows().unwrap())
    }
}

impl StateStore for Connection {
    fn load(&self) -> Storing<Option<StoredState>> {
        (self.own.load).store(self.last_load.fetch_add(1, Relaxed) + 1, Relaxed);
        self.own.fails_writes.store(false, Relaxed);
        self.memory.load()
    }

    fn save(&self, state: Option<StoredState>) -> Storing<()> {
        let saving = self.unless(self.own.fails_writes.load(Relaxed), |_| {
            self.memory.save(state)
        });
        Box::pin(async {
            let saved = saving.await;
            tokio::time::sleep(Duration::from_millis(5)).await;
            saved
        })
    }

    fn bytes_max(&self) -> usize {
        2 * LARGE_BYTES
    }

    fn rows(&self) -> Option<Arc<dyn RowStore>> {
        Some(Arc::new(self.clone()))
    }
}

impl RowStore for Connection {
    fn create(&self, space: RowSpace) -> Storing<()> {
        self.unless(false, |it| it.create(space))
    }

    fn write(&self, rows: Vec<(RowKey, Option<Bytes>)>) -> Storing<()> {
        let is_large = rows
            .iter()
            .flat_map(|it| &it.1)
            .any(|it| it.len() >= LARGE_BYTES);
        let writing = self.unless(false, |it| it.write(rows));
        Box::pin(async move {
            let written = writing.await;
            if is_large {
                tokio::time::sleep(Duration::from_secs(1)).await;
            }
            written
        })
    }

    fn get(&self, keys: Vec<RowKey>) -> Storing<Vec<Option<Bytes>>> {
        self.unless(self.own.fails_reads.swap(false, Relaxed), |it| it.get(keys))
    }

    fn range(&self, space: SpaceId, range: RowRange) -> Storing<RowPage> {
        self.unless(false, |it| it.range(space, range))
    }
}
