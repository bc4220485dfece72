//! [`OpenWork`]: work of an actor that goes on after the method that began it has returned. The
//! table shows how each kind of end treats each kind of work. A *source* feeds a reply stream, a
//! *port* is an unanswered reply port, and to *cut* work is to drop it unfinished.
//!
//! ```text
//!                           a planned move or a shutdown   an idle end   an eviction
//! a pipe or a source        waits                          is put off    is put off
//! a caller at a port        waits                          is put off    is put off
//! the attempt of an effect  only a move waits              leaves it     leaves it
//! the task of a method      waits                          cuts it       waits
//! an attached stream        cuts it                        is put off    is put off
//! a delayed cast            cuts it                        is put off    cuts it
//! a cast in the mailbox     waits, if there is a store     is put off    is put off
//! an admitted sender        waits                          waits         waits
//! ```
//!
//! Each cell says what the end does about the work. An end *waits* for at most the actor's
//! `shutdown` time. An end that *is put off* does not begin while the work is open. An *idle end*
//! follows `stop_after_idle`, and an *eviction* ends an idle actor earlier, to make room for
//! others. A *pipe* is a future whose output comes back to the actor as a message. A
//! [sender](super::senders) is a ref whose casts may be on their way.
//!
//! Work that is cut is counted and logged. The attempts of effects belong to the node and not to
//! the actor, so they can go on without the actor. In a move,
//! [`MovingEffects`](crate::host::MovingEffects) waits for them. Rule S12 in
//! `docs/internals/streams.md` has the details.

use std::pin::Pin;
use std::sync::atomic::{AtomicBool, AtomicU32, Ordering};
use std::task::{Context, Poll, Waker};
use std::time::Duration;

use tokio::time::{Instant, Sleep, sleep_until};

use super::policy::Shutdown;
use super::signals::Signal;
use super::{Header, HeaderRef};
use crate::lease::Lease;
use crate::lease::freeze::FreezeState;
use crate::metrics;
use crate::mutations::ActorMutation;
use crate::runtime::log_limiter::log_limited;
use crate::runtime::sync::Mutex;

/// The longest wait of an actor with `shutdown = infinity`. A port may stay open for ever.
const WAIT_WITHOUT_LIMIT: Duration = Duration::from_secs(15);

/// The upper limit for a `shutdown` time, so that adding it to an `Instant` cannot overflow.
const WAIT_MAX: Duration = Duration::from_hours(24 * 365);

/// After one stopping actor has waited in vain for a reply port, the other actors under the same
/// lease do not wait for their ports for this long. A move stops actors in several rounds, and
/// long-polling callers would otherwise delay each round.
const PORTS_IGNORED_FOR: Duration = Duration::from_secs(5);

/// Counts as unfinished work of an actor until it is dropped.
pub(crate) struct OpenWork {
    pub(crate) header: HeaderRef,
    /// `None` if this work is not counted, or not any more.
    kind: Option<WorkKind>,
    /// If this is still false at the drop, a pipe or a source is reported as cut. The flag guards
    /// no other memory.
    is_finished: AtomicBool,
}

#[derive(Clone, Copy)]
pub(crate) enum WorkKind {
    Pipe,
    Source,
    Port,
    Task,
    DelayedCast,
}

/// The open work of one actor.
#[derive(Default)]
pub(super) struct WorkCounts {
    /// The number of `OpenWork` values of each `WorkKind`. Work that ends lowers its count and then
    /// reads the signals, while the message loop reads the signals and then the counts. All these
    /// accesses are sequentially consistent, so the loop never waits for work that is over.
    by_kind: [AtomicU32; 5],
    stop: Mutex<Option<Box<Stop>>>,
}

/// The last request of the supervisor to shut down.
struct Stop {
    since: Instant,
    awaits_ports: bool,
    /// Whether the kill must still be put off by the time spent waiting for open work, so that the
    /// `#[stopped]` hook gets that time back.
    owes_grace: bool,
    wait: Option<Wait>,
    /// The length of the wait, once it is over.
    waited: Option<Duration>,
    backlog: Backlog,
    /// Whether the request goes on with the next incarnation, in the time that is left.
    is_handed_on: bool,
}

/// The messages that a stopping actor still takes from its mailbox. It takes them in rounds: first
/// those that have waited at the request to stop, and then those that have arrived meanwhile, for
/// as long as each round is smaller than the last. So later casts cannot keep the actor running.
#[derive(Default)]
struct Backlog {
    round: Option<usize>,
    left: usize,
}

impl Backlog {
    /// Returns whether the actor must take one more of the `waiting` messages.
    fn remains(&mut self, waiting: usize) -> bool {
        if self.left == 0 && self.round.is_none_or(|it| waiting < it) {
            (self.round, self.left) = (Some(waiting), waiting);
        }
        waiting > 0 && self.left > 0 && !ActorMutation::DropsAcceptedCasts.is_planted()
    }
}

struct Wait {
    since: Instant,
    deadline: Instant,
    timer: Pin<Box<Sleep>>,
    waker: Waker,
}

impl OpenWork {
    pub(crate) fn new(header: HeaderRef, kind: WorkKind) -> Self {
        header.rare().work.by_kind[kind as usize].fetch_add(1, Ordering::SeqCst);
        Self {
            header,
            kind: Some(kind),
            is_finished: AtomicBool::new(false),
        }
    }

    /// Returns the work of an unanswered reply port. It is counted only for a program's actors that
    /// can move between nodes, because only those wait for their ports when they stop.
    pub(crate) fn of_port(header: HeaderRef) -> Self {
        match header.freeze_state() {
            Some(_) => Self::new(header, WorkKind::Port),
            None => Self {
                header,
                kind: None,
                is_finished: AtomicBool::new(false),
            },
        }
    }

    pub(crate) fn finish(&self) {
        self.is_finished.store(true, Ordering::Relaxed);
    }

    /// Stops counting before the drop.
    pub(crate) fn close(&mut self) {
        let Some(kind) = self.kind.take() else { return };
        let work = &self.header.rare().work;
        if work.by_kind[kind as usize].fetch_sub(1, Ordering::SeqCst) == 1
            && self.header.signals.has_shutdown()
        {
            let waker = work
                .stop
                .lock()
                .as_ref()
                .and_then(|it| Some(it.wait.as_ref()?.waker.clone()));
            if let Some(waker) = waker {
                waker.wake();
            }
        }
    }
}

impl Drop for OpenWork {
    fn drop(&mut self) {
        match self.kind.filter(|_| !*self.is_finished.get_mut()) {
            Some(WorkKind::Pipe) => report_cut(&self.header, "pipe"),
            Some(WorkKind::Source) => report_cut(&self.header, "source"),
            // No report is needed: the caller at a port gets an error, and a task or a delayed cast
            // reports its own loss.
            Some(WorkKind::Port | WorkKind::Task | WorkKind::DelayedCast) | None => {}
        }
        self.close();
    }
}

#[cold]
fn report_cut(header: &Header, work: &'static str) {
    metrics::lost(header.type_name(), work);
    log_limited!(
        target: "quorate::dead_letter", WARN,
        "open work was cut, because it panicked, or its actor ended or was reinitialised; save a reminder for work that must finish",
        name = header.name(), key = header.lease().and_then(Lease::key), actor = header.type_name(), work
    );
}

impl Shutdown {
    /// Returns the longest time for which an end waits for open work.
    pub(crate) fn time_for_work(self) -> Duration {
        match self {
            Self::Kill => Duration::ZERO,
            Self::After(time) => time.min(WAIT_MAX),
            Self::Infinity => WAIT_WITHOUT_LIMIT,
        }
    }
}

impl Header {
    pub(crate) fn has_open(&self, kind: WorkKind) -> bool {
        self.rare
            .get()
            .is_some_and(|it| it.work.by_kind[kind as usize].load(Ordering::SeqCst) > 0)
    }

    /// Notes that the `shutdown` time begins now, unless it runs already. The actor is closed to
    /// senders at once, even amid a long handler, unless it has open work that may need a cast.
    pub(crate) fn begin_shutdown_time(&self, signal: Signal, has_hook: bool) {
        if !self.signals.has_shutdown() {
            let given_up = self
                .freeze_state()
                .and_then(FreezeState::last_port_given_up);
            let mut stop = self.rare().work.stop.lock();
            let earlier = stop.take().filter(|it| it.is_handed_on);
            *stop = Some(Box::new(Stop {
                since: earlier.as_ref().map_or_else(Instant::now, |it| it.since),
                awaits_ports: given_up.is_none_or(|at| at.elapsed() > PORTS_IGNORED_FOR),
                owes_grace: earlier.map_or(has_hook, |it| it.owes_grace),
                wait: None,
                waited: None,
                backlog: Backlog::default(),
                is_handed_on: false,
            }));
        }
        if signal != Signal::Shutdown || !(self.has_open(WorkKind::Port) || self.has_awaited_task())
        {
            self.close_to_senders();
        }
    }

    /// Lets a `shutdown` time that runs go on in the next incarnation.
    pub(crate) fn keep_shutdown_time(&self) {
        if let Some(stop) = &mut *self.rare().work.stop.lock() {
            stop.is_handed_on = self.signals.has_shutdown();
        }
    }

    /// Returns whether a pipe, a source, or a recent task of a method runs.
    fn has_awaited_task(&self) -> bool {
        let kinds = [WorkKind::Pipe, WorkKind::Source, WorkKind::Task];
        kinds.into_iter().any(|it| self.has_open(it))
    }

    /// Ready when an actor that was told to shut down has no open work, or has run out of time to
    /// wait for it. The time counts from the request to shut down.
    ///
    /// During the shutdown of a whole system, `since` may be an earlier instant. If only pipes,
    /// sources and tasks are open, the time counts from that instant, so that the waits of actors
    /// which stop one by one do not add up. `backlog` returns the number of messages that count as
    /// open work.
    #[cold]
    pub(crate) fn poll_open_work(
        &self,
        shutdown: Shutdown,
        since: Option<Instant>,
        backlog: &mut dyn FnMut() -> usize,
        task: &mut Context<'_>,
    ) -> Poll<()> {
        let mut stop = self.rare().work.stop.lock();
        let Some(stop) = stop.as_mut() else {
            return Poll::Ready(());
        };
        let has_port = stop.awaits_ports && self.has_open(WorkKind::Port);
        let has_work = has_port || self.has_awaited_task();
        let limit = WAIT_MAX.min(match shutdown {
            // The last fifth of the time is left for an orderly stop.
            Shutdown::After(time) => time / 5 * 4,
            Shutdown::Kill | Shutdown::Infinity => shutdown.time_for_work(),
        });
        // Open work may need a cast, but must leave time for the senders to return their permits.
        let closes_at = stop.since + limit / 4 * 3;
        let has_closed = (!has_work || Instant::now() >= closes_at) && self.close_to_senders();
        let is_open = !self.is_closed_to_senders();
        // The senders are read before the mailbox, because a sender leaves after its last cast.
        let has_senders = !is_open && self.has_senders(task);
        if has_closed || has_senders {
            stop.backlog = Backlog::default();
        }
        let has_backlog = has_senders || stop.backlog.remains(backlog());
        if !has_work && !has_backlog {
            return Poll::Ready(());
        }
        let since = since.filter(|it| !has_port && !has_backlog && *it < stop.since);
        let deadline = since.unwrap_or(stop.since) + limit;
        if Instant::now() < deadline {
            let wakes_at = deadline.min(if is_open { closes_at } else { deadline });
            let wait = stop.wait.get_or_insert_with(|| Wait {
                since: Instant::now(),
                deadline,
                timer: Box::pin(sleep_until(wakes_at)),
                waker: task.waker().clone(),
            });
            wait.deadline = deadline;
            if wait.timer.deadline() != wakes_at {
                wait.timer.as_mut().reset(wakes_at);
            }
            if wait.timer.as_mut().poll(task).is_ready() {
                task.waker().wake_by_ref();
            }
            return Poll::Pending;
        }
        if let Some(shared) = self.freeze_state().filter(|_| has_port) {
            shared.note_port_given_up();
        }
        Poll::Ready(())
    }

    /// Notes that an actor which was told to shut down has taken an item from its mailbox.
    #[cold]
    pub(crate) fn note_taken_in_shutdown(&self) {
        if let Some(stop) = &mut *self.rare().work.stop.lock() {
            stop.backlog.left = stop.backlog.left.saturating_sub(1);
        }
    }

    pub(crate) fn open_work_deadline(&self) -> Option<Instant> {
        let stop = self.rare().work.stop.lock();
        Some(stop.as_ref()?.wait.as_ref()?.deadline)
    }

    /// Ends the wait for open work, whose waker would keep the actor in memory.
    #[cold]
    pub(crate) fn end_work_wait(&self) {
        if let Some(stop) = &mut *self.rare().work.stop.lock() {
            stop.waited = stop.wait.take().map(|it| it.since.elapsed());
        }
    }

    /// Returns the time that the actor has waited for open work, by which its kill is put off so
    /// that `#[stopped]` loses no time. Returns it only once.
    pub(crate) fn take_grace(&self) -> Option<Duration> {
        let mut stop = self.rare.get()?.work.stop.lock();
        let stop = stop.as_mut()?;
        let waited = stop
            .wait
            .as_ref()
            .map(|it| it.since.elapsed())
            .or(stop.waited);
        waited.filter(|_| std::mem::take(&mut stop.owes_grace))
    }
}
