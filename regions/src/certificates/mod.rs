//! Proof of identity between nodes: this node's certificates, and the check of the others' names.
//!
//! - `secret`: issues certificates from a secret that all nodes of the cluster have.
//! - `files`: reads the certificates, and reads them again when their files change.
//! - `peers`: decides whether another node is who it says it is, and what it may connect to.
//!
//! A node gives its name as `region/node`. The [framework](quorate::remote::PeerCheck) lets nobody
//! in whose name does not pass the check. So code behind a session can trust the name of its peer.

mod files;
mod peers;
mod secret;

use quorate::remote::{ConnectOptions, ListenOptions, PeerCheck, Tls};

use crate::config::TlsConfig;
use crate::id::{ClusterName, MemberName};
use crate::rpc::KnownRegions;

pub use files::CertificatesError;
use files::WatchedFiles;
use peers::Peers;
pub use secret::generate_secret;

/// This node's certificates and its check of peers. Dropping them ends the watch of the files.
pub(super) struct Credentials {
    tls: Option<(Tls, WatchedFiles)>,
    check: PeerCheck,
}

impl Credentials {
    /// Reads the certificates that `[tls]` names. Their files are watched on the present runtime.
    pub(super) async fn load(
        cluster: ClusterName,
        name: MemberName,
        tls: Option<TlsConfig>,
        regions: KnownRegions,
    ) -> Result<Self, CertificatesError> {
        let certificate_name = secret::node_name(&cluster, &name);
        let peers = Peers::new(cluster, tls.as_ref(), regions);
        let tls = match tls {
            None => None,
            Some(tls) => Some(files::load(tls, certificate_name).await?),
        };
        Ok(Self {
            tls,
            check: PeerCheck::new(move |peer| peers.check(peer)),
        })
    }

    pub(super) fn tls(&self) -> Option<Tls> {
        self.tls.as_ref().map(|(tls, _)| tls.clone())
    }

    pub(super) fn listen(&self, options: ListenOptions) -> ListenOptions {
        let options = options.peer_check(self.check.clone());
        match &self.tls {
            Some((tls, _)) => options.tls(tls.clone()),
            None => options,
        }
    }

    pub(super) fn connect(&self, options: ConnectOptions) -> ConnectOptions {
        let options = options.peer_check(self.check.clone());
        match &self.tls {
            Some((tls, _)) => options.tls(tls.clone()),
            None => options,
        }
    }
}

#[cfg(test)]
mod tests;
