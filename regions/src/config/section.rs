//! The settings of `[regions.NAME]` that the nodes of other regions need, in the form in which the
//! regions store them.

use std::net::SocketAddr;

use serde::{Deserialize, Serialize};

use super::schema::{DiscoveryConfig, RegionConfig};
use crate::format;
use crate::id::HostPort;

/// How the nodes of a region are found and recognised.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct RegionSection {
    pub(crate) witness: bool,
    pub(crate) tls_names: Vec<String>,
    discovery: Vec<StoredMethod>,
}

/// A [`DiscoveryConfig`] in a form whose encoding does not change, because it is stored.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) enum StoredMethod {
    DnsSrv(String, Vec<String>),
    DnsA(String, u16, Vec<String>),
    Fixed(Vec<String>),
}

impl RegionSection {
    /// Returns the section of a region whose nodes have these addresses.
    pub(crate) fn fixed(tls_names: Vec<String>, nodes: Vec<String>) -> Self {
        Self {
            witness: false,
            tls_names,
            discovery: vec![StoredMethod::Fixed(nodes)],
        }
    }

    /// Decodes a section. Returns `None` if the bytes are not a valid section.
    pub(crate) fn decode(bytes: &[u8]) -> Option<Self> {
        format::decode(bytes).ok().map(|(_, section)| section)
    }

    #[cfg(feature = "cli")]
    pub(crate) fn encode(&self) -> Vec<u8> {
        format::encode(format::FormatVersion::CHANGES, self).unwrap_or_default()
    }

    /// Returns the methods of discovery. Addresses that cannot be parsed are left out.
    pub(crate) fn discovery(&self) -> Vec<DiscoveryConfig> {
        let servers = |all: Vec<String>| -> Vec<SocketAddr> {
            all.iter().filter_map(|it| it.parse().ok()).collect()
        };
        let method = |stored| match stored {
            StoredMethod::DnsSrv(name, resolvers) => DiscoveryConfig::DnsSrv {
                name,
                resolvers: servers(resolvers),
            },
            StoredMethod::DnsA(name, port, resolvers) => DiscoveryConfig::DnsA {
                name,
                port,
                resolvers: servers(resolvers),
            },
            StoredMethod::Fixed(nodes) => DiscoveryConfig::Fixed {
                nodes: nodes.iter().filter_map(|it| HostPort::parse(it)).collect(),
            },
        };
        self.discovery.iter().cloned().map(method).collect()
    }
}

impl From<&RegionConfig> for RegionSection {
    fn from(region: &RegionConfig) -> Self {
        let method = |method: &DiscoveryConfig| match method {
            DiscoveryConfig::DnsSrv { name, resolvers } => {
                StoredMethod::DnsSrv(name.clone(), texts(resolvers))
            }
            DiscoveryConfig::DnsA {
                name,
                port,
                resolvers,
            } => StoredMethod::DnsA(name.clone(), *port, texts(resolvers)),
            DiscoveryConfig::Fixed { nodes } => StoredMethod::Fixed(texts(nodes)),
        };
        Self {
            witness: region.witness,
            tls_names: region.tls_names.clone(),
            discovery: region.discovery.iter().map(method).collect(),
        }
    }
}

fn texts(all: &[impl ToString]) -> Vec<String> {
    all.iter().map(ToString::to_string).collect()
}
