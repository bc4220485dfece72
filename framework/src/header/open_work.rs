//! [`OpenWork`]: the pipes, answers and reply ports for which a stopping actor waits (S12).

use std::pin::Pin;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::task::{Context, Poll, Waker};
use std::time::Duration;

use tokio::time::{Instant, Sleep, sleep};

use super::policy::Shutdown;
use super::{Header, HeaderRef};
use crate::runtime::sync::{Mutex, lock};

/// The longest wait of an actor with `shutdown = infinity`. A port may stay open for ever.
const WAIT_WITHOUT_LIMIT: Duration = Duration::from_secs(15);

/// Counts as unfinished work of an actor until it is dropped.
pub(crate) struct OpenWork {
    pub(crate) header: HeaderRef,
    kind: WorkKind,
}

/// The ends that a piece of work puts off.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum WorkKind {
    /// Puts off no end.
    Unawaited,
    /// Puts off a shutdown.
    Answer,
    /// Puts off a shutdown, and an idle end.
    Pipe,
}

/// The open work of one actor.
#[derive(Default)]
pub(super) struct WorkCounts {
    /// The last piece lowers this and then reads the signals, and the loop reads the signals and
    /// then this. Both are sequentially consistent, so the loop never waits for work that is over.
    awaited: AtomicUsize,
    pipes: AtomicUsize,
    stop: Mutex<Option<Box<Stop>>>,
}

/// The last request of the supervisor to shut down.
struct Stop {
    since: Instant,
    wait: Option<Wait>,
    /// The time that the wait has taken from the `#[stopped]` hook.
    grace: Option<Duration>,
}

struct Wait {
    since: Instant,
    limit: Pin<Box<Sleep>>,
    waker: Waker,
}

impl OpenWork {
    pub(crate) fn new(header: HeaderRef, kind: WorkKind) -> Self {
        if kind == WorkKind::Pipe {
            header.rare().work.pipes.fetch_add(1, Ordering::SeqCst);
        }
        if kind != WorkKind::Unawaited {
            header.rare().work.awaited.fetch_add(1, Ordering::SeqCst);
        }
        Self { header, kind }
    }

    /// Returns the work of a reply port. Only the actors of users that can move wait for ports.
    pub(crate) fn of_port(header: HeaderRef) -> Self {
        let kind = header
            .hold_state()
            .map_or(WorkKind::Unawaited, |_| WorkKind::Answer);
        Self::new(header, kind)
    }
}

impl Drop for OpenWork {
    fn drop(&mut self) {
        if self.kind == WorkKind::Unawaited {
            return;
        }
        let work = &self.header.rare().work;
        if self.kind == WorkKind::Pipe {
            work.pipes.fetch_sub(1, Ordering::SeqCst);
        }
        if work.awaited.fetch_sub(1, Ordering::SeqCst) == 1 && self.header.signals.has_shutdown() {
            let waker = lock(&work.stop)
                .as_ref()
                .and_then(|it| Some(it.wait.as_ref()?.waker.clone()));
            if let Some(waker) = waker {
                waker.wake();
            }
        }
    }
}

impl Header {
    pub(crate) fn has_pipes(&self) -> bool {
        self.rare
            .get()
            .is_some_and(|it| it.work.pipes.load(Ordering::SeqCst) > 0)
    }

    /// Notes that the `shutdown` time begins now, unless it runs already.
    pub(crate) fn begin_shutdown_time(&self) {
        if !self.signals.has_shutdown() {
            let stop = Stop {
                since: Instant::now(),
                wait: None,
                grace: None,
            };
            *lock(&self.rare().work.stop) = Some(Box::new(stop));
        }
    }

    /// Ready when an actor that was told to shut down has no open work, or no time for it.
    #[cold]
    pub(crate) fn poll_open_work(&self, shutdown: Shutdown, task: &mut Context<'_>) -> Poll<()> {
        let work = &self.rare().work;
        let mut stop = lock(&work.stop);
        let Some(stop) = stop
            .as_mut()
            .filter(|_| work.awaited.load(Ordering::SeqCst) > 0)
        else {
            return Poll::Ready(());
        };
        let limit = match shutdown {
            Shutdown::Kill => Duration::ZERO,
            // The rest is for an end in order.
            Shutdown::After(time) => time / 5 * 4,
            Shutdown::Infinity => WAIT_WITHOUT_LIMIT,
        };
        let left = limit.saturating_sub(stop.since.elapsed());
        if left.is_zero() {
            return Poll::Ready(());
        }
        let wait = stop.wait.get_or_insert_with(|| Wait {
            since: Instant::now(),
            limit: Box::pin(sleep(left)),
            waker: task.waker().clone(),
        });
        wait.limit.as_mut().poll(task)
    }

    /// Ends the wait for open work, whose waker would keep the actor in memory.
    #[cold]
    pub(crate) fn end_work_wait(&self, has_hook: bool) {
        if let Some(stop) = &mut *lock(&self.rare().work.stop) {
            stop.grace = stop
                .wait
                .take()
                .filter(|_| has_hook)
                .map(|it| it.since.elapsed());
        }
    }

    /// Returns, once, the time by which the kill comes later, because the hook has begun later.
    pub(crate) fn take_grace(&self) -> Option<Duration> {
        lock(&self.rare.get()?.work.stop).as_mut()?.grace.take()
    }
}
