//! [`Client`]: a program outside of the cluster that calls its actors.

use std::any::Any;
use std::collections::BTreeMap;
use std::fmt;
use std::sync::{Arc, Mutex, PoisonError};
use std::time::Duration;

use quorate::remote::Peer;
use quorate::{Actor, ActorRef, Name};
use tokio::task::AbortHandle;

use crate::config::{Config, HostPort, SingletonScope};
use crate::hosting::{HostedSingleton, SingletonHost};
use crate::id::{Epoch, ResourceId, ResourceName};
use crate::report::MemberStatus;
use crate::singleton::{DIRECTORY, Directory, ListedMember};

use super::error::{ClientError, FindError};
use super::explorer::{Explorer, NODE_TIMEOUT};
use super::lookup::{finder, lookup};
use super::ref_names::RefNames;

/// The longest time for [`Client::connect`].
const CONNECT_TIMEOUT: Duration = Duration::from_secs(10);
/// Time between two questions where a singleton is.
const LOCATE_INTERVAL: Duration = Duration::from_millis(500);
/// The same while its holder is not known.
const RETRY_INTERVAL: Duration = Duration::from_millis(100);

/// A program outside of the cluster that calls its singletons and its named actors.
///
/// It is no member: it votes nowhere, runs nothing, and needs no open port. Dropping it ends its
/// sessions.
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
}

/// A singleton whose ref this client has given out.
struct Followed {
    /// An `Arc<HostedSingleton<A>>`.
    typed: Box<dyn Any + Send + Sync>,
    task: AbortHandle,
}

impl Drop for Followed {
    fn drop(&mut self) {
        self.task.abort();
    }
}

impl Client {
    /// Connects to a cluster. `config` is that of its nodes. Of the section `[node]` only the
    /// region counts: its nodes are asked first.
    ///
    /// # Errors
    ///
    /// [`ClientError`]. No node answered within 10 s, or the certificates cannot be used.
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
            while let Err(reasons) = connection.directory().await {
                failures = reasons;
                tokio::time::sleep(RETRY_INTERVAL).await;
            }
        };
        if tokio::time::timeout(CONNECT_TIMEOUT, connecting)
            .await
            .is_err()
        {
            return Err(ClientError::NoNode(failures));
        }
        Ok(Self {
            connection,
            singletons: Mutex::default(),
        })
    }

    /// Returns a ref to the singleton, which follows it when another node takes over; see
    /// [`Cluster::singleton`](super::Cluster::singleton). Calls wait, within their deadlines, until
    /// its holder is known. From now on, refs to it that come in replies follow it, too.
    ///
    /// # Panics
    ///
    /// When `name` is not valid for a singleton, or was used with another type before.
    pub fn singleton<A: Actor>(&self, name: Name<A>) -> ActorRef<A> {
        let mut singletons = self
            .singletons
            .lock()
            .unwrap_or_else(PoisonError::into_inner);
        let followed = singletons.entry(name.as_str()).or_insert_with(|| {
            let resource = self.connection.resource(name.as_str());
            let host = HostedSingleton::new(name, None, self.connection.nodes.system.clone());
            let host = Arc::new(host);
            RefNames::new(&self.connection.config, name.as_str())
                .follow_singleton(&self.connection.nodes.system, &host);
            let follow = follow(Arc::clone(&self.connection), host.clone(), resource);
            Followed {
                typed: Box::new(host),
                task: tokio::spawn(follow).abort_handle(),
            }
        });
        let host = followed.typed.downcast_ref::<Arc<HostedSingleton<A>>>();
        host.unwrap_or_else(|| panic!("the singleton {:?} has another type", name.as_str()))
            .actor()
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
    /// The node that answered last, and its directory.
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
            // Its region may have been removed since it was chosen.
            let last = self.directory.lock();
            *last.unwrap_or_else(PoisonError::into_inner) = None;
        }
        let members = members.into_iter();
        members.filter_map(ListedMember::into_status).collect()
    }

    /// Returns the directory of any node. The error says why no node answers.
    async fn directory(&self) -> Result<ActorRef<Directory>, String> {
        let last = self
            .directory
            .lock()
            .unwrap_or_else(PoisonError::into_inner)
            .clone();
        if let Some((_, directory)) = last.filter(|(session, _)| session.is_up()) {
            return Ok(directory);
        }
        let own_region = &self.config.node.region;
        let mut regions = self.nodes.contacts();
        regions.sort_by_key(|(region, _)| region != own_region);
        let (mut failures, mut outsider) = (Vec::new(), None);
        for (region, contacts) in regions {
            let contacts = contacts.borrow().clone();
            failures.extend(
                contacts
                    .last_error
                    .as_ref()
                    .map(|error| format!("{region}: {error}")),
            );
            for node in contacts.targets() {
                match self.directory_of(&node).await {
                    Ok((directory, true)) => return Ok(directory),
                    Ok((directory, false)) => drop(outsider.get_or_insert(directory)),
                    Err(reason) => failures.push(format!("{node}: {reason}")),
                }
            }
        }
        outsider.ok_or_else(|| failures.join("; "))
    }

    /// Returns a node's directory, and whether its region votes. Only such a one is kept: a region
    /// that is not added yet, or was removed, does not know the members.
    async fn directory_of(&self, node: &HostPort) -> Result<(ActorRef<Directory>, bool), String> {
        let session = self.nodes.sessions.get(node, NODE_TIMEOUT).await;
        let session = session.map_err(|error| error.to_string())?;
        let directory = session.lookup(DIRECTORY).await;
        let directory = directory.map_err(|_| "it has not joined yet".to_owned())?;
        // A node of an earlier release does not know the question.
        let votes = directory.votes().timeout(NODE_TIMEOUT).await != Ok(false);
        let found = votes.then(|| (session, directory.clone()));
        *self
            .directory
            .lock()
            .unwrap_or_else(PoisonError::into_inner) = found;
        Ok((directory, votes))
    }

    fn resource(&self, name: &'static str) -> ResourceId {
        let valid = ResourceName::new(name);
        let valid =
            valid.unwrap_or_else(|error| panic!("no singleton can be called {name:?}: {error}"));
        match self.config.singleton(name).scope {
            SingletonScope::Global => ResourceId::global(valid),
            SingletonScope::Regional => {
                ResourceId::regional(self.config.node.region.clone(), valid)
            }
        }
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

/// Leads the ref of a singleton to its holder, again and again.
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
