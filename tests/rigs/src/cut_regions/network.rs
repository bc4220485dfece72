//! The network: a namespace for each node, a link from each to the hub, and the packets that the
//! hub drops.
//!
//! Node n of region r has the address 10.1.r.n.
//!
//! A cut is a routing rule of the hub that drops packets silently in both directions, or a link
//! that is down. Use this only inside [`namespaces`](super::namespaces).

use std::fmt::Write as _;
use std::io::{self, Write as _};
use std::net::{IpAddr, Ipv4Addr, SocketAddr};
use std::process::{Command, Stdio};

use super::namespaces::Unsupported;
use crate::three_regions::layout::{self, Layout, NodePlan};

/// The address of the hub, which the DNS server and the ledger share.
pub(super) const HUB: Ipv4Addr = Ipv4Addr::new(10, 9, 0, 1);
/// The port of each node, in its own namespace.
const PORT: u16 = 7400;
/// The address of the ledger.
pub(super) const LEDGER: SocketAddr = SocketAddr::new(IpAddr::V4(HUB), 7500);
/// The address at which a node answers operators, in its own namespace.
pub(super) const ADMIN: SocketAddr = SocketAddr::new(IpAddr::V4(Ipv4Addr::LOCALHOST), 7401);

/// Named namespaces are mounts. The script mounts a folder for them that only the driver's mount
/// namespace sees.
const HUB_SCRIPT: &str = "
mkdir -p /run/netns
mount -t tmpfs tmpfs /run/netns
echo 0 > /proc/sys/net/ipv4/conf/all/rp_filter
echo 1 > /proc/sys/net/ipv4/ip_forward
ip link set lo up
ip address add HUB/32 dev lo
";
const LINK_SCRIPT: &str = "
ip netns add NAME
ip link add LINK type veth peer name eth0 netns NAME
ip link set LINK up
ip route add IP dev LINK src HUB
";
const NODE_SCRIPT: &str = "
echo 0 > /proc/sys/net/ipv4/conf/all/rp_filter
ip link set lo up
ip link set eth0 up
ip address add IP/32 dev eth0
ip route add HUB dev eth0 src IP
ip route add 10.0.0.0/8 via HUB dev eth0 src IP
";

/// Plans the nodes, each in its own namespace. All of them call the singleton. Each region that may
/// host it has a till.
///
/// # Errors
///
/// None in practice: the numbers of regions and nodes fit into an address.
pub(super) fn nodes() -> io::Result<Vec<NodePlan>> {
    let mut nodes = layout::nodes(|region, number| {
        let octet = |at: usize| u8::try_from(at).map_err(io::Error::other);
        Ok(([10, 1, octet(region)?, octet(number)?], PORT).into())
    })?;
    for node in &mut nodes {
        node.calls = true;
        node.till = layout::HOMES.contains(&node.region);
        node.via = inside(&node.name);
    }
    Ok(nodes)
}

/// Creates all namespaces and links.
///
/// # Errors
///
/// The kernel or a tool lacks something.
pub(super) fn create(nodes: &[NodePlan]) -> Result<(), Unsupported> {
    sh(&[], &HUB_SCRIPT.replace("HUB", &HUB.to_string()))?;
    nodes.iter().try_for_each(add)
}

/// Creates the namespace and the link of one node.
///
/// # Errors
///
/// As [`create`].
pub(super) fn add(node: &NodePlan) -> Result<(), Unsupported> {
    let fill = |script: &str| {
        script
            .replace("HUB", &HUB.to_string())
            .replace("NAME", &node.name)
            .replace("LINK", &link(node))
            .replace("IP", &node.listen.ip().to_string())
    };
    sh(&[], &fill(LINK_SCRIPT))?;
    sh(&inside(&node.name), &fill(NODE_SCRIPT))
}

/// Removes the namespace and the link of one node, whose process has ended.
///
/// # Errors
///
/// As [`create`].
pub(super) fn remove(node: &NodePlan) -> Result<(), Unsupported> {
    let (link, name) = (link(node), &node.name);
    sh(
        &[],
        &format!("ip link delete {link}\nip netns delete {name}"),
    )
}

/// Returns a machine like this one, with another name and another number in its address.
pub(super) fn other_machine(node: &NodePlan, name: &str, number: u8) -> NodePlan {
    let IpAddr::V4(ip) = node.listen.ip() else {
        unreachable!("layouts have IPv4 addresses only")
    };
    let [a, b, region, _] = ip.octets();
    NodePlan {
        name: name.to_owned(),
        listen: ([a, b, region, number], PORT).into(),
        via: inside(name),
        ..node.clone()
    }
}

/// One end of a cut.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Side<'a> {
    /// A whole region.
    Region(&'a str),
    /// One node.
    Node(&'a str),
}

/// Drops all packets between the two sides of each pair, in both directions.
///
/// # Errors
///
/// `ip` failed in the hub; then it is unknown what is cut.
pub(super) fn cut(layout: &Layout, pairs: &[(Side<'_>, Side<'_>)]) -> Result<(), Unsupported> {
    rules(layout, "add", pairs)
}

/// Ends the cut between these pairs.
///
/// # Errors
///
/// As [`cut`].
pub(super) fn heal(layout: &Layout, pairs: &[(Side<'_>, Side<'_>)]) -> Result<(), Unsupported> {
    rules(layout, "delete", pairs)
}

/// Takes the link of a node down. The node then reaches nothing.
///
/// # Errors
///
/// As [`cut`].
pub(super) fn link_down(node: &NodePlan) -> Result<(), Unsupported> {
    sh(&[], &format!("ip link set {} down", link(node)))
}

/// Takes the link of a node up again, and restores the hub's route, which was lost with the link.
///
/// # Errors
///
/// As [`cut`].
pub(super) fn link_up(node: &NodePlan) -> Result<(), Unsupported> {
    let (link, ip) = (link(node), node.listen.ip());
    sh(
        &[],
        &format!("ip link set {link} up\nip route replace {ip} dev {link} src {HUB}"),
    )
}

fn rules(layout: &Layout, verb: &str, pairs: &[(Side<'_>, Side<'_>)]) -> Result<(), Unsupported> {
    let mut batch = String::from("ip -batch - <<END\n");
    for (one, other) in pairs {
        let (one, other) = (prefix(layout, *one), prefix(layout, *other));
        for (from, to) in [(&one, &other), (&other, &one)] {
            // Writing to a string never fails.
            let _written = writeln!(
                batch,
                "rule {verb} priority 1000 from {from} to {to} blackhole"
            );
        }
    }
    sh(&[], &(batch + "END\n"))
}

fn prefix(layout: &Layout, side: Side<'_>) -> String {
    let (node, bits) = match side {
        Side::Region(region) => (layout.region(region).next(), 24),
        Side::Node(name) => (layout.node(name), 32),
    };
    let ip = node.expect("sides are named as in the layout").listen.ip();
    let IpAddr::V4(ip) = ip else {
        unreachable!("layouts have IPv4 addresses only")
    };
    let [a, b, c, d] = ip.octets();
    format!("{a}.{b}.{c}.{}/{bits}", if bits == 24 { 0 } else { d })
}

/// The name of the hub's end of a node's link. The kernel allows 15 characters.
fn link(node: &NodePlan) -> String {
    format!("n-{}", node.name)
}

/// The command that starts a program in this node's namespace.
fn inside(name: &str) -> Vec<String> {
    [
        "nsenter".to_owned(),
        format!("--net=/run/netns/{name}"),
        "--".to_owned(),
    ]
    .to_vec()
}

/// Runs a shell script. It stops at the first command that fails.
fn sh(via: &[String], script: &str) -> Result<(), Unsupported> {
    let shell = ["sh".to_owned(), "-e".to_owned()];
    let words: Vec<&String> = via.iter().chain(&shell).collect();
    let ran = || -> io::Result<std::process::Output> {
        let mut child = Command::new(words[0])
            .args(&words[1..])
            .stdin(Stdio::piped())
            .stdout(Stdio::null())
            .stderr(Stdio::piped())
            .spawn()?;
        // Dropping stdin at once ends the script.
        child
            .stdin
            .take()
            .map_or(Ok(()), |mut stdin| stdin.write_all(script.as_bytes()))?;
        child.wait_with_output()
    };
    match ran() {
        Ok(output) if output.status.success() => Ok(()),
        Ok(output) => Err(Unsupported(format!(
            "the network cannot be created or changed: {}",
            String::from_utf8_lossy(&output.stderr).trim()
        ))),
        Err(error) => Err(Unsupported(format!("it cannot run sh: {error}"))),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn every_node_has_an_address_and_a_short_link() {
        let nodes = nodes().unwrap();
        for node in &nodes {
            assert!(link(node).len() < 16, "{node:?}");
        }
        assert_eq!(nodes[5].listen, SocketAddr::from(([10, 1, 2, 3], PORT)));
    }

    #[test]
    fn a_side_is_a_prefix() {
        let dir = tempfile::tempdir().unwrap();
        let layout = Layout::of(dir.path(), nodes().unwrap(), (LEDGER, LEDGER, ADMIN)).unwrap();
        assert_eq!(prefix(&layout, Side::Region("us-west")), "10.1.2.0/24");
        assert_eq!(prefix(&layout, Side::Node("us-west-3")), "10.1.2.3/32");
    }
}
