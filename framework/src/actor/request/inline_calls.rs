//! Inline calls: the caller runs an idle actor's method on its own thread.
//!
//! A method that is not async runs to its end. An async method runs up to its first wait: its
//! future then stays in the actor's cell, and the actor's loop goes on with it. No message is
//! queued, and no task is woken.
//!
//! The guarantees of a queued call apply here too, except that no deadline can end a method that
//! blocks. The caller holds the actor's time slice, the exclusive right to run the actor. A call
//! overtakes no message that was sent before it. A panic ends the actor and not the caller. A
//! caller that never waits is made to yield.

use std::task::{Context, Poll, Waker};

use tracing::Span;

use super::reply::Answerer;
use super::{CallError, Method};
use crate::actor::Actor;
use crate::actor::cell::ActorCell;
use crate::actor::cell::state::{ActorState, TimeSlice, present};
use crate::header::exit::ExitReason;
use crate::header::{current, panics};
use crate::lease::fencing::FencingToken;
use crate::runtime::inline::budget;
use crate::runtime::mailbox::{RunGuard, Schedule};
use crate::runtime::scheduler::Nesting;

/// How often a caller tries to get the time slice while another caller has it. Each try waits twice
/// as long as the last. All tries take a few microseconds. Trying is worthwhile, because a queued
/// call takes longer, and makes later callers queue too.
const TRIES: u32 = 4;
/// The tries when the actor's handlers are known to be short.
const TRIES_IF_SHORT: u32 = 9;
/// Calls that cost fewer nanoseconds are short.
const SHORT: u32 = 2_000;

/// The time slice that an inline caller holds. Dropping this gives the time slice back.
///
/// The struct is small enough to be passed in two registers.
pub(super) struct InlineCall<'a, A: Actor> {
    cell: &'a ActorCell<A>,
    next: Next,
    guard: RunGuard,
    _nesting: Nesting,
}

/// The actor's next step after the caller's time slice.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Next {
    /// Its loop runs, as there may be more to do.
    Run,
    /// Nothing: it is idle.
    Idle,
    /// Its loop resumes the waiting method when the method is woken.
    Resume,
    /// It ends: a panic outside of the actor's code has interrupted the time slice.
    Fail,
}

/// The result of an inline call. The error is boxed, as it is larger than most replies.
pub(super) type BoxedResult<T> = Result<T, Box<CallError>>;

impl<'a, A: Actor> InlineCall<'a, A> {
    /// Takes the actor's time slice, if the caller may run the actor now. `incarnation` is the
    /// required incarnation, or 0 for any. `None` means that the call has to be queued.
    #[inline]
    pub(super) fn begin(
        cell: &'a ActorCell<A>,
        incarnation: u64,
        cx: &mut Context<'_>,
    ) -> Option<Self> {
        let nesting = Nesting::enter()?;
        let cost = cell.handler_time().cost();
        // If the task has spent its cooperative budget, the call is queued. The task then yields
        // while it waits for the reply.
        if !budget::charge(cx, cost) {
            return None;
        }
        let tries = if cost < SHORT { TRIES_IF_SHORT } else { TRIES };
        let mut call = Self {
            cell,
            next: Next::Run,
            guard: cell.mailbox().enter(tries)?,
            _nesting: nesting,
        };
        let is_alive = call.slice().state.slot().is_some();
        let may_run = is_alive
            && cell.header.signals.signal().is_none()
            && (incarnation == 0 || incarnation == cell.header.incarnation());
        may_run.then_some(call)
    }

    /// Returns whether the actor has a store, so that a reply may have to wait for a write.
    #[inline]
    pub(super) fn has_store(&mut self) -> bool {
        self.slice().state.get().cx.has_store()
    }

    /// Runs a method that is not async.
    #[inline]
    pub(super) fn run<M: Method<Actor = A>>(
        mut self,
        method: M,
        token: FencingToken,
    ) -> BoxedResult<M::Reply> {
        let cell = self.cell;
        if !self.admits(token) {
            // The time slice ends first, as dropping the method runs code of users.
            drop(self);
            drop(method);
            return Err(Box::new(CallError::LeaseExpired));
        }
        let result = run(cell, self.slice(), method, token);
        self.finish();
        result
    }

    /// Runs a method up to its first wait. The port in the envelope answers by then, or later.
    #[inline]
    pub(super) fn run_until_wait(
        mut self,
        envelope: A::Envelope,
        token: FencingToken,
    ) -> BoxedResult<()> {
        let cell = self.cell;
        if !self.admits(token) {
            // The time slice ends first, as dropping the envelope runs code of users.
            drop(self);
            drop(envelope);
            return Err(Box::new(CallError::LeaseExpired));
        }
        match run_until_wait(cell, self.slice(), envelope, token, &cell.waker()) {
            Poll::Ready(()) => self.finish(),
            Poll::Pending => self.next = Next::Resume,
        }
        Ok(())
    }

    /// Returns whether a message with this fencing token may be handled. If so, the call counts as
    /// interrupted by a panic until [`finish`](Self::finish) is called.
    #[inline]
    fn admits(&mut self, token: FencingToken) -> bool {
        let highest = self.cell.system().highest();
        let admits = self.cell.header.admits_token(highest, token, true);
        self.next = if admits { Next::Fail } else { Next::Idle };
        admits
    }

    #[inline]
    fn slice(&mut self) -> TimeSlice<'_, A> {
        // SAFETY: `guard` is the time slice until `self` is dropped, and each `TimeSlice` borrows
        // `self`.
        unsafe { TimeSlice::new(self.cell) }
    }

    #[inline]
    fn finish(&mut self) {
        let TimeSlice { mut state, notes } = self.slice();
        if let Some(timers) = &mut notes.timers {
            timers.restart_idle();
        }
        let is_idle = !state.get().cx.has_asked() && notes.crash.is_none();
        self.next = if is_idle { Next::Idle } else { Next::Run };
    }

    /// Gives the time slice back when the actor has something left to do.
    fn leave_busy(&mut self) {
        let mailbox = self.cell.mailbox();
        if self.next == Next::Fail {
            self.fail();
        }
        let schedule = match self.next {
            Next::Resume => mailbox.leave_suspended(&mut self.guard),
            Next::Idle | Next::Fail | Next::Run => mailbox.leave(&mut self.guard, false),
        };
        if schedule == Schedule::Now {
            // SAFETY: this thread has just taken the time slice for the loop, by leaving.
            unsafe { self.cell.schedule() };
        }
    }

    #[cold]
    fn fail(&mut self) {
        self.cell.mark_end();
        let reason = ExitReason::error("an inline call was interrupted");
        self.slice().notes.crash = Some(Box::new(reason));
    }
}

impl<A: Actor> Drop for InlineCall<'_, A> {
    #[inline]
    fn drop(&mut self) {
        if self.next != Next::Idle {
            return self.leave_busy();
        }
        if self.cell.mailbox().leave(&mut self.guard, true) == Schedule::Now {
            // Messages have arrived meanwhile. Handling them on this thread leaves the actor idle
            // for the next inline caller.
            //
            // SAFETY: `leave` has just given this thread the time slice for the loop.
            unsafe { self.cell.run_now() };
        }
    }
}

/// Runs a method in the caller's time slice.
#[inline]
fn run<M: Method>(
    cell: &ActorCell<M::Actor>,
    TimeSlice { mut state, notes }: TimeSlice<'_, M::Actor>,
    method: M,
    token: FencingToken,
) -> BoxedResult<M::Reply> {
    cell.header.set_handling(M::INDEX);
    let ActorState { actor, cx } = state.get();
    cx.set_caller(token);
    let sample = cx.sampler.begin::<M::Actor>();
    let result = {
        let _in_span = notes.span.as_deref().map(Span::enter);
        let run = || {
            let result = method.run(present(actor), cx);
            cell.end_sample(sample);
            result
        };
        current::enter(cell, || panics::caught(run))
    };
    cell.header.end_handler();
    match result {
        Ok(Ok(reply)) => Ok(reply),
        Ok(Err(_)) => Err(Box::new(CallError::NoReply)),
        Err(reason) => {
            // The caller is about to learn of the end, so its next call must go to the next
            // incarnation.
            cell.mark_end();
            notes.crash = Some(reason.clone());
            Err(Box::new(CallError::Exited(*reason)))
        }
    }
}

/// Runs a message in the caller's time slice, up to its first wait. Ready when it is handled, or
/// has panicked.
#[inline]
fn run_until_wait<A: Actor>(
    cell: &ActorCell<A>,
    TimeSlice { mut state, notes }: TimeSlice<'_, A>,
    mut envelope: A::Envelope,
    token: FencingToken,
    waker: &Waker,
) -> Poll<()> {
    cell.header.set_handling(A::method_index(&envelope));
    let cx = &mut state.get().cx;
    cx.set_caller(token);
    let sample = cx.sampler.begin::<A>();
    let is_transaction = cx.is_transaction(&envelope);
    if is_transaction {
        A::port(&mut envelope).bind(&Answerer(cell.header_ref(), cx.gate()));
    }
    let _in_span = notes.span.as_deref().map(Span::enter);
    let poll = || {
        let polled = if is_transaction {
            let handler = state.begin_handler(|actor, cx| cx.transaction(actor, envelope, None));
            handler.poll(&mut Context::from_waker(waker))
        } else if A::is_async(&envelope) {
            let handler = state.begin_handler(|actor, cx| present(actor).handle(envelope, cx).0);
            handler.poll(&mut Context::from_waker(waker))
        } else {
            let ActorState { actor, cx } = state.get();
            present(actor).handle_now(envelope, cx);
            Poll::Ready(())
        };
        match polled {
            Poll::Ready(()) => cell.end_sample(sample),
            Poll::Pending => notes.sample = cell.suspend_sample(sample),
        }
        polled
    };
    match current::enter(cell, || panics::caught(poll)) {
        Ok(Poll::Pending) => {
            if let Some(timers) = &mut notes.timers {
                timers.end_idle();
            }
            return Poll::Pending;
        }
        Ok(Poll::Ready(())) => state.end_handler(),
        Err(reason) => {
            // Reply ports that the handler still holds are dropped with it, and answer this reason.
            cell.header.set_ending(&reason);
            // The caller is about to learn of the end, so its next call must go to the next
            // incarnation.
            cell.mark_end();
            current::enter(cell, || state.abort_handler());
            notes.crash = Some(reason);
        }
    }
    cell.header.end_handler();
    Poll::Ready(())
}
