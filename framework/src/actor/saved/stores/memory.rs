//! [`MemoryStore`]: the store for tests.

use std::collections::BTreeMap;
use std::future::ready;
use std::sync::Arc;

use bytes::Bytes;

use super::{RowKey, RowPage, RowRange, RowSpace, RowStore, SpaceId, StateStore, Storing};
use crate::actor::saved::StoredState;
use crate::actor::saved::clock::{RuntimeClock, WallClock};
use crate::runtime::sync::{Mutex, lock};

/// Keeps a state and its tables in memory, for tests. Clones share them. Its reminders follow
/// tokio's clock, also in virtual time.
#[derive(Clone, Debug, Default)]
pub struct MemoryStore(Arc<Mutex<Kept>>, RuntimeClock);

#[derive(Debug, Default)]
struct Kept {
    state: Option<StoredState>,
    spaces: BTreeMap<SpaceId, BTreeMap<Bytes, Bytes>>,
}

impl StateStore for MemoryStore {
    fn load(&self) -> Storing<Option<StoredState>> {
        Box::pin(ready(Ok(lock(&self.0).state.clone())))
    }

    fn save(&self, state: Option<StoredState>) -> Storing<()> {
        let kept = Arc::clone(&self.0);
        Box::pin(async move {
            let mut kept = lock(&kept);
            kept.spaces
                .retain(|id, _| state.as_ref().is_some_and(|it| it.may_name(*id)));
            kept.state = state;
            Ok(())
        })
    }

    fn clock(&self) -> Arc<dyn WallClock> {
        Arc::new(self.1)
    }

    fn rows(&self) -> Option<Arc<dyn RowStore>> {
        Some(Arc::clone(&self.0) as _)
    }
}

impl RowStore for Mutex<Kept> {
    fn create(&self, _: RowSpace) -> Storing<()> {
        Box::pin(ready(Ok(())))
    }

    fn write(&self, rows: Vec<(RowKey, Option<Bytes>)>) -> Storing<()> {
        let mut kept = lock(self);
        for ((space, key), value) in rows {
            let space = kept.spaces.entry(space).or_default();
            match value {
                Some(value) => space.insert(key, value),
                None => space.remove(&key),
            };
        }
        Box::pin(ready(Ok(())))
    }

    fn get(&self, keys: Vec<RowKey>) -> Storing<Vec<Option<Bytes>>> {
        let kept = lock(self);
        let value = |(space, key): &RowKey| kept.spaces.get(space)?.get(key).cloned();
        Box::pin(ready(Ok(keys.iter().map(value).collect())))
    }

    fn range(&self, space: SpaceId, range: RowRange) -> Storing<RowPage> {
        let kept = lock(self);
        let rows = kept
            .spaces
            .get(&space)
            .map(|it| it.range(range.from..range.to));
        let rows = rows
            .unwrap_or_default()
            .map(|(key, it)| (key.clone(), it.clone()));
        let limit = usize::from(range.limit);
        let rows: Vec<_> = if range.is_reversed {
            rows.rev().take(limit).collect()
        } else {
            rows.take(limit).collect()
        };
        let last = rows
            .last()
            .filter(|_| rows.len() == limit)
            .map(|(key, _)| key.clone());
        Box::pin(ready(Ok(RowPage { rows, last })))
    }
}
