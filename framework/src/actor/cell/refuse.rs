//! Answers for messages that nobody handles.

use crate::actor::Actor;
use crate::actor::cell::envelope::Item;
use crate::actor::context::WindowTicket;
use crate::actor::request::{Failure, Refusal};
use crate::header::panics;
use crate::metrics;

/// Answers for one message that is not handled. A caller that can go elsewhere gets the message
/// back, any other caller gets an error. A cast is given to `undelivered`. A panic in all that is
/// logged, and goes no further.
pub(crate) fn refuse<A: Actor>(item: Item<A>, refusal: &Refusal) {
    if panics::caught(|| refuse_now(item, refusal)).is_err() {
        tracing::error!(target: "quorate::dead_letter", actor = A::NAME, "dropping a message, or `undelivered`, panicked");
    }
}

fn refuse_now<A: Actor>(item: Item<A>, refusal: &Refusal) {
    let Item::Message { mut envelope, ext } = item else {
        return;
    };
    let ticket = ext.as_ref().and_then(|it| it.ticket.as_ref());
    if ticket.is_some_and(WindowTicket::is_dispensable) {
        return drop(envelope);
    }
    // The first method of a pipe has run, so its caller must not send the call again.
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
        port.refuse(refusal.clone());
    } else {
        metrics::lost(A::NAME, refusal.label());
        A::undelivered(A::into_message(envelope));
    }
}
