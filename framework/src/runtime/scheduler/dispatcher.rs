//! The dispatcher: a tokio task that runs queued actors, one time slice after another, on the
//! thread where tokio polls it.

use std::future::poll_fn;
use std::pin::pin;
use std::sync::Arc;
use std::task::{Context, Poll};
use std::time::{Duration, Instant};

use tokio::task::{coop, yield_now};

use super::Scheduler;
use super::local::LocalQueue;

/// A dispatcher that has been busy for this long, and has more work waiting, wakes another
/// dispatcher.
const ALONE: Duration = Duration::from_micros(50);
/// A dispatcher yields to other tasks after this time. It does not yield sooner, because tokio
/// wakes another worker whenever a task yields.
const POLL_MAX: Duration = Duration::from_micros(500);
/// The most yields that follow one slow piece of deferred work. Tokio runs about 60 other tasks for
/// each yield.
const YIELDS_MAX: u32 = 16;
/// The number of time slices between two checks of the clock and of the common queue.
const SLICES_A_LOOK: u32 = 16;

/// Runs the dispatcher of this number. It never returns, and is dropped with its runtime.
pub(super) async fn dispatch(scheduler: Arc<Scheduler>, number: usize) {
    /// Closes the scheduler when the first dispatcher is dropped.
    struct CloseOnDrop(Arc<Scheduler>);

    impl Drop for CloseOnDrop {
        fn drop(&mut self) {
            self.0.close();
        }
    }

    let scheduler = CloseOnDrop(scheduler);
    poll_fn(|cx| {
        scheduler.0.parkers[number].set_waker(cx.waker());
        let local = LocalQueue::here(&scheduler.0);
        local.while_running(|| scheduler.0.run(number, &local, cx));
        Poll::<()>::Pending
    })
    .await;
}

/// A number that no dispatcher has. The stall monitor's helper tasks use it, since they have no
/// queue of their own to empty.
const NO_DISPATCHER: usize = usize::MAX;

impl Scheduler {
    /// Runs actors from stalled queues on this thread, for about `POLL_MAX`. Returns true when
    /// there may be more work.
    pub(super) fn run_stalled(self: &Arc<Self>, takes_deferred: bool) -> bool {
        let local = LocalQueue::here(self);
        let (start, mut has_more) = (local.begin_poll(), true);
        local.while_running(|| {
            while has_more && start.elapsed() < POLL_MAX {
                match local.pop().or_else(|| self.find(NO_DISPATCHER, &local)) {
                    Some(runnable) => runnable.run(),
                    None if takes_deferred && self.deferred.has_work() => self.deferred.run_next(),
                    None => has_more = false,
                }
            }
        });
        if self.deferred.has_work() {
            // An actor may have added deferred work without waking a dispatcher, because it relied
            // on this task to look for that work.
            self.wake_another();
        }
        if !local.is_empty() {
            // Wake the dispatcher of this thread's queue, because tokio may poll this task on
            // another thread next.
            self.parkers[local.dispatcher()].wake_if_parked();
        }
        has_more
    }

    /// Runs queued actors until there are none or the poll has lasted long enough.
    fn run(&self, number: usize, local: &LocalQueue, cx: &mut Context<'_>) {
        let start = local.begin_poll();
        let awake = &self.parkers[number].awake;
        awake.set();
        let mut slices: u32 = 0;
        loop {
            if let Some(runnable) = local.pop().or_else(|| self.find(number, local)) {
                runnable.run();
                slices += 1;
            } else if self.deferred.has_work() {
                if let Some(owed) = local.yields_owed.get().checked_sub(1) {
                    local.yields_owed.set(owed);
                    let _ = pin!(yield_now()).poll(cx);
                    break;
                }
                self.run_deferred(local, 1);
                // Deferred work may be slow, so the clock is checked after each piece of it.
                slices = 0;
            } else if awake.try_park(|| self.has_work(number, local)) {
                return;
            } else {
                continue;
            }
            let is_spent = !coop::has_budget_remaining();
            if slices.is_multiple_of(SLICES_A_LOOK) || is_spent {
                let has_deferred = self.deferred.has_work();
                if has_deferred && slices > 0 && local.defers_until.get() <= Instant::now() {
                    self.run_deferred(local, if local.is_behind() { 1 } else { slices });
                }
                let since = start.elapsed();
                if since > ALONE && (local.len() > 1 || has_deferred) && self.wake_another() {
                    // Tokio keeps the newly woken dispatcher on this thread. Waking this task too
                    // makes tokio wake another thread to run it.
                    cx.waker().wake_by_ref();
                    break;
                }
                if since > POLL_MAX || is_spent {
                    // Tokio polls this task again after it has served the worker's other tasks, its
                    // timers and its sockets.
                    let _ = pin!(yield_now()).poll(cx);
                    break;
                }
                if let Some(runnable) = super::retried(|| self.injected.steal()) {
                    runnable.run();
                }
            }
        }
        if !local.is_empty() && local.dispatcher() != number {
            self.take_over(number, local.number());
        }
    }

    /// Runs up to `slices` time slices of deferred work. Afterwards, queued actors have priority
    /// for as long as that took, and tokio's other tasks get one round for each `POLL_MAX` of it.
    /// Those tasks load and save for the work that has begun, and would otherwise fall ever further
    /// behind slow handlers, in a queue that admission cannot see.
    #[cold]
    fn run_deferred(&self, local: &LocalQueue, slices: u32) {
        let (start, mut took) = (Instant::now(), Duration::ZERO);
        for _ in 0..slices.min(SLICES_A_LOOK) {
            self.deferred.run_next();
            took = start.elapsed();
            if took > POLL_MAX || !self.deferred.has_work() {
                break;
            }
        }
        local.defers_until.set(start + 2 * took);
        let rounds = (took.as_micros() / POLL_MAX.as_micros()) as u32;
        local
            .yields_owed
            .set(rounds.saturating_sub(1).min(YIELDS_MAX));
    }
}
