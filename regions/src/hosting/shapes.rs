//! Sets of shapes, which tell whether a program can decode the saved data of a shard or singleton.
//!
//! A shape is a hash of the structure of a type. A program *reads* a shape if it can decode values
//! of that shape. Two versions of a program may read different shapes.
//!
//! A few reserved numbers in the list of state shapes are not types but *capabilities*. Each says
//! that a node can use a certain store, or supports reminders. So a single comparison of shapes
//! finds a node that has both the right program and the right configuration file.

use quorate::durable::StoredState;
use quorate::host::StoredTypes;
use quorate::message;

use super::store::stored;
use crate::config::StoreName;
use crate::id::hash;
use crate::records::{Record, SavedShapes};

/// The number from which the capabilities for stores are derived. They differ from it only in the
/// low four bytes.
const STORE_SHAPES: u64 = 0x5354_4f52_4500_0000;

/// The shapes that saved data has, or that a program reads.
#[message]
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Shapes {
    /// The shapes of saved states. A program saves its first one.
    pub(super) states: Vec<u64>,
    /// The shapes of the arguments of children. A program saves its first one.
    pub(crate) arguments: Vec<u64>,
}

impl Shapes {
    /// Returns a set without arguments of children.
    pub fn of_states(shapes: impl IntoIterator<Item = u64>) -> Self {
        let (states, arguments) = (shapes.into_iter().collect(), Vec::new());
        Self { states, arguments }
    }

    /// Returns the shapes of the state and the arguments of one key.
    pub(crate) fn of_record(record: &Record) -> Self {
        Self {
            states: record.shape.into_iter().collect(),
            arguments: record.arguments.iter().map(|it| it.shape).collect(),
        }
    }

    /// Adds the capabilities that a node needs to run a shard which saves in `store`. While the
    /// shard's records move, `source` is the store that they are copied from.
    pub(crate) fn with_needed(mut self, store: &StoreName, source: Option<&StoreName>) -> Self {
        self.states.push(saves_in(store));
        self.states.extend(source.map(reads_from));
        self
    }

    /// Adds the capabilities of a node: it supports reminders, reads from each store in `reached`,
    /// and saves in those stores that `may_save` selects.
    pub(crate) fn with_stores<'a>(
        mut self,
        reached: impl Iterator<Item = &'a StoreName>,
        may_save: impl Fn(&StoreName) -> bool,
    ) -> Self {
        self.states.push(StoredState::PACKED_SHAPE);
        for store in reached {
            self.states.push(reads_from(store));
            if may_save(store) {
                self.states.push(saves_in(store));
            }
        }
        self
    }

    /// Adds the capability to respect a confinement of data to certain regions, if `is_confined` is
    /// true. It is used both for a shard that needs the capability and for a node that has it.
    pub(crate) fn with_confinement(mut self, is_confined: bool) -> Self {
        self.states.extend(is_confined.then_some(STORE_SHAPES + 4));
        self
    }

    fn without_capabilities(&self) -> Self {
        let mut types = self.clone();
        let is_type = |it: &u64| it >> 32 != STORE_SHAPES >> 32 && *it != StoredState::PACKED_SHAPE;
        types.states.retain(is_type);
        types
    }

    /// Returns the shapes that this program saves.
    pub(crate) fn written(&self) -> Self {
        let mut written = self.without_capabilities();
        written.states.truncate(1);
        written.arguments.truncate(1);
        written
    }

    /// Returns whether this set has every shape of `other`.
    pub(crate) fn contains(&self, other: &Self) -> bool {
        let has_all = |own: &[u64], other: &[u64]| other.iter().all(|it| own.contains(it));
        has_all(&self.states, &other.states) && has_all(&self.arguments, &other.arguments)
    }

    /// Returns whether both sets have one type of states, or one type of arguments.
    pub(crate) fn has_type_of(&self, other: &Self) -> bool {
        Self::default().with_common(other, &self.without_capabilities()) != Self::default()
    }

    /// Adds the shapes that are both `saved` and `readable`.
    pub(crate) fn with_common(mut self, saved: &Self, readable: &Self) -> Self {
        let add = |own: &mut Vec<u64>, saved: &[u64], readable: &[u64]| {
            own.extend(readable.iter().filter(|it| saved.contains(it)));
        };
        add(&mut self.states, &saved.states, &readable.states);
        add(&mut self.arguments, &saved.arguments, &readable.arguments);
        self
    }
}

/// The Rust types into which this program decodes the records of one name.
#[derive(Clone)]
pub(crate) struct RecordTypes {
    pub(crate) states: StoredTypes,
    /// `None` for keyed actors.
    pub(crate) arguments: Option<StoredTypes>,
}

impl RecordTypes {
    /// Returns the shapes for which this program can read every value.
    pub(crate) fn shapes(&self) -> Shapes {
        Shapes {
            states: self.states.shapes(),
            arguments: self
                .arguments
                .iter()
                .flat_map(StoredTypes::shapes)
                .collect(),
        }
    }

    /// Returns whether this program can read the record. A record that a later version has saved
    /// may be readable although its shape is unknown, as long as it uses no new field or variant.
    pub(crate) fn reads(&self, record: &Record) -> bool {
        record
            .state
            .iter()
            .all(|it| self.states.adapt(stored(it.clone())).is_ok())
            && record
                .arguments
                .iter()
                .all(|it| self.reads_arguments(stored(it.clone())))
    }

    /// Returns whether an actor of these types could have saved a record with data, in this or an
    /// earlier version. An actor without a state saves only tables and reminders.
    pub(crate) fn could_have_saved(&self, record: &Record) -> bool {
        let has_state = !self.states.shapes().is_empty();
        let own = record
            .state
            .clone()
            .and_then(|it| stored(it).into_parts().0);
        let fits = match own {
            Some(state) => has_state && self.states.adapt(state).is_ok(),
            None => !has_state,
        };
        fits && record.arguments.is_some() == self.arguments.is_some()
    }

    pub(crate) fn reads_arguments(&self, arguments: StoredState) -> bool {
        self.arguments
            .as_ref()
            .is_some_and(|it| it.adapt(arguments).is_ok())
    }
}

impl From<SavedShapes> for Shapes {
    fn from(saved: SavedShapes) -> Self {
        Self {
            states: saved.states.into_iter().collect(),
            arguments: saved.arguments.into_iter().collect(),
        }
    }
}

/// Returns the capability to copy records from a store. Nodes of different releases exchange these
/// numbers, so the formula must never change.
fn reads_from(store: &StoreName) -> u64 {
    match store {
        StoreName::Regions => STORE_SHAPES,
        StoreName::Postgres => STORE_SHAPES + 2,
        StoreName::Named(name) => STORE_SHAPES ^ (hash(&[name.as_str()]) & 0xffff_fffe),
    }
}

/// Returns the capability to run a shard that saves its records in this store.
fn saves_in(store: &StoreName) -> u64 {
    reads_from(store) + 1
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_capability_is_no_written_type() {
        let shapes = |states: &[u64], arguments: &[u64]| Shapes {
            states: states.to_vec(),
            arguments: arguments.to_vec(),
        };
        for types in [shapes(&[], &[]), shapes(&[1], &[])] {
            let node = types
                .clone()
                .with_stores([StoreName::Regions].iter(), |_| true);
            assert_eq!(node.written(), types);
        }
    }
}
