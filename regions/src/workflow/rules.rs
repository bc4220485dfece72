//! All that a run of a workflow's function is told beside its history.

use super::history::{SavedUndo, UndoPlan};
use super::summary::RefusedStep;

/// The facts that a run needs beside the history.
#[derive(Clone, Copy, Default)]
#[allow(clippy::struct_excessive_bools, reason = "the facts are independent")]
pub(super) struct ReplayRules<'a> {
    pub(super) now: u64,
    pub(super) refused: &'a [RefusedStep],
    /// The number of entries at the end of the history that no saved run has seen.
    pub(super) unreplayed: usize,
    /// Whether the history may get the events of format 7.
    pub(super) is_upgraded: bool,
    /// Whether to try the refused steps again.
    pub(super) repeats: bool,
    pub(super) accepts: Accepts,
    /// Whether a request to cancel waits for the answer of a step.
    pub(super) awaits_cancel: bool,
    /// Whether a cancellation would also undo steps of the workflow's parent.
    pub(super) parent_undoes: bool,
}

/// The differences from the history that an operator accepts.
#[derive(Clone, Copy, Default, PartialEq, Eq)]
pub(super) enum Accepts {
    #[default]
    Nothing,
    /// Other arguments, and missing steps that have not acted outside.
    Arguments,
    /// Also any other missing step, although the function may do its work again.
    MissingSteps,
}

/// All that the function says about a step beside its work.
#[derive(Default)]
pub(super) struct StepOptions {
    pub(super) undo: UndoPlan,
    pub(super) saved_undo: Option<SavedUndo>,
    /// The paths of the arguments that may differ from the saved ones.
    pub(super) may_change: Vec<String>,
}

impl ReplayRules<'_> {
    /// Returns the rules for a run that only checks the run before it.
    pub(super) fn for_second_run(self) -> Self {
        Self {
            unreplayed: 0,
            accepts: Accepts::Nothing,
            ..self
        }
    }
}
