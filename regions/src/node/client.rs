//! [`Client`]: a program outside of the cluster that calls its actors.

use std::any::Any;
use std::collections::BTreeMap;
use std::fmt;
use std::sync::Arc;
use std::time::Duration;

use futures_util::StreamExt as _;
use futures_util::stream::FuturesUnordered;
use quorate::host::{Mutex, erased};
use quorate::message::Storable;
use quorate::remote::Peer;
use quorate::{Actor, ActorRef, Name, System};
use tokio::task::AbortHandle;

use crate::config::Config;
use crate::controller::FOUNDER;
use crate::hosting::{HostedSingleton, SingletonHost};
use crate::id::{Epoch, HostPort, ResourceId};
use crate::report::{MemberStatus, printable};
use crate::sharding::{ClusterSupervisor, KeyedActors, PlacedName, Places};
use crate::singleton::{DIRECTORY, Directory, ListedMember};

use super::error::{ClientError, FindError, JoinError};
use super::explorer::{Explorer, NODE_TIMEOUT};
use super::in_cluster::instance_in;
use super::locator::Locator;
use super::lookup::{finder, lookup};

/// The longest time for [`Client::connect`].
const CONNECT_TIMEOUT: Duration = Duration::from_secs(10);
/// How long to wait for a node's answer before also trying the next node.
const ATTEMPT_DELAY: Duration = Duration::from_millis(500);
/// The attempts to reach the nodes begin one after another, and the last begins within this time.
/// It is well below `CONNECT_TIMEOUT`, so that the last node still has time to answer.
const ATTEMPTS_SPREAD: Duration = Duration::from_secs(4);
/// The time between two requests for the location of a singleton.
const LOCATE_INTERVAL: Duration = Duration::from_millis(500);
/// The time between two attempts while no node answers, or while a singleton's holder is not known.
const RETRY_INTERVAL: Duration = Duration::from_millis(100);

/// A program outside of the cluster that calls its singletons, keyed actors and named actors.
///
/// A client is not a member of the cluster: it does not vote, runs no singletons, and needs no open
/// port. Dropping it ends its sessions.
///
/// ```no_run
/// # use quorate::prelude::*;
/// # async fn call<A: Actor>(billing: Name<A>) -> Result<(), quorate_regions::MainError> {
/// use quorate_regions::{Client, Config};
///
/// let client = Client::connect(Config::load("regions.toml")?).await?;
/// let billing = client.singleton(billing); // follows the singleton, as on a node
/// # Ok(())
/// # }
/// ```
pub struct Client {
    connection: Arc<Connection>,
    singletons: Mutex<BTreeMap<&'static str, Followed>>,
    /// The `KeyedActors<A>`, `ClusterSupervisor<A, T>` or `SingletonRefs<A>` of each name in use.
    handles: Mutex<BTreeMap<&'static str, Box<dyn Any + Send + Sync>>>,
}

/// A singleton whose ref this client has given out.
struct Followed {
    host: Arc<HostedSingleton>,
    task: AbortHandle,
}

impl Drop for Followed {
    fn drop(&mut self) {
        self.task.abort();
    }
}

impl Client {
    /// Connects to a cluster. `config` is the same configuration that the cluster's nodes use. From
    /// the section `[node]`, only the region matters: the nodes of that region are asked first.
    ///
    /// # Errors
    ///
    /// [`ClientError`]. No node answered within 10 s, the certificates cannot be used, or the
    /// nodes refuse them.
    ///
    /// # Panics
    ///
    /// Outside of a tokio runtime with time and I/O enabled.
    pub async fn connect(config: Config) -> Result<Self, ClientError> {
        let nodes = Explorer::new(&config).await;
        let connection = Arc::new(Connection {
            config,
            nodes: nodes.map_err(ClientError::Certificates)?,
            directory: Mutex::new(None),
        });
        let asked = Arc::downgrade(&connection);
        let finder = finder(&connection.nodes.sessions, move || {
            let asked = asked.upgrade();
            async move {
                match asked {
                    Some(connection) => connection.members().await,
                    None => Vec::new(),
                }
            }
        });
        connection.nodes.system.find_nodes_by(finder);
        let mut failures = String::new();
        let connecting = async {
            loop {
                match connection.directory().await {
                    Err(ClientError::NoNode(reasons)) => failures = reasons,
                    found => return found,
                }
                tokio::time::sleep(RETRY_INTERVAL).await;
            }
        };
        let found = tokio::time::timeout(CONNECT_TIMEOUT, connecting).await;
        found.unwrap_or(Err(ClientError::NoNode(failures)))?;
        Ok(Self {
            connection,
            singletons: Mutex::default(),
            handles: Mutex::default(),
        })
    }

    /// Returns a ref to the singleton. The ref follows the singleton when another node takes over;
    /// see [`Cluster::singleton`](super::Cluster::singleton). Calls wait, within their deadlines,
    /// until the holder is known. After this call, refs to the singleton that arrive in replies
    /// also follow it.
    ///
    /// # Panics
    ///
    /// When `name` is not valid for a singleton, or was used with another type before.
    pub fn singleton<A: Actor>(&self, name: Name<A>) -> ActorRef<A> {
        let mut singletons = self.singletons.lock();
        let followed = singletons.entry(name.as_str()).or_insert_with(|| {
            let placed = PlacedName::unplaced(&self.connection.config, name.as_str());
            let resource = placed
                .singleton()
                .map_err(JoinError::from)
                .unwrap_or_else(|why| panic!("{why}"));
            let host = HostedSingleton::new(name, None, self.connection.nodes.system.clone());
            let host = Arc::new(host);
            placed
                .refs
                .follow_singleton::<A>(&self.connection.nodes.system, &host);
            let follow = follow(Arc::clone(&self.connection), host.clone(), resource);
            Followed {
                host,
                task: tokio::spawn(erased(follow)).abort_handle(),
            }
        });
        followed.host.actor()
    }

    /// Returns a ref to a regional singleton of any region; see
    /// [`Cluster::singleton_at`](super::Cluster::singleton_at).
    ///
    /// # Panics
    ///
    /// In the same cases as [`keyed`](Self::keyed).
    pub fn singleton_at<A: Actor>(&self, name: Name<A>, region: &str) -> ActorRef<A> {
        let make = |locator: &Locator, placed: &PlacedName, system: &System| {
            if placed.is_foreign(&self.connection.config) {
                locator.singleton(placed, system)
            } else {
                Ok(Arc::new(self.singleton(name)))
            }
        };
        instance_in(&self.handle(name.as_str(), make, Arc::new), region)
    }

    /// Returns the keyed actors of a name, with the places that the client's configuration file
    /// lists for them; see [`Cluster::keyed`](super::Cluster::keyed). After this call, refs to
    /// these actors that arrive in replies also follow them from node to node.
    ///
    /// The client asks for the holders at the first call and after a failure. If no node has
    /// registered the name, calls wait until their deadlines.
    ///
    /// # Panics
    ///
    /// When `name` is not valid, or was used with another type before. The first use of a name also
    /// panics outside of a tokio runtime.
    pub fn keyed<A: Actor>(&self, name: Name<A>) -> KeyedActors<A> {
        let typed = |places| KeyedActors::new(places).started_by_casts();
        self.handle(name.as_str(), Locator::keyed, typed)
    }

    /// Returns a cluster supervisor; see [`Cluster::supervisor`](super::Cluster::supervisor).
    ///
    /// # Panics
    ///
    /// In the same cases as [`keyed`](Self::keyed).
    pub fn supervisor<A: Actor, T: Storable>(
        &self,
        name: Name<ClusterSupervisor<A, T>>,
    ) -> ClusterSupervisor<A, T> {
        let typed = |places| ClusterSupervisor::new(KeyedActors::new(places));
        self.handle(name.as_str(), Locator::keyed, typed)
    }

    /// Returns the handle of a name. Its first use calls `make` for each place, and then `typed`.
    fn handle<P: Clone, T: Any + Clone + Send + Sync>(
        &self,
        name: &'static str,
        make: impl Fn(&Locator, &PlacedName, &System) -> Result<P, JoinError>,
        typed: impl FnOnce(Places<P>) -> T,
    ) -> T {
        let mut handles = self.handles.lock();
        let handle = handles.entry(name).or_insert_with(|| {
            let Connection { config, nodes, .. } = &*self.connection;
            let locator = Locator::new(&nodes.sessions, nodes.regions.watch());
            let places = Places::new(config, name, |it| make(&locator, &it, &nodes.system));
            Box::new(typed(places.unwrap_or_else(|why| panic!("{why}"))))
        });
        let handle = handle.downcast_ref::<T>().cloned();
        handle.unwrap_or_else(|| panic!("the name {name:?} has another type"))
    }

    /// Returns the live nodes of the cluster; none while no node answers.
    pub async fn members(&self) -> Vec<MemberStatus> {
        self.connection.members().await
    }

    /// Finds a named actor on any node of the cluster; see
    /// [`Cluster::lookup`](super::Cluster::lookup).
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
        node: (&str, &str),
        name: Name<A>,
    ) -> Result<ActorRef<A>, FindError> {
        lookup(
            &self.connection.nodes.sessions,
            self.members().await,
            node,
            name,
        )
        .await
    }

    /// Returns the reason why no node can be asked now, or `None` if a node answers.
    #[cfg(feature = "cli")]
    pub(crate) async fn obstacle(&self) -> Option<ClientError> {
        self.connection.directory().await.err()
    }

    #[cfg(feature = "cli")]
    pub(crate) fn explorer(&self) -> &Explorer {
        &self.connection.nodes
    }
}

impl fmt::Debug for Client {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Client")
            .field("cluster", &self.connection.config.cluster.name)
            .finish_non_exhaustive()
    }
}

/// The parts of a client that its tasks share.
struct Connection {
    config: Config,
    nodes: Explorer,
    /// The node that answered last, and its `Directory`: the actor that tells who the members and
    /// the holders are.
    directory: Mutex<Option<(Arc<Peer>, ActorRef<Directory>)>>,
}

impl Connection {
    async fn members(&self) -> Vec<MemberStatus> {
        let Ok(directory) = self.directory().await else {
            return Vec::new();
        };
        let members = directory.members().timeout(NODE_TIMEOUT).await;
        let members = members.unwrap_or_default();
        if members.is_empty() {
            // Choose a node again next time, because this node's region may have been removed from
            // the cluster since the node was chosen.
            *self.directory.lock() = None;
        }
        let members = members.into_iter();
        members.filter_map(ListedMember::into_status).collect()
    }

    /// Returns the directory of any node.
    async fn directory(&self) -> Result<ActorRef<Directory>, ClientError> {
        let last = self.directory.lock().clone();
        if let Some((_, directory)) = last.filter(|(session, _)| session.is_up()) {
            return Ok(directory);
        }
        let own_region = &self.config.node.region;
        let mut regions = self.nodes.contacts();
        regions.sort_by_key(|(region, _)| region != own_region);
        let (mut failures, mut nodes) = (Vec::new(), Vec::new());
        for (region, contacts) in regions {
            let contacts = contacts.borrow().clone();
            failures.extend(
                contacts
                    .last_error
                    .as_ref()
                    .map(|error| format!("{region}: {error}")),
            );
            nodes.extend(contacts.targets());
        }
        let delay = ATTEMPT_DELAY.min(ATTEMPTS_SPREAD / nodes.len().max(1) as u32);
        let ask = |node| async move { (self.directory_of(&node).await, node) };
        let (mut nodes, mut attempts) = (nodes.into_iter(), FuturesUnordered::new());
        let (mut outsider, mut refusal) = (None, None);
        loop {
            attempts.extend(nodes.next().map(ask));
            tokio::select! {
                biased;
                answer = attempts.next() => match answer {
                    Some((Ok((directory, true)), _)) => return Ok(directory),
                    Some((Ok((directory, false)), _)) => drop(outsider.get_or_insert(directory)),
                    Some((Err(ClientError::NoNode(why)), node)) => {
                        let why = why.trim_start_matches(&format!("{node}: "));
                        failures.push(format!("{node}: {why}"));
                    }
                    Some((Err(error), _)) => refusal = Some(error),
                    None => {
                        let silence = || ClientError::NoNode(failures.join("; "));
                        return outsider.ok_or_else(|| refusal.unwrap_or_else(silence));
                    }
                },
                () = tokio::time::sleep(delay), if nodes.len() > 0 => {}
            }
        }
    }

    /// Returns a node's directory, and whether the node's region votes. The directory is cached
    /// only if the region votes, because a region that is not added yet, or was removed, does not
    /// know the members.
    async fn directory_of(
        &self,
        node: &HostPort,
    ) -> Result<(ActorRef<Directory>, bool), ClientError> {
        let session = self.nodes.sessions.get(node, NODE_TIMEOUT).await;
        let session = session.map_err(|error| match error.to_string() {
            why if self.nodes.is_refusal(&error) => ClientError::Refused(why),
            why => ClientError::NoNode(why),
        })?;
        let silent = |why: &str| ClientError::NoNode(why.to_owned());
        let directory = tokio::time::timeout(NODE_TIMEOUT, session.lookup(DIRECTORY)).await;
        let directory = directory.map_err(|_| silent("it does not answer"))?;
        let Ok(directory) = directory else {
            return Err(silent(&why_not_joined(&session).await));
        };
        let votes = directory.votes().timeout(NODE_TIMEOUT).await;
        let votes = votes.map_err(|_| silent("it does not answer"))?;
        let found = votes.then(|| (session, directory.clone()));
        *self.directory.lock() = found;
        Ok((directory, votes))
    }

    /// Returns the epoch and the address of the singleton's holder, if the asked node knows them.
    async fn locate(&self, resource: &ResourceId) -> Option<(Epoch, HostPort)> {
        let directory = self.directory().await.ok()?;
        let located = directory
            .locate(resource.to_string())
            .timeout(NODE_TIMEOUT)
            .await;
        let (epoch, address) = located.ok()??;
        Some((Epoch(epoch), HostPort::parse(&address)?))
    }
}

/// Says that a node has not joined, with the reason if it lacks a replica of its region.
async fn why_not_joined(session: &Peer) -> String {
    let asking = async { session.lookup(FOUNDER).await.ok()?.obstacle().await.ok()? };
    match tokio::time::timeout(NODE_TIMEOUT, asking).await {
        Ok(Some(why)) => format!("it has not joined yet: {}", printable(&why)),
        _ => "it has not joined yet".to_owned(),
    }
}

/// Keeps the ref of a singleton pointed at its current holder, until the task is aborted.
async fn follow(connection: Arc<Connection>, host: Arc<dyn SingletonHost>, resource: ResourceId) {
    let mut reached: Option<(Epoch, Arc<Peer>)> = None;
    loop {
        if let Some((epoch, address)) = connection.locate(&resource).await
            && reached.as_ref().is_none_or(|(known, _)| epoch > *known)
            && let Ok(session) = connection.nodes.sessions.get(&address, NODE_TIMEOUT).await
            && Arc::clone(&host)
                .redirect(epoch, Arc::clone(&session), None)
                .await
        {
            reached = Some((epoch, session));
        }
        match &reached {
            None => tokio::time::sleep(RETRY_INTERVAL).await,
            Some((_, session)) => {
                let closed = tokio::time::timeout(LOCATE_INTERVAL, session.closed()).await;
                if closed.is_ok() {
                    host.clear_location();
                    reached = None;
                }
            }
        }
    }
}
