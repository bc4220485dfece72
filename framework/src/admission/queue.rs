//! [`AdmissionQueue`]: the queue in which the actors of one name wait while the processor or the
//! store is overloaded. The starts of new actors wait here too.
//!
//! Nothing waits here while the node keeps up. An actor waits as a whole, so its mailbox keeps its
//! order. A running handler occupies no place here, so actors that call each other cannot block the
//! queue.
//!
//! Locks are taken in this order: an actor's, the queue's, the scheduler's.

use std::collections::{BTreeMap, VecDeque};
use std::fmt;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicU32, AtomicU64, Ordering};
use std::time::{Duration, Instant};

use tokio::sync::oneshot;

use super::CallKind;
use super::actor::ActorAdmission;
use super::backlog::Backlog;
use super::store_window::StoreWindow;
use crate::mutations::ActorMutation;
use crate::runtime::lock::Mutex;
use crate::runtime::scheduler::{DeferredQueue, Runnable, Scheduler};

/// While work that has begun is waiting, new work still gets one in this many time slices, so that
/// it cannot starve.
const SLICES_A_NEW_ONE: u32 = 8;

/// The admission queue that all actors of one name share on one node.
pub struct AdmissionQueue {
    scheduler: Arc<Scheduler>,
    state: Mutex<State>,
    /// Hints that can be read without the lock: whether new work must wait, and whether a call may
    /// be refused.
    must_wait: AtomicBool,
    may_refuse: AtomicBool,
    /// The number of messages handled in the last time slice that left messages waiting; `u32::MAX`
    /// while the queue is empty and not overloaded. It is measured because a handler that awaits
    /// ends its time slice, however little processor time it takes.
    messages_a_slice: AtomicU32,
    used: AtomicU64,
    refused: AtomicU64,
    has_expiries: AtomicBool,
}

struct State {
    /// One queue of waiters for each [`Priority`]. The queues are bounded: an actor has at most one
    /// entry in each, and each waiting start belongs to one request that a shard is serving.
    waiters: [VecDeque<Waiter>; 2],
    /// The actors that wait with their first calls, ordered by deadline and then by arrival. The
    /// loads of their states finish in any order, so the order of arrival here is not the order of
    /// the calls.
    new_actors: BTreeMap<(Instant, u32), Arc<ActorAdmission>>,
    new_actors_numbered: u32,
    /// The number of actors and starts that wait, and of the time slices that their messages need.
    waiting: usize,
    slices: usize,
    released: u32,
    is_listed: bool,
    backlog: Backlog,
    /// One window for each [`SlotKind`]. In a shared window, fast loads would hide late saves.
    windows: [StoreWindow; 2],
}

enum Waiter {
    Actor(Arc<ActorAdmission>),
    /// A placeholder for whichever of the [new actors](State::new_actors) has the earliest
    /// deadline.
    NewActor,
    Start(oneshot::Sender<StoreSlot>),
}

/// A waiter that has reached the front of the queue.
enum Next {
    Actor(Priority, Arc<ActorAdmission>),
    Start(oneshot::Sender<StoreSlot>),
}

/// The kind of work that an actor waits for.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Priority {
    Begun,
    New,
}

/// A kind of request to a store.
#[derive(Clone, Copy, Debug)]
pub enum SlotKind {
    /// The load of a record.
    Load,
    /// The save of a record.
    Save,
}

/// A guard that counts one load or save as under way, until it is dropped. The count is limited for
/// each name by a `StoreWindow`.
pub struct StoreSlot {
    queue: Arc<AdmissionQueue>,
    since: Instant,
    request: SlotKind,
    has_succeeded: bool,
}

impl AdmissionQueue {
    pub(crate) fn new(scheduler: Arc<Scheduler>, store_timeout: Duration) -> Self {
        Self {
            scheduler,
            state: Mutex::new(State {
                waiters: Default::default(),
                new_actors: BTreeMap::new(),
                new_actors_numbered: 0,
                waiting: 0,
                slices: 0,
                released: 0,
                is_listed: false,
                backlog: Backlog::default(),
                windows: [store_timeout; 2].map(StoreWindow::new),
            }),
            must_wait: AtomicBool::new(false),
            may_refuse: AtomicBool::new(false),
            messages_a_slice: AtomicU32::new(u32::MAX),
            used: AtomicU64::new(0),
            refused: AtomicU64::new(0),
            has_expiries: AtomicBool::new(false),
        }
    }

    /// Waits until an actor may start for a new call, and returns the slot for its load. `None` if
    /// the call would miss its deadline.
    pub async fn admit_start(self: &Arc<Self>, deadline: Instant) -> Option<StoreSlot> {
        if self.may_refuse() && !self.admit(Instant::now(), 0, (deadline, CallKind::New)) {
            return None;
        }
        if !self.must_wait.load(Ordering::Relaxed) {
            return Some(self.store_slot(SlotKind::Load));
        }
        let (start, slot) = oneshot::channel();
        self.change(|state| {
            state.waiters[Priority::New as usize].push_back(Waiter::Start(start));
            (state.waiting, state.slices) = (state.waiting + 1, state.slices + 1);
        });
        let slot = tokio::time::timeout_at(deadline.into(), slot).await;
        if slot.is_err() {
            self.note_expiry();
            self.refuse();
        }
        slot.ok()?.ok()
    }

    /// Counts a load or a save that begins now.
    pub fn store_slot(self: &Arc<Self>, request: SlotKind) -> StoreSlot {
        self.change(|state| state.windows[request as usize].begin());
        StoreSlot {
            queue: Arc::clone(self),
            since: Instant::now(),
            request,
            has_succeeded: false,
        }
    }

    /// Returns the number of calls that were refused since this was last asked.
    pub fn take_refused(&self) -> u64 {
        self.refused.swap(0, Ordering::Relaxed)
    }

    /// Returns whether a call has expired in a mailbox since this was last asked.
    pub fn take_expiries(&self) -> bool {
        self.has_expiries.swap(false, Ordering::Relaxed)
    }

    pub(super) fn report_expiry(&self) {
        self.has_expiries.store(true, Ordering::Relaxed);
    }

    /// Returns false if [`admit`](Self::admit) would admit any call.
    pub(super) fn may_refuse(&self) -> bool {
        self.may_refuse.load(Ordering::Relaxed)
    }

    /// Returns whether a call may wait, given that the earlier messages of its actor need `slices`
    /// time slices.
    pub(super) fn admit(
        self: &Arc<Self>,
        now: Instant,
        slices: usize,
        (deadline, kind): (Instant, CallKind),
    ) -> bool {
        let left = deadline.saturating_duration_since(now);
        let is_admitted = self.change(|state| {
            let with_new_work = |begun| begun + begun / (SLICES_A_NEW_ONE as usize - 1);
            let (rivals, excused) = if kind == CallKind::Begun {
                let begun = with_new_work(state.waiters[Priority::Begun as usize].len());
                // The first calls of new actors wait with the work that has begun, but belong to
                // the flood of new calls, which must leave room for that work.
                (
                    state.waiting.min(begun),
                    with_new_work(state.new_actors.len()),
                )
            } else {
                (state.waiting, 0)
            };
            // The actors run round-robin, so a long mailbox delays the others by one time slice in
            // a round.
            let ahead = state.slices.min((slices + 1) * rivals);
            let in_store = state.windows.iter().map(StoreWindow::wait).sum();
            (state.backlog).admit(
                now,
                (state.slices, ahead, excused),
                (left.saturating_sub(in_store), kind),
            )
        });
        is_admitted || self.refuse()
    }

    /// Counts a refusal, and returns false. If a test has planted the fault `AdmitsAll`, returns
    /// true instead, which admits the call after all.
    pub(super) fn refuse(&self) -> bool {
        self.refused.fetch_add(1, Ordering::Relaxed);
        ActorMutation::AdmitsAll.is_planted()
    }

    pub(super) fn messages_a_slice(&self) -> u32 {
        self.messages_a_slice.load(Ordering::Relaxed)
    }

    /// Notes that a time slice has handled this many messages, and has left others waiting.
    pub(super) fn note_slice(&self, messages: u32) {
        self.messages_a_slice.store(messages, Ordering::Relaxed);
    }

    pub(super) fn note_expiry(&self) {
        if self.may_refuse() {
            self.state.lock().backlog.note_expiry();
        }
    }

    /// Returns whether an actor on this thread must wait before its next message.
    pub(super) fn must_wait(&self) -> bool {
        (self.must_wait.load(Ordering::Relaxed) || self.scheduler.is_behind())
            && !ActorMutation::AdmitsAll.is_planted()
    }

    /// Notes that an actor now needs `after` time slices instead of `before`, where 0 means that it
    /// does not wait. If `entry` is given, also adds the actor to the waiters. Its third part is
    /// the deadline of a new actor's first call.
    pub(super) fn recount(
        self: &Arc<Self>,
        (before, after): (usize, usize),
        entry: Option<(Priority, Arc<ActorAdmission>, Option<Instant>)>,
    ) {
        self.change(|state| {
            if let Some((priority, actor, first_deadline)) = entry {
                state.push(priority, actor, first_deadline);
            }
            state.slices = state.slices + after - before;
            state.waiting = state.waiting + usize::from(after > 0) - usize::from(before > 0);
            if after == 0 {
                state.backlog.note_departures(Instant::now(), 1);
            }
        });
    }

    /// Changes the state, and brings the hints and the scheduler's list up to date.
    fn change<T>(self: &Arc<Self>, change: impl FnOnce(&mut State) -> T) -> T {
        let mut state = self.state.lock();
        let result = change(&mut state);
        let is_empty = state.waiting == 0;
        let is_full = state.windows.iter().any(StoreWindow::is_full);
        if is_empty {
            state.backlog.note_empty();
        }
        let may_refuse = !is_empty || state.backlog.is_overloaded();
        self.may_refuse.store(may_refuse, Ordering::Relaxed);
        if !may_refuse {
            self.note_slice(u32::MAX);
        }
        (self.must_wait).store(!is_empty || is_full, Ordering::Relaxed);
        let has_work = !is_full && state.waiters.iter().any(|it| !it.is_empty());
        match (std::mem::replace(&mut state.is_listed, has_work), has_work) {
            (false, true) => self.scheduler.list_deferred(Arc::clone(self) as _),
            (true, false) => self.scheduler.unlist_deferred(&**self),
            _ => {}
        }
        result
    }
}

impl State {
    fn push(&mut self, priority: Priority, actor: Arc<ActorAdmission>, first: Option<Instant>) {
        self.waiters[priority as usize].push_back(match first {
            Some(deadline) => {
                self.new_actors_numbered = self.new_actors_numbered.wrapping_add(1);
                (self.new_actors).insert((deadline, self.new_actors_numbered), actor);
                Waiter::NewActor
            }
            None => Waiter::Actor(actor),
        });
    }

    fn pop(&mut self) -> Option<Next> {
        self.released = self.released.wrapping_add(1);
        let mut order = [Priority::Begun, Priority::New];
        if self.released.is_multiple_of(SLICES_A_NEW_ONE) {
            order.reverse();
        }
        let pop = |it: Priority| Some((it, self.waiters[it as usize].pop_front()?));
        let (priority, waiter) = order.into_iter().find_map(pop)?;
        Some(match waiter {
            Waiter::Actor(actor) => Next::Actor(priority, actor),
            Waiter::NewActor => Next::Actor(priority, self.new_actors.pop_first()?.1),
            Waiter::Start(start) => {
                // A start is not counted as a departure. The new actor's first call is counted
                // instead, because that call takes the time.
                (self.waiting, self.slices) = (self.waiting - 1, self.slices - 1);
                Next::Start(start)
            }
        })
    }
}

impl DeferredQueue for AdmissionQueue {
    fn release(self: Arc<Self>) -> Option<Runnable> {
        match self.change(State::pop)? {
            Next::Actor(priority, actor) => actor.release(priority),
            Next::Start(start) => {
                drop(start.send(self.store_slot(SlotKind::Load)));
                None
            }
        }
    }

    fn used(&self) -> &AtomicU64 {
        &self.used
    }
}

impl StoreSlot {
    /// Ends a request that has succeeded.
    pub fn succeed(mut self) {
        self.has_succeeded = true;
    }
}

impl Drop for StoreSlot {
    fn drop(&mut self) {
        self.queue.change(|state| {
            let window = &mut state.windows[self.request as usize];
            if self.has_succeeded {
                window.note_answer(self.since.elapsed());
            }
            window.end();
        });
    }
}

impl fmt::Debug for AdmissionQueue {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("AdmissionQueue")
    }
}

impl fmt::Debug for StoreSlot {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("StoreSlot")
    }
}
