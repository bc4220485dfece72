//! The functions that generated code calls to report how a method has ended.
//!
//! The compiler chooses `__finish` by the method's reply type. The inherent method of a port for
//! [`Events`] takes precedence over that of the trait [`PlainReply`].

use std::sync::{Arc, Weak};

use tokio::time::Instant;

use super::record::PortAnswer;
use super::reply_error::{ErrorFinder, MethodError, ReplyError};
use super::verdict::MethodResult;
use super::{ActorEnd, DeliveryKind, TurnAnswer, TurnFacts};
use crate::actor::context::{AnyContext, Context};
use crate::actor::error_text::{ErrorFormats, log_text};
use crate::actor::request::reply::{Port, ReplyPort, TakingTurn};
use crate::actor::{Actor, outputs};
use crate::durable::events::Events;
use crate::durable::upgrade::warn_of_nested_error;
use crate::storage::SaveError;
use crate::upgrade::refusal_by_end;

/// The port of any reply but [`Events`].
pub trait PlainReply<T> {
    /// Sends the value that a method has returned.
    fn __finish<A: Actor>(self, cx: &mut Context<A>, reply: T, find_error: ErrorFinder<T>);
}

impl<T: Send + 'static> PlainReply<T> for ReplyPort<T> {
    #[inline]
    fn __finish<A: Actor>(mut self, cx: &mut Context<A>, reply: T, find_error: ErrorFinder<T>) {
        if let Some(error) = find_error(&reply) {
            cx.any().note_error(self.is_call(), error, A::ERROR_FORMATS);
            self.expect_error();
        }
        self.send_own(reply);
    }
}

#[doc(hidden)]
impl<T> ReplyPort<Events<T>> {
    pub fn __finish<A: Actor>(
        mut self,
        cx: &mut Context<A>,
        reply: Events<T>,
        _: ErrorFinder<Events<T>>,
    ) {
        let Some(why) = refusal_of_subscriber(&cx.any()) else {
            return self.send_own(reply);
        };
        // The refusal must outlast the undo of the turn, or the subscriber would ask again.
        self.expect_error();
        self.send_own(Events::refused(why));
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
        port.enter_turn(answer.clone());
        port.watch(Box::new(move |reply| {
            note_answer(&answer, find_error(reply))
        }));
    }
    port
}

/// Ends the turn of a method that has taken its reply port as an argument.
#[inline]
pub fn end_port_method<A: Actor>(cx: &mut Context<A>) {
    if cx.has_store() {
        cx.any().note_port();
    }
}

/// Notes the answer that a port gets. Returns true if it is an error and its method still runs.
fn note_answer(answer: &Weak<PortAnswer>, error: Option<ReplyError<'_>>) -> bool {
    let answer = answer.upgrade();
    if answer.is_some() {
        // The method answers its own caller, which must not count as having sent a message.
        outputs::take_back();
    } else {
        // An undo of this turn would not undo the turn that has taken the port.
        outputs::note_lasting_part();
    }
    answer.is_some_and(|it| it.get_or_init(|| error.map(MethodError::of)).is_some())
}

fn refusal_of_subscriber(cx: &AnyContext<'_>) -> Option<String> {
    let reason = cx.exit()?;
    let facts = TurnFacts::of_subscription(ActorEnd::of(reason));
    (facts.decide().answer == TurnAnswer::Exited).then(|| refusal_by_end(reason))
}

impl AnyContext<'_> {
    fn expect_answer(&mut self, deadline: Option<Instant>) -> Option<Weak<PortAnswer>> {
        Some(self.turn()?.expect_answer(deadline))
    }

    /// Returns the running turn, if its method has taken a reply port.
    pub(crate) fn turn_with_port(&mut self) -> Option<TakingTurn> {
        let answer: Weak<PortAnswer> = Arc::downgrade(self.turn()?.port.as_ref()?);
        Some(answer)
    }

    fn note_port(&mut self) {
        let Some(turn) = self.turn() else { return };
        match turn.port.take().and_then(|it| it.get().cloned()) {
            None => {
                turn.facts.result = MethodResult::Open;
                if turn.has_piped_change && turn.facts.delivery == DeliveryKind::Once {
                    self.refuse_piped_change();
                }
            }
            Some(None) => {}
            Some(Some(error)) => self.note_result(MethodResult::PortError, error),
        }
    }

    /// Undoes a `once` call that leaves its change and its reply to a pipe. If the pipe were lost,
    /// each repetition would be told that the request was handled.
    fn refuse_piped_change(&mut self) {
        let why = "a call with `once` cannot leave its change and its reply to a pipe, because its \
                   key would be saved without them; await the work in the method, or use an effect";
        if let Some(autosave) = self.autosave() {
            autosave.staged.refuse(SaveError::Refused(why.to_owned()));
        }
    }

    fn note_error(&mut self, is_call: bool, error: ReplyError<'_>, formats: ErrorFormats) {
        let Some(turn) = self.turn() else {
            if !is_call {
                self.warn_of_lost_error(&|| Some(log_text(error.value, formats)));
            }
            return;
        };
        if turn.facts.delivery == DeliveryKind::Call && !is_call {
            turn.facts.delivery = DeliveryKind::Cast;
        }
        // The error of a call goes to its caller, and is not worth formatting.
        let is_logged = !matches!(turn.facts.delivery, DeliveryKind::Call | DeliveryKind::Once);
        turn.error.get_or_insert_default().logged =
            is_logged.then(|| log_text(error.value, formats));
        self.note_result(MethodResult::Error, MethodError::of(error));
    }

    fn note_result(&mut self, result: MethodResult, error: MethodError) {
        let end = self.exit().map(ActorEnd::of);
        if error.is_nested {
            warn_of_nested_error(self);
        }
        let Some(durable) = self.durable() else {
            return;
        };
        durable.autosave().turn.has_error = true;
        let turn = durable.turn_mut();
        turn.facts.result = result;
        turn.error.get_or_insert_default().quoted = error.text;
        turn.asks_for_retry = error.asks_for_retry;
        // For any other kind of message, the code that delivers it ends the turn after its last
        // write.
        if matches!(turn.facts.delivery, DeliveryKind::Call | DeliveryKind::Cast) {
            let verdict = turn.decide(end);
            self.end_turn(verdict);
        }
    }
}
