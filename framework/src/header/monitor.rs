//! Monitors, which send a [`Down`] message when an incarnation of an actor ends, or when the
//! session to the actor's node ends.
//!
//! A `Down` lies in the watcher's mailbox behind the messages that the ended actor had sent before.
//! When the mailbox is full, a task of its own waits for room. So a `Down` is never lost, and never
//! delays the supervisor of the ended actor. A monitor ends with the incarnation of either side.
//!
//! A monitor also fires when its actor is reinitialised after a failed save. The incarnation goes
//! on then, but the actor has forgotten its subscribers as in a restart.

use std::fmt;
use std::sync::atomic::{AtomicU64, Ordering};

use crate::header::exit::ExitReason;
use crate::header::{Header, link};
use crate::id::ActorId;

/// The number of a monitor, unique in this process.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, PartialOrd, Ord)]
pub struct MonitorId(u64);

impl MonitorId {
    pub(crate) fn next() -> Self {
        static NEXT: AtomicU64 = AtomicU64::new(1);
        Self(NEXT.fetch_add(1, Ordering::Relaxed))
    }

    /// Returns the number that the session protocol uses for this monitor.
    pub(crate) fn as_u64(self) -> u64 {
        self.0
    }
}

/// The message that a monitored actor has ended, or that the session to its node is lost.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Down {
    /// The monitor, as [`Context::monitor`](crate::Context::monitor) has returned it.
    pub monitor: MonitorId,
    /// The actor whose incarnation ended. For a ref from a message or a saved state, this is the
    /// [id](crate::ActorRef::id) of that ref.
    pub actor: ActorId,
    /// The exit reason. Four reasons do not mean that the actor has just ended:
    ///
    /// - [`ExitReason::NodeDown`]: the session to its node is lost.
    /// - [`ExitReason::Gone`]: the actor was not running when the monitor was set.
    /// - [`ExitReason::MonitorsFull`]: the session to its node can hold no further monitor.
    /// - [`ExitReason::Error`] after a failed [save](crate::Context::save): the actor starts again
    ///   from its last saved state, and its refs stay good.
    pub reason: ExitReason,
}

/// A callback that gets the exit reason of a monitored incarnation, once.
pub(crate) struct Watcher {
    id: MonitorId,
    fires: Fires,
    /// The [number](Header::number) of the actor that gets the `Down`, for a monitor on an actor of
    /// another node.
    pub(crate) recipient: Option<u64>,
    /// Whether the monitor watches no actor, and only waits for the earlier frames of its session.
    pub(crate) is_barrier: bool,
    tell: Box<dyn FnOnce(ExitReason) + Send>,
}

/// The event that fires a watcher early. The end of the incarnation fires every watcher.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Fires {
    AtLostState,
    AtRecall,
    OnlyAtEnd,
}

impl Watcher {
    pub(crate) fn new(id: MonitorId, tell: impl FnOnce(ExitReason) + Send + 'static) -> Self {
        Self {
            id,
            fires: Fires::AtLostState,
            recipient: None,
            is_barrier: false,
            tell: Box::new(tell),
        }
    }

    /// Makes the watcher fire only when the incarnation ends, and not when the actor is
    /// reinitialised after a failed save.
    pub(crate) fn awaiting_end(mut self) -> Self {
        self.fires = Fires::OnlyAtEnd;
        self
    }

    /// Makes the watcher fire when the incarnation ends, or earlier if the actor recalls the
    /// permits of its [senders](super::senders).
    pub(crate) fn awaiting_recall(mut self) -> Self {
        self.fires = Fires::AtRecall;
        self
    }

    pub(crate) fn id(&self) -> MonitorId {
        self.id
    }

    pub(crate) fn fire(self, reason: ExitReason) {
        (self.tell)(reason);
    }
}

impl fmt::Debug for Watcher {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_tuple("Watcher").field(&self.id).finish()
    }
}

impl Header {
    /// Fires the watcher once when the present incarnation ends; at once when there is none (OTP:
    /// noproc).
    pub(crate) fn monitor(&self, watcher: Watcher) {
        let mut watchers = self.observed().watchers.lock();
        // `end` first marks the actor as not alive, and then collects the watchers under this lock.
        // So a watcher that is added here is never missed.
        if self.is_alive() && !self.is_gone() {
            // Each keyed actor has one watcher, and a plain `push` would allocate room for four.
            if watchers.is_empty() {
                watchers.reserve_exact(1);
            }
            watchers.push(watcher);
        } else {
            drop(watchers);
            watcher.fire(ExitReason::Gone);
        }
    }

    /// Fires the watcher once when the first incarnation of a new actor ends.
    pub(crate) fn monitor_before_start(&self, watcher: Watcher) {
        self.observed().watchers.lock().push(watcher);
    }

    pub(crate) fn demonitor(&self, id: MonitorId) {
        if let Some(rare) = self.rare.get() {
            rare.watchers.lock().retain(|watcher| watcher.id() != id);
        }
    }

    /// Fires the monitors of an actor that is reinitialised. Its links stay.
    pub(crate) fn tell_of_lost_state(&self) {
        let why = "its state was not saved, and it starts again from the last save";
        self.fire_early(Fires::AtLostState, &ExitReason::error(why));
    }

    /// Returns whether a program waits for a `Down`, and not only the framework for the end.
    pub(super) fn has_monitor(&self) -> bool {
        (self.rare().watchers.lock().iter()).any(|it| it.fires == Fires::AtLostState)
    }

    pub(super) fn recall_permits(&self) {
        self.fire_early(Fires::AtRecall, &ExitReason::Shutdown);
    }

    fn fire_early(&self, event: Fires, reason: &ExitReason) {
        let Some(rare) = self.rare.get() else {
            return;
        };
        let watchers: Vec<_> = (rare.watchers.lock())
            .extract_if(.., |watcher| watcher.fires == event)
            .collect();
        for watcher in watchers {
            watcher.fire(reason.clone());
        }
    }

    pub(super) fn take_observers(&self) -> Observers {
        let rare = self.rare();
        let watchers = std::mem::take(&mut *rare.watchers.lock());
        let links = rare.links.take();
        Observers { watchers, links }
    }
}

/// The monitors and links of an incarnation that has ended.
pub(super) struct Observers {
    watchers: Vec<Watcher>,
    links: link::Held,
}

impl Observers {
    pub(super) fn notify(self, actor: ActorId, reason: &ExitReason) {
        link::send_exit_signals(actor, self.links, reason);
        for watcher in self.watchers {
            watcher.fire(reason.clone());
        }
    }
}
