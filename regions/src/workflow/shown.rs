//! [`HistoryEntry`]: an event of a workflow, converted to text for people to read.

use std::time::SystemTime;

use quorate::host::AnyValue;
use quorate::message;

use super::history::{Entry, HistoryEvent, StepAnswer, StepNote};
use crate::records::WallTime;

/// One event in the [history](super::WorkflowRef::history) of a workflow.
#[message]
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct HistoryEntry {
    /// The time at which the event was saved.
    pub at: SystemTime,
    /// The kind of event, such as `started`, `call`, `ended` or `stalled`.
    pub event: String,
    /// The name of the step or of the signal; empty for an event of the whole workflow.
    pub step: String,
    /// The receiver and the arguments of a step, the JSON of a value, or the reason for a stall.
    pub detail: String,
}

impl HistoryEntry {
    pub(super) fn of(entry: &Entry, history: &[Entry]) -> Self {
        let (event, step, detail) = match &entry.event {
            HistoryEvent::Started { input, .. } => ("started", "", json(input)),
            HistoryEvent::Began {
                step, kind, facts, ..
            } => {
                let (word, target) = kind.words();
                let length = kind.until().map(|it| span(it.saturating_sub(entry.at)));
                let arguments = facts
                    .as_ref()
                    .and_then(|it| it.arguments.as_ref()?.to_json());
                let detail = format!("{target} {}", length.or(arguments).unwrap_or_default());
                (word, &**step, detail.trim().to_owned())
            }
            HistoryEvent::Ended { step, answer, .. } => match answer {
                StepAnswer::Nothing => ("ended", &**step, String::new()),
                StepAnswer::Abandoned => ("abandoned", &**step, String::new()),
                answer => {
                    let value = answer.value(history).map(json);
                    ("ended", &**step, value.unwrap_or_default())
                }
            },
            HistoryEvent::Signalled { signal, value } => ("signal", &**signal, json(value)),
            HistoryEvent::CancelRequested => ("cancel", "", String::new()),
            HistoryEvent::CancelForced => ("cancel", "", "after the commit".to_owned()),
            HistoryEvent::Committed { .. } => ("commit", "", String::new()),
            HistoryEvent::Noted { step, note } => {
                let (word, detail) = note.words();
                (word, &**step, detail.unwrap_or_default())
            }
            HistoryEvent::Stalled { why } => ("stalled", "", why.clone()),
            HistoryEvent::Done { output } => ("done", "", json(output)),
            HistoryEvent::Failed { error } => ("failed", "", json(error)),
            HistoryEvent::Cancelled => ("cancelled", "", String::new()),
        };
        Self {
            at: WallTime(entry.at).into(),
            event: event.to_owned(),
            step: step.to_owned(),
            detail,
        }
    }
}

impl StepNote {
    fn words(&self) -> (&'static str, Option<String>) {
        let word = match self {
            Self::Accepted(arguments) => return ("accepted", arguments.to_json()),
            Self::RefusesCancel => "cancel refused",
            Self::Recalled => "recalled",
            Self::Withdrawn => "withdrawn",
            Self::Resumed => "resumed",
            Self::Repeated => "repeated",
            Self::NewUndo(_) => "new undo",
            Self::Left => "left",
            Self::UndoSkipped => "undo skipped",
            Self::HalfDone => "half done",
            Self::OutcomeAccepted => "accepted",
        };
        (word, None)
    }
}

impl StepAnswer {
    /// Returns the value of this answer. The value of a signal is in an earlier entry of `history`.
    pub(super) fn value<'a>(&'a self, history: &'a [Entry]) -> Option<&'a AnyValue> {
        match self {
            Self::Value(value) | Self::Error(value) | Self::Unchanged(value) => Some(value),
            Self::Signal(index) => match &history.get(*index as usize)?.event {
                HistoryEvent::Signalled { value, .. } => Some(value),
                _ => None,
            },
            Self::Nothing | Self::Abandoned => None,
        }
    }
}

pub(super) fn json(value: &AnyValue) -> String {
    let unknown = || "(cannot be shown as JSON)".to_owned();
    value.to_json().unwrap_or_else(unknown)
}

/// Formats the length of a sleep or a wait, in the largest unit that fits into it at least twice.
fn span(millis: u64) -> String {
    const YEAR: u64 = 365 * 86_400_000;
    let units = [
        (86_400_000, "d"),
        (3_600_000, "h"),
        (60_000, "min"),
        (1_000, "s"),
    ];
    let unit = units.into_iter().find(|it| millis >= 2 * it.0);
    match unit.unwrap_or((1, "ms")) {
        _ if millis > 1_000 * YEAR => "for ever".to_owned(),
        (length, unit) => format!("for {} {unit}", millis / length),
    }
}
