//! Takes one attempt to its actor, in this process or on another node, and brings the answer back.

use std::sync::Arc;

use tokio::sync::oneshot;
use tokio::time::Instant;

use crate::actor::Actor;
use crate::actor::refs::raw_ref::{RawRef, To};
use crate::actor::refs::redirect::Waiter;
use crate::actor::request::node_link::{
    Answer, Encode, Endpoint, MessageHead, ReceivedReply, ReplySender, RequestId, SendError,
    SentCall, archived,
};
use crate::actor::request::reply::RemotePort;
use crate::actor::request::{CallError, Failure, Refusal};
use crate::actor::system::System;
use crate::admission::has_short_wait;
use crate::header::current;
use crate::header::exit::ExitReason;
use crate::id::NodeId;
use crate::lease::fencing::FencingToken;
use crate::message::{Body, EncodeError, FrameBuf, Message, decode_reply, encode};
use crate::runtime::lock::Mutex;
use crate::storage::{AttemptAnswer, SaveError};
use crate::trace;

/// The content of a request that is an attempt.
pub(super) trait AnyAttempt: Sync {
    fn shape(&self) -> u64;

    fn encode(&self, buf: &mut FrameBuf<'_>) -> Result<(), EncodeError>;
}

impl<M: Message + Sync> AnyAttempt for M {
    fn shape(&self) -> u64 {
        M::SHAPE
    }

    fn encode(&self, buf: &mut FrameBuf<'_>) -> Result<(), EncodeError> {
        encode(self, buf)
    }
}

/// Waits for the reply to an attempt, but gives up if the actor has moved. The idempotency key
/// makes it safe to repeat the attempt at the new instance.
pub(super) async fn unless_moved<A: Actor>(
    to: &RawRef<A>,
    sending: impl Future<Output = Result<ReceivedReply, Failure>>,
) -> Result<ReceivedReply, Failure> {
    match &to.to {
        To::Redirected(target) => tokio::select! {
            biased;
            sent = sending => sent,
            () = target.moved_on() => Err(Failure::Lost(CallError::NodeDown)),
        },
        _ => sending.await,
    }
}

/// Returns whether a further attempt may succeed. `follows` says that the ref is redirected.
pub(super) fn is_transient(failure: &Failure, follows: bool) -> bool {
    match failure {
        Failure::Refused(Refusal::Full | Refusal::Busy | Refusal::Exited(_))
        | Failure::Lost(CallError::Overloaded | CallError::NotSaved(SaveError::InDoubt)) => true,
        Failure::Refused(Refusal::Gone | Refusal::LeaseExpired)
        | Failure::Lost(CallError::NodeDown | CallError::LeaseExpired) => {
            follows && current::may_act()
        }
        // A method that has panicked or failed would do so again, until its supervisor gives up.
        Failure::Lost(CallError::Exited(reason)) => matches!(
            reason,
            ExitReason::Shutdown | ExitReason::Killed | ExitReason::LeaseExpired
        ),
        _ => false,
    }
}

/// Returns the present location of a ref, and its version.
pub(super) async fn locate<A: Actor>(
    to: &RawRef<A>,
    outdated: u64,
    waiter: Waiter,
) -> Result<(RawRef<A>, u64), Failure> {
    let To::Redirected(target) = &to.to else {
        return Ok((to.clone(), 0));
    };
    let located = Arc::clone(target).next_for_call(outdated, waiter).await;
    located.into_found().map_err(Failure::Refused)
}

/// Sends an attempt at once, so that attempts keep their order. Returns a future for its reply.
pub(super) fn send<A: Actor>(
    to: &RawRef<A>,
    (id, attempt): (u64, &dyn AnyAttempt),
    deadline: Instant,
    follows: bool,
) -> Result<impl Future<Output = Result<ReceivedReply, Failure>>, Failure> {
    let gone = Failure::Refused(Refusal::Gone);
    let not_encoded = |error| Failure::Lost(CallError::not_encoded(&error));
    let token = current::token_for_output();
    let mut head = MessageHead {
        target: 0,
        id,
        shape: attempt.shape(),
        token: token.map_err(|_| Failure::Refused(Refusal::LeaseExpired))?,
        deadline: Some(deadline.saturating_duration_since(Instant::now())),
        has_short_wait: has_short_wait(),
        trace: trace::current(),
    };
    let (sender, reply) = oneshot::channel();
    let pin = to
        .pinned_for_caller()
        .map_or(to.incarnation, |it| it.incarnation);
    let sent = match &to.to {
        To::Local(cell) if current::is(cell.header.id) => {
            return Err(Failure::Lost(CallError::SelfCall));
        }
        To::Local(cell) if cell.header.accepts(pin) => {
            let body = Body::from_buf(archived(|buf| attempt.encode(buf)).map_err(not_encoded)?);
            let caller = LocalCaller(cell.system().clone(), Mutex::new(Some(sender)));
            let port = RemotePort::new(Arc::new(caller), RequestId(0));
            let deliver = || cell.deliver_attempt(&head, &body, port, pin);
            let delivered = cell.system().clone().receive(deliver);
            delivered.map_err(Failure::Refused)?;
            None
        }
        To::Remote(remote) => {
            head.target = remote.target;
            let link = &*remote.link;
            match link.send(head, &mut |buf| attempt.encode(buf), Some(sender)) {
                Ok(id) => id.map(|id| SentCall(link, id)),
                Err(error) => return Err(not_sent(error, follows)),
            }
        }
        To::Local(_) | To::Redirected(_) => return Err(gone),
    };
    Ok(async move {
        let _sent = sent;
        unpack(reply.await.ok())
    })
}

/// Returns the failure of a request that a session has not taken.
pub(super) fn not_sent(error: SendError, follows: bool) -> Failure {
    match error {
        SendError::Full => Failure::Refused(Refusal::Full),
        SendError::Overloaded => Failure::Lost(CallError::Overloaded),
        SendError::Encode(error) => Failure::Lost(CallError::not_encoded(&error)),
        SendError::Down if !follows => Failure::Lost(CallError::NodeDown),
        SendError::Down | SendError::Gone => Failure::Refused(Refusal::Gone),
    }
}

/// Sends an attempt to an actor of this process whose type is not known, and waits for its reply.
pub(super) async fn send_to_endpoint<M: Message>(
    system: &System,
    to: Arc<dyn Endpoint>,
    (id, attempt): (u64, &M),
) -> Result<ReceivedReply, Failure> {
    let head = MessageHead {
        target: 0,
        id,
        shape: M::SHAPE,
        token: FencingToken::NONE,
        deadline: None,
        has_short_wait: false,
        trace: trace::current(),
    };
    let not_encoded = |error| Failure::Lost(CallError::not_encoded(&error));
    let body = Body::from_buf(archived(|buf| encode(attempt, buf)).map_err(not_encoded)?);
    unpack(Some(call_endpoint(system, to, &head, &body).await))
}

/// Delivers a call to an actor of this process as a session would, and waits for its answer.
pub(super) async fn call_endpoint(
    system: &System,
    to: Arc<dyn Endpoint>,
    head: &MessageHead,
    body: &Body,
) -> Result<ReceivedReply, Failure> {
    let (sender, reply) = oneshot::channel();
    let caller = LocalCaller(system.clone(), Mutex::new(Some(sender)));
    let port = RemotePort::new(Arc::new(caller), RequestId(0));
    (system.clone())
        .receive(move || to.deliver(head, body, Some(port), None))
        .map_err(Failure::Refused)?;
    (reply.await).unwrap_or(Err(Failure::Lost(CallError::NodeDown)))
}

/// Takes the reply out of the answer to an attempt, if one has come.
pub(super) fn unpack(
    answer: Option<Result<ReceivedReply, Failure>>,
) -> Result<ReceivedReply, Failure> {
    let (body, system, sender) = answer.ok_or(Failure::Lost(CallError::NodeDown))??;
    let answer = decode_reply::<AttemptAnswer>(&body).map_err(|_| CallError::Malformed);
    let reply = answer.and_then(AttemptAnswer::into_reply);
    Ok((
        Body::new(reply.map_err(Failure::Lost)?.into()),
        system,
        sender,
    ))
}

/// Takes the place of a network session when the caller is in the actor's own process.
struct LocalCaller(System, Mutex<Option<ReplySender>>);

impl LocalCaller {
    fn answer(&self, answer: Result<Body, Failure>) {
        if let Some(caller) = self.1.lock().take() {
            drop(caller.send(answer.map(|body| (body, self.0.clone(), None))));
        }
    }
}

impl Answer for LocalCaller {
    fn node(&self) -> Option<&NodeId> {
        None
    }

    fn reply(&self, _: RequestId, _: FencingToken, encode: Encode<'_>) {
        let not_encoded = |error| Failure::Lost(CallError::reply_not_encoded(&error));
        self.answer(archived(encode).map(Body::from_buf).map_err(not_encoded));
    }

    fn fail(&self, _: RequestId, failure: Failure) {
        self.answer(Err(failure));
    }
}
