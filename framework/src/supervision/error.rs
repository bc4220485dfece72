//! The errors of requests about the children of a supervisor.

use crate::actor::start::start_error::StartError;

/// An error of a request about a child. Nothing was done, except with [`Stuck`](Self::Stuck) and
/// [`SelfWait`](Self::SelfWait).
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
#[non_exhaustive]
pub enum ChildError {
    /// The supervisor has no such child (OTP: not_found).
    #[error("the supervisor has no such child")]
    NotFound,
    /// The child runs. Terminate it first.
    #[error("the child is running: terminate it first")]
    Running,
    /// The child is being restarted. Terminate it first, or wait.
    #[error("the child is being restarted: terminate it first, or wait")]
    Restarting,
    /// The child was killed, but its handler does not yield, so it still runs. The child ends only
    /// when the handler returns or yields.
    #[error("the child was killed, but still runs in a handler that does not yield")]
    Stuck,
    /// The supervisor has ended, and does not come back.
    #[error("the supervisor has ended")]
    Gone,
    /// The caller is a handler of the child, or of an actor below the child in the tree, so it
    /// would wait for its own end. The child was asked to stop, and ends after the handler has
    /// returned.
    #[error("the child stops after the calling handler has returned")]
    SelfWait,
}

/// An error of [`ActorRef::restart_child`](crate::ActorRef::restart_child).
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[non_exhaustive]
pub enum RestartError {
    /// The child was not started.
    #[error("{0}")]
    Child(ChildError),
    /// The start failed. The spec is kept, so the request can be repeated.
    #[error("{0}")]
    Start(StartError),
}
