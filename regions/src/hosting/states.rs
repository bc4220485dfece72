//! The saved states of the actors of a shard, as one map: the saved state of the shard's singleton.
//! Saves at the same time share one save of the map.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

use quorate::{SaveError, StateStore, StoredState, Storing, message};

use crate::lease::STATE_BYTES_MAX;

use super::lease::Revocation;
use super::shapes::Shapes;

/// An upper bound for what an entry takes in the encoded map, besides its key and its bytes.
const ENTRY_BYTES: usize = 96;

/// The map in its saved form, with the list of children.
#[message]
#[derive(Default)]
pub(super) struct SavedStates {
    states: BTreeMap<String, ShapedBytes>,
    /// The arguments of each child of a cluster supervisor, by its id.
    pub(super) children: BTreeMap<String, ShapedBytes>,
}

type Entries = BTreeMap<String, ShapedBytes>;

/// A [`StoredState`], or the arguments of a child.
#[message]
#[derive(Clone)]
pub(crate) struct ShapedBytes {
    pub(super) shape: u64,
    bytes: Vec<u8>,
}

impl From<StoredState> for ShapedBytes {
    fn from(StoredState { shape, bytes }: StoredState) -> Self {
        Self { shape, bytes }
    }
}

impl From<ShapedBytes> for StoredState {
    fn from(ShapedBytes { shape, bytes }: ShapedBytes) -> Self {
        Self { shape, bytes }
    }
}

impl SavedStates {
    /// Adds an entry to one of the two maps, or replaces it. Nothing changes if there is no room.
    pub(super) fn insert(
        &mut self,
        entries: fn(&mut Self) -> &mut Entries,
        key: String,
        entry: ShapedBytes,
    ) -> Result<(), SaveError> {
        let own = entry_bytes((&key, &entry));
        if own > STATE_BYTES_MAX {
            return Err(SaveError::TooLarge(STATE_BYTES_MAX as u64));
        }
        let old = entries(self).insert(key.clone(), entry);
        let all = self.states.iter().chain(&self.children);
        if all.map(entry_bytes).sum::<usize>() <= STATE_BYTES_MAX {
            return Ok(());
        }
        match old {
            Some(old) => entries(self).insert(key, old),
            None => entries(self).remove(&key),
        };
        Err(SaveError::Full)
    }

    /// Returns the shapes of all entries.
    pub(super) fn shapes(&self) -> Shapes {
        let of = |entries: &Entries| {
            let shapes: BTreeSet<_> = entries.values().map(|it| it.shape).collect();
            shapes.into_iter().collect()
        };
        let (states, arguments) = (of(&self.states), of(&self.children));
        Shapes { states, arguments }
    }

    /// Returns the shapes of the state and the arguments of one key.
    pub(super) fn shapes_of(&self, key: &str) -> Shapes {
        let of = |entries: &Entries| entries.get(key).iter().map(|it| it.shape).collect();
        let (states, arguments) = (of(&self.states), of(&self.children));
        Shapes { states, arguments }
    }

    pub(super) fn has_state(&self, key: &str) -> bool {
        self.states.contains_key(key)
    }

    /// Removes a child from the list.
    pub(super) fn remove_child(&mut self, id: &str, removal: Removal) {
        self.children.remove(id);
        if removal == Removal::WithState {
            self.states.remove(id);
        }
    }
}

/// The fate of a child's saved state when the child leaves the list.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Removal {
    WithState,
    /// The next child with this id starts from the state.
    KeepState,
}

fn entry_bytes((key, entry): (&String, &ShapedBytes)) -> usize {
    ENTRY_BYTES + key.len() + entry.bytes.len()
}

/// The saved states of one shard, under one lease.
pub(crate) struct ShardStates {
    store: Arc<dyn StateStore>,
    map: Mutex<Map>,
    /// Under its own lock, because the manager must not wait while the map is encoded.
    shapes: Mutex<Shapes>,
    /// Held by the task that loads or saves the map.
    turn: tokio::sync::Mutex<()>,
}

#[derive(Default)]
struct Map {
    /// `None` until it is loaded, and after a failed save.
    states: Option<SavedStates>,
    /// The number of the last change.
    changed: u64,
    /// The last change that is saved.
    saved: u64,
    /// The last change before the last failed save. Unsaved changes up to this one may be lost.
    failed: u64,
}

impl ShardStates {
    pub(super) fn new(store: Arc<dyn StateStore>) -> Self {
        Self {
            store,
            map: Mutex::default(),
            shapes: Mutex::default(),
            turn: tokio::sync::Mutex::new(()),
        }
    }

    fn map(&self) -> MutexGuard<'_, Map> {
        self.map.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Loads the map if it is not there, and saves changes that nobody waits for any more: an actor
    /// must not start from a state that can be lost. The caller has the turn.
    async fn settle(&self) -> Result<(), SaveError> {
        if self.map().states.is_none() {
            let loaded = self.store.load().await?;
            let states = loaded.map_or(Some(Ok(SavedStates::default())), |it| it.read());
            let damaged = || SaveError::Failed("the states of the shard are damaged".to_owned());
            let states = states.and_then(Result::ok).ok_or_else(damaged)?;
            *self.shapes() = states.shapes();
            self.map().states = Some(states);
        }
        self.commit().await
    }

    /// Saves the map if it has changed. The caller has the turn.
    async fn commit(&self) -> Result<(), SaveError> {
        let (last, state) = {
            let map = self.map();
            match &map.states {
                Some(states) if map.changed > map.saved => {
                    *self.shapes() = states.shapes();
                    (map.changed, StoredState::of(states))
                }
                _ => return Ok(()),
            }
        };
        let saved = self.store.save(Some(state)).await;
        let mut map = self.map();
        if saved.is_ok() {
            map.saved = last;
        } else {
            map.states = None;
            (map.saved, map.failed) = (map.changed, map.changed);
        }
        saved
    }

    /// Returns a part of the map, of which all is saved.
    pub(super) async fn read<T>(&self, read: impl Fn(&SavedStates) -> T) -> Result<T, SaveError> {
        let _turn = self.turn.lock().await;
        if self.settle().await.is_err() {
            // The change of another actor was not saved. Without it, the map is loaded again.
            self.settle().await?;
        }
        let map = self.map();
        map.states.as_ref().map(read).ok_or(SaveError::InDoubt)
    }

    /// Returns a part of the map without waiting for saves; the default if the map is not loaded.
    pub(super) fn peek<T: Default>(&self, read: impl FnOnce(&SavedStates) -> T) -> T {
        self.map().states.as_ref().map(read).unwrap_or_default()
    }

    /// Returns the shapes in the map at its last load or save.
    pub(super) fn shapes(&self) -> MutexGuard<'_, Shapes> {
        self.shapes.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Changes the map and saves it.
    ///
    /// # Errors
    ///
    /// Those of `change`, which then has changed nothing, and those of the store.
    pub(super) async fn change(
        &self,
        change: impl FnOnce(&mut SavedStates) -> Result<(), SaveError>,
    ) -> Result<(), SaveError> {
        if self.map().states.is_none() {
            let _turn = self.turn.lock().await;
            self.settle().await?;
        }
        let own = {
            let mut map = self.map();
            // Another save has failed in this moment.
            change(map.states.as_mut().ok_or(SaveError::InDoubt)?)?;
            map.changed += 1;
            map.changed
        };
        let _turn = self.turn.lock().await;
        let Map { saved, failed, .. } = *self.map();
        match own {
            // Another task has saved it.
            _ if own <= failed => Err(SaveError::InDoubt),
            _ if own <= saved => Ok(()),
            _ => self.commit().await,
        }
    }
}

/// The store of one actor.
pub(super) struct KeyStore {
    key: String,
    states: Arc<ShardStates>,
    /// Ends the lease of an actor that has dropped a save.
    abandoned: Revocation,
}

impl KeyStore {
    pub(super) fn new(key: &str, states: Arc<ShardStates>, abandoned: Revocation) -> Self {
        Self {
            key: key.to_owned(),
            states,
            abandoned,
        }
    }
}

impl StateStore for KeyStore {
    fn load(&self) -> Storing<Option<StoredState>> {
        let (key, states) = (self.key.clone(), Arc::clone(&self.states));
        Box::pin(async move {
            let state = states.read(|all| all.states.get(&key).cloned());
            Ok(state.await?.map(StoredState::from))
        })
    }

    fn save(&self, state: Option<StoredState>) -> Storing<()> {
        let (key, states) = (self.key.clone(), Arc::clone(&self.states));
        Box::pin(async move {
            let change = |all: &mut SavedStates| {
                let Some(state) = state else {
                    all.states.remove(&key);
                    return Ok(());
                };
                all.insert(|all| &mut all.states, key, state.into())
            };
            states.change(change).await
        })
    }

    fn abandon(&self) {
        self.abandoned.set();
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_map_that_has_room_for_its_entries_fits_into_one_state() {
        for length in [0, 1, 7, 8, 50, 1_000, 500_000] {
            let mut all = SavedStates::default();
            let mut number = 0_u64;
            let full = loop {
                let entry = ShapedBytes {
                    shape: 1,
                    bytes: vec![1; length],
                };
                number += 1;
                if let Err(error) = all.insert(|all| &mut all.states, number.to_string(), entry) {
                    break error;
                }
            };
            assert_eq!(full, SaveError::Full);
            assert_eq!(
                all.states.len() as u64,
                number - 1,
                "the last entry is not there"
            );
            let bytes = StoredState::of(&all).bytes.len();
            assert!(
                bytes <= STATE_BYTES_MAX,
                "{bytes} bytes, {length} in an entry"
            );
        }
    }

    #[test]
    fn an_entry_that_fits_into_no_state_is_refused_by_its_own_size() {
        let entry = ShapedBytes {
            shape: 1,
            bytes: vec![1; STATE_BYTES_MAX],
        };
        let refused = SavedStates::default().insert(|all| &mut all.states, "a".to_owned(), entry);
        assert_eq!(refused, Err(SaveError::TooLarge(STATE_BYTES_MAX as u64)));
    }
}
