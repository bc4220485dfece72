//! `RawRef`: the address inside an [`ActorRef`](crate::ActorRef). This module also sends casts.
//!
//! A ref is local, remote or *redirected*. A redirected ref follows an actor that moves, such as a
//! singleton, so its target changes. Calls are sent in [`request`](crate::actor::request).

use std::fmt;
use std::hash::{Hash, Hasher};
use std::sync::Arc;

use super::redirect::RedirectTarget;
use crate::actor::Actor;
use crate::actor::cell::envelope::{Item, MessageExt};
use crate::actor::cell::{ActorCell, NoRoom};
use crate::actor::outputs;
use crate::actor::request::node_link::{MessageHead, RemoteActor, SendError};
use crate::actor::request::reply::ReplyPort;
use crate::actor::request::{CastError, Interface, Method};
use crate::actor::start::spec::type_of;
use crate::header::exit::ExitReason;
use crate::header::link::{Drainable, ExitError};
use crate::header::monitor::{MonitorId, Watcher};
use crate::header::ref_name::RefName;
use crate::header::senders::Admitted;
use crate::header::signals::Signal;
use crate::header::{HeaderRef, current};
use crate::id::ActorId;
use crate::lease::fencing::FencingToken;
use crate::runtime::mailbox::MessageNode;
use crate::{metrics, trace};

/// The address that generated handles wrap. Programs use [`ActorRef`](crate::ActorRef).
#[doc(hidden)]
pub struct RawRef<A: Actor> {
    pub(crate) to: To<A>,
    /// The incarnation that a pinned ref leads to, or another value of `header::pins`. 0 for any.
    pub(crate) incarnation: u64,
}

/// The kind of a ref, with its target.
pub(crate) enum To<A: Actor> {
    Local(Arc<ActorCell<A>>),
    Remote(Arc<RemoteActor>),
    Redirected(Arc<RedirectTarget<A>>),
}

impl<A: Actor> RawRef<A> {
    pub(crate) fn local(cell: Arc<ActorCell<A>>) -> Self {
        Self {
            to: To::Local(cell),
            incarnation: 0,
        }
    }

    pub(crate) fn remote(cell: RemoteActor) -> Self {
        cell.link.announce(Interface::of::<A>());
        metrics::register(type_of::<A>());
        Self {
            to: To::Remote(Arc::new(cell)),
            incarnation: 0,
        }
    }

    pub(crate) fn redirected(target: Arc<RedirectTarget<A>>) -> Self {
        metrics::register(type_of::<A>());
        Self {
            to: To::Redirected(target),
            incarnation: 0,
        }
    }

    /// Returns the refs to a supervisor's children, as its spec has made them.
    ///
    /// # Panics
    /// When this is not a local ref to a supervisor with children of type `C`. Generated code asks
    /// only for the type that it has made.
    #[doc(hidden)]
    pub fn children<C: Clone + 'static>(&self) -> C {
        let To::Local(cell) = &self.to else {
            panic!("a supervisor has local refs only");
        };
        cell.children()
            .and_then(|children| children.downcast_ref::<C>())
            .expect("a supervisor's cell is made with its children")
            .clone()
    }

    pub(crate) fn id(&self) -> ActorId {
        match &self.to {
            To::Local(cell) => cell.header.id,
            To::Remote(remote) => ActorId::remote(remote.target),
            To::Redirected(target) => target.id,
        }
    }

    /// Returns the name by which this ref may equal a ref of another kind.
    fn name(&self) -> Option<&RefName> {
        match &self.to {
            To::Local(cell) => cell.header.named().map(|named| &named.name),
            To::Remote(_) => None,
            To::Redirected(target) => target.name.get(),
        }
    }

    pub(crate) fn is_alive(&self) -> bool {
        match &self.to {
            To::Local(cell) => {
                cell.header.is_alive() && !cell.header.is_gone() && self.may_reach(cell)
            }
            To::Remote(remote) => remote.link.is_up(),
            To::Redirected(target) => target
                .present_location()
                .is_some_and(|location| location.is_alive()),
        }
    }

    /// Returns false when no message can arrive: the actor is gone, or its session has ended.
    pub(crate) fn is_reachable(&self) -> bool {
        match &self.to {
            To::Local(cell) => !cell.header.is_gone(),
            To::Remote(remote) => remote.link.is_up(),
            To::Redirected(target) => target.location().is_some_and(|at| at.is_reachable()),
        }
    }

    /// Returns false when the ref is pinned to an incarnation that has ended.
    pub(crate) fn may_reach(&self, cell: &ActorCell<A>) -> bool {
        cell.header.accepts(self.incarnation)
    }

    /// Returns a copy of this ref with a [pin](current::pin_for), if the caller is the ref's actor,
    /// or its task, thread or owned child.
    #[inline]
    pub(crate) fn pinned_for_caller(&self) -> Option<Self> {
        let cell = match &self.to {
            To::Local(cell) if current::may_need_pin(&cell.header) => cell,
            _ => return None,
        };
        let incarnation = current::pin_for(&cell.header, self.incarnation);
        (incarnation != self.incarnation).then(|| Self {
            to: To::Local(Arc::clone(cell)),
            incarnation,
        })
    }

    /// Returns the [present target](Self::located), with the pin of the caller.
    pub(crate) fn located_for_caller(&self) -> Self {
        self.pinned_for_caller().unwrap_or_else(|| self.located())
    }

    pub(crate) fn pin(&self) -> Self {
        match &self.to {
            // A pinned ref stays with its incarnation.
            To::Local(_) if self.incarnation != 0 => self.clone(),
            To::Local(cell) => Self {
                to: To::Local(Arc::clone(cell)),
                incarnation: cell.header.incarnation().max(1),
            },
            To::Remote(remote) => Self::remote(RemoteActor {
                link: Arc::clone(&remote.link),
                target: remote.target,
                named: None,
            }),
            To::Redirected(target) => target
                .location()
                .map_or_else(|| self.clone(), |location| location.pin()),
        }
    }

    /// Returns the present target of a redirected ref. Any other ref, or one without a target, is
    /// returned as it is.
    pub(crate) fn located(&self) -> Self {
        match &self.to {
            To::Redirected(target) => target.location().unwrap_or_else(|| self.clone()),
            To::Local(_) | To::Remote(_) => self.clone(),
        }
    }

    /// Returns the header of an actor in this process. For a redirected ref, that of its present
    /// target.
    pub(crate) fn header(&self) -> Option<HeaderRef> {
        match &self.to {
            To::Local(cell) => Some(cell.header_ref()),
            To::Remote(_) => None,
            To::Redirected(target) => target.location()?.header(),
        }
    }

    /// Returns the header of an actor in this process. A redirected ref has one only if it came in
    /// a message: that of the instance which the sender knew.
    pub(crate) fn local_header(&self) -> Option<HeaderRef> {
        match &self.to {
            To::Local(cell) => Some(cell.header_ref()),
            To::Remote(_) => None,
            To::Redirected(target) => target.sent_as.as_ref()?.local_header(),
        }
    }

    /// Returns the actor for `System::drain`. `None` for a supervisor, and for a ref that is not
    /// local.
    pub(crate) fn drainable(&self) -> Option<Drainable> {
        let To::Local(cell) = &self.to else {
            return None;
        };
        cell.children().is_none().then(|| Drainable {
            cell: Arc::clone(cell) as _,
            header: cell.header_ref(),
        })
    }

    /// Signals an actor in this process. Does nothing for an actor on another node.
    pub(crate) fn signal(&self, signal: Signal) {
        outputs::immediate();
        match &self.to {
            To::Local(cell) if self.may_reach(cell) => cell.signal(signal),
            To::Local(_) | To::Remote(_) => {}
            To::Redirected(target) => {
                if let Some(location) = target.location() {
                    location.signal(signal);
                }
            }
        }
    }

    /// Sends an exit signal to an actor in this process.
    pub(crate) fn exit(&self, reason: ExitReason) -> Result<(), ExitError> {
        outputs::immediate();
        if !current::may_act() {
            return Err(ExitError::LeaseExpired);
        }
        match &self.to {
            To::Local(cell) if !self.may_reach(cell) => Err(ExitError::Gone),
            To::Local(cell) if reason == ExitReason::Killed => {
                cell.signal(Signal::Kill);
                Ok(())
            }
            To::Local(cell) => cell.send_exit(current::id().unwrap_or(ActorId::OUTSIDE), reason),
            To::Remote(_) => Err(ExitError::Remote),
            To::Redirected(target) => target
                .location()
                .map_or(Err(ExitError::Gone), |location| location.exit(reason)),
        }
    }

    pub(crate) fn monitor(&self, watcher: Watcher) {
        match &self.to {
            To::Local(cell) if self.may_reach(cell) => cell.header.monitor(watcher),
            To::Local(_) => watcher.fire(ExitReason::Gone),
            To::Remote(remote) => remote.link.monitor(remote.target, watcher),
            To::Redirected(target) => match target.location() {
                Some(location) => location.monitor(watcher),
                None => watcher.fire(ExitReason::Gone),
            },
        }
    }

    pub(crate) fn demonitor(&self, id: MonitorId) {
        match &self.to {
            To::Local(cell) => cell.header.demonitor(id),
            To::Remote(remote) => remote.link.demonitor(remote.target, id),
            To::Redirected(target) => {
                if let Some(location) = target.location() {
                    location.demonitor(id);
                }
            }
        }
    }

    /// Casts the message of a method at once. The code of a turn goes through [`outputs::cast`].
    #[inline]
    pub(crate) fn cast<M: Method<Actor = A>>(
        &self,
        method: M,
    ) -> Result<(), CastError<A::Message>> {
        let Ok(token) = current::token_for_output() else {
            return Err(CastError::LeaseExpired(message_of(method)));
        };
        match &self.to {
            To::Local(cell) => self.cast_local(cell, method, enveloped, token),
            To::Remote(remote) => cast_remote(remote, method, token),
            To::Redirected(target) => cast_redirected(target, method, token),
        }
    }

    /// Casts a message of the public enum to an actor in this process.
    pub(crate) fn send_message(&self, message: A::Message) -> Result<(), CastError<A::Message>> {
        match current::token_for_output() {
            Ok(token) => self.send_message_as(message, token),
            Err(_) => Err(CastError::LeaseExpired(message)),
        }
    }

    fn send_message_as(
        &self,
        message: A::Message,
        token: FencingToken,
    ) -> Result<(), CastError<A::Message>> {
        match &self.to {
            To::Local(cell) => self.cast_local(cell, message, A::from_message, token),
            To::Remote(_) => Err(CastError::Unencodable(message)),
            To::Redirected(target) => match (target.held_casts.get(), target.location()) {
                (Some(casts), _) if !casts.is_empty() => {
                    casts.cast(target, message, Self::send_message_as, token)
                }
                (casts, Some(at)) => match (casts, &at.to) {
                    (Some(_), To::Local(cell)) => match Admitted::new(&cell.header) {
                        Some(_admitted) => at.send_message_as(message, token),
                        None => Err(CastError::Gone(message)),
                    },
                    _ => at.send_message_as(message, token),
                },
                (_, None) => Err(CastError::Gone(message)),
            },
        }
    }

    /// Casts to an actor in this process. A message that is not accepted is given back.
    ///
    /// `enveloped` runs last, so that it can write the envelope directly to its place in the
    /// mailbox.
    #[inline]
    fn cast_local<T>(
        &self,
        cell: &ActorCell<A>,
        content: T,
        enveloped: impl FnOnce(T) -> A::Envelope,
        token: FencingToken,
    ) -> Result<(), CastError<A::Message>> {
        let mut incarnation = self.incarnation;
        if current::may_need_pin(&cell.header) {
            incarnation = current::pin_for(&cell.header, incarnation);
        }
        if !cell.header.accepts(incarnation) {
            return Err(not_sent::<A>(NoRoom::Gone, enveloped(content)));
        }
        if let Err(no_room) = cell.room() {
            return Err(not_sent::<A>(no_room, enveloped(content)));
        }
        let ext = MessageExt::of(token, cell.stamp(), incarnation, None);
        let item = MessageNode::made(|| Item::Message {
            envelope: enveloped(content),
            ext,
        });
        cell.send_now(item).or_else(came_back)
    }
}

/// Returns the envelope of a cast.
#[inline]
fn enveloped<M: Method>(method: M) -> <M::Actor as Actor>::Envelope {
    method.into_envelope(ReplyPort::none())
}

#[cold]
fn came_back<A: Actor>(item: MessageNode<Item<A>>) -> Result<(), CastError<A::Message>> {
    match item.into_inner() {
        Item::Message { envelope, .. } => Err(not_sent::<A>(NoRoom::Full, envelope)),
        Item::Down(_) | Item::Exit(_) | Item::End(_) => Ok(()),
    }
}

#[cold]
fn not_sent<A: Actor>(no_room: NoRoom, envelope: A::Envelope) -> CastError<A::Message> {
    let message = A::into_message(envelope);
    match no_room {
        NoRoom::Full => {
            metrics::found_full(A::NAME);
            CastError::Full(message)
        }
        NoRoom::Gone => CastError::Gone(message),
    }
}

/// Returns the public message of a method that was not sent.
pub(crate) fn message_of<M: Method>(method: M) -> <M::Actor as Actor>::Message {
    <M::Actor as Actor>::into_message(enveloped(method))
}

/// Undoes [`message_of`].
pub(crate) fn method_of<M: Method>(message: <M::Actor as Actor>::Message) -> M {
    let method = M::from_envelope(<M::Actor as Actor>::from_message(message));
    method.expect("the message is of the method that it was made of")
}

/// Not inlined, so that the code of a local cast stays small.
#[inline(never)]
fn cast_redirected<M: Method>(
    target: &Arc<RedirectTarget<M::Actor>>,
    method: M,
    token: FencingToken,
) -> Result<(), CastError<<M::Actor as Actor>::Message>> {
    let send = |at: &RawRef<M::Actor>, message, token| match &at.to {
        To::Remote(remote) => cast_remote(remote, method_of::<M>(message), token),
        To::Local(_) | To::Redirected(_) => at.send_message_as(message, token),
    };
    if let Some(casts) = target.held_casts.get() {
        return casts.cast(target, message_of(method), send, token);
    }
    match target.present_location() {
        Some(location) => location.cast(method),
        None => Err(CastError::Gone(message_of(method))),
    }
}

fn cast_remote<M: Method>(
    remote: &RemoteActor,
    method: M,
    token: FencingToken,
) -> Result<(), CastError<<M::Actor as Actor>::Message>> {
    let Some(wire) = M::WIRE else {
        return Err(CastError::Unencodable(message_of(method)));
    };
    let head = MessageHead {
        target: remote.target,
        id: wire.id,
        shape: wire.shape,
        token,
        deadline: None,
        has_short_wait: false,
        trace: trace::current(),
    };
    match remote
        .link
        .send(head, &mut |buf| (wire.encode)(&method, buf), None)
    {
        Ok(_) => Ok(()),
        Err(SendError::Full) => Err(not_sent::<M::Actor>(NoRoom::Full, enveloped(method))),
        Err(SendError::Overloaded) => Err(CastError::Overloaded(message_of(method))),
        Err(SendError::Down) => Err(CastError::NodeDown(message_of(method))),
        Err(SendError::Gone) => Err(CastError::Gone(message_of(method))),
        Err(SendError::Encode(error)) => Err(CastError::not_encoded(message_of(method), &error)),
    }
}

impl<A: Actor> Clone for RawRef<A> {
    fn clone(&self) -> Self {
        let to = match &self.to {
            To::Local(cell) => To::Local(Arc::clone(cell)),
            To::Remote(remote) => To::Remote(Arc::clone(remote)),
            To::Redirected(target) => To::Redirected(Arc::clone(target)),
        };
        Self {
            to,
            incarnation: self.incarnation,
        }
    }
}

/// Two refs are equal when they lead to the same actor, and to the same incarnation if pinned.
impl<A: Actor> PartialEq for RawRef<A> {
    fn eq(&self, other: &Self) -> bool {
        if self.incarnation != other.incarnation {
            return false;
        }
        let has_same_name = || self.name().is_some() && self.name() == other.name();
        match (&self.to, &other.to) {
            (To::Local(a), To::Local(b)) => Arc::ptr_eq(a, b),
            (To::Redirected(a), To::Redirected(b)) => Arc::ptr_eq(a, b) || has_same_name(),
            (To::Local(cell), To::Redirected(target)) => {
                // A local ref to an instance that is gone differs from a ref to a later instance.
                // Otherwise a `HashSet` with the old ref would reject the new one as a duplicate.
                let is_other_instance = target.sent_as.as_ref().is_some_and(|at| at != self);
                has_same_name() && !(is_other_instance && cell.header.is_gone())
            }
            (To::Redirected(_), To::Local(_)) => other == self,
            (To::Remote(a), To::Remote(b)) => {
                // Refs without an address differ by their names only.
                let [one, other] = [a, b].map(|it| it.named.as_ref().map(|named| &named.name));
                a.target == b.target
                    && a.link.node() == b.link.node()
                    && (a.target != 0 || one == other)
            }
            _ => false,
        }
    }
}

impl<A: Actor> Eq for RawRef<A> {}

impl<A: Actor> Hash for RawRef<A> {
    fn hash<H: Hasher>(&self, state: &mut H) {
        match self.name() {
            Some(name) => name.hash(state),
            None => self.id().hash(state),
        }
    }
}

impl<A: Actor> fmt::Debug for RawRef<A> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match &self.to {
            To::Local(cell) => write!(f, "{}{}", A::NAME, cell.header.id),
            To::Remote(remote) => write!(f, "{}#{}@{}", A::NAME, remote.target, remote.link.node()),
            To::Redirected(target) => write!(f, "{}{}(redirected)", A::NAME, target.id),
        }
    }
}
