//! The actor cell as the [scheduler](crate::runtime::scheduler) sees it: an object that runs in
//! time slices.
//!
//! The holder of the time slice is recorded in the mailbox's atomic word, so that sending a message
//! and waking the message loop are one operation. The thread that takes the time slice for the loop
//! queues the cell, exactly once.

use std::mem::ManuallyDrop;
use std::sync::Arc;
use std::task::{Context, Poll, Wake, Waker};

use super::ActorCell;
use crate::actor::Actor;
use crate::actor::cell::incarnation::{Exit, Incarnation};
use crate::actor::start::child::Report;
use crate::header::exit::ExitReason;
use crate::header::{Begun, panics};
use crate::runtime::mailbox::Schedule;
use crate::runtime::scheduler::{Runnable, Schedulable, Scheduler, SliceEnd};

/// The most time slices that a caller runs after an inline call, while messages keep arriving.
const SLICES_MAX: u32 = 4;

/// The address of an actor cell in its `Arc`.
pub(super) struct SelfPtr<A: Actor>(pub(super) *const ActorCell<A>);

// SAFETY: it gives access to an actor cell, which is `Send` and `Sync`.
unsafe impl<A: Actor> Send for SelfPtr<A> {}
// SAFETY: it gives access to an actor cell, which is `Send` and `Sync`.
unsafe impl<A: Actor> Sync for SelfPtr<A> {}

impl<A: Actor> ActorCell<A> {
    /// Returns the `Arc` of this cell without raising its count. The result must not be dropped as
    /// an `Arc`, and may be used as long as `self` is borrowed.
    #[inline]
    pub(crate) fn arc(&self) -> ManuallyDrop<Arc<Self>> {
        // SAFETY: `ActorCell::new` is the only constructor. It has put the cell into an `Arc`, and
        // noted the address that `Arc::as_ptr` returns for it. The `Arc` is not dropped here, so
        // its count stays as it is.
        ManuallyDrop::new(unsafe { Arc::from_raw(self.self_ptr.0) })
    }

    /// Returns the waker of the loop without raising the cell's count. The rules of
    /// [`arc`](Self::arc) apply.
    #[inline]
    pub(crate) fn waker(&self) -> ManuallyDrop<Waker> {
        ManuallyDrop::new(Waker::from(ManuallyDrop::into_inner(self.arc())))
    }

    /// Runs an incarnation that [has begun](Begun). The cell stays alive until it has ended.
    pub(crate) fn launch(self: &Arc<Self>, begun: Begun, incarnation: Incarnation<A>) {
        self.place(begun, incarnation);
        // SAFETY: the holder of `Begun` has the first time slice.
        unsafe { self.schedule() };
    }

    /// Puts an incarnation into the cell. The caller has its first time slice.
    #[inline(always)]
    pub(super) fn place(self: &Arc<Self>, _: Begun, incarnation: Incarnation<A>) {
        // This leaked reference keeps the cell alive, until `end_incarnation` takes it back.
        std::mem::forget(Arc::clone(self));
        // SAFETY: no other reference to the slot exists. From `begin`, which needs a vacant cell,
        // until the first time slice, which begins here, only the holder of `Begun` may use the
        // slot. Overwriting it leaks nothing, because the slot of a vacant cell is empty.
        unsafe { self.incarnation.get().write(Some(incarnation)) };
    }

    /// Queues the loop.
    ///
    /// # Safety
    ///
    /// The caller has taken the time slice for the loop, and calls this once for it.
    #[inline]
    pub(crate) unsafe fn schedule(&self) {
        // SAFETY: the caller has the time slice, and makes one `Runnable` of it. `place` has leaked
        // a reference that keeps the cell alive until the incarnation ends or is cancelled.
        let runnable = unsafe { Runnable::new(&self.arc()) };
        self.scheduler().schedule(runnable);
    }

    /// Runs the loop for a few time slices, on a thread of its runtime.
    ///
    /// # Safety
    ///
    /// As for [`schedule`](Self::schedule).
    #[inline]
    pub(crate) unsafe fn run_now(&self) {
        // SAFETY: as in `schedule`: the time slice is the caller's, and `place` keeps the cell
        // alive.
        unsafe { Runnable::new(&self.arc()) }.run_up_to(SLICES_MAX);
    }

    /// [Ends the incarnation](Self::end_incarnation), and tells the supervisor.
    ///
    /// # Safety
    ///
    /// As for `end_incarnation`.
    unsafe fn end_and_report(&self, exit: &Exit) -> SliceEnd {
        // SAFETY: the caller has the time slice and no reference to the incarnation, and uses the
        // time slice no more.
        let Some((cell, report)) = (unsafe { self.end_incarnation(Some(exit)) }) else {
            return SliceEnd::Ended(None);
        };
        step("telling the supervisor of an actor", || {
            report.ended(self, exit);
        });
        SliceEnd::Ended(Some(cell))
    }

    /// Ends the incarnation: drops what is left of it, lets the next one begin, and tells the
    /// observers. Returns the reference that has kept the cell alive, and the supervisor's address.
    ///
    /// `exit` is `None` when the runtime has been dropped.
    ///
    /// # Safety
    ///
    /// The caller has the loop's time slice, no reference to the incarnation, and uses the time
    /// slice no more.
    #[inline(always)]
    unsafe fn end_incarnation(&self, exit: Option<&Exit>) -> Option<(Arc<Self>, Report)> {
        // SAFETY: the caller has the time slice and no other reference.
        let slot = unsafe { &mut *self.incarnation.get() };
        let incarnation = slot.as_mut()?;
        step("dropping an actor", || incarnation.drop_in(self, exit));
        let report = slot.take()?.into_report();
        let reason = exit.map_or(&ExitReason::Killed, Exit::reason);
        // From here on another thread may begin the next incarnation, and use the slot.
        step("telling the observers of an actor", || {
            self.header.end(reason);
        });
        // This takes back the reference that `place` has leaked.
        Some((ManuallyDrop::into_inner(self.arc()), report))
    }
}

/// Runs one step of an end. A panic in it must not keep the next step from running.
#[inline(always)]
fn step(what: &str, step: impl FnOnce()) {
    if let Err(reason) = panics::caught(step) {
        log_step_panic(what, &reason);
    }
}

#[cold]
fn log_step_panic(what: &str, reason: &ExitReason) {
    tracing::error!(target: "quorate::exit", reason = reason.to_string(), "{what} panicked");
}

impl<A: Actor> Schedulable for ActorCell<A> {
    fn scheduler(&self) -> &Arc<Scheduler> {
        self.system.scheduler()
    }

    /// # Safety
    ///
    /// The caller has the cell's [`Runnable`].
    unsafe fn run_slice(&self) -> SliceEnd {
        self.mailbox.begin_slice();
        // SAFETY: the caller has the `Runnable`, which is the loop's time slice. So no other
        // reference to the slot exists; this one is not used after the time slice has ended.
        let Some(incarnation) = (unsafe { &mut *self.incarnation.get() }) else {
            return SliceEnd::Idle;
        };
        // SAFETY: the caller has the time slice, and nothing of the actor runs.
        if unsafe { incarnation.stop_if_idle(self) } {
            // SAFETY: the time slice is this thread's, and neither `incarnation` nor the time slice
            // is used any more.
            return unsafe { self.end_and_report(const { &Exit::Ended(ExitReason::Normal) }) };
        }
        let (cell, waker) = (self.arc(), self.waker());
        let task = &mut Context::from_waker(&waker);
        let exit = match panics::caught(|| incarnation.poll(&cell, task)) {
            Ok(Poll::Pending) if self.mailbox.end_slice() == Schedule::Now => {
                return SliceEnd::Again;
            }
            Ok(Poll::Pending) => return SliceEnd::Idle,
            Ok(Poll::Ready(exit)) => exit,
            // Panics of the actor's own code are caught further in. This panic came from a
            // `tracing` subscriber or from the framework.
            Err(reason) => Exit::Ended(*reason),
        };
        // SAFETY: the time slice is this thread's, and neither `incarnation` nor the time slice is
        // used any more.
        unsafe { self.end_and_report(&exit) }
    }

    /// # Safety
    ///
    /// The caller has the cell's [`Runnable`], and gives it up.
    unsafe fn cancel(&self) -> Option<Arc<dyn Schedulable>> {
        // The supervisor is gone with the runtime, so no other incarnation follows.
        self.forget_start();
        // SAFETY: the caller has the `Runnable`, which is the loop's time slice, and gives it up.
        // Outside of a time slice there is no reference to the incarnation.
        let (cell, _) = unsafe { self.end_incarnation(None) }?;
        Some(cell)
    }

    fn allows_inline(&self) -> bool {
        self.header.lease().is_none() && self.handler_time.allows_queued()
    }

    fn wake_here(&self) -> Option<Runnable> {
        if self.mailbox.notify() == Schedule::No {
            return None;
        }
        // SAFETY: `notify` has just taken the time slice for the loop, and `place` keeps the cell
        // alive.
        Some(unsafe { Runnable::new(&self.arc()) })
    }
}

/// Wakes the loop for something other than a message.
impl<A: Actor> Wake for ActorCell<A> {
    fn wake(self: Arc<Self>) {
        self.wake_by_ref();
    }

    fn wake_by_ref(self: &Arc<Self>) {
        self.notify();
    }
}
