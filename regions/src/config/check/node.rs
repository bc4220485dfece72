//! Checks `[node]`.

use std::net::SocketAddr;

use super::super::problem_kind::ProblemKind;
use super::super::raw::Value;
use super::super::read::Field;
use crate::id::HostPort;

use super::super::schema::{NodeConfig, NodeKeys};
use super::regions::Regions;
use crate::id::{NAME_BYTES_MAX, NodeName};

pub(super) fn check(
    mut keys: NodeKeys,
    regions: &Regions,
    has_tls: bool,
    host_name: &str,
) -> Option<NodeConfig> {
    keys.region.read_by(|field| regions.find(field));
    let mut listen = keys.listen.get();
    if let Some(listen) = listen.take_if(|listen| !has_tls && is_public(*listen)) {
        keys.listen.report(ProblemKind::Insecure { listen });
    }
    // Read before `name`, so that the keys that every node needs are reported first.
    keys.data_dir.get();
    // If the address is invalid, that is already reported. Continue with a placeholder.
    let listen = listen.unwrap_or_else(|| SocketAddr::from(([127, 0, 0, 1], 1)));
    // With port 0, the default name would be the same for all such nodes of a machine.
    if listen.port() != 0 {
        keys.name.default = derived_name(host_name, listen.port());
    }
    keys.advertise.default = Some(derived_advertise(host_name, listen));
    let node = keys.read()?;
    let voters = regions
        .valid
        .get(&node.region)
        .and_then(|it| it.initial_voters.as_ref());
    if !node.records && voters.is_some_and(|it| it.contains(&node.name)) {
        let with = "this node's name in initial_voters";
        keys.records.report(ProblemKind::Excluded { with });
    }
    Some(node)
}

/// Returns whether `listen` is a valid address that other machines can reach. Reports nothing.
pub(super) fn listens_publicly(keys: &NodeKeys) -> bool {
    let written = written_text(keys.listen.written.as_ref());
    written.parse().is_ok_and(is_public)
}

/// Returns the text of a key, which is empty if the key has none. Reports nothing.
pub(super) fn written_text(field: Option<&Field>) -> &str {
    match field.map(|it| &it.raw.value) {
        Some(Value::Text(text) | Value::Variable(text)) => text,
        _ => "",
    }
}

/// Whether other machines can reach a listener at this address.
pub(crate) fn is_public(listen: SocketAddr) -> bool {
    !listen.ip().to_canonical().is_loopback()
}

/// Returns the host name up to its first dot, a hyphen and the port. Characters that a name cannot
/// have become hyphens.
fn derived_name(host_name: &str, port: u16) -> Option<NodeName> {
    let port = format!("-{port}");
    let label = host_name
        .split('.')
        .next()
        .unwrap_or_default()
        .to_ascii_lowercase();
    let label = label.replace(|c: char| !c.is_ascii_alphanumeric(), "-");
    let label = label.trim_matches('-');
    let label = label
        .get(..label.len().min(NAME_BYTES_MAX - port.len()))
        .unwrap_or_default();
    let label = if label.is_empty() { "node" } else { label };
    NodeName::new(&format!("{label}{port}")).ok()
}

fn derived_advertise(host_name: &str, listen: SocketAddr) -> HostPort {
    if listen.ip().is_unspecified() && !host_name.is_empty() {
        HostPort {
            host: host_name.to_ascii_lowercase(),
            port: listen.port(),
        }
    } else {
        HostPort::from(listen)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_node_without_a_name_gets_one_from_its_host_and_port() {
        for (host, name) in [
            ("web3", "web3-7400"),
            ("Web3.us-east.internal", "web3-7400"),
            ("my_box", "my-box-7400"),
            ("", "node-7400"),
            ("ümlaut", "mlaut-7400"),
            ("--", "node-7400"),
        ] {
            assert_eq!(
                derived_name(host, 7400)
                    .map(|name| name.to_string())
                    .as_deref(),
                Some(name),
                "{host}"
            );
        }
        let long = derived_name(&"x".repeat(300), 65535).map(|name| name.as_str().len());
        assert_eq!(long, Some(NAME_BYTES_MAX));
    }

    #[test]
    fn what_is_advertised_can_be_dialled() {
        let listen = |text: &str| text.parse::<SocketAddr>().expect("an address in a test");
        assert_eq!(
            derived_advertise("web3", listen("127.0.0.1:7400")).to_string(),
            "127.0.0.1:7400"
        );
        assert_eq!(
            derived_advertise("web3", listen("0.0.0.0:7400")).to_string(),
            "web3:7400"
        );
        assert_eq!(
            derived_advertise("web3", listen("[::]:7400")).to_string(),
            "web3:7400"
        );
    }
}
