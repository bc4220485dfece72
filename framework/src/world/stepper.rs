//! Runs the tokio runtime of one process until it is idle.
//!
//! The runtime is not paused: it reads the virtual time like any other code. It never sleeps,
//! because the step ends at the moment when the runtime is about to.

use std::cell::{Cell, RefCell};
use std::future::{pending, poll_fn};
use std::pin::{Pin, pin};
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::task::{Context, Poll, Wake, Waker};

use tokio::runtime::{Builder, Handle, Runtime};

use super::hooks::AHEAD;

/// The readings of the clock after which a step ends although tasks are ready. Otherwise a task
/// that yields in a loop would stop the time for which it waits.
#[cfg(target_os = "linux")]
const READINGS_MAX: u32 = 5_000;

thread_local! {
    /// Ends the step that runs.
    static END: RefCell<Option<Waker>> = const { RefCell::new(None) };
    static READINGS: Cell<u32> = const { Cell::new(0) };
    static HAS_STARTED_THREAD: Cell<bool> = const { Cell::new(false) };
}

pub(super) struct Stepper {
    runtime: Runtime,
    is_woken: Arc<WakeFlag>,
}

/// Notes that the future of the test can go on. It is no task, so it need not be `Send`.
struct WakeFlag(AtomicBool);

impl Stepper {
    pub(super) fn new() -> Self {
        let mut builder = Builder::new_current_thread();
        builder.thread_name_fn(|| {
            HAS_STARTED_THREAD.set(true);
            "blocking".to_owned()
        });
        let runtime = builder.enable_time().on_thread_park(end_step).build();
        Self {
            runtime: runtime.expect("a runtime without I/O needs nothing of the system"),
            is_woken: Arc::new(WakeFlag(AtomicBool::new(true))),
        }
    }

    pub(super) fn handle(&self) -> &Handle {
        self.runtime.handle()
    }

    pub(super) fn step(&self) {
        self.step_with(pin!(pending::<()>()));
    }

    /// Polls `main` too, and returns its output when it is ready.
    pub(super) fn step_with<F: Future>(&self, mut main: Pin<&mut F>) -> Option<F::Output> {
        // Tokio fires the due timers when it runs out of tasks, so their tasks need a second round.
        let mut rounds = 0..2;
        self.runtime.block_on(poll_fn(|cx| {
            if rounds.next().is_none() || !AHEAD.get().is_zero() {
                return Poll::Ready(None);
            }
            READINGS.set(0);
            END.set(Some(cx.waker().clone()));
            if !self.is_woken.0.swap(false, Ordering::Relaxed) {
                return Poll::Pending;
            }
            let waker = Waker::from(Arc::clone(&self.is_woken));
            main.as_mut()
                .poll(&mut Context::from_waker(&waker))
                .map(Some)
        }))
    }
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

impl Wake for WakeFlag {
    fn wake(self: Arc<Self>) {
        self.0.store(true, Ordering::Relaxed);
    }
}
