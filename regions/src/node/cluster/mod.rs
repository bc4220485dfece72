//! The handle of a node that has joined its cluster.
//!
//! - `run` runs a node until a signal arrives, and `serve` runs it beside a server.
//! - `stopping` tells the program's own tasks that the node is stopping.
//! - `events` tells the program which nodes and regions come and go.

mod events;
mod run;
mod serve;
mod stopping;

pub use self::events::ClusterEvents;
pub(super) use self::run::join_until_signal;
pub use self::serve::ServeError;
pub(super) use self::stopping::StopNotice;
pub use self::stopping::{Stopping, WorkGuard};

use std::collections::BTreeMap;
use std::fmt;
use std::net::SocketAddr;
use std::sync::Arc;
use std::time::Duration;

use quorate::host::{Addressable, held_casts_sent};
use quorate::message::Storable;
use quorate::remote::LookupError;
use quorate::{Actor, ActorRef, Name, NodeId, System};

use crate::config::Config;
use crate::groups::{Group, GroupExchange, GroupName};
use crate::hosting::SingletonHost;
use crate::id::ResourceId;
use crate::report::{HandOffError, HandOffTarget, HandedOff, MemberStatus, Status};
use crate::rpc::Sessions;
use crate::sharding::{ClusterSupervisor, KeyedActors, NodeStores};
use crate::singleton::{Event, Readiness};

use self::run::Signals;
use super::builder::ClusterBuilder;
use super::error::FindError;
use super::guard::remove_will;
use super::in_cluster::NodeNames;
use super::lookup::lookup;
use super::runtime::{Admin, Joined, NodeRuntime};

/// The longest wait of a leaving node for the casts that wait for their actors, while its own
/// actors still run.
const HELD_CASTS_WAIT: Duration = Duration::from_secs(4);
/// The same for the casts of its stopping actors. It is short, because no other node may be left.
const LAST_CASTS_WAIT: Duration = Duration::from_secs(1);

/// Stops the actors of all singletons when the cluster is dropped, because their leases are no
/// longer renewed.
pub(super) struct ExpireOnDrop(pub(crate) Vec<Arc<dyn SingletonHost>>);

impl Drop for ExpireOnDrop {
    fn drop(&mut self) {
        self.0.iter().for_each(|host| host.expire_lease());
    }
}

/// A node that has joined its cluster.
///
/// Dropping this handle without [`leave`](Self::leave) is like a crash. The actors of the node's
/// singletons are dropped at their next await, and their leases expire. Other nodes take over after
/// the lease term. Other actors of the node's system keep running.
pub struct Cluster {
    /// The only strong reference to the stores, so that refs which outlive the cluster do not keep
    /// its files open.
    #[cfg_attr(not(feature = "gateway"), expect(dead_code))]
    pub(crate) stores: Arc<NodeStores>,
    pub(crate) node: NodeRuntime,
    /// Answers over HTTP until the cluster is dropped.
    pub(super) admin: Admin,
    pub(super) names: Arc<NodeNames>,
    pub(super) exchange: GroupExchange,
    pub(super) resources: BTreeMap<&'static str, ResourceId>,
    pub(super) joined: Joined,
    /// Sessions to the `app` systems of other nodes, in which the users' actors run.
    pub(crate) sessions: Arc<Sessions>,
    /// The signal handlers that were installed while joining, if this is process 1, as in a
    /// container. They keep any signal that has arrived since.
    pub(super) signals: Option<Signals>,
    pub(super) stop_notice: StopNotice,
    // Dropped last: by then the manager has ended and cannot start another actor.
    pub(super) hosts: ExpireOnDrop,
}

impl Cluster {
    /// Returns a builder for a node of the cluster that `config` describes.
    pub fn builder(config: Config) -> ClusterBuilder {
        ClusterBuilder::new(config)
    }

    /// Returns a ref to the singleton. The ref follows the singleton when another node takes over.
    ///
    /// While the holder is not known, a call waits within its deadline. A message that may have
    /// been delivered is never sent again.
    ///
    /// For a singleton with `scope = "region"`, the ref leads to the instance of this node's own
    /// region only. If that region is not in `home`, no instance ever runs there.
    /// [`singleton_at`](Self::singleton_at) reaches the other regions.
    ///
    /// # Panics
    ///
    /// When no singleton with this name and type was registered in the builder.
    pub fn singleton<A: Actor>(&self, name: Name<A>) -> ActorRef<A> {
        self.names
            .singleton(name)
            .unwrap_or_else(|why| panic!("{why}"))
    }

    /// Returns a ref to the instance that a singleton with `scope = "region"` has in one region.
    /// The ref follows that instance from node to node.
    ///
    /// Each call fails if the singleton is global, or if this node's configuration file does not
    /// list the region as one of the singleton's homes.
    ///
    /// # Panics
    ///
    /// When no singleton with this name and type was registered in the builder.
    pub fn singleton_at<A: Actor>(&self, name: Name<A>, region: &str) -> ActorRef<A> {
        let found = self.names.singleton_at(name, region);
        found.unwrap_or_else(|why| panic!("{why}"))
    }

    /// Returns the actors that are registered under this name, one for each key.
    ///
    /// # Panics
    ///
    /// When no keyed actors with this name and type were registered in the builder.
    pub fn keyed<A: Actor>(&self, name: Name<A>) -> KeyedActors<A> {
        self.names.keyed(name).unwrap_or_else(|why| panic!("{why}"))
    }

    /// Returns the cluster supervisor that is registered under this name.
    ///
    /// # Panics
    ///
    /// When no supervisor with this name and type was registered in the builder.
    pub fn supervisor<A: Actor, T: Storable>(
        &self,
        name: Name<ClusterSupervisor<A, T>>,
    ) -> ClusterSupervisor<A, T> {
        self.names
            .supervisor(name)
            .unwrap_or_else(|why| panic!("{why}"))
    }

    /// Returns the actors on all nodes whose specs have this [group](crate::InGroup::group). A
    /// group needs no registration.
    pub fn group<A: Addressable>(&self, name: GroupName<A>) -> Group<A> {
        Group::new(name, Ok(Arc::clone(&self.names.groups)), self.system())
    }

    /// Returns the system in which the user's actors run. Other nodes can look up its named actors.
    pub fn system(&self) -> &System {
        &self.node.app
    }

    /// Returns the identity of this node, which is new at each start of the process.
    pub fn node(&self) -> &NodeId {
        self.node.app.node()
    }

    /// Returns the address on which this node listens to other nodes, with the port that was
    /// actually bound.
    pub fn local_addr(&self) -> SocketAddr {
        self.node.listener.local_addr()
    }

    /// Returns the address on which this node answers over HTTP; `None` without `[admin]`.
    pub fn admin_addr(&self) -> Option<SocketAddr> {
        self.admin.address
    }

    /// Whether this node is a member of its region, and its region belongs to the cluster. This is
    /// the answer to a readiness probe.
    ///
    /// It is true when [`join`](super::ClusterBuilder::join) returns, and false while the node
    /// cannot renew its membership in its region. It is also false while a problem with
    /// certificates keeps the node from reaching a majority of the regions, and from the moment
    /// when the node begins to stop.
    pub fn is_ready(&self) -> bool {
        self.joined.readiness.is_ready()
    }

    /// Returns a handle that answers [`is_ready`](Self::is_ready), for a route of your own server.
    pub fn readiness(&self) -> Readiness {
        self.joined.readiness.clone()
    }

    /// Returns the live nodes of the cluster, this one included; none when this node has stopped.
    /// A node hears of the others within moments after it has joined.
    pub async fn members(&self) -> Vec<MemberStatus> {
        let status = self.status().await;
        status.map_or_else(Vec::new, |status| status.members)
    }

    /// Returns the changes of the cluster, as this node sees them from now on. The first events
    /// tell the present state: each live node is up.
    ///
    /// ```no_run
    /// use quorate::prelude::*;
    /// use quorate_regions::operating::{ClusterEvent, ClusterEvents};
    ///
    /// /// Gets the events as messages.
    /// #[actor]
    /// pub struct Pager;
    ///
    /// #[actor]
    /// impl Pager {
    ///     #[init]
    ///     fn open(mut events: ClusterEvents, cx: &mut Context<Self>) -> Self {
    ///         let me = cx.me();
    ///         let _ = cx.spawn(async move {
    ///             while let Some(event) = events.next().await {
    ///                 let _ = me.changed(event).cast_when_room().await;
    ///             }
    ///         });
    ///         Self
    ///     }
    ///
    ///     /// Reports a lost region.
    ///     pub fn changed(&mut self, event: ClusterEvent) {
    ///         if let ClusterEvent::RegionLost(region) = event {
    ///             println!("no node of {region} is live");
    ///         }
    ///     }
    /// }
    /// ```
    pub fn events(&self) -> ClusterEvents {
        ClusterEvents::new(self.joined.view.clone())
    }

    /// Finds a named actor on any node of the cluster, this one included. The node is given by its
    /// region and its name:
    ///
    /// ```no_run
    /// # use quorate::prelude::*;
    /// # use quorate_regions::{Cluster, FindError};
    /// # async fn find<A: Actor>(cluster: Cluster, carts: Name<A>) -> Result<(), FindError> {
    /// let carts = cluster.lookup(("us-east", "shop-0"), carts).await?;
    /// # Ok(())
    /// # }
    /// ```
    ///
    /// The ref leads to this actor on this node. After the session to the node is lost, requests
    /// fail with `NodeDown`: look the actor up again.
    ///
    /// # Errors
    ///
    /// [`FindError`].
    ///
    /// # Cancel safety
    ///
    /// May be dropped at any time.
    pub async fn lookup<A: Actor>(
        &self,
        (region, node): (&str, &str),
        name: Name<A>,
    ) -> Result<ActorRef<A>, FindError> {
        let own = &self.node.own_node.name;
        if own.region.as_str() == region && own.node.as_str() == node {
            let found = self.system().whereis(name);
            let name = name.as_str().to_owned();
            return found.ok_or(FindError::Lookup(LookupError::NotFound { name }));
        }
        lookup(&self.sessions, self.members().await, (region, node), name).await
    }

    /// Returns this node's view of the cluster; `None` when the node has stopped.
    pub async fn status(&self) -> Option<Status> {
        Event::ask(&self.joined.manager, Event::Status).await
    }

    /// Hands a singleton to another node: its actor is shut down here or at its present holder, and
    /// the other node starts it. Meanwhile calls wait, within their deadlines. Nothing is stopped
    /// before that node has said that it can run the singleton.
    ///
    /// A handler that is running gets the actor's `shutdown` time to finish. After that the actor
    /// is killed, and the handler's call ends in [`CallError::Exited`](quorate::CallError::Exited).
    ///
    /// # Errors
    ///
    /// [`HandOffError`] says why the hand-off failed and what has changed.
    ///
    /// # Cancel safety
    ///
    /// If this future is dropped, the hand-off goes on.
    pub async fn hand_off(
        &self,
        name: &str,
        target: HandOffTarget,
    ) -> Result<HandedOff, HandOffError> {
        let resource = self.resources.get(name).cloned();
        let resource = resource.ok_or_else(|| HandOffError::Unknown(name.to_owned()))?;
        let (event, answer) = Event::with_reply(|done| Event::hand_off(resource, target, done));
        self.joined
            .manager
            .send(event)
            .await
            .map_err(|_| HandOffError::NotHeld)?;
        answer.await.unwrap_or(Err(HandOffError::Unconfirmed))
    }

    /// Hands all singletons, keyed actors and supervised children of this node to other nodes, and
    /// takes no new ones. Returns when each of them either runs on its new node, or has failed to
    /// start there, in which case yet another node takes over. A singleton that no other node can
    /// run is stopped.
    ///
    /// The node stays a member, and its other actors go on. Only a new start of its process makes
    /// it take singletons again.
    ///
    /// # Cancel safety
    ///
    /// If this future is dropped, the node drains nevertheless.
    pub async fn drain(&self) {
        self.hand_over(false).await;
    }

    async fn hand_over(&self, leaves: bool) {
        // Without an answer, the manager has stopped, and the leases have ended.
        Event::ask(&self.joined.manager, |done| Event::drain(leaves, done)).await;
    }

    /// Leaves the cluster: hands its singletons to other nodes and releases all leases. Then it
    /// stops the replica and shuts the systems down. Its ports are free when this returns.
    ///
    /// Like `drain` and `hand_off`, this method waits for running handlers. A handler that awaited
    /// one of these methods would wait for itself, so it must run the method in a separate tokio
    /// task, and not await that task.
    ///
    /// # Errors
    ///
    /// [`quorate::Error`] when the shutdown of the user's system fails. The other steps are done by
    /// then.
    pub async fn leave(mut self) -> Result<(), quorate::Error> {
        self.begin_to_stop();
        self.exchange.stop();
        self.send_held_casts(HELD_CASTS_WAIT).await;
        self.hand_over(true).await;
        self.send_held_casts(LAST_CASTS_WAIT).await;
        self.node.journal.hand_in().await;
        remove_will();
        drop(self.hosts);
        let stopped = self.node.stop().await;
        self.admin.tasks.shutdown().await;
        stopped
    }

    /// Waits for the casts that this node has accepted, and whose actors it still looks for.
    async fn send_held_casts(&self, limit: Duration) {
        let sent = tokio::time::timeout(limit, held_casts_sent(&self.node.app)).await;
        if sent.is_err() {
            tracing::warn!(
                target: "quorate::dead_letter",
                "this node leaves, and may lose casts whose actors it has not found yet"
            );
        }
    }

    /// Marks the node as not ready, and then completes each [`Stopping`](crate::serving::Stopping).
    pub(super) fn begin_to_stop(&self) {
        self.joined.readiness.stop();
        self.stop_notice.send();
    }
}

impl fmt::Debug for Cluster {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Cluster")
            .field("node", self.node())
            .finish_non_exhaustive()
    }
}
