//! One singleton on this node. Starts and stops its actor, and keeps the ref that leads to the
//! present holder.
//!
//! The singleton manager decides when the actor starts and stops. The actor runs in the user's
//! system, on the user's runtime, and no other code spawns it.

mod moving;
mod operator;

use std::any::Any;
use std::sync::{Arc, Weak};
use std::time::Duration;

use quorate::durable::{Lease, StateStore as _, StoredState, Storing, Validity};
use quorate::host::{ActorAddress, CastLimits, Mutex, RowStore, StoredTypes, drop_unsent, erased};
use quorate::remote::Peer;
use quorate::sending::Redirector;
use quorate::{Actor, ActorRef, ChildSpec, Name, StartError, System};
use tokio::runtime::Handle;
use tokio::sync::watch;
use tokio::time::Instant;

use crate::id::Epoch;
use crate::os::clock::ValidityCell;

pub(crate) use self::moving::save_results;
use super::any_actor_ref::AnyActorRef;
use super::any_singleton::{SingletonRedirector, SingletonSpec};
use super::held_data::HeldData;
use super::shapes::{RecordTypes, Shapes};
use super::start_notes::StartNotes;
use super::store::{LeaseStore, Task};

/// Time limit for the start of an actor. After that, the node releases the lease for others.
pub(crate) const START_MAX: Duration = Duration::from_mins(1);

/// The longest time that an operator's command gives an actor to stop, whatever its policy.
pub(crate) const KILL_AFTER: Duration = Duration::from_secs(10);

/// The time within which a killed actor ends, unless its code does not yield.
pub(crate) const KILL_WAIT: Duration = Duration::from_secs(1);

pub(crate) const NOT_RUNNING: &str =
    "the singleton does not run, or is moving; see `quorate status`";

impl Validity for ValidityCell {
    fn is_valid(&self) -> bool {
        Self::is_valid(self)
    }

    fn was_ended(&self) -> bool {
        Self::was_ended(self)
    }
}

/// The reason why an actor that was stopped for a move has not ended.
#[derive(PartialEq, Eq)]
pub(crate) enum Obstacle {
    /// The actor of one key does not stop. So the shard has abandoned the move, and serves its
    /// other keys again.
    Resumed,
    /// The actor was killed, but its code does not yield. The stop continues when the code yields.
    Stuck,
}

/// The manager's view of a singleton or a shard.
pub(crate) trait SingletonHost: Send + Sync + 'static {
    /// Returns whether this node's program can run the actor, rather than only call it.
    fn can_host(&self) -> bool;
    /// Returns whether the actor saves its state in the regions. An actor that does not may still
    /// save reminders there.
    fn needs_store(&self) -> bool;
    /// Returns whether the spec has `forget_after`.
    fn has_lifetime(&self) -> bool {
        false
    }
    /// Returns whether this is a shard of keyed actors or supervised children, which moves to its
    /// best node by itself.
    fn is_shard(&self) -> bool {
        false
    }
    /// Returns whether this is a shard of a cluster supervisor.
    #[cfg_attr(not(feature = "admin"), allow(dead_code))]
    fn has_children(&self) -> bool {
        false
    }

    /// Returns the *shapes* (hashes of the structure of types) of the saved data that this node's
    /// program can decode.
    fn readable_shapes(&self) -> Shapes;
    /// Returns the shapes of the saved data in a shard that this node holds.
    fn shard_shapes(&self) -> Option<Shapes> {
        None
    }
    /// Waits before the start, if an earlier start has crashed this node's process. Returns false
    /// if the actor is told to stop between this call and the end of the wait.
    fn pause(&self, _starts: &StartNotes) -> Task<bool> {
        Box::pin(std::future::ready(true))
    }
    /// Starts the actor under `lease`. From then on, calls from this node go to that actor. The
    /// actor saves its state in `store`, unless its spec has a store of its own.
    fn start(self: Arc<Self>, lease: Lease, store: Arc<LeaseStore>)
    -> Task<Result<(), StartError>>;
    /// Completes when the actor has ended, will not be restarted, and its name is free.
    fn exited(&self) -> Task<()>;
    /// Stops the actor by its own shutdown policy. Calls that wait in its mailbox go to the next
    /// holder. Completes when the actor has ended.
    fn shut_down(&self) -> Task<()>;
    /// Begins the same stop as [`shut_down`](Self::shut_down), but fails as soon as it is clear
    /// that the actor does not end. In that case a shard abandons the move if `may_stay` is true. A
    /// singleton never does.
    fn stop_for_move(self: Arc<Self>, may_stay: bool) -> Task<Result<(), Obstacle>>;
    /// Drops the actor at its next await. This also ends an actor that is starting or waits for a
    /// restart.
    fn expire_lease(&self);
    /// Directs the calls from this node to the holder of `epoch`, which is the node of `peer`.
    /// Without an `address`, the actor is looked up by its name. Returns false if the actor is not
    /// found on that node.
    fn redirect(
        self: Arc<Self>,
        epoch: Epoch,
        peer: Arc<Peer>,
        address: Option<ActorAddress>,
    ) -> Task<bool>;

    /// Returns the address of the instance on this node, if other nodes can call it.
    fn address(&self) -> Option<ActorAddress>;
    /// Makes calls wait, because the holder is not known.
    fn clear_location(&self);

    /// Returns the store of a singleton's rows, the entries that it saves outside of its state, if
    /// the singleton runs on this node.
    #[cfg_attr(not(feature = "admin"), allow(dead_code))]
    fn rows(&self) -> Option<Arc<dyn RowStore>> {
        None
    }

    /// Returns the saved data, while this node holds the lease.
    #[cfg_attr(not(feature = "admin"), allow(dead_code))]
    fn held_data(self: Arc<Self>) -> Option<HeldData>;

    /// Notes that a backup or a restore needs the saved data. If the singleton's start fails, this
    /// node then keeps the lease for a few seconds, so that the data stays accessible.
    #[cfg_attr(not(feature = "admin"), allow(dead_code))]
    fn want_data(&self) {}

    /// Stops the singleton on this node, and drops the unsent messages with these numbers before
    /// the lease ends. Returns how many of them were still waiting. The next holder starts the
    /// actor again.
    #[cfg_attr(not(feature = "admin"), allow(dead_code))]
    fn drop_messages(self: Arc<Self>, _numbers: Vec<u64>) -> Task<Result<usize, String>> {
        Box::pin(async { Err(NOT_RUNNING.to_owned()) })
    }
}

pub(crate) type StartCheck = Box<dyn Fn() -> Storing<()> + Send + Sync>;

/// A singleton that this node runs or calls.
pub(crate) struct HostedSingleton {
    name: &'static str,
    spec: Option<Box<dyn SingletonSpec>>,
    state_types: fn() -> StoredTypes,
    system: System,
    redirector: Box<dyn SingletonRedirector>,
    local: Mutex<Option<Arc<dyn AnyActorRef>>>,
    /// The store and the lease of the last start.
    store: Mutex<Option<(Weak<LeaseStore>, Lease)>>,
    /// Whether the node takes the lease without starting the actor (B11).
    pub(crate) is_paused: bool,
    /// Runs before each start, which fails with it.
    pub(crate) start_check: Option<StartCheck>,
    /// The time until which an operator needs the saved data.
    wanted_until: Mutex<Option<Instant>>,
    /// Locked while an operator changes the saved data. `exited` waits for this lock, so that the
    /// lease is not released during the change.
    repair: Arc<tokio::sync::Mutex<()>>,
    /// Locked from the stop for a move until the results of effects are saved. `exited` waits for
    /// this lock too, so that the lease is not released before that save.
    moving: Arc<tokio::sync::Mutex<()>>,
    /// The session to the present holder. Dropping it would close the session.
    remote_session: Mutex<Option<Arc<Peer>>>,
    /// Whether a stop was requested under the last lease. Such a request ends the wait in `pause`.
    stops: watch::Sender<bool>,
    /// The user's runtime.
    runtime: Handle,
}

impl HostedSingleton {
    /// Creates a singleton that this node starts from `spec`, or that it only calls if there is no
    /// spec.
    ///
    /// # Panics
    ///
    /// Outside of a tokio runtime. That runtime later runs the actor.
    pub(crate) fn new<A: Actor>(name: Name<A>, spec: Option<ChildSpec<A>>, system: System) -> Self {
        Self {
            name: name.as_str(),
            spec: spec.map(|it| Box::new(it) as _),
            state_types: StoredTypes::of_state::<A>,
            system,
            redirector: Box::new(ActorRef::<A>::redirected().0),
            local: Mutex::new(None),
            store: Mutex::default(),
            is_paused: false,
            start_check: None,
            wanted_until: Mutex::default(),
            repair: Arc::default(),
            moving: Arc::default(),
            remote_session: Mutex::new(None),
            stops: watch::Sender::default(),
            runtime: Handle::current(),
        }
    }

    pub(crate) fn record_types(&self) -> RecordTypes {
        RecordTypes {
            states: (self.state_types)().in_system(&self.system),
            arguments: None,
        }
    }

    /// Returns whether the spec has a store that the next holder could not reach.
    pub(crate) fn has_local_store(&self) -> bool {
        let store = self.spec.as_ref().and_then(|it| it.own_store());
        store.is_some_and(quorate::durable::StateStore::is_local)
    }

    /// Returns the ref that leads to the present holder.
    ///
    /// # Panics
    ///
    /// When the singleton was created with another type.
    pub(crate) fn actor<A: Actor>(&self) -> ActorRef<A> {
        self.typed_redirector().actor()
    }

    /// Lets the casts that would cross an orderly end of the holder wait for the next holder.
    pub(crate) fn hold_casts<A: Actor>(&self) {
        let limits = CastLimits::new(self.system.clone()).needing_location();
        self.typed_redirector::<A>().hold_casts(&Arc::new(limits));
    }

    fn typed_redirector<A: Actor>(&self) -> &Redirector<A> {
        match (&*self.redirector as &dyn Any).downcast_ref() {
            Some(redirector) => redirector,
            None => panic!("the singleton {:?} has another type", self.name),
        }
    }

    /// Starts the actor. For a shard, `store` is `None`. The state that is saved under a shard's
    /// lease serves the shard's keys, so the shard's own actor must not save there.
    pub(crate) async fn spawn(
        self: Arc<Self>,
        lease: Lease,
        store: Option<Arc<LeaseStore>>,
    ) -> Result<(), StartError> {
        let spec = self.spec.as_ref().ok_or(StartError::Ignored)?;
        let epoch = lease.epoch();
        let actor = spec.spawn(&self.system, self.name, lease, store).await?;
        *self.local.lock() = Some(actor.clone());
        *self.remote_session.lock() = None;

        self.redirector.set(&*actor, epoch);
        Ok(())
    }

    /// Returns the actor on this node, also while it is still starting.
    fn local(&self) -> Option<Arc<dyn AnyActorRef>> {
        let started = self.local.lock().clone();
        self.spec
            .as_ref()
            .and_then(|it| it.instance(&self.system, self.name))
            .or(started)
    }
}

impl SingletonHost for HostedSingleton {
    fn can_host(&self) -> bool {
        self.spec.is_some()
    }

    fn needs_store(&self) -> bool {
        self.spec.as_ref().is_some_and(|it| it.needs_store())
    }

    fn has_lifetime(&self) -> bool {
        self.spec.as_ref().is_some_and(|it| it.has_lifetime())
    }

    fn readable_shapes(&self) -> Shapes {
        let mut shapes = self.record_types().shapes();
        shapes.states.push(StoredState::PACKED_SHAPE);
        shapes
    }

    fn pause(&self, starts: &StartNotes) -> Task<bool> {
        self.stops.send_replace(false);
        let (pause, mut stops) = (
            starts.pause(self.name, None).filter(|_| !self.is_paused),
            self.stops.subscribe(),
        );
        Box::pin(async move {
            let Some(pause) = pause else { return true };
            tokio::select! {
                () = pause => true,
                _ = stops.changed() => false,
            }
        })
    }

    fn start(
        self: Arc<Self>,
        lease: Lease,
        store: Arc<LeaseStore>,
    ) -> Task<Result<(), StartError>> {
        Box::pin(self.start_with_data(lease, store))
    }

    fn exited(&self) -> Task<()> {
        if self.is_paused {
            return Box::pin(self.stop_requested());
        }
        let (repair, moving) = (Arc::clone(&self.repair), Arc::clone(&self.moving));
        let (local, system) = (self.local(), self.system.clone());
        Box::pin(async move {
            if let Some(actor) = local {
                actor.gone().await;
                // `terminate` returns only when the supervisor will no longer restart the actor.
                actor.terminate(&system).await;
                drop(moving.lock().await);
                drop(repair.lock().await);
            }
        })
    }

    fn shut_down(&self) -> Task<()> {
        let (local, system) = (self.local(), self.system.clone());
        self.stops.send_replace(true);
        // From here on, calls wait for the next holder.
        self.redirector.clear();
        Box::pin(async move {
            if let Some(actor) = local {
                actor.terminate(&system).await;
                actor.gone().await;
            }
        })
    }

    fn stop_for_move(self: Arc<Self>, _: bool) -> Task<Result<(), Obstacle>> {
        match self.store() {
            Some(leased) => Box::pin(async move { self.stop_after_attempts(leased).await }),
            None => self.stop_at_once(),
        }
    }

    fn expire_lease(&self) {
        self.stops.send_replace(true);
        self.redirector.clear();
        if let Some(actor) = self.local() {
            actor.expire_lease();
            // `expire_lease` ends only a running actor. `terminate` also ends an actor that its
            // supervisor is about to restart.
            let system = self.system.clone();
            self.runtime
                .spawn(erased(async move { actor.terminate(&system).await }));
        }
    }

    fn redirect(
        self: Arc<Self>,
        epoch: Epoch,
        peer: Arc<Peer>,
        address: Option<ActorAddress>,
    ) -> Task<bool> {
        Box::pin(async move {
            let Some(actor) = self.redirector.find(&peer, self.name, address).await else {
                return false;
            };
            self.redirector.set(&*actor, epoch.0);
            *self.remote_session.lock() = Some(peer);
            true
        })
    }

    fn address(&self) -> Option<ActorAddress> {
        self.local().filter(|it| !it.is_gone())?.address()
    }

    fn clear_location(&self) {
        self.redirector.clear();
    }

    fn rows(&self) -> Option<Arc<dyn RowStore>> {
        self.store()?.0.rows()
    }

    fn held_data(self: Arc<Self>) -> Option<HeldData> {
        self.data()
    }

    fn want_data(&self) {
        self.note_wanted();
    }

    fn drop_messages(self: Arc<Self>, numbers: Vec<u64>) -> Task<Result<usize, String>> {
        Box::pin(async move {
            let _repair = self.repair.lock().await;
            let (store, _) = self.store().ok_or(NOT_RUNNING)?;
            self.force_stop(&store).await?;
            let dropped = drop_unsent(store, numbers).await;
            dropped.map_err(|it| format!("{it}; check with `quorate state`"))
        })
    }
}
