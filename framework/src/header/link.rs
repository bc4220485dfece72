//! Links: two incarnations that end together (OTP: `link/1`), and the exit signals between them.
//!
//! ```text
//! linked --one actor ends--> an exit signal is queued --> the other actor ends, or traps it
//!   +------either actor unlinks--> no signal is handled, even if it is in the mailbox already
//! ```
//!
//! The signal is queued behind the messages that the ended actor has sent. An actor that *traps*
//! exits gets the signal in its `#[info]` hook instead of ending.
//!
//! Both actors record a link in their headers, under the same number. Both records are made and
//! removed under both locks, which are taken in the order of the actors' ids. A signal is ignored
//! unless its receiver still has the record. So a link ends with the incarnation of either side.
//!
//! Supervision does not use links, so a child cannot unlink itself from its supervisor. There are
//! no links between nodes, as a lost session would end one side only: monitor the actor instead.

use std::collections::BTreeMap;
use std::fmt;
use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::{Arc, MutexGuard, Weak};

use tokio::sync::oneshot;

use crate::header::exit::ExitReason;
use crate::header::{Header, HeaderRef};
use crate::id::ActorId;
use crate::runtime::lock::Mutex;

/// A notification for the `#[info]` hook, which is not one of the actor's messages (OTP:
/// `handle_info`).
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum Info {
    /// An exit signal to an actor that [traps exits](crate::Context::trap_exits) (OTP: the message
    /// `'EXIT'`). It comes from a linked actor, or from [`ActorRef::exit`](crate::ActorRef::exit).
    Exit {
        /// The sender: the linked actor that ended, or the caller of `ActorRef::exit`.
        /// [`ActorId::OUTSIDE`] when code outside of all actors has called it.
        actor: ActorId,
        /// The reason. [`ExitReason::Gone`] when the actor to link to was not running.
        reason: ExitReason,
    },
}

/// Why two actors were not linked. Nothing has changed.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, thiserror::Error)]
#[non_exhaustive]
pub enum LinkError {
    /// The other actor is on another node. Monitor it instead.
    #[error("actors on different nodes cannot be linked: monitor the actor instead")]
    Remote,
    /// The other actor is a supervisor. Monitor it, or make this actor its child.
    #[error("a supervisor cannot be linked: monitor it, or make this actor its child")]
    Supervisor,
    /// The lease of the calling actor has expired.
    #[error("the actors were not linked: the lease of the calling actor has expired")]
    LeaseExpired,
}

/// Why [`ActorRef::exit`](crate::ActorRef::exit) has not sent an exit signal. Nothing has changed.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, thiserror::Error)]
#[non_exhaustive]
pub enum ExitError {
    /// The actor's mailbox is full.
    #[error("the exit signal was not sent: the actor's mailbox is full")]
    Full,
    /// The actor is not running now. OTP drops such a signal without an error.
    #[error("the exit signal was not sent: the actor is not running")]
    Gone,
    /// The actor is on another node.
    #[error("the exit signal was not sent: the actor is on another node")]
    Remote,
    /// The actor is a supervisor. [`System::terminate`](crate::System::terminate) ends it with all
    /// its children.
    #[error("the exit signal was not sent: `System::terminate` ends a supervisor")]
    Supervisor,
    /// The lease of the calling actor has expired.
    #[error("the exit signal was not sent: the sender's lease has expired")]
    LeaseExpired,
}

/// The number of a link, unique in this process. Both sides record the link under it.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct LinkId(u64);

impl LinkId {
    const FIRST: Self = Self(0);
    const LAST: Self = Self(u64::MAX);

    fn next() -> Self {
        static NEXT: AtomicU64 = AtomicU64::new(1);
        Self(NEXT.fetch_add(1, Ordering::Relaxed))
    }
}

/// An exit signal in a mailbox.
#[derive(Debug)]
pub(crate) struct ExitSignal {
    pub(crate) via: Via,
    pub(crate) actor: ActorId,
    pub(crate) reason: ExitReason,
}

/// The incarnation that an exit signal is for.
#[derive(Debug)]
pub(crate) enum Via {
    /// The incarnation that has this link.
    Link(LinkId),
    /// The incarnation with this number. The signal was sent without a link.
    Incarnation(u64),
    /// Any incarnation. This signal ends no actor: it is the marker that a
    /// [drain](crate::System::drain) puts behind the messages in a mailbox, to learn when they have
    /// been handled.
    Drain(oneshot::Sender<MarkReached>),
}

/// The answer of an actor that has reached the marker of a drain in its mailbox.
#[derive(Debug)]
pub(crate) struct MarkReached {
    pub(crate) incarnation: u64,
    /// The children that the incarnation owns, except for supervisors.
    pub(crate) children: Vec<Drainable>,
}

/// An actor that can be drained, because it has a mailbox for the drain's marker.
#[derive(Clone)]
pub(crate) struct Drainable {
    pub(crate) cell: Arc<dyn LinkEnd>,
    pub(crate) header: HeaderRef,
}

impl fmt::Debug for Drainable {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.header.id.fmt(f)
    }
}

/// The cell of a linked actor, without its type.
pub(crate) trait LinkEnd: Send + Sync + 'static {
    fn header(&self) -> &Header;

    /// Puts the signal into the mailbox behind the messages there. Waits for room in a full
    /// mailbox.
    fn deliver_exit(self: Arc<Self>, signal: ExitSignal);
}

/// The links of one incarnation, by the other actor and the link's number. The value is `None` if
/// the other actor was not running when the link was made.
pub(crate) type Held = BTreeMap<(ActorId, LinkId), Option<Weak<dyn LinkEnd>>>;

/// The links of an actor's present incarnation.
#[derive(Default)]
pub(crate) struct Links(Mutex<Held>);

impl Links {
    /// Takes all links of an incarnation that has ended. Their exit signals are sent by
    /// [`send_exit_signals`].
    pub(crate) fn take(&self) -> Held {
        std::mem::take(&mut *self.0.lock())
    }

    /// Removes a link whose signal has arrived. Returns false when this incarnation has no such
    /// link.
    pub(crate) fn take_link(&self, actor: ActorId, link: LinkId) -> bool {
        self.0.lock().remove(&(actor, link)).is_some()
    }
}

/// Sends the exit signals of an incarnation of the actor `from` that has ended.
pub(crate) fn send_exit_signals(from: ActorId, links: Held, reason: &ExitReason) {
    for ((_, link), other) in links {
        if let Some(other) = other.as_ref().and_then(Weak::upgrade) {
            other.deliver_exit(ExitSignal {
                via: Via::Link(link),
                actor: from,
                reason: reason.clone(),
            });
        }
    }
}

/// Links the present incarnations of two actors, unless they are linked. When `other` is not
/// running, `me` gets an exit signal at once.
pub(crate) fn link(me: &Arc<dyn LinkEnd>, other: &Arc<dyn LinkEnd>) {
    let id = LinkId::next();
    {
        let (mut mine, mut theirs) = both(me.header(), other.header());
        let (to_other, to_me) = (other.header().id, me.header().id);
        if other.header().is_alive() && !other.header().is_gone() {
            let is_linked = numbers(&mine, to_other).any(|id| theirs.contains_key(&(to_me, id)));
            if !is_linked {
                mine.insert((to_other, id), Some(Arc::downgrade(other)));
                theirs.insert((to_me, id), Some(Arc::downgrade(me)));
            }
            return;
        }
    }
    link_to_gone(me, other.header().id);
}

/// Sends `me` an exit signal which says that the actor to link to is not running. Like any other
/// exit signal, it is ignored if `me` unlinks before it arrives.
pub(crate) fn link_to_gone(me: &Arc<dyn LinkEnd>, actor: ActorId) {
    let link = LinkId::next();
    me.header().links().0.lock().insert((actor, link), None);
    Arc::clone(me).deliver_exit(ExitSignal {
        via: Via::Link(link),
        actor,
        reason: ExitReason::Gone,
    });
}

/// Cancels the pending signals of [`link_to_gone`] about `actor`.
pub(crate) fn unlink_gone(me: &Header, actor: ActorId) {
    if let Some(links) = me.known_links() {
        links.0.lock().retain(|(other, _), _| *other != actor);
    }
}

/// Removes all links between two actors. Signals that are on their way to `me` are then ignored.
pub(crate) fn unlink(me: &Header, other: &Header) {
    let (mut mine, mut theirs) = both(me, other);
    let ids: Vec<LinkId> = numbers(&mine, other.id).collect();
    for id in ids {
        mine.remove(&(other.id, id));
        theirs.remove(&(me.id, id));
    }
}

fn numbers(held: &Held, other: ActorId) -> impl Iterator<Item = LinkId> {
    held.range((other, LinkId::FIRST)..=(other, LinkId::LAST))
        .map(|((_, id), _)| *id)
}

/// Locks the links of both actors in the order of their ids, so that two actors that link each
/// other do not deadlock.
fn both<'a>(me: &'a Header, other: &'a Header) -> (MutexGuard<'a, Held>, MutexGuard<'a, Held>) {
    debug_assert!(me.id != other.id, "nobody is linked to itself");
    if me.id < other.id {
        let mine = me.links().0.lock();
        (mine, other.links().0.lock())
    } else {
        let theirs = other.links().0.lock();
        (me.links().0.lock(), theirs)
    }
}
