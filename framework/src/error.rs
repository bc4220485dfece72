//! [`Error`], into which any error of this crate converts.

use std::sync::Arc;

use crate::actor::context::TooManyTasks;
use crate::actor::request::{CallError, CastError, HandlerError};
use crate::actor::start::start_error::StartError;
use crate::actor::stream::StreamError;
use crate::durable::events::InvalidPosition;
use crate::durable::{NotFound, ReadError};
use crate::runtime::private_text::{TextKind, format_error};
use crate::storage::SaveError;
use crate::subscription::SubscriptionError;
use crate::supervision::UncleanExit;
use crate::supervision::pool::PoolError;
use crate::upgrade::quotes_panic;

/// Any error of this crate, for programs that only pass it on with `?`.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[non_exhaustive]
pub enum Error {
    /// An actor was not started.
    #[error("{0}")]
    Start(#[from] StartError),
    /// A call has failed, and so has no reply.
    #[error("{0}")]
    Call(#[from] CallError),
    /// No worker of a pool was available.
    #[error("{0}")]
    Pool(#[from] PoolError),
    /// A cast was not sent. The text is that of its [`CastError`].
    #[error("{0}")]
    Cast(Arc<str>),
    /// A listener, a session or a lookup failed. The text is that of the error in
    /// [`remote`](crate::remote).
    #[error("{0}")]
    Remote(Arc<str>),
    /// The system was shut down, but the handlers of these actors do not yield and still run.
    #[error(
        "the system was shut down, but some handlers do not yield and still run:{}",
        listed(.0)
    )]
    Stuck(Vec<UncleanExit>),
    /// A handler asked to wait for the shutdown of its own system, and so would have waited for
    /// itself. The shutdown has begun, and ends after the handler has returned.
    #[error(
        "the shutdown has begun, but a handler cannot wait for the end of its own system: return \
         from the handler, and wait for the shutdown in `main`"
    )]
    SelfWait,
    /// An entry of a table was not read.
    #[error("{0}")]
    Read(#[from] ReadError),
    /// A stream was cut off.
    #[error("{0}")]
    Stream(#[from] StreamError),
    /// A subscription has ended.
    #[error("{0}")]
    Subscription(#[from] SubscriptionError),
    /// A task, a pipe or an attachment was not started.
    #[error("{}", TooManyTasks)]
    TooManyTasks,
}

fn listed(actors: &[UncleanExit]) -> String {
    let named: Vec<_> = actors.iter().map(|it| format!(" {it};")).collect();
    named.concat()
}

impl From<TooManyTasks> for Error {
    fn from(_: TooManyTasks) -> Self {
        Self::TooManyTasks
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

impl<E: std::error::Error + 'static> From<E> for HandlerError {
    fn from(error: E) -> Self {
        let any: &dyn std::any::Any = &error;
        let (text, kind) = format_error(&error);
        let status = match (any.downcast_ref(), any.downcast_ref()) {
            _ if kind == TextKind::Panic || quotes_panic(&text) => 500,
            (
                Some(
                    CallError::UnsavedTurn { .. }
                    | CallError::AnyMember
                    | CallError::SelfCall
                    | CallError::NoStore
                    | CallError::ReplyTooLong { .. },
                ),
                _,
            ) => 500,
            (Some(CallError::KeyTooLong), _) => 400,
            (Some(CallError::NotFound), _) => 404,
            (Some(CallError::AlreadyHandled | CallError::TooOld), _) => 409,
            (Some(CallError::TooLong { .. } | CallError::NotSaved(SaveError::TooLarge(_))), _)
            | (_, Some(SaveError::TooLarge(_))) => 413,
            (Some(CallError::NotSaved(error)), _) | (_, Some(error)) if error.is_final() => 500,
            (Some(CallError::KeyReused), _) => 422,
            (Some(CallError::TooManyKeys), _) => 429,
            _ if matches!(any.downcast_ref(), Some(ReadError::Unreadable(_))) => 500,
            _ if any.is::<InvalidPosition>() => 400,
            _ if any.is::<NotFound>() => 404,
            _ => match any.downcast_ref() {
                Some(SubscriptionError::Refused(_)) => 403,
                Some(SubscriptionError::Failed(CallError::NotFound)) => 404,
                Some(SubscriptionError::Pruned { .. } | SubscriptionError::Replaced) => 410,
                _ => 503,
            },
        };
        match kind {
            TextKind::Plain if is_refusal(any) => Self::new(status, text),
            // An error of the program may have wrapped `Busy`, and added a text of its own.
            TextKind::Busy => Self::busy(status, &CallError::Busy.to_string()),
            _ => Self::private(status, &text),
        }
    }
}

/// Returns whether an error has one of our types whose texts are written for clients. The text of
/// any other error may have a secret, such as the password in a URL.
fn is_refusal(error: &dyn std::any::Any) -> bool {
    error.is::<CallError>()
        || error.is::<SaveError>()
        || error.is::<ReadError>()
        || error.is::<StreamError>()
        || error.is::<SubscriptionError>()
        || error.is::<InvalidPosition>()
        || error.is::<NotFound>()
}
