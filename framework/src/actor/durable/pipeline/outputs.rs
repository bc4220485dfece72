//! The outputs that wait in an actor's *gate*, the queue that keeps them back until the actor's
//! saves are confirmed: replies, casts, and the permissions of tasks to begin.

use std::hash::{BuildHasher, BuildHasherDefault, DefaultHasher};
use std::pin::Pin;
use std::time::Duration;

use tokio::sync::oneshot;
use tokio::time::timeout;

use super::gate::{Dropped, HeldKind};
use super::running;
use crate::actor::Actor;
use crate::actor::refs::raw_ref::RawRef;
use crate::actor::request::CallError;
use crate::header::exit::log_failure;
use crate::header::{HeaderRef, panics};
use crate::runtime::erased::erased;

/// A warning is logged when a task has waited this long for the turn that spawned it. The time is
/// shorter than the default timeout of a call, so the warning is there when the first caller gives
/// up.
const LATE_AFTER: Duration = Duration::from_secs(4);

/// Sends a cast at its first poll, or as soon as there is room.
pub(crate) type Sending = Pin<Box<dyn Future<Output = ()> + Send>>;

/// An output that waits for saves.
pub(crate) enum GatedOutput {
    /// Called with `Ok` when the output is released, or with the reason why it is dropped. It never
    /// waits.
    Answer(Box<dyn FnOnce(Result<(), CallError>) + Send>),
    /// A cast, or a task's permission to send, which waits behind earlier casts to the same actor.
    Cast(CastTarget, Sending),
}

/// The hash of a receiver's ref, equal for equal refs. A collision only makes the casts to two
/// actors wait in one queue.
#[derive(Clone, Copy, PartialEq, Eq, Hash)]
pub(crate) struct CastTarget(u64);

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

/// Returns a future that a new task must await before it begins. If a pipelined method spawns the
/// task, the future waits until the method's saves are confirmed; otherwise it is ready at once.
/// After an error the task must do nothing.
pub(crate) fn permission(
    header: &HeaderRef,
) -> impl Future<Output = Result<(), CallError>> + Send + use<> {
    let held = running().map(|_| {
        let (header, method) = (header.clone(), header.handling());
        let mut granted = Box::pin(permission_as(HeldKind::Outcome));
        erased(async move {
            if let Ok(result) = timeout(LATE_AFTER, &mut granted).await {
                return result;
            }
            log_failure!(&header, WARN, "a task has not begun, because it waits for the end and the write of the turn that spawned it; if that method waits for the task, it hangs for ever, and must await the work itself", method, waited = ?LATE_AFTER);
            granted.await
        })
    });
    async move {
        match held {
            Some(held) => held.await,
            None => Ok(()),
        }
    }
}

/// As [`permission`], for a task that only sends one message.
pub(crate) fn permission_for_message()
-> impl Future<Output = Result<(), CallError>> + Send + 'static {
    permission_as(HeldKind::Message)
}

fn permission_as(kind: HeldKind) -> impl Future<Output = Result<(), CallError>> + Send + 'static {
    let held = running().map(|pipeline| {
        let (grant, granted) = oneshot::channel();
        pipeline.withhold(
            GatedOutput::Answer(Box::new(|result| drop(grant.send(result)))),
            kind,
        );
        granted
    });
    async move {
        match held {
            Some(granted) => granted.await.unwrap_or(Err(CallError::NoReply)),
            None => Ok(()),
        }
    }
}

/// Holds `sending` behind the earlier casts to `to`, if the caller is a pipelined method.
pub(crate) fn hold_as_cast<A: Actor>(to: &RawRef<A>, sending: Sending) {
    if let Some(pipeline) = running() {
        pipeline.withhold(
            GatedOutput::Cast(CastTarget::of(to), sending),
            HeldKind::Message,
        );
    }
}

/// As [`permission`], for a task that sends to `to`, and must not overtake earlier casts.
pub(crate) fn permission_to_send<A: Actor>(
    to: &RawRef<A>,
) -> impl Future<Output = Result<(), CallError>> + Send + use<A> {
    let turn = running().map(|_| {
        let (ahead, passed) = oneshot::channel::<()>();
        hold_as_cast(to, Box::pin(async { drop(ahead) }));
        passed
    });
    let permission = permission_for_message();
    async move {
        if let Some(passed) = turn {
            let _ = passed.await;
        }
        permission.await
    }
}
