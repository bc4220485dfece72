//! [`TaskWatch`]: delays the eviction or the planned move of an actor while a recently spawned task
//! runs, and logs a task that is dropped unfinished because its actor is evicted, idle or moved. An
//! *eviction* ends a keyed actor early, because its node is short of memory.

use std::pin::pin;
use std::task::Waker;
use std::time::Duration;

use tokio::time::timeout;

use crate::header::HeaderRef;
use crate::header::current::Current;
use crate::header::exit::ExitReason;
use crate::header::open_work::{OpenWork, WorkKind};
use crate::header::policy::Shutdown;
use crate::lease::Lease;
use crate::metrics;
use crate::runtime::log_limiter::log_limited;

/// Watches one task of an actor that a cluster has placed.
pub(super) struct TaskWatch {
    actor: Current,
    /// The guard that delays an eviction or a move, the longest such delay, and the waker of the
    /// actor's message loop.
    spared: Option<(OpenWork, Duration, Waker)>,
    /// False for a task of `#[init]`, which is meant to end with its actor.
    is_of_method: bool,
    is_finished: bool,
}

impl TaskWatch {
    /// Begins to watch a task. `spared` is set only for a task that a method has spawned, and makes
    /// an eviction or a move wait for that task.
    pub(super) fn new(header: HeaderRef, spared: Option<(Shutdown, Waker)>) -> Self {
        Self {
            actor: Current::of(&header),
            is_of_method: spared.is_some(),
            spared: spared.map(|(shutdown, waker)| {
                let work = OpenWork::new(header, WorkKind::Task);
                (work, shutdown.time_for_work(), waker)
            }),
            is_finished: false,
        }
    }

    pub(super) async fn run(mut self, task: impl Future<Output = ()>) {
        let mut task = pin!(task);
        if let Some((work, time, waker)) = self.spared.take() {
            self.is_finished = timeout(time, &mut task).await.is_ok();
            drop(work);
            if self.actor.header().is_evicted() {
                waker.wake();
            }
        }
        if !self.is_finished {
            task.await;
            self.is_finished = true;
        }
    }
}

impl Drop for TaskWatch {
    fn drop(&mut self) {
        let header = self.actor.header();
        // Report only a shutdown. A failure is logged elsewhere, and an actor that stops itself
        // intends its tasks to end.
        if !self.is_finished
            && self.actor.ending() == Some(ExitReason::Shutdown)
            && (self.is_of_method || header.is_evicted())
        {
            metrics::lost(header.type_name(), "task");
            log_limited!(
                target: "quorate::dead_letter", WARN,
                "a task was cut, because its actor was evicted, idle or moved; use a pipe or an effect for work that must finish",
                name = header.name(), key = header.lease().and_then(Lease::key), actor = header.type_name()
            );
        }
    }
}
