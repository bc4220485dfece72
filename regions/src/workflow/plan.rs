//! [`WritePlan`]: all that must be saved after a run of a workflow's function, apart from the new
//! entries of the history. Pure code.

use std::mem::take;

use quorate::ActorRef;
use quorate::host::EncodedMessage;

use super::WorkflowActor;
use super::history::{HistoryEvent, StepKind, StepNote};
use super::known_step::KnownStep;
use super::replay::Replay;
use super::rules::ReplayRules;
use super::summary::Stage;
use super::work::StepWork;
use crate::mutations::Mutation;

/// The most open steps that a summary names.
const OPEN_STEPS_MAX: usize = 8;
/// The time after which a read begins again, in case its node was lost.
const READ_AGAIN_MS: u64 = 10_000;

/// A recall saves the entry of its effect again. These limit one write, and the rest follow in the
/// next one.
const RECALLED_BYTES_MAX: usize = 128 << 10;
const RECALL_BYTES: usize = 512;

/// How far the function has come in a run.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum FunctionState {
    Running,
    Succeeded,
    /// It has failed or is cancelled.
    Undoing,
}

pub(super) struct WritePlan {
    /// The work that begins, with the names of its steps.
    pub(super) work: Vec<(String, StepWork)>,
    /// The steps that are to end early: an effect, or a child with the request that cancels it.
    pub(super) recalled: Vec<(String, Option<EncodedMessage>)>,
    pub(super) stage: Stage,
    /// Whether the function has returned or was dropped.
    pub(super) is_over: bool,
    pub(super) is_committed: bool,
    pub(super) refuses_cancel: bool,
    pub(super) open_steps: Vec<String>,
    /// The refused steps that the workflow still waits for.
    pub(super) still_refused: Vec<String>,
    /// The time at which the actor must wake: when the first sleep or wait ends, or now if further
    /// compensations are left to run.
    pub(super) due: Option<u64>,
    /// The oldest call without a reply, and the time of its beginning.
    pub(super) oldest_call: Option<(String, u64)>,
    /// The children that are under way, with their steps and the times of their beginnings.
    pub(super) children: Vec<(String, u64, ActorRef<WorkflowActor>)>,
    /// The name of each signal that a workflow has not taken by its end.
    pub(super) left_signals: Vec<String>,
}

impl WritePlan {
    /// Checks that a run fits the history, and plans its write. `end` is the last event if the
    /// workflow has ended.
    pub(super) fn of(
        replay: &mut Replay,
        (end, function): (Option<HistoryEvent>, FunctionState),
        rules: ReplayRules<'_>,
    ) -> Result<Self, String> {
        if !Mutation::MissesLostSteps.is_planted() {
            replay.check_reached()?;
        }
        if function == FunctionState::Undoing {
            replay.check_left_undone()?;
        }
        let is_lost =
            |it: &&KnownStep| it.is_undo_skipped && it.end.is_none() && it.waker.is_some();
        if let Some(KnownStep { name, .. }) = replay.steps.iter().find(is_lost) {
            return Err(format!(
                "its function awaits the step {name:?}, which was skipped"
            ));
        }
        let mut work = take(&mut replay.work);
        work.extend(repeated_work(replay, rules));
        let recalled = recall(replay, rules);
        let is_open = |it: &&KnownStep| {
            let is_awaited = it.waker.is_some() || (it.is_reached && it.kind.awaits_work());
            it.end.is_none() && end.is_none() && is_awaited && !it.is_undo_skipped
        };
        let open = replay.steps.iter().filter(is_open);
        let mut calls = (open.clone()).filter(|it| matches!(it.kind, StepKind::Call { .. }));
        let due = open.clone().filter_map(|it| match it.kind {
            StepKind::Read => Some(replay.now + READ_AGAIN_MS),
            _ => it.kind.until().filter(|it| *it < u64::MAX),
        });
        let left = replay.signals.iter().filter(|_| end.is_some());
        let named = |(index, work): (usize, _)| (replay.steps[index].name.clone(), work);
        let plan = Self {
            work: work.into_iter().map(named).collect(),
            recalled,
            stage: match end {
                Some(HistoryEvent::Done { .. }) => Stage::Done,
                Some(HistoryEvent::Failed { .. }) => Stage::Failed,
                Some(_) => Stage::Cancelled,
                None if replay.is_paused => Stage::Running,
                None if open.clone().all(|it| it.kind.until().is_some()) => Stage::Waiting,
                None => Stage::Running,
            },
            is_over: function != FunctionState::Running,
            is_committed: replay.is_committed,
            refuses_cancel: replay.refuses_cancel,
            open_steps: (open.clone().take(OPEN_STEPS_MAX).map(|it| it.name.clone())).collect(),
            still_refused: (open.clone().map(|it| &it.name))
                .filter(|name| rules.refused.iter().any(|it| it.step == **name))
                .cloned()
                .collect(),
            due: due.chain(replay.is_paused.then_some(replay.now)).min(),
            oldest_call: calls.next().map(|it| (it.name.clone(), it.began_at)),
            children: (open.clone().filter(|it| it.is_under_way()))
                .filter_map(|it| Some((it.name.clone(), it.began_at, it.child.clone()?)))
                .collect(),
            left_signals: (left.flat_map(|(name, all)| all.iter().map(|_| name.clone()))).collect(),
        };
        if let Some(end) = end {
            replay.add(end);
        }
        Ok(plan)
    }
}

/// Returns the work of the open steps that are not under way, and are to begin again now.
fn repeated_work(replay: &mut Replay, rules: ReplayRules<'_>) -> Vec<(usize, StepWork)> {
    let mut repeated = Vec::new();
    for index in 0..replay.steps.len() {
        let step = &mut replay.steps[index];
        let is_refused = rules
            .refused
            .iter()
            .any(|it| it.step == step.name && !it.is_repeated);
        let is_due = match step.kind {
            _ if !step.is_reached || (is_refused && !rules.repeats) => false,
            StepKind::Read => step.waker.is_some(),
            // A withdrawn effect would keep the cancellation waiting again.
            _ => !(step.is_reopened && rules.awaits_cancel),
        };
        if let Some(work) = step.unsent.take_if(|_| is_due) {
            repeated.push((index, work));
            let (name, undo) = (step.name.clone(), step.new_undo.take());
            if step.is_reopened {
                replay.note(index, StepNote::Repeated);
            }
            if let Some(undo) =
                undo.filter(|it| rules.is_upgraded && replay.saved_undo(&name) != Some(it))
            {
                replay.note(index, StepNote::NewUndo(undo));
            }
        }
    }
    repeated
}

/// Notes and returns the effects and children that are no longer wanted (Y7), or for which a
/// cancellation waits (Y9).
fn recall(replay: &mut Replay, rules: ReplayRules<'_>) -> Vec<(String, Option<EncodedMessage>)> {
    if !rules.is_upgraded || Mutation::RecallsNothing.is_planted() {
        return Vec::new();
    }
    let awaited = rules.awaits_cancel.then(|| replay.irreversible_steps());
    let (awaited, mut recalled, mut bytes) = (awaited.unwrap_or_default(), Vec::new(), 0);
    // Unlike an effect, a child cannot begin again after a refusal, so its recall comes last.
    let mut awaited_steps = awaited.iter().map(|it| &replay.steps[*it]);
    let awaits_others = awaited_steps.any(|it| it.is_under_way() && it.child.is_none());
    for index in 0..replay.steps.len() {
        let step = &replay.steps[index];
        let is_awaited = awaited.contains(&index) && !(step.child.is_some() && awaits_others);
        let is_unwanted = step.is_dropped || step.is_undo_skipped || is_awaited;
        let can_end = matches!(step.kind, StepKind::Effect { .. }) || step.child.is_some();
        if is_unwanted && can_end && step.is_under_way() && !step.is_recalled {
            if bytes >= RECALLED_BYTES_MAX {
                replay.is_paused = true;
                break;
            }
            bytes += replay.history[step.beginning].event.size() + RECALL_BYTES;
            let undoes = is_awaited || (replay.cancel.is_some() && step.has_undo());
            let undoes = undoes && !Mutation::CancelsHalfDoneChild.is_planted();
            let cancel =
                (step.child.as_ref()).map(|it| EncodedMessage::of(it.cancel_child(undoes)));
            recalled.push((step.name.clone(), cancel));
            replay.note(index, StepNote::Recalled);
        }
    }
    recalled
}
