//! Reaches the nodes of a cluster from outside, as discovery finds them.

use std::sync::Arc;
use std::time::Duration;

use quorate::System;
use quorate::remote::{ConnectError, ConnectOptions, HelloError};
use tokio::sync::watch;

use crate::certificates::{CertificatesError, Credentials};
use crate::config::Config;
use crate::discovery::Contacts;
use crate::id::RegionName;
use crate::rpc::{APP, AddressBook, ReachError, RegionBook, Sessions};

use super::connections::load_credentials;

/// Time limit for a node to answer.
pub(super) const NODE_TIMEOUT: Duration = Duration::from_secs(2);

/// Finds the nodes of each region by discovery, and opens sessions to them, without being a member
/// of the cluster.
pub(crate) struct Explorer {
    pub(super) system: System,
    pub(super) regions: RegionBook,
    pub(super) sessions: Arc<Sessions>,
    /// Watches the files of the certificates.
    credentials: Credentials,
}

impl Explorer {
    /// # Errors
    ///
    /// The certificates that `[tls]` names cannot be used.
    pub(crate) async fn new(config: &Config) -> Result<Self, CertificatesError> {
        let regions = RegionBook::of(config);
        let credentials = load_credentials(config.clone(), regions.watch(), None).await?;
        let options = ConnectOptions::new(config.cluster.name.as_str(), APP).timeout(NODE_TIMEOUT);
        let addresses = AddressBook(regions.watch());
        let system = System::new("client");
        let sessions = Sessions::new(system.clone(), credentials.connect(options), addresses);
        Ok(Self {
            system,
            regions,
            sessions: Arc::new(sessions),
            credentials,
        })
    }

    /// Returns the nodes of each region, as discovery finds them.
    pub(crate) fn contacts(&self) -> Vec<(RegionName, watch::Receiver<Contacts>)> {
        let list = self.regions.watch().borrow().clone();
        let all = list.all();
        all.map(|(name, it)| (name.clone(), it.contacts.clone()))
            .collect()
    }

    /// Returns the time until the credential or the certificate of this process expires.
    pub(crate) fn valid_for(&self) -> Option<Duration> {
        self.credentials.tls()?.valid_for()
    }

    /// Returns whether `error` means that a node has refused this process's credential. That
    /// includes some failures of the TLS handshake, which is where a credential fails if it has
    /// expired, or if the nodes no longer have the secret from which it was issued.
    pub(super) fn is_refusal(&self, error: &ReachError) -> bool {
        match error {
            ReachError::Connect(ConnectError::Refused { source, .. }) => {
                matches!(source, HelloError::Unauthorized { .. })
                    || crate::upgrade::refuses_credential(source)
            }
            ReachError::Connect(ConnectError::Untrusted {
                is_unknown_issuer, ..
            }) => {
                self.valid_for() == Some(Duration::ZERO)
                    || (*is_unknown_issuer && self.credentials.is_issued())
            }
            _ => false,
        }
    }

    /// Opens a session to a node, and returns the node's name.
    ///
    /// # Errors
    ///
    /// Why there is no session.
    #[cfg(feature = "cli")]
    pub(crate) async fn greet(&self, node: &crate::id::HostPort) -> Result<String, String> {
        let session = self.sessions.get(node, NODE_TIMEOUT).await;
        let session = session.map_err(|error| error.to_string())?;
        Ok(session.node().name.to_string())
    }

    /// Returns the name of the node at this address, and one of its named actors.
    #[cfg(feature = "cli")]
    pub(crate) async fn lookup<A: quorate::Actor>(
        &self,
        node: &crate::id::HostPort,
        name: quorate::Name<A>,
    ) -> Option<(String, quorate::ActorRef<A>)> {
        let session = self.sessions.get(node, NODE_TIMEOUT).await.ok()?;
        let actor = session.lookup(name).await.ok()?;
        Some((session.node().name.to_string(), actor))
    }
}
