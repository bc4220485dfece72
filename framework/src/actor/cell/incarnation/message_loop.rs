//! The message loop: handles one message at a time, until something ends the actor.

use std::task::{Context, Poll, ready};

use tracing::Span;

use super::timers::Due;
use super::{Exit, Runner, start};
use crate::actor::Actor;
use crate::actor::cell::envelope::Item;
use crate::actor::cell::state::ActorState;
use crate::actor::cell::{self, Inbox};
use crate::header::exit::ExitReason;
use crate::header::panics;
use crate::header::signals::Signal;
use crate::runtime::inline::HandlerTime;
use crate::runtime::mailbox::{Mailbox, MessageNode};
use crate::runtime::memory::pooled_future::PooledFuture;

/// The state that the message loop keeps from turn to turn.
pub(super) struct MessageLoop {
    /// How many messages the loop may handle before other tasks have their turn.
    left: u32,
}

/// The next step of the loop. It is passed on by value, so it is small.
enum Next<A: Actor> {
    End(Box<ExitReason>),
    /// End because of this signal.
    Interrupted(Signal),
    /// End because there was no message for `stop_after_idle`.
    Idle,
    /// Make the actor anew, because its state was not saved.
    Anew,
    Continue,
    Tick(usize),
    Item(MessageNode<Item<A>>),
}

impl MessageLoop {
    pub(super) fn new(time: &HandlerTime) -> Self {
        Self {
            left: time.messages_a_turn(),
        }
    }

    /// Handles messages. Ready when the actor is to end.
    #[inline]
    pub(super) fn poll<A: Actor>(
        &mut self,
        runner: &Runner<'_, A>,
        inbox: &mut Inbox<A>,
        task: &mut Context<'_>,
    ) -> Poll<Exit> {
        let cell = runner.cell;
        loop {
            // SAFETY: the loop has the turn while it is polled, and this is the only reference to
            // the handler: the one of the last round is not used any more.
            let suspended_handler = unsafe { cell.state().suspended_handler() };
            if let Some(handler) = suspended_handler {
                let result = {
                    // SAFETY: the loop has the turn, and the span changes below only.
                    let span = unsafe { cell.state().message_span() };
                    let _in_message = span.map(Span::enter);
                    ready!(runner.poll(handler.as_mut(), Signal::LeaseExpired, task))
                };
                // Before `finish`: the report names the method.
                // SAFETY: the loop has the turn.
                cell.end_waiting(unsafe { cell.state().take_sample() });
                runner.finish(result.as_ref().err());
                // SAFETY: the loop has the turn, and no reference to the span.
                unsafe { cell.state().set_message_span(None) };
                // SAFETY: the loop has the turn, and `handler` is not used any more.
                unsafe { cell.state().drop_suspended_handler() };
                if let Err(reason) = result {
                    return Poll::Ready(Exit::Ended(reason));
                }
            }
            let next = ready!(self.poll_next(runner, inbox, task));
            // From here on a handler may wait.
            cell.mailbox().release_capacity(inbox);
            // A handler that panicked or was interrupted is still there. It borrows the state, so
            // it is dropped before the state is used. SAFETY: the loop has the turn, and
            // `suspended_handler` is not used any more.
            unsafe { cell.state().drop_suspended_handler() };
            match handler_of(runner, next) {
                // SAFETY: the loop has the turn, and this is the only reference to the handler.
                Ok(handler) => *unsafe { cell.state().suspended_handler() } = handler,
                Err(exit) => return Poll::Ready(exit),
            }
        }
    }

    /// Handles messages until a handler waits or something else comes. There is one boundary for
    /// panics around all of it: whichever handler panics, the actor ends.
    fn poll_next<A: Actor>(
        &mut self,
        runner: &Runner<'_, A>,
        inbox: &mut Inbox<A>,
        task: &mut Context<'_>,
    ) -> Poll<Next<A>> {
        match panics::caught(|| self.handle_messages(runner, inbox, task)) {
            Ok(Some(next)) => Poll::Ready(next),
            Ok(None) => Poll::Pending,
            Err(reason) => {
                runner.finish(Some(&reason));
                Poll::Ready(Next::End(reason))
            }
        }
    }

    /// Does the work of `poll_next`. A handler's panic passes through. `None` when the loop waits.
    fn handle_messages<A: Actor>(
        &mut self,
        runner: &Runner<'_, A>,
        inbox: &mut Inbox<A>,
        task: &mut Context<'_>,
    ) -> Option<Next<A>> {
        let cell = runner.cell;
        let (mailbox, time) = (cell.mailbox(), cell.handler_time());
        // SAFETY: the loop has the turn while it is polled. No handler is suspended, and the
        // handlers that this function begins are given parts of this very reference.
        let state = unsafe { runner.state() };
        // The actor has panicked in an inline call.
        if let Some(reason) = state.crash.take() {
            return Some(Next::End(reason));
        }
        loop {
            if let Some(reason) = state.cx.take_exit() {
                return Some(Next::End(reason));
            }
            runner.header.life.resume();
            if let Some(signal) = runner.interruption(Signal::Stop) {
                return Some(Next::Interrupted(signal));
            }
            if state.cx.starts_anew() {
                return Some(Next::Anew);
            }
            if state.cx.goes_on() {
                // Counted like messages: an actor may ask for this again and again.
                let Poll::Ready(coop) = tokio::task::coop::poll_proceed(task) else {
                    return None;
                };
                coop.made_progress();
                state.cx.take_go_on();
                return Some(Next::Continue);
            }
            if let Some(timers) = &mut state.timers {
                match timers.poll(!mailbox.is_empty(inbox), task) {
                    Some(Due::Tick(index)) => return Some(Next::Tick(index)),
                    Some(Due::Stop) => return Some(Next::Idle),
                    Some(Due::Hibernate) => {
                        Mailbox::<Item<A>>::trim();
                        continue;
                    }
                    None => {}
                }
            }
            if self.left == 0 {
                self.left = time.messages_a_turn();
                mailbox.release_capacity(inbox);
                mailbox.run_again();
                return None;
            }
            let Some(mut item) = mailbox.next_or_idle(inbox) else {
                self.left = time.messages_a_turn();
                return None;
            };
            self.left -= 1;
            if let Some(timers) = &mut state.timers {
                timers.end_idle();
            }
            let Item::Message { envelope, ext } = &mut *item else {
                return Some(Next::Item(item));
            };
            match runner.admit(&state.cx, envelope, ext.as_deref()) {
                Ok(token) => state.cx.set_caller(token),
                Err(refusal) => {
                    cell::refuse(item.into_inner(), &refusal);
                    continue;
                }
            }
            let span = ext.take().and_then(|_| {
                // SAFETY: the loop has the turn, and the span changes after its last use only.
                unsafe { cell.state().message_span() }
            });
            let in_message = span.map(Span::enter);
            // Copied as a whole from the node to the handler: to take it apart and put it together
            // again would stall on the partial writes. SAFETY: `envelope` is valid and initialised.
            // It is moved out once: `forget` drops nothing of the item, whose other field is
            // `None`.
            let envelope = unsafe { std::ptr::read(envelope) };
            item.forget();
            let sample = state.cx.sampler.begin::<A>();
            if A::is_async(&envelope) {
                // SAFETY: the handler borrows `state`. It is dropped below, or by `poll` before the
                // state is used otherwise.
                let handler = unsafe { state.actor.handle(envelope, &mut state.cx).0.unbound() };
                // In its place before it is polled, so that it is found there after a panic.
                // SAFETY: the loop has the turn, and this is the only reference to the handler.
                let handler = unsafe { cell.state().suspended_handler() }.insert(handler);
                if handler.as_mut().poll(task).is_pending() {
                    // SAFETY: the loop has the turn.
                    unsafe { cell.suspend_sample(sample) };
                    mailbox.release_capacity(inbox);
                    // Sent while the handler ran: the wake-up for it may have come before.
                    let signal = runner.interruption(Signal::LeaseExpired)?;
                    runner.finish(Some(&signal.reason()));
                    return Some(Next::Interrupted(signal));
                }
                // SAFETY: the loop has the turn, and `handler` is not used any more.
                unsafe { *cell.state().suspended_handler() = None };
            } else {
                state.actor.handle_now(envelope, &mut state.cx);
            }
            cell.end_sample(sample);
            if let Some(in_message) = in_message {
                drop(in_message);
                // SAFETY: the loop has the turn, and uses `span` no more.
                unsafe { cell.state().set_message_span(None) };
            }
            runner.finish(None);
        }
    }
}

/// Returns the handler of what comes next. `None` when there is nothing to do.
///
/// # Errors
/// The actor ends, for this reason.
fn handler_of<A: Actor>(
    runner: &Runner<'_, A>,
    next: Next<A>,
) -> Result<Option<PooledFuture<'static, ()>>, Exit> {
    // SAFETY: the loop has the turn while it is polled, and no handler is suspended.
    let ActorState { actor, cx, .. } = unsafe { runner.state() };
    let handler = match next {
        Next::End(reason) => return Err(Exit::Ended(*reason)),
        Next::Idle => return Err(Exit::Idle),
        Next::Interrupted(signal) => return Err(Exit::Ended(signal.reason())),
        Next::Anew => PooledFuture::new(start::start_anew(runner.cell.start_fn(false), actor, cx)),
        Next::Continue => PooledFuture::new(actor.continued(cx)),
        Next::Tick(index) => PooledFuture::new(actor.tick(index, cx)),
        Next::Item(item) => match item.into_inner() {
            Item::Down(down) if cx.take_monitor(down.monitor) => {
                PooledFuture::new(actor.down(*down, cx))
            }
            Item::Exit(signal) => match runner.exit_signal(*signal, cx).map_err(Exit::Ended)? {
                None => return Ok(None),
                Some(info) => PooledFuture::new(actor.info(info, cx)),
            },
            // An end mark is that of an earlier incarnation, or of an end that did not come.
            // Messages are handled above.
            Item::Down(_) | Item::End(_) | Item::Message { .. } => return Ok(None),
        },
    };
    // SAFETY: the handler borrows the actor's state, which stays in the cell while this stage
    // lasts. It is put into the cell's place for handlers, and dropped there before the state is
    // used otherwise or dropped.
    Ok(Some(unsafe { handler.unbound() }))
}
