//! States that singletons save in the region (L29, L31).

use crate::id::{ProcessId, ResourceId, Scope};

use super::super::op::{Outcome, Refusal};
use super::super::saved::{STATE_BYTES_MAX, STATES_BYTES_MAX, SaveLabel, SavedState, State};
use super::Acceptor;
use crate::mutations::Mutation;

/// The most bytes of saved states in one message.
const PAGE_BYTES: usize = 1 << 19;
/// The size of a saved state's name and label, roughly.
const RECORD_BYTES: usize = 128;

impl Acceptor {
    /// Returns this region's copy of a singleton's saved state.
    pub fn saved(&self, resource: &ResourceId) -> Option<&SavedState> {
        self.saved.get(resource)
    }

    /// Returns the singletons and shards that have a state.
    pub fn with_states(&self) -> impl Iterator<Item = &ResourceId> {
        self.saved
            .iter()
            .filter(|(_, it)| it.state.is_some())
            .map(|(resource, _)| resource)
    }

    /// Returns the size of all saved states, in bytes.
    pub fn saved_bytes(&self) -> usize {
        self.saved_bytes
    }

    pub(super) fn accepted(&self, resource: &ResourceId, cleared: Option<ProcessId>) -> Outcome {
        let saved = self.label(resource);
        Outcome::Accepted { cleared, saved }
    }

    /// Saves a state unless the region has a later one. The answer is the same when a Save is
    /// repeated, because the first answer may have been lost.
    pub(super) fn save(
        &mut self,
        process: ProcessId,
        resource: &ResourceId,
        label: SaveLabel,
        state: Option<&State>,
    ) -> Result<Outcome, Refusal> {
        self.check_saver(process, resource, label)?;
        if self.label(resource) < Some(label) {
            let state = state.cloned();
            let new = SavedState { label, state };
            let old = self.saved.get(resource).map_or(0, SavedState::len);
            if new.len() > STATE_BYTES_MAX {
                return Err(Refusal::StateTooLarge);
            }
            // Even a full region must accept a state that is no larger than the state that it
            // replaces.
            let total = self.saved_bytes - old + new.len();
            if total > STATES_BYTES_MAX && new.len() > old {
                return Err(Refusal::StatesFull);
            }
            self.replace(resource, new);
        }
        Ok(Outcome::Saved(self.label(resource)))
    }

    pub(super) fn relabel(
        &mut self,
        process: ProcessId,
        resource: &ResourceId,
        label: SaveLabel,
        of: SaveLabel,
    ) -> Result<Outcome, Refusal> {
        self.check_saver(process, resource, label)?;
        if let Some(saved) = self.saved.get_mut(resource)
            && saved.label == of
            && of < label
        {
            saved.label = label;
        }
        Ok(Outcome::Saved(self.label(resource)))
    }

    /// Returns the saved states that follow the resource `after`: as many as fit into a message,
    /// but at least one if any is left. Regional states are left out, because the result is for
    /// other regions to copy.
    pub(in super::super) fn states_after(
        &self,
        after: Option<&ResourceId>,
    ) -> Vec<(ResourceId, SavedState)> {
        let (mut bytes, mut states) = (0, Vec::new());
        let later = self
            .saved
            .iter()
            .filter(|(resource, _)| resource.scope == Scope::Global)
            .skip_while(|(resource, _)| Some(*resource) <= after);
        for (resource, saved) in later {
            bytes += saved.len() + RECORD_BYTES;
            if bytes > PAGE_BYTES && !states.is_empty() {
                break;
            }
            states.push((resource.clone(), saved.clone()));
        }
        states
    }

    /// During a recovery, takes each state of another region that has a higher label than this
    /// region's copy. Does nothing at other times.
    pub(super) fn import_states(&mut self, states: &[(ResourceId, SavedState)]) {
        if self.recovery.is_some() {
            self.add_later_states(states);
        }
    }

    pub(super) fn add_later_states(&mut self, states: &[(ResourceId, SavedState)]) {
        for (resource, saved) in states {
            if self.label(resource) < Some(saved.label) {
                self.replace(resource, saved.clone());
            }
        }
    }

    fn replace(&mut self, resource: &ResourceId, new: SavedState) {
        self.saved_bytes += new.len();
        if let Some(old) = self.saved.insert(resource.clone(), new) {
            self.saved_bytes -= old.len();
        }
    }

    fn label(&self, resource: &ResourceId) -> Option<SaveLabel> {
        self.saved.get(resource).map(|saved| saved.label)
    }

    /// Checks that the process has a grant of exactly the label's epoch.
    fn check_saver(
        &self,
        process: ProcessId,
        resource: &ResourceId,
        label: SaveLabel,
    ) -> Result<(), Refusal> {
        let grant = self.grant(resource);
        let is_own = grant.is_some_and(|it| (it.process, it.epoch) == (process, label.epoch));
        if is_own || Mutation::SavesWithoutGrant.is_planted() {
            Ok(())
        } else {
            Err(Refusal::NoGrant)
        }
    }
}
