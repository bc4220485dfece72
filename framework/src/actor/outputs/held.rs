//! The outputs that wait in an actor's *gate*, the queue that keeps them back until the actor's
//! saves are confirmed: replies, casts, and the permissions of tasks to begin.

use std::hash::{BuildHasher, BuildHasherDefault, DefaultHasher};
use std::pin::Pin;
use std::time::Duration;

use tokio::sync::oneshot;
use tokio::time::timeout;

use super::Pipeline;
use super::gate::{CastTarget, Dropped, HeldKind};
use crate::actor::Actor;
use crate::actor::refs::raw_ref::RawRef;
use crate::actor::request::CallError;
use crate::header::exit::log_failure;
use crate::header::{HeaderRef, panics};
use crate::runtime::erased::{BoxFuture, erased};

/// A warning is logged when a task has waited this long for the turn that spawned it. The time is
/// shorter than the default timeout of a call, so the warning is there when the first caller gives
/// up.
const LATE_AFTER: Duration = Duration::from_secs(4);

/// Sends a cast at its first poll, or as soon as there is room.
pub(super) type Sending = Pin<Box<dyn Future<Output = ()> + Send>>;

/// Called with `Ok` when an output is released, or with the reason why it is dropped. It never
/// waits.
pub(crate) type Release = Box<dyn FnOnce(Result<(), CallError>) + Send>;

/// An output that waits for saves.
pub(super) enum GatedOutput {
    Answer(Release),
    /// A cast, or a task's permission to send, which waits behind earlier casts to the same actor.
    Cast(CastTarget, Sending),
}

/// The right of a task to begin, which it gets when the turn that has made it is saved.
pub(crate) struct Permission(Option<BoxFuture<'static, Result<(), CallError>>>);

impl CastTarget {
    pub(super) fn of<A: Actor>(to: &RawRef<A>) -> Self {
        Self(BuildHasherDefault::<DefaultHasher>::new().hash_one(to))
    }
}

/// Drops outputs that must not be sent, and gives the error to their callers.
pub(super) fn fail((outputs, error): Dropped<GatedOutput>) {
    for output in outputs {
        // The drop of a user's value may panic, and the other callers still need their errors.
        drop(panics::caught(|| match output {
            GatedOutput::Answer(answer) => answer(Err(error.clone())),
            GatedOutput::Cast(_, sending) => drop(sending),
        }));
    }
}

impl Permission {
    pub(crate) const GRANTED: Self = Self(None);

    /// Waits for the permission. After an error, the task must do nothing.
    pub(crate) async fn wait(self) -> Result<(), CallError> {
        match self.0 {
            Some(held) => held.await,
            None => Ok(()),
        }
    }

    pub(super) fn held(pipeline: &Pipeline, kind: HeldKind) -> Self {
        let (grant, granted) = oneshot::channel();
        let output = GatedOutput::Answer(Box::new(|result| drop(grant.send(result))));
        pipeline.withhold(output, kind);
        Self(Some(erased(async {
            granted.await.unwrap_or(Err(CallError::NoReply))
        })))
    }

    /// Returns a permission that is logged if it is late.
    pub(super) fn of_task(pipeline: &Pipeline, header: &HeaderRef) -> Self {
        let (header, method) = (header.clone(), header.handling());
        let mut granted = Box::pin(Self::held(pipeline, HeldKind::Outcome).wait());
        Self(Some(erased(async move {
            if let Ok(result) = timeout(LATE_AFTER, &mut granted).await {
                return result;
            }
            log_failure!(&header, WARN, "a task has not begun, because it waits for the end and the write of the turn that spawned it; if that method waits for the task, it hangs for ever, and must await the work itself", method, waited = ?LATE_AFTER);
            granted.await
        })))
    }

    /// Returns a permission that comes only after the turn's earlier casts to `to` have left.
    pub(super) fn behind_casts(pipeline: &Pipeline, to: CastTarget) -> Self {
        let (ahead, passed) = oneshot::channel::<()>();
        let output = GatedOutput::Cast(to, Box::pin(async { drop(ahead) }));
        pipeline.withhold(output, HeldKind::Outcome);
        let permission = Self::held(pipeline, HeldKind::Outcome);
        Self(Some(erased(async {
            let _ = passed.await;
            permission.wait().await
        })))
    }
}
