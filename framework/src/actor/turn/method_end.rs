//! The functions that generated code calls to report how a method has ended.
//!
//! The compiler chooses `__finish` by the method's reply type. The inherent method of a port for
//! [`Events`] takes precedence over that of the trait [`PlainReply`].

use std::sync::Weak;

use tokio::time::Instant;

use super::error_text::{ErrorFormats, log_text};
use super::record::PortAnswer;
use super::reply_error::{ErrorFinder, MethodError, ReplyError};
use super::verdict::{Continuation, MethodResult};
use super::{ActorEnd, DeliveryKind, TurnAnswer, TurnFacts, sends};
use crate::actor::Actor;
use crate::actor::context::{AnyContext, Context};
use crate::actor::durable::{Events, autosave, reset_field};
use crate::actor::request::reply::{Port, ReplyPort};
use crate::actor::upgrade::warn_of_nested_error;
use crate::upgrade::refusal_by_end;

/// The port of any reply but [`Events`].
pub trait PlainReply<T> {
    /// Sends the value that a method has returned. `is_mut` says that the method takes `&mut self`.
    fn __finish<A: Actor>(
        self,
        actor: &mut A,
        cx: &mut Context<A>,
        is_mut: bool,
        reply: T,
        find_error: ErrorFinder<T>,
    );
}

impl<T: Send + 'static> PlainReply<T> for ReplyPort<T> {
    #[inline]
    fn __finish<A: Actor>(
        mut self,
        actor: &mut A,
        cx: &mut Context<A>,
        is_mut: bool,
        reply: T,
        find_error: ErrorFinder<T>,
    ) {
        if let Some(error) = find_error(&reply) {
            end_with_error(actor, cx, (is_mut, self.is_call()), error);
            if A::HAS_PIPELINED {
                self.expect_error();
            }
        }
        self.send_own(reply);
        if A::IS_AUTOSAVED {
            autosave::settle(actor, cx, is_mut);
        }
    }
}

#[doc(hidden)]
impl<T> ReplyPort<Events<T>> {
    pub fn __finish<A: Actor>(
        self,
        actor: &mut A,
        cx: &mut Context<A>,
        is_mut: bool,
        reply: Events<T>,
        _: ErrorFinder<Events<T>>,
    ) {
        self.send_own(refusal_of_subscriber(&cx.any()).map_or(reply, Events::refused));
        if A::IS_AUTOSAVED {
            autosave::settle(actor, cx, is_mut);
        }
    }
}

/// Ends an inline call, which has no port.
#[inline]
pub fn end_inline_method<A: Actor, T>(
    actor: &mut A,
    cx: &mut Context<A>,
    is_mut: bool,
    reply: &T,
    find_error: ErrorFinder<T>,
) {
    if const { A::SAVED_FIELD.is_some() }
        && let Some(error) = find_error(reply)
    {
        end_with_error(actor, cx, (is_mut, true), error);
    }
}

/// Prepares the port for a method that takes it as an argument, so that its answer is observed.
/// [`end_port_method`] must be called after the method.
#[inline]
pub fn watch_port<A: Actor, T: Send + 'static>(
    mut port: ReplyPort<T>,
    cx: &mut Context<A>,
    find_error: ErrorFinder<T>,
) -> ReplyPort<T> {
    if let Some(answer) = cx.any().expect_answer(port.deadline()) {
        port.watch(Box::new(move |reply| {
            note_answer(&answer, find_error(reply))
        }));
    }
    port
}

/// Ends the turn of a method that has taken its reply port as an argument.
#[inline]
pub fn end_port_method<A: Actor>(actor: &mut A, cx: &mut Context<A>, is_mut: bool) {
    if cx.durable().is_some() && cx.any().note_port(is_mut) {
        reset_field(actor, cx);
    }
    if A::IS_AUTOSAVED {
        autosave::settle(actor, cx, is_mut);
    }
}

fn end_with_error<A: Actor>(
    actor: &mut A,
    cx: &mut Context<A>,
    (is_mut, is_call): (bool, bool),
    error: ReplyError<'_>,
) {
    if cx
        .any()
        .note_error(is_mut, is_call, error, A::ERROR_FORMATS)
    {
        reset_field(actor, cx);
    }
}

/// Notes the answer that a port gets. Returns true if it is an error and its method still runs.
fn note_answer(answer: &Weak<PortAnswer>, error: Option<ReplyError<'_>>) -> bool {
    let answer = answer.upgrade();
    if answer.is_some() {
        // The method answers its own caller, which must not count as having sent a message.
        sends::take_back();
    }
    answer.is_some_and(|it| it.get_or_init(|| error.map(MethodError::of)).is_some())
}

fn refusal_of_subscriber(cx: &AnyContext<'_>) -> Option<String> {
    let reason = cx.exit()?;
    let facts = TurnFacts::of_subscription(ActorEnd::of(reason));
    (facts.decide().answer == TurnAnswer::Exited).then(|| refusal_by_end(reason))
}

/// Each `note_` method returns whether the `#[saved]` field must be reset.
impl AnyContext<'_> {
    fn expect_answer(&mut self, deadline: Option<Instant>) -> Option<Weak<PortAnswer>> {
        Some(self.turn()?.expect_answer(deadline))
    }

    fn note_port(&mut self, is_mut: bool) -> bool {
        let Some(turn) = self.turn() else {
            return false;
        };
        match turn.port.take().and_then(|it| it.get().cloned()) {
            None => turn.facts.result = MethodResult::Open,
            Some(None) => {}
            Some(Some(error)) => return self.note_result(MethodResult::PortError, is_mut, error),
        }
        false
    }

    fn note_error(
        &mut self,
        is_mut: bool,
        is_call: bool,
        error: ReplyError<'_>,
        formats: ErrorFormats,
    ) -> bool {
        let Some(turn) = self.turn() else {
            if !is_call {
                self.warn_of_lost_error(&|| Some(log_text(error.value, formats)));
            }
            return false;
        };
        if turn.facts.delivery == DeliveryKind::Call && !is_call {
            turn.facts.delivery = DeliveryKind::Cast;
        }
        // The error of a call goes to its caller, and is not worth formatting.
        let is_logged = !matches!(turn.facts.delivery, DeliveryKind::Call | DeliveryKind::Once);
        turn.error.get_or_insert_default().logged =
            is_logged.then(|| log_text(error.value, formats));
        self.note_result(MethodResult::Error, is_mut, MethodError::of(error))
    }

    fn note_result(&mut self, result: MethodResult, is_mut: bool, error: MethodError) -> bool {
        let end = self.exit().map(ActorEnd::of);
        if error.is_nested {
            warn_of_nested_error(self);
        }
        if let Some(autosave) = self.autosave() {
            autosave.has_error = true;
        }
        let Some(turn) = self.turn() else {
            return false;
        };
        (turn.facts.result, turn.facts.is_mut) = (result, is_mut);
        turn.error.get_or_insert_default().quoted = error.text;
        turn.asks_for_retry = error.asks_for_retry;
        let (facts, verdict) = (turn.facts, turn.decide(end));
        if facts.fault.is_some() && verdict.next == Continuation::NextMessage {
            // No reinitialisation is needed, because resetting the field already discards the
            // changes of the dropped save.
            self.cancel_reinitialisation();
        }
        // For any other kind of message, the code that delivers it ends the turn after its last
        // write.
        if matches!(facts.delivery, DeliveryKind::Call | DeliveryKind::Cast) {
            self.end_turn(verdict);
        }
        verdict.resets_field
    }
}
