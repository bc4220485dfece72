//! Looks up the A and AAAA records of a name. Each address is a contact, at the same port.

use std::collections::{BTreeMap, BTreeSet};
use std::net::SocketAddr;

use trust_dns_resolver::TokioResolver;
use trust_dns_resolver::net::{DnsError, NetError};
use trust_dns_resolver::proto::rr::{Name, RecordType};

use crate::id::HostPort;

use super::super::cache::REFRESH_MAX;
use super::{Found, seconds};

/// Asks for A and AAAA records at the same time. The lookup succeeds if either kind has addresses,
/// because many servers answer with an error for the kind that they do not have.
pub(super) async fn lookup(
    client: &TokioResolver,
    name: &Name,
    port: u16,
) -> Result<Found, NetError> {
    let (v4, v6) = tokio::join!(
        client.lookup(name.clone(), RecordType::A),
        client.lookup(name.clone(), RecordType::AAAA),
    );
    let mut targets = BTreeMap::new();
    let mut ttl = REFRESH_MAX;
    let mut failure = None;
    for answer in [v4, v6] {
        match answer {
            Ok(answer) => {
                for record in answer.answers() {
                    ttl = ttl.min(seconds(record.ttl));
                    if let Some(ip) = record.data.ip_addr() {
                        let addr = SocketAddr::new(ip, port);
                        targets.insert(HostPort::from(addr), BTreeSet::from([addr]));
                    }
                }
            }
            // Prefer a real failure to "no records". If one kind has no records and the lookup of
            // the other kind has failed, the name may still have addresses.
            Err(error) => {
                if !matches!(failure, Some(ref known) if !is_empty(known)) {
                    failure = Some(error);
                }
            }
        }
    }
    match failure {
        Some(error) if targets.is_empty() => Err(error),
        _ => Ok(Found { targets, ttl }),
    }
}

fn is_empty(error: &NetError) -> bool {
    matches!(error, NetError::Dns(DnsError::NoRecordsFound(_)))
}
