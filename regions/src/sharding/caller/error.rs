//! The reasons why a request for records fails.

use quorate::CallError;

const OLD_RELEASE: &str =
    "the node that holds the shard has an older release of Quorate; finish the upgrade first";

/// The reason why a turn must not change another key.
pub(super) const UNSAVED_TURN: &str = "this turn may still be undone, while the request could not";
/// The ways out for a request that deletes a state.
pub(super) const DELETE_LATER: &str =
    "make it in a reminder, in a method with `&self`, or after `cx.save(&self.field).await`";

/// Reasons why a saved state or a list of keys was not read. Nothing has changed.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[non_exhaustive]
pub enum ReadError {
    /// The state has another type than the one asked for, and no `from` in its attribute reads it.
    #[error(
        "the saved state has another type than this program's; to read an older type, add `from = \
         OldState` to the attribute of the state"
    )]
    UnknownType,
    /// The state has the right type and cannot be decoded, for this reason.
    #[error("the saved state is damaged: {0}")]
    Damaged(String),
    /// The node that holds the shard has a release of Quorate without this request.
    #[error("{OLD_RELEASE}")]
    OldRelease,
    /// The store failed or may not be used, for this reason.
    #[error("{0}")]
    Store(String),
    /// No holder of the shard answered within 30 s.
    #[error("no holder of the shard has answered; try again: {0}")]
    Unreachable(CallError),
    /// The credential of this client does not allow the request, for this reason.
    #[error("{0}")]
    Denied(String),
}

/// Reasons why [`KeyedActors::forget`](crate::keyed::KeyedActors::forget) failed.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[non_exhaustive]
pub enum ForgetError {
    /// The caller is the key's own actor, which cannot wait for its end. Nothing has changed. Use
    /// [`Context::forget`](quorate::Context::forget) there.
    #[error("an actor cannot wait for its own end; use `cx.forget()` to delete its state")]
    OwnKey,
    /// The caller is a method with `&mut self` of an autosaved actor, and an undo of its turn could
    /// not bring the key back. Nothing has changed.
    #[error("the key was not deleted: {UNSAVED_TURN}; {DELETE_LATER}")]
    UnsavedTurn,
    /// The node that holds the shard has a release of Quorate without this request. Nothing has
    /// changed.
    #[error("the key was not deleted: {OLD_RELEASE}")]
    OldRelease,
    /// The store failed or may not be used, for this reason. The record stays, but the actor may
    /// have ended.
    #[error("the key was not deleted: {0}")]
    Store(String),
    /// It is unknown whether the key was deleted. Try again.
    #[error("nobody knows whether the key was deleted; forget it again: {0}")]
    InDoubt(CallError),
    /// The credential of this client does not allow the request, for this reason. Nothing has
    /// changed.
    #[error("the key was not deleted: {0}")]
    Denied(String),
}
