//! [`SessionGuard`]: limits what the peer of one session may do (rules Z2 to Z4).
//!
//! The framework knows nothing of roles and rights, and leaves those decisions to the guard. It
//! asks the guard before each request and monitor of the peer, and for each ref in a message of the
//! peer. In a session without a guard, this costs one branch for each request.

use std::any::Any;
use std::cell::RefCell;
use std::sync::Arc;

use super::Interface;
use super::node_link::Endpoint;
use crate::id::NodeId;

/// Decides about the requests of one peer. Its methods must not block.
pub trait SessionGuard: Any + Send + Sync {
    /// Returns whether the fencing tokens and the refs that the peer sends are trusted like those
    /// of a node.
    fn is_trusted(&self) -> bool;

    /// Decides about a request or a monitor.
    ///
    /// # Errors
    /// The reason for the refusal, which the peer gets.
    fn check(&self, access: &ActorAccess<'_>) -> Result<(), String>;

    /// Returns whether the peer may pass on a ref with this name. `None` stands for a ref without a
    /// name that leads to an actor outside of the peer.
    fn allows_ref(&self, name: Option<&str>) -> bool;
}

/// A request or a monitor of a peer.
pub struct ActorAccess<'a> {
    /// The wire name of the actor's type.
    pub actor: &'static str,
    /// The actor's [`RefName`](crate::host::RefName), as its name and its key.
    pub ref_name: Option<(&'a str, &'a str)>,
    /// The actor's name in the registry.
    pub registered: Option<&'static str>,
    /// The way in which the peer uses the actor.
    pub kind: AccessKind,
    /// The id of the method that a `once` call or a durable message carries.
    carried: Option<u64>,
    interface: &'static Interface,
}

/// The way in which a peer uses an actor. A request has the id of its message.
#[derive(Clone, Copy, PartialEq, Eq)]
pub enum AccessKind {
    /// The peer wants to learn of the actor's end.
    Monitor,
    /// A request with a reply.
    Call(u64),
    /// A request without a reply.
    Cast(u64),
}

impl ActorAccess<'_> {
    /// Returns the name of the requested method. The framework's own messages have none, such as
    /// the attempt of a call with an idempotency key.
    pub fn method(&self) -> Option<&'static str> {
        let (AccessKind::Call(id) | AccessKind::Cast(id)) = self.kind else {
            return None;
        };
        let mut methods = (self.interface.methods)().into_iter();
        Some(methods.find(|it| it.id == id)?.name)
    }

    /// Returns whether the request would run a method that lacks a plain `pub`, or that takes the
    /// answer of an effect.
    pub fn is_private(&self) -> bool {
        let (AccessKind::Call(id) | AccessKind::Cast(id)) = self.kind else {
            return false;
        };
        self.interface.is_private(self.carried.unwrap_or(id))
    }
}

/// A peer whose session has a guard.
pub(crate) struct GuardedPeer {
    pub(crate) node: NodeId,
    pub(crate) guard: Arc<dyn SessionGuard>,
}

impl GuardedPeer {
    /// Asks the guard. `carried` is the id of the method within a `once` call or a durable message.
    pub(crate) fn check(
        &self,
        to: &dyn Endpoint,
        kind: AccessKind,
        carried: Option<u64>,
    ) -> Result<(), Arc<str>> {
        let (header, interface) = (to.to_header(), to.interface());
        let access = ActorAccess {
            actor: interface.name,
            ref_name: header.named().map(|it| it.name.parts()),
            registered: header.registered_name(),
            kind,
            carried,
            interface,
        };
        self.guard.check(&access).map_err(Arc::from)
    }
}

thread_local! {
    static SENDER: RefCell<Option<Arc<GuardedPeer>>> = const { RefCell::new(None) };
}

/// Marks each ref that this thread decodes as sent by an untrusted peer, while this value lives.
pub(crate) struct UntrustedSender(());

impl UntrustedSender {
    #[inline]
    pub(crate) fn enter(peer: Option<&Arc<GuardedPeer>>) -> Option<Self> {
        let peer = peer.filter(|it| !it.guard.is_trusted())?;
        SENDER.set(Some(Arc::clone(peer)));
        Some(Self(()))
    }

    pub(crate) fn current() -> Option<Arc<GuardedPeer>> {
        SENDER.try_with(|it| it.borrow().clone()).ok()?
    }
}

impl Drop for UntrustedSender {
    fn drop(&mut self) {
        let _ = SENDER.try_with(RefCell::take);
    }
}
