//! The steps of the [message loop](super::message_loop), whose module comment lists and numbers
//! them.
//!
//! Each step either lets the loop go on, or returns a `Leave` that says why the loop must stop. The
//! steps that every message takes are inlined into the loop.

use std::sync::Arc;
use std::task::{Context, Poll};

use tracing::Span;

use super::Runner;
use super::hooks::Next;
use super::idle_end::{IdleEnd, check_idle_end, poll_timers};
use super::timers::{Due, Timers};
use crate::actor::Actor;
use crate::actor::cell::envelope::Item;
use crate::actor::cell::state::{TimeSlice, present};
use crate::actor::cell::{self, Inbox};
use crate::actor::context::{AfterSave, Context as ActorContext};
use crate::actor::request::Refusal;
use crate::durable::once;
use crate::header::exit::ExitReason;
use crate::header::signals::Signal;
use crate::lease::fencing::FencingToken;
use crate::lease::freeze::Freeze;
use crate::metrics;
use crate::runtime::mailbox::{Mailbox, MessageNode};

/// The reason why the loop does not take its next step.
pub(super) enum Leave<A: Actor> {
    /// The loop must wait. Its wake-up is already arranged.
    Wait,
    For(Next<A>),
}

impl<A: Actor> Runner<'_, A> {
    /// Returns whether the actor is frozen, as for a backup. The loop may then take only one item.
    /// Leaves the loop if the freeze allows no work now.
    #[inline(always)]
    pub(super) fn check_freeze(
        &self,
        slice: &mut TimeSlice<'_, A>,
        inbox: &mut Inbox<A>,
        task: &mut Context<'_>,
    ) -> Result<bool, Leave<A>> {
        match self.header.poll_freeze(task.waker()) {
            None => Ok(false),
            Some(freeze)
                if has_work_in_freeze(freeze, self, &mut slice.state.get().cx, inbox, task) =>
            {
                Ok(true)
            }
            Some(_) => Err(Leave::Wait),
        }
    }

    /// Lowers `left`, the number of messages that this time slice may still handle. Returns false
    /// while the actor must wait for [admission](crate::admission).
    #[cold]
    #[inline(never)]
    pub(super) fn check_admission(&self, cx: &ActorContext<A>, left: &mut u32) -> bool {
        let finishes = *left == 0 || cx.has_asked() || self.end_signal().is_some();
        let (Some(admission), false) = (self.header.admission(), finishes) else {
            return true;
        };
        let (load, cell) = (self.cell.load(), || Arc::clone(&self.cell.arc()) as _);
        let may_take = admission.may_take(load, cx.sampler.begun(), &cell);
        if may_take {
            *left = load.messages_a_slice.min(*left);
        }
        may_take
    }

    /// Takes the steps 3 and 4, which check whether the actor must end. Returns true if the actor
    /// was told to stop, but keeps running until its open work is done.
    #[inline(always)]
    pub(super) fn check_end(
        &self,
        cx: &mut ActorContext<A>,
        inbox: &mut Inbox<A>,
        task: &mut Context<'_>,
    ) -> Result<bool, Leave<A>> {
        if let Some(reason) = cx.take_exit() {
            return Err(Leave::For(Next::End(reason)));
        }
        self.header.life.resume();
        match self.end_signal() {
            Some(signal) if !self.waits_for_work(signal, cx, inbox, task) => {
                Err(Leave::For(Next::Interrupted(signal)))
            }
            signal => Ok(signal.is_some()),
        }
    }

    /// Takes step 7, which polls the timers. Returns whether a timer has fired that needs no hook.
    pub(super) fn check_timers(
        &self,
        timers: &mut Timers,
        cx: &mut ActorContext<A>,
        inbox: &mut Inbox<A>,
        is_stopping: bool,
        task: &mut Context<'_>,
    ) -> Result<bool, Leave<A>> {
        let mailbox = self.cell.mailbox();
        let has_messages = !mailbox.is_empty(inbox);
        let next = match poll_timers(timers, cx.any(), has_messages, is_stopping, task) {
            None => return Ok(false),
            Some(Due::Tick(index)) => Next::Tick(index),
            Some(Due::Reminder) => Next::Reminder,
            Some(Due::Stop) if cx.pipeline().is_some_and(|it| !it.may_begin(false)) => {
                timers.end_idle();
                Next::Gate { is_message: false }
            }
            Some(Due::Stop) => {
                let has_messages = &mut || !mailbox.is_empty(inbox);
                match check_idle_end(timers, cx.any(), has_messages, is_stopping, task) {
                    IdleEnd::Now => Next::Idle,
                    IdleEnd::AfterSenders => return Ok(false),
                    IdleEnd::PutOff => return Ok(true),
                }
            }
            Some(Due::Hibernate) => {
                Mailbox::<Item<A>>::trim();
                return Ok(true);
            }
        };
        Err(Leave::For(next))
    }

    /// Leaves the loop if the next item must wait for earlier saves, or if the actor must first be
    /// reinitialised because its saved state was deleted. The item stays in the mailbox.
    #[inline(always)]
    pub(super) fn check_may_begin(
        &self,
        cx: &mut ActorContext<A>,
        inbox: &mut Inbox<A>,
    ) -> Result<(), Leave<A>> {
        if !A::IS_AUTOSAVED {
            return Ok(());
        }
        let method = match self.cell.mailbox().peek_or_idle(inbox) {
            Some(Item::Message { .. }) if cx.any().renew_if_stale() => {
                return Err(Leave::For(Next::AfterSave));
            }
            Some(Item::Message { envelope, .. }) => A::METHODS.get(A::method_index(envelope)),
            Some(Item::Down(_) | Item::Exit(_) | Item::End(_)) => None,
            None => return Err(Leave::Wait),
        };
        // An absent actor waits as for a hook, because the write that has deleted its state may
        // fail.
        let is_message = method.is_some() && !(A::HAS_CREATE && cx.any().is_absent());
        if cx.pipeline().is_some_and(|it| !it.may_begin(is_message)) {
            metrics::waited_for_gate(A::NAME, method.unwrap_or(&metrics::HOOK));
            return Err(Leave::For(Next::Gate { is_message }));
        }
        Ok(())
    }

    /// Takes step 9: refuses an item, runs its method, or leaves the loop so that `begin_hook`
    /// handles the item.
    #[inline(always)]
    pub(super) fn handle_item(
        &self,
        mut item: MessageNode<Item<A>>,
        slice: &mut TimeSlice<'_, A>,
        inbox: &mut Inbox<A>,
        is_stopping: bool,
        task: &mut Context<'_>,
    ) -> Result<(), Leave<A>> {
        let (cell, notes, state) = (self.cell, &mut *slice.notes, slice.state.get());
        if let Some(timers) = &mut notes.timers {
            timers.end_idle();
        }
        if is_stopping {
            self.header.note_taken_in_shutdown();
        }
        let Item::Message { envelope, ext } = &mut *item else {
            return Err(Leave::For(Next::Item(item)));
        };
        if is_stopping && self.is_new_call(envelope, ext.as_deref()) {
            cell::refuse(item.into_inner(), &Refusal::Exited(ExitReason::Shutdown));
            return Ok(());
        }
        match self.admit(&state.cx, envelope, ext.as_deref(), notes) {
            Ok(token) => state.cx.set_caller(token),
            Err(refusal) => {
                cell::refuse(item.into_inner(), &refusal);
                return Ok(());
            }
        }
        if let Some(attempt) = ext.as_ref().and_then(|ext| ext.once.as_ref()) {
            once::expect_attempts(&mut state.cx, attempt, inbox.iter());
            return Err(Leave::For(Next::Item(item)));
        }
        if A::HAS_CREATE && A::kind(envelope).needs_state && state.cx.any().is_absent() {
            cell::refuse(item.into_inner(), &Refusal::NotFound);
            notes.message_span = None;
            self.finish(None);
            return Ok(());
        }
        if state.cx.is_transaction(envelope) {
            return Err(Leave::For(Next::Item(item)));
        }
        let span = ext.take().and(notes.message_span.as_deref());
        let in_message = span.map(Span::enter);
        // The envelope is copied as a whole from the node to the handler. Taking it apart and
        // rebuilding it would stall the processor on the partial writes.
        //
        // SAFETY: `envelope` is valid and initialised. It is moved out once: `forget` drops nothing
        // of the item, whose other field is `None`.
        let envelope = unsafe { std::ptr::read(envelope) };
        item.forget();
        let sample = state.cx.sampler.begin::<A>();
        if A::is_async(&envelope) {
            let handler = slice
                .state
                .begin_handler(|actor, cx| present(actor).handle(envelope, cx).0);
            if handler.poll(task).is_pending() {
                notes.sample = cell.suspend_sample(sample);
                cell.mailbox().release_capacity(inbox);
                // Check again: a signal may have been sent while the handler ran, and its wake-up
                // may already be used up.
                let Some(signal) = self.interruption(Signal::LeaseExpired) else {
                    return Err(Leave::Wait);
                };
                self.finish(Some(&signal.reason()));
                return Err(Leave::For(Next::Interrupted(signal)));
            }
            slice.state.end_handler();
        } else {
            present(&mut state.actor).handle_now(envelope, &mut state.cx);
        }
        cell.end_sample(sample);
        drop(in_message);
        if span.is_some() {
            notes.message_span = None;
        }
        self.finish(None);
        Ok(())
    }
}

/// Takes the steps 5 and 6: the work that the last handler has left.
#[inline(always)]
pub(super) fn check_left_work<A: Actor>(
    cx: &mut ActorContext<A>,
    task: &mut Context<'_>,
) -> Result<(), Leave<A>> {
    if cx.pipeline().is_some_and(|it| it.has_failed()) {
        cx.reinitialise();
    }
    if cx.after_save != AfterSave::Nothing {
        return Err(Leave::For(Next::AfterSave));
    }
    if cx.goes_on() {
        // This uses the task's budget, because an actor may ask for `#[continued]` again and again.
        let Poll::Ready(coop) = tokio::task::coop::poll_proceed(task) else {
            return Err(Leave::Wait);
        };
        coop.made_progress();
        cx.take_go_on();
        return Err(Leave::For(Next::Continue));
    }
    Ok(())
}

/// Returns whether the loop may take its next step during a freeze. If a message may be handled
/// despite the freeze, it is moved to the front.
#[cold]
fn has_work_in_freeze<A: Actor>(
    freeze: Freeze,
    runner: &Runner<'_, A>,
    cx: &mut ActorContext<A>,
    inbox: &mut Inbox<A>,
    task: &mut Context<'_>,
) -> bool {
    let mailbox = runner.cell.mailbox();
    mailbox.release_capacity(inbox);
    let stops = runner
        .end_signal()
        .is_some_and(|it| !runner.waits_for_work(it, cx, inbox, task));
    let finishes = cx.goes_on() || cx.has_exit() || stops;
    if finishes || freeze == Freeze::AllWork {
        return finishes;
    }
    let is_leased = |item: &Item<A>| matches!(item, Item::Message { ext: Some(ext), .. } if ext.token != FencingToken::NONE);
    let is_awaited = |item: &mut Item<A>| match item {
        Item::Message { envelope, .. } => freeze == Freeze::NewWork || A::port(envelope).is_call(),
        _ => false,
    };
    // Nothing may overtake a `Down` or an exit signal. Otherwise a message from an actor's next
    // instance could arrive before the news that the previous instance has ended.
    let is_end = |item: &Item<A>| !matches!(item, Item::Message { .. });
    // The loop also goes on if the mailbox is full. Otherwise the frozen messages would leave no
    // room for the messages that may be handled despite the freeze.
    let has_work = cx.has_asked()
        || mailbox.bring_forward(inbox, is_leased, is_awaited, is_end)
        || !mailbox.has_room();
    if !has_work {
        // Becoming idle with messages left is safe here. No inline call can overtake them, because
        // an actor with a lease never runs inline.
        mailbox.wait_for_message();
    }
    has_work
}
