//! [`ActorAdmission`]: decides for one actor which calls enter its mailbox, and when the actor may
//! handle them.
//!
//! While the node is behind with its work, the actor waits in the `AdmissionQueue` that all actors
//! of its name share. *Work that has begun* means a call from an actor with a lease, or the first
//! call to a new actor. Such work has priority over new calls. A *departure* is a message that
//! leaves the mailbox to be handled.
//!
//! ```text
//!             the node is behind            the queue reaches its entry
//!   Running ----------------------> Waiting -----------------------> Released
//!      ^                                                                |
//!      +----------------------- it has begun a message -----------------+
//! ```

use std::sync::{Arc, Weak};
use std::time::{Duration, Instant};

use super::CallKind;
use super::backlog::Backlog;
use super::queue::{AdmissionQueue, Priority, SlotKind, StoreSlot};
use crate::runtime::inline::HandlerTime;
use crate::runtime::lock::Mutex;
use crate::runtime::scheduler::{Runnable, Schedulable};

/// Calls can expire unnoticed behind a handler that hangs, so later calls look for that. To save
/// reads of the clock, a call looks only if its deadline is this much later than the first call's.
const EXPIRY_SPAN: Duration = Duration::from_secs(1);

/// The admission of one actor, for all its incarnations.
pub(crate) struct ActorAdmission {
    queue: Arc<AdmissionQueue>,
    state: Mutex<State>,
}

struct State {
    phase: Phase,
    /// Whether the queue has an entry of each [`Priority`] for this actor.
    has_entry: [bool; 2],
    has_been_called: bool,
    /// The deadline of the first call, until that call begins or waits in the queue.
    first_deadline: Option<Instant>,
    /// The position in the mailbox of the last call that has priority, counted from 1. While this
    /// is not 0, the actor waits with `Priority::Begun`.
    urgent: u32,
    /// Two counts from the start of the last time slice: the messages that were waiting, and the
    /// messages that the incarnation had begun to handle.
    last_slice: (u32, u64),
    /// The deadline of the first call that has arrived since the running handler began to wait.
    behind_handler: Option<Instant>,
    /// The predictor of the wait in the mailbox. It exists only while messages keep waiting there.
    backlog: Option<Box<Backlog>>,
}

enum Phase {
    Running,
    Waiting {
        cell: Weak<dyn Schedulable>,
        /// The time slices that the queue counts for this actor.
        slices: usize,
    },
    Released,
}

/// The work that waits in a mailbox.
#[derive(Clone, Copy)]
pub(crate) struct MailboxLoad {
    messages: u32,
    is_full: bool,
    pub(crate) messages_a_slice: u32,
    /// The number of senders that wait for room in the mailbox. `is_busy` says whether a handler
    /// waits. Both fields are set only when a call is to be admitted.
    pub(crate) outside: u32,
    pub(crate) is_busy: bool,
}

impl MailboxLoad {
    /// Describes a mailbox by its filled places and its bound.
    pub(crate) fn new((filled, bound): (usize, usize), time: &HandlerTime) -> Self {
        Self {
            messages: filled as u32,
            is_full: filled >= bound,
            messages_a_slice: time.messages_a_fair_slice(),
            outside: 0,
            is_busy: false,
        }
    }
}

impl ActorAdmission {
    pub(crate) fn new(queue: Arc<AdmissionQueue>) -> Arc<Self> {
        let state = Mutex::new(State {
            phase: Phase::Running,
            has_entry: [false; 2],
            has_been_called: false,
            first_deadline: None,
            urgent: 0,
            last_slice: (0, 0),
            behind_handler: None,
            backlog: None,
        });
        Arc::new(Self { queue, state })
    }

    /// Returns whether a call may enter the mailbox. The call that has started the actor always
    /// may, because it was admitted together with that start.
    pub(crate) fn admit(
        self: &Arc<Self>,
        load: MailboxLoad,
        deadline: Instant,
        kind: CallKind,
    ) -> bool {
        let (mut state, has_begun) = (self.state.lock(), kind == CallKind::Begun);
        let is_first = !std::mem::replace(&mut state.has_been_called, true);
        if (has_begun || !is_first) && (state.backlog.is_some() || self.queue.may_refuse()) {
            let (now, call) = (Instant::now(), (deadline, kind));
            let is_admitted = (state.admit(now, load, call) || self.queue.refuse())
                && (!self.queue.may_refuse()
                    || self.queue.admit(now, self.slices(load, 1) - 1, call));
            if !is_admitted {
                return false;
            }
        }
        if is_first || has_begun {
            state.first_deadline = (!has_begun).then_some(deadline);
            state.urgent = load.messages + 1;
        }
        // A handler that hangs never reaches the calls that expire behind it, so their expiry is
        // reported here.
        if load.is_busy {
            let first = *state.behind_handler.get_or_insert(deadline);
            if first + EXPIRY_SPAN < deadline && first < Instant::now() {
                self.queue.report_expiry();
            }
        }
        if let Phase::Waiting { slices, .. } = &mut state.phase {
            let before = std::mem::replace(slices, self.slices(load, 1));
            self.recount(&mut state, (before, self.slices(load, 1)));
        }
        true
    }

    /// Returns whether the actor may handle messages in this time slice. If not, the queue wakes
    /// `cell` later. `begun` is the number of messages that the incarnation has begun to handle.
    pub(crate) fn may_take(
        self: &Arc<Self>,
        load: MailboxLoad,
        begun: u64,
        cell: &dyn Fn() -> Arc<dyn Schedulable>,
    ) -> bool {
        let mut state = self.state.lock();
        let waited = state.last_slice.0;
        let departures = state.note_slice(load.messages, begun);
        match state.phase {
            Phase::Waiting { .. } => return false,
            // The actor stays released until it has begun a message, even if a hook runs first.
            Phase::Released if departures == 0 && load.messages > 0 => return true,
            Phase::Released if (1..waited).contains(&departures) => {
                self.queue.note_slice(departures);
            }
            Phase::Released | Phase::Running => {}
        }
        state.phase = Phase::Running;
        if load.messages == 0 || !self.queue.must_wait() {
            return true;
        }
        let (cell, slices) = (Arc::downgrade(&cell()), self.slices(load, 0));
        state.phase = Phase::Waiting { cell, slices };
        self.recount(&mut state, (0, slices));
        false
    }

    /// Returns the number of messages that the incarnation had received by its last time slice.
    pub(crate) fn messages(&self) -> u64 {
        let (waiting, begun) = self.state.lock().last_slice;
        begun + u64::from(waiting)
    }

    /// Counts a save of the actor that has not reached its store yet (A5).
    pub(crate) fn expect_save(&self) -> StoreSlot {
        self.queue.store_slot(SlotKind::Save)
    }

    /// Notes a call whose deadline has passed in the mailbox.
    pub(crate) fn note_expiry(&self) {
        let mut state = self.state.lock();
        state.last_slice.0 = state.last_slice.0.saturating_sub(1);
        state.urgent = state.urgent.saturating_sub(1);
        if let Some(backlog) = &mut state.backlog {
            backlog.note_expiry();
        }
        self.queue.note_expiry();
        self.queue.report_expiry();
    }

    /// Ends the actor's wait, because the queue has reached the actor's entry with the priority
    /// `entry`.
    pub(super) fn release(&self, entry: Priority) -> Option<Runnable> {
        let mut state = self.state.lock();
        state.has_entry[entry as usize] = false;
        let Phase::Waiting { cell, slices } = &state.phase else {
            return None;
        };
        let cell = cell.upgrade();
        self.queue.recount((*slices, 0), None);
        state.phase = Phase::Released;
        drop(state);
        cell?.wake_here()
    }

    /// Returns the number of time slices needed for the messages in the mailbox and `further` more.
    fn slices(&self, load: MailboxLoad, further: u32) -> usize {
        let a_slice = load.messages_a_slice.min(self.queue.messages_a_slice());
        (load.messages + further).div_ceil(a_slice) as usize
    }

    /// Tells the queue how many time slices this actor needed before and needs now. Also adds an
    /// entry for the actor, unless it has one with its present priority.
    fn recount(self: &Arc<Self>, state: &mut State, slices: (usize, usize)) {
        let priority = if state.urgent > 0 {
            Priority::Begun
        } else {
            Priority::New
        };
        let has_entry = std::mem::replace(&mut state.has_entry[priority as usize], true);
        let entry = (!has_entry).then(|| (priority, Arc::clone(self), state.first_deadline.take()));
        self.queue.recount(slices, entry);
    }
}

impl State {
    /// Returns whether a call may enter, judging only by the wait in the mailbox.
    fn admit(&mut self, now: Instant, load: MailboxLoad, call: (Instant, CallKind)) -> bool {
        let (deadline, kind) = call;
        let Some(backlog) = &mut self.backlog else {
            return true;
        };
        // The callers that wait for room are not counted for a new call. So in an overload, a new
        // call to a full mailbox is treated as having an endless wait. Otherwise such
        // callers would pile up.
        let ahead = match load.messages {
            messages if kind == CallKind::Begun => (messages + load.outside) as usize,
            _ if load.is_full && backlog.is_overloaded() => usize::MAX,
            messages => messages as usize,
        };
        let left = deadline.saturating_duration_since(now);
        backlog.admit(now, (load.messages as usize, ahead, 0), (left, kind))
    }

    /// Measures the mailbox at the start of a time slice. Returns the number of messages that the
    /// actor has begun to handle since the previous time slice began.
    fn note_slice(&mut self, waiting: u32, begun: u64) -> u32 {
        let (waited, before) = std::mem::replace(&mut self.last_slice, (waiting, begun));
        // A new incarnation counts from 0.
        let departures = begun.checked_sub(before).unwrap_or(begun) as u32;
        self.urgent = self.urgent.saturating_sub(departures);
        self.behind_handler = None;
        self.first_deadline.take_if(|_| self.urgent == 0);
        if departures < waited && waiting > 0 {
            if departures > 0 {
                let backlog = self.backlog.get_or_insert_default();
                backlog.note_departures(Instant::now(), departures);
            }
        } else if let Some(backlog) = &mut self.backlog {
            backlog.note_empty();
            self.backlog.take_if(|it| !it.is_overloaded());
        }
        departures
    }
}
