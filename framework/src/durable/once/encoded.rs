//! [`EncodedCall`]: a call whose arguments are already encoded as an *archive* (bytes in the format
//! of rkyv), for example because they were converted from JSON.
//!
//! [`AnyRef`] is compiled for each actor type that has a name. To keep that code small, the trait
//! only locates the actor, and the code that sends the call is not generic.

use std::sync::Arc;
use std::time::Duration;

use tokio::sync::oneshot;
use tokio::time::{Instant, sleep, timeout_at};

use super::call::{FirstSend, pass_throttle, repeat};
use super::durable::REDIRECT_PAUSE;
use super::sending::{call_endpoint, locate, not_sent, unpack};
use super::{Attempt, SuppliedAttempt};
use crate::actor::Actor;
use crate::actor::refs::actor_ref::ActorRef;
use crate::actor::refs::raw_ref::{RawRef, To};
use crate::actor::refs::redirect::Waiter;
use crate::actor::request::node_link::{
    Endpoint, MessageHead, ReceivedReply, RemoteActor, SentCall, archived,
};
use crate::actor::request::{CallError, FailedCall, Failure, LONGEST, Refusal};
use crate::actor::system::System;
use crate::admission::has_short_wait;
use crate::lease::fencing::FencingToken;
use crate::message::schema::OwnMethod;
use crate::message::{Body, FrameBuf};
use crate::runtime::erased::BoxFuture;
use crate::storage::{IDEMPOTENCY_KEY_BYTES_MAX, SuppliedArguments, digest};
use crate::{metrics, trace};

/// A call with encoded arguments, from a caller that is not an actor. Its result is the archive of
/// the reply.
#[derive(Debug)]
pub struct EncodedCall {
    /// A method of the actor.
    pub method: OwnMethod,
    /// The archive of the arguments, with its refs in their saved form.
    pub arguments: Body,
    /// The arguments that may differ in a repetition.
    pub supplied: SuppliedArguments,
    /// The time for the whole call.
    pub timeout: Duration,
}

/// A ref to an actor of any type.
pub(crate) trait AnyRef: Send + Sync {
    /// Returns the present location of the actor, and its version.
    fn locate(
        &self,
        outdated: u64,
        waiter: Waiter,
    ) -> BoxFuture<'_, Result<(AnyLocation, u64), Failure>>;
}

/// One instance of an actor of any type.
pub(crate) enum AnyLocation {
    Local(Arc<dyn Endpoint>),
    Remote(Arc<RemoteActor>),
}

impl<A: Actor> AnyRef for RawRef<A> {
    fn locate(
        &self,
        outdated: u64,
        waiter: Waiter,
    ) -> BoxFuture<'_, Result<(AnyLocation, u64), Failure>> {
        Box::pin(async move {
            let (at, version) = locate(self, outdated, waiter).await?;
            match at.to {
                To::Local(cell) => Ok((AnyLocation::Local(cell), version)),
                To::Remote(remote) => Ok((AnyLocation::Remote(remote), version)),
                To::Redirected(_) => Err(GONE),
            }
        })
    }
}

const GONE: Failure = Failure::Refused(Refusal::Gone);

impl EncodedCall {
    /// Makes the call as [`Request::once`](crate::Request::once) does. The actor compares the bytes
    /// of `arguments` with those of the first call. They are not encoded again, so the order of a
    /// `HashMap` in them cannot change.
    ///
    /// # Errors
    /// Those of `once`.
    pub async fn once<A: Actor>(&self, to: &ActorRef<A>, key: &str) -> Result<Body, CallError> {
        let calling = async {
            let first = pass_throttle(ActorRef::raw(to), self.timeout).await?;
            self.repeat(to, first, self.attempt(key)?).await
        };
        calling
            .await
            .inspect_err(|error| metrics::call_failed(A::NAME, self.method.name, error.label()))
    }

    /// Returns the reply that the actor keeps for this call and key. The method never runs.
    ///
    /// # Errors
    /// Those of `once`.
    pub async fn kept_reply<A: Actor>(
        &self,
        to: &ActorRef<A>,
        key: &str,
    ) -> Result<Option<Body>, CallError> {
        let attempt = self.attempt(key)?.only_for_kept_reply();
        match self.repeat(to, FirstSend::default(), attempt).await {
            Err(CallError::TooOld) => Ok(None),
            reply => reply.map(Some),
        }
    }

    async fn repeat<A: Actor>(
        &self,
        to: &ActorRef<A>,
        first: FirstSend,
        attempt: SuppliedAttempt,
    ) -> Result<Body, CallError> {
        let timeout = self.timeout.min(LONGEST);
        let reply = repeat(ActorRef::raw(to), first, self.method.name, attempt, timeout).await;
        reply.map(|(reply, ..)| reply)
    }

    fn attempt(&self, key: &str) -> Result<SuppliedAttempt, CallError> {
        if key.len() > IDEMPOTENCY_KEY_BYTES_MAX {
            return Err(CallError::KeyTooLong);
        }
        let arguments = self.arguments.as_bytes();
        let attempt = Attempt {
            key: key.to_owned(),
            age: Duration::ZERO,
            digest: digest(self.method.name, arguments),
            id: self.method.id,
            shape: self.method.shape,
            arguments: arguments.to_vec(),
        };
        let supplied = self.supplied.clone();
        Ok(SuppliedAttempt { attempt, supplied })
    }

    /// Calls the actor behind an untyped ref. `actor` is the wire name of its type, for errors. The
    /// call follows the actor until it is delivered. It is never repeated after that, even if it
    /// has an idempotency key.
    pub(crate) async fn to_any(
        &self,
        system: &System,
        (to, actor): (Option<Box<dyn AnyRef>>, &'static str),
        key: Option<&str>,
    ) -> Result<Body, FailedCall> {
        let deadline = Instant::now() + self.timeout.min(LONGEST);
        let calling = async {
            let to = to.ok_or(GONE)?;
            let Some(key) = key else {
                let message = (self.method.id, self.method.shape, &self.arguments);
                return follow(system, &*to, message, deadline).await;
            };
            let attempt = self.attempt(key).map_err(Failure::Lost)?;
            let (id, attempt) = attempt.request();
            let body = archived(|buf| attempt.encode(buf)).map(Body::from_buf);
            let body = body.map_err(|error| Failure::Lost(CallError::not_encoded(&error)))?;
            unpack(Some(
                follow(system, &*to, (id, attempt.shape(), &body), deadline).await,
            ))
        };
        let failed = |failure: Failure| {
            let is_refused = matches!(failure, Failure::Refused(_));
            let error = failure.into_error(actor, self.method.name);
            FailedCall {
                may_have_been_handled: !is_refused && error.may_have_been_handled(),
                error,
            }
        };
        calling.await.map(|(reply, ..)| reply).map_err(failed)
    }
}

/// Sends a message to the actor's present location. Tries the next location whenever the message is
/// refused in a way that allows a redirect.
async fn follow(
    system: &System,
    to: &dyn AnyRef,
    (id, shape, body): (u64, u64, &Body),
    deadline: Instant,
) -> Result<ReceivedReply, Failure> {
    let mut outdated = 0;
    loop {
        let located = timeout_at(deadline, to.locate(outdated, Waiter::of_call(deadline))).await;
        let (at, version) = located.map_err(|_| Failure::Refused(Refusal::Expired))??;
        let head = MessageHead {
            target: 0,
            id,
            shape,
            token: FencingToken::NONE,
            deadline: Some(deadline.saturating_duration_since(Instant::now())),
            has_short_wait: has_short_wait(),
            trace: trace::current(),
        };
        let sending = async {
            match at {
                AnyLocation::Local(endpoint) => call_endpoint(system, endpoint, &head, body).await,
                AnyLocation::Remote(remote) => call_remote(&remote, head, body).await,
            }
        };
        match timeout_at(deadline, sending).await {
            Ok(Err(failure)) if failure.may_redirect() => {
                outdated = failure.outdated_version(version);
            }
            Ok(answer) => return answer,
            Err(_) => return Err(Failure::Lost(CallError::Timeout)),
        }
        sleep(REDIRECT_PAUSE).await;
    }
}

async fn call_remote(
    to: &RemoteActor,
    mut head: MessageHead,
    body: &Body,
) -> Result<ReceivedReply, Failure> {
    head.target = to.target;
    let (sender, reply) = oneshot::channel();
    let mut write = |buf: &mut FrameBuf<'_>| buf.append_archive(body);
    let id = to.link.send(head, &mut write, Some(sender));
    let id = id.map_err(|error| not_sent(error, true))?;
    let _sent = id.map(|id| SentCall(&*to.link, id));
    match reply.await {
        Ok(Err(_)) if to.link.has_failed_to_connect() => Err(GONE),
        answer => answer.unwrap_or(Err(Failure::Lost(CallError::NodeDown))),
    }
}
