//! [`AnyActorRef`]: the ref to an actor without its type.
//!
//! Code that is generic over an actor's type is compiled again for each actor type of each program.
//! To avoid that, singletons and shards use this trait object. Only its small implementation is
//! generic, and that just forwards each call.

use std::any::Any;
use std::time::Duration;

use futures_util::future::BoxFuture;
use quorate::host::{
    ActorAddress, DurableAttempt, Released, evict, is_busy, messages_of_idle, on_exit,
    open_work_deadline, set_evicted,
};
use quorate::{Actor, ActorId, ActorRef, ExitReason, System};
use tokio::time::Instant;

/// An [`ActorRef`]. Each method calls the framework's function of the same name.
pub(crate) trait AnyActorRef: Any + Send + Sync {
    fn id(&self) -> ActorId;
    fn is_gone(&self) -> bool;
    fn is_busy(&self) -> bool;
    fn open_work_deadline(&self) -> Option<Instant>;
    fn set_evicted(&self, is_evicted: bool);
    fn messages_of_idle(&self) -> Option<u64>;
    fn evict(&self, timeout: Duration) -> BoxFuture<'_, bool>;
    fn kill(&self);
    fn expire_lease(&self);
    fn release(&self, release: DurableAttempt) -> BoxFuture<'_, Released>;
    fn on_exit(&self, tell: Box<dyn FnOnce() + Send>);
    fn gone(&self) -> BoxFuture<'_, ExitReason>;
    fn terminate<'a>(&'a self, system: &'a System) -> BoxFuture<'a, bool>;
    fn terminate_expired<'a>(&'a self, system: &'a System) -> BoxFuture<'a, bool>;
    /// Returns the address, if other nodes can call the actor.
    fn address(&self) -> Option<ActorAddress>;
    /// Returns the address with the name by which refs follow the actor.
    fn named_address(&self) -> Option<ActorAddress>;
}

impl<A: Actor> AnyActorRef for ActorRef<A> {
    fn id(&self) -> ActorId {
        Self::id(self)
    }

    fn is_gone(&self) -> bool {
        Self::is_gone(self)
    }

    fn is_busy(&self) -> bool {
        is_busy(self)
    }

    fn open_work_deadline(&self) -> Option<Instant> {
        open_work_deadline(self)
    }

    fn set_evicted(&self, is_evicted: bool) {
        set_evicted(self, is_evicted);
    }

    fn messages_of_idle(&self) -> Option<u64> {
        messages_of_idle(self)
    }

    fn evict(&self, timeout: Duration) -> BoxFuture<'_, bool> {
        evict(self, timeout)
    }

    fn kill(&self) {
        Self::kill(self);
    }

    fn expire_lease(&self) {
        Self::expire_lease(self);
    }

    fn release(&self, release: DurableAttempt) -> BoxFuture<'_, Released> {
        release.release_at(self)
    }

    fn on_exit(&self, tell: Box<dyn FnOnce() + Send>) {
        on_exit(self, tell);
    }

    fn gone(&self) -> BoxFuture<'_, ExitReason> {
        Box::pin(Self::gone(self))
    }

    fn terminate<'a>(&'a self, system: &'a System) -> BoxFuture<'a, bool> {
        Box::pin(system.terminate(self))
    }

    fn terminate_expired<'a>(&'a self, system: &'a System) -> BoxFuture<'a, bool> {
        Box::pin(system.terminate_expired(self))
    }

    fn address(&self) -> Option<ActorAddress> {
        A::WIRE?;
        ActorAddress::of(self)
    }

    fn named_address(&self) -> Option<ActorAddress> {
        ActorAddress::with_name(self)
    }
}
