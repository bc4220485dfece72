//! A store that is as slow and as unreliable as its contract allows.

use std::future::ready;
use std::sync::Arc;
use std::sync::atomic::Ordering::Relaxed;
use std::sync::atomic::{AtomicBool, AtomicU64};
use std::time::Duration;

use bytes::Bytes;
use quorate::durable::{MemoryStore, SaveError, StateStore, StoredState, Storing};
use quorate::host::{RowKey, RowPage, RowRange, RowSpace, RowStore, SpaceId, WallClock};
use quorate::testing::random_below;

#[derive(Clone, Default)]
pub(super) struct UnreliableStore(Arc<Shared>);

#[derive(Default)]
struct Shared {
    memory: MemoryStore,
    is_healed: AtomicBool,
    next: AtomicU64,
    /// The numbers of the last requests that have taken effect.
    last_of_record: AtomicU64,
    last_of_rows: AtomicU64,
}

pub(super) async fn pause() {
    let longest = [1, 3, 10, 60][random_below(4) as usize];
    tokio::time::sleep(Duration::from_millis(random_below(longest))).await;
}

impl UnreliableStore {
    pub(super) fn heal(&self) {
        self.0.is_healed.store(true, Relaxed);
    }

    /// Runs a numbered request, also if its future is dropped. One in `odds` is lost. As many are
    /// reported as failed at once, and take effect later.
    fn request<T: Send + 'static>(
        &self,
        odds: u64,
        work: impl FnOnce(&Shared, u64) -> Storing<T> + Send + 'static,
    ) -> Storing<T> {
        let (shared, number) = (Arc::clone(&self.0), self.0.next.fetch_add(1, Relaxed));
        let (is_lost, is_in_doubt) = (shared.fails(odds), shared.fails(odds));
        let task = tokio::spawn(async move {
            pause().await;
            if is_lost {
                Err(SaveError::Full)
            } else {
                work(&shared, number).await
            }
        });
        Box::pin(async move {
            let result = if is_in_doubt {
                Err(SaveError::InDoubt)
            } else {
                task.await.unwrap()
            };
            pause().await;
            result
        })
    }
}

impl Shared {
    fn fails(&self, odds: u64) -> bool {
        !self.is_healed.load(Relaxed) && random_below(odds) == 0
    }

    fn rows(&self) -> Arc<dyn RowStore> {
        self.memory.rows().unwrap()
    }
}

impl StateStore for UnreliableStore {
    fn load(&self) -> Storing<Option<StoredState>> {
        self.request(50, |shared, number| {
            shared.last_of_record.fetch_max(number, Relaxed);
            shared.memory.load()
        })
    }

    fn save(&self, state: Option<StoredState>) -> Storing<()> {
        self.request(30, |shared, number| {
            if shared.last_of_record.fetch_max(number, Relaxed) > number {
                return Box::pin(ready(Ok(())));
            }
            shared.memory.save(state)
        })
    }

    fn begin_save(&self, state: Option<StoredState>) -> Storing<Storing<()>> {
        Box::pin(ready(Ok(self.save(state))))
    }

    /// Saves often wait for room.
    fn bytes_max(&self) -> usize {
        16 << 10
    }

    fn clock(&self) -> Arc<dyn WallClock> {
        self.0.memory.clock()
    }

    fn rows(&self) -> Option<Arc<dyn RowStore>> {
        Some(Arc::new(self.clone()))
    }
}

impl RowStore for UnreliableStore {
    fn create(&self, space: RowSpace) -> Storing<()> {
        self.request(10, move |shared, _| shared.rows().create(space))
    }

    fn write(&self, mut rows: Vec<(RowKey, Option<Bytes>)>) -> Storing<()> {
        self.request(15, |shared, number| {
            let is_late = shared.last_of_rows.fetch_max(number, Relaxed) > number;
            if !is_late && !shared.fails(15) {
                return shared.rows().write(rows);
            }
            rows.retain(|_| !is_late && random_below(2) == 0);
            let writing = shared.rows().write(rows);
            Box::pin(async { writing.await.and(Err(SaveError::InDoubt)) })
        })
    }

    fn get(&self, keys: Vec<RowKey>) -> Storing<Vec<Option<Bytes>>> {
        self.request(30, |shared, _| shared.rows().get(keys))
    }

    fn range(&self, space: SpaceId, mut range: RowRange) -> Storing<RowPage> {
        range.limit = range.limit.min(1 + random_below(20) as u16);
        self.request(50, move |shared, _| shared.rows().range(space, range))
    }
}
