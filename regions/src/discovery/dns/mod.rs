//! One lookup in DNS: asks the resolvers and reads the answer.
//!
//! - `srv`: SRV records, which name hosts and ports.
//! - `addresses`: A and AAAA records, which have only IP addresses.
//! - `client`: how the resolvers are asked.
//!
//! Configured resolvers are asked in order, each over UDP and, after a truncated answer, over TCP.
//! The first answer counts, even if it has no records. There is no cache here, because
//! `super::cache` decides when to ask. The system's settings are read for each lookup, so that a
//! change of `resolv.conf` is noticed.

mod addresses;
mod client;
mod srv;

use std::collections::{BTreeMap, BTreeSet};
use std::net::SocketAddr;
use std::sync::Arc;
use std::time::Duration;

use trust_dns_resolver::TokioResolver;
use trust_dns_resolver::net::{DnsError, NetError};
use trust_dns_resolver::proto::rr::Name;

use crate::id::HostPort;

use super::cache::{EMPTY_REFRESH_MAX, Lookup};
use super::error::DiscoveryError;

/// The records that are looked up.
#[derive(Clone, Copy)]
pub(super) enum Records {
    Srv,
    /// A and AAAA records; all nodes have this port.
    Addresses {
        port: u16,
    },
}

impl Records {
    fn types(self) -> &'static str {
        match self {
            Self::Srv => "SRV",
            Self::Addresses { .. } => "A or AAAA",
        }
    }
}

/// The nodes in a usable answer.
struct Found {
    /// Each node with its addresses, if they were found.
    targets: BTreeMap<HostPort, BTreeSet<SocketAddr>>,
    /// The shortest TTL of all records that led to the targets.
    ttl: Duration,
}

/// The name to look up, and the resolvers to ask.
pub(super) struct DnsQuery {
    records: Records,
    name: Arc<str>,
    resolvers: Vec<SocketAddr>,
    /// Clients of `resolvers`, in the same order.
    clients: Vec<TokioResolver>,
}

impl DnsQuery {
    pub(super) fn new(records: Records, name: &str, resolvers: &[SocketAddr]) -> Self {
        let clients = resolvers
            .iter()
            .filter_map(|addr| client::client(*addr).ok())
            .collect();
        Self {
            records,
            name: name.into(),
            resolvers: resolvers.to_vec(),
            clients,
        }
    }

    pub(super) async fn lookup(&self) -> Lookup {
        // The final dot makes the name absolute, so that no search domain is appended.
        let name = match Name::from_ascii(format!("{}.", self.name)) {
            Ok(name) => name,
            Err(error) => return Lookup::Failed(self.bad_answer(&error)),
        };
        let system;
        let clients = if self.resolvers.is_empty() {
            match client::system_client() {
                Ok(client) => system = [client],
                Err(error) => {
                    return Lookup::Failed(DiscoveryError::NoSystemResolver {
                        cause: error.to_string().into(),
                    });
                }
            }
            &system[..]
        } else {
            &self.clients[..]
        };
        let mut failure = None;
        for client in clients {
            let found = match self.records {
                Records::Srv => srv::lookup(client, &name).await,
                Records::Addresses { port } => addresses::lookup(client, &name, port).await,
            };
            match found {
                Ok(Found { targets, ttl }) if targets.is_empty() => return self.empty(ttl),
                Ok(Found { targets, ttl }) => return Lookup::Found { targets, ttl },
                Err(error) => match self.failed(&error) {
                    Lookup::Failed(error) => failure = Some(more_telling(failure, error)),
                    empty => return empty,
                },
            }
        }
        Lookup::Failed(failure.unwrap_or_else(|| self.no_answer(&NetError::NoConnections)))
    }

    fn failed(&self, error: &NetError) -> Lookup {
        match error {
            NetError::Dns(DnsError::NoRecordsFound(none)) => {
                self.empty(none.negative_ttl.map_or(EMPTY_REFRESH_MAX, seconds))
            }
            NetError::Dns(DnsError::ResponseCode(code)) => {
                Lookup::Failed(DiscoveryError::Refused {
                    name: Arc::clone(&self.name),
                    code: code.to_string().into(),
                })
            }
            NetError::Proto(_)
            | NetError::Truncated
            | NetError::ForeignClassRecord { .. }
            | NetError::QueryCaseMismatch => Lookup::Failed(self.bad_answer(error)),
            _ => Lookup::Failed(self.no_answer(error)),
        }
    }

    fn empty(&self, ttl: Duration) -> Lookup {
        Lookup::Empty {
            error: DiscoveryError::NoRecords {
                types: self.records.types(),
                name: Arc::clone(&self.name),
            },
            ttl,
        }
    }

    fn bad_answer(&self, cause: &dyn std::fmt::Display) -> DiscoveryError {
        DiscoveryError::BadAnswer {
            name: Arc::clone(&self.name),
            cause: cause.to_string().into(),
        }
    }

    fn no_answer(&self, cause: &NetError) -> DiscoveryError {
        DiscoveryError::NoAnswer {
            name: Arc::clone(&self.name),
            resolvers: self.resolvers.clone(),
            cause: cause.to_string().into(),
        }
    }
}

/// Chooses which of two failures to report. An error that a server has answered says more than the
/// silence of another server, so it is preferred.
fn more_telling(before: Option<DiscoveryError>, now: DiscoveryError) -> DiscoveryError {
    match before {
        Some(before) if matches!(now, DiscoveryError::NoAnswer { .. }) => before,
        _ => now,
    }
}

fn seconds(ttl: u32) -> Duration {
    Duration::from_secs(u64::from(ttl))
}
