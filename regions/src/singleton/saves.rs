//! Saved states of the singletons that this node runs (L29 to L33).
//!
//! The actor sees a `StateStore`, which passes each request to the manager. There a
//! [`Saver`] decides what the regions must hear.

use std::collections::BTreeSet;

use quorate::{SaveError, StoredState};

use crate::hosting::Done;
use crate::id::{Epoch, ResourceId, name_of};
use crate::lease::{
    RegionSet, STATE_BYTES_MAX, SaveFailure, Saver, SaverCommand, State, Time, ValidityPeriod,
    WonAttempt,
};

use super::event::Requester;
use super::machines::Machine;
use super::manager::SingletonManager;

/// A state is a problem in the status from this share of its limit on.
const WARN_PERCENT: usize = 80;

/// The saved state of one lease that this node holds.
pub(super) struct LeaseState {
    saver: Saver,
    start: Start,
    /// The shape of the state that was loaded or saved last.
    pub(super) shape: Option<u64>,
    /// The size of that state.
    bytes: usize,
    /// The save under way, with its version.
    saving: Option<(u64, Done<()>)>,
}

impl LeaseState {
    fn measure(&mut self, state: Option<&State>) {
        self.shape = state.map(|it| it.shape);
        self.bytes = state.map_or(0, |it| it.bytes.len());
    }
}

impl Machine for LeaseState {
    type Command = SaverCommand;

    fn poll_command(&mut self) -> Option<SaverCommand> {
        self.saver.poll_command()
    }

    fn next_deadline(&self) -> Option<Time> {
        self.saver.next_deadline()
    }
}

/// How far the start state of the next instance is.
enum Start {
    /// The regions do not all have it yet, and no instance waits for it.
    Loading,
    Loaded(Option<State>),
    /// This instance waits for it.
    Awaited(Done<Option<StoredState>>),
    /// An instance has it. The next one starts from another.
    Taken,
}

impl SingletonManager {
    /// Begins to load the state for the lease that was won by this attempt.
    pub(super) fn begin_load(&mut self, now: Time, won: &WonAttempt) {
        let mut saver = Saver::new(now, self.process, &self.region, self.timing, won);
        saver.adopt_config(now, self.holder.config());
        let state = LeaseState {
            saver,
            start: Start::Loading,
            shape: None,
            bytes: 0,
            saving: None,
        };
        self.states.insert(won.resource.clone(), state);
    }

    pub(super) fn load_state(
        &mut self,
        now: Time,
        resource: &ResourceId,
        epoch: Epoch,
        done: Done<Option<StoredState>>,
    ) {
        let state = self.states.get_mut(resource);
        let Some(state) = state.filter(|state| state.saver.epoch() == epoch) else {
            return;
        };
        match std::mem::replace(&mut state.start, Start::Taken) {
            // The actor may have been stopped meanwhile.
            Start::Loaded(loaded) => drop(done.send(Ok(loaded.map(stored)))),
            start => {
                if matches!(start, Start::Taken) {
                    state.saver.restart(now);
                }
                state.start = Start::Awaited(done);
            }
        }
    }

    pub(super) fn save_state(
        &mut self,
        now: Time,
        resource: &ResourceId,
        epoch: Epoch,
        saved: Option<State>,
        done: Done<()>,
    ) {
        if saved
            .as_ref()
            .is_some_and(|it| it.bytes.len() > STATE_BYTES_MAX)
        {
            // The actor may have been stopped meanwhile.
            return drop(done.send(Err(SaveError::TooLarge(STATE_BYTES_MAX as u64))));
        }
        let state = self.states.get_mut(resource);
        if let Some(state) = state.filter(|state| state.saver.epoch() == epoch) {
            state.measure(saved.as_ref());
            let version = state.saver.save(now, saved);
            state.saving = Some((version, done));
        }
    }

    /// Returns a sentence for each name whose saves may soon be refused for their size.
    pub(super) fn nearly_full(&self) -> BTreeSet<String> {
        let states = self.states.iter();
        let full = states.filter(|(_, it)| it.bytes > STATE_BYTES_MAX * WARN_PERCENT / 100);
        let sentences = full.map(|(resource, _)| {
            let is_shard = self.singletons[resource].host.is_shard();
            format!(
                "{}{} has saved more than {WARN_PERCENT} % of {} MiB, and saves beyond that are refused; save less",
                if is_shard { "a shard of " } else { "" },
                name_of(resource),
                STATE_BYTES_MAX >> 20,
            )
        });
        sentences.collect()
    }

    /// Returns the saver of this singleton, and whether its lease is valid.
    pub(super) fn saver(&mut self, now: Time, resource: &ResourceId) -> Option<(&mut Saver, bool)> {
        let validity = self.holder.validity(resource);
        let saver = &mut self.states.get_mut(resource)?.saver;
        let is_own = |it: ValidityPeriod| it.epoch == saver.epoch() && it.is_valid(now);
        let is_valid = validity.is_some_and(is_own);
        Some((saver, is_valid))
    }

    pub(super) fn savers_timeout(&mut self, now: Time) {
        let mut unreachable = Vec::new();
        for resource in self.states.due(now) {
            if let Some((saver, is_valid)) = self.saver(now, &resource) {
                saver.handle_timeout(now, is_valid);
                if saver.is_state_unreachable() {
                    unreachable.push(resource);
                }
            }
        }
        if let Some(first) = unreachable.first() {
            tracing::warn!(%first, leases = unreachable.len(), "the regions with the newest saved state do not answer; this node releases the leases, and the next holder loads the state from the other regions");
        }
        for resource in unreachable {
            self.abort_start(&resource);
            self.states.remove(&resource);
        }
    }

    pub(super) fn savers_adopt(&mut self, now: Time, config: &RegionSet) {
        for (_, state) in self.states.iter_mut() {
            state.saver.adopt_config(now, config);
        }
    }

    pub(super) fn run_saver_command(&mut self, resource: ResourceId, command: SaverCommand) {
        let Some(state) = self.states.get_mut(&resource) else {
            return;
        };
        let ended = |saving: &mut Option<(u64, Done<()>)>, version, result| {
            if let Some((_, done)) = saving.take_if(|(own, _)| *own == version) {
                // The actor may have been stopped meanwhile.
                drop(done.send(result));
            }
        };
        match command {
            SaverCommand::Send { region, request } => {
                self.outbox.add(region, Requester::Saver(resource), request);
            }
            SaverCommand::Loaded(loaded) => {
                state.measure(loaded.as_ref());
                match std::mem::replace(&mut state.start, Start::Taken) {
                    Start::Awaited(done) => drop(done.send(Ok(loaded.map(stored)))),
                    _ => state.start = Start::Loaded(loaded),
                }
            }
            SaverCommand::Saved(version) => ended(&mut state.saving, version, Ok(())),
            SaverCommand::Failed(version, failure) => {
                let error = match failure {
                    SaveFailure::Unconfirmed => SaveError::InDoubt,
                    SaveFailure::TooLarge => SaveError::TooLarge(STATE_BYTES_MAX as u64),
                    SaveFailure::Full => SaveError::Full,
                };
                ended(&mut state.saving, version, Err(error));
            }
        }
    }
}

fn stored(State { shape, bytes }: State) -> StoredState {
    StoredState {
        shape,
        bytes: bytes.into(),
    }
}
