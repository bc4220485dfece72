//! The actors of one shard that run on this node under one lease: at most one for each key.
//!
//! - `stopping`: stops one actor, or all of them for a planned move.
//! - `moving`: makes a planned move wait for the running attempts of effects.
//! - `couriers`: delivers the unsent messages and effects of keys whose actors do not run; `outbox`
//!   changes the records of such keys.
//! - `restore`: gives a key the record of a backup.
//! - `watching`: notes the result of each start, and removes the actors that have ended.

mod couriers;
mod moving;
mod outbox;
mod restore;
mod stopping;
mod watching;

use std::collections::hash_map::Entry;
use std::collections::{HashMap, HashSet};
use std::sync::Arc;
use std::time::Duration;

use futures_util::FutureExt as _;
use quorate::host::{Mutex, StoreSlot, erased};
use quorate::lifecycle::Restart;
use quorate::{ExitReason, StartError, System};
use tokio::runtime::Handle;
use tokio::sync::Notify;

use self::stopping::StopState;
pub(super) use self::stopping::interrupted;
use self::watching::{RemovalGuard, Watched};
use super::eviction::Place;
use super::key_spec::KeySpec;
use super::key_store::{DueTimes, KeyStore};
use super::lease::ShardLease;
use super::name::HostedName;
use super::observed::Observed;
use super::readers::ShardData;
use super::shard::{KeyAddress, Opened};
use super::start_filter::{Caller, Life, Phase};
use crate::hosting::AnyActorRef;
use crate::persistence::KeyLocks;
use crate::records::WallTime;

/// After a lease is lost, its actors are ended one by one. This is the longest wait for one actor
/// before the next actor is ended.
const DROP_WAIT_MAX: Duration = Duration::from_millis(100);

/// A callback that gets the times at which a keyed actor that does not run must be woken or
/// deleted.
type Asleep = Arc<dyn Fn(DueTimes) + Send + Sync>;

/// The actors of one shard.
pub(super) struct ShardActors {
    pub(super) system: System,
    pub(super) name: Arc<HostedName>,
    runtime: Handle,
    lease: ShardLease,
    pub(super) data: Arc<ShardData>,
    /// `None` for the children of a cluster supervisor, which always run.
    asleep: Option<Asleep>,
    known: Mutex<Known>,
    /// A key's lock must be taken to start its actor, and to write its record while it has no
    /// actor.
    pub(super) locks: KeyLocks,
    /// Notified when the unsent messages and effects of some key may have neither an actor nor a
    /// task from `couriers` to deliver them.
    unattended: Notify,
}

struct Known {
    /// Set when the shard is closed: then no actor starts any more.
    is_closed: bool,
    actors: HashMap<Arc<str>, Running>,
    /// The keys whose courier task runs, or waits for the key's lock.
    couriers: HashSet<String>,
}

/// The resources that a keyed actor was given for its start: a slot among the limited loads from
/// the store, and a place among the node's running actors. A child needs neither.
#[derive(Default)]
pub(super) struct StartPermit {
    pub(super) slot: Option<StoreSlot>,
    pub(super) place: Option<Place>,
}

/// An actor that starts, runs or ends.
#[derive(Clone)]
pub(crate) struct Running {
    pub(super) actor: Arc<dyn AnyActorRef>,
    life: Arc<Observed<Life>>,
    stop: Arc<StopState>,
    store: Arc<KeyStore>,
}

impl Running {
    /// Waits until the actor has started.
    pub(super) async fn started(&self) -> Result<(), StartError> {
        let life = (self.life).wait_for(|it| it.started.is_some() || it.is_removed);
        life.await.started.unwrap_or(Err(StartError::SystemDown))
    }

    /// Waits until the actor has ended and its supervisor does not restart it. Returns the reason,
    /// or `None` if its `#[init]` has answered that the actor is not wanted.
    ///
    /// # Errors
    ///
    /// The reason why the actor did not start.
    pub(super) async fn ended(&self) -> Result<Option<ExitReason>, ExitReason> {
        match self.started().await {
            Ok(()) => Ok(Some(self.actor.gone().await)),
            Err(StartError::Ignored) => Ok(None),
            Err(StartError::Failed(reason)) => Err(reason),
            Err(error) => Err(ExitReason::error(error)),
        }
    }

    /// See [`KeyStore::has_unsaved_end`].
    pub(super) fn has_unsaved_end(&self) -> bool {
        self.store.has_unsaved_end()
    }

    /// Waits until no reminder is due by `now`. Returns false if the actor ends first.
    pub(super) async fn delivered(&self, now: WallTime) -> bool {
        let is_done =
            |due: &Option<DueTimes>| due.is_some_and(|it| it.wake_at.is_none_or(|at| at > now));
        let due = self.store.due();
        tokio::select! {
            _ = due.wait_for(is_done) => {}
            () = self.clone().removed() => {}
        }
        is_done(&due.get())
    }

    /// Waits until the actor has ended and another one may start for its key.
    pub(super) async fn removed(self) {
        self.life.wait_for(|it| it.is_removed).await;
    }
}

impl ShardActors {
    pub(super) fn new(
        system: System,
        name: &Arc<HostedName>,
        lease: ShardLease,
        data: Arc<ShardData>,
        asleep: Option<Asleep>,
    ) -> Arc<Self> {
        let actors = Arc::new(Self {
            system,
            name: Arc::clone(name),
            runtime: Handle::current(),
            lease,
            data,
            asleep,
            known: Mutex::new(Known {
                is_closed: false,
                actors: HashMap::new(),
                couriers: HashSet::new(),
            }),
            locks: KeyLocks::default(),
            unattended: Notify::new(),
        });
        actors
            .data
            .records
            .spawn(Arc::clone(&actors).search_on_request());
        actors
    }

    /// Returns whether no actor will ever start here again. If the lease has run out, first waits
    /// until the singleton manager has ended or renewed it.
    pub(super) async fn is_closed(&self) -> bool {
        self.lease.is_over(|| self.is_closed_now()).await
    }

    fn is_closed_now(&self) -> bool {
        self.lease.has_ended() || self.known.lock().is_closed || self.system.is_shutting_down()
    }

    /// Returns whether a key has an actor. If so, the key's due times are noted when that actor
    /// ends.
    pub(super) fn has(&self, key: &str) -> bool {
        self.known.lock().actors.contains_key(key)
    }

    pub(super) fn note_asleep(&self, due: DueTimes) {
        if let Some(asleep) = &self.asleep {
            asleep(due);
        }
    }

    /// Returns the actor of a key. If that actor is ending by itself, waits for its removal first.
    pub(super) async fn find(&self, key: &str) -> Option<Running> {
        loop {
            let found = self.known.lock().actors.get(key)?.clone();
            if !found.actor.is_gone() || found.stop.refusal().is_some() {
                return Some(found);
            }
            found.removed().await;
        }
    }

    /// Starts the actor of a key, or returns the actor that the key already has.
    ///
    /// # Errors
    ///
    /// [`StartError::LeaseExpired`] if the shard is closed, or its start filter lets no caller
    /// start an actor. Other errors come from the system.
    pub(super) fn start(
        self: &Arc<Self>,
        key: &str,
        spec: Box<dyn KeySpec>,
        StartPermit { slot, place }: StartPermit,
    ) -> Result<Running, StartError> {
        let (lease, validity) = self.lease.of_key(key);
        let key = Arc::<str>::from(key);
        let records = Arc::clone(&self.data.records);
        let is_keyed = self.asleep.is_some();
        let store = Arc::new(KeyStore::new(
            &key,
            records,
            spec.lifetime(),
            &self.data.store,
            validity,
            is_keyed,
        ));
        store.set_first_slot(slot.filter(|_| spec.own_store().is_none()));
        let mut known = self.known.lock();
        if known.is_closed || !self.start_filter().is_open_for(Caller::Stopping) {
            return Err(StartError::LeaseExpired);
        }
        let entry = match known.actors.entry(Arc::clone(&key)) {
            Entry::Occupied(running) => return Ok(running.get().clone()),
            Entry::Vacant(entry) => entry,
        };
        let is_restarted = spec.policy().restart != Restart::Temporary;
        let stop = StopState::new(spec.policy().shutdown);
        let may_be_evicted = spec.may_be_evicted();
        let lease = lease.with_start_on_demand(is_keyed);
        let (actor, starting) = spec.begin_spawn(&self.system, lease, Arc::clone(&store) as _)?;
        let removal = RemovalGuard::default();
        let begun = Running {
            actor,
            life: removal.life(),
            stop,
            store,
        };
        entry.insert(begun.clone());
        drop(known);
        if let Some(place) = place.as_ref().filter(|_| may_be_evicted) {
            place.allow_eviction(&begun.actor);
        }
        let watched = Watched {
            key,
            place,
            removal,
            is_restarted,
        };
        let watching = Arc::clone(self).watch_start(watched, begun.clone(), starting);
        tokio::spawn(erased(watching));
        Ok(begun)
    }

    /// Returns the address of an actor for its callers, unless it takes no more messages.
    pub(super) async fn opened(&self, begun: Result<Running, StartError>) -> Opened {
        if let Ok(running) = &begun
            && running.still_takes_messages().await
        {
            return self.start_result(begun).await;
        }
        match begun.as_ref().ok().and_then(|it| it.stop.refusal()) {
            Some(refusal) => refusal,
            None => self.start_result(begun).await,
        }
    }

    /// Waits until an actor has started, and returns its address.
    pub(super) async fn start_result(&self, begun: Result<Running, StartError>) -> Opened {
        let started = match &begun {
            Ok(running) => running.started().await,
            Err(error) => Err(error.clone()),
        };
        let is_moving = interrupted(&begun) || self.is_closed_now();
        let address = begun.ok().and_then(|it| it.actor.named_address());
        match (started, address) {
            (Ok(()), Some(actor)) => Opened::Running(KeyAddress {
                actor,
                epoch: self.lease.epoch(),
            }),
            // A start that was interrupted by the move of the shard has not failed.
            (Err(error), _) if self.lease.is_valid() && !is_moving => {
                Opened::Failed(error.to_string())
            }
            _ => Opened::Moving,
        }
    }

    /// Lets no actor start any more. Returns the actors that still run.
    fn close(&self) -> Vec<Arc<dyn AnyActorRef>> {
        let mut known = self.known.lock();
        known.is_closed = true;
        self.start_filter().enter(Phase::Closed);
        let actors = known.actors.values();
        actors.map(|running| running.actor.clone()).collect()
    }

    /// Ends all actors at once, because their lease has ended.
    ///
    /// The singleton manager calls this on the thread that renews leases, so the time that this
    /// takes must not grow with the number of actors. One task drops the actors afterwards.
    pub(super) fn expire_lease(self: &Arc<Self>) {
        self.lease.end();
        self.data.records.close();
        let actors = Arc::clone(self);
        tokio::spawn(erased(async move { actors.shut_down().await }));
    }

    /// Stops all actors, and waits until they have ended. Their shutdown policies apply while the
    /// lease lasts.
    pub(super) async fn shut_down(&self) {
        let actors = self.close();
        if self.lease.is_valid() {
            for actor in &actors {
                // The first poll begins the stop, so the actors stop side by side.
                actor.terminate(&self.system).now_or_never();
            }
        }
        for actor in &actors {
            if self.lease.is_valid() {
                actor.terminate(&self.system).await;
            } else {
                // End one actor at a time. There is no hurry, because the lease has already stopped
                // their outputs. Ending all at once would fill the run queues ahead of the other
                // actors of the process.
                let ended = actor.terminate_expired(&self.system);
                // A stuck actor is awaited below, after all other actors were told to end.
                let _ = tokio::time::timeout(DROP_WAIT_MAX, ended).await;
            }
        }
        for actor in &actors {
            actor.gone().await;
        }
    }
}
