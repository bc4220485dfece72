//! The actor's state and its suspended handler, in the cell from start to end of an incarnation.
//!
//! The holder of the [turn](crate::runtime::mailbox) may use them, and nobody else: the loop, or a
//! caller that runs the actor inline.

use std::cell::UnsafeCell;
use std::sync::Arc;

use tracing::Span;

use crate::actor::Actor;
use crate::actor::cell::incarnation::Timers;
use crate::actor::cell::sampler::WaitingSample;
use crate::actor::context::Context;
use crate::header::exit::ExitReason;
use crate::header::panics;
use crate::runtime::memory::pooled_future::PooledFuture;

/// The state of a running incarnation.
pub(crate) struct ActorState<A: Actor> {
    pub(crate) actor: A,
    pub(crate) cx: Context<A>,
    /// The tracing span of the incarnation, if it is enabled.
    pub(crate) span: Option<Arc<Span>>,
    /// Why the incarnation ends, when its code has panicked in an inline call.
    pub(crate) crash: Option<Box<ExitReason>>,
    pub(crate) timers: Option<Box<Timers>>,
}

/// The place for an [`ActorState`] and for a handler that borrows it.
pub(crate) struct StateCell<A: Actor> {
    /// The handler that waits, if one does. It borrows `state`, and is dropped before `state` is
    /// used otherwise.
    suspended_handler: UnsafeCell<Option<PooledFuture<'static, ()>>>,
    /// The measurement of the message that the suspended handler handles.
    sample: UnsafeCell<Option<WaitingSample>>,
    /// The span of the message that is handled, if it was sent within a trace.
    message_span: UnsafeCell<Option<Box<Span>>>,
    state: UnsafeCell<Option<ActorState<A>>>,
}

// SAFETY: the actor's state and its handlers are `Send`.
unsafe impl<A: Actor> Send for StateCell<A> {}
// SAFETY: the contents are reached through unsafe methods only, whose callers have the turn. One
// thread has the turn at a time, and an atomic operation on the mailbox's word orders two turns. So
// the contents, which are `Send`, are never shared.
unsafe impl<A: Actor> Sync for StateCell<A> {}

impl<A: Actor> StateCell<A> {
    #[inline]
    pub(crate) const fn new() -> Self {
        Self {
            suspended_handler: UnsafeCell::new(None),
            sample: UnsafeCell::new(None),
            message_span: UnsafeCell::new(None),
            state: UnsafeCell::new(None),
        }
    }

    /// Returns the state. `None` before the start and after the end of an incarnation.
    ///
    /// # Safety
    ///
    /// The caller has the turn until it has used the reference for the last time, and has no other
    /// reference to the state, not even in a suspended handler.
    #[allow(clippy::mut_from_ref, reason = "the turn makes the access exclusive")]
    #[inline]
    pub(crate) unsafe fn get(&self) -> &mut Option<ActorState<A>> {
        // SAFETY: the caller answers for it that this is the only reference.
        unsafe { &mut *self.state.get() }
    }

    /// Returns the suspended handler.
    ///
    /// # Safety
    ///
    /// The caller has the turn until it has used the reference for the last time, and has no other
    /// reference to the handler.
    #[allow(clippy::mut_from_ref, reason = "the turn makes the access exclusive")]
    #[inline]
    pub(crate) unsafe fn suspended_handler(&self) -> &mut Option<PooledFuture<'static, ()>> {
        // SAFETY: the caller answers for it that this is the only reference.
        unsafe { &mut *self.suspended_handler.get() }
    }

    /// Keeps the measurement of a message until its handler, which waits now, has returned.
    ///
    /// # Safety
    ///
    /// The caller has the turn.
    #[inline]
    pub(crate) unsafe fn keep_sample(&self, sample: WaitingSample) {
        // SAFETY: the caller has the turn, and no method returns a reference to the sample.
        unsafe { *self.sample.get() = Some(sample) };
    }

    /// Takes the measurement of the message whose handler was suspended.
    ///
    /// # Safety
    ///
    /// The caller has the turn.
    #[inline]
    pub(crate) unsafe fn take_sample(&self) -> Option<WaitingSample> {
        // SAFETY: the caller has the turn, and no method returns a reference to the sample.
        unsafe { (*self.sample.get()).take() }
    }

    /// Sets the span of the message that is handled next; `None` when its handler has returned.
    ///
    /// # Safety
    ///
    /// The caller has the turn, and no reference to the last span.
    pub(crate) unsafe fn set_message_span(&self, span: Option<Box<Span>>) {
        // SAFETY: the caller answers for it that this is the only reference.
        unsafe { *self.message_span.get() = span };
    }

    /// Returns the span of the message that is handled.
    ///
    /// # Safety
    ///
    /// The caller has the turn until it has used the reference for the last time.
    #[inline]
    pub(crate) unsafe fn message_span(&self) -> Option<&Span> {
        // SAFETY: the span changes only in the turn of the caller, who then has no reference to it.
        unsafe { (*self.message_span.get()).as_deref() }
    }

    /// Drops the suspended handler, if there is one.
    ///
    /// # Safety
    ///
    /// The caller has the turn, and no reference to the handler.
    #[inline]
    pub(crate) unsafe fn drop_suspended_handler(&self) {
        // SAFETY: the caller answers for the conditions, which are the same.
        let handler = unsafe { self.suspended_handler() }.take();
        if let Some(handler) = handler
            && panics::caught(move || drop(handler)).is_err()
        {
            log_handler_drop_panic::<A>();
        }
    }

    /// Takes the state out, after dropping the handler that borrows it.
    ///
    /// # Safety
    ///
    /// The caller has the turn, and no reference to the handler or the state.
    pub(crate) unsafe fn take(&self) -> Option<ActorState<A>> {
        // SAFETY: the caller answers for the conditions, which are the same.
        let mut state = unsafe {
            self.drop_suspended_handler();
            self.take_sample();
            self.set_message_span(None);
            self.get().take()
        };
        if let Some(state) = &mut state {
            state.cx.sampler.end::<A>();
        }
        state
    }
}

#[cold]
pub(super) fn log_handler_drop_panic<A: Actor>() {
    tracing::error!(
        target: "quorate::exit", actor = A::NAME,
        "dropping the local variables of a handler panicked"
    );
}

/// Drops an actor's state, or a future that has it. A panic is logged.
pub(super) fn drop_state<A: Actor>(state: impl Sized) {
    if panics::caught(|| drop(state)).is_err() {
        tracing::error!(target: "quorate::exit", actor = A::NAME, "dropping the actor's state panicked");
    }
}
