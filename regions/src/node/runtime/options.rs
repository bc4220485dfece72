//! The settings of a node that no file has, and that a cluster inside of one process changes.

use std::net::SocketAddr;
use std::time::Duration;

use tokio::sync::watch;

use crate::config::Overrun;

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
}

impl Default for JoinOptions {
    fn default() -> Self {
        Self {
            overrun: None,
            lock_timeout: Duration::ZERO,
            poll_interval: Duration::from_millis(500),
            listens: Box::new(drop),
            skipped: watch::Sender::default(),
        }
    }
}
