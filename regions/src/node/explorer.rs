//! Reaches the nodes of a cluster from outside, as discovery finds them.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use quorate::System;
use quorate::remote::ConnectOptions;
#[cfg(feature = "cli")]
use tokio::sync::watch;

use super::connections::load_credentials;
use super::identity::{CertificatesError, Credentials};
use super::runtime::APP;
use crate::config::Config;
use crate::discovery::Discovery;
use crate::id::RegionName;
use crate::rpc::{AddressBook, Sessions};

/// Time limit for a node to answer.
pub(super) const NODE_TIMEOUT: Duration = Duration::from_secs(2);

/// Finds the nodes of each region as a node does, and opens sessions to them. It is no member.
pub(crate) struct Explorer {
    pub(super) system: System,
    pub(super) discoveries: BTreeMap<RegionName, Discovery>,
    pub(super) sessions: Arc<Sessions>,
    /// Watches the files of the certificates.
    _credentials: Credentials,
}

impl Explorer {
    /// # Errors
    ///
    /// The certificates that `[tls]` names cannot be used.
    pub(crate) async fn new(config: &Config) -> Result<Self, CertificatesError> {
        let credentials = load_credentials(config.clone()).await?;
        let discoveries: BTreeMap<_, _> = config
            .regions
            .iter()
            .map(|(name, region)| (name.clone(), Discovery::spawn(name, &region.discovery)))
            .collect();
        let options = ConnectOptions::new(config.cluster.name.as_str(), APP).timeout(NODE_TIMEOUT);
        let addresses = AddressBook::new(discoveries.values().map(Discovery::contacts));
        let system = System::new("client");
        let sessions = Sessions::new(system.clone(), credentials.connect(options), addresses);
        Ok(Self {
            system,
            discoveries,
            sessions: Arc::new(sessions),
            _credentials: credentials,
        })
    }

    /// Returns the nodes of each region, as discovery finds them.
    #[cfg(feature = "cli")]
    pub(crate) fn contacts(
        &self,
    ) -> impl Iterator<Item = (&RegionName, watch::Receiver<crate::discovery::Contacts>)> {
        let discoveries = self.discoveries.iter();
        discoveries.map(|(region, discovery)| (region, discovery.contacts()))
    }

    /// Opens a session to a node, and returns its name.
    ///
    /// # Errors
    ///
    /// Why there is no session.
    #[cfg(feature = "cli")]
    pub(crate) async fn greet(&self, node: &crate::config::HostPort) -> Result<String, String> {
        let session = self.sessions.get(node, NODE_TIMEOUT).await;
        let session = session.map_err(|error| error.to_string())?;
        Ok(session.node().name.to_string())
    }
}
