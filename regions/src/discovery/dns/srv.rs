//! Looks up the SRV records of a name, and the addresses of their targets.
//!
//! All records are used, whatever their priority and weight. Those fields serve to balance load,
//! which does not matter here, because a contact is only an address to try. Addresses come from the
//! answer's additional section or, if they are missing there, from separate lookups.

use std::collections::{BTreeMap, BTreeSet};
use std::net::{IpAddr, SocketAddr};
use std::time::Duration;

use tokio::task::JoinSet;
use trust_dns_resolver::TokioResolver;
use trust_dns_resolver::lookup::Lookup as DnsAnswer;
use trust_dns_resolver::net::NetError;
use trust_dns_resolver::proto::rr::{Name, RData, RecordType};

use crate::id::HostPort;

use super::super::cache::{CONTACTS_MAX, REFRESH_MAX};
use super::{Found, seconds};

/// Number of targets that are resolved at the same time.
const RESOLVE_CONCURRENCY: usize = 8;
/// Timeout for resolving all targets. The next lookup resolves those that are missing.
const RESOLVE_TIMEOUT: Duration = Duration::from_secs(5);
/// Longest chain of CNAME records that is followed.
const CNAMES_MAX: usize = 8;

/// The addresses of a target, with their shortest TTL.
type Addresses = (BTreeSet<IpAddr>, Duration);

pub(super) async fn lookup(client: &TokioResolver, name: &Name) -> Result<Found, NetError> {
    let (answer, mut ttl) = follow(client, name).await?;
    let glue = addresses(&answer);
    let mut found = BTreeMap::new();
    let mut bare: BTreeMap<Name, Vec<u16>> = BTreeMap::new();
    for (name, port) in targets(&answer, &mut ttl) {
        match glue.get(&name) {
            Some((ips, glue_ttl)) => {
                ttl = ttl.min(*glue_ttl);
                found.insert(host_port(&name, port), socket_addrs(ips, port));
            }
            None => bare.entry(name).or_default().push(port),
        }
    }
    for (name, (ips, resolved_ttl)) in resolve(client, bare.keys().cloned().collect()).await {
        ttl = ttl.min(resolved_ttl);
        for port in bare.remove(&name).unwrap_or_default() {
            found.insert(host_port(&name, port), socket_addrs(&ips, port));
        }
    }
    for (name, ports) in bare {
        found.extend(
            ports
                .into_iter()
                .map(|port| (host_port(&name, port), BTreeSet::new())),
        );
    }
    Ok(Found {
        targets: found,
        ttl,
    })
}

/// Looks up the SRV records of `name`, or of the name that its CNAME records lead to. Also returns
/// the shortest TTL of those CNAME records.
///
/// The resolver library cannot follow a CNAME to SRV records: it mistakes the target of an SRV
/// record for the next name to look up, and fails. So after a failure, this function asks for the
/// CNAME and follows it.
async fn follow(client: &TokioResolver, name: &Name) -> Result<(DnsAnswer, Duration), NetError> {
    let (mut name, mut ttl) = (name.clone(), REFRESH_MAX);
    let mut followed = 0;
    loop {
        let failure = match client.lookup(name.clone(), RecordType::SRV).await {
            Ok(answer) => return Ok((answer, ttl)),
            Err(failure) => failure,
        };
        // If the server has not answered at all, the query for the CNAME would time out too.
        if followed == CNAMES_MAX || !matches!(failure, NetError::Dns(_)) {
            return Err(failure);
        }
        let aliases = client.lookup(name.clone(), RecordType::CNAME).await;
        let alias = aliases
            .iter()
            .flat_map(DnsAnswer::answers)
            .find_map(|record| {
                let RData::CNAME(target) = &record.data else {
                    return None;
                };
                (record.name == name).then(|| (target.0.clone(), record.ttl))
            });
        let Some((target, alias_ttl)) = alias else {
            return Err(failure);
        };
        (name, ttl) = (target, ttl.min(seconds(alias_ttl)));
        followed += 1;
    }
}

/// Returns the targets of the SRV records in the answer, and lowers `ttl` to the shortest TTL of
/// those records. The target "." is left out, because it means that there is no such service (RFC
/// 2782).
fn targets(answer: &DnsAnswer, ttl: &mut Duration) -> BTreeSet<(Name, u16)> {
    let mut targets = BTreeSet::new();
    for record in answer.answers() {
        if let RData::SRV(srv) = &record.data {
            *ttl = (*ttl).min(seconds(record.ttl));
            if !srv.target.is_root() && srv.port != 0 {
                targets.insert((srv.target.to_lowercase(), srv.port));
            }
        }
    }
    targets
}

/// Returns the addresses in the answer by name, each with its shortest TTL.
fn addresses(answer: &DnsAnswer) -> BTreeMap<Name, Addresses> {
    let mut found: BTreeMap<Name, Addresses> = BTreeMap::new();
    for record in answer.additionals().iter().chain(answer.answers()) {
        if let Some(ip) = record.data.ip_addr() {
            let unknown = || (BTreeSet::new(), REFRESH_MAX);
            let (ips, ttl) = found
                .entry(record.name.to_lowercase())
                .or_insert_with(unknown);
            ips.insert(ip);
            *ttl = (*ttl).min(seconds(record.ttl));
        }
    }
    found
}

/// Resolves several targets at a time. Leaves out those that fail, because their failure says
/// nothing about the region.
async fn resolve(client: &TokioResolver, names: Vec<Name>) -> BTreeMap<Name, Addresses> {
    let mut found = BTreeMap::new();
    let mut names = names.into_iter().take(CONTACTS_MAX);
    let mut running = JoinSet::new();
    let all = async {
        loop {
            while running.len() < RESOLVE_CONCURRENCY {
                let Some(name) = names.next() else { break };
                let client = client.clone();
                running.spawn(async move { (client.lookup_ip(name.clone()).await, name) });
            }
            match running.join_next().await {
                None => return,
                Some(Ok((Ok(answer), name))) => {
                    let records = answer.as_lookup().answers();
                    let ttl = records
                        .iter()
                        .map(|record| seconds(record.ttl))
                        .min()
                        .unwrap_or(REFRESH_MAX);
                    found.insert(name, (answer.iter().collect(), ttl));
                }
                Some(Ok((Err(error), name))) => {
                    tracing::debug!(%name, error = error.to_string(), "cannot resolve a target of the SRV answer");
                }
                Some(Err(_)) => {}
            }
        }
    };
    let _ = tokio::time::timeout(RESOLVE_TIMEOUT, all).await;
    found
}

fn host_port(name: &Name, port: u16) -> HostPort {
    let text = name.to_ascii();
    HostPort {
        host: text.strip_suffix('.').unwrap_or(&text).to_owned(),
        port,
    }
}

fn socket_addrs(ips: &BTreeSet<IpAddr>, port: u16) -> BTreeSet<SocketAddr> {
    ips.iter().map(|ip| SocketAddr::new(*ip, port)).collect()
}
