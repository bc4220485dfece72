//! The histories of format 6. Their steps have no arguments, and say little about compensations.
//!
//! Until its cluster has format 7, a workflow saves only such events, and so follows the rules of
//! 0.1.4. The next release deletes `NOT_YET`, and each `is_upgraded` of the workflows.

use quorate::host::{RecordFormat, record_format};
use quorate::{Actor, Context};

use super::history::{StepKind, UndoPlan};

/// The reason for which a new kind of step or of command is refused.
pub(super) const NOT_YET: &str = "this needs all nodes to have Quorate 0.1.5; finish the upgrade";

/// Returns whether a workflow may save what 0.1.4 would misread.
pub(super) fn is_upgraded<A: Actor>(cx: &Context<A>) -> bool {
    record_format(cx) == RecordFormat::Typed
}

/// Returns the compensation of an old step, and the step that it undoes, as far as they are known.
pub(super) fn undo_facts<'a>(
    step: &'a str,
    kind: &StepKind,
    has_saved_undo: bool,
) -> (Option<UndoPlan>, Option<&'a str>) {
    let undoes = step.strip_prefix("undo ").filter(|_| kind.must_succeed());
    (has_saved_undo.then_some(UndoPlan::Single), undoes)
}
