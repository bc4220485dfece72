//! One shard on this node, which the singleton manager starts and stops like any other singleton.

use std::sync::Arc;

use quorate::durable::Lease;
use quorate::host::{ActorAddress, erased};
use quorate::remote::Peer;
use quorate::{ActorRef, Name, StartError, System};
use tokio::runtime::Handle;

use crate::hosting::{
    HeldData, HostedSingleton, LeaseStore, Obstacle, Shapes, SingletonHost, Task,
};
use crate::id::Epoch;

use super::lease::ShardLease;
use super::name::HostedName;
use super::readers::ShardData;
use super::shard::{HeldActors, Shard, ShardFactory};

/// One shard, as the manager sees it.
pub(crate) struct HostedShard {
    name: Arc<HostedName>,
    number: usize,
    singleton: Arc<HostedSingleton>,
    /// `None` when this node only calls the actors.
    actors: Option<Arc<dyn ShardFactory>>,
    held: HeldActors,
    runtime: Handle,
}

impl HostedShard {
    /// # Panics
    ///
    /// Outside of a tokio runtime. That runtime later runs the actors.
    pub(crate) fn new(
        name: Arc<HostedName>,
        number: usize,
        own: Name<Shard>,
        actors: Option<Arc<dyn ShardFactory>>,
        system: &System,
    ) -> Self {
        system.open_keys_by(Shard::open_ahead);
        let held = HeldActors::default();
        let spec = actors
            .as_ref()
            .map(|_| Shard::spec(Arc::clone(&name), number, held.clone()));
        Self {
            name,
            number,
            singleton: Arc::new(HostedSingleton::new(own, spec, system.clone())),
            actors,
            held,
            runtime: Handle::current(),
        }
    }

    /// Returns the ref that leads to the present holder of the shard.
    pub(crate) fn actor(&self) -> ActorRef<Shard> {
        self.singleton.actor()
    }

    /// Waits for `first`, and then stops the actors of the present lease. The actors of a later
    /// lease are not affected, however late this runs.
    fn shut_down_after(&self, first: Task<()>) -> Task<()> {
        let (held, all) = (self.held.lock().clone(), self.held.clone());
        Box::pin(async move {
            first.await;
            if let Some(held) = held {
                Arc::clone(&held).shut_down().await;
                held.data().records.close();
                all.lock().take_if(|present| Arc::ptr_eq(present, &held));
            }
        })
    }
}

impl SingletonHost for HostedShard {
    fn can_host(&self) -> bool {
        self.singleton.can_host()
    }

    fn needs_store(&self) -> bool {
        // A shard saves a state of its own: the marker that names the store of its records.
        self.can_host()
    }

    fn is_shard(&self) -> bool {
        true
    }

    fn has_children(&self) -> bool {
        self.actors
            .as_ref()
            .is_some_and(|it| it.types().arguments.is_some())
    }

    fn readable_shapes(&self) -> Shapes {
        let actors = self.actors.as_ref();
        actors
            .map(|it| self.name.rules.readable(it.types().shapes()))
            .unwrap_or_default()
    }

    fn shard_shapes(&self) -> Option<Shapes> {
        let held = self.held.lock().clone();
        held.map(|it| it.data().shapes())
    }

    fn start(
        self: Arc<Self>,
        lease: Lease,
        store: Arc<LeaseStore>,
    ) -> Task<Result<(), StartError>> {
        let Some(actors) = &self.actors else {
            return Box::pin(std::future::ready(Err(StartError::Ignored)));
        };
        let lease = ShardLease::new(&lease, Arc::clone(&store.cell), actors.log());
        let records = self.name.open(
            self.number,
            lease.clone(),
            Arc::clone(&store),
            Arc::clone(actors),
        );
        let data = Arc::new(ShardData::new(
            records,
            Arc::clone(&store),
            self.readable_shapes(),
            actors.types(),
            lease.of_keys(),
        ));
        data.records.spawn(Arc::clone(&data).leave_if_refused());
        let (shard, own) = (Arc::clone(&self), Arc::clone(&data));
        data.records.spawn(async move {
            own.end_of_lease.notified().await;
            let _ = own.store.operator_stop.set(());
            shard.expire_lease();
        });
        if let Some(work) = actors
            .background(self.number)
            .filter(|_| !self.name.is_paused)
        {
            data.records.spawn(work);
        }
        let held = actors.create(&self.name, lease.clone(), data);
        *self.held.lock() = Some(Arc::clone(&held));
        let started = Arc::clone(&self.singleton).spawn(lease.of_shard(), None);
        Box::pin(async move {
            let started = started.await;
            if started.is_err() {
                held.expire_lease();
            }
            started
        })
    }

    fn exited(&self) -> Task<()> {
        self.shut_down_after(self.singleton.exited())
    }

    fn shut_down(&self) -> Task<()> {
        self.shut_down_after(self.singleton.shut_down())
    }

    fn stop_for_move(self: Arc<Self>, may_stay: bool) -> Task<Result<(), Obstacle>> {
        let Some(held) = self.held.lock().clone() else {
            return Arc::clone(&self.singleton).stop_for_move(may_stay);
        };
        Box::pin(async move {
            // The shard's own actor answers until the actors of the keys have ended.
            let stopped = Arc::clone(&held).wind_down(may_stay).await;
            if stopped.is_err() {
                let (name, shard, keys) = (
                    self.name.name,
                    self.number,
                    held.data().start_filter.blocking_keys(),
                );
                tracing::debug!(name, shard, ?keys, "actors keep their shard from moving");
            }
            // Keep the lock, so that no later lease starts in between. Its shard actor must not be
            // stopped.
            let present = self.held.lock();
            let is_same = present.as_ref().is_some_and(|it| Arc::ptr_eq(it, &held));
            if is_same && stopped != Err(Obstacle::Resumed) {
                tokio::spawn(erased(self.singleton.shut_down()));
            }
            stopped
        })
    }

    fn expire_lease(&self) {
        if let Some(held) = self.held.lock().clone() {
            let _runtime = self.runtime.enter();
            held.expire_lease();
        }
        self.singleton.expire_lease();
    }

    fn redirect(
        self: Arc<Self>,
        epoch: Epoch,
        peer: Arc<Peer>,
        address: Option<ActorAddress>,
    ) -> Task<bool> {
        Arc::clone(&self.singleton).redirect(epoch, peer, address)
    }

    fn address(&self) -> Option<ActorAddress> {
        self.singleton.address()
    }

    fn held_data(self: Arc<Self>) -> Option<HeldData> {
        let held = self.held.lock().clone()?;
        let data = held.data();
        data.store.cell.is_valid().then(|| HeldData {
            lease: data.lease.clone(),
            state: Arc::clone(&data.store),
            types: data.types.clone(),
            store: Arc::clone(&data.records) as _,
            actors: Arc::clone(&held) as _,
        })
    }

    fn clear_location(&self) {
        self.singleton.clear_location();
    }
}
