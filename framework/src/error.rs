//! [`StartError`], the error of starting an actor, and [`Error`], which holds any error of this
//! crate.

use std::fmt;
use std::sync::Arc;

use crate::actor::request::{CallError, CastError};
use crate::header::exit::ExitReason;
use crate::id::ActorId;
use crate::supervision::pool::PoolError;
use crate::supervision::{SpecProblem, UncleanExit};

/// Why an actor or a supervisor was not started. Nothing of it runs, and its spec was dropped.
///
/// An actor whose own lease has expired is [`Failed`](Self::Failed) with
/// [`ExitReason::LeaseExpired`].
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum StartError {
    /// The start returned an error, panicked, or was interrupted by a request to stop.
    Failed(ExitReason),
    /// A child of the supervisor did not start. The children before it were stopped in reverse
    /// order.
    Child {
        /// The child's id.
        child: Arc<str>,
        /// The reason.
        reason: ExitReason,
    },
    /// `#[init]` returned `None` or [`Start::Ignore`](crate::Start::Ignore): the actor is not
    /// wanted (OTP: ignore).
    Ignored,
    /// Another actor of the system has this name.
    NameTaken(&'static str),
    /// Two children of one supervisor have this id.
    DuplicateChild(Arc<str>),
    /// The supervisor has a child with this id, which runs or is being restarted (OTP:
    /// already_started).
    AlreadyStarted(ActorId),
    /// The supervisor has a child with this id, which does not run (OTP: already_present). Start it
    /// again, or delete it.
    AlreadyPresent,
    /// The dynamic supervisor has reached its limit (OTP: max_children).
    MaxChildren,
    /// The spec contradicts itself, or does not fit its supervisor.
    Spec {
        /// The id of the child, or that of the supervisor itself.
        child: Arc<str>,
        /// The contradiction.
        problem: SpecProblem,
    },
    /// The supervisor has ended and is not restarted.
    SupervisorGone,
    /// The system was shut down.
    SystemDown,
    /// The lease of the calling actor has expired, so it may not start actors.
    LeaseExpired,
}

impl fmt::Display for StartError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Failed(reason) => write!(f, "the actor did not start: it {reason}"),
            Self::Child { child, reason } => write!(
                f,
                "the supervisor did not start: its child `{child}` {reason}"
            ),
            Self::Ignored => f.write_str(
                "the actor did not start: its `#[init]` returned `None` or `Start::Ignore`",
            ),
            Self::NameTaken(name) => write!(
                f,
                "the name `{name}` belongs to another actor of the system: stop that actor first, \
                 or choose another name"
            ),
            Self::DuplicateChild(id) => write!(
                f,
                "two children of the supervisor have the id `{id}`: rename one of them"
            ),
            Self::AlreadyStarted(actor) => write!(
                f,
                "the supervisor already runs a child with this id: actor {actor}"
            ),
            Self::AlreadyPresent => f.write_str(
                "the supervisor has a child with this id, which does not run: start it again with \
                 `restart_child`, or delete it with `delete_child`",
            ),
            Self::MaxChildren => f.write_str(
                "the supervisor has reached its limit of children: raise `max_children`, or wait \
                 until a child ends",
            ),
            Self::Spec { child, problem } => {
                write!(f, "the spec of `{child}` is invalid: {problem}")
            }
            Self::SupervisorGone => f.write_str("the supervisor has ended and is not restarted"),
            Self::SystemDown => f.write_str("the system was shut down and starts no more actors"),
            Self::LeaseExpired => {
                f.write_str("the actor did not start: the lease of the calling actor has expired")
            }
        }
    }
}

impl std::error::Error for StartError {}

/// Any error of this crate, for programs that only pass it on with `?`.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum Error {
    /// An actor was not started.
    Start(StartError),
    /// A call has no reply.
    Call(CallError),
    /// No worker of a pool was available.
    Pool(PoolError),
    /// A cast was not sent. The text is that of its [`CastError`].
    Cast(Arc<str>),
    /// A listener, a session or a lookup failed. The text is that of the error in
    /// [`remote`](crate::remote).
    Remote(Arc<str>),
    /// The system was shut down, but the handlers of these actors do not yield and still run.
    Stuck(Vec<UncleanExit>),
    /// A handler would wait for the shutdown of its own system, and so for itself. The shutdown has
    /// begun, and ends after the handler has returned.
    SelfWait,
}

impl fmt::Display for Error {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Start(error) => error.fmt(f),
            Self::Call(error) => error.fmt(f),
            Self::Pool(error) => error.fmt(f),
            Self::Cast(text) | Self::Remote(text) => f.write_str(text),
            Self::SelfWait => f.write_str(
                "the shutdown has begun, but a handler cannot wait for the end of its own system: \
                 return from the handler, and wait for the shutdown in `main`",
            ),
            Self::Stuck(actors) => {
                f.write_str(
                    "the system was shut down, but some handlers do not yield and still run:",
                )?;
                actors.iter().try_for_each(|actor| write!(f, " {actor};"))
            }
        }
    }
}

impl std::error::Error for Error {
    fn source(&self) -> Option<&(dyn std::error::Error + 'static)> {
        match self {
            Self::Start(error) => Some(error),
            Self::Call(error) => Some(error),
            Self::Pool(error) => Some(error),
            Self::Cast(_) | Self::Remote(_) | Self::Stuck(_) | Self::SelfWait => None,
        }
    }
}

impl From<StartError> for Error {
    fn from(error: StartError) -> Self {
        Self::Start(error)
    }
}

impl From<CallError> for Error {
    fn from(error: CallError) -> Self {
        Self::Call(error)
    }
}

impl From<PoolError> for Error {
    fn from(error: PoolError) -> Self {
        Self::Pool(error)
    }
}

impl<T> From<CastError<T>> for Error {
    fn from(error: CastError<T>) -> Self {
        Self::Cast(error.to_string().into())
    }
}

macro_rules! from_remote {
    ($($error:ident),*) => {
        $(impl From<crate::remote::$error> for Error {
            fn from(error: crate::remote::$error) -> Self {
                Self::Remote(error.to_string().into())
            }
        })*
    };
}

from_remote!(BindError, ServeError, ConnectError, LookupError);
