//! [`Failure`]: the error of a request, which also says whether the request's method may have run.

use std::cell::Cell;

use super::{CallError, Refusal};
use crate::header::current;
use crate::header::exit::ExitReason;
use crate::id::ActorId;

tokio::task_local! {
    /// The caller within [`with_refusal`], and whether its call has found an actor that ended.
    static WAS_REFUSED: (Option<ActorId>, Cell<bool>);
}

/// The error of a call, and whether its method may have run. The error alone does not always tell.
#[derive(Debug)]
pub struct FailedCall {
    /// The error.
    pub error: CallError,
    /// False only if it is certain that the method has not run.
    pub may_have_been_handled: bool,
}

impl FailedCall {
    /// Awaits one call.
    ///
    /// # Errors
    /// Those of the call.
    pub async fn watch<T>(call: impl Future<Output = Result<T, CallError>>) -> Result<T, Self> {
        let (result, was_refused) = with_refusal(call).await;
        result.map_err(|error| Self {
            may_have_been_handled: !was_refused && error.may_have_been_handled(),
            error,
        })
    }
}

/// Why a request has no reply.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Failure {
    /// The request was certainly not handled.
    Refused(Refusal),
    /// The request may have been handled, in whole or in part. It is never sent again.
    Lost(CallError),
}

impl Failure {
    /// Returns the name of this reason in metrics.
    pub(crate) fn label(&self) -> &'static str {
        match self {
            Self::Refused(refusal) => refusal.label(),
            Self::Lost(error) => error.label(),
        }
    }

    /// Returns the error that the caller of this method gets.
    pub(crate) fn into_error(self, actor: &'static str, method: &'static str) -> CallError {
        match self {
            Self::Lost(error) => error,
            Self::Refused(refusal) => match refusal {
                Refusal::Gone => CallError::Gone,
                Refusal::Exited(reason) => {
                    // The calls of an actor that runs inline in the caller's task do not count.
                    let _ = WAS_REFUSED.try_with(|it| it.1.set(it.0 == current::id()));
                    CallError::Exited(reason)
                }
                Refusal::Expired => CallError::Timeout,
                Refusal::Full => CallError::Full,
                Refusal::NotFound => CallError::NotFound,
                Refusal::KeyTooLong => CallError::KeyTooLong,
                Refusal::Busy => CallError::Busy,
                Refusal::Denied(why) => CallError::Denied(why),
                Refusal::UnknownMessage => CallError::UnknownMessage { actor, method },
                Refusal::SchemaMismatch => CallError::SchemaMismatch { actor, method },
                Refusal::Malformed => CallError::Malformed,
                Refusal::LeaseExpired | Refusal::Superseded => CallError::LeaseExpired,
            },
        }
    }

    /// Whether the request may be sent to another location.
    pub(crate) fn may_redirect(&self) -> bool {
        match self {
            Self::Refused(Refusal::Gone | Refusal::LeaseExpired) => true,
            // After any other end the supervisor restarts the actor at the same location.
            Self::Refused(Refusal::Exited(reason)) => {
                reason.is_expected() || *reason == ExitReason::LeaseExpired
            }
            _ => false,
        }
    }

    /// Returns the newest version of a redirected ref's location that is not worth trying any more.
    /// Call this after the location with the version `tried` has refused a request that [may be
    /// redirected](Self::may_redirect).
    ///
    /// An actor that has stopped itself may be restarted at the same location, and then no new
    /// location is announced. So in that case the same version is tried once more. If the actor is
    /// not restarted, it answers `Gone`.
    pub(crate) fn outdated_version(&self, tried: u64) -> u64 {
        match self {
            Self::Refused(Refusal::Exited(ExitReason::Normal | ExitReason::ShutdownWith(_))) => {
                tried.saturating_sub(1)
            }
            _ => tried,
        }
    }
}

/// Awaits one call. Also returns whether the called actor ended before the method began. A
/// [`CallError`] does not distinguish that from an end during the method.
pub(crate) async fn with_refusal<T>(call: impl Future<Output = T>) -> (T, bool) {
    let watched = async { (call.await, WAS_REFUSED.with(|it| it.1.get())) };
    WAS_REFUSED
        .scope((current::id(), Cell::new(false)), watched)
        .await
}
