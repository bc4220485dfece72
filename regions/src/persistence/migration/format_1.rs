//! The data of all keys of a shard as one map, which is the saved state of the shard's singleton.
//!
//! Releases with format 1 know no other form, so a shard keeps its map until no node runs such a
//! release. Concurrent saves share one save of the map. The map stores no expiry times, so its
//! records never expire.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use quorate::durable::{MemoryStore, SaveError, StateStore, StoredState, Storing};
use quorate::host::Mutex;
use quorate::message;
use quorate::message::Archive;
use serde::{Deserialize, Serialize};

use crate::lease::{STATE_BYTES_MAX, State};
use crate::persistence::convert::{ShapedBytes, record_of, stored};
use crate::persistence::{KeyPage, LoadedRecord, ShardStore};
use crate::records::{Agenda, DuePage, Record, SavedShapes, ShardTotals, WallTime};

/// An upper bound for the size of an entry in the encoded map, not counting its key and its value.
const ENTRY_BYTES: usize = 96;

/// The key under which a restore's hold is stored in the otherwise unused map of a marker.
const HOLD_KEY: &str = "hold";

/// The map in its saved form, with the list of children.
#[message]
#[derive(Clone, Default, Serialize, Deserialize)]
pub(super) struct SavedStates {
    states: BTreeMap<String, ShapedBytes>,
    /// The arguments of each child of a cluster supervisor, by its id.
    children: BTreeMap<String, ShapedBytes>,
}

impl SavedStates {
    pub(super) fn decode(state: Option<StoredState>) -> Result<Self, SaveError> {
        let states = state.map_or(Some(Ok(Self::default())), |it| it.read());
        let damaged = || SaveError::Failed("the states of the shard are damaged".to_owned());
        states.and_then(Result::ok).ok_or_else(damaged)
    }

    pub(super) fn of_hold(bytes: Vec<u8>) -> Self {
        Self {
            states: [(HOLD_KEY.to_owned(), ShapedBytes { shape: 0, bytes })].into(),
            children: BTreeMap::new(),
        }
    }

    pub(super) fn into_hold(mut self) -> Option<Vec<u8>> {
        Some(self.states.remove(HOLD_KEY)?.bytes)
    }

    /// Encodes the map without its schema, because a full map and a schema together would exceed
    /// the size limit of a state.
    fn encode(&self) -> StoredState {
        StoredState {
            shape: StoredState::shape_of::<Self>(),
            bytes: Archive::of(self).as_bytes().to_vec(),
        }
    }

    pub(in crate::persistence) fn is_empty(&self) -> bool {
        self.states.is_empty() && self.children.is_empty()
    }

    /// Replaces the state and the arguments of a key. Nothing changes if there is no room.
    pub(in crate::persistence) fn set(
        &mut self,
        key: &str,
        record: Record,
    ) -> Result<(), SaveError> {
        let parts = [record.state, record.arguments];
        let parts = parts.map(|part| part.map(|it| ShapedBytes::from(stored(it))));
        let own: usize = parts.iter().flatten().map(|it| entry_bytes(key, it)).sum();
        if own > STATE_BYTES_MAX {
            return Err(SaveError::TooLarge(STATE_BYTES_MAX as u64));
        }
        let others = self
            .states
            .iter()
            .chain(&self.children)
            .filter(|it| it.0 != key);
        let others: usize = others.map(|(key, it)| entry_bytes(key, it)).sum();
        if own > 0 && own + others > STATE_BYTES_MAX {
            return Err(SaveError::Full);
        }
        for (entries, part) in [&mut self.states, &mut self.children]
            .into_iter()
            .zip(parts)
        {
            match part {
                Some(part) => entries.insert(key.to_owned(), part),
                None => entries.remove(key),
            };
        }
        Ok(())
    }

    fn record(&self, key: &str) -> Option<Record> {
        let state = self.states.get(key).cloned().map(StoredState::from);
        let arguments = self.children.get(key).cloned().map(State::from);
        (state.is_some() || arguments.is_some()).then(|| record_of(state, arguments))
    }

    fn keys(&self) -> BTreeSet<&String> {
        self.states.keys().chain(self.children.keys()).collect()
    }

    fn records(&self) -> impl Iterator<Item = (&String, Record)> {
        self.keys()
            .into_iter()
            .filter_map(|key| Some((key, self.record(key)?)))
    }

    /// Returns the shapes of all entries. For a state that is packed with its reminders, that
    /// includes the packed shape, so that old nodes which cannot unpack it do not get the shard.
    fn shapes(&self) -> SavedShapes {
        let reminded = self
            .states
            .values()
            .filter(|it| it.shape == StoredState::PACKED_SHAPE);
        let inner = reminded.filter_map(|it| StoredState::from(it.clone()).state_shape());
        SavedShapes {
            states: self
                .states
                .values()
                .map(|it| it.shape)
                .chain(inner)
                .collect(),
            arguments: self.children.values().map(|it| it.shape).collect(),
        }
    }
}

fn entry_bytes(key: &str, entry: &ShapedBytes) -> usize {
    ENTRY_BYTES + key.len() + entry.bytes.len()
}

/// A map as a store of records. The caller must not run two saves of one key at the same time.
#[derive(Clone)]
pub(in crate::persistence) struct MapStore(Arc<SharedMap>);

impl MapStore {
    /// Creates the store with `states`, the map that was loaded from `store`.
    pub(super) fn new(store: Arc<dyn StateStore>, states: SavedStates) -> Self {
        Self(Arc::new(SharedMap {
            store,
            shapes: Mutex::new(states.shapes()),
            map: Mutex::new(Map {
                states: Some(states),
                ..Map::default()
            }),
            store_lock: tokio::sync::Mutex::new(()),
        }))
    }

    /// Returns a store for reading the read-only map in a marker of the stage `Importing`.
    pub(super) fn frozen(states: SavedStates) -> Self {
        Self::new(Arc::new(MemoryStore::default()), states)
    }

    pub(super) fn contents(&self) -> Storing<SavedStates> {
        self.read(SavedStates::clone)
    }

    /// Counts the records, their bytes and their reminders, without waiting for saves.
    pub(in crate::persistence) fn totals(&self) -> ShardTotals {
        let mut totals = ShardTotals::default();
        for (key, record) in self
            .0
            .map
            .lock()
            .states
            .iter()
            .flat_map(SavedStates::records)
        {
            totals.records += 1;
            totals.bytes += (key.len() + record.size()) as u64;
            totals.reminded += u64::from(record.remind_at.is_some());
        }
        totals
    }

    fn read<T: 'static>(
        &self,
        read: impl FnOnce(&SavedStates) -> T + Send + 'static,
    ) -> Storing<T> {
        let map = Arc::clone(&self.0);
        Box::pin(async move { map.read(read).await })
    }
}

impl ShardStore for MapStore {
    fn load(&self, key: &str) -> Storing<LoadedRecord> {
        let key = key.to_owned();
        self.read(move |all| LoadedRecord {
            record: all.record(&key),
            pin: Box::new(()),
        })
    }

    fn save(&self, key: &str, record: Option<Record>) -> Storing<()> {
        let (map, key) = (Arc::clone(&self.0), key.to_owned());
        Box::pin(async move {
            map.change(|all| all.set(&key, record.unwrap_or_default()))
                .await
        })
    }

    fn keys(&self, from: &str, limit: u16) -> Storing<KeyPage> {
        let from = from.to_owned();
        self.read(move |all| {
            let mut rest = all.keys().into_iter().filter(|key| **key >= from).cloned();
            KeyPage {
                keys: rest.by_ref().take(limit.into()).collect(),
                next: rest.next(),
            }
        })
    }

    fn due(
        &self,
        agenda: Agenda,
        after: Option<(WallTime, String)>,
        limit: u16,
    ) -> Storing<DuePage> {
        self.read(move |all| {
            let due = all
                .records()
                .filter_map(|(key, it)| Some((it.due(agenda)?, key.clone())));
            let mut entries: Vec<_> = due.filter(|it| Some(it) > after.as_ref()).collect();
            entries.sort();
            let has_more = entries.len() > limit.into();
            entries.truncate(limit.into());
            DuePage { entries, has_more }
        })
    }

    fn shapes(&self) -> SavedShapes {
        self.0.shapes.lock().clone()
    }

    /// Does nothing, because the requests end with the lease.
    fn close(&self) {}
}

struct SharedMap {
    store: Arc<dyn StateStore>,
    map: Mutex<Map>,
    /// Has its own lock, so that the singleton manager can read it while the map is being encoded.
    shapes: Mutex<SavedShapes>,
    /// Held by the task that loads or saves the map.
    store_lock: tokio::sync::Mutex<()>,
}

#[derive(Default)]
struct Map {
    /// `None` after a failed save.
    states: Option<SavedStates>,
    /// The number of the last change.
    changed: u64,
    /// The last change that is saved.
    saved: u64,
    /// The last change before the last failed save. Unsaved changes up to this one may be lost.
    failed: u64,
}

impl SharedMap {
    /// Reloads the map after a failed save, and saves pending changes, even those that no caller
    /// waits for any more: an actor must not start from a state that can be lost. The caller must
    /// have locked `store_lock`.
    async fn settle(&self) -> Result<(), SaveError> {
        if self.map.lock().states.is_none() {
            let states = SavedStates::decode(self.store.load().await?)?;
            *self.shapes.lock() = states.shapes();
            self.map.lock().states = Some(states);
        }
        self.commit().await
    }

    /// Saves the map if it has changed. The caller must have locked `store_lock`.
    async fn commit(&self) -> Result<(), SaveError> {
        let (last, state) = {
            let map = self.map.lock();
            match &map.states {
                Some(states) if map.changed > map.saved => {
                    *self.shapes.lock() = states.shapes();
                    (map.changed, states.encode())
                }
                _ => return Ok(()),
            }
        };
        let saved = self.store.save(Some(state)).await;
        let mut map = self.map.lock();
        if saved.is_ok() {
            map.saved = last;
        } else {
            map.states = None;
            (map.saved, map.failed) = (map.changed, map.changed);
        }
        saved
    }

    /// Saves the pending changes, and then calls `read` on the map.
    async fn read<T>(&self, read: impl FnOnce(&SavedStates) -> T) -> Result<T, SaveError> {
        let _guard = self.store_lock.lock().await;
        if self.settle().await.is_err() {
            // Saving another actor's change may have failed. The second call reloads the map.
            self.settle().await?;
        }
        let map = self.map.lock();
        map.states.as_ref().map(read).ok_or(SaveError::InDoubt)
    }

    /// Changes the map and saves it.
    ///
    /// # Errors
    ///
    /// Those of `change`, which then has changed nothing, and those of the store.
    async fn change(
        &self,
        change: impl FnOnce(&mut SavedStates) -> Result<(), SaveError>,
    ) -> Result<(), SaveError> {
        if self.map.lock().states.is_none() {
            let _guard = self.store_lock.lock().await;
            self.settle().await?;
        }
        let own = {
            let mut map = self.map.lock();
            // The map is `None` if another task's save has failed since the check above.
            change(map.states.as_mut().ok_or(SaveError::InDoubt)?)?;
            map.changed += 1;
            map.changed
        };
        let _guard = self.store_lock.lock().await;
        let Map { saved, failed, .. } = *self.map.lock();
        match own {
            // Another task's save may have covered this change while this task waited for the lock.
            _ if own <= failed => Err(SaveError::InDoubt),
            _ if own <= saved => Ok(()),
            _ => self.commit().await,
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::config::{Confinement, StoreName};
    use crate::persistence::migration::{Marker, MoveStage};

    fn record(length: usize) -> Record {
        let (shape, bytes) = (u64::MAX, vec![255; length]);
        record_of(Some(StoredState { shape, bytes }), None)
    }

    #[test]
    fn a_full_map_fits_into_one_state_also_when_it_is_frozen() {
        let marker = Marker {
            stage: MoveStage::Importing,
            ..Marker::first(StoreName::Postgres, Confinement::default())
        };
        // The room that the longest identity needs beyond the default one.
        let identity_bytes = 2 * size_of_val(&marker.identity);
        for length in [0, 7, 50, 1_000, 500_000, STATE_BYTES_MAX - ENTRY_BYTES - 1] {
            let mut all = SavedStates::default();
            // Insert the entries that surely fit directly, because each `set` scans the whole map.
            let sure = STATE_BYTES_MAX / (ENTRY_BYTES + 5 + length);
            let (shape, bytes) = (u64::MAX, vec![255; length]);
            let entry = ShapedBytes { shape, bytes };
            all.states
                .extend((0..sure).map(|it| (it.to_string(), entry.clone())));
            let mut results =
                (sure..).map(|it: usize| (it, all.set(&it.to_string(), record(length))));
            let refused = results.find(|(_, result)| result.is_err());
            assert_eq!(refused, Some((all.states.len(), Err(SaveError::Full))));
            assert!(all.encode().bytes.len() <= STATE_BYTES_MAX, "{length}");
            let frozen = marker.encode(&all).expect("it is encoded").bytes.len();
            assert!(frozen + identity_bytes <= STATE_BYTES_MAX, "{length}");
        }
    }

    #[test]
    fn an_entry_that_fits_into_no_state_is_refused_by_its_own_size() {
        let refused = SavedStates::default().set("a", record(STATE_BYTES_MAX));
        assert_eq!(refused, Err(SaveError::TooLarge(STATE_BYTES_MAX as u64)));
    }
}
