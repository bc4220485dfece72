//! [`HeldShard`]: the actors of one shard under one lease, as the actor of the shard uses them.

use std::sync::{Arc, MutexGuard};
use std::time::Duration;

use quorate::host::{DurableAttempt, MarkQuery, Mutex, Released, SharedLog, StoreSlot};

use super::answers::{KeyAddress, Opened, Refused};
use crate::hosting::{Obstacle, RecordTypes, RestoreTarget, Task};
use crate::persistence::{IndexFunction, ShapedBytes};
use crate::records::Record;
use crate::sharding::children::ChildEntry;
use crate::sharding::key_action::KeyAction;
use crate::sharding::lease::ShardLease;
use crate::sharding::name::HostedName;
use crate::sharding::readers::ShardData;

/// The actors of one shard that run on this node under one lease, without their type.
pub(crate) trait HeldShard: RestoreTarget + 'static {
    /// Returns the address of the key's actor. If the actor must start, it uses `slot` as the
    /// permit to load its record.
    fn open(self: Arc<Self>, key: String, slot: Option<StoreSlot>) -> Task<Opened>;

    /// Returns whether [`open`](Self::open) would start an actor.
    fn would_start(&self, _key: &str) -> bool {
        false
    }

    /// Returns whether starts have found no room for a while.
    fn is_full(&self) -> bool {
        false
    }

    /// Stops a keyed actor, and deletes its record.
    fn forget(self: Arc<Self>, _key: String) -> Task<Result<(), Refused>> {
        let why = "the node that answers has a supervisor under this name, and no keyed actors";
        Box::pin(async move { Err(Refused::NotStarted(why.to_owned())) })
    }

    /// Carries out an operator's action on a key.
    fn act(self: Arc<Self>, key: String, action: KeyAction) -> Task<Result<(), Refused>>;

    /// Stops the actor of a key, and drops unsent messages. Returns how many were still waiting.
    fn drop_messages(
        self: Arc<Self>,
        key: String,
        numbers: Vec<u64>,
    ) -> Task<Result<usize, Refused>>;

    /// Releases a keyed actor's *mark*, the highest number that it has handled among one sender's
    /// durable messages. Does not start the actor (D6).
    fn release(
        self: Arc<Self>,
        _key: String,
        _: DurableAttempt,
    ) -> Task<Result<Released, Refused>> {
        Box::pin(std::future::ready(Ok(Released::AskReceiver)))
    }

    /// Answers a sender's query about its durable messages on behalf of a child that has ended
    /// (D8). `None` means that the sender must ask the actor.
    fn mark(self: Arc<Self>, _id: String, _query: MarkQuery) -> Task<Result<Option<u64>, Refused>> {
        Box::pin(std::future::ready(Ok(None)))
    }

    /// Decodes the arguments of a child, and makes its spec.
    fn check_arguments(&self, _id: &str, _arguments: ShapedBytes) -> Result<(), String> {
        Ok(())
    }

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
    /// `arguments` is the *shape* (the number of the type) of the arguments in the caller's
    /// program. The child's state is deleted only if this node can decode both that shape and the
    /// shape of the child's saved arguments. Otherwise the state stays, for a start with new
    /// arguments.
    fn stop_child(self: Arc<Self>, id: String, arguments: u64) -> Task<Result<(), Refused>> {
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

    /// Stops all actors for a planned move, and serves calls meanwhile. See
    /// [`ShardActors::wind_down`](crate::sharding::actors::ShardActors::wind_down).
    fn wind_down(self: Arc<Self>, may_stay: bool) -> Task<Result<(), Obstacle>>;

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
    fn create(
        &self,
        name: &Arc<HostedName>,
        lease: ShardLease,
        data: Arc<ShardData>,
    ) -> Arc<dyn HeldShard>;

    /// Returns further work that runs while this node holds a shard.
    fn background(&self, _shard: usize) -> Option<Task<()>> {
        None
    }

    /// Returns the lifetime in the spec of a key.
    fn lifetime(&self, _key: &str) -> Option<Duration> {
        None
    }

    /// Returns the JSON that the spec of a key makes of its state.
    fn view(&self, key: &str, record: &Record) -> Option<String>;

    /// Returns the indexes that follow the states.
    fn indexes(&self) -> &[IndexFunction] {
        &[]
    }

    /// Returns the types of the states and arguments that this program can decode.
    fn types(&self) -> RecordTypes;

    /// Returns the log that the actors of all shards share.
    fn log(&self) -> Arc<SharedLog>;
}

/// The actors of the present lease; `None` while this node does not hold the shard.
#[derive(Clone, Default)]
pub(in crate::sharding) struct HeldActors(Arc<Mutex<Option<Arc<dyn HeldShard>>>>);

impl HeldActors {
    pub(crate) fn lock(&self) -> MutexGuard<'_, Option<Arc<dyn HeldShard>>> {
        self.0.lock()
    }
}
