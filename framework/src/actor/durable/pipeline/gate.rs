//! [`Gate`]: decides when the saves of pipelined methods are written, and when their outputs leave.
//! Pure code. The rules G1 to G10 are in `docs/internals/pipelined-saves.md`.
//!
//! An *output* is a reply, a cast, a stream item or the start of a task. The gate first *collects*
//! the saves and outputs of the running method, which are dropped if the method fails. When they
//! *join*, they enter the gate's queue and no longer depend on the method. An output is then *held*
//! until all saves that joined before it are confirmed.
//!
//! ```text
//!               the method returns, or waits      a write begins             the store confirms
//!   a save:     collected ----------------> joined ------------> under way ---------> confirmed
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
    /// The saves and outputs of the running method that have not joined yet. `None` between
    /// methods.
    collected: Option<Collected<S, E>>,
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
    health: Health,
    /// Whether each method is a transaction, which saves at its end and may be undone.
    has_transactions: bool,
}

struct Collected<S, E> {
    state: Option<(S, usize)>,
    outputs: Vec<(E, HeldKind)>,
    /// Whether the method has made a call, or has otherwise waited for the gate to empty, since it
    /// began or since its last checkpoint (an awaited `cx.save`).
    has_called: bool,
}

/// The kinds of outputs that a gate treats differently.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum HeldKind {
    /// A cast or an item of a stream, which a later call of its method must not overtake.
    Message,
    /// A reply or the start of a task.
    Outcome,
    /// The `Err` of the running method, which does not depend on any of its saves.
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
    pub(super) fn new(has_transactions: bool) -> Self {
        Self {
            collected: None,
            unwritten: None,
            joined: 0,
            confirmed: 0,
            under_way: VecDeque::new(),
            last_write_at: Duration::ZERO,
            held: VecDeque::new(),
            leaving: 0,
            health: Health::Sound,
            has_transactions,
        }
    }

    /// Returns whether code of the actor may begin now (G1, G10).
    pub(super) fn may_begin(&self, is_pipelined: bool) -> bool {
        self.failure().is_none()
            && if is_pipelined {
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

    /// As [`failure`](Self::failure), but returns the error that a save or a flush should report.
    pub(super) fn check(&self) -> Result<(), SaveError> {
        match self.failure() {
            None => Ok(()),
            Some(CallError::NotSaved(error)) => Err(error.clone()),
            Some(_) => Err(SaveError::InDoubt),
        }
    }

    pub(super) fn begin_method(&mut self) {
        self.collected = Some(Collected {
            state: None,
            outputs: Vec::new(),
            has_called: false,
        });
    }

    /// Collects a save of the running method (G2).
    pub(super) fn save(&mut self, state: S, bytes: usize) -> Result<(), SaveError> {
        self.check()?;
        self.collected.as_mut().ok_or(SaveError::InDoubt)?.state = Some((state, bytes));
        // Within a transaction, a save such as a checkpoint must never be undone. So it joins at
        // once (G14).
        if self.has_transactions {
            self.join_saves();
        }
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
                return Err((vec![output], error.clone()));
            }
        }
        match &mut self.collected {
            Some(collected) if is_own || !self.has_transactions => {
                collected.outputs.push((output, kind));
            }
            _ => self.held.push_back((self.joined, output)),
        }
        Ok(())
    }

    /// Moves the collected save and outputs of the running method into the queue (G4).
    pub(super) fn join(&mut self) {
        self.join_saves();
        let Some(collected) = &mut self.collected else {
            return;
        };
        let outputs = collected.outputs.drain(..);
        self.held
            .extend(outputs.map(|(output, _)| (self.joined, output)));
        collected.has_called = false;
    }

    /// Queues everything that a call by the running method must not overtake (G4). In a
    /// transaction, only the messages join. Its replies and tasks stay collected, because it has
    /// saved nothing yet (G13).
    pub(super) fn join_before_call(&mut self) {
        let Some(collected) = self.collected.as_mut().filter(|_| self.has_transactions) else {
            return self.join();
        };
        let messages = (collected.outputs).extract_if(.., |(_, kind)| *kind == HeldKind::Message);
        self.held
            .extend(messages.map(|(output, _)| (self.joined, output)));
        collected.has_called = true;
    }

    pub(super) fn has_transactions(&self) -> bool {
        self.has_transactions
    }

    /// Removes and returns the collected outputs of the running transaction, except for its `Err`
    /// (G12). Also returns whether the transaction has made a call.
    pub(super) fn undo(&mut self) -> (Vec<E>, bool) {
        let Some(collected) = &mut self.collected else {
            return (Vec::new(), false);
        };
        let undone =
            (collected.outputs).extract_if(.., |(_, kind)| *kind != HeldKind::ReturnedError);
        (undone.map(|(it, _)| it).collect(), collected.has_called)
    }

    /// Queues only the collected save. The outputs stay collected, because they must also wait for
    /// a later save of the method.
    pub(super) fn join_saves(&mut self) {
        if let Some(state) = self.collected.as_mut().and_then(|it| it.state.take()) {
            self.unwritten = Some(state);
            self.joined += 1;
        }
    }

    pub(super) fn end_method(&mut self) {
        self.join();
        self.collected = None;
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
