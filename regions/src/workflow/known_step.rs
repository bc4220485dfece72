//! [`KnownStep`]: all that the history and the present run of a workflow say about one step. Pure
//! code.

use std::collections::BTreeSet;
use std::task::Waker;

use quorate::ActorRef;
use quorate::durable::GaveUp;

use super::WorkflowActor;
use super::history::{SavedUndo, StepAnswer, StepKind, StepNote, UndoPlan};
use super::work::StepWork;

/// The place of a step's end in the order in which steps become ready (Y3): the index of an entry,
/// and a rank among the ends that count as lying before that entry.
pub(super) type EndPlace = (usize, usize);

#[allow(clippy::struct_excessive_bools, reason = "the facts are independent")]
pub(super) struct KnownStep {
    pub(super) name: String,
    pub(super) kind: StepKind,
    pub(super) began_at: u64,
    /// The index in the history of the step's `Began` event.
    pub(super) beginning: usize,
    /// The index of its `Ended` event, and the place of that end.
    pub(super) end: Option<(usize, EndPlace)>,
    /// `None` if the history does not tell.
    pub(super) undo: Option<UndoPlan>,
    /// The index of the step whose compensation this step belongs to.
    pub(super) undoes: Option<usize>,
    /// The indexes in the history of the other arguments that an operator has accepted.
    pub(super) accepted: Vec<usize>,
    /// The index in the history of the entry with its latest [`SavedUndo`].
    pub(super) undo_entry: usize,
    /// Whether the function need not reach the step.
    pub(super) is_left: bool,
    pub(super) is_undo_skipped: bool,
    /// Whether a saved commit has discarded the step's compensation.
    pub(super) is_undo_discarded: bool,
    /// Whether the step is a child that has not succeeded, although steps of it stay.
    pub(super) is_half_done: bool,
    pub(super) is_outcome_accepted: bool,
    /// Whether the workflow has asked to end the step early.
    pub(super) is_recalled: bool,
    /// Whether the step was withdrawn or resumed, and has not been repeated since.
    pub(super) is_reopened: bool,

    pub(super) is_reached: bool,
    /// Whether this run has reached the step before it has begun any new one.
    pub(super) is_reached_early: bool,
    pub(super) is_dropped: bool,
    /// Set while the step is awaited.
    pub(super) waker: Option<Waker>,
    /// `Some` for an open step whose work is not in the outbox: one that was refused or reopened,
    /// or a read. It contains `Nothing` until this run reaches the step, and then the work.
    pub(super) unsent: Option<StepWork>,
    /// The compensation that fits `unsent`, if its arguments may differ from the saved ones.
    pub(super) new_undo: Option<SavedUndo>,
    pub(super) child: Option<ActorRef<WorkflowActor>>,
    /// The indexes in the history of the signals that a wait takes, unless it takes any.
    pub(super) choice: Option<Vec<usize>>,
}

impl KnownStep {
    pub(super) fn new(name: &str, kind: &StepKind, (beginning, began_at): (usize, u64)) -> Self {
        Self {
            name: name.to_owned(),
            kind: kind.clone(),
            began_at,
            beginning,
            end: None,
            undo: None,
            undoes: None,
            accepted: Vec::new(),
            undo_entry: beginning,
            is_left: false,
            is_undo_skipped: false,
            is_undo_discarded: false,
            is_half_done: false,
            is_outcome_accepted: false,
            is_recalled: false,
            is_reopened: false,
            is_reached: false,
            is_reached_early: false,
            is_dropped: false,
            waker: None,
            unsent: matches!(kind, StepKind::Read).then_some(StepWork::Nothing),
            new_undo: None,
            child: None,
            choice: None,
        }
    }

    /// Returns whether the step's work is in the outbox, or beyond it, and has no answer yet.
    pub(super) fn is_under_way(&self) -> bool {
        self.end.is_none() && self.unsent.is_none() && self.kind.awaits_work()
    }

    /// Returns whether the step has surely or possibly changed something with this answer.
    pub(super) fn may_have_changed(answer: &StepAnswer) -> bool {
        match answer {
            StepAnswer::Value(_) => true,
            StepAnswer::Error(error) => {
                GaveUp::of_any(error).is_some_and(|it| it.may_have_happened())
            }
            _ => false,
        }
    }

    pub(super) fn has_undo(&self) -> bool {
        matches!(self.undo, Some(UndoPlan::Single | UndoPlan::Closure)) && !self.has_lost_undo()
    }

    pub(super) fn has_lost_undo(&self) -> bool {
        self.is_undo_skipped || self.is_undo_discarded
    }

    /// Returns whether the changes of this step stay if the workflow is undone, although they
    /// should not.
    pub(super) fn stays(&self) -> bool {
        let is_undone = self.has_undo() && !self.is_half_done;
        self.undoes.is_none()
            && self.kind.awaits_work()
            && self.undo.is_some_and(|it| it != UndoPlan::NotNeeded)
            && !is_undone
    }

    /// Returns whether the step's compensation would run after this answer (Y8).
    pub(super) fn needs_undo(&self, answer: Option<&StepAnswer>) -> bool {
        self.has_undo()
            && match answer {
                None => self.unsent.is_none(),
                Some(StepAnswer::Nothing) => !self.kind.awaits_work(),
                Some(StepAnswer::Unchanged(_)) => self.undo == Some(UndoPlan::Closure),
                Some(answer) => Self::may_have_changed(answer),
            }
    }
}

/// Applies the note in the entry `at` to its step.
pub(super) fn take_note(steps: &mut [KnownStep], index: usize, (at, note): (usize, &StepNote)) {
    let step = &mut steps[index];
    match note {
        StepNote::RefusesCancel => {}
        StepNote::Recalled => step.is_recalled = true,
        StepNote::Withdrawn | StepNote::Resumed => {
            (step.end, step.unsent) = (None, Some(StepWork::Nothing));
            (step.is_reopened, step.is_recalled) = (true, false);
            (step.is_half_done, step.is_outcome_accepted) = (false, false);
        }
        StepNote::Repeated => (step.unsent, step.is_reopened) = (None, false),
        StepNote::Accepted(_) => step.accepted.push(at),
        StepNote::NewUndo(_) => step.undo_entry = at,
        StepNote::Left => step.is_left = true,
        StepNote::HalfDone => step.is_half_done = true,
        StepNote::OutcomeAccepted => step.is_outcome_accepted = true,
        StepNote::UndoSkipped => {
            step.is_undo_skipped = true;
            // A step of a compensation may have a compensation of its own.
            let mut skipped = BTreeSet::from([index]);
            for (later, step) in (0..).zip(steps) {
                if step.undoes.is_some_and(|it| skipped.contains(&it)) {
                    (step.is_left, step.is_undo_skipped) = (true, true);
                    skipped.insert(later);
                }
            }
        }
    }
}
