//! The states that one key has had, and which of them descends from which. Checks the invariants
//! I13, I14 and I18 at each step of a run.
//!
//! This is no check of linearizability: it knows no times of calls and no final list, and it allows
//! for deletes, overwrites and forks that are never confirmed.

use std::collections::BTreeSet;

/// The number of a state of one key. State 0 is that of a key that was never saved.
pub(super) type StateId = usize;
/// A state, or all that it may be. Deleted states cannot be told apart.
pub(super) type States = BTreeSet<StateId>;

pub(super) struct Lineage {
    states: Vec<State>,
    /// The newest state that a caller has heard of.
    known: States,
}

struct State {
    is_deleted: bool,
    /// The states that this one comes of, itself included.
    ancestors: States,
}

impl Default for Lineage {
    fn default() -> Self {
        let (is_deleted, ancestors) = (true, States::from([0]));
        Self {
            known: ancestors.clone(),
            states: vec![State {
                is_deleted,
                ancestors,
            }],
        }
    }
}

impl Lineage {
    /// Adds the state with which an actor goes on from `parent`.
    pub(super) fn add_saved(&mut self, parent: &States) -> StateId {
        let ancestors = parent.iter().flat_map(|it| &self.states[*it].ancestors);
        self.add(false, ancestors.copied().collect())
    }

    /// Adds a delete. It needs no load, and replaces all that there is.
    pub(super) fn add_deleted(&mut self) -> StateId {
        self.add(true, (0..self.states.len()).collect())
    }

    /// Adds a save of a page. It needs no load either.
    pub(super) fn add_overwritten(&mut self) -> StateId {
        self.add(false, (0..self.states.len()).collect())
    }

    fn add(&mut self, is_deleted: bool, mut ancestors: States) -> StateId {
        ancestors.insert(self.states.len());
        self.states.push(State {
            is_deleted,
            ancestors,
        });
        self.states.len() - 1
    }

    pub(super) fn known(&self) -> &States {
        &self.known
    }

    /// Checks the result of a load; `None` is no record.
    pub(super) fn loaded(&mut self, state: Option<StateId>) -> Result<(), String> {
        let fits = |id: &StateId| state.map_or(self.states[*id].is_deleted, |it| it == *id);
        let possible: States = self.successors(&self.known).filter(fits).collect();
        if possible.is_empty() {
            return Err(format!("{state:?} was loaded after {:?}", self.known));
        }
        self.known = possible;
        Ok(())
    }

    /// Checks that a confirmed save is no fork.
    pub(super) fn confirmed(&mut self, state: StateId) -> Result<(), String> {
        let is_later = |it: &StateId| self.states[*it].ancestors.contains(&state);
        if self.successors(&self.known).any(|it| it == state) {
            self.known = [state].into();
        } else if !self.known.iter().any(is_later) {
            return Err(format!("{state} was confirmed after {:?}", self.known));
        }
        Ok(())
    }

    /// Checks that a list which began after `known` may show the key with a record, or without.
    pub(super) fn listed(&self, known: &States, has_record: bool) -> Result<(), String> {
        let mut possible = self.successors(known);
        if possible.any(|it| self.states[it].is_deleted != has_record) {
            return Ok(());
        }
        Err(format!("a list after {known:?} has the key: {has_record}"))
    }

    /// Checks the result of a read of many keys that began after `known`. It may still be lost.
    pub(super) fn read(&self, known: &States, state: Option<StateId>) -> Result<(), String> {
        match state {
            Some(state) if self.successors(known).any(|it| it == state) => Ok(()),
            Some(state) => Err(format!("{state} was read after {known:?}")),
            None => self.listed(known, false),
        }
    }

    fn successors(&self, of: &States) -> impl Iterator<Item = StateId> {
        (0..self.states.len()).filter(|it| !self.states[*it].ancestors.is_disjoint(of))
    }
}
