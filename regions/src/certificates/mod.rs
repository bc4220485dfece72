//! Proof of identity between nodes: this node's certificates, and the check of the others' names.
//!
//! - `secret`: issues certificates from a secret that all nodes of the cluster have.
//! - `credential`: the DNS names in such a certificate for a person or a program that is not a
//!   node.
//! - `files`: reads the certificates, and reads them again when their files change.
//! - `expiry`: the warning before a certificate expires.
//! - `peers`: decides whether a peer is who it says it is, and which role it has.
//!
//! A node gives its name as `region/node`. The [framework](quorate::remote::PeerCheck) accepts a
//! peer only if its name passes the check. So the code that serves a session can trust the name of
//! its peer.

mod credential;
mod expiry;
mod files;
mod peers;
mod secret;

use std::sync::Arc;

use quorate::remote::{ConnectOptions, ListenOptions, PeerCheck, Tls};

use crate::access::WatchedAccess;
use crate::config::TlsConfig;
use crate::id::{ClusterName, MemberName};
use crate::rpc::KnownRegions;

#[cfg(feature = "cli")]
pub(crate) use credential::ACTOR_NAME_BYTES_MAX;
pub(crate) use expiry::expiry_problem;
#[cfg(feature = "cli")]
pub(crate) use expiry::near_end;
pub(crate) use files::CertificatesError;
use files::WatchedFiles;
#[cfg(feature = "cli")]
pub(crate) use files::issue_credential;
use peers::Peers;
pub use secret::generate_secret;

/// This node's certificates and its check of peers. Dropping this stops watching the files.
pub(super) struct Credentials {
    tls: Option<(Tls, WatchedFiles)>,
    peers: Arc<Peers>,
}

impl Credentials {
    /// Reads the certificates that `[tls]` names, and watches their files on the current runtime.
    /// `access` is `None` in a process that is not a node. Such a process may have a credential
    /// instead of the secret.
    pub(super) async fn load(
        cluster: ClusterName,
        name: MemberName,
        tls: Option<TlsConfig>,
        regions: KnownRegions,
        access: Option<WatchedAccess>,
    ) -> Result<Self, CertificatesError> {
        let own = files::OwnName {
            dns_name: secret::node_name(&cluster, &name),
            is_node: access.is_some(),
        };
        let peers = Peers::new(cluster, tls.as_ref(), regions, access.unwrap_or_default());
        let tls = match tls {
            None => None,
            Some(tls) => Some(files::load(tls, own).await?),
        };
        Ok(Self { tls, peers })
    }

    pub(super) fn tls(&self) -> Option<Tls> {
        self.tls.as_ref().map(|(tls, _)| tls.clone())
    }

    /// Returns whether the certificate is a credential from `quorate issue`.
    pub(super) fn is_issued(&self) -> bool {
        self.tls.as_ref().is_some_and(|(_, files)| files.is_issued)
    }

    pub(super) fn listen(&self, options: ListenOptions) -> ListenOptions {
        let peers = Arc::clone(&self.peers);
        let options = options.peer_check(PeerCheck::with_terms(move |it| peers.admit(it)));
        match &self.tls {
            Some((tls, _)) => options.tls(tls.clone()),
            None => options,
        }
    }

    pub(super) fn connect(&self, options: ConnectOptions) -> ConnectOptions {
        let peers = Arc::clone(&self.peers);
        let options = options.peer_check(PeerCheck::with_terms(move |it| peers.admit_listener(it)));
        match &self.tls {
            Some((tls, _)) => options.tls(tls.clone()),
            None => options,
        }
    }
}

#[cfg(test)]
mod tests;
