//! One node of a cluster in a test: starts it, ends it, and cuts it off.

mod machine;

use std::fmt;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::Duration;

use quorate::host::{Addressable, Mutex};
use quorate::message::Storable;
use quorate::{Actor, ActorRef, Name};
use tokio::sync::watch;

pub use self::machine::DiskCopy;
use self::machine::NodeMachine;
use super::WAIT_MAX;
use super::database::SimulatedDatabases;
use super::error::TestClusterError;
use super::network::Network;
use super::runtime::AppRuntime;
use crate::config::{Config, Overrun};
use crate::groups::{Group, GroupName};
use crate::node::{Cluster, ClusterBuilder, JoinOptions};
use crate::sharding::{ClusterSupervisor, KeyedActors};

/// Nodes on one machine answer soon, so they ask each other often while the cluster forms.
const POLL_INTERVAL: Duration = Duration::from_millis(150);

/// Registers the actors of a node.
pub(super) type Program = Arc<dyn Fn(ClusterBuilder) -> ClusterBuilder + Send + Sync>;

/// A node of a [`TestCluster`](super::TestCluster), which may be running or stopped.
pub struct TestNode {
    name: String,
    file: PathBuf,
    network: Arc<Network>,
    skipped: watch::Sender<Duration>,
    databases: SimulatedDatabases,
    state: Mutex<NodeState>,
    /// `None` outside of a simulation.
    machine: Option<NodeMachine>,
}

struct NodeState {
    program: Program,
    running: Option<(Arc<Cluster>, AppRuntime)>,
}

impl TestNode {
    pub(super) fn new(
        name: String,
        file: PathBuf,
        network: Arc<Network>,
        program: Program,
        skipped: watch::Sender<Duration>,
        databases: SimulatedDatabases,
    ) -> std::io::Result<Self> {
        let running = None;
        Ok(Self {
            machine: NodeMachine::new(&name, file.with_extension(""), &network)?,
            name,
            file,
            network,
            skipped,
            databases,
            state: Mutex::new(NodeState { program, running }),
        })
    }

    /// Returns the region and the name of the node, such as `east/n0`.
    pub fn name(&self) -> &str {
        &self.name
    }

    /// Returns the node's configuration file, which each start reads. It also serves a
    /// [`Client`](crate::Client) and the command `quorate`.
    pub fn config_file(&self) -> &Path {
        &self.file
    }

    /// Returns whether the node has joined, and has not been ended since.
    pub fn is_running(&self) -> bool {
        self.state.lock().running.is_some()
    }

    /// Returns the handle that `join` has returned. Drop it before the node is ended.
    ///
    /// # Panics
    ///
    /// When the node does not run.
    #[track_caller]
    pub fn cluster(&self) -> Arc<Cluster> {
        let Some(cluster) = self.running() else {
            panic!("the node {} does not run; restart it", self.name);
        };
        cluster
    }

    /// Calls [`Cluster::singleton`] on this node. The ref works until the node ends.
    #[track_caller]
    pub fn singleton<A: Actor>(&self, name: Name<A>) -> ActorRef<A> {
        self.cluster().singleton(name)
    }

    /// Calls [`Cluster::keyed`] on this node.
    #[track_caller]
    pub fn keyed<A: Actor>(&self, name: Name<A>) -> KeyedActors<A> {
        self.cluster().keyed(name)
    }

    /// Calls [`Cluster::workflows`] on this node.
    #[cfg(feature = "workflows")]
    #[track_caller]
    pub fn workflows<I: Storable, O: Storable, E: Storable>(
        &self,
        kind: crate::workflow::Workflow<I, O, E>,
    ) -> crate::workflow::Workflows<I, O, E> {
        self.cluster().workflows(kind)
    }

    /// Calls [`Cluster::supervisor`] on this node.
    #[track_caller]
    pub fn supervisor<A: Actor, T: Storable>(
        &self,
        name: Name<ClusterSupervisor<A, T>>,
    ) -> ClusterSupervisor<A, T> {
        self.cluster().supervisor(name)
    }

    /// Calls [`Cluster::group`] on this node.
    #[track_caller]
    pub fn group<A: Addressable>(&self, name: GroupName<A>) -> Group<A> {
        self.cluster().group(name)
    }

    /// Ends the node as a crash does. Its connections close, its actors are dropped, its leases
    /// expire, and its disk stays. Does nothing if the node does not run.
    ///
    /// # Panics
    ///
    /// Outside of a simulation, when the test still has a handle from [`cluster`](Self::cluster).
    pub async fn kill(&self) {
        if self.is_running() {
            self.note("is killed");
        }
        self.end().await;
    }

    async fn end(&self) {
        self.unplug();
        let running = if let Some(machine) = &self.machine {
            machine.host.kill();
            self.state.lock().running.take()
        } else {
            self.take()
                .map(|(cluster, runtime)| (Arc::new(cluster), runtime))
        };
        if let Some((cluster, runtime)) = running {
            runtime.run(async move { drop(cluster) }).await;
            runtime.end().await;
        }
    }

    /// Ends the node gracefully, by [`Cluster::leave`]. Does nothing if the node does not run.
    ///
    /// # Errors
    ///
    /// Those of [`Cluster::leave`]. The node has ended nevertheless.
    ///
    /// # Panics
    ///
    /// When the test still has a handle from [`cluster`](Self::cluster).
    pub async fn leave(&self) -> Result<(), quorate::Error> {
        let Some((cluster, runtime)) = self.take() else {
            return Ok(());
        };
        self.note("begins to leave");
        let left = runtime.run(cluster.leave()).await;
        self.unplug();
        runtime.end().await;
        self.note("has left");
        left.unwrap_or(Ok(()))
    }

    /// [Kills](Self::kill) the node if it runs, and starts it again with the same disk and address.
    /// Returns when the node has joined. Nodes that need each other in order to join must be
    /// restarted concurrently.
    ///
    /// # Errors
    ///
    /// [`TestClusterError`].
    pub async fn restart(&self) -> Result<(), TestClusterError> {
        self.kill().await;
        let program = Arc::clone(&self.state.lock().program);
        let builder = Cluster::builder(self.config()?);
        let (network, name) = (Arc::clone(&self.network), self.name.clone());
        let listens = move |at| network.change(&name, |host| host.listens_at = Some(at));
        self.note("starts");
        let runtime = match &self.machine {
            Some(machine) => machine.start(),
            None => AppRuntime::start(&self.name)?,
        };
        let (skipped, databases) = (self.skipped.clone(), self.databases.maker());
        let joined = runtime.run(async move {
            let joining = program(builder).join_with(JoinOptions {
                overrun: Some(Overrun::Alarm),
                lock_timeout: WAIT_MAX / 2,
                poll_interval: POLL_INTERVAL,
                listens: Box::new(listens),
                skipped,
                databases,
            });
            tokio::time::timeout(WAIT_MAX, joining).await
        });
        let error = match joined.await {
            Some(Ok(Ok(cluster))) => {
                self.note("has joined");
                self.state.lock().running = Some((Arc::new(cluster), runtime));
                return Ok(());
            }
            Some(Ok(Err(error))) => TestClusterError::Join(error),
            None => TestClusterError::Join(crate::node::JoinError::Stopped),
            Some(Err(_)) => TestClusterError::TimedOut(format!(
                "the node {} has not joined; the log says what it waits for",
                self.name
            )),
        };
        self.unplug();
        runtime.end().await;
        Err(error)
    }

    /// Restarts the node like [`restart`](Self::restart), but with another program from now on, as
    /// in an upgrade.
    ///
    /// # Errors
    ///
    /// [`TestClusterError`].
    pub async fn restart_with(
        &self,
        program: impl Fn(ClusterBuilder) -> ClusterBuilder + Send + Sync + 'static,
    ) -> Result<(), TestClusterError> {
        self.state.lock().program = Arc::new(program);
        self.restart().await
    }

    /// Cuts the node off from all others. The node runs on, and its connections fall silent.
    ///
    /// # Panics
    ///
    /// When the nodes use TLS, which hides the origin of a connection.
    pub fn cut(&self) {
        self.cut_into(&self.name);
    }

    /// Connects the node again with all nodes that are not cut off.
    pub fn heal(&self) {
        self.network.change(&self.name, |it| {
            if it.partition.take().is_some() | !std::mem::take(&mut it.unreached).is_empty() {
                self.note("is connected again");
            }
        });
    }

    pub(super) fn cut_into(&self, partition: &str) {
        self.note(if partition == self.name {
            "is cut off"
        } else {
            "is cut off with its region"
        });
        let partition = Some(partition.to_owned());
        self.plaintext_network()
            .change(&self.name, |it| it.partition = partition);
    }

    /// Returns the network, for a change that needs to know which node is connecting. Panics if the
    /// nodes use TLS, which hides the origin of a connection.
    pub(super) fn plaintext_network(&self) -> &Network {
        let has_tls = self.config().is_ok_and(|config| config.tls.is_some());
        assert!(!has_tls, "nodes with [tls] cannot be cut off or delayed");
        &self.network
    }

    /// Returns the handle of a node that runs and is not cut off.
    pub(super) fn reachable(&self) -> Option<Arc<Cluster>> {
        self.running().filter(|_| !self.network.is_cut(&self.name))
    }

    fn running(&self) -> Option<Arc<Cluster>> {
        Some(Arc::clone(&self.state.lock().running.as_ref()?.0))
    }

    pub(super) fn config(&self) -> Result<Config, TestClusterError> {
        Config::load_with_env(&self.file, std::iter::empty()).map_err(TestClusterError::Config)
    }

    /// Returns whether the test has a handle from [`cluster`](Self::cluster).
    pub(super) fn is_borrowed(&self) -> bool {
        self.state
            .lock()
            .running
            .as_ref()
            .is_some_and(|it| Arc::strong_count(&it.0) > 1)
    }

    /// Adds a line to the time line of a simulation.
    pub(super) fn note(&self, text: impl fmt::Display) {
        if let Some(machine) = &self.machine {
            machine.host.note(text);
        }
    }

    fn unplug(&self) {
        self.network.change(&self.name, |it| it.listens_at = None);
    }

    fn take(&self) -> Option<(Cluster, AppRuntime)> {
        let (cluster, runtime) = self.state.lock().running.take()?;
        let Some(cluster) = Arc::into_inner(cluster) else {
            panic!("drop the handle of {} before the node ends", self.name);
        };
        Some((cluster, runtime))
    }
}

impl fmt::Debug for TestNode {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_tuple("TestNode").field(&self.name).finish()
    }
}
