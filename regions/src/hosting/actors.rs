//! The actors of one shard that run on this node under one lease: at most one for each key.

use std::collections::HashMap;
use std::collections::hash_map::Entry;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use futures_util::FutureExt as _;
use quorate::prelude::*;
use quorate::remote::ActorAddress;
use quorate::{ExitReason, StartError, System};
use tokio::sync::watch;

use super::host::START_MAX;
use super::lease::{Revocation, ShardLease};
use super::readers::ShardData;
use super::shard::{KeyAddress, Opened};
use super::states::KeyStore;

/// The pause before another look at a lease that has run out and has not ended.
const LAPSE_RETRY: Duration = Duration::from_millis(100);
/// The longest time for which an actor of a lost lease delays the end of the next actor.
const DROP_WAIT_MAX: Duration = Duration::from_millis(100);

/// The actors of one shard.
pub(super) struct ShardActors<A: Actor> {
    pub(super) system: System,
    lease: ShardLease,
    pub(super) data: ShardData,
    known: Mutex<Known<A>>,
}

struct Known<A: Actor> {
    /// Set when the shard is closed: then no actor starts any more.
    is_closed: bool,
    actors: HashMap<String, Running<A>>,
}

/// An actor that starts, runs or ends.
pub(super) struct Running<A: Actor> {
    pub(super) actor: ActorRef<A>,
    /// `None` until the start has ended. Closed when another actor may start for this key.
    started: watch::Receiver<Option<Result<(), StartError>>>,
}

impl<A: Actor> Running<A> {
    /// Waits until the actor has started.
    pub(super) async fn started(&self) -> Result<(), StartError> {
        let mut started = self.started.clone();
        let started = started.wait_for(Option::is_some).await;
        started.map_or(Err(StartError::SystemDown), |result| {
            result.clone().unwrap_or(Ok(()))
        })
    }

    /// Waits until the actor has ended and its supervisor does not restart it. Returns the reason,
    /// or `None` if its `#[init]` has answered that the actor is not wanted.
    ///
    /// # Errors
    ///
    /// The reason why the actor did not start.
    pub(super) async fn ended(&self) -> Result<Option<ExitReason>, ExitReason> {
        match self.started().await {
            Ok(()) => Ok(Some(ActorRef::gone(&self.actor).await)),
            Err(StartError::Ignored) => Ok(None),
            Err(StartError::Failed(reason)) => Err(reason),
            Err(error) => Err(ExitReason::error(error)),
        }
    }

    /// Waits until the actor has ended and another one may start for its key.
    async fn removed(mut self) {
        while self.started.changed().await.is_ok() {}
    }
}

impl<A: Actor> Clone for Running<A> {
    fn clone(&self) -> Self {
        let (actor, started) = (self.actor.clone(), self.started.clone());
        Self { actor, started }
    }
}

impl<A: Actor> ShardActors<A> {
    pub(super) fn new(system: System, lease: ShardLease, data: ShardData) -> Arc<Self> {
        Arc::new(Self {
            system,
            lease,
            data,
            known: Mutex::new(Known {
                is_closed: false,
                actors: HashMap::new(),
            }),
        })
    }

    fn known(&self) -> MutexGuard<'_, Known<A>> {
        self.known.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Returns whether no actor will ever start again. When the lease has run out, waits until the
    /// manager has ended or renewed it.
    pub(super) async fn is_closed(&self) -> bool {
        while !self.is_closed_now() && !self.lease.is_valid() {
            tokio::time::sleep(LAPSE_RETRY).await;
        }
        self.is_closed_now()
    }

    fn is_closed_now(&self) -> bool {
        self.lease.has_ended() || self.known().is_closed || self.system.is_shutting_down()
    }

    /// Returns the actor of a key. Waits for the end of one that is ending.
    pub(super) async fn find(&self, key: &str) -> Option<Running<A>> {
        loop {
            let found = self.known().actors.get(key)?.clone();
            if !ActorRef::is_gone(&found.actor) {
                return Some(found);
            }
            found.removed().await;
        }
    }

    /// Starts the actor of a key, or returns the one that is there.
    ///
    /// # Errors
    ///
    /// [`StartError::LeaseExpired`] when the shard is closed. Other errors come from the system.
    pub(super) fn start(
        self: &Arc<Self>,
        key: &str,
        mut spec: ChildSpec<A>,
    ) -> Result<Running<A>, StartError> {
        let abandoned = Revocation::default();
        spec = spec.lease(self.lease.of_key(key, abandoned.clone()));
        if spec.needs_store() {
            let store = KeyStore::new(key, Arc::clone(&self.data.states), abandoned);
            spec = spec.with_store(Arc::new(store));
        }
        let mut known = self.known();
        if known.is_closed {
            return Err(StartError::LeaseExpired);
        }
        let entry = match known.actors.entry(key.to_owned()) {
            Entry::Occupied(running) => return Ok(running.get().clone()),
            Entry::Vacant(entry) => entry,
        };
        let (actor, starting) = self.system.begin_spawn(spec)?;
        let (report, started) = watch::channel(None);
        let begun = Running { actor, started };
        entry.insert(begun.clone());
        drop(known);
        let (actors, key, actor) = (Arc::clone(self), key.to_owned(), begun.actor.clone());
        tokio::spawn(async move {
            let result = tokio::time::timeout(START_MAX, starting.finished()).await;
            if result.is_err() {
                actors.system.terminate(&actor).await;
            }
            let too_slow = || format!("its start took longer than {START_MAX:?}");
            let result =
                result.unwrap_or_else(|_| Err(StartError::Failed(ExitReason::error(too_slow()))));
            report.send_replace(Some(result));
            ActorRef::gone(&actor).await;
            actors.known().actors.remove(&key);
        });
        Ok(begun)
    }

    /// Waits until an actor has started, and returns its address.
    pub(super) async fn opened(&self, begun: Result<Running<A>, StartError>) -> Opened {
        let started = match &begun {
            Ok(running) => running.started().await,
            Err(error) => Err(error.clone()),
        };
        let address = begun.ok().and_then(|it| ActorAddress::with_name(&it.actor));
        match (started, address) {
            (Ok(()), Some(actor)) => Opened::Running(KeyAddress {
                actor,
                epoch: self.lease.epoch(),
            }),
            // A start that was interrupted by the move of the shard has not failed.
            (Err(error), _) if self.lease.is_valid() && !self.is_closed_now() => {
                Opened::Failed(error.to_string())
            }
            _ => Opened::Moving,
        }
    }

    /// Stops the actor of a key by its shutdown policy, and waits until it has ended.
    pub(super) async fn stop(&self, key: &str) {
        let found = self.known().actors.get(key).cloned();
        if let Some(found) = found {
            self.system.terminate(&found.actor).await;
            found.removed().await;
        }
    }

    /// Lets no actor start any more. Returns the actors that still run.
    fn close(&self) -> Vec<ActorRef<A>> {
        let mut known = self.known();
        known.is_closed = true;
        let actors = known.actors.values();
        actors.map(|running| running.actor.clone()).collect()
    }

    /// Ends all actors at once, because their lease has ended.
    ///
    /// The manager calls this on the thread that renews leases, so the time must not grow with the
    /// number of actors. One task drops the actors afterwards.
    pub(super) fn expire_lease(self: &Arc<Self>) {
        self.lease.end();
        let actors = Arc::clone(self);
        tokio::spawn(async move { actors.shut_down().await });
    }

    /// Stops all actors, and waits until they have ended. Their shutdown policies apply while the
    /// lease lasts.
    pub(super) async fn shut_down(&self) {
        let actors = self.close();
        if self.lease.is_valid() {
            for actor in &actors {
                // The first poll begins the stop, so the actors stop side by side.
                self.system.terminate(actor).now_or_never();
            }
        }
        for actor in &actors {
            if self.lease.is_valid() {
                self.system.terminate(actor).await;
            } else {
                // One actor at a time: none has effects any more, and all at once would fill the
                // run queues ahead of the other actors of the process.
                let ended = self.system.terminate_expired(actor);
                // A stuck actor is awaited below, when all others have their signal.
                let _ = tokio::time::timeout(DROP_WAIT_MAX, ended).await;
            }
        }
        for actor in &actors {
            ActorRef::gone(actor).await;
        }
    }
}

#[cfg(test)]
mod tests {
    use quorate::__private::SharedLog;
    use quorate::Lease;

    use super::*;
    use crate::hosting::{LeaseStore, Shapes, Shard};
    use crate::lease::{ClockRole, Drift};
    use crate::os::clock::{HostClock, ValidityCell};

    #[tokio::test(start_paused = true)]
    async fn a_lease_that_has_run_out_closes_the_shard_only_when_it_ends() {
        for ends in [false, true] {
            let cell = Arc::new(ValidityCell::default());
            let granted = Lease::new("jobs", 1, Arc::clone(&cell) as _);
            let log = Arc::new(SharedLog::new("jobs"));
            let lease = ShardLease::new(&granted, Arc::clone(&cell), log);
            let clock =
                crate::storage::RegionsClock::new([], tokio::sync::watch::Sender::default());
            let store = LeaseStore::new(Arc::clone(&cell), clock, |_| Box::pin(async {}));
            let data = ShardData::new(Arc::new(store), Shapes::default());
            let actors = ShardActors::<Shard>::new(System::new("test"), lease, data);
            let mut is_closed = Box::pin(actors.is_closed());
            assert_eq!((&mut is_closed).now_or_never(), None);
            if ends {
                actors.expire_lease();
            } else {
                let (_, now) = HostClock::start(ClockRole::Holder, Drift::DEFAULT).read();
                cell.set_end(now, Duration::from_hours(1));
            }
            assert_eq!(is_closed.await, ends);
        }
    }
}
