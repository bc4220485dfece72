//! [`KeyRedirector`]: the redirector of a key's ref without the actor's type, so that the lookup of
//! a key and the table of known keys are compiled only once.

use std::any::Any;
use std::sync::Arc;

use futures_util::future::BoxFuture;
use quorate::host::EarlyRedirector;
use quorate::sending::Redirector;
use quorate::{Actor, ActorRef, ExitReason, System};
use tokio::time::Instant;

use crate::sharding::shard::KeyAddress;

/// The [`Redirector`] of the ref to one key.
pub(super) trait KeyRedirector: Any + Send + Sync {
    fn is_awaited(&self) -> bool;
    fn is_located(&self) -> bool;
    fn is_shared(&self) -> bool;
    fn fail(&self, reason: ExitReason, is_absent: bool);
    fn deny(&self, why: Arc<str>);
    fn new_call_deadline(&self) -> Option<Instant>;
    fn refuse_new_calls(&self);
    fn early(&self) -> EarlyRedirector;
    /// Sends calls to this address. Returns false if its actor has another type.
    fn set_address(&self, address: KeyAddress, system: &System) -> bool;
    /// Returns a future that completes when the actor at the present location ends.
    fn exited(&self) -> BoxFuture<'static, ExitReason>;
}

impl<A: Actor> KeyRedirector for Redirector<A> {
    fn is_awaited(&self) -> bool {
        Self::is_awaited(self)
    }

    fn is_located(&self) -> bool {
        Self::is_located(self)
    }

    fn is_shared(&self) -> bool {
        Self::is_shared(self)
    }

    fn fail(&self, reason: ExitReason, is_absent: bool) {
        if is_absent {
            self.fail_as_absent(reason);
        } else {
            Self::fail(self, reason);
        }
    }

    fn deny(&self, why: Arc<str>) {
        Self::deny(self, why);
    }

    fn new_call_deadline(&self) -> Option<Instant> {
        Self::new_call_deadline(self)
    }

    fn refuse_new_calls(&self) {
        Self::refuse_new_calls(self);
    }

    fn early(&self) -> EarlyRedirector {
        Self::early(self)
    }

    fn set_address(&self, address: KeyAddress, system: &System) -> bool {
        let Some(actor) = address.actor.into_ref(system) else {
            return false;
        };
        self.set(&actor, address.epoch);
        true
    }

    fn exited(&self) -> BoxFuture<'static, ExitReason> {
        let actor = ActorRef::pin(&self.actor());
        Box::pin(async move { ActorRef::exited(&actor).await })
    }
}
