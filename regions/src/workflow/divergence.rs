//! Decides whether a run of a workflow's function still fits its history (Y2, Y11). Pure code.

use std::ops::Range;

use quorate::host::{SavedArguments, ValueDifference, hides_keys_of};

use super::history::{HistoryEvent, StepAnswer, StepKind, StepNote, encode};
use super::known_step::KnownStep;
use super::replay::Replay;
use super::rules::{Accepts, StepOptions};
use super::work::StepWork;
use crate::mutations::Mutation;

/// The longest value in the reason for a stall.
const VALUE_CHARS_MAX: usize = 60;

impl Replay {
    /// Checks that the function has reached a saved step as it did when the step began.
    pub(super) fn check_same(
        &mut self,
        index: usize,
        kind: &StepKind,
        work: &StepWork,
        options: &StepOptions,
    ) -> Result<(), String> {
        let known = &self.steps[index];
        let name = &known.name;
        if known.is_reached {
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
        // A compensation by `undo` has the arguments that were saved with its step.
        let is_compared = !kind.must_succeed() && !Mutation::IgnoresArguments.is_planted();
        let Some(arguments) = work.arguments().filter(|_| is_compared) else {
            return Ok(());
        };
        let mut differences =
            (self.saved_arguments(index)).map(|it| it.difference(arguments, &options.may_change));
        let Some(Some(difference)) = differences.next() else {
            return Ok(());
        };
        if differences.any(|it| it.is_none()) {
            return Ok(());
        }
        drop(differences);
        match SavedArguments::of(arguments).filter(|_| self.accepts != Accepts::Nothing) {
            Some(arguments) => {
                self.note(index, StepNote::Accepted(arguments));
                Ok(())
            }
            None => Err(describe(name, target, difference)),
        }
    }

    /// Returns the arguments with which a step has begun, and then those that were accepted.
    fn saved_arguments(&self, index: usize) -> impl Iterator<Item = &SavedArguments> {
        let step = &self.steps[index];
        let entries = [&step.beginning].into_iter().chain(&step.accepted);
        entries.filter_map(|at| match &self.history[*at].event {
            HistoryEvent::Began { facts, .. } => facts.as_ref()?.arguments.as_ref(),
            HistoryEvent::Noted {
                note: StepNote::Accepted(arguments),
                ..
            } => Some(arguments),
            _ => None,
        })
    }

    /// Checks that the run has reached each saved step. Notes the steps that it may leave out,
    /// after a rollback or by an operator's order.
    pub(super) fn check_reached(&mut self) -> Result<(), String> {
        let saved = self.saved_steps;
        while let Some(first) = self.unreached() {
            let guard = self.lost_guard_before(first);
            let is_reached = |it: &usize| self.steps[*it].is_reached;
            let rejoined = (first..saved).find(is_reached);
            let section = first..rejoined.unwrap_or(saved);
            let acts = self.steps[section.clone()].iter().any(|it| it.kind.acts());
            let is_rolled_back = guard.is_some() && self.is_upgraded;
            let may_leave = match self.accepts {
                Accepts::MissingSteps => true,
                Accepts::Arguments if !acts => true,
                _ => is_rolled_back && (!acts || self.is_mere_addition(section.clone())),
            };
            if !may_leave {
                let step = &self.steps[first].name;
                return Err(match guard.map(|it| &self.steps[it].name) {
                    Some(guard) => format!(
                        "its function lacks the guard {guard:?} and the step {step:?}, which a later version has begun; deploy that version again"
                    ),
                    None => format!(
                        "its function no longer reaches the step {step:?}; guard the change with `w.changed`"
                    ),
                });
            }
            section.for_each(|index| self.note(index, StepNote::Left));
            // The later version must not come back to a section that this one has not finished.
            if let Some(guard) = guard.filter(|_| rejoined.is_none()) {
                self.end(guard, StepAnswer::Value(encode(&false)?));
            }
        }
        Ok(())
    }

    /// Returns whether some unreached steps have replaced no step of this function, which would do
    /// their work again. That is so if the function has come to a step that began after their end,
    /// and has begun nothing on its way.
    fn is_mere_addition(&self, section: Range<usize>) -> bool {
        let ends = self.steps[section].iter().filter(|it| it.kind.acts());
        let last_end = ends
            .map(|it| it.end.map_or(usize::MAX, |(entry, _)| entry))
            .max();
        let follows = |it: &KnownStep| it.is_reached_early && Some(it.beginning) > last_end;
        self.steps.iter().any(follows) || Mutation::LeavesEachSection.is_planted()
    }

    /// Returns the guard right before a step, if it has let the step in and is not reached.
    fn lost_guard_before(&self, step: usize) -> Option<usize> {
        let (is_lost, yes) = (
            |it: &usize| !self.steps[*it].is_reached,
            encode(&true).ok()?,
        );
        let mut before = (0..step).rev().take_while(is_lost);
        before.find(|it| {
            matches!(self.steps[*it].kind, StepKind::Change)
                && matches!(self.answer(*it), Some(StepAnswer::Value(value)) if *value == yes)
        })
    }

    /// Checks that no step which the function has left out must be undone.
    pub(super) fn check_left_undone(&self) -> Result<(), String> {
        let is_undone = |index| self.steps.iter().any(|it| it.undoes == Some(index));
        let mut steps = (0..).zip(&self.steps).skip(self.committed_steps);
        let missed = steps.find(|(index, it)| {
            !it.is_reached && it.needs_undo(self.answer(*index)) && !is_undone(*index)
        });
        missed.map_or(Ok(()), |(_, step)| {
            let step = &step.name;
            Err(format!(
                "its function lacks the step {step:?}, which must be undone; deploy the version that has it"
            ))
        })
    }
}

fn describe(step: &str, target: &str, ValueDifference { path, values }: ValueDifference) -> String {
    // All regions can see the reason for a stall (J4).
    let is_confined = (target.split_once('[')).is_some_and(|(name, _)| hides_keys_of(name));
    let change = match values.filter(|it| !is_confined && it[0] != it[1]) {
        Some(values) => {
            let [was, is] = values.map(|it| match it.char_indices().nth(VALUE_CHARS_MAX) {
                Some((end, _)) => format!("{}…", &it[..end]),
                None => it,
            });
            format!("was {was}, and is now {is}")
        }
        None => "has changed".to_owned(),
    };
    format!(
        "the argument `{path}` of the step {step:?} {change}; keep the old value by `w.changed`, or allow this by `may_change`"
    )
}

/// Returns the target of a step. Leaves the key out if the target's data must stay in certain
/// regions. The result goes into the reason for a stall, which all regions can see (J4).
fn without_confined_key(target: &str) -> String {
    match (target.split_once('['), target.rsplit_once(']')) {
        (Some((name, _)), Some((_, method))) if hides_keys_of(name) => {
            format!("{name}[…]{method}")
        }
        _ => target.to_owned(),
    }
}
