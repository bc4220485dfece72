//! Actors that are found by a key and spread over the nodes: keyed actors, and the children of
//! cluster supervisors.
//!
//! The keys of one name are divided among 64 shards. Each shard is a singleton, so it has a
//! lease and one holder, and the actors of its keys run there under this lease.
//!
//! Other nodes ask the actor [`Shard`]. The manager starts and stops a [`HostedShard`].

use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

use quorate::__private::SharedLog;
use quorate::prelude::*;
use quorate::remote::{ActorAddress, Peer};
use quorate::{Lease, SaveError, StartError, System};
use tokio::runtime::Handle;
use tokio::task::JoinSet;

use crate::id::Epoch;

use super::children::ChildEntry;
use super::host::{HostedSingleton, SingletonHost};
use super::lease::ShardLease;
use super::readers::ShardData;
use super::shapes::Shapes;
use super::states::ShapedBytes;
use super::store::{LeaseStore, Task};

/// The longest key, in bytes. Every node that calls the actor remembers the key.
pub(crate) const KEY_BYTES_MAX: usize = 1_024;

/// The place where an actor runs.
#[message]
pub(crate) struct KeyAddress {
    /// The address of the actor.
    pub(crate) actor: ActorAddress,
    /// The epoch of the shard's lease.
    pub(crate) epoch: u64,
}

/// The answer of a shard about the actor of one key.
#[message]
pub(crate) enum Opened {
    /// The actor runs here.
    Running(KeyAddress),
    /// The actor does not run, for this reason.
    Failed(String),
    /// The shard is moving to another node.
    Moving,
}

/// Reason why a shard did not start, stop or list children.
#[message]
pub(crate) enum Refused {
    /// There is a child with this id.
    AlreadyStarted,
    /// There is no child with this id.
    NotFound,
    /// The child did not start, for this reason, and is not in the list.
    NotStarted(String),
    /// The list was not saved, and is as before.
    NotSaved(SaveError),
    /// The shard is moving to another node, or the child is being stopped. Nothing has changed,
    /// and the caller asks again.
    Moving,
    /// The shard is moving to another node. The child may be in the list or not.
    InDoubt,
}

/// The actors of one shard that run on this node under one lease, without their type.
pub(crate) trait HeldShard: Send + Sync + 'static {
    /// Returns the address of the key's actor.
    fn open(self: Arc<Self>, key: String) -> Task<Opened>;

    /// Adds a child to the list, and starts it.
    fn start_child(
        self: Arc<Self>,
        id: String,
        arguments: ShapedBytes,
    ) -> Task<Result<KeyAddress, Refused>> {
        let _ = (id, arguments);
        no_supervisor()
    }

    /// Stops a child, and removes it from the list.
    ///
    /// `arguments` is the shape in the caller's program. Only a node that reads both this shape and
    /// the child's deletes the state. Otherwise the state stays, for a start with new arguments.
    fn stop_child(
        self: Arc<Self>,
        id: String,
        arguments: Option<u64>,
    ) -> Task<Result<(), Refused>> {
        let _ = (id, arguments);
        no_supervisor()
    }

    /// Lists the children.
    fn list(self: Arc<Self>) -> Task<Result<Vec<ChildEntry>, Refused>> {
        no_supervisor()
    }

    /// Returns the saved data of the actors.
    fn data(&self) -> &ShardData;

    /// Ends all actors at once, because their lease has ended.
    fn expire_lease(&self);

    /// Stops all actors by their shutdown policies, and waits until they have ended.
    fn shut_down(self: Arc<Self>) -> Task<()>;

    /// Waits until the ends of actors are saved, after a shutdown with a valid lease.
    fn finish(self: Arc<Self>) -> Task<()> {
        Box::pin(std::future::ready(()))
    }
}

fn no_supervisor<T: Send + 'static>() -> Task<Result<T, Refused>> {
    let why = "the node that answers has keyed actors under this name, and no supervisor";
    Box::pin(async move { Err(Refused::NotStarted(why.to_owned())) })
}

/// Makes the actors of a shard when this node has won its lease. Runs on the user's runtime.
pub(crate) trait ShardFactory: Send + Sync + 'static {
    fn create(&self, lease: ShardLease, data: ShardData) -> Arc<dyn HeldShard>;

    /// Returns the shapes of the states and arguments that this program reads.
    fn readable_shapes(&self) -> Shapes;

    /// Returns the log that the actors of all shards share.
    fn log(&self) -> Arc<SharedLog>;
}

/// The actors of the present lease; `None` while this node does not hold the shard.
#[derive(Clone, Default)]
struct Held(Arc<Mutex<Option<Arc<dyn HeldShard>>>>);

impl Held {
    fn lock(&self) -> MutexGuard<'_, Option<Arc<dyn HeldShard>>> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

/// The actor of a shard's singleton.
#[actor(shutdown = infinity)]
pub(crate) struct Shard {
    held: Arc<dyn HeldShard>,
    /// Requests that are being carried out. Meanwhile the shard takes others.
    requests: JoinSet<()>,
}

#[actor(name = "quorate-regions::Shard")]
impl Shard {
    #[init]
    fn new(held: Held) -> Option<Self> {
        let held = held.lock().clone()?;
        let requests = JoinSet::new();
        Some(Self { held, requests })
    }

    /// Stops the actors by their own policies. All requests get their answers, as this node still
    /// has the lease.
    #[stopped]
    async fn stopped(&mut self) {
        Arc::clone(&self.held).shut_down().await;
        while self.requests.join_next().await.is_some() {}
        Arc::clone(&self.held).finish().await;
    }

    /// Returns the address of the key's actor, and starts a keyed actor if it does not run.
    pub(crate) fn open(&mut self, key: String, reply: ReplyPort<Opened>) {
        let held = Arc::clone(&self.held);
        let opened = async move {
            let opened = Arc::clone(&held).open(key.clone()).await;
            let has_failed = matches!(opened, Opened::Failed(_));
            if has_failed && held.data().move_if_unreadable(&key, None).await {
                return Opened::Moving;
            }
            opened
        };
        self.answer(Box::pin(opened), reply);
    }

    /// See [`HeldShard::start_child`].
    pub(crate) fn start_child(
        &mut self,
        id: String,
        arguments: ShapedBytes,
        reply: ReplyPort<Result<KeyAddress, Refused>>,
    ) {
        self.answer(Arc::clone(&self.held).start_child(id, arguments), reply);
    }

    /// See [`HeldShard::stop_child`]. Kept for nodes that lack `stop_child_with_shape`.
    pub(crate) fn stop_child(&mut self, id: String, reply: ReplyPort<Result<(), Refused>>) {
        self.answer(Arc::clone(&self.held).stop_child(id, None), reply);
    }

    /// See [`HeldShard::list`].
    pub(crate) fn list(&mut self, reply: ReplyPort<Result<Vec<ChildEntry>, Refused>>) {
        self.answer(Arc::clone(&self.held).list(), reply);
    }

    /// See [`HeldShard::stop_child`].
    pub(crate) fn stop_child_with_shape(
        &mut self,
        id: String,
        arguments: u64,
        reply: ReplyPort<Result<(), Refused>>,
    ) {
        self.answer(
            Arc::clone(&self.held).stop_child(id, Some(arguments)),
            reply,
        );
    }
}

impl Shard {
    /// Answers when the work is done.
    fn answer<T: Send + 'static>(&mut self, work: Task<T>, reply: ReplyPort<T>) {
        while self.requests.try_join_next().is_some() {}
        self.requests.spawn(async move { reply.send(work.await) });
    }
}

/// One shard, as the manager sees it.
pub(crate) struct HostedShard {
    singleton: Arc<HostedSingleton<Shard>>,
    /// `None` when this node only calls the actors.
    actors: Option<Arc<dyn ShardFactory>>,
    held: Held,
    runtime: Handle,
}

impl HostedShard {
    /// # Panics
    ///
    /// Outside of a tokio runtime. That runtime later runs the actors.
    pub(crate) fn new(
        name: Name<Shard>,
        actors: Option<Arc<dyn ShardFactory>>,
        system: &System,
    ) -> Self {
        let held = Held::default();
        let spec = actors.as_ref().map(|_| Shard::spec(held.clone()));
        Self {
            singleton: Arc::new(HostedSingleton::new(name, spec, system.clone())),
            actors,
            held,
            runtime: Handle::current(),
        }
    }

    /// Returns the ref that leads to the present holder of the shard.
    pub(crate) fn actor(&self) -> ActorRef<Shard> {
        self.singleton.actor()
    }

    /// Stops the actors of the present lease after `first`. A later lease is not affected, however
    /// late this runs.
    fn shut_down_after(&self, first: Task<()>) -> Task<()> {
        let (held, all) = (self.held.lock().clone(), self.held.clone());
        Box::pin(async move {
            first.await;
            if let Some(held) = held {
                Arc::clone(&held).shut_down().await;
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
        // Only the spec of a key says whether its actor saves anything.
        self.can_host()
    }

    fn is_shard(&self) -> bool {
        true
    }

    fn readable_shapes(&self) -> Shapes {
        let actors = self.actors.as_ref();
        actors.map(|it| it.readable_shapes()).unwrap_or_default()
    }

    fn shard_shapes(&self) -> Option<Shapes> {
        let held = self.held.lock().clone();
        held.map(|it| it.data().states.shapes().clone())
    }

    fn start(
        self: Arc<Self>,
        lease: Lease,
        store: Arc<LeaseStore>,
    ) -> Task<Result<(), StartError>> {
        let Some(actors) = &self.actors else {
            return Box::pin(std::future::ready(Err(StartError::Ignored)));
        };
        let data = ShardData::new(Arc::clone(&store), actors.readable_shapes());
        let lease = ShardLease::new(&lease, Arc::clone(&store.cell), actors.log());
        let held = actors.create(lease.clone(), data);
        *self.held.lock() = Some(Arc::clone(&held));
        let started = Arc::clone(&self.singleton).start(lease.of_shard(), store);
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

    fn expire_lease(&self) {
        if let Some(held) = self.held.lock().clone() {
            let _runtime = self.runtime.enter();
            held.expire_lease();
        }
        self.singleton.expire_lease();
    }

    fn redirect(self: Arc<Self>, epoch: Epoch, peer: Arc<Peer>) -> Task<bool> {
        Arc::clone(&self.singleton).redirect(epoch, peer)
    }

    fn clear_location(&self) {
        self.singleton.clear_location();
    }
}
