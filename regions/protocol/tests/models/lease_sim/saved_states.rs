//! Checks of saved states by an observer who knows from which state each state was made.

use std::collections::BTreeMap;

use quorate_protocol::id::ResourceId;
use quorate_protocol::lease::SaveLabel;

/// All states of a run. State 0 is that of a singleton that has never saved one.
#[derive(Debug)]
pub(crate) struct SavedStates {
    /// For each state, the one that its instance had before.
    parents: Vec<u32>,
    /// The state that each label names.
    labels: BTreeMap<(ResourceId, SaveLabel), u32>,
    /// The label that each region had last.
    regions: BTreeMap<(usize, ResourceId), SaveLabel>,
    /// The state that was acknowledged last.
    acknowledged: BTreeMap<ResourceId, u32>,
    /// The number of the last instance, and the state that it started with.
    started: BTreeMap<ResourceId, (u64, u32)>,
    pub(crate) instances: u64,
    pub(crate) saves: u64,
}

type Broken = Result<(), (&'static str, String)>;

impl Default for SavedStates {
    fn default() -> Self {
        Self {
            parents: vec![0],
            labels: BTreeMap::new(),
            regions: BTreeMap::new(),
            acknowledged: BTreeMap::new(),
            started: BTreeMap::new(),
            instances: 0,
            saves: 0,
        }
    }
}

impl SavedStates {
    /// Returns a new state, made from `parent`.
    pub(crate) fn create(&mut self, parent: u32) -> u32 {
        self.parents.push(parent);
        (self.parents.len() - 1) as u32
    }

    /// Whether `state` is `earlier`, or was made from it.
    fn comes_of(&self, mut state: u32, earlier: u32) -> bool {
        while state > earlier {
            state = self.parents[state as usize];
        }
        state == earlier
    }

    /// Checks I13 and I14 for an instance that starts. Returns its number.
    pub(crate) fn start(
        &mut self,
        resource: &ResourceId,
        state: u32,
    ) -> Result<u64, (&'static str, String)> {
        let acknowledged = self.acknowledged.get(resource).copied().unwrap_or(0);
        if !self.comes_of(state, acknowledged) {
            let text =
                format!("{resource} starts with state {state}, and {acknowledged} was saved");
            return Err(("I13", text));
        }
        let (_, started) = self.started.get(resource).copied().unwrap_or((0, 0));
        if !self.comes_of(state, started) {
            let text =
                format!("{resource} starts with state {state}, and had started with {started}");
            return Err(("I14", text));
        }
        self.instances += 1;
        let started = (self.instances, state);
        self.started.insert(resource.clone(), started);
        Ok(self.instances)
    }

    /// Checks I13 for a save that is acknowledged to an instance.
    pub(crate) fn acknowledge(&mut self, resource: &ResourceId, number: u64, state: u32) -> Broken {
        let last = self.started.get(resource).map(|(last, _)| *last);
        if last != Some(number) {
            let text = format!(
                "{resource}: state {state} is acknowledged to an instance that has a successor"
            );
            return Err(("I13", text));
        }
        self.acknowledged.insert(resource.clone(), state);
        self.saves += 1;
        Ok(())
    }

    /// Checks I15 and I16 for the state that a region has now.
    pub(crate) fn stored(
        &mut self,
        region: usize,
        resource: &ResourceId,
        label: SaveLabel,
        state: u32,
    ) -> Broken {
        let known = *self
            .labels
            .entry((resource.clone(), label))
            .or_insert(state);
        if known != state {
            let text = format!("{resource}: {label} names the states {known} and {state}");
            return Err(("I15", text));
        }
        let before = self.regions.insert((region, resource.clone()), label);
        if before > Some(label) {
            return Err((
                "I16",
                format!("region {region} {resource}: {before:?} fell to {label}"),
            ));
        }
        Ok(())
    }
}
