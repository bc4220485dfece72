//! Runs the tokio runtime of one simulated process until it is idle. One such run is a *step*.
//!
//! The runtime does not use tokio's paused clock: it reads the virtual time like any other code. It
//! never really sleeps, because the step ends at the moment when the runtime asks to sleep. The
//! runtime needs no further step until that sleep would have ended, by its timeout or by a wake-up.

use std::cell::{Cell, RefCell};
use std::ffi::c_int;
use std::future::{pending, poll_fn};
use std::pin::{Pin, pin};
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::task::{Context, Poll, Wake, Waker};
use std::time::Duration;

use tokio::runtime::{Builder, Handle, Runtime};

use super::hooks::{AHEAD, elapsed, take_wake_up};

/// The number of clock readings after which a step ends, even if tasks are still ready. The virtual
/// time moves only between steps, so without this limit, a task that yields in a loop until some
/// instant would never finish.
#[cfg(target_os = "linux")]
const READINGS_MAX: u32 = 5_000;

thread_local! {
    /// The waker that ends the present step.
    static END: RefCell<Option<Waker>> = const { RefCell::new(None) };
    static READINGS: Cell<u32> = const { Cell::new(0) };
    /// The sleep with which the present step has ended.
    static SLEEP: Cell<Option<Sleep>> = const { Cell::new(None) };
    /// Whether tokio has been seen to sleep in `epoll_wait`. Until then, each step ends just before
    /// the runtime parks, and no step is skipped. This keeps simulations working if a later release
    /// of tokio sleeps in another function.
    static SEES_SLEEPS: Cell<bool> = const { Cell::new(false) };
    static IS_BUILDING: Cell<bool> = const { Cell::new(false) };
    static HAS_STARTED_THREAD: Cell<bool> = const { Cell::new(false) };
}

pub(super) struct Stepper {
    runtime: Runtime,
    is_woken: Arc<WakeFlag>,
    /// The sleep that the runtime asked for at the end of its last step. `None` if that step ended
    /// while tasks were still ready.
    sleep: Cell<Option<Sleep>>,
}

/// The sleep that an idle runtime has asked the kernel for.
#[derive(Clone, Copy)]
struct Sleep {
    /// The epoll instance of the runtime.
    poller: c_int,
    until: Duration,
}

/// The waker of the test's own future, which only sets a flag. That future is polled directly
/// instead of being spawned, so that it need not be `Send`.
struct WakeFlag(AtomicBool);

impl Stepper {
    pub(super) fn new() -> Self {
        let mut builder = Builder::new_current_thread();
        builder.thread_name_fn(|| {
            HAS_STARTED_THREAD.set(true);
            "blocking".to_owned()
        });
        builder.on_thread_park(|| {
            if !SEES_SLEEPS.get() {
                end_step();
            }
        });
        IS_BUILDING.set(true);
        let runtime = builder.enable_all().build();
        IS_BUILDING.set(false);
        Self {
            runtime: runtime.expect("cannot open the files of a runtime; raise `ulimit -n`"),
            is_woken: Arc::new(WakeFlag(AtomicBool::new(true))),
            sleep: Cell::new(None),
        }
    }

    pub(super) fn handle(&self) -> &Handle {
        self.runtime.handle()
    }

    /// Returns the time until which the runtime has nothing to do, or `None` if it has work now.
    /// After `None`, the caller must run a step, because this call consumes the runtime's wake-up.
    pub(super) fn idle_until(&self) -> Option<Duration> {
        let sleep = self.present_sleep()?;
        (!take_wake_up(sleep.poller)).then_some(sleep.until)
    }

    /// Lets an idle runtime choose its sleep again, which runs no task.
    ///
    /// Between two steps the runtime is not parked, so tokio does not report a timer that another
    /// machine sets in it. The other machine does that when it polls a `Sleep` of this one.
    pub(super) fn review_timers(&self) {
        if self.present_sleep().is_some() {
            self.step();
        }
    }

    /// Returns the sleep of the last step, unless it is over or a task has become ready.
    fn present_sleep(&self) -> Option<Sleep> {
        let has_task = self.is_woken.get() || self.runtime.metrics().global_queue_depth() > 0;
        (self.sleep.get()).filter(|it| it.until > elapsed() && !has_task)
    }

    pub(super) fn step(&self) {
        self.step_with(pin!(pending::<()>()));
    }

    /// Runs one step, in which the future `main` is polled too. Returns its output if it has
    /// completed.
    pub(super) fn step_with<F: Future>(&self, mut main: Pin<&mut F>) -> Option<F::Output> {
        // Tokio fires the due timers only when it runs out of tasks. Such a timer may wake `main`,
        // which must then be polled a second time in this step.
        let mut rounds = 0..2;
        let output = self.runtime.block_on(poll_fn(|cx| {
            let is_idle = SLEEP.get().is_some() && !self.is_woken.get();
            if is_idle || rounds.next().is_none() || !AHEAD.get().is_zero() {
                return Poll::Ready(None);
            }
            SLEEP.set(None);
            READINGS.set(0);
            END.set(Some(cx.waker().clone()));
            if !self.is_woken.0.swap(false, Ordering::Relaxed) {
                return Poll::Pending;
            }
            let waker = Waker::from(Arc::clone(&self.is_woken));
            main.as_mut()
                .poll(&mut Context::from_waker(&waker))
                .map(Some)
        }));
        self.sleep.set(SLEEP.take());
        if let Some(sleep) = self.sleep.get() {
            // Timers that were set in this step have left a wake-up. It can be discarded, because
            // the timeout of the sleep already accounts for them.
            take_wake_up(sleep.poller);
        }
        output
    }
}

/// Ends the step if its runtime asks for a sleep. `timeout` is in milliseconds, or -1 for none.
#[cfg_attr(
    not(target_os = "linux"),
    allow(dead_code, reason = "only Linux has the hooks")
)]
pub(super) fn note_wait(poller: c_int, timeout: c_int) {
    SEES_SLEEPS.set(true);
    let until = match u64::try_from(timeout) {
        Ok(0) => return,
        Ok(millis) => elapsed() + Duration::from_millis(millis),
        Err(_) => Duration::MAX,
    };
    SLEEP.set(Some(Sleep { poller, until }));
    end_step();
}

/// Returns whether a runtime is being built, which registers files of its own with the kernel.
#[cfg(target_os = "linux")]
pub(super) fn is_building() -> bool {
    IS_BUILDING.get()
}

#[cfg(target_os = "linux")]
pub(super) fn count_clock_reading() {
    if READINGS.replace(READINGS.get().wrapping_add(1)) == READINGS_MAX {
        end_step();
    }
}

/// Returns whether a runtime has started a thread for blocking work.
pub(crate) fn has_started_thread() -> bool {
    HAS_STARTED_THREAD.get()
}

pub(super) fn end_step() {
    if let Some(step) = END.take() {
        step.wake();
    }
}

impl WakeFlag {
    fn get(&self) -> bool {
        self.0.load(Ordering::Relaxed)
    }
}

impl Wake for WakeFlag {
    fn wake(self: Arc<Self>) {
        self.0.store(true, Ordering::Relaxed);
    }
}
