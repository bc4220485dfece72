//! Decides from the history alone whether a workflow may be cancelled (Y9) or resumed (Y14), so
//! that both also work while it stalls. Pure code.

use super::history::{StepAnswer, StepKind, StepNote, UndoPlan};
use super::known_step::KnownStep;
use super::replay::Replay;
use super::rules::Accepts;
use crate::mutations::Mutation;

pub(super) enum CancelVerdict {
    Granted,
    /// A step is under way that would refuse the cancellation if it succeeded.
    Waits,
    /// The step with this name has succeeded, or has ended in doubt.
    Refused(String),
}

impl Replay {
    pub(super) fn cancel_verdict(&self) -> CancelVerdict {
        let irreversible = self.irreversible_steps();
        if let Some(step) = irreversible.iter().find(|it| self.has_changed(**it)) {
            return CancelVerdict::Refused(self.steps[*step].name.clone());
        }
        let waits = irreversible.iter().any(|it| self.steps[*it].is_under_way());
        if waits && !Mutation::CancelsDuringStep.is_planted() {
            return CancelVerdict::Waits;
        }
        CancelVerdict::Granted
    }

    /// Returns the steps that would stay, although a cancellation would undo a step that has begun
    /// before their end.
    pub(super) fn irreversible_steps(&self) -> Vec<usize> {
        let undone: Vec<_> = self.steps.iter().filter_map(|it| it.undoes).collect();
        let mut own = (0..).zip(&self.steps).filter(|(_, it)| it.undoes.is_none());
        let first =
            own.find(|(index, it)| it.needs_undo(self.answer(*index)) && !undone.contains(index));
        let since = match first {
            _ if self.parent_undoes => 0,
            Some((_, first)) => first.beginning,
            None => return Vec::new(),
        };
        let is_irreversible = |it: &KnownStep| {
            it.stays() && !it.has_lost_undo() && it.end.is_none_or(|(end, _)| since < end)
        };
        let all = 0..self.steps.len();
        all.filter(|it| is_irreversible(&self.steps[*it])).collect()
    }

    /// Returns whether steps stay although the workflow has undone all that it can.
    pub(super) fn is_half_done(&self) -> bool {
        (0..self.steps.len()).any(|it| self.steps[it].stays() && self.has_changed(it))
    }

    /// Returns whether a cancellation waits for the child with this target.
    pub(super) fn awaits_child(&self, target: &str) -> bool {
        let mut steps = self.irreversible_steps().into_iter();
        steps.any(|it| {
            self.steps[it].is_under_way() && self.steps[it].kind.words() == ("child", target)
        })
    }

    fn has_changed(&self, step: usize) -> bool {
        self.steps[step].is_half_done || self.answer(step).is_some_and(KnownStep::may_have_changed)
    }

    /// Returns whether a step is a child that was cancelled for a cancellation of this workflow.
    /// The function must not act on that before the request is decided (Y9).
    pub(super) fn is_recalled_child(&self, index: usize) -> bool {
        let step = &self.steps[index];
        step.is_recalled
            && !step.is_dropped
            && matches!(self.answer(index), Some(StepAnswer::Nothing))
    }

    /// Keeps a function from undoing its steps for a cancelled child, if others cannot be undone.
    pub(super) fn check_cancelled_child(&mut self, index: usize) -> Result<(), String> {
        let step = &self.steps[index];
        let is_cancelled = matches!(self.answer(index), Some(StepAnswer::Nothing));
        if !is_cancelled || step.is_dropped || step.is_outcome_accepted || self.cancel.is_some() {
            return Ok(());
        }
        let problem = if step.is_half_done && self.irreversible_steps().contains(&index) {
            "has steps that cannot be undone"
        } else if step.is_recalled {
            "another step has then refused the cancellation of this workflow"
        } else {
            return Ok(());
        };
        if self.accepts == Accepts::Nothing {
            return Err(format!(
                "the child of its step {:?} is cancelled, but {problem}; --accept-changes lets the function go on, and --cancel --force ends it",
                step.name
            ));
        }
        self.note(index, StepNote::OutcomeAccepted);
        Ok(())
    }

    /// Opens the failed step of a failed workflow again. Returns its name, or the reason for a
    /// refusal.
    pub(super) fn resume(&mut self) -> Result<String, String> {
        let own = |it: &usize| self.steps[*it].undoes.is_none();
        let ended = (0..self.steps.len()).filter(own);
        let ended = ended.filter_map(|it| Some((self.steps[it].end?.0, it, self.answer(it)?)));
        let errors = (ended.clone()).filter(|it| matches!(it.2, StepAnswer::Error(_)));
        let last = (errors.clone().max_by_key(|it| it.0))
            .ok_or("none of its steps has failed, so it would only fail again")?;
        // Steps that have run side by side have failed together.
        let together = errors.filter(|it| it.0 > self.steps[last.1].beginning);
        let (failure, first, _) = together.min_by_key(|it| it.0).unwrap_or(last);
        let name = self.steps[first].name.clone();
        let later: Vec<_> = (0..self.steps.len())
            .filter(|it| self.steps[*it].beginning > failure)
            .collect();
        for step in later.iter().map(|it| &self.steps[*it]) {
            let is_harmless = matches!(
                step.kind,
                StepKind::Value | StepKind::Change | StepKind::Read
            ) || (step.undo == Some(UndoPlan::NotNeeded)
                && step.undoes.is_none());
            if !is_harmless && !Mutation::ResumesAfterUndo.is_planted() {
                return Err(format!(
                    "the step {:?} has followed the failure of {name:?}, and may have undone something",
                    step.name
                ));
            }
        }
        let reopened = ended.filter(|(end, _, answer)| {
            *end >= failure && matches!(answer, StepAnswer::Error(_) | StepAnswer::Abandoned)
        });
        let reopened: Vec<_> = reopened.map(|it| it.1).collect();
        for index in reopened {
            self.note(index, StepNote::Resumed);
        }
        for index in later {
            self.note(index, StepNote::Left);
        }
        Ok(name)
    }

    /// Skips the compensation of the step with this name, or the one that this step belongs to.
    /// Returns the name of the step that then stays, and of a step of either that is under way.
    pub(super) fn skip_undo(
        &mut self,
        name: &str,
        is_over: bool,
        has_stalled: bool,
    ) -> Result<(String, Option<String>), String> {
        let named = *(self.by_name.get(name)).ok_or_else(|| format!("it has no step {name:?}"))?;
        let index = self.steps[named].undoes.unwrap_or(named);
        let (step, of_undo) = (&self.steps[index], |it: &&KnownStep| {
            it.undoes == Some(index)
        });
        let has_open_undo = self.steps.iter().filter(of_undo).any(|it| it.end.is_none());
        // A function that still runs may await an open step, and one that is not known to be its
        // own may belong to a compensation.
        let is_due = match step.end {
            Some(_) => step.has_undo() && (is_over || has_stalled),
            None => step.undo.is_some() && (is_over || step.is_left),
        };
        if step.is_undo_skipped || !(has_open_undo || is_due) {
            return Err(format!("it does not wait to undo the step {:?}", step.name));
        }
        let under_way = (self.steps.iter().filter(of_undo).chain([step]))
            .find(|it| it.is_under_way())
            .map(|it| it.name.clone());
        self.note(index, StepNote::UndoSkipped);
        Ok((self.steps[index].name.clone(), under_way))
    }
}
