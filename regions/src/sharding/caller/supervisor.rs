//! Cluster supervisors, whose children run on any node.

use std::fmt;
use std::marker::PhantomData;

use futures_util::future::join_all;
use quorate::durable::{SaveError, StoredState};
use quorate::host::{CastLimits, admit_request};
use quorate::message::Storable;
use quorate::{Actor, ActorRef, CallError, ExitReason};

use crate::persistence::ShapedBytes;
use crate::sharding::caller::retry::ask;
use crate::sharding::children::ChildEntry;
use crate::sharding::shard::{Refused, Shard};

use super::error::{DELETE_LATER, UNSAVED_TURN};
use super::keyed::{KeyedActors, KeyedName};

/// A supervisor whose children run somewhere in the cluster, each until it is stopped.
/// [`Cluster::supervisor`](crate::Cluster::supervisor) returns it. `T` is the type of a child's
/// arguments. A clone costs one reference count.
///
/// - The regions keep the list of children with their arguments. When a node is lost or leaves, its
///   children start on other nodes from the same arguments, and from what they have
///   [saved](quorate::Context::save).
/// - A child that fails is restarted on its node, by the `restart` of its spec. When it has failed
///   too often, it starts again after a pause of 1 s, which doubles up to 1 min. A warning in the
///   log says so.
/// - A transient child that ends as expected has done its work, and is removed from the list. A
///   temporary child is removed after any end, and also when it would have to move.
/// - When a node joins, some children move there: they are stopped and start again.
/// - The arguments and the saved state of one child have at most 1 MiB together.
///
/// ```no_run
/// use quorate::prelude::*;
/// use quorate_regions::{Cluster, ClusterSupervisor, Config};
///
/// static IMPORTERS: Name<ClusterSupervisor<Importer, String>> = Name::new("importers");
///
/// /// Imports one feed.
/// #[actor]
/// pub struct Importer {
///     url: String,
/// }
///
/// #[actor]
/// impl Importer {
///     #[init]
///     fn open(url: String) -> Self {
///         Self { url }
///     }
/// }
///
/// # async fn run() -> Result<(), Box<dyn std::error::Error>> {
/// let cluster = Cluster::builder(Config::load("regions.toml")?)
///     .supervisor(IMPORTERS, |_id, url| Importer::spec(url))
///     .join()
///     .await?;
/// let importers = cluster.supervisor(IMPORTERS);
/// importers.start("feed-7", "https://example.com/7".to_owned()).await?;
/// importers.stop("feed-7").await?;
/// # Ok(())
/// # }
/// ```
pub struct ClusterSupervisor<A: Actor, T> {
    children: KeyedActors<A>,
    arguments: PhantomData<fn(T)>,
}

impl<A: Actor, T: Storable> ClusterSupervisor<A, T> {
    pub(crate) fn new(children: KeyedActors<A>) -> Self {
        let children = children.holding_casts(|it| CastLimits::new(it).needing_location());
        let arguments = PhantomData;
        Self {
            children,
            arguments,
        }
    }

    /// Returns the supervisor of this name in one place; see [`KeyedActors::at`]. Each place has
    /// its own list of children.
    #[must_use = "this returns the supervisor of the place, and changes nothing"]
    pub fn at(&self, place: &str) -> Self {
        Self::new(self.children.at(place))
    }

    /// Returns the place for a new child; see [`KeyedActors::own_place`].
    pub fn own_place(&self) -> Option<&str> {
        self.children.own_place()
    }

    /// Returns the places that [`at`](Self::at) accepts.
    pub fn places(&self) -> impl Iterator<Item = &str> {
        self.children.places()
    }

    /// Starts a child, and waits until it has started. Returns a ref that follows the child from
    /// node to node.
    ///
    /// `id` has at most 1,024 bytes. While the child's shard moves, or fails over after the loss of
    /// a node, this tries again for up to 30 s. So a child that has already finished its work by
    /// the time of such a retry may run once more.
    ///
    /// # Errors
    ///
    /// [`StartChildError`].
    ///
    /// # Cancel safety
    ///
    /// When this future is dropped, the child may start nevertheless.
    pub async fn start(&self, id: &str, arguments: T) -> Result<ActorRef<A>, StartChildError<A>> {
        if !admit_request(false) {
            return Err(StartChildError::UnsavedTurn);
        }
        self.request_start(id, arguments).await
    }

    async fn request_start(
        &self,
        id: &str,
        arguments: T,
    ) -> Result<ActorRef<A>, StartChildError<A>> {
        let not_encoded =
            |error| StartChildError::Failed(format!("its arguments cannot be encoded: {error}"));
        let arguments = ShapedBytes::from(StoredState::try_of(&arguments).map_err(not_encoded)?);
        let name = self
            .children
            .registered()
            .map_err(StartChildError::Failed)?;
        let shard = name.shard(id);
        let start = |timeout| {
            let start = shard.start_child(id.to_owned(), arguments.clone());
            start.timeout(timeout)
        };
        let (started, was_in_doubt) = ask(start).await;
        if let (Err(CallError::Denied(why)), false) = (&started, was_in_doubt) {
            return Err(StartChildError::Failed(why.to_string()));
        }
        match started.map_err(StartChildError::InDoubt)? {
            Ok(location) => Ok(name.found(id, location)),
            Err(Refused::AlreadyStarted) => Err(StartChildError::AlreadyStarted(self.get(id))),
            Err(Refused::NotSaved(error)) => Err(StartChildError::NotSaved(error.into())),
            Err(Refused::NotStarted(why)) => Err(StartChildError::Failed(why)),
            Err(Refused::NotFound | Refused::Moving | Refused::InDoubt) => Err(
                StartChildError::Failed("it was stopped meanwhile".to_owned()),
            ),
        }
    }

    /// As [`start`](Self::start), but if a child already has this id, returns that child and leaves
    /// its arguments as they are. So this call may be repeated while the child runs. Like a call
    /// with [`once`](quorate::Request::once), it stays if the caller's turn is undone.
    ///
    /// # Errors
    ///
    /// Those of `start`, except `AlreadyStarted` and `UnsavedTurn`.
    pub async fn start_or_get(
        &self,
        id: &str,
        arguments: T,
    ) -> Result<ActorRef<A>, StartChildError<A>> {
        match self.request_start(id, arguments).await {
            Err(StartChildError::AlreadyStarted(child)) => Ok(child),
            started => started,
        }
    }

    /// Stops a child by its shutdown policy, wherever it runs. Waits until it has ended, for
    /// up to 30 s. The child is removed from the list, and its saved state is deleted.
    ///
    /// A child whose [arguments have an unknown type](crate::ClusterBuilder::arguments_from) keeps
    /// its saved state, for the next child with this id. This also holds while a node with an
    /// older program runs the child.
    ///
    /// # Errors
    ///
    /// [`StopChildError`].
    ///
    /// # Cancel safety
    ///
    /// When this future is dropped, the child may be stopped nevertheless.
    pub async fn stop(&self, id: &str) -> Result<(), StopChildError> {
        if !admit_request(true) {
            return Err(StopChildError::UnsavedTurn);
        }
        let name = self.registered().map_err(StopChildError::InDoubt)?;
        // The stop must not overtake an earlier cast.
        name.find::<A>(id).flush_casts().await;
        let (shard, shape) = (name.shard(id), StoredState::shape_of::<T>());
        let stop = |timeout| {
            shard
                .stop_child_with_shape(id.to_owned(), shape)
                .timeout(timeout)
        };
        let (stopped, was_in_doubt) = ask(stop).await;
        if let (Err(CallError::Denied(why)), false) = (&stopped, was_in_doubt) {
            return Err(StopChildError::Denied(why.to_string()));
        }
        match stopped.map_err(StopChildError::InDoubt)? {
            Ok(()) => Ok(()),
            Err(failed @ Refused::NotSaved(_)) => {
                Err(StopChildError::InDoubt(failed.into_call_error()))
            }
            // An earlier attempt, whose answer was lost, has stopped the child.
            Err(_) if was_in_doubt => Ok(()),
            Err(_) => Err(StopChildError::NotFound),
        }
    }

    /// Returns the ref to a child. It follows the child from node to node. While there is no child
    /// with this id, calls end in [`CallError::Exited`].
    pub fn get(&self, id: &str) -> ActorRef<A> {
        self.children.get(id)
    }

    /// Lists the children on all nodes, in the order of their ids. When a node is lost meanwhile,
    /// this waits until other nodes have its children.
    ///
    /// # Errors
    ///
    /// A part of the list was not found within 30 s. [`CallError::Exited`] has the reason why the
    /// store of the list cannot be used.
    ///
    /// # Cancel safety
    ///
    /// May be dropped at any time.
    pub async fn children(&self) -> Result<Vec<ClusterChild>, CallError> {
        let parts = self
            .registered()?
            .records
            .holders()
            .iter()
            .cloned()
            .map(list);
        let mut children = Vec::new();
        for part in join_all(parts).await {
            let part = part?.into_iter();
            children.extend(part.map(|it| ClusterChild {
                id: it.id,
                node: it.node,
                failure: it.failure,
            }));
        }
        children.sort_by(|a, b| a.id.cmp(&b.id));
        Ok(children)
    }

    fn registered(&self) -> Result<&KeyedName, CallError> {
        let name = self.children.registered();
        name.map_err(|why| CallError::Exited(ExitReason::error(why)))
    }
}

/// Lists the children of one shard.
async fn list(shard: ActorRef<Shard>) -> Result<Vec<ChildEntry>, CallError> {
    let (listed, _) = ask(|timeout| shard.list().timeout(timeout)).await;
    match listed? {
        Err(failed @ Refused::NotSaved(_)) => Err(failed.into_call_error()),
        listed => Ok(listed.unwrap_or_default()),
    }
}

impl<A: Actor, T> Clone for ClusterSupervisor<A, T> {
    fn clone(&self) -> Self {
        let (children, arguments) = (self.children.clone(), PhantomData);
        Self {
            children,
            arguments,
        }
    }
}

impl<A: Actor, T> fmt::Debug for ClusterSupervisor<A, T> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let mut f = f.debug_tuple("ClusterSupervisor");
        f.field(&self.children).finish()
    }
}

/// A child of a [`ClusterSupervisor`].
#[derive(Debug, Clone, PartialEq, Eq)]
#[non_exhaustive]
pub struct ClusterChild {
    /// The id that it was started with.
    pub id: String,
    /// Its node: the region, `/`, and the node's name.
    pub node: String,
    /// The reason of its last end, while it waits for its next start; `None` while it runs.
    pub failure: Option<String>,
}

/// Reasons why a [`ClusterSupervisor`] did not start a child.
#[derive(thiserror::Error)]
#[non_exhaustive]
pub enum StartChildError<A: Actor> {
    /// A child already has this id, possibly with other arguments. An earlier attempt of this call
    /// may have started it while its shard moved.
    #[error("there is a child with this id")]
    AlreadyStarted(ActorRef<A>),
    /// The child did not start, for this reason. The list is unchanged. It contains this id only if
    /// an earlier child has the id, and its
    /// [arguments have an unknown type](crate::ClusterBuilder::arguments_from).
    #[error("the child did not start: {0}")]
    Failed(String),
    /// The caller is a method with `&mut self` of an autosaved actor, and an undo of its turn could
    /// not take the start back. Nothing has changed.
    #[error("the child did not start: {UNSAVED_TURN}; use `start_or_get`, which is safe to repeat")]
    UnsavedTurn,
    /// The list of children was not saved. The child is not in the list.
    #[error("the child did not start: {0}")]
    NotSaved(SaveError),
    /// It is unknown whether the child is in the list and starts. Start it again:
    /// [`AlreadyStarted`](Self::AlreadyStarted) then means that it is in the list.
    #[error("nobody knows whether the child starts; start it again to find out: {0}")]
    InDoubt(CallError),
}

impl<A: Actor> fmt::Debug for StartChildError<A> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "StartChildError({self})")
    }
}

/// Reasons why a [`ClusterSupervisor`] did not stop a child.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[non_exhaustive]
pub enum StopChildError {
    /// There is no child with this id, or another call has stopped it.
    #[error("there is no child with this id")]
    NotFound,
    /// The caller is a method with `&mut self` of an autosaved actor, and an undo of its turn could
    /// not bring the child back. Nothing has changed.
    #[error("the child was not stopped: {UNSAVED_TURN}; {DELETE_LATER}")]
    UnsavedTurn,
    /// It is unknown whether the child was stopped. Try again: [`NotFound`](Self::NotFound) then
    /// means that it was stopped.
    #[error("nobody knows whether the child was stopped; stop it again to find out: {0}")]
    InDoubt(CallError),
    /// The credential of this client does not allow the request, for this reason. Nothing has
    /// changed.
    #[error("the child was not stopped: {0}")]
    Denied(String),
}
