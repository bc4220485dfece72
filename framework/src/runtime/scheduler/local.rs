//! The run queue of one thread. An actor that becomes runnable on a worker is queued there.

use std::cell::{Cell, RefCell};
use std::rc::Rc;
use std::sync::Arc;
use std::sync::atomic::{Ordering, fence};
use std::time::{Duration, Instant};

use crossbeam_deque::Worker;

use super::stall_monitor::QueueProgress;
use super::{Nesting, Queue, Runnable, Scheduler};

/// A thread is behind when its other tasks and its queued actors must wait for longer than this.
const WAIT_MAX: Duration = Duration::from_millis(5);

pub(super) struct LocalQueue {
    scheduler: Arc<Scheduler>,
    number: usize,
    queue: Worker<Runnable>,
    progress: Arc<QueueProgress>,
    /// Whether a dispatcher runs on this thread now. If so, it will check the queue before it
    /// parks.
    is_running: Cell<bool>,
    /// The time at which that dispatcher's present poll began, and the number of time slices taken
    /// from the queue until then.
    poll_start: Cell<(Instant, u64)>,
    /// The time until which queued actors have priority over deferred work.
    pub(super) defers_until: Cell<Instant>,
    /// The number of times that the dispatcher yields to tokio's other tasks before it takes more
    /// deferred work.
    pub(super) yields_owed: Cell<u32>,
    /// A copy of the scheduler's list of queues, and the version of that list.
    all: RefCell<(usize, Arc<[Queue]>)>,
}

thread_local! {
    /// The queue in `OWN` that was used last, or null.
    static HERE: Cell<*const LocalQueue> = const { Cell::new(std::ptr::null()) };
    /// The queues of this thread, one for each runtime that it has been a worker of.
    static OWN: RefCell<Vec<Rc<LocalQueue>>> = const { RefCell::new(Vec::new()) };
}

impl LocalQueue {
    /// Returns this thread's queue for a scheduler whose worker this thread is.
    pub(super) fn here(scheduler: &Arc<Scheduler>) -> Rc<Self> {
        OWN.with(|own| {
            let mut own = own.borrow_mut();
            // A thread may outlive many runtimes.
            own.retain(|local| !local.scheduler.is_closed() || local.is_running.get());
            let known = own
                .iter()
                .find(|local| Arc::ptr_eq(&local.scheduler, scheduler));
            let local = known.cloned().unwrap_or_else(|| {
                let queue = Worker::new_fifo();
                let (number, progress) = scheduler.register(queue.stealer());
                let local = Rc::new(Self {
                    scheduler: Arc::clone(scheduler),
                    number,
                    queue,
                    progress,
                    is_running: Cell::new(false),
                    poll_start: Cell::new((Instant::now(), 0)),
                    defers_until: Cell::new(Instant::now()),
                    yields_owed: Cell::new(0),
                    all: RefCell::new((0, [].into())),
                });
                own.push(Rc::clone(&local));
                local
            });
            HERE.set(Rc::as_ptr(&local));
            local
        })
    }

    /// Runs a dispatcher on this thread.
    pub(super) fn while_running(&self, run: impl FnOnce()) {
        /// Restores the previous value, after a panic too.
        struct Restore<'a>(&'a Cell<bool>, bool);

        impl Drop for Restore<'_> {
            fn drop(&mut self) {
                self.0.set(self.1);
            }
        }

        let _restore = Restore(&self.is_running, self.is_running.replace(true));
        let _nesting = Nesting::enter();
        run();
    }

    /// Notes that a dispatcher has been polled, and returns the time.
    #[inline]
    pub(super) fn begin_poll(&self) -> Instant {
        let now = Instant::now();
        self.poll_start.set((now, self.progress.slices()));
        now
    }

    /// Returns whether the time since this poll began, plus the time that the queued actors would
    /// take at the same pace, exceeds `WAIT_MAX`.
    pub(super) fn is_behind(&self) -> bool {
        let (start, earlier) = self.poll_start.get();
        let slices = self.progress.slices().wrapping_sub(earlier).max(1);
        let all = u128::from(slices) + self.len() as u128;
        start.elapsed().as_nanos() * all > WAIT_MAX.as_nanos() * u128::from(slices)
    }

    /// Queues a runnable actor. Returns false when no dispatcher runs on this thread: the caller
    /// must then check whether the runtime has been shut down.
    #[inline]
    fn push(&self, runnable: Runnable) -> bool {
        self.queue.push(runnable);
        self.scheduler.monitor.wake();
        if self.is_running.get() {
            return true;
        }
        // Pairs with the fence in `AwakeFlag::try_park`: either this sees a parked dispatcher, or
        // the dispatcher sees the queued actor.
        fence(Ordering::SeqCst);
        // The dispatcher's number is read after the push. A dispatcher that takes the queue over
        // later checks the queue again, and so finds the actor.
        self.scheduler.parkers[self.dispatcher()].wake_if_parked_fenced();
        false
    }

    #[inline]
    pub(super) fn pop(&self) -> Option<Runnable> {
        let runnable = self.queue.pop();
        if runnable.is_some() {
            self.progress.add_slice();
        }
        runnable
    }

    pub(super) fn len(&self) -> usize {
        self.queue.len()
    }

    pub(super) fn is_empty(&self) -> bool {
        self.queue.is_empty()
    }

    /// Returns the first answer of `f` for the queues of the other threads.
    pub(super) fn find_map<R>(&self, f: impl FnMut(&Queue) -> Option<R>) -> Option<R> {
        let mut all = self.all.borrow_mut();
        let version = self.scheduler.queues_version.load(Ordering::Acquire);
        if all.0 != version {
            *all = (version, Arc::clone(&self.scheduler.queues.lock()));
        }
        let mut queues = all.1.iter().filter(|queue| queue.number != self.number);
        queues.find_map(f)
    }

    pub(super) fn queue(&self) -> &Worker<Runnable> {
        &self.queue
    }

    /// The number of the dispatcher that empties this queue.
    #[inline]
    pub(super) fn dispatcher(&self) -> usize {
        self.progress.dispatcher()
    }

    pub(super) fn number(&self) -> usize {
        self.number
    }
}

impl Drop for LocalQueue {
    fn drop(&mut self) {
        self.scheduler.unregister(self.number);
        if HERE
            .try_with(Cell::get)
            .is_ok_and(|here| std::ptr::eq(here, self))
        {
            let _ = HERE.try_with(|here| here.set(std::ptr::null()));
        }
        while let Some(runnable) = self.queue.pop() {
            self.scheduler.inject(runnable);
        }
    }
}

/// Calls `f` with this thread's queue of the scheduler. Gives `value` back when this thread has
/// none.
#[inline(always)]
fn with<T, R>(
    scheduler: &Scheduler,
    value: T,
    f: impl FnOnce(&LocalQueue, T) -> R,
) -> Result<R, T> {
    let here = HERE.try_with(Cell::get).unwrap_or(std::ptr::null());
    // SAFETY: `HERE` is null or points to a queue that `OWN` keeps alive, on this thread: a queue
    // clears `HERE` when it is dropped. `OWN` drops queues in `LocalQueue::here`, which dispatchers
    // call, and at the end of the thread. Neither happens during `f`: it is always a function of
    // this file, and runs no code of users.
    match unsafe { here.as_ref() } {
        Some(here) if std::ptr::eq(Arc::as_ptr(&here.scheduler), scheduler) => Ok(f(here, value)),
        _ => Err(value),
    }
}

/// Whether this thread has a queue of the scheduler.
#[inline]
pub(super) fn exists(scheduler: &Scheduler) -> bool {
    with(scheduler, (), |_, ()| ()).is_ok()
}

/// Whether a dispatcher of the scheduler runs on this thread now.
pub(super) fn is_dispatching(scheduler: &Scheduler) -> bool {
    with(scheduler, (), |local, ()| local.is_running.get()) == Ok(true)
}

/// Whether a dispatcher of the scheduler runs on this thread now, and [is
/// behind](LocalQueue::is_behind).
pub(super) fn is_behind(scheduler: &Scheduler) -> bool {
    let is_behind = |local: &LocalQueue, ()| local.is_running.get() && local.is_behind();
    with(scheduler, (), is_behind) == Ok(true)
}

/// Takes the actor out of this thread's queue, if there is exactly one. Fails without a queue.
#[inline]
pub(super) fn pop_only(scheduler: &Scheduler) -> Result<Option<Runnable>, ()> {
    with(scheduler, (), |local, ()| {
        (local.len() == 1).then(|| local.pop())?
    })
}

/// Runs actors from this thread's queue for a task that would otherwise wait. Stops after `slices`
/// time slices, or when `is_done` returns true. Actors that may not run inline go to the end of the
/// queue.
pub(crate) fn run_queued(scheduler: &Scheduler, slices: u32, is_done: impl Fn() -> bool) {
    for _ in 0..slices {
        if is_done() {
            return;
        }
        match with(scheduler, (), |local, ()| local.pop()) {
            Ok(Some(runnable)) if runnable.allows_inline() => runnable.run(),
            Ok(Some(runnable)) => scheduler.schedule(runnable),
            Ok(None) | Err(()) => return,
        }
    }
}

/// Queues a runnable actor on this thread, and sees to it that a dispatcher runs it. Gives the
/// actor back when this thread has no queue of the scheduler.
#[inline]
pub(super) fn push(scheduler: &Scheduler, runnable: Runnable) -> Result<(), Runnable> {
    let is_seen = with(scheduler, runnable, LocalQueue::push)?;
    // No dispatcher empties the queue after a shutdown of the runtime.
    if !is_seen && scheduler.is_closed() {
        while let Ok(Some(runnable)) = with(scheduler, (), |local, ()| local.queue.pop()) {
            runnable.cancel();
        }
    }
    Ok(())
}
