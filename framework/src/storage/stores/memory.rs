//! [`MemoryStore`]: the store for tests.

use std::collections::BTreeMap;
use std::future::ready;
use std::sync::Arc;

use bytes::Bytes;

use super::{RowKey, RowPage, RowRange, RowSpace, RowStore, SpaceId, StateStore, Storing};
use crate::runtime::lock::Mutex;
use crate::storage::clock::{RuntimeClock, WallClock};
use crate::storage::{SaveError, StoredState};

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
        Box::pin(ready(Ok(self.0.lock().state.clone())))
    }

    fn save(&self, state: Option<StoredState>) -> Storing<()> {
        let kept = Arc::clone(&self.0);
        Box::pin(async move {
            let mut kept = kept.lock();
            kept.spaces
                .retain(|id, _| state.as_ref().is_some_and(|it| it.may_name(*id)));
            kept.state = state;
            Ok(())
        })
    }

    fn clock(&self) -> Arc<dyn WallClock> {
        Arc::new(self.1)
    }

    fn is_local(&self) -> bool {
        true
    }

    fn rows(&self) -> Option<Arc<dyn RowStore>> {
        Some(Arc::clone(&self.0) as _)
    }
}

impl Kept {
    /// Returns the rows of a space. A space that is missing must not pass for an empty one.
    fn rows_of(&mut self, space: SpaceId) -> Result<&mut BTreeMap<Bytes, Bytes>, SaveError> {
        let why = "this store has a state without its entries; use the store that has saved it";
        self.spaces
            .get_mut(&space)
            .ok_or_else(|| SaveError::Failed(why.to_owned()))
    }
}

impl RowStore for Mutex<Kept> {
    fn create(&self, space: RowSpace) -> Storing<()> {
        self.lock().spaces.entry(space.id).or_default();
        Box::pin(ready(Ok(())))
    }

    fn write(&self, rows: Vec<(RowKey, Option<Bytes>)>) -> Storing<()> {
        let mut kept = self.lock();
        let written = rows.into_iter().try_for_each(|((space, key), value)| {
            let rows = kept.rows_of(space)?;
            match value {
                Some(value) => rows.insert(key, value),
                None => rows.remove(&key),
            };
            Ok(())
        });
        Box::pin(ready(written))
    }

    fn get(&self, keys: Vec<RowKey>) -> Storing<Vec<Option<Bytes>>> {
        let mut kept = self.lock();
        let value = |(space, key): &RowKey| Ok(kept.rows_of(*space)?.get(key).cloned());
        Box::pin(ready(keys.iter().map(value).collect()))
    }

    fn range(&self, space: SpaceId, range: RowRange) -> Storing<RowPage> {
        let mut kept = self.lock();
        let rows = match kept.rows_of(space) {
            Ok(rows) => rows.range(range.from..range.to),
            Err(error) => return Box::pin(ready(Err(error))),
        };
        let rows = rows.map(|(key, it)| (key.clone(), it.clone()));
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
