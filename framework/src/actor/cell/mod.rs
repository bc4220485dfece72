//! One actor in memory, from its first start to its last end: the object behind an `ActorRef`.
//!
//! ```text
//! handover     divides the messages between one incarnation and the next
//! incarnation/ one run of the actor: start, messages, end
//! inline_start a start or an end on the thread of the task that waits for it
//! state        the actor's state while it runs, and the `TimeSlice` that gives access to it
//! sampler      which messages are measured
//! schedule     the cell as the scheduler runs it
//! envelope     the content of the mailbox
//! refuse       refuses the messages that will never be handled
//! exit_hooks   callbacks at the end of an incarnation
//! endpoint     the cell as other nodes reach it
//! loom_tests   tests of the races between two incarnations
//! ```
//! The cell outlives its incarnations, so a ref stays good across restarts. Messages that come
//! between two incarnations wait for the next one. When none is coming, they are answered `Gone`.
//!
//! # Access to the fields
//!
//! | Field | Used by | When | Guarded by |
//! | --- | --- | --- | --- |
//! | `self_ptr`, `system`, `custom_policy` | any thread | always | never written |
//! | `supervisor` | any thread | always | written once, before the first ref exists |
//! | `header` | any thread | always | its atomics and locks; see [`life`](crate::header::life) |
//! | `handler_time` | any thread | always | atomics; the values are hints |
//! | `mailbox`, to send | any thread | always | compare-and-swap on its word |
//! | `mailbox`, to take | the owner of the inbox | see [`handover`] | there is one inbox |
//! | `handover` | any thread | at starts and ends, and while the cell is gone | its lock |
//! | `incarnation` | the thread that begins it | until it queues the first time slice | `Begun` |
//! | `incarnation` | the loop, never an inline call | in its time slice | the `Runnable` |
//! | `end_marks` | the loop or an inline call | in its time slice | the mailbox's word |
//! | `state` | the loop or an inline call | in its time slice | [`TimeSlice`](state::TimeSlice) |
//!
//! The mailbox's *word* is the atomic integer that records whether the loop or a caller has the
//! *time slice*, the exclusive right to run the actor. The *inbox* is the batch of messages that an
//! incarnation has taken out of the mailbox.
//!
//! After `Header::end`, the last time slice must not touch `incarnation`, `end_marks` or `state`,
//! because another thread may have begun the next incarnation.

mod endpoint;
pub(crate) mod envelope;
pub(crate) mod exit_hooks;
mod handover;
pub(crate) mod incarnation;
pub(crate) mod inline_start;
#[cfg(all(test, quorate_loom))]
mod loom_tests;
mod refuse;
pub(crate) mod sampler;
mod schedule;
pub(crate) mod state;

use std::any::Any;
use std::cell::UnsafeCell;
use std::sync::atomic::AtomicU32;
use std::sync::{Arc, OnceLock};
use std::task::Waker;
use std::time::Duration;

use tokio::time::Instant;

use self::handover::Handover;
pub(crate) use self::refuse::refuse;
use self::schedule::SelfPtr;
use crate::actor::Actor;
use crate::actor::cell::envelope::Item;
use crate::actor::cell::incarnation::Incarnation;
use crate::actor::cell::state::StateCell;
use crate::actor::request::Refusal;
use crate::actor::start::start_fn::StartFn;
use crate::actor::system::System;
use crate::admission::{CallKind, MailboxLoad};
use crate::header::current::ActingActor;
use crate::header::exit::ExitReason;
use crate::header::link::{ExitError, ExitSignal, LinkEnd, Via};
use crate::header::monitor::Down;
use crate::header::policy::{Policy, SharedPolicy};
use crate::header::signals::Signal;
use crate::header::{HasHeader, Header, HeaderRef};
use crate::id::ActorId;
use crate::lease::fencing::FencingToken;
use crate::runtime::erased::erased;
use crate::runtime::inline::HandlerTime;
use crate::runtime::mailbox::{Batch, HasMailbox, Mailbox, MessageNode, Permit, Reserve, Schedule};
use crate::runtime::scheduler::Scheduler;
use crate::trace;

/// Why a message is not accepted now.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum NoRoom {
    Full,
    Gone,
}

/// The messages that an incarnation has taken out of the mailbox.
pub(crate) type Inbox<A> = Batch<Item<A>>;
/// A message that was not accepted, and why.
pub(crate) type Unsent<A> = (NoRoom, MessageNode<Item<A>>);
/// A wait for room in the mailbox.
pub(crate) type ReserveRoom<A> = Reserve<Item<A>, Arc<ActorCell<A>>>;

impl From<NoRoom> for Refusal {
    fn from(no_room: NoRoom) -> Self {
        match no_room {
            NoRoom::Full => Self::Full,
            NoRoom::Gone => Self::Gone,
        }
    }
}

/// An actor in memory; see the [module](self).
///
/// The order of the fields avoids false sharing. Senders write the first fields with each message,
/// and the loop writes the last ones. Between them are the fields that senders and the loop only
/// read.
#[repr(C)]
pub(crate) struct ActorCell<A: Actor> {
    mailbox: Mailbox<Item<A>>,
    self_ptr: SelfPtr<A>,
    system: System,
    /// `None` when the policy is that of the actor's type.
    custom_policy: Option<Box<CustomPolicy>>,
    supervisor: OnceLock<Box<SupervisorParts>>,
    pub(crate) header: Header,
    handler_time: HandlerTime,
    handover: Handover<Item<A>, StartFn<A>>,
    /// The number of the last [`Item::End`].
    end_marks: AtomicU32,
    incarnation: UnsafeCell<Option<Incarnation<A>>>,
    state: StateCell<A>,
}

// SAFETY: an incarnation is `Send`, and so are all other fields.
unsafe impl<A: Actor> Send for ActorCell<A> {}
// SAFETY: `incarnation` is used by one thread at a time, as the module's table says. Atomic
// operations order the uses: `Life::begin` follows `Life::vacate` between two incarnations, and the
// mailbox's word changes between two time slices. So the incarnation, which is `Send`, is never
// shared. All other fields are `Sync`.
unsafe impl<A: Actor> Sync for ActorCell<A> {}

/// The times after which an idle actor hibernates, and ends.
#[derive(Clone, Copy)]
pub(crate) struct IdleTimes {
    pub(crate) hibernate: Option<Duration>,
    pub(crate) stop: Option<Duration>,
}

impl IdleTimes {
    fn of(policy: &Policy) -> Self {
        Self {
            hibernate: policy.hibernate_after,
            stop: policy.stop_after_idle,
        }
    }
}

/// A policy that is not that of the actor's type.
struct CustomPolicy {
    policy: SharedPolicy,
    idle_times: IdleTimes,
}

/// The parts that only the cell of a supervisor has.
struct SupervisorParts {
    /// The refs to its children, in the type that its handle expects.
    children: Box<dyn Any + Send + Sync>,
    /// Its `SupervisorClient`. The type is erased, because this module must not depend on
    /// `supervision`.
    client: Box<dyn Any + Send + Sync>,
}

impl<A: Actor> ActorCell<A> {
    /// Makes a cell without an incarnation.
    ///
    /// `policy` is `None` when it is that of the actor's type. `start` is `None` for a cell that
    /// runs no actor: that of a supervisor or a test probe.
    #[inline(always)]
    pub(crate) fn new(
        header: impl FnOnce() -> Header,
        system: &System,
        mailbox: usize,
        policy: Option<&Policy>,
        start: Option<StartFn<A>>,
    ) -> Arc<Self> {
        // Everything that may panic runs before the header is made, so that the compiler can build
        // the cell in place. Copying the cell from the stack would stall on the writes that have
        // just built it.
        let cell = Arc::<Self>::new_uninit();
        let custom_policy = policy.map(|policy| {
            Box::new(CustomPolicy {
                policy: SharedPolicy::of::<A>(policy),
                idle_times: IdleTimes::of(policy),
            })
        });
        let handler_time = system.handler_time(policy.unwrap_or(&A::POLICY).inline_calls);
        let header = header();
        let place = Arc::into_raw(cell).cast::<Self>();
        // SAFETY: `place` is the memory of a new `Arc` of this type, to which nothing else refers.
        // It is initialised before `from_raw` takes the one reference back.
        unsafe {
            place.cast_mut().write(Self {
                mailbox: Mailbox::new(mailbox),
                self_ptr: SelfPtr(place),
                system: system.clone(),
                custom_policy,
                supervisor: OnceLock::new(),
                header,
                handler_time,
                handover: Handover::new(start),
                end_marks: AtomicU32::new(0),
                incarnation: UnsafeCell::new(None),
                state: StateCell::new(),
            });
            Arc::from_raw(place)
        }
    }

    /// Returns a counted reference to the header.
    pub(crate) fn header_ref(&self) -> HeaderRef {
        let cell: Arc<Self> = Arc::clone(&self.arc());
        HeaderRef::new(cell)
    }

    pub(crate) fn mailbox(&self) -> &Mailbox<Item<A>> {
        &self.mailbox
    }

    pub(crate) fn handler_time(&self) -> &HandlerTime {
        &self.handler_time
    }

    pub(crate) fn system(&self) -> &System {
        &self.system
    }

    #[inline]
    pub(crate) fn scheduler(&self) -> &Arc<Scheduler> {
        self.system.scheduler()
    }

    /// Whether a caller may try to run the actor inline.
    #[inline]
    pub(crate) fn may_run_inline(&self, caller: &Waker) -> bool {
        // A call in a trace is never inline, because each traced message needs a span of its own.
        self.allows_inline() && self.scheduler().is_current(caller) && !trace::is_traced()
    }

    #[inline]
    fn allows_inline(&self) -> bool {
        !A::IS_AUTOSAVED && self.header.lease().is_none() && self.handler_time.allows_inline()
    }

    /// Returns the policy by which the supervisor restarts and stops the actor.
    pub(crate) fn policy(&self) -> SharedPolicy {
        match &self.custom_policy {
            None => SharedPolicy::of_type::<A>(),
            Some(custom) => custom.policy.clone(),
        }
    }

    pub(crate) fn idle_times(&self) -> IdleTimes {
        match &self.custom_policy {
            None => IdleTimes::of(&A::POLICY),
            Some(custom) => custom.idle_times,
        }
    }

    /// Turns this into the cell of a supervisor.
    pub(crate) fn set_supervising(
        &self,
        children: Box<dyn Any + Send + Sync>,
        client: Box<dyn Any + Send + Sync>,
    ) {
        self.supervisor
            .get_or_init(|| Box::new(SupervisorParts { children, client }));
    }

    pub(crate) fn children(&self) -> Option<&(dyn Any + Send + Sync)> {
        self.supervisor.get().map(|parts| &*parts.children)
    }

    pub(crate) fn supervisor_client(&self) -> Option<&(dyn Any + Send + Sync)> {
        self.supervisor.get().map(|parts| &*parts.client)
    }

    /// Signals the present incarnation.
    #[inline]
    pub(crate) fn signal(&self, signal: Signal) {
        self.header.signal(signal);
        self.notify();
    }

    /// Wakes the loop for something other than a message. Does nothing between two incarnations.
    #[inline]
    pub(crate) fn notify(&self) {
        if self.mailbox.notify() == Schedule::Now {
            // SAFETY: `notify` has just taken the time slice for the loop.
            unsafe { self.schedule() };
        }
    }

    /// Whether there is room for a message now, or why not.
    pub(crate) fn room(&self) -> Result<(), NoRoom> {
        if self.header.is_gone() {
            Err(NoRoom::Gone)
        } else if self.mailbox.has_room() {
            Ok(())
        } else {
            Err(NoRoom::Full)
        }
    }

    /// Whether a call from the sender of `token` is [admitted](crate::admission).
    #[inline]
    pub(crate) fn admits(
        &self,
        token: FencingToken,
        deadline: Instant,
        has_short_wait: bool,
    ) -> bool {
        let Some(admission) = self.header.admission() else {
            return true;
        };
        let kind = CallKind::of(token != FencingToken::NONE, has_short_wait);
        let mut load = self.load();
        load.is_busy = self.header.is_busy();
        if kind == CallKind::Begun && self.mailbox.is_awaited() {
            load.outside = self.mailbox.waiting() as u32;
        }
        admission.admit(load, deadline.into_std(), kind)
    }

    pub(crate) fn load(&self) -> MailboxLoad {
        MailboxLoad::new(self.mailbox.filled(), &self.handler_time)
    }

    /// Sends an item. Gives it back when it is not accepted now.
    #[inline]
    pub(crate) fn send(&self, item: MessageNode<Item<A>>) -> Result<(), Unsent<A>> {
        if self.header.is_gone() {
            return Err((NoRoom::Gone, item));
        }
        self.send_now(item).map_err(|item| (NoRoom::Full, item))
    }

    /// Like `send`, for a caller that has just seen that there is [room](Self::room).
    #[inline]
    pub(crate) fn send_now(&self, item: MessageNode<Item<A>>) -> Result<(), MessageNode<Item<A>>> {
        self.mailbox.try_send(item).map(|sent| self.was_sent(sent))
    }

    /// Sends an item even if the mailbox is full. The caller bounds the number of such items.
    #[inline]
    pub(crate) fn send_beyond(&self, item: Item<A>) {
        self.was_sent(self.mailbox.send_beyond(item));
    }

    /// Sends an item for which room was granted. If the cell is gone, the item is refused with
    /// `Gone`.
    pub(crate) fn send_granted(permit: Permit<Item<A>, Arc<Self>>, item: MessageNode<Item<A>>) {
        let (cell, sent) = permit.send(item);
        cell.was_sent(sent);
    }

    /// Waits for room, in the order of arrival.
    pub(crate) fn reserve(self: &Arc<Self>) -> ReserveRoom<A> {
        Reserve::new(Arc::clone(self))
    }

    #[inline]
    fn was_sent(&self, schedule: Schedule) {
        if schedule == Schedule::Now {
            // SAFETY: the message has just taken the time slice for the loop.
            unsafe { self.schedule() };
        }
        self.sweep();
    }

    pub(crate) fn deliver_down(self: &Arc<Self>, down: Down) {
        self.send_or_wait(Item::Down(Box::new(down)));
    }

    /// Sends an exit signal to the present incarnation, without a link.
    pub(crate) fn send_exit(&self, actor: ActorId, reason: ExitReason) -> Result<(), ExitError> {
        if self.children().is_some() {
            return Err(ExitError::Supervisor);
        }
        let life = self.header.life.load();
        if !life.is_alive() {
            return Err(ExitError::Gone);
        }
        let signal = ExitSignal {
            via: Via::Incarnation(life.incarnation()),
            actor,
            reason,
        };
        self.send(MessageNode::new(Item::Exit(Box::new(signal))))
            .map_err(|(no_room, _)| match no_room {
                NoRoom::Full => ExitError::Full,
                NoRoom::Gone => ExitError::Gone,
            })
    }

    /// Sends an item. When there is no room, a task waits for it.
    fn send_or_wait(self: &Arc<Self>, item: Item<A>) {
        if let Err((NoRoom::Full, item)) = self.send(MessageNode::new(item))
            && let Ok(runtime) = tokio::runtime::Handle::try_current()
        {
            let room = self.reserve();
            runtime.spawn(erased(async move { Self::send_granted(room.await, item) }));
        }
    }
}

impl<A: Actor> HasMailbox<Item<A>> for Arc<ActorCell<A>> {
    fn mailbox(&self) -> &Mailbox<Item<A>> {
        &self.mailbox
    }
}

impl<A: Actor> HasHeader for ActorCell<A> {
    fn header(&self) -> &Header {
        &self.header
    }
}

impl<A: Actor> ActingActor for ActorCell<A> {
    fn header(&self) -> &Header {
        &self.header
    }

    fn header_ref(&self) -> HeaderRef {
        self.header_ref()
    }

    fn mark_end(&self) {
        self.mark_end();
    }
}

impl<A: Actor> LinkEnd for ActorCell<A> {
    fn header(&self) -> &Header {
        &self.header
    }

    fn deliver_exit(self: Arc<Self>, signal: ExitSignal) {
        self.send_or_wait(Item::Exit(Box::new(signal)));
    }
}
