//! [`Replay`]: tracks the steps during one run of a workflow's function, and chooses which step
//! becomes ready next (Y2, Y3, Y6). Pure code.
//!
//! A step is *saved* if the history has it, and *reached* once this run has come to it. It is
//! *awaited* while the function waits for its answer. Only one step is *ready* in each poll, in the
//! order of the history, so that every run makes the same choices. The function then *takes* the
//! answer of that step.
//!
//! ```text
//!   saved --> reached --> awaited <--> ready --> taken
//!     new ------^            +--> dropped
//! ```
//! A *new* step is one that the history lacks. The function may also drop an awaited step, such as
//! the loser of a `select!`. A dropped sleep or wait is forgotten. Any other dropped step is
//! awaited again by a separate task, which then runs the step's compensation.

use std::collections::{BTreeSet, HashMap, VecDeque};
use std::task::Waker;

use quorate::durable::StoredState;
use quorate::host::{AnyValue, EncodedMessage, UnsavedEffect};

use super::history::{Entry, HistoryEvent, RefusedStep, SavedUndo, StepAnswer, StepKind};
use crate::mutations::Mutation;

/// The most steps of a function. The number is limited because each event replays all steps.
const STEPS_MAX: usize = 1_000;
/// The most steps together with the compensations.
pub(super) const ALL_STEPS_MAX: usize = 3 * STEPS_MAX;
/// The most bytes of values in a history. Once they are reached, the function begins no new step.
pub(super) const HISTORY_BYTES_MAX: usize = 8 << 20;
const NAME_BYTES_MAX: usize = 200;

/// The work that a write must save for a step that begins.
pub(super) enum StepWork {
    Call(EncodedMessage),
    Send(EncodedMessage),
    Effect(Box<UnsavedEffect>),
    /// The step ends at once, with this value.
    Value(AnyValue),
    /// The step has no work, or is saved already.
    Nothing,
}

impl StepWork {
    pub(super) fn arguments_mut(&mut self) -> Option<&mut StoredState> {
        match self {
            Self::Call(message) | Self::Send(message) => message.arguments_mut(),
            Self::Effect(effect) => effect.input_mut(),
            Self::Value(_) | Self::Nothing => None,
        }
    }
}

pub(super) struct KnownStep {
    pub(super) name: String,
    pub(super) kind: StepKind,
    pub(super) began_at: u64,
    /// The index in the history of the step's `Began` event. `end` is the index of its `Ended`
    /// event.
    beginning: usize,
    pub(super) end: Option<usize>,
    is_reached: bool,
    /// Set while the step is awaited.
    pub(super) waker: Option<Waker>,
    /// `Some` if the step was refused and has not been tried again yet. It contains `Nothing` until
    /// this run reaches the step, and then the work with which to try again.
    pub(super) refused: Option<StepWork>,
}

#[derive(Default)]
pub(super) struct Replay {
    pub(super) now: u64,
    pub(super) history: Vec<Entry>,
    bytes: usize,
    pub(super) steps: Vec<KnownStep>,
    by_name: HashMap<String, usize>,
    /// For each signal name, the indexes in the history of the signals that no step has taken yet.
    signals: HashMap<String, VecDeque<usize>>,
    /// The index in the history of the request to cancel the workflow.
    pub(super) cancel: Option<usize>,
    pub(super) is_committed: bool,
    /// The awaited steps that have ended, each as the index of its end in `history` and its own
    /// index in `steps`.
    ended: BTreeSet<(usize, usize)>,
    /// The only step that is ready in this poll.
    pub(super) ready: Option<usize>,
    /// The work of the steps that have begun in this run, with their indexes.
    pub(super) work: Vec<(usize, StepWork)>,
    /// Whether the code that is polled is a compensation.
    pub(super) is_compensating: bool,
    /// Whether the run has left further compensations to the next write.
    pub(super) is_paused: bool,
}

impl Replay {
    pub(super) fn new(history: Vec<Entry>, refused: &[RefusedStep], now: u64) -> Self {
        let mut replay = Self {
            now,
            history,
            ..Self::default()
        };
        (0..replay.history.len()).for_each(|index| replay.take_in(index));
        for RefusedStep { step, .. } in refused.iter().filter(|it| !it.is_repeated) {
            if let Some(index) = replay.by_name.get(step) {
                replay.steps[*index].refused = Some(StepWork::Nothing);
            }
        }
        replay
    }

    pub(super) fn is_saved(&self, name: &str) -> bool {
        self.by_name.contains_key(name)
    }

    pub(super) fn saved_undo(&self, name: &str) -> Option<&SavedUndo> {
        let step = &self.steps[*self.by_name.get(name)?];
        match &self.history[step.beginning].event {
            HistoryEvent::Began { undo, .. } => undo.as_ref(),
            _ => None,
        }
    }

    /// Returns whether a step must not begin, because a cancellation is about to drop the function.
    pub(super) fn defers(&self, name: &str) -> bool {
        self.cancel.is_some() && !self.is_compensating && !self.is_saved(name)
    }

    /// Finds a step in the history, or begins it. Returns its index, or the reason for a stall.
    pub(super) fn reach(
        &mut self,
        name: &str,
        kind: StepKind,
        work: StepWork,
        undo: Option<SavedUndo>,
    ) -> Result<usize, String> {
        let Some(&index) = self.by_name.get(name) else {
            return self.begin(name, kind, work, undo);
        };
        let known = &mut self.steps[index];
        if std::mem::replace(&mut known.is_reached, true) {
            return Err(format!(
                "two steps are named {name:?}; in a loop, add a number to the name"
            ));
        }
        let ((was, old_target), (is, target)) = (known.kind.words(), kind.words());
        if (was, old_target) != (is, target) {
            let [old_target, target] = [old_target, target].map(without_confined_key);
            return Err(format!(
                "the step {name:?} was `{was} {old_target}`, and is now `{is} {target}`"
            ));
        }
        if let Some(refused) = &mut known.refused {
            *refused = work;
        }
        Ok(index)
    }

    /// Returns true if the step is the ready one, and else notes that it is awaited.
    pub(super) fn poll(&mut self, index: usize, waker: &Waker) -> bool {
        if self.ready.take_if(|it| *it == index).is_some() {
            return true;
        }
        let step = &mut self.steps[index];
        step.waker = Some(waker.clone());
        self.ended.extend(step.end.map(|end| (end, index)));
        false
    }

    /// Notes that a step is no longer awaited, and returns its waker.
    pub(super) fn release(&mut self, index: usize) -> Option<Waker> {
        let step = &mut self.steps[index];
        if let Some(end) = step.end {
            self.ended.remove(&(end, index));
        }
        step.waker.take()
    }

    /// Ends a step that the function has dropped, if the step was refused and so has changed
    /// nothing.
    pub(super) fn abandon_if_refused(&mut self, index: usize) {
        if self.steps[index].refused.take().is_some() {
            self.end(index, StepAnswer::Abandoned);
        }
    }

    /// Among the awaited steps, finds the step that has ended first (Y3). Returns the index of its
    /// end in `history`, and its own index in `steps`.
    pub(super) fn first_ended(&self) -> Option<(usize, usize)> {
        if Mutation::RacesByBeginning.is_planted() {
            return self.ended.iter().min_by_key(|it| it.1).copied();
        }
        self.ended.first().copied()
    }

    /// Among the awaited sleeps and waits that can end now, finds the step whose deadline or signal
    /// came first (Y6). Returns its index and its answer.
    pub(super) fn first_due(&self) -> Option<(usize, StepAnswer)> {
        let awaited = (0..).zip(&self.steps).filter(|(_, it)| it.waker.is_some());
        let due = awaited.filter_map(|(index, step)| {
            let until = step.kind.until()?;
            let signal = match &step.kind {
                StepKind::Wait { signal, .. } => self.signals.get(signal).and_then(VecDeque::front),
                _ => None,
            };
            match signal.map(|it| (self.history[*it].at, *it)) {
                Some((at, signal)) if at <= until => Some((at, Some(signal), index)),
                _ => (until <= self.now).then_some((until, None, index)),
            }
        });
        let (_, signal, index) = due.min_by_key(|it| (it.0, it.1.unwrap_or(usize::MAX), it.2))?;
        Some((
            index,
            signal.map_or(StepAnswer::Nothing, |it| StepAnswer::Signal(it as u64)),
        ))
    }

    pub(super) fn end(&mut self, index: usize, answer: StepAnswer) {
        let step = self.steps[index].name.clone();
        self.add(HistoryEvent::Ended { step, answer });
    }

    pub(super) fn answer(&self, index: usize) -> Option<&StepAnswer> {
        match &self.history[self.steps[index].end?].event {
            HistoryEvent::Ended { answer, .. } => Some(answer),
            _ => None,
        }
    }

    /// Returns the name of a saved step that this run has not reached. The steps of
    /// `Steps::changed` do not count, because a later version of the function may leave them out.
    pub(super) fn unreached(&self) -> Option<&str> {
        let is_missed = |it: &&KnownStep| !it.is_reached && !matches!(it.kind, StepKind::Change);
        self.steps.iter().find(is_missed).map(|it| &*it.name)
    }

    /// Returns whether the next compensation must wait for the next write, because this write
    /// already has work. A send ends at once, so without the pause, all compensations could land in
    /// one write and exceed its size limit.
    pub(super) fn pause(&mut self) -> bool {
        self.is_paused = !self.work.is_empty() && self.unreached().is_none();
        self.is_paused
    }

    pub(super) fn add(&mut self, event: HistoryEvent) {
        self.history.push(Entry {
            at: self.now,
            event,
        });
        self.take_in(self.history.len() - 1);
    }

    fn begin(
        &mut self,
        name: &str,
        kind: StepKind,
        work: StepWork,
        undo: Option<SavedUndo>,
    ) -> Result<usize, String> {
        let index = self.steps.len();
        if index >= ALL_STEPS_MAX {
            return Err(format!(
                "it has {ALL_STEPS_MAX} steps with its compensations, which is the limit"
            ));
        }
        if !self.is_compensating {
            if index >= STEPS_MAX {
                return Err(format!(
                    "it has {STEPS_MAX} steps, which is the limit; cancel it, and give such work to an actor"
                ));
            }
            if self.bytes >= HISTORY_BYTES_MAX {
                return Err("its history has 8 MiB of values, which is the limit".to_owned());
            }
            if name.len() > NAME_BYTES_MAX {
                return Err(format!(
                    "the name of a step is longer than the limit of {NAME_BYTES_MAX} bytes"
                ));
            }
        }
        let step = name.to_owned();
        self.add(HistoryEvent::Began { step, kind, undo });
        self.steps[index].is_reached = true;
        match work {
            StepWork::Value(value) => self.end(index, StepAnswer::Value(value)),
            StepWork::Send(_) => {
                self.work.push((index, work));
                self.end(index, StepAnswer::Nothing);
            }
            StepWork::Call(_) | StepWork::Effect(_) => self.work.push((index, work)),
            StepWork::Nothing => {}
        }
        Ok(index)
    }

    fn take_in(&mut self, at: usize) {
        let entry = &self.history[at];
        self.bytes += entry.event.size();
        match &entry.event {
            HistoryEvent::Began { step, kind, .. } => {
                self.by_name.insert(step.clone(), self.steps.len());
                self.steps.push(KnownStep {
                    name: step.clone(),
                    kind: kind.clone(),
                    began_at: entry.at,
                    beginning: at,
                    end: None,
                    is_reached: false,
                    waker: None,
                    refused: None,
                });
            }
            HistoryEvent::Ended { step, answer } => {
                let Some(&index) = self.by_name.get(step) else {
                    return;
                };
                let step = &mut self.steps[index];
                step.end = Some(at);
                self.ended
                    .extend(step.waker.is_some().then_some((at, index)));
                if let (StepAnswer::Signal(_), StepKind::Wait { signal, .. }) = (answer, &step.kind)
                    && let Some(waiting) = self.signals.get_mut(signal)
                    && !Mutation::WaitLeavesSignal.is_planted()
                {
                    waiting.pop_front();
                }
            }
            HistoryEvent::Signalled { signal, .. } => {
                self.signals
                    .entry(signal.clone())
                    .or_default()
                    .push_back(at);
            }
            HistoryEvent::CancelRequested => self.cancel = self.cancel.or(Some(at)),
            _ => {}
        }
    }
}

/// Returns the target of a step. Leaves the key out if the target's data must stay in certain
/// regions. The result goes into the reason for a stall, which all regions can see (J4).
fn without_confined_key(target: &str) -> String {
    match (target.split_once('['), target.rsplit_once(']')) {
        (Some((name, _)), Some((_, method))) if quorate::host::hides_keys_of(name) => {
            format!("{name}[…]{method}")
        }
        _ => target.to_owned(),
    }
}
