//! Randomised tests of the pure gate. A *walk* is a seeded sequence of steps of a model actor,
//! whose writes may fail or reach the store late.
//!
//! A state is the list of the requests that have changed it. An output carries the state that it
//! reveals. For each rule of the gate, `Fault` has a deliberate violation that the walks must find.

use std::collections::VecDeque;
use std::time::Duration;

use super::gate::{Dropped, Gate, HELD_MAX, HeldKind, WRITE_BYTES_MAX, WRITE_SPACING, WRITES_MAX};
use crate::actor::request::CallError;
use crate::storage::SaveError;

const SEEDS: u64 = 1_500;
const STEPS: usize = 200;

#[derive(Clone, Copy, Debug, PartialEq)]
enum Fault {
    /// G1
    HookBeginsAtOnce,
    /// G2
    SavesBeforeItsKey,
    /// G2
    OlderWriteOverwrites,
    /// G2
    LaterWriteIsConfirmedToo,
    /// G3
    ReadSkipsTheGate,
    /// G3
    CastJoinsBeforeTheSave,
    /// G14
    CheckpointDoesNotWait,
    /// G5
    PortIgnoresTheRunningMethod,
    /// G6
    RepetitionSkipsTheGate,
    /// G6
    OnlyStoredKeysCount,
    /// G7
    FailedWriteIsIgnored,
    /// G7
    LoadsBeforeWritesEnd,
    /// G8
    FailedMethodJoins,
    /// G8
    PortPassesAfterFailure,
    /// G9
    StopDoesNotWait,
    /// G9
    WriterOutlivesKill,
    /// G10
    TakesMessagesWithoutBound,
}

#[derive(Clone, Debug, Default)]
struct State {
    changes: Vec<u64>,
    keys: Vec<u64>,
}

/// An output: its sequence number, and the changes that it reveals.
type Shown = (u64, Vec<u64>);

/// The next step of the turn that runs.
#[derive(Clone, Copy)]
enum Step {
    Save(u64),
    /// Waits for the confirmation of the save, as a checkpoint does.
    Checkpoint,
    Return,
}

struct Walk {
    seed: u64,
    fault: Option<Fault>,
    gate: Gate<State, Shown>,
    now: Duration,
    memory: State,
    method: Option<Step>,
    /// The changes that a task with a reply port has seen.
    port: Option<Vec<u64>>,
    /// The numbered writes that the writer awaits. `strays` has those that nobody awaits, but that
    /// may still reach the store.
    writes: VecDeque<(u64, State)>,
    strays: Vec<(u64, State)>,
    stored: (u64, State),
    /// The longest state that any output has shown.
    shown: Shown,
    /// The outputs that have neither left nor failed.
    open: usize,
    last_number: u64,
    overlaps: usize,
}

type Checked = Result<(), &'static str>;

fn ensure(holds: bool, violation: &'static str) -> Checked {
    holds.then_some(()).ok_or(violation)
}

impl Walk {
    fn run(seed: u64, fault: Option<Fault>) -> Result<Self, &'static str> {
        let mut walk = Self {
            seed,
            fault,
            gate: Gate::new(),
            now: Duration::ZERO,
            memory: State::default(),
            method: None,
            port: None,
            writes: VecDeque::new(),
            strays: Vec::new(),
            stored: Default::default(),
            shown: Shown::default(),
            open: 0,
            last_number: 0,
            overlaps: 0,
        };
        for _ in 0..STEPS {
            walk.step()?;
            let State { changes, keys } = &walk.stored.1;
            ensure(
                changes.starts_with(&walk.shown.1),
                "a state that was shown is not stored",
            )?;
            ensure(changes == keys, "a change is stored without its key")?;
            ensure(
                changes.is_sorted_by(|a, b| a < b),
                "a request has counted twice",
            )?;
        }
        Ok(walk)
    }

    fn step(&mut self) -> Checked {
        match (self.below(100), self.method) {
            (0..45, None) => return self.begin(),
            (0..45, Some(step)) => return self.go_on(step),
            (45..62, _) => self.begin_write(),
            (62..70, _) => self.end_write(),
            (70..75, _) => self.land(),
            (75..88, _) => return self.release(),
            (88..96, _) => return self.answer_port(),
            (96..98, Some(_)) => self.panic(),
            (96..98, None) if self.gate.is_empty() || self.has(Fault::StopDoesNotWait) => {
                return self.load();
            }
            (98, _) => return self.kill(),
            _ => {}
        }
        Ok(())
    }

    fn begin(&mut self) -> Checked {
        if self.gate.failure().is_some() {
            let is_hasty = self.has(Fault::LoadsBeforeWritesEnd) && self.open == 0;
            return if self.gate.is_empty() || is_hasty {
                self.load()
            } else {
                Ok(())
            };
        }
        if self.below(8) == 0 {
            let may_begin = self.gate.may_begin(self.has(Fault::HookBeginsAtOnce));
            return if may_begin {
                self.show_now(self.memory.changes.clone())
            } else {
                Ok(())
            };
        }
        if !self.gate.may_begin(true) && !self.has(Fault::TakesMessagesWithoutBound) {
            return Ok(());
        }
        ensure(self.open < HELD_MAX, "the gate grows without a bound")?;
        self.gate.enter(true);
        self.method = Some(Step::Return);
        let request = match (self.below(6), self.memory.keys.last()) {
            (0, _) if self.has(Fault::ReadSkipsTheGate) => {
                return self.show_now(self.memory.changes.clone());
            }
            (0, _) => return Ok(()),
            (1, Some(repeated)) => *repeated,
            _ => self.next_number(),
        };
        let known = if self.has(Fault::OnlyStoredKeysCount) {
            &self.stored.1
        } else {
            &self.memory
        };
        if !known.keys.contains(&request) {
            self.change(request);
        } else if self.has(Fault::RepetitionSkipsTheGate) {
            return self.show_now(self.memory.changes.clone());
        }
        Ok(())
    }

    /// Changes the state, and sometimes makes outputs that reveal the change before it is saved.
    fn change(&mut self, request: u64) {
        self.memory.changes.push(request);
        self.method = Some(Step::Save(request));
        match self.below(1_000) {
            0 => (0..HELD_MAX).for_each(|_| self.withhold(Vec::new(), false)),
            1..300 => self.withhold(self.memory.changes.clone(), false),
            300..600 => self.port = Some(self.memory.changes.clone()),
            _ => {}
        }
        if self.has(Fault::CastJoinsBeforeTheSave) {
            self.gate.join();
        }
    }

    fn go_on(&mut self, step: Step) -> Checked {
        self.method = match step {
            Step::Save(request) => {
                if self.has(Fault::SavesBeforeItsKey) {
                    self.save();
                    self.begin_write();
                }
                self.memory.keys.push(request);
                self.save();
                Some(if self.below(8) == 0 {
                    Step::Checkpoint
                } else {
                    Step::Return
                })
            }
            Step::Checkpoint => {
                self.gate.join();
                if self.gate.may_begin(self.has(Fault::CheckpointDoesNotWait)) {
                    self.show_now(self.memory.changes.clone())?;
                } else if self.gate.failure().is_none() {
                    return Ok(());
                }
                Some(Step::Return)
            }
            Step::Return => {
                self.withhold(self.memory.changes.clone(), false);
                self.gate.end_turn();
                None
            }
        };
        Ok(())
    }

    /// Saves as a careless method does, which goes on after an error.
    fn save(&mut self) {
        drop(self.gate.save(self.memory.clone(), 1));
    }

    fn panic(&mut self) {
        if self.has(Fault::FailedMethodJoins) {
            self.gate.join();
        }
        self.method = None;
        let dropped = self.gate.fail_method(CallError::NoReply);
        self.note_dropped(&dropped);
    }

    fn answer_port(&mut self) -> Checked {
        let Some(seen) = self.port.take() else {
            return Ok(());
        };
        let is_hasty = self.has(Fault::PortIgnoresTheRunningMethod) && self.gate.may_begin(false);
        if self.gate.is_open() || is_hasty {
            return self.show_now(seen);
        }
        self.withhold(seen, self.has(Fault::PortPassesAfterFailure));
        Ok(())
    }

    fn begin_write(&mut self) {
        let pause = WRITE_SPACING * self.below(3) as u32;
        self.now += pause;
        if let Some(state) = self.gate.poll_write(self.now) {
            self.overlaps += usize::from(!self.writes.is_empty());
            let number = self.next_number();
            self.writes.push_back((number, state));
        }
    }

    fn end_write(&mut self) {
        let Some(write) = self.writes.pop_front() else {
            return;
        };
        if self.below(10) > 0 {
            self.store(write);
        } else if !self.has(Fault::FailedWriteIsIgnored) {
            let dropped = self.gate.fail_write(SaveError::InDoubt);
            return self.note_dropped(&dropped);
        }
        self.gate.confirm_write();
        if self.has(Fault::LaterWriteIsConfirmedToo) {
            self.gate.confirm_write();
        }
    }

    /// Lets some write reach the store before the writer learns its result.
    fn land(&mut self) {
        let chosen = self.below(4) as usize;
        if let Some(write) = self.strays.pop() {
            // A stray write overwrites the state, because the store orders only the writes of one
            // writer.
            self.stored.1 = write.1;
        } else if let Some(write) = self.writes.get(chosen).cloned() {
            if self.has(Fault::OlderWriteOverwrites) {
                self.strays.push(write.clone());
            }
            self.store(write);
        }
    }

    fn store(&mut self, write: (u64, State)) {
        if write.0 > self.stored.0 {
            self.stored = write;
        }
    }

    fn release(&mut self) -> Checked {
        while let Some(output) = self.gate.poll_release() {
            self.gate.left(1);
            self.open -= 1;
            self.show(output)?;
        }
        Ok(())
    }

    fn kill(&mut self) -> Checked {
        if !self.has(Fault::WriterOutlivesKill) {
            self.writes.clear();
        }
        let dropped = self.gate.abort(CallError::LeaseExpired);
        self.note_dropped(&dropped);
        self.load()
    }

    fn load(&mut self) -> Checked {
        self.answer_port()?;
        self.release()?;
        self.strays.extend(self.writes.drain(..));
        (self.gate, self.memory, self.method) = (Gate::new(), self.stored.1.clone(), None);
        ensure(self.open == 0, "a caller has got no answer")
    }

    fn withhold(&mut self, changes: Vec<u64>, is_returned_error: bool) {
        let output = (self.next_number(), changes);
        let kind = if is_returned_error {
            HeldKind::ReturnedError
        } else {
            HeldKind::Outcome
        };
        self.open += usize::from(self.gate.withhold(output, kind, true).is_ok());
    }

    fn note_dropped(&mut self, (outputs, _): &Dropped<Shown>) {
        self.open -= outputs.len();
    }

    fn show_now(&mut self, changes: Vec<u64>) -> Checked {
        // This output bypasses the gate, so it is exempt from the order of the held outputs.
        self.show((self.shown.0, changes))
    }

    fn show(&mut self, (number, changes): Shown) -> Checked {
        ensure(number >= self.shown.0, "an output has overtaken another")?;
        ensure(
            self.stored.1.changes.starts_with(&changes),
            "an output shows an unsaved state",
        )?;
        self.shown.0 = number;
        if changes.len() > self.shown.1.len() {
            self.shown.1 = changes;
        }
        Ok(())
    }

    fn has(&self, fault: Fault) -> bool {
        self.fault == Some(fault)
    }

    fn next_number(&mut self) -> u64 {
        self.last_number += 1;
        self.last_number
    }

    /// Draws a number by the linear congruential generator of Knuth's MMIX.
    fn below(&mut self, end: u64) -> u64 {
        self.seed = self
            .seed
            .wrapping_mul(6_364_136_223_846_793_005)
            .wrapping_add(1_442_695_040_888_963_407);
        (self.seed >> 33) % end
    }
}

#[test]
fn no_output_shows_a_state_that_is_lost_and_no_request_counts_twice() {
    let (mut shown, mut overlaps) = (0, 0);
    for seed in 0..SEEDS {
        let walk =
            Walk::run(seed, None).unwrap_or_else(|violation| panic!("seed {seed}: {violation}"));
        shown += walk.shown.1.len() as u64;
        overlaps += walk.overlaps as u64;
    }
    assert!(
        shown > 3 * SEEDS && overlaps > SEEDS,
        "the walks do too little: {shown}, {overlaps}"
    );
}

#[test]
fn the_walks_find_a_deliberate_fault_in_each_rule() {
    let faults = [
        Fault::HookBeginsAtOnce,
        Fault::SavesBeforeItsKey,
        Fault::OlderWriteOverwrites,
        Fault::LaterWriteIsConfirmedToo,
        Fault::ReadSkipsTheGate,
        Fault::CastJoinsBeforeTheSave,
        Fault::CheckpointDoesNotWait,
        Fault::PortIgnoresTheRunningMethod,
        Fault::RepetitionSkipsTheGate,
        Fault::OnlyStoredKeysCount,
        Fault::FailedWriteIsIgnored,
        Fault::LoadsBeforeWritesEnd,
        Fault::FailedMethodJoins,
        Fault::PortPassesAfterFailure,
        Fault::StopDoesNotWait,
        Fault::WriterOutlivesKill,
        Fault::TakesMessagesWithoutBound,
    ];
    let is_found = |fault| (0..SEEDS).any(|seed| Walk::run(seed, Some(fault)).is_err());
    let missed: Vec<_> = faults.into_iter().filter(|it| !is_found(*it)).collect();
    assert_eq!(missed, []);
}

#[test]
fn writes_that_overlap_are_spaced_and_bounded_by_number_and_bytes() {
    let begun = |bytes: usize, pause: Duration| {
        let mut gate = Gate::<(), ()>::new();
        let writes = (0..200).filter_map(|step| {
            gate.enter(true);
            assert_eq!(gate.save((), bytes), Ok(()));
            gate.end_turn();
            gate.poll_write(pause * step)
        });
        writes.count()
    };
    assert_eq!(begun(1, WRITE_SPACING / 10), 20);
    assert_eq!(begun(1, WRITE_SPACING), WRITES_MAX);
    assert_eq!(begun(WRITE_BYTES_MAX / 4, WRITE_SPACING), 4);
    assert_eq!(begun(WRITE_BYTES_MAX * 4, WRITE_SPACING), 1);
}
