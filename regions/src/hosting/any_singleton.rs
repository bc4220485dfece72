//! Type-erased forms of a singleton's spec and redirector. [`AnyActorRef`] explains why they exist.

use std::any::Any;
use std::sync::Arc;

use futures_util::future::BoxFuture;
use quorate::durable::{Lease, StateStore};
use quorate::host::ActorAddress;
use quorate::lifecycle::Shutdown;
use quorate::remote::Peer;
use quorate::sending::Redirector;
use quorate::{Actor, ActorRef, ChildSpec, Name, StartError, System};

use super::{AnyActorRef, LeaseStore};

/// The [`ChildSpec`] of a singleton.
pub(super) trait SingletonSpec: Send + Sync {
    fn needs_store(&self) -> bool;
    fn own_store(&self) -> Option<&dyn StateStore>;
    fn has_lifetime(&self) -> bool;
    fn shutdown(&self) -> Shutdown;
    /// Starts an instance. It saves in `store`, unless the spec has a store of its own.
    fn spawn<'a>(
        &self,
        system: &'a System,
        name: &'static str,
        lease: Lease,
        store: Option<Arc<LeaseStore>>,
    ) -> BoxFuture<'a, Result<Arc<dyn AnyActorRef>, StartError>>;
    /// Returns the instance in this system, also while it is still starting.
    fn instance(&self, system: &System, name: &'static str) -> Option<Arc<dyn AnyActorRef>>;
}

impl<A: Actor> SingletonSpec for ChildSpec<A> {
    fn needs_store(&self) -> bool {
        Self::needs_store(self)
    }

    fn own_store(&self) -> Option<&dyn StateStore> {
        Self::own_store(self)
    }

    fn has_lifetime(&self) -> bool {
        self.lifetime().is_some()
    }

    fn shutdown(&self) -> Shutdown {
        self.policy().shutdown
    }

    fn spawn<'a>(
        &self,
        system: &'a System,
        name: &'static str,
        lease: Lease,
        store: Option<Arc<LeaseStore>>,
    ) -> BoxFuture<'a, Result<Arc<dyn AnyActorRef>, StartError>> {
        let mut spec = self.clone().name(Name::new(name)).lease(lease);
        if let Some(store) = store {
            spec = spec.watched(store.starts.watch(name, None));
            if spec.own_store().is_none() {
                spec = spec.with_store(store);
            }
        }
        Box::pin(async move { Ok(Arc::new(system.spawn(spec).await?) as _) })
    }

    fn instance(&self, system: &System, name: &'static str) -> Option<Arc<dyn AnyActorRef>> {
        Some(Arc::new(system.whereis::<A>(Name::new(name))?))
    }
}

/// The [`Redirector`] of the ref to a singleton.
pub(crate) trait SingletonRedirector: Any + Send + Sync {
    fn is_awaited(&self) -> bool;
    fn clear(&self);
    /// # Panics
    ///
    /// When the actor has another type than the singleton.
    fn set(&self, actor: &dyn AnyActorRef, epoch: u64);
    /// Returns a ref to the instance on the node of `peer`. Without an `address`, the instance is
    /// looked up by its name.
    fn find<'a>(
        &self,
        peer: &'a Peer,
        name: &'static str,
        address: Option<ActorAddress>,
    ) -> BoxFuture<'a, Option<Arc<dyn AnyActorRef>>>;
}

impl<A: Actor> SingletonRedirector for Redirector<A> {
    fn is_awaited(&self) -> bool {
        Self::is_awaited(self)
    }

    fn clear(&self) {
        Self::clear(self);
    }

    fn set(&self, actor: &dyn AnyActorRef, epoch: u64) {
        let actor = (actor as &dyn Any).downcast_ref();
        Self::set(self, actor.expect("a singleton has one type"), epoch);
    }

    fn find<'a>(
        &self,
        peer: &'a Peer,
        name: &'static str,
        address: Option<ActorAddress>,
    ) -> BoxFuture<'a, Option<Arc<dyn AnyActorRef>>> {
        Box::pin(async move {
            let actor: ActorRef<A> = match address.and_then(|it| peer.actor_at(&it)) {
                Some(actor) => actor,
                None => peer.lookup(Name::new(name)).await.ok()?,
            };
            Some(Arc::new(actor) as _)
        })
    }
}
