//! [`Summary`]: the state that a workflow saves beside its history, and its rows in two indexes.
//!
//! Saved summaries must stay readable for ever, so the type may change only by the rules for users'
//! saved types. Times are milliseconds since 1970, by the clock of the regions.

use quorate::host::SavedTrace;
use quorate::message;

use crate::sharding::Index;
use crate::workflow_orders::Ending;

/// The index with a row for each workflow that has not ended. The row's key is 1 if the workflow
/// has stalled, and otherwise 0.
pub(crate) static OPEN: Index<u8, ()> = Index::new("open");
/// The index with a row for each workflow that has ended: its [`Ending`], and the time of its end.
pub(crate) static ENDED: Index<(u8, u64), ()> = Index::new("ended");

/// The saved state of a workflow, which operators read without starting its actor.
#[message]
#[derive(Default)]
#[allow(clippy::struct_excessive_bools, reason = "the facts are independent")]
pub struct Summary {
    pub(crate) stage: Stage,
    pub(crate) started_at: u64,
    /// The number of entries in the history.
    pub(super) entries: u64,
    /// The names of the first steps that the workflow waits for.
    pub(crate) open_steps: Vec<String>,
    /// The reason why the workflow has stalled, and the time.
    pub(crate) stall: Option<(String, u64)>,
    /// Whether a request to cancel is granted.
    pub(crate) is_cancelled: bool,
    /// Whether the function has committed or succeeded, so that a cancellation is refused.
    pub(crate) is_committed: bool,
    pub(super) refused: Vec<RefusedStep>,
    /// The name of the only reminder.
    pub(super) reminder: String,
    pub(super) trace: Option<SavedTrace>,
    /// The time of the end, or 0 if that is not known.
    #[ignorable]
    pub(crate) ended_at: u64,
    /// The beginning of the JSON of the function's error, after a failure.
    #[ignorable]
    pub(crate) failure: String,
    /// The number of entries at the end of the history that only stalled replays have seen.
    #[ignorable]
    pub(super) unreplayed: u64,
    /// Whether the function has returned or was dropped, so that only compensations are left.
    #[ignorable]
    pub(super) is_over: bool,
    /// Whether the function has called `refuse_cancel`.
    #[ignorable]
    pub(super) refuses_cancel: bool,
    /// Whether a request to cancel waits for the answer of a step (Y9).
    #[ignorable]
    pub(crate) awaits_cancel: bool,
    /// Whether the parent has asked to cancel, and would then undo steps of its own.
    #[ignorable]
    pub(super) parent_undoes: bool,
    /// The step of a child that is under way, and no longer exists.
    #[ignorable]
    pub(super) lost_child: Option<String>,
    /// Whether an operator has taken note of a failure after the commit.
    #[ignorable]
    pub(super) is_dismissed: bool,
    /// Whether the history is deleted, so that this summary only keeps the id from a new start.
    #[ignorable]
    pub(super) is_deleted: bool,
}

/// An open step that has changed nothing so far, and must be made again.
#[message]
pub struct RefusedStep {
    pub(super) step: String,
    pub(super) why: String,
    /// Whether it is under way again.
    pub(super) is_repeated: bool,
}

/// How far a workflow has come.
#[message]
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
#[non_exhaustive]
pub enum Stage {
    /// A call or an effect is under way.
    #[default]
    Running,
    /// The workflow waits only for times and signals.
    Waiting,
    /// The workflow cannot go on until its cause is mended. It tries again each minute.
    Stalled,
    /// The function has returned `Ok`.
    Done,
    /// The function has returned `Err`, and all compensations have ended.
    Failed,
    /// The workflow was cancelled, and all compensations have ended.
    Cancelled,
}

/// The present state of a workflow, as [`WorkflowRef::status`](super::WorkflowRef::status) returns
/// it.
#[message]
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct WorkflowStatus {
    /// How far the workflow has come.
    pub stage: Stage,
    /// The names of up to eight steps that the workflow waits for.
    pub open_steps: Vec<String>,
    /// The reason why the workflow has stalled, if it has.
    #[message(private)]
    pub problem: Option<String>,
}

impl Stage {
    /// Returns the word for operators and metrics.
    pub(crate) fn word(self) -> &'static str {
        match self {
            Self::Running => "running",
            Self::Waiting => "waiting",
            Self::Stalled => "stalled",
            Self::Done => "done",
            Self::Failed => "failed",
            Self::Cancelled => "cancelled",
        }
    }

    /// Returns whether the workflow has an outcome.
    pub fn has_ended(self) -> bool {
        matches!(self, Self::Done | Self::Failed | Self::Cancelled)
    }
}

impl Summary {
    /// Returns whether the workflow has started, and its history is not deleted.
    pub(super) fn exists(&self) -> bool {
        self.started_at > 0 && !self.is_deleted
    }

    pub(super) fn is_open(&self) -> bool {
        self.exists() && !self.stage.has_ended()
    }

    pub(crate) fn ending(&self) -> Option<Ending> {
        Some(match self.stage {
            _ if !self.exists() => return None,
            Stage::Done => Ending::Done,
            Stage::Failed if self.is_committed && !self.is_dismissed => Ending::FailedAfterCommit,
            Stage::Failed => Ending::Failed,
            Stage::Cancelled => Ending::Cancelled,
            Stage::Running | Stage::Waiting | Stage::Stalled => return None,
        })
    }

    /// Returns the row in the index [`OPEN`].
    pub(crate) fn open_row(&self) -> Option<(u8, ())> {
        self.is_open()
            .then_some(((self.stage == Stage::Stalled).into(), ()))
    }

    /// Returns the row in the index [`ENDED`].
    pub(crate) fn ended_row(&self) -> Option<((u8, u64), ())> {
        let time = self.ended_at.max(self.started_at);
        Some(((self.ending()? as u8, time), ()))
    }
}
