//! The reasons why a cluster in a test does not come up.

use std::io;

use crate::config::ConfigError;
use crate::node::JoinError;

use super::WAIT_MAX;

/// Reasons why a cluster or a node in a test does not come up. A node that failed does not run.
#[derive(Debug, thiserror::Error)]
#[non_exhaustive]
pub enum TestClusterError {
    /// The test runs in tokio's paused time.
    #[error(
        "tokio's time is paused, but leases, sockets and disks need real time; remove \
         `start_paused` from this test"
    )]
    PausedTime,
    /// The regions or the settings are not a valid configuration.
    #[error("{0}")]
    Config(#[source] ConfigError),
    /// A folder, a port or a thread could not be created.
    #[error("a folder, a port or a thread cannot be had: {0}")]
    Io(#[source] io::Error),
    /// A node could not join.
    #[error("{0}")]
    Join(#[source] JoinError),
    /// A minute has passed. The text says what is still missing.
    #[error("after {WAIT_MAX:?}, {0}")]
    TimedOut(String),
}

impl From<io::Error> for TestClusterError {
    fn from(error: io::Error) -> Self {
        Self::Io(error)
    }
}
