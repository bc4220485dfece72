//! The stall monitor: a thread that finds actors which are queued behind code that does not yield.
//! Go's runtime has one too, its `sysmon`.
//!
//! An actor is queued on the thread where it became runnable, and no other thread is woken for it.
//! So the actor would wait for as long as a handler computes on that thread, or a task there never
//! awaits. The monitor therefore checks all queues periodically. A queue is *stalled* if it is not
//! empty and has not moved since the last check. The monitor then wakes another dispatcher, which
//! takes actors from stalled queues. When all dispatchers are awake, they may themselves wait
//! behind the same code in tokio's queues. Then the monitor spawns a helper task in their place,
//! which tokio gives to a free worker.
//!
//! The pause between two checks is [`PAUSE_MIN`] after a stall, and doubles up to [`PAUSE_MAX`].
//! Each check costs a wake-up, so a program that has had no stall for a while gets [`CALM_PAUSE`].
//! While no actor runs the monitor sleeps, and a thread that queues an actor wakes it.

use std::sync::atomic::{AtomicBool, AtomicU64, AtomicUsize, Ordering, fence};
use std::sync::{Arc, OnceLock, Weak};
use std::thread::{self, Thread};
use std::time::Duration;

use tokio::runtime::Handle;
use tokio::task::yield_now;

use super::Scheduler;
use crate::runtime::erased::erased;

const PAUSE_MIN: Duration = Duration::from_micros(50);
const PAUSE_MAX: Duration = Duration::from_millis(1);
/// The longest pause once `CALM_CHECKS` checks in a row have found no work that waits.
const CALM_PAUSE: Duration = Duration::from_millis(10);
const CALM_CHECKS: u32 = 1_000;
/// The most helper tasks that run actors in place of the dispatchers. More would find no free
/// worker.
const TASKS_MAX: usize = 64;
/// The number of checks in a row that find no activity before the monitor sleeps.
const QUIET_MAX: u32 = 16;
/// The length of the first sleep. It is short because `StallMonitor::wake` has no fence, and so may
/// miss a sleep that begins at the same time.
const FIRST_SLEEP: Duration = Duration::from_millis(250);
/// The length of each further sleep. By then, all threads have long seen that the monitor sleeps.
const SLEEP_MAX: Duration = Duration::from_secs(10);

/// How far a queue has moved, and which dispatcher empties it.
pub(super) struct QueueProgress {
    dispatcher: AtomicUsize,
    /// Time slices that the queue's own thread has taken out.
    slices: AtomicU64,
    /// Whether the queue is stalled, so that any dispatcher may take its actors.
    is_stalled: AtomicBool,
}

impl QueueProgress {
    pub(super) fn new(dispatcher: usize) -> Self {
        Self {
            dispatcher: AtomicUsize::new(dispatcher),
            slices: AtomicU64::new(0),
            is_stalled: AtomicBool::new(false),
        }
    }

    /// The number of the dispatcher that empties the queue, and is woken for it.
    #[inline]
    pub(super) fn dispatcher(&self) -> usize {
        self.dispatcher.load(Ordering::SeqCst)
    }

    pub(super) fn set_dispatcher(&self, dispatcher: usize) {
        self.dispatcher.store(dispatcher, Ordering::SeqCst);
    }

    #[inline]
    pub(super) fn slices(&self) -> u64 {
        self.slices.load(Ordering::Relaxed)
    }

    /// Counts a time slice, on the queue's own thread.
    #[inline]
    pub(super) fn add_slice(&self) {
        // One thread writes it: no read-modify-write is needed.
        let slices = self.slices.load(Ordering::Relaxed);
        self.slices.store(slices.wrapping_add(1), Ordering::Relaxed);
        if self.is_stalled.load(Ordering::Relaxed) {
            self.is_stalled.store(false, Ordering::Relaxed);
        }
    }

    pub(super) fn is_stalled(&self) -> bool {
        self.is_stalled.load(Ordering::Relaxed)
    }
}

/// The monitor's thread, as other threads see it.
#[derive(Default)]
pub(super) struct StallMonitor {
    thread: OnceLock<Thread>,
    is_asleep: AtomicBool,
    /// The number of helper tasks that run actors in place of the dispatchers, or soon will.
    tasks: AtomicUsize,
}

impl StallMonitor {
    /// Wakes the monitor if it sleeps, as an actor has become runnable.
    #[inline]
    pub(super) fn wake(&self) {
        if self.is_asleep.load(Ordering::Relaxed) && self.is_asleep.swap(false, Ordering::AcqRel) {
            self.unpark();
        }
    }

    pub(super) fn unpark(&self) {
        if let Some(thread) = self.thread.get() {
            thread.unpark();
        }
    }
}

/// Starts the monitor of a scheduler. It ends with the scheduler.
pub(super) fn start(scheduler: &Arc<Scheduler>, runtime: &Handle) {
    let (monitored, runtime) = (Arc::downgrade(scheduler), runtime.clone());
    let started = thread::Builder::new()
        .name("quorate-monitor".into())
        .spawn(move || run(&monitored, &runtime));
    match started {
        Ok(thread) => drop(scheduler.monitor.thread.set(thread.thread().clone())),
        Err(error) => tracing::warn!(
            target: "quorate::scheduler", error = error.to_string(),
            "cannot start the stall monitor: a blocking handler will delay the actors queued behind it"
        ),
    }
}

fn run(monitored: &Weak<Scheduler>, runtime: &Handle) {
    let (mut pause, mut quiet, mut calm) = (PAUSE_MIN, 0, 0);
    let mut last = Observation::default();
    loop {
        let Some(scheduler) = monitored
            .upgrade()
            .filter(|scheduler| !scheduler.is_closed())
        else {
            return;
        };
        calm = CALM_CHECKS.min(calm + 1);
        let longer = (pause * 2).min(if calm < CALM_CHECKS {
            PAUSE_MAX
        } else {
            CALM_PAUSE
        });
        match scheduler.observe(&mut last) {
            Activity::Stalled => {
                resolve_stall(&scheduler, runtime);
                (pause, quiet, calm) = (PAUSE_MIN, 0, 0);
            }
            Activity::Deferring => {
                resolve_stall(&scheduler, runtime);
                (pause, quiet, calm) = (PAUSE_MAX, 0, 0);
            }
            Activity::Moving => (pause, quiet) = (longer, 0),
            Activity::Quiet => (pause, quiet) = (longer, QUIET_MAX.min(quiet + 1)),
        }
        if quiet < QUIET_MAX {
            drop(scheduler);
            thread::sleep(pause);
            continue;
        }
        let has_slept = scheduler.monitor.is_asleep.swap(true, Ordering::SeqCst);
        // Orders the store before the reads of the queues. Either the monitor sees an actor that
        // was just queued, or the thread that queues the actor sees that the monitor sleeps.
        fence(Ordering::SeqCst);
        let activity = scheduler.observe(&mut last);
        drop(scheduler);
        if matches!(activity, Activity::Quiet) {
            thread::park_timeout(if has_slept { SLEEP_MAX } else { FIRST_SLEEP });
        }
        // `quiet` is not reset, so the monitor sleeps again after one check if nothing has run
        // meanwhile.
        pause = PAUSE_MIN;
    }
}

/// Wakes a dispatcher for a stalled queue, or spawns a task when all of them are awake.
///
/// If the stall lasts, the next check spawns another task. The first task may have been queued
/// behind the same blocking code, and only another worker can steal it from there. Spawning a new
/// task makes tokio wake such a worker.
fn resolve_stall(scheduler: &Arc<Scheduler>, runtime: &Handle) {
    let tasks = &scheduler.monitor.tasks;
    if scheduler.wake_another() || tasks.load(Ordering::Acquire) >= TASKS_MAX {
        return;
    }
    tasks.fetch_add(1, Ordering::AcqRel);
    let scheduler = Arc::clone(scheduler);
    runtime.spawn(erased(async move {
        // Only one helper takes deferred work. Otherwise each helper would run a slow time slice
        // ahead of all other tasks.
        let has_helper = &scheduler.deferred.has_helper;
        let takes_deferred = !has_helper.swap(true, Ordering::Relaxed);
        while scheduler.run_stalled(takes_deferred) {
            yield_now().await;
        }
        has_helper.fetch_and(!takes_deferred, Ordering::Relaxed);
        scheduler.monitor.tasks.fetch_sub(1, Ordering::AcqRel);
    }));
}

/// The activity of the queues since the last check.
enum Activity {
    Quiet,
    Moving,
    /// Deferred work has not moved. That is usual under load, and no reason to check more often.
    Deferring,
    Stalled,
}

/// The state of all queues at one check, with which the next check is compared.
#[derive(Default)]
struct Observation {
    /// The number of each queue, and its time slices.
    slices: Vec<(usize, u64)>,
    has_injected: bool,
    /// The number of time slices that deferred work has had so far; `None` if no such work waits.
    deferred: Option<u64>,
}

impl Scheduler {
    fn observe(&self, last: &mut Observation) -> Activity {
        let mut now = Observation {
            slices: Vec::with_capacity(last.slices.len()),
            has_injected: !self.injected.is_empty(),
            deferred: self.deferred.has_work().then(|| self.deferred.slices()),
        };
        let (mut has_moved, mut is_stalled) = (false, false);
        let queues = Arc::clone(&self.queues.lock());
        for queue in &*queues {
            let slices = (queue.number, queue.progress.slices());
            let is_unchanged = last.slices.contains(&slices);
            has_moved |= !is_unchanged;
            if is_unchanged && !queue.stealer.is_empty() {
                queue.progress.is_stalled.store(true, Ordering::Relaxed);
                is_stalled = true;
            }
            now.slices.push(slices);
        }
        // Each dispatcher checks the common queue often, so entries in it at two checks in a row
        // mean a stall.
        is_stalled |= now.has_injected && last.has_injected;
        let is_deferring = now.deferred.is_some() && now.deferred == last.deferred;
        *last = now;
        if is_stalled {
            Activity::Stalled
        } else if is_deferring {
            Activity::Deferring
        } else if has_moved || last.has_injected || last.deferred.is_some() {
            Activity::Moving
        } else {
            Activity::Quiet
        }
    }
}
