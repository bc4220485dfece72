//! The *map*: the data of all keys of a shard as one state, which is how format 1 has saved it.
//!
//! The map is only read. It stores no expiry times, so its records get them when they are imported.

use std::collections::{BTreeMap, BTreeSet};
use std::future::ready;

use quorate::durable::{SaveError, StoredState, Storing};
use quorate::message;
use serde::{Deserialize, Serialize};

use crate::lease::State;
use crate::persistence::convert::{ShapedBytes, record_of};
use crate::persistence::{KeyPage, LoadedRecord, ShardStore};
use crate::records::{Agenda, DuePage, Record, SavedShapes, ShardTotals, WallTime};

/// The key under which a restore's hold is stored in the otherwise unused map of a marker.
const HOLD_KEY: &str = "hold";

/// The map in its saved form, with the list of children.
#[message]
#[derive(Clone, Default, Serialize, Deserialize)]
pub(in crate::persistence) struct SavedStates {
    states: BTreeMap<String, ShapedBytes>,
    /// The arguments of each child of a cluster supervisor, by its id.
    children: BTreeMap<String, ShapedBytes>,
}

impl SavedStates {
    pub(in crate::persistence) fn decode(state: Option<StoredState>) -> Result<Self, SaveError> {
        let states = state.map_or(Some(Ok(Self::default())), |it| it.read());
        let damaged = || SaveError::Failed("the states of the shard are damaged".to_owned());
        states.and_then(Result::ok).ok_or_else(damaged)
    }

    pub(in crate::persistence) fn of_hold(bytes: Vec<u8>) -> Self {
        Self {
            states: [(HOLD_KEY.to_owned(), ShapedBytes { shape: 0, bytes })].into(),
            children: BTreeMap::new(),
        }
    }

    pub(in crate::persistence) fn into_hold(mut self) -> Option<Vec<u8>> {
        Some(self.states.remove(HOLD_KEY)?.bytes)
    }

    pub(in crate::persistence) fn is_empty(&self) -> bool {
        self.states.is_empty() && self.children.is_empty()
    }

    /// Counts the records, their bytes and their reminders.
    pub(in crate::persistence) fn totals(&self) -> ShardTotals {
        let mut totals = ShardTotals::default();
        for (key, record) in self.records() {
            totals.records += 1;
            totals.bytes += (key.len() + record.size()) as u64;
            totals.reminded += u64::from(record.remind_at.is_some());
        }
        totals
    }

    /// Adds the state and the arguments of a key.
    #[cfg(test)]
    pub(in crate::persistence) fn insert(&mut self, key: &str, record: Record) {
        let entry = |it| (key.to_owned(), crate::persistence::stored(it).into());
        self.states.extend(record.state.map(entry));
        self.children.extend(record.arguments.map(entry));
    }

    fn record(&self, key: &str) -> Option<Record> {
        let state = self.states.get(key).cloned().map(StoredState::from);
        let arguments = self.children.get(key).cloned().map(State::from);
        (state.is_some() || arguments.is_some()).then(|| record_of(state, arguments))
    }

    fn all_keys(&self) -> BTreeSet<&String> {
        self.states.keys().chain(self.children.keys()).collect()
    }

    fn records(&self) -> impl Iterator<Item = (&String, Record)> {
        self.all_keys()
            .into_iter()
            .filter_map(|key| Some((key, self.record(key)?)))
    }
}

impl ShardStore for SavedStates {
    fn load(&self, key: &str) -> Storing<LoadedRecord> {
        Box::pin(ready(Ok(LoadedRecord {
            record: self.record(key),
            pin: Box::new(()),
        })))
    }

    fn save(&self, _: &str, _: Option<Record>) -> Storing<()> {
        let why = "the data of format 1 can only be read";
        Box::pin(ready(Err(SaveError::Failed(why.to_owned()))))
    }

    fn keys(&self, from: &str, limit: u16) -> Storing<KeyPage> {
        let all = self.all_keys().into_iter();
        let mut rest = all.filter(|key| key.as_str() >= from).cloned();
        Box::pin(ready(Ok(KeyPage {
            keys: rest.by_ref().take(limit.into()).collect(),
            next: rest.next(),
        })))
    }

    fn due(
        &self,
        agenda: Agenda,
        after: Option<(WallTime, String)>,
        limit: u16,
    ) -> Storing<DuePage> {
        let due = self
            .records()
            .filter_map(|(key, it)| Some((it.due(agenda)?, key.clone())));
        let mut entries: Vec<_> = due.filter(|it| Some(it) > after.as_ref()).collect();
        entries.sort();
        let has_more = entries.len() > limit.into();
        entries.truncate(limit.into());
        Box::pin(ready(Ok(DuePage { entries, has_more })))
    }

    /// A state that is packed with its reminders counts with both of its shapes.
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

    fn close(&self) {}
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::config::{Confinement, StoreName};
    use crate::lease::STATE_BYTES_MAX;
    use crate::persistence::StoreIdentity;
    use crate::persistence::migration::{Marker, MoveStage};

    /// The bytes that format 1 has counted for an entry, beside those of its key and its value.
    const ENTRY_BYTES: usize = 96;

    #[test]
    fn a_full_map_fits_into_one_state_together_with_its_marker() {
        let marker = Marker {
            stage: MoveStage::Importing,
            identity: StoreIdentity(i64::MIN),
            source_identity: StoreIdentity(i64::MIN),
            ..Marker::first(StoreName::Postgres, Confinement::default())
        };
        for length in [0, 7, 50, 1_000, 500_000, STATE_BYTES_MAX - ENTRY_BYTES - 5] {
            let (shape, bytes) = (u64::MAX, vec![255; length]);
            let (entry, mut all) = (ShapedBytes { shape, bytes }, SavedStates::default());
            let keys = 0..STATE_BYTES_MAX / (ENTRY_BYTES + 5 + length);
            all.states
                .extend(keys.map(|it| (format!("{it:05}"), entry.clone())));
            let frozen = marker.encode(&all).expect("it is encoded").bytes.len();
            assert!(frozen <= STATE_BYTES_MAX, "{length}");
        }
    }
}
