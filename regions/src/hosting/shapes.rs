//! Sets of shapes, which tell whether a program can read the saved data of a shard or singleton.
//!
//! A shape identifies the structure of a type. Two versions of a program may read different ones.

use quorate::{Actor, StoredState, message};

/// The shapes that saved data has, or that a program reads.
#[message]
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Shapes {
    /// The shapes of saved states. A program saves its first one.
    pub(super) states: Vec<u64>,
    /// The shapes of the arguments of children. A program saves its first one.
    pub(super) arguments: Vec<u64>,
}

impl Shapes {
    /// Returns the shapes that a program reads, from its actor and the shapes of its arguments.
    pub(crate) fn read_by<A: Actor>(arguments: Vec<u64>) -> Self {
        let states = A::SAVED_SHAPES.iter().copied();
        let states = states.map(StoredState::shape_for).collect();
        Self { states, arguments }
    }

    /// Returns a set without arguments of children.
    pub fn of_states(shapes: impl IntoIterator<Item = u64>) -> Self {
        let (states, arguments) = (shapes.into_iter().collect(), Vec::new());
        Self { states, arguments }
    }

    /// Guesses the shapes that the program before this one reads: all but the changed types.
    pub(crate) fn before_upgrade(&self) -> Self {
        let older = |shapes: &[u64]| shapes[usize::from(shapes.len() > 1)..].to_vec();
        let (states, arguments) = (older(&self.states), older(&self.arguments));
        Self { states, arguments }
    }

    /// Returns the shapes that this program saves.
    pub(crate) fn written(&self) -> Self {
        let mut written = self.clone();
        written.states.truncate(1);
        written.arguments.truncate(1);
        written
    }

    /// Returns whether this set has every shape of `other`.
    pub(crate) fn contains(&self, other: &Self) -> bool {
        let has_all = |own: &[u64], other: &[u64]| other.iter().all(|it| own.contains(it));
        has_all(&self.states, &other.states) && has_all(&self.arguments, &other.arguments)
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

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_program_before_reads_all_types_but_the_changed_ones() {
        let shapes = |states: &[u64], arguments: &[u64]| Shapes {
            states: states.to_vec(),
            arguments: arguments.to_vec(),
        };
        assert_eq!(shapes(&[1], &[]).before_upgrade(), shapes(&[1], &[]));
        assert_eq!(shapes(&[2, 1], &[5]).before_upgrade(), shapes(&[1], &[5]));
        assert_eq!(shapes(&[], &[6, 5]).before_upgrade(), shapes(&[], &[5]));
    }
}
