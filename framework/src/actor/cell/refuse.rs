//! Refuses the messages that the actor will never handle.

use crate::actor::Actor;
use crate::actor::cell::envelope::Item;
use crate::actor::context::WindowTicket;
use crate::actor::request::{Failure, Refusal};
use crate::header::panics;
use crate::metrics;

/// Refuses one message. A caller whose ref can follow the actor to another location gets the
/// message back, and any other caller gets an error. A cast is given to `undelivered`. A panic in
/// any of these steps is logged, and goes no further.
pub(crate) fn refuse<A: Actor>(item: Item<A>, refusal: &Refusal) {
    if panics::caught(|| refuse_now(item, refusal)).is_err() {
        log_panic(A::NAME);
    }
}

#[cold]
fn log_panic(actor: &str) {
    tracing::error!(target: "quorate::dead_letter", actor, "dropping a message, or `undelivered`, panicked");
}

fn refuse_now<A: Actor>(item: Item<A>, refusal: &Refusal) {
    let Item::Message { mut envelope, ext } = item else {
        return;
    };
    let ticket = ext.as_ref().and_then(|it| it.ticket.as_ref());
    if ticket.is_some_and(WindowTicket::is_dispensable) {
        return drop(envelope);
    }
    // This message carries the output of a `Context::pipe_reply`, so the method that the caller has
    // called has already run. The call is dropped and not refused, because its caller must not send
    // it again.
    if ext.as_ref().is_some_and(|it| it.pipe.is_some()) && A::port(&mut envelope).is_call() {
        return drop(envelope);
    }
    if let Some(bounce) = ext.and_then(|ext| ext.into_inner().bounce)
        && Failure::Refused(refusal.clone()).may_redirect()
    {
        bounce.send((envelope, refusal.clone()));
        return;
    }
    let port = A::port(&mut envelope);
    if port.is_call() {
        port.fail(Failure::Refused(refusal.clone()));
    } else {
        metrics::lost(A::NAME, refusal.label());
        A::undelivered(A::into_message(envelope));
    }
}
