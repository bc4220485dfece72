//! The settings of a node that are not in the configuration file. Only test clusters, whose nodes
//! share one process, change them.

use std::net::SocketAddr;
use std::time::Duration;

use tokio::sync::watch;

use crate::config::Overrun;
use crate::persistence::DatabaseMaker;

pub(crate) struct JoinOptions {
    /// If set, replaces the `overrun` setting of all singletons.
    pub(crate) overrun: Option<Overrun>,
    /// Time between two requests to other nodes while the region or the cluster is not formed.
    pub(crate) poll_interval: Duration,
    /// How long to wait for a data directory that is in use. A test needs this wait to restart a
    /// node, because the thread that writes to disk closes its file only a moment after the old
    /// node was dropped.
    pub(crate) lock_timeout: Duration,
    /// Called with the address of the listener, before the node connects to any other node.
    pub(crate) listens: Box<dyn Fn(SocketAddr) + Send + Sync>,
    /// The time that a test has skipped, by which the cluster's time is ahead of the wall clocks.
    pub(crate) skipped: watch::Sender<Duration>,
    pub(crate) databases: Option<DatabaseMaker>,
}

impl Default for JoinOptions {
    fn default() -> Self {
        Self {
            overrun: None,
            lock_timeout: Duration::ZERO,
            poll_interval: Duration::from_millis(500),
            listens: Box::new(drop),
            skipped: watch::Sender::default(),
            databases: None,
        }
    }
}

/// In a simulation, refuses a configuration that would use real resources, such as disks, DNS or a
/// database.
#[cfg(feature = "test-util")]
pub(in crate::node) fn check_simulated(
    config: &crate::Config,
) -> Result<(), crate::node::JoinError> {
    use crate::config::DiscoveryConfig;

    let mut discoveries = config.regions.values().flat_map(|it| &it.discovery);
    let reason = if !quorate::host::is_simulated() {
        return Ok(());
    } else if crate::os::simulated_disk::SimulatedDisk::current().is_none() {
        "in a simulation, start nodes with `TestCluster`"
    } else if config.tls.is_some() || config.admin.is_some() || config.stores().postgres.is_some() {
        "[tls], [admin] and [postgres] are not simulated; leave them out in this test"
    } else if discoveries.any(|it| !matches!(it, DiscoveryConfig::Fixed { .. })) {
        "DNS is not simulated; leave `discovery` as `TestCluster` sets it"
    } else {
        return Ok(());
    };
    Err(crate::node::JoinError::Config(reason))
}
