//! The settings of a node that no file has, and that a cluster inside of one process changes.

use std::net::SocketAddr;
use std::time::Duration;

use tokio::sync::watch;

use crate::config::Overrun;
use crate::persistence::DatabaseMaker;

pub(crate) struct JoinOptions {
    /// Replaces the setting of all singletons.
    pub(crate) overrun: Option<Overrun>,
    /// Time between two requests to other nodes while the region or the cluster is not formed.
    pub(crate) poll_interval: Duration,
    /// How long to wait for a data directory that is in use. The writing thread of a dropped node
    /// closes its file a moment later.
    pub(crate) lock_timeout: Duration,
    /// Gets the address of the listener, before the node connects to any other.
    pub(crate) listens: Box<dyn Fn(SocketAddr) + Send + Sync>,
    /// The time by which the clock of the regions is ahead of the wall clocks.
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

/// Refuses a node that would reach out of the simulation in which it starts.
#[cfg(feature = "test-util")]
pub(in crate::node) fn check_simulated(config: &crate::Config) -> Result<(), crate::JoinError> {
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
    Err(crate::JoinError::Config(reason))
}
