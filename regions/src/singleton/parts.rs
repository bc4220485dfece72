//! The parts that a node gives to its singleton manager.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use quorate::remote::Tls;
use tokio::sync::{mpsc, watch};

use crate::config::{HostPort, SingletonConfig, SurvivalGoal};
use crate::discovery::Contacts;
use crate::hosting::SingletonHost;
use crate::id::{ProcessId, RegionName, ResourceId};
use crate::lease::{MemberRecord, RegionSet, Timing};
use crate::os::clock::HostClock;
use crate::report::{ClusterView, MemberNote};
use crate::rpc::{RegionClient, RemoteActors, Replica, Sessions};

use super::endpoint::ManagerEndpoint;
use super::event::Event;

/// The parts that a manager is built from.
pub(crate) struct ManagerParts {
    pub(crate) clock: HostClock,
    pub(crate) timing: Timing,
    /// Time limit for one request to a region.
    pub(crate) call_timeout: Duration,
    pub(crate) process: ProcessId,
    pub(crate) region: RegionName,
    pub(crate) address: HostPort,
    pub(crate) record: MemberRecord,
    pub(crate) note: MemberNote,
    /// The loss that the cluster must survive.
    pub(crate) survive: Option<SurvivalGoal>,
    /// The nodes of each region that discovery has found.
    pub(crate) contacts: BTreeMap<RegionName, watch::Receiver<Contacts>>,
    pub(crate) replica: Replica,
    /// The newest set of regions that this node's own region knows at the start.
    pub(crate) config: RegionSet,
    pub(crate) clients: BTreeMap<RegionName, Arc<RegionClient>>,
    /// Clients with connections of their own, for saved states.
    pub(crate) state_clients: BTreeMap<RegionName, Arc<RegionClient>>,
    pub(crate) endpoints: Arc<RemoteActors<ManagerEndpoint>>,
    /// The user's runtime, and the sessions from the user's system to other nodes.
    pub(crate) sessions: Arc<Sessions>,
    pub(crate) user: tokio::runtime::Handle,
    pub(crate) singletons: Vec<(ResourceId, SingletonConfig, Arc<dyn SingletonHost>)>,
    pub(crate) events: mpsc::Receiver<Event>,
    pub(crate) sender: mpsc::Sender<Event>,
    /// Becomes true when this node is a member and its region has the common configuration.
    pub(crate) joined: watch::Sender<bool>,
    pub(crate) view: watch::Sender<ClusterView>,
    pub(crate) tls: Option<Tls>,
    /// Gets the reason why certificates keep this node from its cluster.
    pub(crate) rejection: watch::Sender<Option<String>>,
}
