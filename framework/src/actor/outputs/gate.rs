//! [`Gate`]: decides when the saves of an actor are written, and when its outputs leave. Pure code.
//! The rules are in `docs/internals/turns.md`.
//!
//! An *output* is a reply, a cast, a stream item or the start of a task. The gate first *collects*
//! the outputs of the running turn, which are dropped if the turn is undone. When they *join*, they
//! enter the gate's queue and no longer depend on the turn. An output is then *held* until all
//! saves that joined before it are confirmed.
//!
//! ```text
//!                                                 a write begins             the store confirms
//!   a save:                                 joined ------------> under way ---------> confirmed
//!               the turn ends, or makes a checkpoint
//!   an output:  collected ----------------> held -----------------------------------> leaving
//! ```
//! A save has the whole state, so a later one replaces an earlier one that is not under way yet.

use std::collections::VecDeque;
use std::time::Duration;

use crate::actor::request::CallError;
use crate::storage::SaveError;

/// When the gate has this many outputs, the actor takes no further message.
pub(super) const HELD_MAX: usize = 16_384;
/// The most writes under way.
pub(super) const WRITES_MAX: usize = 64;
/// The most bytes under way. A larger state is written alone.
pub(super) const WRITE_BYTES_MAX: usize = 256 << 10;
/// The shortest time between the starts of two overlapping writes. Without it, a burst of saves
/// would start `WRITES_MAX` writes at once, and the rest of the burst would wait until one of them
/// ends.
pub(super) const WRITE_SPACING: Duration = Duration::from_millis(2);

/// The saves `S` and the outputs `E` of one actor. Each load of its state begins a new gate.
pub(super) struct Gate<S, E> {
    /// The outputs of the running turn that have not joined yet. `None` between turns, and until an
    /// actor without a state stages a change.
    collected: Option<Collected<E>>,
    /// The empty list of the last turn's outputs, whose memory the next turn takes over.
    spare: Vec<(E, HeldKind)>,
    /// The state for the next write, with its size.
    unwritten: Option<(S, usize)>,
    joined: u64,
    confirmed: u64,
    /// For each write under way, oldest first: the value of `joined` that it covers, and its size.
    under_way: VecDeque<(u64, usize)>,
    last_write_at: Duration,
    /// The held outputs, each with the value that `confirmed` must reach before it may leave.
    held: VecDeque<(u64, E)>,
    /// The number of released outputs that the writer has not sent yet.
    leaving: usize,
    /// Whether the running turn has done something that an undo does not take back.
    has_lasting_part: bool,
    /// The value of `joined` at the end of the last such turn, or at the last output of a task.
    lasting_until: u64,
    health: Health,
}

struct Collected<E> {
    outputs: Vec<(E, HeldKind)>,
    /// Whether the turn may have changed the actor's field, and has made no checkpoint.
    borrows_field: bool,
    has_staged: bool,
    /// Whether the turn's message comes again until the turn is saved.
    is_repeated: bool,
}

/// The hash of a receiver's ref, equal for equal refs. A collision only makes the casts to two
/// actors wait in one queue.
#[derive(Clone, Copy, PartialEq, Eq, Hash)]
pub(super) struct CastTarget(pub(super) u64);

/// The kinds of outputs that a gate treats differently.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum HeldKind {
    /// A cast, which a later call of its turn to the same actor must not overtake.
    Cast {
        to: CastTarget,
        /// Whether its method may change a saved state.
        is_change: bool,
    },
    /// An item of a stream.
    Item,
    /// A reply, a delayed cast, or the start of a task.
    Outcome,
    /// The `Err` of the running method, which does not depend on any of its changes.
    ReturnedError,
}

enum Health {
    Sound,
    /// A method has failed. The methods before it are still written and answered (G8).
    Closed(CallError),
    /// A write has failed, or the actor has ended (G7, G9).
    Broken(CallError),
}

/// Outputs that must never be sent, and the error for their callers.
pub(super) type Dropped<E> = (Vec<E>, CallError);

impl<S, E> Gate<S, E> {
    pub(super) fn new() -> Self {
        Self {
            collected: None,
            spare: Vec::new(),
            unwritten: None,
            joined: 0,
            confirmed: 0,
            under_way: VecDeque::new(),
            last_write_at: Duration::ZERO,
            held: VecDeque::new(),
            leaving: 0,
            has_lasting_part: false,
            lasting_until: 0,
            health: Health::Sound,
        }
    }

    /// Returns whether a message, or else a hook or a reminder, may begin now (G1, G10).
    pub(super) fn may_begin(&self, is_message: bool) -> bool {
        self.failure().is_none()
            && if is_message {
                self.outputs() < HELD_MAX
            } else {
                self.is_empty()
            }
    }

    /// Returns whether a further cast may be held (G10).
    pub(super) fn has_room(&self) -> bool {
        self.outputs() < 2 * HELD_MAX
    }

    /// Returns whether all saves and outputs that have joined are finished or dropped.
    pub(super) fn is_empty(&self) -> bool {
        self.unwritten.is_none() && !self.is_writing() && self.held.is_empty() && self.leaving == 0
    }

    pub(super) fn is_writing(&self) -> bool {
        !self.under_way.is_empty()
    }

    /// Returns whether a reply may leave without being held (G5).
    pub(super) fn is_open(&self) -> bool {
        self.collected.is_none() && self.may_begin(false)
    }

    /// Returns the failure after which the state in memory might never reach the store.
    pub(super) fn failure(&self) -> Option<&CallError> {
        match &self.health {
            Health::Sound => None,
            Health::Closed(error) | Health::Broken(error) => Some(error),
        }
    }

    /// As [`failure`](Self::failure), but returns the error that a save should report.
    pub(super) fn check(&self) -> Result<(), SaveError> {
        match self.failure() {
            None => Ok(()),
            Some(CallError::NotSaved(error)) => Err(error.clone()),
            Some(_) => Err(SaveError::InDoubt),
        }
    }

    /// Returns whether the outputs of the running turn must pass this gate.
    pub(super) fn is_entered(&self) -> bool {
        self.collected.is_some() || self.failure().is_some()
    }

    /// Begins to collect the outputs of a turn.
    pub(super) fn enter(&mut self, borrows_field: bool) {
        self.collected = Some(Collected {
            outputs: std::mem::take(&mut self.spare),
            borrows_field,
            has_staged: false,
            is_repeated: false,
        });
    }

    /// Notes that the running turn has staged a change. An actor without a state enters here.
    pub(super) fn note_staged(&mut self) {
        if !self.is_entered() {
            self.enter(false);
        }
        if let Some(collected) = &mut self.collected {
            collected.has_staged = true;
        }
    }

    /// Notes that an undo would leave a part of the running turn in place.
    pub(super) fn note_lasting_part(&mut self) {
        self.has_lasting_part = true;
    }

    /// Returns the error for the callers of the running turn, which cannot be saved (G12).
    pub(super) fn for_callers(&self, error: SaveError) -> SaveError {
        if self.has_lasting_part {
            return error.after_lasting_part();
        }
        error
    }

    /// Notes that the running hook takes `&self`.
    pub(super) fn note_shared(&mut self) {
        if let Some(collected) = &mut self.collected {
            collected.borrows_field = false;
        }
    }

    /// Queues a save of the running turn, which is never undone (G2).
    pub(super) fn save(&mut self, state: S, bytes: usize) -> Result<(), SaveError> {
        self.check()?;
        self.unwritten = Some((state, bytes));
        self.joined += 1;
        Ok(())
    }

    /// Adds an output to the gate (G3, G5). After a method has failed, only the `Err` that it
    /// returns is accepted, because any other reply may depend on a save that was dropped (G8).
    /// `is_own` is false if the output comes from code other than the running method, such as a
    /// task.
    pub(super) fn withhold(
        &mut self,
        output: E,
        kind: HeldKind,
        is_own: bool,
    ) -> Result<(), Dropped<E>> {
        match &self.health {
            Health::Sound => {}
            Health::Closed(_) if kind == HeldKind::ReturnedError => {}
            Health::Closed(error) | Health::Broken(error) => {
                let error = match error.clone() {
                    // The reply of a task belongs to an earlier turn, which was not undone.
                    CallError::NotSaved(error) if !is_own || self.has_lasting_part => {
                        CallError::NotSaved(error.after_lasting_part())
                    }
                    error => error,
                };
                return Err((vec![output], error));
            }
        }
        match &mut self.collected {
            Some(collected) if is_own => collected.outputs.push((output, kind)),
            _ => {
                self.lasting_until = self.joined;
                self.held.push_back((self.joined, output));
            }
        }
        Ok(())
    }

    /// Queues all outputs that the running turn has made before its checkpoint or its end (G3).
    pub(super) fn join(&mut self) {
        self.join_where(|_| true);
        if let Some(collected) = &mut self.collected {
            (collected.borrows_field, collected.has_staged) = (false, false);
        }
    }

    /// Notes that the message of the running turn comes again until the turn is saved.
    pub(super) fn note_repeated(&mut self) {
        if let Some(collected) = &mut self.collected {
            collected.is_repeated = true;
        }
    }

    /// Decides whether the running turn may ask its cluster to change another key (G13).
    pub(super) fn admit_request(&mut self, is_repeatable: bool) -> bool {
        let is_admitted = (self.collected.as_ref())
            .is_none_or(|it| !it.may_save() || (is_repeatable && it.is_repeated));
        self.has_lasting_part |= is_admitted;
        is_admitted
    }

    /// Decides whether the running turn may call an actor, and then queues the turn's casts to that
    /// actor, so that the call does not overtake them (G13).
    pub(super) fn admit_call(&mut self, callee: CastTarget, is_change: bool) -> bool {
        let changing = HeldKind::Cast {
            to: callee,
            is_change: true,
        };
        let collected = self.collected.as_ref();
        let is_change =
            is_change || collected.is_some_and(|it| it.outputs.iter().any(|it| it.1 == changing));
        let is_refused = is_change && collected.is_some_and(Collected::may_save);
        if !is_refused {
            self.has_lasting_part |= is_change;
            self.join_where(|kind| matches!(kind, HeldKind::Cast { to, .. } if to == callee));
        }
        !is_refused
    }

    /// Queues the casts and items of the running turn, unless the turn may have changes to save.
    /// Returns whether it has queued them.
    pub(super) fn release_messages(&mut self) -> bool {
        let may_save = self.collected.as_ref().is_some_and(Collected::may_save);
        if !may_save {
            self.has_lasting_part = true;
            self.join_where(|kind| matches!(kind, HeldKind::Cast { .. } | HeldKind::Item));
        }
        !may_save
    }

    /// Removes and returns the collected outputs of the running turn, except for its `Err` (G12).
    pub(super) fn undo(&mut self) -> Vec<E> {
        let Some(collected) = &mut self.collected else {
            return Vec::new();
        };
        let undone =
            (collected.outputs).extract_if(.., |(_, kind)| *kind != HeldKind::ReturnedError);
        undone.map(|(it, _)| it).collect()
    }

    pub(super) fn end_turn(&mut self) {
        self.join();
        if std::mem::take(&mut self.has_lasting_part) {
            self.lasting_until = self.joined;
        }
        if let Some(collected) = self.collected.take() {
            self.spare = collected.outputs;
        }
    }

    /// Drops all that the running method has collected (G8).
    pub(super) fn fail_method(&mut self, error: CallError) -> Dropped<E> {
        if self.failure().is_none() {
            self.health = Health::Closed(error.clone());
        }
        (self.take_collected().collect(), error)
    }

    /// Returns the earliest time for the next write. `None` while there is nothing to write, or the
    /// writes under way have reached their limits.
    pub(super) fn next_write_at(&self) -> Option<Duration> {
        let (_, bytes) = self.unwritten.as_ref()?;
        if !self.is_writing() {
            return Some(Duration::ZERO);
        }
        let bytes = bytes + self.under_way.iter().map(|(_, bytes)| bytes).sum::<usize>();
        let has_room = self.under_way.len() < WRITES_MAX && bytes <= WRITE_BYTES_MAX;
        has_room.then_some(self.last_write_at + WRITE_SPACING)
    }

    /// Returns the state to write now. The store must order it after the earlier ones (G2).
    pub(super) fn poll_write(&mut self, now: Duration) -> Option<S> {
        self.next_write_at().filter(|at| *at <= now)?;
        let (state, bytes) = self.unwritten.take()?;
        self.under_way.push_back((self.joined, bytes));
        self.last_write_at = now;
        Some(state)
    }

    /// Handles the success of the oldest write.
    pub(super) fn confirm_write(&mut self) {
        if let Some((covered, _)) = self.under_way.pop_front() {
            self.confirmed = covered;
        }
    }

    /// Handles the failure of any write (G7).
    pub(super) fn fail_write(&mut self, mut error: SaveError) -> Dropped<E> {
        self.under_way.pop_front();
        if self.is_writing() && !error.may_have_been_saved() {
            // Another write under way may contain the same changes, and may still succeed.
            error = SaveError::InDoubt;
        } else if self.has_lasting_part || self.lasting_until > self.confirmed {
            error = error.after_lasting_part();
        }
        let confirmed = self
            .held
            .partition_point(|(needed, _)| *needed <= self.confirmed);
        self.break_from(confirmed, CallError::NotSaved(error))
    }

    /// Drops everything in the gate, after the writer has dropped its own writes and outputs (G9).
    pub(super) fn abort(&mut self, error: CallError) -> Dropped<E> {
        self.under_way.clear();
        self.leaving = 0;
        self.break_from(0, error)
    }

    /// Returns the next output whose saves are confirmed. [`left`](Self::left) must follow.
    pub(super) fn poll_release(&mut self) -> Option<E> {
        let (_, output) = self
            .held
            .pop_front_if(|(needed, _)| *needed <= self.confirmed)?;
        self.leaving += 1;
        Some(output)
    }

    /// Notes that `count` released outputs have been sent or given up.
    pub(super) fn left(&mut self, count: usize) {
        self.leaving = self.leaving.saturating_sub(count);
    }

    fn join_where(&mut self, is_chosen: impl Fn(HeldKind) -> bool) {
        if let Some(collected) = &mut self.collected {
            let chosen = (collected.outputs).extract_if(.., |(_, kind)| is_chosen(*kind));
            self.held.extend(chosen.map(|it| (self.joined, it.0)));
        }
    }

    fn break_from(&mut self, first_dropped: usize, error: CallError) -> Dropped<E> {
        if !matches!(self.health, Health::Broken(_)) {
            self.health = Health::Broken(error.clone());
        }
        self.unwritten = None;
        let collected = self.take_collected();
        let held = self.held.drain(first_dropped..).map(|(_, output)| output);
        (held.chain(collected).collect(), error)
    }

    fn take_collected(&mut self) -> impl Iterator<Item = E> + use<S, E> {
        let collected = self.collected.take().into_iter();
        collected.flat_map(|it| it.outputs).map(|(it, _)| it)
    }

    fn outputs(&self) -> usize {
        self.held.len() + self.leaving + self.collected.as_ref().map_or(0, |it| it.outputs.len())
    }
}

impl<E> Collected<E> {
    /// Returns whether the turn may have changes that an undo would take back.
    fn may_save(&self) -> bool {
        self.borrows_field || self.has_staged
    }
}
