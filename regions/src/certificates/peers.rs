//! Authenticates a peer, and decides which rights its session has and when they end (Z1, Z5, Z8).

use std::sync::Arc;
use std::time::SystemTime;

use quorate::host::SessionTerms;
use quorate::remote::{HelloError, PeerInfo};

use crate::access::{
    ANONYMOUS, AccessRole, AuditedAction, CredentialUse, REREAD_INTERVAL, RoleGrant, WatchedAccess,
    matches_dns_name,
};
use crate::config::TlsConfig;
use crate::id::{ClusterName, MemberName};
use crate::os::wall_clock;
use crate::rpc::{APP, KnownRegions};
use crate::upgrade::REFUSED_CREDENTIAL;

use super::expiry::near_end;
use super::{credential, secret};

/// The names that the certificates of nodes may have, and the roles of all other certificates.
pub(super) struct Peers {
    cluster: ClusterName,
    regions: KnownRegions,
    proof: Proof,
    access: WatchedAccess,
}

/// The way in which peers prove their names.
#[derive(PartialEq)]
enum Proof {
    /// No proof, which is used when all nodes are on this machine.
    None,
    /// A certificate that the secret has signed.
    Secret,
    /// A certificate of the user's authority.
    Authority,
}

impl Peers {
    pub(super) fn new(
        cluster: ClusterName,
        tls: Option<&TlsConfig>,
        regions: KnownRegions,
        access: WatchedAccess,
    ) -> Arc<Self> {
        Arc::new(Self {
            cluster,
            regions,
            access,
            proof: match tls {
                None => Proof::None,
                Some(TlsConfig::Secret { .. }) => Proof::Secret,
                Some(TlsConfig::Files { .. }) => Proof::Authority,
            },
        })
    }

    /// Accepts or refuses an incoming peer. Nodes may use all systems. Other peers may use only the
    /// application's system, as far as their roles allow.
    pub(super) fn admit(self: &Arc<Self>, peer: &PeerInfo) -> Result<SessionTerms, HelloError> {
        let (name, grant) = self.grant_of(peer);
        let member = peer.node.parse::<MemberName>().ok();
        let terms = match &member {
            Some(member) => self.admit_node(peer, member).map_err(denied),
            None if peer.system == APP => grant.map(|it| self.terms_of(peer, &name, it)),
            None => Err(denied(format!(
                "`{}` is no node of the cluster, and so it may connect to `{APP}` only",
                peer.node
            ))),
        };
        // A node that is merely misconfigured stays out of the audit log, because the listener logs
        // that refusal itself.
        let is_node = member.is_some() && !self.has_revoked(peer) && self.is_of_node(peer);
        if let (Err(error), false) = (&terms, is_node) {
            self.refuse(peer, name, "connect", error.to_string());
        }
        terms
    }

    /// Accepts or refuses a listener to which this process has connected. The listener gets the
    /// rights of a node in that session, so it must prove that it is a node.
    pub(super) fn admit_listener(
        self: &Arc<Self>,
        peer: &PeerInfo,
    ) -> Result<SessionTerms, HelloError> {
        let no_node = |_| denied(format!("`{}` is no node of the cluster", peer.node));
        let member = peer.node.parse().map_err(no_node)?;
        self.admit_node(peer, &member).map_err(denied)
    }

    fn admit_node(
        self: &Arc<Self>,
        peer: &PeerInfo,
        member: &MemberName,
    ) -> Result<SessionTerms, String> {
        self.check_node(peer, member)?;
        if self.has_revoked(peer) {
            return Err(format!("the certificate of the node {member} is revoked"));
        }
        let (peers, peer) = (Arc::clone(self), peer.clone());
        let revoked = async move {
            let mut access = peers.access.clone();
            while !peers.has_revoked(&peer) {
                access.changed().await;
            }
        };
        Ok(SessionTerms {
            guard: None,
            withdrawn: self.access.file().map(|_| Box::pin(revoked) as _),
        })
    }

    fn check_node(&self, peer: &PeerInfo, member: &MemberName) -> Result<(), String> {
        let regions = self.regions.borrow();
        let Some(names) = regions.get(&member.region).map(|it| &it.section.tls_names) else {
            return Err(format!(
                "the node {member} belongs to a region that is not in this node's file; give all nodes the same regions, or add it with `quorate add-region`"
            ));
        };
        let proved = &peer.certificate_names;
        match self.proof {
            Proof::None => Ok(()),
            Proof::Secret if *proved == [secret::node_name(&self.cluster, member)] => Ok(()),
            Proof::Secret => Err(format!(
                "a node says that it is {member} of `{}`, but its certificate is for {}",
                self.cluster,
                proved.join(", ")
            )),
            Proof::Authority if matches_any(names, proved) => Ok(()),
            Proof::Authority => Err(format!(
                "the certificate of the node {member} is for {}; none of these names is in regions.{}.tls_names",
                proved.join(", "),
                member.region
            )),
        }
    }

    /// Returns the name of a peer's credential, and its grant or the reason why it has none.
    fn grant_of(&self, peer: &PeerInfo) -> (String, Result<RoleGrant, HelloError>) {
        let (names, file) = (&peer.certificate_names, self.access.file());
        let first = names.first().map_or(ANONYMOUS, String::as_str).to_owned();
        let (name, grant) = match (self.issued(peer), file) {
            (Some(issued), _) => issued,
            // The peer could join as a node anyway, so it gets all rights.
            (None, _) if self.is_of_node(peer) => {
                (first, Some(RoleGrant::of(AccessRole::Operator)))
            }
            (None, file) => match file.as_ref().and_then(|it| it.grant_of(names)) {
                Some((name, grant)) => (name.clone(), Some(grant)),
                None => (first, None),
            },
        };
        if self.access.serves_only_nodes() && !self.is_of_node(peer) {
            // The credential may be valid, so the client should try other nodes.
            let why = "this node serves only other nodes, because its access file is empty";
            return (name, Err(denied(why.to_owned())));
        }
        // If roles are not in use, a session stays open after its certificate has expired, as the
        // sessions of nodes do (Z5).
        let has_roles = self.access.file().is_some() || self.issued(peer).is_some();
        let has_ended = |end: SystemTime| has_roles && end <= wall_clock::now();
        let grant = match grant {
            _ if self.has_revoked(peer) => Err("is revoked"),
            _ if peer.certificate_end.is_some_and(has_ended) => Err("has expired"),
            _ if self.issued(peer).is_some()
                && credential::has_only_unreadable_names(&peer.certificate, names) =>
            {
                Err("is limited to names that are too long for a certificate")
            }
            None if self.proof == Proof::Authority => {
                Err("has no role in this cluster; list it in [certificates] of the access file")
            }
            grant => grant.ok_or("has no role in this cluster"),
        };
        let grant = grant.map_err(|why| HelloError::Unauthorized {
            reason: format!("{REFUSED_CREDENTIAL} {name:?} {why}"),
        });
        (name, grant)
    }

    /// Returns the terms of a session, which closes when the peer's grant changes. The peer can
    /// then connect again.
    fn terms_of(self: &Arc<Self>, peer: &PeerInfo, name: &str, grant: RoleGrant) -> SessionTerms {
        let principal = (self.access).principal(name.to_owned(), Some(grant.clone()), peer.address);
        // Even without an access file here, another member may revoke any certificate. Only a peer
        // without TLS has nothing that could be revoked.
        let may_end = self.proof != Proof::None;
        let (peers, peer) = (Arc::clone(self), peer.clone());
        let withdrawn = async move {
            let mut access = peers.access.clone();
            loop {
                let (name, why) = match peers.grant_of(&peer) {
                    (name, Ok(present)) if present == grant => {
                        peers.note_use(&peer, &name, grant.role);
                        // Wake up periodically too, to notice that the certificate has expired.
                        drop(tokio::time::timeout(REREAD_INTERVAL, access.changed()).await);
                        continue;
                    }
                    (name, Ok(_)) => (name, "the credential has another role now".to_owned()),
                    (name, Err(why)) => (name, why.to_string()),
                };
                return drop(peers.refuse(&peer, name, "session", why));
            }
        };
        SessionTerms {
            guard: Some(principal),
            withdrawn: may_end.then(|| Box::pin(withdrawn) as _),
        }
    }

    /// Records the expiry of a peer's credential for the metrics. The metrics do not name
    /// credentials, so this also logs the name once when the expiry is near.
    fn note_use(&self, peer: &PeerInfo, name: &str, role: AccessRole) {
        let Some(end) = peer.certificate_end.filter(|_| !self.is_of_node(peer)) else {
            return;
        };
        let used = CredentialUse {
            at: tokio::time::Instant::now(),
            role,
            valid_for: end.duration_since(wall_clock::now()).unwrap_or_default(),
        };
        let earlier = self.access.note_use(name, end, used);
        let is_logged = earlier.is_some_and(|it| near_end(it).is_some());
        if let Some(when) = near_end(used.valid_for).filter(|_| !is_logged) {
            tracing::info!(
                credential = name,
                role = role.as_str(),
                "a credential in use {when}"
            );
        }
    }

    fn issued(&self, peer: &PeerInfo) -> Option<(String, Option<RoleGrant>)> {
        let issued = credential::read(&self.cluster, &peer.certificate_names);
        issued.filter(|_| self.proof == Proof::Secret)
    }

    /// Returns whether the peer could prove the name of some node.
    fn is_of_node(&self, peer: &PeerInfo) -> bool {
        let regions = self.regions.borrow();
        let mut patterns = regions.all().map(|(_, it)| &it.section.tls_names);
        match self.proof {
            Proof::None | Proof::Secret => self.issued(peer).is_none(),
            Proof::Authority => patterns.any(|it| matches_any(it, &peer.certificate_names)),
        }
    }

    /// Returns whether the peer is revoked. Only this node's own file can revoke the certificate of
    /// a node, because one wrong file on another member could otherwise break up the cluster (Z8).
    fn has_revoked(&self, peer: &PeerInfo) -> bool {
        let issued = self.issued(peer).map(|(name, _)| name);
        let mut names = peer.certificate_names.iter().chain(&issued);
        names.any(|it| {
            self.access.is_revoked_here(it)
                || (self.access.is_revoked_elsewhere(it) && !self.is_of_node(peer))
        })
    }

    fn refuse(&self, peer: &PeerInfo, name: String, action: &'static str, why: String) -> String {
        let principal = self.access.principal(name, None, peer.address);
        principal.refuse(&AuditedAction::new(action, ""), why)
    }
}

fn denied(reason: String) -> HelloError {
    HelloError::Denied { reason }
}

fn matches_any(patterns: &[String], names: &[String]) -> bool {
    let matches = |name: &String| patterns.iter().any(|it| matches_dns_name(it, name));
    names.iter().any(matches)
}
