//! Sends the attempts of durable messages. The courier, which is the task that delivers an outbox,
//! calls this code without knowing the receiver's type.

use std::time::Duration;

use tokio::time::{Instant, timeout_at};

use super::sending::{is_transient, locate, send, unless_moved};
use crate::actor::Actor;
use crate::actor::refs::actor_ref::ActorRef;
use crate::actor::refs::raw_ref::{RawRef, To};
use crate::actor::refs::redirect::Waiter;
use crate::actor::request::{CallError, Failure, Refusal};
use crate::header::exit::ExitReason;
use crate::lease::Lease;
use crate::message::shape;
use crate::runtime::erased::BoxFuture;
use crate::storage::{
    BatchFailure, BatchFault, BatchResult, DurableAttempt, DurableReceiver, Released,
};

/// The message id of every attempt of a durable message. It cannot clash with a method's id,
/// because no method can have this name.
pub(crate) const DURABLE_ID: u64 = shape::message_id("quorate", "durable message");

/// The timeout for delivering one batch, including the search for its receiver.
const BATCH_TIMEOUT: Duration = Duration::from_secs(30);
const UNCONFIRMED: &str =
    "its receiver has not confirmed it within 30 s, and is either still busy or out of reach";
/// The pause before a batch follows its receiver to another location.
pub(super) const REDIRECT_PAUSE: Duration = Duration::from_millis(10);

impl<A: Actor> DurableReceiver for RawRef<A> {
    fn deliver<'a>(
        &'a self,
        attempts: &'a [DurableAttempt],
        lease: Option<&'a Lease>,
    ) -> BoxFuture<'a, BatchResult> {
        Box::pin(async move {
            let (deadline, mut rest) = (Instant::now() + BATCH_TIMEOUT, attempts);
            let followed = timeout_at(deadline, follow(self, lease, &mut rest, deadline)).await;
            let silent = || BatchFault::Transient.because(UNCONFIRMED);
            (
                attempts.len() - rest.len(),
                followed.unwrap_or_else(|_| Err(silent())).err(),
            )
        })
    }
}

/// Sends the attempts, and follows the receiver if it moves. Confirmed attempts are removed from
/// `rest`.
async fn follow<A: Actor>(
    to: &RawRef<A>,
    lease: Option<&Lease>,
    rest: &mut &[DurableAttempt],
    deadline: Instant,
) -> Result<(), BatchFailure> {
    let mut outdated = 0;
    loop {
        let located = locate(to, outdated, Waiter::Begun).await;
        // Check the lease only after the search. Otherwise a sender that has lost its lease
        // meanwhile could reach a new child of a cluster supervisor that has the key of the
        // original receiver. That child has no record of the message, and would handle it a second
        // time (D7).
        if lease.is_some_and(|it| !it.is_valid()) {
            return Err(BatchFault::Transient.because("the lease of its sender has expired"));
        }
        let (at, version) =
            located.map_err(|it| BatchFault::Refusal.because(explain(it, A::NAME).why))?;
        match send_all(to, &at, rest, deadline).await {
            Err(failure) if failure.may_redirect() && !matches!(to.to, To::Redirected(_)) => {
                return Err(BatchFault::Transient.because("its receiver has ended"));
            }
            Err(failure) if failure.may_redirect() => outdated = failure.outdated_version(version),
            sent => return sent.map_err(|it| explain(it, A::NAME)),
        }
        tokio::time::sleep(REDIRECT_PAUSE).await;
    }
}

async fn send_all<A: Actor>(
    to: &RawRef<A>,
    at: &RawRef<A>,
    rest: &mut &[DurableAttempt],
    deadline: Instant,
) -> Result<(), Failure> {
    let mut replies = Vec::new();
    let sent = rest.iter().try_for_each(|it| {
        send(at, (DURABLE_ID, it), deadline, true).map(|reply| replies.push(reply))
    });
    for reply in replies {
        match unless_moved(to, reply).await {
            Ok(_) | Err(Failure::Lost(CallError::AlreadyHandled)) => *rest = &rest[1..],
            Err(failure) => return Err(failure),
        }
    }
    sent
}

pub(super) fn explain(failure: Failure, actor: &'static str) -> BatchFailure {
    let fault = match &failure {
        // For a distant receiver, the attempt is sent along with the search for it. A failed search
        // then arrives as the attempt's reply.
        Failure::Refused(Refusal::Exited(ExitReason::Error(why))) => {
            return BatchFault::Refusal.because(format!("its receiver does not run: {why}"));
        }
        Failure::Lost(CallError::NodeDown) => BatchFault::NodeDown,
        other if is_transient(other, true) => BatchFault::Transient,
        _ => BatchFault::Refusal,
    };
    let error = failure.into_error(actor, "a durable message");
    let lacks_room = error == CallError::TooManyKeys;
    let why = match error {
        CallError::NotSaved(error) => error.into_reason(),
        CallError::NotFound => {
            "its receiver does not exist; drop the message, unless it is meant for the next actor of that key"
                .to_owned()
        }
        CallError::TooOld => {
            "it was too long under way, or the clocks of its sender and its receiver differ"
                .to_owned()
        }
        error => error.to_string(),
    };
    let mut failure = fault.because(why);
    failure.lacks_room = lacks_room;
    failure
}

impl DurableAttempt {
    /// Sends this attempt, which is a release, to `receiver`. A release runs no method: it lets the
    /// receiver forget which messages of one outbox it has handled.
    pub fn release_at<A: Actor>(self, receiver: &ActorRef<A>) -> BoxFuture<'_, Released> {
        self.release_at_any(ActorRef::raw(receiver))
    }

    fn release_at_any(self, receiver: &dyn DurableReceiver) -> BoxFuture<'_, Released> {
        Box::pin(async move {
            match receiver.deliver(&[self], None).await.1.map(|it| it.fault) {
                None => Released::Done,
                Some(BatchFault::Refusal) => Released::Refused,
                Some(_) => Released::Later,
            }
        })
    }
}
