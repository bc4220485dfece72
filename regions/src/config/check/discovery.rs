//! Checks `discovery` of a region: one method, or a list of several.

use std::net::SocketAddr;

use super::super::checked::DiscoveryConfig;
use super::super::host_port::is_host_name;
use super::super::problem::Problems;
use super::super::problem_kind::ProblemKind;
use super::super::read::{Field, Section, distinct};
use super::super::schema;
use crate::id::RegionName;

pub(super) const EXAMPLE: &str =
    "discovery = { method = \"dns-srv\", name = \"_shop._tcp.us-east.internal\" }";

#[derive(Clone, Copy)]
enum Method {
    DnsSrv,
    DnsA,
    Fixed,
}

/// Reads the methods, in their order in the file.
pub(super) fn check(field: Field, problems: &mut Problems) -> Option<Vec<DiscoveryConfig>> {
    if !field.is_list() {
        return Some(vec![method(field, problems)?]);
    }
    let items = field.list(EXAMPLE, problems)?;
    if items.is_empty() {
        field.report(ProblemKind::Empty { example: EXAMPLE }, problems);
    }
    // Reads all entries before it gives up, so that all problems are reported.
    let methods: Vec<_> = items
        .into_iter()
        .map(|item| method(item, problems))
        .collect();
    methods.into_iter().collect()
}

/// Reports regions that would find each other's nodes, such as a section that was copied and not
/// changed. The same DNS name at other resolvers may have other nodes.
pub(super) fn check_overlaps(
    regions: &[(RegionName, Vec<DiscoveryConfig>, Field)],
    problems: &mut Problems,
) {
    for (index, (_, methods, field)) in regions.iter().enumerate() {
        let earlier = regions.iter().take(index);
        let mut same = earlier.filter(|(_, theirs, _)| {
            let overlaps = |one| theirs.iter().any(|other| overlap(one, other));
            methods.iter().any(overlaps)
        });
        if let Some((region, ..)) = same.next() {
            let region = region.to_string();
            field.report(ProblemKind::SameNodes { region }, problems);
        }
    }
}

fn overlap(one: &DiscoveryConfig, other: &DiscoveryConfig) -> bool {
    match (one, other) {
        (DiscoveryConfig::Fixed { nodes }, DiscoveryConfig::Fixed { nodes: theirs }) => {
            nodes.iter().any(|node| theirs.contains(node))
        }
        _ => one == other,
    }
}

fn method(field: Field, problems: &mut Problems) -> Option<DiscoveryConfig> {
    let mut section = field.section(EXAMPLE, problems)?;
    let method = section.required("method", "method = \"dns-srv\"", problems)?;
    let methods = [
        ("dns-srv", Method::DnsSrv),
        ("dns-a", Method::DnsA),
        ("fixed", Method::Fixed),
    ];
    // The method decides which other keys are valid.
    match method.word(&methods, problems)? {
        Method::DnsSrv => dns_srv(section, problems),
        Method::DnsA => dns_a(section, problems),
        Method::Fixed => fixed(section, problems),
    }
}

fn dns_srv(mut section: Section, problems: &mut Problems) -> Option<DiscoveryConfig> {
    let example = "\"_shop._tcp.us-east.internal\"";
    let name = section.required("name", "name = \"_shop._tcp.us-east.internal\"", problems);
    let resolvers = section.optional("resolvers");
    section.finish(schema::DNS_SRV, problems);

    let name = name.and_then(|field| dns_name(&field, example, problems));
    let resolvers = self::resolvers(resolvers, problems);
    Some(DiscoveryConfig::DnsSrv {
        name: name?,
        resolvers: resolvers?,
    })
}

fn dns_a(mut section: Section, problems: &mut Problems) -> Option<DiscoveryConfig> {
    let name = section.required("name", "name = \"tasks.shop\"", problems);
    let port = section.required("port", "port = 7400", problems);
    let resolvers = section.optional("resolvers");
    section.finish(schema::DNS_A, problems);

    let name = name.and_then(|field| dns_name(&field, "\"tasks.shop\"", problems));
    let port = port.and_then(|field| field.integer("7400", 1..=65_535, problems));
    let resolvers = self::resolvers(resolvers, problems);
    Some(DiscoveryConfig::DnsA {
        name: name?,
        port: u16::try_from(port?).ok()?,
        resolvers: resolvers?,
    })
}

fn resolvers(field: Option<Field>, problems: &mut Problems) -> Option<Vec<SocketAddr>> {
    let Some(field) = field else {
        return Some(Vec::new());
    };
    let addrs = field
        .list("[\"10.0.0.53:53\"]", problems)?
        .into_iter()
        .filter_map(|item| Some((item.socket_addr("\"10.0.0.53:53\"", problems)?, item)))
        .collect();
    Some(distinct(addrs, problems))
}

fn dns_name(field: &Field, example: &'static str, problems: &mut Problems) -> Option<String> {
    let text = field.text(example, problems)?;
    let name = text.strip_suffix('.').unwrap_or(text).to_ascii_lowercase();
    if !is_host_name(&name) {
        let kind = ProblemKind::BadAddress {
            text: text.to_owned(),
            expected: "a DNS name",
            example,
        };
        field.report(kind, problems);
        return None;
    }
    Some(name)
}

fn fixed(mut section: Section, problems: &mut Problems) -> Option<DiscoveryConfig> {
    let example = "[\"10.0.0.1:7400\", \"10.0.0.2:7400\", \"10.0.0.3:7400\"]";
    let nodes = section.required("nodes", "nodes = [\"10.0.0.1:7400\"]", problems);
    section.finish(schema::FIXED, problems);

    let field = nodes?;
    let items = field.list(example, problems)?;
    if items.is_empty() {
        field.report(ProblemKind::Empty { example }, problems);
    }
    let nodes = items
        .into_iter()
        .filter_map(|item| Some((item.host_port("\"10.0.0.1:7400\"", problems)?, item)))
        .collect();
    Some(DiscoveryConfig::Fixed {
        nodes: distinct(nodes, problems),
    })
}
