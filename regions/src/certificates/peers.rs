//! Decides whether another node is who it says it is, and to which systems it may connect.

use quorate::remote::PeerInfo;

use crate::config::TlsConfig;
use crate::id::{ClusterName, MemberName};
use crate::rpc::{APP, KnownRegions};

use super::secret;

/// The names that the certificates of nodes may have.
pub(super) struct Peers {
    cluster: ClusterName,
    regions: KnownRegions,
    proof: Proof,
}

/// The proof of a node's name.
enum Proof {
    /// Nothing: all nodes are on this machine.
    None,
    /// A certificate that the node has issued itself, by the secret.
    Secret,
    /// A certificate of the user's authority.
    Authority,
}

impl Peers {
    pub(super) fn new(
        cluster: ClusterName,
        tls: Option<&TlsConfig>,
        regions: KnownRegions,
    ) -> Self {
        Self {
            cluster,
            regions,
            proof: match tls {
                None => Proof::None,
                Some(TlsConfig::Secret { .. }) => Proof::Secret,
                Some(TlsConfig::Files { .. }) => Proof::Authority,
            },
        }
    }

    /// Nodes of the cluster may connect to all systems. Other programs may connect to the system of
    /// the application, and reach its named actors.
    pub(super) fn check(&self, peer: &PeerInfo) -> Result<(), String> {
        let Ok(member) = peer.node.parse::<MemberName>() else {
            return if peer.system == APP {
                Ok(())
            } else {
                Err(format!(
                    "`{}` is no node of the cluster, and so it may connect to `{APP}` only",
                    peer.node
                ))
            };
        };
        let regions = self.regions.borrow();
        let Some(names) = regions.get(&member.region).map(|it| &it.section.tls_names) else {
            return Err(format!(
                "the node {member} belongs to a region that is not in this node's file; give all nodes the same regions, or add it with `quorate add-region`"
            ));
        };
        let proved = &peer.certificate_names;
        match self.proof {
            Proof::None => Ok(()),
            Proof::Secret if *proved == [secret::node_name(&self.cluster, &member)] => Ok(()),
            Proof::Secret => Err(format!(
                "a node says that it is {member} of `{}`, but its certificate is for {}",
                self.cluster,
                proved.join(", ")
            )),
            Proof::Authority if proved.iter().any(|proved| matches_any(names, proved)) => Ok(()),
            Proof::Authority => Err(format!(
                "the certificate of the node {member} is for {}; none of these names is in regions.{}.tls_names",
                proved.join(", "),
                member.region
            )),
        }
    }
}

fn matches_any(patterns: &[String], name: &str) -> bool {
    patterns.iter().any(|pattern| {
        let matches_wildcard = || {
            let (_, domain) = name.split_once('.')?;
            Some(pattern.strip_prefix("*.")? == domain)
        };
        pattern == name || matches_wildcard() == Some(true)
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_wildcard_stands_for_one_label() {
        let patterns = ["*.east.internal".to_owned(), "special.internal".to_owned()];
        for (name, expected) in [
            ("a.east.internal", true),
            ("*.east.internal", true),
            ("special.internal", true),
            ("east.internal", false),
            ("a.b.east.internal", false),
            ("a.west.internal", false),
            ("internal", false),
        ] {
            assert_eq!(matches_any(&patterns, name), expected, "{name}");
        }
    }
}
