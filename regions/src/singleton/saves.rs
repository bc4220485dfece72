//! Saved states of the singletons that this node runs (L29 to L33).
//!
//! Each lease has a [`Saver`], which decides what to send to the regions. The lease of an actor
//! without an `#[autosaved]` field gets a saver only if a region has saved data for the actor, or
//! when the actor saves its first reminder. Otherwise the start of such an actor needs no request.

use std::collections::{BTreeMap, BTreeSet, VecDeque};

use quorate::durable::{SaveError, StoredState};

use crate::hosting::Shapes;
use crate::id::{Epoch, HostPort, MemberName, RegionName, ResourceId, name_of};
use crate::lease::{
    Answer, RegionSet, STATE_BYTES_MAX, SaveFailure, Saver, SaverCommand, State, Time, WonAttempt,
};
use crate::mutations::Mutation;
use crate::records::MARKER_SHAPE;

use super::context::ManagerContext;
use super::machines::{Machine, Machines};
use super::message::Responder;
use super::request_queue::Requester;
use super::search::{Need, TargetSearch};
use super::surroundings::Surroundings;

/// The status reports a problem when a saved state exceeds this percentage of its size limit.
const WARN_PERCENT: usize = 80;
const TOO_LARGE: SaveError = SaveError::TooLarge(STATE_BYTES_MAX as u64);

type Done<T> = Responder<Result<T, SaveError>>;

#[derive(Default)]
pub(super) struct Saves {
    states: Machines<LeaseState>,
    /// The leases that have no saver yet.
    unsaved: BTreeMap<ResourceId, WonAttempt>,
}

/// The saved state of one lease that this node holds.
struct LeaseState {
    saver: Saver,
    start: Start,
    /// The epoch of the previous holder, taken from the label of the start state. Each holder saves
    /// the state under its own epoch in a majority of regions before it starts its actor, so no
    /// holder has run between that epoch and this one.
    previous_epoch: Option<Epoch>,
    /// The state that was loaded or saved last.
    last: Summary,
    /// The saves under way with their versions, oldest first.
    saving: VecDeque<(u64, Done<()>)>,
}

/// The facts about a state that the status and the search for a holder need.
#[derive(Default)]
struct Summary {
    /// The shape (type hash) of the actor's own state. If the state is packed into one value with
    /// reminders, also the shape of that value.
    shapes: BTreeSet<u64>,
    /// The size of the state without its *tail*, which holds the changes of table entries that have
    /// not been written back yet. The tail is left out because the actor itself keeps it within the
    /// size limit (T10).
    bytes: usize,
}

/// The progress of loading the state with which the next instance of the actor starts.
enum Start {
    /// The state is still being loaded or saved under the new epoch, and no instance waits for it.
    Loading,
    Loaded(Option<StoredState>),
    /// An instance waits for the state, and gets it through this responder.
    Awaited(Done<Option<StoredState>>),
    /// An instance has taken the state. A restarted instance needs a new load.
    Taken,
}

impl Saves {
    /// Begins to load the saved state for the lease that this attempt has won, if the actor saves
    /// its state or a region has a state for it.
    pub(super) fn begin(&mut self, cx: &ManagerContext, around: &Surroundings, won: &WonAttempt) {
        let Some(singleton) = around.singleton(&won.resource) else {
            return;
        };
        if singleton.needs_store || won.saved.values().any(Option::is_some) {
            self.add_saver(cx, around, won, Start::Loading);
        } else {
            self.unsaved.insert(won.resource.clone(), won.clone());
        }
    }

    fn add_saver(
        &mut self,
        cx: &ManagerContext,
        around: &Surroundings,
        won: &WonAttempt,
        start: Start,
    ) {
        let own = around.own();
        let mut saver = Saver::new(cx.now(), own.process, &own.name.region, own.timing, won);
        saver.adopt_config(cx.now(), cx.region_set());
        let state = LeaseState {
            saver,
            start,
            previous_epoch: won.saved.values().flatten().map(|it| it.epoch).max(),
            last: Summary::default(),
            saving: VecDeque::new(),
        };
        self.states.insert(won.resource.clone(), state);
    }

    /// Forgets the state of a lease that has ended. A load or save that is under way fails with
    /// `SaveError::InDoubt`.
    pub(super) fn end(&mut self, cx: &mut ManagerContext, resource: &ResourceId) {
        self.unsaved.remove(resource);
        let Some(state) = self.states.remove(resource) else {
            return;
        };
        // These errors are sent as commands, so that the actor gets them only after its lease has
        // been marked as invalid. The actor therefore does not restart.
        if let Start::Awaited(done) = state.start {
            cx.respond(done, Err(SaveError::InDoubt));
        }
        for (_, done) in state.saving {
            cx.respond(done, Err(SaveError::InDoubt));
        }
    }

    pub(super) fn load(
        &mut self,
        cx: &mut ManagerContext,
        resource: &ResourceId,
        epoch: Epoch,
        done: Done<Option<StoredState>>,
    ) {
        if self.is_unsaved(resource, epoch) {
            return cx.respond(done, Ok(None));
        }
        let Some(state) = self.of(resource, epoch) else {
            return;
        };
        match std::mem::replace(&mut state.start, Start::Taken) {
            Start::Loaded(loaded) => return cx.respond(done, Ok(loaded)),
            Start::Taken => {
                state.saving.clear();
                state.saver.restart(cx.now());
            }
            Start::Loading | Start::Awaited(_) => {}
        }
        state.start = Start::Awaited(done);
    }

    pub(super) fn save(
        &mut self,
        cx: &mut ManagerContext,
        around: &Surroundings,
        resource: &ResourceId,
        epoch: Epoch,
        saved: Option<StoredState>,
        done: Done<()>,
    ) {
        if self.is_unsaved(resource, epoch)
            && let Some(won) = self.unsaved.remove(resource)
        {
            self.add_saver(cx, around, &won, Start::Taken);
        }
        let last = Summary::of(saved.as_ref());
        if saved
            .as_ref()
            .is_some_and(|it| it.bytes.len() > STATE_BYTES_MAX)
        {
            cx.respond(done, Err(TOO_LARGE));
        } else if let Some(state) = self.of(resource, epoch) {
            let saved = saved.map(|it| State {
                shape: it.shape,
                bytes: it.bytes.into(),
            });
            state.last = last;
            state
                .saving
                .push_back((state.saver.save(cx.now(), saved), done));
        }
    }

    pub(super) fn previous_epoch(&mut self, resource: &ResourceId, epoch: Epoch) -> Option<Epoch> {
        self.of(resource, epoch)?.previous_epoch
    }

    pub(super) fn handle_answer(
        &mut self,
        cx: &ManagerContext,
        resource: &ResourceId,
        region: &RegionName,
        answer: Answer,
    ) {
        if let Some((saver, is_valid)) = self.saver(cx, resource) {
            saver.handle_answer(cx.now(), is_valid, region, answer);
        }
    }

    pub(super) fn next_deadline(&self) -> Option<Time> {
        self.states.next_deadline()
    }

    /// Runs the savers whose deadline has passed. Returns the singletons whose start state cannot
    /// be loaded because the regions that have it are silent. Their leases must end (L35).
    pub(super) fn handle_timeout(&mut self, cx: &ManagerContext) -> Vec<ResourceId> {
        let mut unreachable = self.states.due(cx.now());
        unreachable.retain(|resource| {
            self.saver(cx, resource).is_some_and(|(saver, is_valid)| {
                saver.handle_timeout(cx.now(), is_valid);
                saver.is_state_unreachable() && !Mutation::AwaitsLostState.is_planted()
            })
        });
        if let Some(first) = unreachable.first() {
            tracing::warn!(%first, leases = unreachable.len(), "the regions with the newest saved state do not answer; this node releases the leases, and the next holder loads the state from the other regions");
        }
        unreachable
    }

    pub(super) fn adopt(&mut self, now: Time, region_set: &RegionSet) {
        for (_, state) in self.states.iter_mut() {
            state.saver.adopt_config(now, region_set);
        }
    }

    /// Sends the requests of the savers, and passes their results to the actors.
    pub(super) fn run_savers(&mut self, cx: &mut ManagerContext) {
        for (resource, command) in self.states.take_commands() {
            let Some(state) = self.states.get_mut(&resource) else {
                continue;
            };
            match command {
                SaverCommand::Send { region, request } => {
                    cx.send(region, Requester::Saver(resource), request);
                }
                SaverCommand::Loaded(loaded) => state.loaded(cx, loaded),
                SaverCommand::Saved(version) => state.saved(cx, version, &Ok(())),
                SaverCommand::Failed(version, failure) => {
                    let error = match failure {
                        SaveFailure::Unconfirmed => SaveError::InDoubt,
                        SaveFailure::TooLarge => TOO_LARGE,
                        SaveFailure::Full => SaveError::Full,
                    };
                    state.saved(cx, version, &Err(error));
                }
            }
        }
    }

    /// Returns a search for the first of these nodes that can run the singleton and decode its
    /// saved data.
    pub(super) fn search(
        &self,
        around: &Surroundings,
        resource: &ResourceId,
        nodes: &[(MemberName, HostPort)],
        need: Need,
    ) -> TargetSearch {
        let own = around.singleton(resource).map(|it| it.readable.clone());
        let state = self.states.get(resource);
        let saved = state.map(|it| Shapes::of_states(it.last.shapes.iter().copied()));
        let nodes = nodes.iter().map(|(_, at)| at.clone()).collect();
        TargetSearch::new(
            resource.clone(),
            nodes,
            need,
            own.unwrap_or_default(),
            saved,
        )
    }

    /// Returns a sentence for each name whose saves may soon be refused for their size.
    pub(super) fn nearly_full(&self, around: &Surroundings) -> BTreeSet<String> {
        let full = self
            .states
            .iter()
            .filter(|(_, it)| !it.last.shapes.contains(&MARKER_SHAPE))
            .filter(|(_, it)| it.last.bytes > STATE_BYTES_MAX * WARN_PERCENT / 100);
        let sentences = full.map(|(resource, _)| {
            format!(
                "{}{} has saved more than {WARN_PERCENT} % of {} MiB, and saves beyond that are refused; save less",
                if around.is_shard(resource) { "a shard of " } else { "" },
                name_of(resource),
                STATE_BYTES_MAX >> 20,
            )
        });
        sentences.collect()
    }

    fn is_unsaved(&self, resource: &ResourceId, epoch: Epoch) -> bool {
        self.unsaved
            .get(resource)
            .is_some_and(|won| won.terms.epoch == epoch)
    }

    fn of(&mut self, resource: &ResourceId, epoch: Epoch) -> Option<&mut LeaseState> {
        let state = self.states.get_mut(resource);
        state.filter(|it| it.saver.epoch() == epoch)
    }

    /// Returns the saver of this singleton, and whether its lease is valid.
    fn saver(&mut self, cx: &ManagerContext, resource: &ResourceId) -> Option<(&mut Saver, bool)> {
        let saver = &mut self.states.get_mut(resource)?.saver;
        let lease = cx.holder().validity(resource);
        let is_valid = lease.is_some_and(|it| it.epoch == saver.epoch() && it.is_valid(cx.now()));
        Some((saver, is_valid))
    }
}

impl LeaseState {
    fn loaded(&mut self, cx: &mut ManagerContext, loaded: Option<State>) {
        let loaded = loaded.map(stored);
        self.last = Summary::of(loaded.as_ref());
        match std::mem::replace(&mut self.start, Start::Taken) {
            Start::Awaited(done) => cx.respond(done, Ok(loaded)),
            _ => self.start = Start::Loaded(loaded),
        }
    }

    fn saved(&mut self, cx: &mut ManagerContext, version: u64, result: &Result<(), SaveError>) {
        while let Some((_, done)) = self.saving.pop_front_if(|(own, _)| *own <= version) {
            cx.respond(done, result.clone());
        }
    }
}

impl Summary {
    fn of(state: Option<&StoredState>) -> Self {
        state.map_or_else(Self::default, |state| Self {
            shapes: state
                .state_shape()
                .into_iter()
                .chain([state.shape])
                .collect(),
            bytes: state.size_without_tail(),
        })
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

fn stored(State { shape, bytes }: State) -> StoredState {
    let bytes = bytes.into();
    StoredState { shape, bytes }
}
