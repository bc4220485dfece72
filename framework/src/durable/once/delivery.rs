//! The receiver's side of a `once` call or a durable message.
//!
//! An *attempt* is one sending of such a message. Its method runs only if the actor has no
//! *receipt*, the saved proof that the message was handled. The answer waits until the receipt is
//! saved.

use std::sync::Arc;

use tokio::time::Instant;

use super::return_address::{ReplyKind, ReturnAddress};
use super::{Attempt, ID, SUPPLIED_ID, SuppliedAttempt};
use crate::actor::cell::envelope::Item;
use crate::actor::context::{AnyContext, Context};
use crate::actor::request::converted::Converter;
use crate::actor::request::node_link::{Answer, Encode, MessageHead, RequestId, archived};
use crate::actor::request::reply::{Answerer, Port, RemotePort, ReplyPort};
use crate::actor::request::{CallError, Failure, Refusal};
use crate::actor::{Actor, outputs};
use crate::durable::any_actor::AnyActor;
use crate::durable::autosave::{RequestKind, run_message};
use crate::durable::turn::{DeliveryKind, LastWrite, TurnAnswer};
use crate::id::NodeId;
use crate::lease::fencing::FencingToken;
use crate::message::form::Form;
use crate::message::schema::OwnMethod;
use crate::message::{Body, Message, decode_reply, encode};
use crate::mutations::ActorMutation;
use crate::runtime::lock::Mutex;
use crate::storage::{
    AttemptAnswer, DurableAttempt, IDEMPOTENCY_KEY_BYTES_MAX, ItemBatch, MessageKind,
    ReceivedAttempt, ReceivedCall, SUPERSEDED, SaveError, SavedMessage, SuppliedArguments,
};

/// The most messages in the mailbox whose receipts are read ahead.
const READ_AHEAD_MAX: usize = 255;

/// An attempt that has reached its actor. It intercepts the method's reply on its way to the
/// caller.
pub(crate) struct OnceDelivery {
    attempt: ReceivedAttempt,
    node: Option<NodeId>,
    route: Mutex<ReplyRoute>,
    /// Set for a durable call.
    return_address: Option<Box<ReturnAddress>>,
    /// Whether this is the reply to a durable call.
    is_reply: bool,
}

struct ReplyRoute {
    caller: RemotePort,
    /// Whether a reply must wait, because the key is not saved yet.
    holds: bool,
    /// The reply that waits, encoded in the receiver's version of its type, which is how it is
    /// saved.
    held: Option<Body>,
    /// Whether the answer depends on no save of its method. The actor's gate, the queue in which
    /// replies wait for saves, accepts only such answers after a method has failed (G8).
    is_error: bool,
    converter: Option<Converter>,
    /// Set if the answer must wait in the actor's gate until the saves are confirmed.
    gated: Option<Answerer>,
}

impl SuppliedAttempt {
    /// Reads an attempt, and takes its arguments out.
    pub(crate) fn receive(
        head: &MessageHead,
        body: &Body,
        caller: &RemotePort,
    ) -> Result<(Self, Body), Refusal> {
        let call = match head.id {
            SUPPLIED_ID if head.shape == Self::SHAPE => decode_reply::<Self>(body).ok(),
            ID if head.shape == Attempt::SHAPE => decode_reply(body).ok().map(|attempt| Self {
                attempt,
                supplied: SuppliedArguments::default(),
            }),
            _ => None,
        };
        let is_valid = |it: &Self| it.attempt.key.len() <= IDEMPOTENCY_KEY_BYTES_MAX;
        let call = call.filter(|it| is_valid(it) && caller.is_call());
        let mut call = call.ok_or(Refusal::Malformed)?;
        let arguments = Body::new(std::mem::take(&mut call.attempt.arguments).into());
        Ok((call, arguments))
    }
}

impl OnceDelivery {
    /// Begins the delivery of an attempt, whose `arguments` have the caller's types.
    pub(crate) fn new(
        SuppliedAttempt { attempt, supplied }: SuppliedAttempt,
        arguments: Body,
        method: OwnMethod,
        converter: Option<Converter>,
        caller: RemotePort,
    ) -> Arc<Self> {
        let request = ReceivedCall {
            key: attempt.key,
            digest: attempt.digest,
            arguments,
            supplied,
            method,
            conversion: converter.as_ref().map(|it| Arc::clone(&it.conversion)),
        };
        let attempt = ReceivedAttempt::Call(request, attempt.age, Instant::now());
        Arc::new(Self::of(attempt, converter, caller))
    }

    /// Begins the delivery of a durable message, whose method has this kind of reply.
    pub(crate) fn durable(
        attempt: DurableAttempt,
        (message, reply): (&SavedMessage, Option<ReplyKind>),
        caller: RemotePort,
    ) -> Arc<Self> {
        let reply = reply.filter(|_| !attempt.is_release);
        let address = reply.and_then(|it| ReturnAddress::of(message, it));
        let attempt = match message.kind {
            MessageKind::Answer {
                attempt: sender @ 1..,
                ..
            } => {
                let batch = ItemBatch {
                    effect: attempt.mark(),
                    index: attempt.previous,
                    saved_at: 0,
                    items: Arc::new(message.arguments.clone()),
                };
                ReceivedAttempt::Items(batch, sender)
            }
            _ => ReceivedAttempt::Durable(attempt),
        };
        Arc::new(Self {
            return_address: address.map(Box::new),
            is_reply: matches!(message.kind, MessageKind::Answer { .. }),
            ..Self::of(attempt, None, caller)
        })
    }

    fn of(attempt: ReceivedAttempt, converter: Option<Converter>, caller: RemotePort) -> Self {
        Self {
            attempt,
            return_address: None,
            is_reply: false,
            node: caller.node().cloned(),
            route: Mutex::new(ReplyRoute {
                caller,
                holds: true,
                held: None,
                is_error: false,
                converter,
                gated: None,
            }),
        }
    }

    /// Returns the port for the method.
    pub(crate) fn port(self: &Arc<Self>) -> RemotePort {
        RemotePort::new(Arc::clone(self) as _, RequestId(0))
    }

    /// Discards the caller's port without an answer, because the code that created the port
    /// answers.
    pub(crate) fn defuse(&self) {
        self.route.lock().caller.defuse();
    }

    /// Answers that a durable message has changed nothing, for this reason.
    pub(crate) fn refuse(&self, why: String) {
        self.route.lock().send(
            FencingToken::NONE,
            AttemptAnswer::NotSaved(SaveError::Failed(why)),
        );
    }

    fn delivery(&self) -> DeliveryKind {
        match self.attempt {
            ReceivedAttempt::Call(..) => DeliveryKind::Once,
            ReceivedAttempt::Durable(_) | ReceivedAttempt::Items(..) => DeliveryKind::Durable,
        }
    }

    /// Returns whether this is a durable message, whose sender takes no reply.
    fn is_durable(&self) -> bool {
        self.delivery() == DeliveryKind::Durable
    }

    fn is_release(&self) -> bool {
        matches!(&self.attempt, ReceivedAttempt::Durable(it) if it.is_release)
    }

    /// Returns whether an absent actor counts this message as handled, without running its method.
    /// A durable call gets "not found" as its reply. A reply is dropped, because it belongs to a
    /// state that was deleted. All other messages are refused (G18).
    fn ends_if_absent(&self) -> bool {
        self.is_reply
            || (self.return_address.as_ref()).is_some_and(|it| it.can_say_not_found())
            || (self.is_durable() && ActorMutation::DropsForAbsent.is_planted())
    }

    /// Stops keeping the reply back. Sends `answer` if there is one, and otherwise the method's
    /// reply, now or whenever the method gives it.
    fn release(&self, actor: &mut dyn AnyActor, answer: Option<AttemptAnswer>) {
        let mut route = self.route.lock();
        route.holds = false;
        route.gated = actor.gated();
        let header = actor.cx().header();
        let held = route.held.take();
        match answer.or_else(|| route.answer_with(&held?)) {
            Some(_) if !header.may_act() => {
                route.caller.fail(Failure::Lost(CallError::LeaseExpired));
            }
            Some(answer) => route.send(header.token(), answer),
            None => {}
        }
    }
}

impl ReplyRoute {
    /// Converts the method's reply into the answer for the caller. Fails the call if the caller's
    /// version of the type cannot represent the reply.
    fn answer_with(&mut self, reply: &Body) -> Option<AttemptAnswer> {
        let reply = self
            .converter
            .as_ref()
            .map_or_else(|| Ok(reply.clone()), |it| it.reply(reply));
        let reply = reply
            .map_err(|error| self.caller.fail(Failure::Lost(error)))
            .ok()?;
        Some(AttemptAnswer::Reply(reply.as_bytes().to_vec()))
    }

    fn send(&mut self, token: FencingToken, answer: AttemptAnswer) {
        let Some(answerer) = self.gated.take() else {
            return self.caller.reply(token, &mut |buf| encode(&answer, buf));
        };
        let caller = std::mem::replace(&mut self.caller, RemotePort::none());
        let mut port = ReplyPort::remote(caller, encode::<AttemptAnswer>);
        port.bind(&answerer);
        if self.is_error {
            port.expect_error();
        }
        port.send(answer);
    }
}

impl Answer for OnceDelivery {
    fn node(&self) -> Option<&NodeId> {
        self.node.as_ref()
    }

    fn reply(&self, id: RequestId, token: FencingToken, encode: Encode<'_>) {
        let mut archive = || {
            Form::Saved
                .scope(|| archived(&mut *encode))
                .map(Body::from_buf)
        };
        if let Some(address) = &self.return_address {
            return address.take_reply(archive());
        }
        if self.is_durable() {
            return;
        }
        let reply = match archive() {
            Ok(reply) => reply,
            Err(error) => {
                return self.fail(id, Failure::Lost(CallError::reply_not_encoded(&error)));
            }
        };
        let mut route = self.route.lock();
        if route.holds {
            route.held = Some(reply);
        } else if let Some(answer) = route.answer_with(&reply) {
            route.send(token, answer);
        }
    }

    fn fail(&self, _: RequestId, failure: Failure) {
        if !(self.is_durable() && matches!(failure, Failure::Lost(CallError::NoReply))) {
            self.route.lock().caller.fail(failure);
        }
    }
}

/// Announces the attempts that wait in the mailbox behind `first`, so that their receipts can be
/// read ahead.
#[cold]
pub(crate) fn expect_attempts<'a, A: Actor>(
    cx: &mut Context<A>,
    first: &'a OnceDelivery,
    behind: impl Iterator<Item = &'a Item<A>>,
) {
    let mut behind = behind.take(READ_AHEAD_MAX);
    let mut others = || loop {
        if let Item::Message { ext: Some(ext), .. } = behind.next()?
            && let Some(once) = &ext.once
        {
            return Some(&once.attempt);
        }
    };
    if let Some(durable) = cx.durable() {
        durable.expect_attempts(&first.attempt, &mut others);
    }
}

/// Handles an attempt. Its envelope has the [port](OnceDelivery::port) of `call`.
pub(in crate::durable) async fn serve(actor: &mut dyn AnyActor, call: Arc<OnceDelivery>) {
    let begun = begin(&mut actor.cx(), &call).await;
    if let Err(answer) = begun {
        // Answer before the envelope is dropped, because its port would then answer `NoReply`.
        return call.release(actor, Some(answer));
    }
    let is_not_found = !call.is_release() && actor.is_not_found();
    if is_not_found && !call.ends_if_absent() {
        drop_attempt(&mut actor.cx());
        return actor.skip(Failure::Refused(Refusal::NotFound));
    }
    let cx = &mut actor.cx();
    let id = call.attempt.id(cx.header());
    let earlier = cx.system().repetitions().begin(id);
    if let Some(turn) = cx.turn() {
        turn.begin(call.delivery(), earlier);
    }
    let mut has_acted = false;
    if is_not_found {
        if let Some(address) = &call.return_address {
            address.say_not_found(cx);
        }
    } else if !call.is_release() {
        let request = (!call.is_durable()).then_some(RequestKind::Call);
        let is_async = actor.kind().is_async;
        let has_sent = outputs::has_sent(run_message(actor, request)).await;
        has_acted = has_sent || is_async;
        if let Some(turn) = actor.cx().turn().filter(|_| !call.is_durable()) {
            turn.facts.may_be_retried = (turn.asks_for_retry || turn.is_premature) && !has_sent;
        }
    }
    if let Some(address) = &call.return_address {
        address.stage_reply(&mut actor.cx(), has_acted);
    }
    match finish(&mut actor.cx(), &call, id).await {
        Ok(()) if call.is_durable() => call.release(actor, Some(AttemptAnswer::AlreadyHandled)),
        Ok(()) => call.release(actor, None),
        // An `AttemptAnswer` has only these variants of `SaveError` (W44).
        Err(CallError::NotSaved(
            error @ (SaveError::InDoubt
            | SaveError::TooLarge(_)
            | SaveError::Full
            | SaveError::Failed(_)),
        )) => {
            call.release(actor, Some(AttemptAnswer::NotSaved(error)));
        }
        Err(error) => call.route.lock().caller.fail(Failure::Lost(error)),
    }
}

/// Prepares to run the method. If the method must not run, returns the attempt's answer as `Err`.
async fn begin(cx: &mut AnyContext<'_>, call: &OnceDelivery) -> Result<(), AttemptAnswer> {
    if call.return_address.is_some() {
        ReturnAddress::check_receiver(cx).map_err(AttemptAnswer::NotSaved)?;
    }
    if let ReceivedAttempt::Items(_, sender) = call.attempt
        && !cx.system().effects().is_reporting(sender)
    {
        return Err(AttemptAnswer::NotSaved(SaveError::Failed(
            SUPERSEDED.to_owned(),
        )));
    }
    let durable = cx.durable().ok_or(AttemptAnswer::NoStore)?;
    durable.begin_attempt(&call.attempt).await?;
    if let Some(address) = &call.return_address {
        address.begin(cx);
    }
    Ok(())
}

/// Takes [`begin`] back, so that no later write has the receipt of the attempt.
fn drop_attempt(cx: &mut AnyContext<'_>) {
    if let Some(durable) = cx.durable() {
        durable.receipts().close();
        durable.autosave().call = None;
    }
}

/// Carries out the verdict, the decision on what to save and answer after a method has returned. If
/// this returns an error, the caller gets that error instead of the method's reply.
async fn finish(cx: &mut AnyContext<'_>, call: &OnceDelivery, id: u64) -> Result<(), CallError> {
    let Some((verdict, durable)) = cx.verdict(false).zip(cx.durable()) else {
        return Err(CallError::NotSaved(SaveError::InDoubt));
    };
    let reply = {
        let mut route = call.route.lock();
        route.is_error = verdict.repeats;
        route.held.clone()
    };
    durable.receipts().finish(reply);
    let answer = match verdict.answer {
        TurnAnswer::NotSaved => Err(CallError::NotSaved(durable.turn().why_not_saved())),
        TurnAnswer::Exited => Err(cx
            .exit()
            .cloned()
            .map_or(CallError::NoReply, CallError::Exited)),
        TurnAnswer::Reply => Ok(()),
    };
    if verdict.write == Some(LastWrite::Receipt) {
        let written = cx.write_turn().await;
        written.map_err(|error| CallError::NotSaved(outputs::for_callers(error)))?;
    }
    if !verdict.repeats {
        cx.system().repetitions().end(id);
    }
    cx.end_turn(verdict);
    answer
}
