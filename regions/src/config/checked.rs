//! The checked configuration: plain data that has passed every check.
//!
//! [`Config::load`](super::Config::load) creates it. Tests and embedding programs may build one by
//! hand. That skips the checks between keys, but the types still check names and addresses.

use std::collections::BTreeMap;
use std::net::SocketAddr;
use std::path::PathBuf;
use std::time::Duration;

use super::host_port::HostPort;
use super::words::{Failback, Overrun, SurvivalGoal};
use crate::id::{
    ClusterName, ConfigVersion, Epoch, GroupId, NodeName, RegionName, ResourceName, SingletonScope,
};

/// The checked content of `regions.toml` and the environment.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Config {
    /// `[cluster]`: the identity of the cluster.
    pub cluster: ClusterConfig,
    /// `[node]`: this node.
    pub node: NodeConfig,
    /// `[tls]`: how nodes prove their identity. Required if other machines can reach
    /// [`NodeConfig::listen`]. Without it, connections are neither encrypted nor checked.
    pub tls: Option<TlsConfig>,
    /// `[admin]`: the address at which the node answers operators over HTTP. `None` for no address.
    pub admin: Option<AdminConfig>,
    /// `[timings]`: timings of leases and elections.
    pub timings: Timings,
    /// `[formation]`: how a region's Raft group forms.
    pub formation: FormationConfig,
    /// `[regions.NAME]`: all regions of the cluster. There must be one, or at least three.
    pub regions: BTreeMap<RegionName, RegionConfig>,
    /// `[singletons.NAME]`: settings of singletons. Others have the defaults.
    pub singletons: BTreeMap<ResourceName, SingletonConfig>,
}

impl Config {
    /// Returns the region of this node.
    ///
    /// Returns `None` only for a configuration built by hand whose region is not in its own list.
    pub fn own_region(&self) -> Option<&RegionConfig> {
        self.regions.get(&self.node.region)
    }

    /// Returns the regions that may run singletons, ordered by name: all except witnesses.
    pub fn hosting_regions(&self) -> impl Iterator<Item = &RegionName> {
        self.regions
            .iter()
            .filter(|(_, region)| !region.witness)
            .map(|(name, _)| name)
    }

    /// Returns the settings of a singleton, or the defaults if the file does not have it.
    pub fn singleton(&self, name: &str) -> SingletonConfig {
        self.singletons
            .get(name)
            .cloned()
            .unwrap_or_else(|| SingletonConfig::new(self.hosting_regions().cloned().collect()))
    }
}

/// `[admin]`. Needs the feature `admin` of this crate.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct AdminConfig {
    /// `listen`: required. An address that other machines can reach needs a token. Port 0 takes a
    /// free port.
    pub listen: SocketAddr,
    /// `token_file`: a file with the token that requests must have, but those for `/live` and
    /// `/ready`.
    pub token_file: Option<PathBuf>,
    /// `write`: whether requests may drain nodes and hand singletons over. Needs a token. The
    /// default is false.
    pub write: bool,
}

/// `[cluster]`.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ClusterConfig {
    /// `name`: required. Nodes of clusters with other names are refused.
    pub name: ClusterName,
    /// `form`: whether nodes with empty disks may form a new region, and so a new cluster. The
    /// default is true. Set it to false once the cluster exists. Then nodes that do not find it
    /// wait, and never form a second one beside it.
    pub form: bool,
    /// `epochs_after`: an epoch of a lost cluster that this one replaces. All epochs of this
    /// cluster are higher, so that fences admit it. Used only while the cluster forms.
    pub epochs_after: Option<Epoch>,
    /// `survive`: the loss that the cluster must survive, `"node"` or `"region"`. A file that does
    /// not allow it is refused, and the [status](crate::Status::problems) says when the running
    /// cluster would not survive it. By default nothing is checked.
    pub survive: Option<SurvivalGoal>,
}

impl ClusterConfig {
    /// Returns the version of the cluster's first configuration.
    pub fn first_version(&self) -> ConfigVersion {
        let after = self.epochs_after.map(|epoch| epoch.ballot().version());
        after.map_or(ConfigVersion::FIRST, |lost| ConfigVersion(lost.0 + 1))
    }
}

/// `[node]`.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct NodeConfig {
    /// `name`: unique in the region. The default is this machine's host name up to its first dot, a
    /// hyphen, and the port of `listen`, as in `web3-7400`. A node that keeps its `data_dir` must
    /// keep its name.
    pub name: NodeName,
    /// `region`: required, one of `[regions]`.
    pub region: RegionName,
    /// `listen`: required. Address and port on which this node accepts connections. Without `[tls]`
    /// it must be a loopback address. Port 0 takes a free port, and needs a `name`. It suits nodes
    /// that do not vote, since discovery must find the voters.
    pub listen: SocketAddr,
    /// `advertise`: address that other nodes connect to. The default is `listen`. If `listen` is an
    /// unspecified address such as `0.0.0.0`, it is the machine's host name and the port of
    /// `listen`.
    pub advertise: HostPort,
    /// `data_dir`: required. Directory for the node's copy of the region's state. A relative path
    /// starts at the working directory.
    pub data_dir: PathBuf,
}

/// `[tls]`: where the certificates of a node come from. The files are read again when they change.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum TlsConfig {
    /// Each node issues its own certificate by a secret that all nodes have.
    Secret {
        /// `secret_file`: a file with one secret in each line. The first signs this node's
        /// certificate, and nodes with any of them are accepted.
        /// [`generate_secret`](crate::generate_secret) makes a secret.
        secret_file: PathBuf,
    },
    /// The certificates come from the user's own authority. [`RegionConfig::tls_names`] says which
    /// node belongs to which region.
    Files {
        /// `ca`: the certificates of the authorities that sign the nodes' certificates, as PEM.
        ca: PathBuf,
        /// `cert`: this node's certificate, as PEM. Its extended key usage must allow both
        /// `serverAuth` and `clientAuth`, or be absent.
        cert: PathBuf,
        /// `key`: the private key of the certificate, as PEM.
        key: PathBuf,
    },
}

/// `[timings]`. The letters are those of the [lease protocol](crate::docs::lease_protocol).
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Timings {
    /// `D`, `lease`: how long a grant lasts. Fail-over takes about `D` and two rounds of messages.
    /// The default is 4 s.
    ///
    /// It must satisfy `7/16 * lease >= election_max + heartbeat + stop_budget`; see
    /// [`Timings::lease_min`].
    pub lease: Duration,
    /// `D_max`, `lease_max`: the longest lease that a region grants; the same on all nodes. The
    /// default is 10 s.
    pub lease_max: Duration,
    /// `S`, `stop_budget`: how long aborting an actor may take at the end of its lease. The default
    /// is 400 ms, and the maximum is a quarter of `lease`.
    pub stop_budget: Duration,
    /// `r`, `clock_drift_ppm`: the bound on the rate error of every clock, in parts per million;
    /// the same on all nodes. The default is 1000.
    pub clock_drift_ppm: u32,
    /// `call_timeout`: timeout of one request of a node to a region. The default, and the maximum,
    /// is half of `lease`.
    pub call_timeout: Duration,
    /// `heartbeat`: time between two heartbeats of a region's Raft leader. The default is 200 ms.
    pub heartbeat: Duration,
    /// `election_min`: the shortest election timeout. A voter starts an election when its leader
    /// has been silent for `election_max` and a random election timeout. The default is 600 ms.
    pub election_min: Duration,
    /// `election_max`: the longest election timeout. So the election of a new leader takes up to
    /// twice this time. The default is 1150 ms.
    pub election_max: Duration,
}

impl Timings {
    /// Returns the shortest valid `lease`: `16/7 * (election_max + heartbeat + stop_budget)`,
    /// rounded up to whole milliseconds. It outlasts most elections of a region's Raft leader.
    ///
    /// In the worst case the leader is lost at D/4, when a renewal is due. The election takes twice
    /// `election_max`, the holder asks again within D/16, and the commit takes a `heartbeat`. The
    /// answer must arrive `stop_budget` before the lease ends. A valid lease outlasts this too if
    /// it is at least `4 * election_max`.
    pub fn lease_min(&self) -> Duration {
        let busy = self
            .election_max
            .saturating_add(self.heartbeat)
            .saturating_add(self.stop_budget);
        let ms = busy
            .as_nanos()
            .saturating_mul(16)
            .div_ceil(7)
            .div_ceil(1_000_000);
        Duration::from_millis(u64::try_from(ms).unwrap_or(u64::MAX))
    }

    /// The defaults of the first release. They serve a file whose own values do not fit those of
    /// today, so that a valid file stays valid.
    pub(super) fn of_first_release() -> Self {
        Self {
            heartbeat: Duration::from_millis(100),
            election_min: Duration::from_millis(400),
            election_max: Duration::from_millis(1200),
            ..Self::default()
        }
    }
}

impl Default for Timings {
    fn default() -> Self {
        Self {
            lease: Duration::from_secs(4),
            lease_max: Duration::from_secs(10),
            stop_budget: Duration::from_millis(400),
            clock_drift_ppm: 1000,
            call_timeout: Duration::from_secs(2),
            heartbeat: Duration::from_millis(200),
            election_min: Duration::from_millis(600),
            election_max: Duration::from_millis(1150),
        }
    }
}

/// `[formation]`.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct FormationConfig {
    /// `stable_margin`: how long discovery must show the same `voters` contacts before a region
    /// without `initial_voters` forms. The default is 5 s.
    pub stable_margin: Duration,
    /// `replace_after`: how long a voter may be silent before another node of its region takes its
    /// seat. The default is 10 min.
    pub replace_after: Duration,
}

impl Default for FormationConfig {
    fn default() -> Self {
        Self {
            stable_margin: Duration::from_secs(5),
            replace_after: Duration::from_mins(10),
        }
    }
}

/// `[regions.NAME]`.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct RegionConfig {
    /// `voters`: required. Number of nodes that vote in the region's Raft group; odd, at most 9.
    pub voters: u8,
    /// `witness`: whether the region only votes and runs no singletons. The default is false.
    pub witness: bool,
    /// `initial_voters`: names of the nodes that form the region, exactly `voters` of them. Without
    /// this key, the region forms when discovery has shown `voters` contacts for `stable_margin`.
    pub initial_voters: Option<Vec<NodeName>>,
    /// `lost_group`: id of a Raft group of this region whose disks are lost for good. Nodes that
    /// still have a replica of it discard it when they start. The region forms a new group, which
    /// takes the place of the lost one
    /// ([`L28`](crate::docs::lease_protocol)). An id that is not in use any more has no effect.
    pub lost_group: Option<GroupId>,
    /// `tls_names`: the DNS names that the certificates of the region's nodes may have. `*` at the
    /// start stands for one label, as in `*.us-east.internal`. Required with `tls.ca`, and refused
    /// without it.
    pub tls_names: Vec<String>,
    /// `discovery`: required. How nodes find the region's nodes: one method, or a list of several,
    /// whose contacts are joined.
    pub discovery: Vec<DiscoveryConfig>,
}

/// `discovery = { method = "...", ... }`.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum DiscoveryConfig {
    /// `method = "dns-srv"`: the SRV records of a DNS name.
    DnsSrv {
        /// `name`: required, such as `_shop._tcp.us-east.internal`. It is always absolute; the
        /// final dot is left out.
        name: String,
        /// `resolvers`: DNS servers, asked in this order until one answers. If empty (the default),
        /// those of the system are used.
        resolvers: Vec<SocketAddr>,
    },
    /// `method = "dns-a"`: the A and AAAA records of a DNS name. A node may have one record of
    /// each kind, and all nodes have the same port. If some nodes have only an A record and others
    /// only an AAAA record, set `initial_voters`: each kind could else form the region alone.
    DnsA {
        /// `name`: required, such as `tasks.shop`. It is always absolute, as above.
        name: String,
        /// `port`: required. The port of every node.
        port: u16,
        /// `resolvers`: as above.
        resolvers: Vec<SocketAddr>,
    },
    /// `method = "fixed"`: a fixed list of nodes.
    Fixed {
        /// `nodes`: required, at least one.
        nodes: Vec<HostPort>,
    },
}

/// `[singletons.NAME]`.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct SingletonConfig {
    /// `scope`: the default is global. The scope that the regions have agreed on first stays in
    /// force. A node with another one in its file does not run the singleton (L20).
    pub scope: SingletonScope,
    /// `home`: regions where the singleton may run, in order of preference. The default is every
    /// region that is not a witness, ordered by name.
    pub home: Vec<RegionName>,
    /// `failback`: the default is manual.
    pub failback: Failback,
    /// `lock_delay`: how much longer an *expired* grant keeps others out, for stores that cannot
    /// check an epoch (L17). The default is 0, and the maximum is 1 min.
    pub lock_delay: Duration,
    /// `overrun`: the default is abort-process.
    pub overrun: Overrun,
}

impl SingletonConfig {
    /// Returns the default settings with these home regions.
    pub fn new(home: Vec<RegionName>) -> Self {
        Self {
            scope: SingletonScope::default(),
            home,
            failback: Failback::default(),
            lock_delay: Duration::ZERO,
            overrun: Overrun::default(),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_default_timings_obey_their_own_inequality() {
        let timings = Timings::default();
        assert_eq!(timings.lease_min(), Duration::from_secs(4));
        assert!(timings.lease >= timings.lease_min());
        let first = Timings::of_first_release();
        assert_eq!(first.lease_min(), Duration::from_millis(3886));
    }
}
