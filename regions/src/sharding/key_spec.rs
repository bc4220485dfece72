//! The spec of a keyed actor or of a child without the actor's type; see [`AnyActorRef`].

use std::sync::Arc;
use std::time::Duration;

use quorate::durable::{Lease, StateStore};
use quorate::host::{Policy, StartWatch, StateView};
use quorate::lifecycle::Starting;
use quorate::{Actor, ChildSpec, Spec, StartError, System};

use crate::hosting::{AnyActorRef, LOCAL_STORE};

/// The [`ChildSpec`] of one key.
pub(crate) trait KeySpec: Send {
    fn policy(&self) -> &Policy;
    fn policy_mut(&mut self) -> &mut Policy;
    fn own_store(&self) -> Option<&dyn StateStore>;
    fn may_be_evicted(&self) -> bool;
    fn lifetime(&self) -> Option<Duration>;
    fn state_view(&self) -> Option<StateView>;
    /// Begins to start the actor. It saves in `store`, unless the spec has a store of its own.
    fn begin_spawn(
        self: Box<Self>,
        system: &System,
        lease: Lease,
        store: Arc<dyn StateStore>,
    ) -> Result<(Arc<dyn AnyActorRef>, Starting), StartError>;
}

/// Refuses a store that the next node of a keyed actor or a child could not reach.
pub(super) fn check_own_store(store: Option<&dyn StateStore>) -> Result<(), String> {
    if store.is_some_and(StateStore::is_local) {
        return Err(format!("its spec has {LOCAL_STORE}"));
    }
    Ok(())
}

/// The spec of a child. It is a separate trait, so that `watched` is not compiled for the types of
/// keyed actors.
pub(crate) trait SupervisedSpec: KeySpec {
    fn watched(self: Box<Self>, watch: Arc<dyn StartWatch>) -> Box<dyn KeySpec>;
}

impl<A: Actor> KeySpec for ChildSpec<A> {
    fn policy(&self) -> &Policy {
        Self::policy(self)
    }

    fn policy_mut(&mut self) -> &mut Policy {
        Spec::policy_mut(self)
    }

    fn own_store(&self) -> Option<&dyn StateStore> {
        Self::own_store(self)
    }

    fn may_be_evicted(&self) -> bool {
        Self::may_be_evicted(self)
    }

    fn lifetime(&self) -> Option<Duration> {
        Self::lifetime(self)
    }

    fn state_view(&self) -> Option<StateView> {
        Self::state_view(self)
    }

    fn begin_spawn(
        self: Box<Self>,
        system: &System,
        lease: Lease,
        store: Arc<dyn StateStore>,
    ) -> Result<(Arc<dyn AnyActorRef>, Starting), StartError> {
        let mut spec = self.lease(lease);
        if spec.own_store().is_none() {
            spec = spec.with_store(store);
        }
        let (actor, starting) = system.begin_spawn(spec)?;
        Ok((Arc::new(actor), starting))
    }
}

impl<A: Actor> SupervisedSpec for ChildSpec<A> {
    fn watched(self: Box<Self>, watch: Arc<dyn StartWatch>) -> Box<dyn KeySpec> {
        Box::new(Self::watched(*self, watch))
    }
}
