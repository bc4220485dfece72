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
//! the loser of a `select!`. A dropped sleep, wait or read is forgotten. Any other dropped step is
//! awaited again by a separate task, which then runs the step's compensation.

use std::collections::{BTreeSet, HashMap};
use std::task::Waker;

use quorate::host::{AnyValue, SavedArguments};

use super::history::{Entry, HistoryEvent, SavedUndo, StepAnswer, StepFacts, StepKind, StepNote};
use super::known_step::{EndPlace, KnownStep, take_note};
use super::rules::{Accepts, ReplayRules, StepOptions};
use super::summary::RefusedStep;
use super::upgrade;
use super::work::StepWork;
use crate::mutations::Mutation;

/// The most steps of a function. The number is limited because each event replays all steps.
const STEPS_MAX: usize = 1_000;
/// The most steps together with the compensations.
pub(super) const ALL_STEPS_MAX: usize = 3 * STEPS_MAX;
/// The most bytes of values in a history. Once they are reached, the function begins no new step.
pub(super) const HISTORY_BYTES_MAX: usize = 8 << 20;
const NAME_BYTES_MAX: usize = 200;

#[derive(Default)]
#[allow(clippy::struct_excessive_bools, reason = "the facts are independent")]
pub(super) struct Replay {
    pub(super) now: u64,
    pub(super) is_upgraded: bool,
    pub(super) accepts: Accepts,
    pub(super) awaits_cancel: bool,
    pub(super) parent_undoes: bool,
    pub(super) history: Vec<Entry>,
    /// The indexes of the entries that have come from outside, and that no saved run has seen.
    unreplayed: std::ops::Range<usize>,
    bytes: usize,
    pub(super) steps: Vec<KnownStep>,
    /// The number of steps that the history had before this run.
    pub(super) saved_steps: usize,
    pub(super) by_name: HashMap<String, usize>,
    /// For each signal name, the indexes in the history of the signals that no step has taken yet.
    pub(super) signals: HashMap<String, BTreeSet<usize>>,
    /// For each name of a guard, how often this run has met it.
    guards: HashMap<String, usize>,
    /// The index in the history of the request to cancel the workflow.
    pub(super) cancel: Option<usize>,
    pub(super) is_cancel_forced: bool,
    pub(super) is_committed: bool,
    /// The steps before this index have lost their compensations by a commit.
    pub(super) committed_steps: usize,
    pub(super) refuses_cancel: bool,
    /// The awaited steps that have ended, with their indexes in `steps`.
    ended: BTreeSet<(EndPlace, usize)>,
    /// The only step that is ready in this poll.
    pub(super) ready: Option<usize>,
    /// The work of the steps that have begun in this run, with their indexes.
    pub(super) work: Vec<(usize, StepWork)>,
    /// The step whose compensation is being polled.
    pub(super) undoing: Option<usize>,
    /// Whether the run has left further compensations to the next write.
    pub(super) is_paused: bool,
}

impl Replay {
    pub(super) fn new(history: Vec<Entry>, rules: ReplayRules<'_>) -> Self {
        let unreplayed = if rules.is_upgraded {
            rules.unreplayed
        } else {
            0
        };
        let mut replay = Self {
            now: rules.now,
            is_upgraded: rules.is_upgraded,
            accepts: rules.accepts,
            awaits_cancel: rules.awaits_cancel,
            parent_undoes: rules.parent_undoes,
            unreplayed: history.len().saturating_sub(unreplayed)..history.len(),
            history,
            ..Self::default()
        };
        (0..replay.history.len()).for_each(|index| replay.take_in(index));
        replay.saved_steps = replay.steps.len();
        for RefusedStep { step, .. } in rules.refused.iter().filter(|it| !it.is_repeated) {
            if let Some(index) = replay.by_name.get(step) {
                replay.steps[*index].unsent = Some(StepWork::Nothing);
            }
        }
        replay
    }

    /// Refuses a kind of step that the previous release would misread.
    pub(super) fn check_upgraded(&self) -> Result<(), String> {
        (self.is_upgraded.then_some(())).ok_or_else(|| upgrade::NOT_YET.to_owned())
    }

    pub(super) fn is_saved(&self, name: &str) -> bool {
        self.by_name.contains_key(name)
    }

    pub(super) fn saved_undo(&self, name: &str) -> Option<&SavedUndo> {
        let step = &self.steps[*self.by_name.get(name)?];
        match &self.history[step.undo_entry].event {
            HistoryEvent::Began { undo, .. } => undo.as_ref(),
            HistoryEvent::Noted {
                note: StepNote::NewUndo(undo),
                ..
            } => Some(undo),
            _ => None,
        }
    }

    /// Returns the signals of a kind that a wait could take, each with its index in the history.
    pub(super) fn signals_for(&self, step: &str, signal: &str) -> Vec<(usize, AnyValue)> {
        let has_ended = (self.by_name.get(step)).is_some_and(|it| self.steps[*it].end.is_some());
        let waiting = self.signals.get(signal).filter(|_| !has_ended);
        let with_value = |index: &usize| match &self.history[*index].event {
            HistoryEvent::Signalled { value, .. } => Some((*index, value.clone())),
            _ => None,
        };
        waiting
            .into_iter()
            .flatten()
            .filter_map(with_value)
            .collect()
    }

    /// Returns the name of the step for the next guard with this name, and the index of the first
    /// such guard if this is a later one (Y11).
    pub(super) fn next_guard(&mut self, guard: &str) -> (String, Option<usize>) {
        let first = format!("changed {guard}");
        let count = self.guards.entry(guard.to_owned()).or_default();
        *count += 1;
        match *count {
            1 => (first, None),
            count => (
                format!("{first} ({count})"),
                self.by_name.get(&first).copied(),
            ),
        }
    }

    /// Returns whether a step must not begin, because a cancellation is about to drop the function.
    pub(super) fn defers(&self, name: &str) -> bool {
        self.cancel.is_some() && self.undoing.is_none() && !self.is_saved(name)
    }

    /// Notes a commit, which discards the compensations of these steps. It is saved, because it
    /// must also hold for a function that lacks it (Y9).
    pub(super) fn commit(&mut self, discarded: Vec<u64>) {
        let is_new = !self.is_committed || !discarded.is_empty();
        if is_new && self.is_upgraded && !Mutation::ForgetsCommit.is_planted() {
            self.add(HistoryEvent::Committed { discarded });
        }
        self.is_committed = !Mutation::CancelsAfterCommit.is_planted();
        self.committed_steps = self.steps.iter().rposition(|it| it.is_reached).unwrap_or(0);
    }

    /// Finds a step in the history, or begins it. Returns its index, or the reason for a stall.
    pub(super) fn reach(
        &mut self,
        name: &str,
        kind: StepKind,
        work: StepWork,
        options: &mut StepOptions,
    ) -> Result<usize, String> {
        let saved = self.by_name.get(name).copied();
        let index = match saved {
            Some(index) => self
                .check_same(index, &kind, &work, options)
                .map(|()| index),
            None => self.begin(name, kind, &work, options),
        }?;
        let is_early = self.steps.len() == self.saved_steps;
        let step = &mut self.steps[index];
        (step.is_reached, step.is_reached_early) = (true, is_early);
        let may_differ = !(options.may_change.is_empty() && step.accepted.is_empty());
        step.new_undo = options.saved_undo.take().filter(|_| may_differ);
        if let StepWork::Child(child) = &work {
            step.child = Some(child.actor.clone());
        }
        match work {
            StepWork::Choice(signals) => step.choice = Some(signals),
            work if step.unsent.is_some() => step.unsent = Some(work),
            _ if saved.is_some() => {}
            StepWork::Value(value) => self.end(index, StepAnswer::Value(value)),
            StepWork::Send(_) => {
                self.work.push((index, work));
                self.end(index, StepAnswer::Nothing);
            }
            StepWork::Nothing => {}
            work => self.work.push((index, work)),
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
        self.ended.extend(step.end.map(|(_, place)| (place, index)));
        false
    }

    /// Notes that a step is no longer awaited, and returns its waker.
    pub(super) fn release(&mut self, index: usize) -> Option<Waker> {
        let step = &mut self.steps[index];
        if let Some((_, place)) = step.end {
            self.ended.remove(&(place, index));
        }
        step.waker.take()
    }

    /// Notes that the function has dropped a step, and ends it if it is not under way (Y7). Returns
    /// whether the workflow awaits its answer.
    pub(super) fn note_dropped(&mut self, index: usize) -> bool {
        let step = &mut self.steps[index];
        step.is_dropped = true;
        let may_be_recalled = matches!(step.kind, StepKind::Effect { .. } | StepKind::Child { .. });
        let unsaved = self.work.iter().position(|it| it.0 == index);
        let unsaved = unsaved.filter(|_| may_be_recalled && self.is_upgraded);
        if step.unsent.take().is_some() || unsaved.map(|it| self.work.remove(it)).is_some() {
            self.end(index, StepAnswer::Abandoned);
        }
        !self.steps[index].is_undo_skipped
    }

    /// Among the awaited steps, finds the step that has ended first (Y3). Returns the index of the
    /// entry at which its end counts, and its own index in `steps`.
    pub(super) fn first_ended(&self) -> Option<(usize, usize)> {
        let mut ended = self.ended.iter().map(|((entry, _), step)| (*entry, *step));
        if Mutation::RacesByBeginning.is_planted() {
            return ended.min_by_key(|it| it.1);
        }
        ended.next()
    }

    /// Among the awaited sleeps and waits that can end now, finds the step whose deadline or signal
    /// came first (Y6). Returns its index and its answer.
    ///
    /// `rival` is the entry with the first end of another awaited step. That step wins, unless it
    /// has ended later, and no saved run has seen its end (Y3).
    pub(super) fn first_due(&self, rival: Option<usize>) -> Option<(usize, StepAnswer)> {
        if rival.is_some_and(|it| {
            !self.unreplayed.contains(&it) || Mutation::AnswersWinRaces.is_planted()
        }) {
            return None;
        }
        let awaited = (0..).zip(&self.steps);
        let awaited = awaited.filter(|(_, it)| it.waker.is_some() && it.end.is_none());
        let due = awaited.filter_map(|(index, step)| {
            let until = step.kind.until()?;
            match self.first_signal(step).map(|it| (self.history[it].at, it)) {
                Some((at, signal)) if at <= until => Some((at, signal, index)),
                _ => (until <= self.now).then_some((until, usize::MAX, index)),
            }
        });
        let (time, signal, index) = due.min()?;
        let answer = match signal {
            usize::MAX => StepAnswer::Nothing,
            signal => StepAnswer::Signal(signal as u64),
        };
        let is_first = rival.is_none_or(|it| (time, signal) < (self.history[it].at, it));
        is_first.then_some((index, answer))
    }

    fn first_signal(&self, wait: &KnownStep) -> Option<usize> {
        let StepKind::Wait { signal, .. } = &wait.kind else {
            return None;
        };
        let waiting = self.signals.get(signal)?;
        match (wait.choice.as_ref()).filter(|_| !Mutation::TakesEachSubject.is_planted()) {
            Some(choice) => choice.iter().copied().find(|it| waiting.contains(it)),
            None => waiting.first().copied(),
        }
    }

    pub(super) fn end(&mut self, index: usize, answer: StepAnswer) {
        self.end_before(index, answer, None);
    }

    /// Ends a step, and lets that end count as lying before an earlier entry.
    pub(super) fn end_before(&mut self, index: usize, answer: StepAnswer, entry: Option<usize>) {
        self.add(HistoryEvent::Ended {
            step: self.steps[index].name.clone(),
            answer,
            before: entry.map(|it| it as u64),
        });
    }

    pub(super) fn note(&mut self, index: usize, note: StepNote) {
        let step = self.steps[index].name.clone();
        self.add(HistoryEvent::Noted { step, note });
    }

    pub(super) fn answer(&self, index: usize) -> Option<&StepAnswer> {
        match &self.history[self.steps[index].end?.0].event {
            HistoryEvent::Ended { answer, .. } => Some(answer),
            _ => None,
        }
    }

    /// Returns the index of the first saved step that this run must still reach. The steps of
    /// `Steps::changed` do not count, because a later version of the function may leave them out.
    pub(super) fn unreached(&self) -> Option<usize> {
        (self.steps.iter())
            .position(|it| !it.is_reached && !it.is_left && !matches!(it.kind, StepKind::Change))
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
        work: &StepWork,
        options: &mut StepOptions,
    ) -> Result<usize, String> {
        self.check_limits(name)?;
        let facts = self.is_upgraded.then(|| StepFacts {
            arguments: work.arguments().and_then(SavedArguments::of),
            undo: options.undo,
            undoes: self.undoing.map(|it| self.steps[it].name.clone()),
        });
        self.add(HistoryEvent::Began {
            step: name.to_owned(),
            kind,
            undo: options.saved_undo.take(),
            facts: facts.map(Box::new),
        });
        Ok(self.steps.len() - 1)
    }

    fn check_limits(&self, name: &str) -> Result<(), String> {
        let way_out = if self.is_committed || self.refuses_cancel {
            "end it by `quorate workflows --cancel --force`"
        } else {
            "cancel it"
        };
        Err(match self.steps.len() {
            ALL_STEPS_MAX.. => {
                format!("it has {ALL_STEPS_MAX} steps with its compensations, which is the limit")
            }
            _ if self.undoing.is_some() => return Ok(()),
            STEPS_MAX.. => format!(
                "it has {STEPS_MAX} steps, which is the limit; {way_out}, and give such work to an actor"
            ),
            _ if self.bytes >= HISTORY_BYTES_MAX => {
                format!("its history has 8 MiB of values, which is the limit; {way_out}")
            }
            _ if name.len() > NAME_BYTES_MAX => {
                format!("the name of a step is longer than the limit of {NAME_BYTES_MAX} bytes")
            }
            _ => return Ok(()),
        })
    }

    fn take_in(&mut self, at: usize) {
        let entry = &self.history[at];
        self.bytes += entry.event.size();
        match &entry.event {
            HistoryEvent::Began {
                step,
                kind,
                undo,
                facts,
            } => {
                let mut known = KnownStep::new(step, kind, (at, entry.at));
                let undoes;
                (known.undo, undoes) = match facts {
                    Some(facts) => (Some(facts.undo), facts.undoes.as_deref()),
                    None => upgrade::undo_facts(step, kind, undo.is_some()),
                };
                known.undoes = undoes.and_then(|it| self.by_name.get(it).copied());
                self.by_name.insert(step.clone(), self.steps.len());
                self.steps.push(known);
            }
            HistoryEvent::Ended {
                step,
                answer,
                before,
            } => {
                let Some(&index) = self.by_name.get(step) else {
                    return;
                };
                let step = &mut self.steps[index];
                let place = before.map_or((at, usize::MAX), |it| (it as usize, at));
                (step.end, step.unsent, step.is_reopened) = (Some((at, place)), None, false);
                self.ended
                    .extend(step.waker.is_some().then_some((place, index)));
                if let (StepAnswer::Signal(taken), StepKind::Wait { signal, .. }) =
                    (answer, &step.kind)
                    && let Some(waiting) = self.signals.get_mut(signal)
                    && !Mutation::WaitLeavesSignal.is_planted()
                {
                    waiting.remove(&(*taken as usize));
                }
            }
            HistoryEvent::Signalled { signal, .. } => {
                self.signals.entry(signal.clone()).or_default().insert(at);
            }
            HistoryEvent::CancelRequested => self.cancel = self.cancel.or(Some(at)),
            HistoryEvent::CancelForced => {
                (self.cancel, self.is_cancel_forced) = (self.cancel.or(Some(at)), true);
            }
            HistoryEvent::Committed { discarded } => {
                self.is_committed = !Mutation::CancelsAfterCommit.is_planted();
                for index in discarded {
                    if let Some(step) = self.steps.get_mut(*index as usize) {
                        step.is_undo_discarded = true;
                    }
                }
            }
            HistoryEvent::Noted { step, note } => {
                if let Some(&index) = self.by_name.get(step) {
                    take_note(&mut self.steps, index, (at, note));
                }
            }
            _ => {}
        }
    }
}
