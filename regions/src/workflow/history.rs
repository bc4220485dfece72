//! The history of a workflow: an [`Entry`] for each event.
//!
//! Saved values of these types must stay readable for ever, so the types may change only by the
//! rules for users' saved types. Times are milliseconds since 1970, by the clock of the regions.

use quorate::host::{AnyValue, SavedArguments};
use quorate::message;

/// The largest encoded size of an input, an output, a signal or a saved value.
pub(super) const VALUE_BYTES_MAX: usize = 64 << 10;

/// One event with its time.
#[message]
#[derive(Clone, Debug)]
pub struct Entry {
    pub(super) at: u64,
    pub(super) event: HistoryEvent,
}

#[message]
#[derive(Clone, Debug)]
pub enum HistoryEvent {
    Started {
        input: AnyValue,
        parent: Option<Box<Parent>>,
    },
    Began {
        step: String,
        kind: StepKind,
        undo: Option<SavedUndo>,
        /// `None` for a step that began before its cluster had format 7.
        facts: Option<Box<StepFacts>>,
    },
    Ended {
        step: String,
        answer: StepAnswer,
        /// The index of an earlier entry, if this sleep or wait counts as ended before it (Y3).
        before: Option<u64>,
    },
    Signalled {
        signal: String,
        value: AnyValue,
    },
    CancelRequested,
    Stalled {
        why: String,
    },
    Done {
        output: AnyValue,
    },
    Failed {
        error: AnyValue,
    },
    Cancelled,
    /// An operator has cancelled the workflow after its commit.
    CancelForced,
    /// The function has committed, and so discarded the compensations of these steps. Steps count
    /// from 0, in the order of their beginnings.
    Committed {
        discarded: Vec<u64>,
    },
    /// Something other than its beginning or its end has happened to a step.
    Noted {
        step: String,
        note: StepNote,
    },
}

#[message]
#[derive(Clone, Debug)]
pub enum StepNote {
    /// The step has succeeded, and so a cancellation that waited for it is refused.
    RefusesCancel,
    /// The workflow has asked to end this effect or child early.
    Recalled,
    /// The effect has ended early, and has not happened.
    Withdrawn,
    /// An operator has voided the step's answer.
    Resumed,
    /// A step that was withdrawn or resumed is under way again.
    Repeated,
    /// An operator has accepted these arguments as well as the saved ones.
    Accepted(SavedArguments),
    /// The step is repeated with other arguments, and has this compensation now.
    NewUndo(SavedUndo),
    /// The function need not reach the step any more.
    Left,
    /// An operator has skipped the step's compensation.
    UndoSkipped,
    /// The child has failed or is cancelled, and steps of it stay.
    HalfDone,
    /// An operator lets the function see that this child is cancelled.
    OutcomeAccepted,
}

/// Identifies a step by the start time of its workflow and by the step's name. The start time
/// distinguishes the workflow from earlier workflows with the same id.
pub(super) type StepId = (u64, String);

/// The step of another workflow that awaits the outcome of this one.
#[message]
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Parent {
    /// The name of its kind with its place, but without the cluster, which a restore may change.
    pub(super) name: String,
    pub(super) id: String,
    pub(super) step: StepId,
}

#[message]
#[derive(Clone, Debug)]
pub struct StepFacts {
    pub(super) arguments: Option<SavedArguments>,
    pub(super) undo: UndoPlan,
    /// The step whose compensation this step belongs to.
    pub(super) undoes: Option<String>,
}

/// The compensation that a step has.
#[message]
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum UndoPlan {
    #[default]
    Missing,
    NotNeeded,
    /// One call or effect, by `undo`.
    Single,
    /// A closure, by `undo_with`.
    Closure,
}

/// The compensation that `undo` gave a step at its beginning: its target and its arguments (Y8).
#[message]
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct SavedUndo {
    pub(super) target: String,
    pub(super) shape: u64,
    pub(super) bytes: Vec<u8>,
}

/// The work of a step. A `target` is a method with its actor, or the kind of an effect.
#[message]
#[derive(Clone, Debug)]
pub enum StepKind {
    /// `must_succeed` marks a compensation, which is repeated after an error (Y8).
    Call {
        target: String,
        must_succeed: bool,
    },
    Effect {
        target: String,
        must_succeed: bool,
    },
    Send {
        target: String,
    },
    Wait {
        signal: String,
        until: u64,
    },
    Sleep {
        until: u64,
    },
    Value,
    Change,
    Child {
        target: String,
    },
    Read,
}

#[message]
#[derive(Clone, Debug)]
pub enum StepAnswer {
    /// The end of a send or a sleep, the timeout of a wait, or the cancellation of a child.
    Nothing,
    Value(AnyValue),
    /// The `Err` of a call, of an effect or of a child.
    Error(AnyValue),
    /// The index of a signal in the history.
    Signal(u64),
    /// The function has dropped a step that has changed nothing, and is not under way.
    Abandoned,
    /// The reply of a call whose turn has changed nothing.
    Unchanged(AnyValue),
}

impl StepKind {
    /// Returns the deadline of a sleep or a wait.
    pub(super) fn until(&self) -> Option<u64> {
        match self {
            Self::Wait { until, .. } | Self::Sleep { until } => Some(*until),
            _ => None,
        }
    }

    /// Returns the word for this kind of step, and the step's target or signal. A replay checks
    /// that both are the same as in the history (Y2).
    pub(super) fn words(&self) -> (&'static str, &str) {
        match self {
            Self::Call { target, .. } => ("call", target),
            Self::Effect { target, .. } => ("effect", target),
            Self::Send { target } => ("send", target),
            Self::Wait { signal, .. } => ("wait", signal),
            Self::Sleep { .. } => ("sleep", ""),
            Self::Value => ("value", ""),
            Self::Change => ("change", ""),
            Self::Child { target } => ("child", target),
            Self::Read => ("read", ""),
        }
    }

    /// Returns whether the step may change something outside of the workflow.
    pub(super) fn acts(&self) -> bool {
        matches!(self, Self::Send { .. }) || self.awaits_work()
    }

    /// Returns whether the step's answer tells what it has changed outside of the workflow.
    pub(super) fn awaits_work(&self) -> bool {
        matches!(
            self,
            Self::Call { .. } | Self::Effect { .. } | Self::Child { .. }
        )
    }

    /// Returns whether the workflow simply forgets such a step if the function drops it.
    pub(super) fn may_be_forgotten(&self) -> bool {
        matches!(self, Self::Wait { .. } | Self::Sleep { .. } | Self::Read)
    }

    /// Returns whether this is a compensation that is repeated after an error.
    pub(super) fn must_succeed(&self) -> bool {
        match self {
            Self::Call { must_succeed, .. } | Self::Effect { must_succeed, .. } => *must_succeed,
            _ => false,
        }
    }
}

impl HistoryEvent {
    /// Returns the size in bytes of the user's values in this event.
    pub(super) fn size(&self) -> usize {
        match self {
            Self::Started { input: value, .. }
            | Self::Signalled { value, .. }
            | Self::Done { output: value }
            | Self::Failed { error: value }
            | Self::Ended {
                answer:
                    StepAnswer::Value(value) | StepAnswer::Error(value) | StepAnswer::Unchanged(value),
                ..
            } => value.size(),
            Self::Began { undo, facts, .. } => {
                let arguments = facts.as_ref().and_then(|it| it.arguments.as_ref());
                undo.as_ref().map_or(0, |it| it.bytes.len())
                    + arguments.map_or(0, SavedArguments::size)
            }
            Self::Noted {
                note: StepNote::Accepted(arguments),
                ..
            } => arguments.size(),
            Self::Noted {
                note: StepNote::NewUndo(undo),
                ..
            } => undo.bytes.len(),
            _ => 0,
        }
    }
}

/// Returns the input and the parent of a workflow. Signals may precede its start.
pub(super) fn start_of(history: &[Entry]) -> Option<(&AnyValue, Option<&Parent>)> {
    history.iter().find_map(|it| match &it.event {
        HistoryEvent::Started { input, parent } => Some((input, parent.as_deref())),
        _ => None,
    })
}

/// Encodes a value of the user. The error is a phrase such as "cannot be encoded", to which the
/// caller adds the subject.
pub(super) fn encode<T: message::Storable>(value: &T) -> Result<AnyValue, String> {
    bounded(AnyValue::of(value).map_err(|error| format!("cannot be encoded: {error}"))?)
}

/// Refuses a value that is too large. The error is a phrase such as "has more than 64 KiB", to
/// which the caller adds the subject.
pub(super) fn bounded(value: AnyValue) -> Result<AnyValue, String> {
    if value.size() > VALUE_BYTES_MAX {
        return Err("has more than 64 KiB".to_owned());
    }
    Ok(value)
}
