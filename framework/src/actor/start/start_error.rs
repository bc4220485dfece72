//! [`StartError`], the error of starting an actor, and [`SpecProblem`], a contradiction in a spec.

use std::fmt;
use std::sync::Arc;

use crate::header::exit::ExitReason;
use crate::id::ActorId;

/// Why an actor or a supervisor was not started. Nothing of it runs, and its spec was dropped.
///
/// An actor whose own lease has expired is [`Failed`](Self::Failed) with
/// [`ExitReason::LeaseExpired`].
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[non_exhaustive]
pub enum StartError {
    /// The start returned an error, panicked, or was interrupted by a request to stop.
    #[error("the actor did not start: it {0}")]
    Failed(ExitReason),
    /// A child of the supervisor did not start. The children before it were stopped in reverse
    /// order.
    #[error("the supervisor did not start: its child `{child}` {reason}")]
    Child {
        /// The child's id.
        child: Arc<str>,
        /// The reason.
        reason: ExitReason,
    },
    /// `#[init]` returned `None` or [`Start::Ignore`](crate::lifecycle::Start::Ignore): the actor
    /// is not wanted (OTP: ignore).
    #[error("the actor did not start: its `#[init]` returned `None` or `Start::Ignore`")]
    Ignored,
    /// Another actor of the system has this name.
    #[error(
        "the name `{0}` belongs to another actor of the system: stop that actor first, or choose \
         another name"
    )]
    NameTaken(&'static str),
    /// Two children of one supervisor have this id.
    #[error("two children of the supervisor have the id `{0}`: rename one of them")]
    DuplicateChild(Arc<str>),
    /// The supervisor has a child with this id, which runs or is being restarted (OTP:
    /// already_started).
    #[error("the supervisor already runs a child with this id: actor {0}")]
    AlreadyStarted(ActorId),
    /// The supervisor has a child with this id, which does not run (OTP: already_present). Start it
    /// again, or delete it.
    #[error(
        "the supervisor has a child with this id, which does not run: start it again with \
         `restart_child`, or delete it with `delete_child`"
    )]
    AlreadyPresent,
    /// The dynamic supervisor has reached its limit (OTP: max_children).
    #[error(
        "the supervisor has reached its limit of children: raise `max_children`, or wait until a \
         child ends"
    )]
    MaxChildren,
    /// The spec contradicts itself, or does not fit its supervisor.
    #[error("the spec of `{child}` is invalid: {problem}")]
    Spec {
        /// The id of the child, or that of the supervisor itself.
        child: Arc<str>,
        /// The contradiction.
        problem: SpecProblem,
    },
    /// The supervisor has ended and is not restarted.
    #[error("the supervisor has ended and is not restarted")]
    SupervisorGone,
    /// The system was shut down.
    #[error("the system was shut down and starts no more actors")]
    SystemDown,
    /// The lease of the calling actor has expired, so it may not start actors.
    #[error("the actor did not start: the lease of the calling actor has expired")]
    LeaseExpired,
    /// An actor with a lease has called [`spawn_child`](crate::Context::spawn_child). Its child
    /// could act beside the next holder of that lease.
    #[error(
        "an actor with a lease cannot own children, which could act beside its next instance: use \
         a task, a keyed actor or a cluster supervisor"
    )]
    OwnerHasLease,
    /// The child of [`spawn_child`](crate::Context::spawn_child) would have more than 256 owners
    /// above it.
    #[error(
        "the child would have more than 256 owners above it: let one actor own the whole chain"
    )]
    TooManyOwners,
}

impl StartError {
    /// Returns the error for a turn that wants to start an actor after an earlier write of its own
    /// actor has failed (G4).
    #[cold]
    pub(crate) fn not_saved(error: impl fmt::Display) -> Self {
        Self::Failed(ExitReason::error(format_args!(
            "the method that starts it has failed: {error}"
        )))
    }
}

/// An error in the spec of a supervisor or of its child.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum SpecProblem {
    /// A significant child is permanent, so it never ends for good.
    SignificantPermanent,
    /// A child is significant, but its supervisor has no automatic shutdown.
    SignificantWithoutAutoShutdown,
    /// A child of a dynamic supervisor is significant.
    SignificantDynamic,
    /// The period of the restart intensity is zero.
    ZeroPeriod,
    /// A partition supervisor has no partitions.
    NoPartitions,
    /// A pool has no workers.
    NoWorkers,
}

impl fmt::Display for SpecProblem {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Self::SignificantPermanent => {
                "a significant child must be transient or temporary: a permanent one never ends for good"
            }
            Self::SignificantWithoutAutoShutdown => {
                "a significant child needs a supervisor with `auto_shutdown = any_significant` or `all_significant`"
            }
            Self::SignificantDynamic => "a child of a dynamic supervisor cannot be significant",
            Self::ZeroPeriod => "the period of the restart intensity must be more than zero",
            Self::NoPartitions => "a partition supervisor must have at least one partition",
            Self::NoWorkers => "a pool must have at least one worker",
        })
    }
}
