//! [`ActorRef`]: the typed address of an actor.
//!
//! An `ActorRef` dereferences to the actor's own handle, whose methods are the actor's messages.
//! The functions here take no `self`, so that they cannot hide any of those methods. Write
//! `ActorRef::stop(&counter)`, as with `Rc`.

use std::fmt;
use std::future::poll_fn;
use std::hash::{Hash, Hasher};
use std::ops::Deref;
use std::task::Poll;

use tokio::sync::oneshot;

use super::raw_ref::{RawRef, To};
use super::redirect::{RedirectTarget, Redirector};
use crate::actor::context::Context;
use crate::actor::request::CastError;
use crate::actor::request::cast::log_if_full;
use crate::actor::{Actor, ActorHandle, outputs};
use crate::header::exit::ExitReason;
use crate::header::link::ExitError;
use crate::header::monitor::{MonitorId, Watcher};
use crate::header::signals::Signal;
use crate::id::ActorId;

/// The typed address of an actor in this process or on another node.
///
/// A clone is cheap, and a ref does not keep its actor running. It names the actor, and not one
/// incarnation: after a restart it reaches the next one. Messages that are sent between two
/// incarnations wait for the next one. When the actor is not restarted, all requests fail with
/// `Gone`.
///
/// # Between nodes
///
/// A ref can be an argument, a field of a [`#[message]`](macro@crate::message) type, or a reply. It
/// works at each node that it is passed on to, as long as that node has a session with the actor's
/// node, or [can open one](crate::System::find_nodes_by). Until the session is open, messages wait
/// in its buffer.
///
/// A ref to an actor on another node is bound to one session. When the session is lost, its
/// requests fail with `NodeDown`: get a new ref, by a lookup or from its owner. A
/// [pinned](Self::pin) ref arrives as one that is not pinned. In a parameter `&Archived<T>` a ref
/// cannot be used.
///
/// A ref to a singleton, a keyed actor or a child of a cluster supervisor travels and is
/// [saved](Context::save) with its name and key. It follows its actor at each node that has
/// registered the name, unless it was pinned. A saved ref to any other actor is `Gone`.
pub struct ActorRef<A: Actor> {
    handle: A::Handle,
}

impl<A: Actor> ActorRef<A> {
    #[doc(hidden)]
    pub fn from_raw(raw: RawRef<A>) -> Self {
        Self {
            handle: A::Handle::from_raw(raw),
        }
    }

    #[doc(hidden)]
    pub fn raw(this: &Self) -> &RawRef<A> {
        this.handle.raw()
    }

    /// Creates a ref that follows a singleton from node to node, and the [`Redirector`] that sets
    /// its target.
    ///
    /// # Panics
    /// When `A` is a supervisor.
    pub fn redirected() -> (Redirector<A>, Self) {
        let target = RedirectTarget::new(None);
        (
            Redirector::new(target.clone()),
            Self::from_raw(RawRef::redirected(target)),
        )
    }

    /// Creates a ref that looks for its actor, and its [`Redirector`]. `locate` runs whenever a
    /// call has to wait for a location: because the ref has none yet, or because the actor at the
    /// known location has ended. `locate` must not block.
    ///
    /// # Panics
    /// When `A` is a supervisor.
    pub fn located_by(
        locate: impl Fn(Redirector<A>) + Send + Sync + 'static,
    ) -> (Redirector<A>, Self) {
        let target = RedirectTarget::new(Some(std::sync::Arc::new(locate)));
        (
            Redirector::new(target.clone()),
            Self::from_raw(RawRef::redirected(target)),
        )
    }

    /// Asks the actor to end with [`ExitReason::Normal`] after the present message.
    ///
    /// A permanent actor is then restarted, as in OTP;
    /// [`System::terminate`](crate::System::terminate) ends an actor for good. Does nothing for an
    /// actor on another node.
    pub fn stop(this: &Self) {
        Self::raw(this).signal(Signal::Stop);
    }

    /// Kills the actor: its handler is dropped at its next await, and `#[stopped]` does not run.
    ///
    /// A handler that does not await cannot be interrupted. Does nothing for an actor on another
    /// node.
    pub fn kill(this: &Self) {
        Self::raw(this).signal(Signal::Kill);
    }

    /// Sends the actor an exit signal (OTP: `exit/2`).
    ///
    /// The signal takes its place in the mailbox behind the messages that were sent before. It then
    /// ends the actor with this reason, unless the actor [traps exits](Context::trap_exits): its
    /// `#[info]` hook gets the signal instead. Two reasons differ:
    ///
    /// - [`ExitReason::Normal`] ends no actor.
    /// - [`ExitReason::Killed`] works at once and cannot be trapped, like [`kill`](Self::kill).
    ///
    /// # Errors
    /// The signal was not sent, see [`ExitError`].
    pub fn exit(this: &Self, reason: ExitReason) -> Result<(), ExitError> {
        Self::raw(this).exit(reason)
    }

    /// Ends the actor because its lease has expired: at its next await, and without `#[stopped]`.
    ///
    /// The actor is not restarted. If it waits for a restart, the wait ends. All requests then fail
    /// with `Gone`.
    pub fn expire_lease(this: &Self) {
        Self::raw(this).signal(Signal::LeaseExpired);
    }

    /// Monitors the actor on behalf of the actor of `cx`, see [`Context::monitor`].
    pub fn monitor<B: Actor>(this: &Self, cx: &mut Context<B>) -> MonitorId {
        cx.monitor(this)
    }

    /// Returns whether an incarnation runs now. It may end at any time, so this is only a hint.
    ///
    /// True also for a [dormant](crate::ChildSpec::stop_after_idle) actor, which a message starts.
    /// For an actor on another node this says whether the session to that node is open.
    pub fn is_alive(this: &Self) -> bool {
        Self::raw(this).is_alive()
    }

    /// Casts a message of the actor's enum. Only for actors in this process.
    ///
    /// # Errors
    /// Those of [`Request::cast`](crate::Request::cast). [`CastError::Unencodable`] when the actor
    /// is on another node.
    pub fn send(this: &Self, message: A::Message) -> Result<(), CastError<A::Message>> {
        let sent = outputs::message(Self::raw(this), message);
        sent.inspect_err(|error| log_if_full(error, A::NAME, None))
    }

    /// Returns whether the actor has ended and is not restarted. False for an actor on another
    /// node.
    pub fn is_gone(this: &Self) -> bool {
        Self::raw(this)
            .header()
            .is_some_and(|header| header.is_gone())
    }

    /// Returns the actor's id, which stays the same across restarts.
    ///
    /// A ref from a message keeps the id of the instance that its sender knew, even after a move.
    pub fn id(this: &Self) -> ActorId {
        Self::raw(this).id()
    }

    /// Returns a ref to the present incarnation only. When that ends, requests through the new ref
    /// fail with `Gone`.
    ///
    /// A ref that is pinned already, or leads to another node, is returned as it is.
    #[must_use]
    pub fn pin(this: &Self) -> Self {
        Self::from_raw(Self::raw(this).pin())
    }

    /// Waits until the present incarnation ends, and returns the reason. Returns
    /// [`ExitReason::Gone`] at once when there is none. Like a monitor, this also returns when the
    /// actor is reinitialised after a failed [save](Context::save).
    ///
    /// # Cancel safety
    /// May be dropped at any time.
    pub async fn exited(this: &Self) -> ExitReason {
        let (sender, receiver) = oneshot::channel();
        let raw = Self::raw(this);
        let id = MonitorId::next();
        let _guard = Demonitor { raw, id };
        raw.monitor(Watcher::new(id, move |reason| drop(sender.send(reason))));
        receiver.await.unwrap_or(ExitReason::NodeDown)
    }

    /// Waits until the actor has ended and is not restarted. Returns the reason of its last end.
    ///
    /// Its registered name is free then, unless its supervisor keeps the child's spec. For an actor
    /// on another node this is [`exited`](Self::exited).
    ///
    /// # Cancel safety
    /// May be dropped at any time.
    pub async fn gone(this: &Self) -> ExitReason {
        if let To::Local(cell) = &Self::raw(this).to
            && poll_fn(|cx| Poll::Ready(cell.end_inline(cx))).await
        {
            return cell.header.last_exit().unwrap_or(ExitReason::Gone);
        }
        // Boxed, so that the future of an inline end is small.
        Box::pin(async {
            match &Self::raw(this).located().to {
                To::Local(cell) => {
                    cell.gone().await;
                    cell.header.last_exit().unwrap_or(ExitReason::Gone)
                }
                To::Remote(_) | To::Redirected(_) => Self::exited(this).await,
            }
        })
        .await
    }
}

/// Removes the monitor when the future that waits for it is dropped.
struct Demonitor<'a, A: Actor> {
    raw: &'a RawRef<A>,
    id: MonitorId,
}

impl<A: Actor> Drop for Demonitor<'_, A> {
    fn drop(&mut self) {
        self.raw.demonitor(self.id);
    }
}

impl<A: Actor> Deref for ActorRef<A> {
    type Target = A::Handle;

    fn deref(&self) -> &A::Handle {
        &self.handle
    }
}

impl<A: Actor> Clone for ActorRef<A> {
    fn clone(&self) -> Self {
        Self {
            handle: self.handle.clone(),
        }
    }
}

/// Two refs are equal when they lead to the same actor, and to the same incarnation if pinned.
///
/// A ref that follows a singleton, a keyed actor or a child equals the `cx.me()` of each instance
/// of that actor. There is one exception: on its own node, the `cx.me()` of an instance that is
/// gone differs from the `cx.me()` of any other instance.
impl<A: Actor> PartialEq for ActorRef<A> {
    fn eq(&self, other: &Self) -> bool {
        Self::raw(self) == Self::raw(other)
    }
}

impl<A: Actor> Eq for ActorRef<A> {}

impl<A: Actor> Hash for ActorRef<A> {
    fn hash<H: Hasher>(&self, state: &mut H) {
        Self::raw(self).hash(state);
    }
}

impl<A: Actor> fmt::Debug for ActorRef<A> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "ActorRef({:?})", Self::raw(self))
    }
}
