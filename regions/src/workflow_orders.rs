//! The facts about workflows that the command names too, although it runs none.

use quorate::message;

/// An order by which an operator mends a workflow (Y14).
#[message]
#[derive(Clone)]
pub enum Mending {
    /// Cancel the workflow, whatever its function and its steps say.
    ForceCancel,
    /// Accept that the function differs from the history, with `force` also by missing steps that
    /// have acted.
    AcceptChanges { force: bool },
    /// Run the failed step again, and with `force` also in a child or after a dismissal.
    Resume { force: bool },
    /// Skip the compensation of the step with this name, and with `force` also one that is under
    /// way.
    Skip { step: String, force: bool },
    /// Stop reporting a failure after the commit.
    Dismiss,
}

/// The way in which a workflow has ended. The numbers are stored.
#[message]
#[derive(Clone, Copy, PartialEq, Eq)]
pub enum Ending {
    Done = 0,
    Failed = 1,
    Cancelled = 2,
    /// It has failed after its commit, and no operator has dismissed that.
    FailedAfterCommit = 3,
}
