//! A node with several addresses in DNS, such as an IPv4 and an IPv6 address, is one node.

use std::net::{Ipv4Addr, TcpListener};

use quorate_regions::{Cluster, Config};
use rigs::dns::{DnsServer, Record};
use tests::PATIENCE;

const NAME: &str = "tasks.shop.test";

/// Forms a region of one node. Its IPv6 address is a mapped one, so the machine needs no IPv6.
async fn form(ipv6_leads_to: Ipv4Addr) {
    let dir = tempfile::tempdir().expect("a directory");
    let dns = DnsServer::start().await.expect("a DNS server");
    let records = vec![
        Record::a(NAME, 1, [127, 0, 0, 1]),
        Record::aaaa(NAME, 1, ipv6_leads_to.to_ipv6_mapped()),
    ];
    dns.set_zone("shop.test", records).await;
    let addr = TcpListener::bind("127.0.0.1:0").and_then(|held| held.local_addr());
    let addr = addr.expect("a free port");
    let text = format!(
        "cluster.name = 'dual'\n\
         formation.stable_margin = '200ms'\n\
         node = {{ name = 'a', region = 'east', listen = '{addr}', data_dir = '{}' }}\n\
         regions.east = {{ voters = 1, discovery = {{ method = 'dns-a', name = '{NAME}', port = {}, resolvers = ['{}'] }} }}",
        dir.path().display(),
        addr.port(),
        dns.addr()
    );
    let config = Config::parse(&text, "test.toml").expect("a valid configuration");
    let joined = tokio::time::timeout(PATIENCE, Cluster::builder(config).join()).await;
    let cluster = joined.expect("the region forms").expect("the node joins");
    cluster.leave().await.expect("the node leaves");
}

#[tokio::test]
async fn a_region_forms_when_its_node_answers_at_both_addresses() {
    form(Ipv4Addr::LOCALHOST).await;
}

#[tokio::test]
async fn a_region_forms_when_its_node_listens_at_one_of_both_addresses() {
    form(Ipv4Addr::new(127, 0, 0, 2)).await;
}

/// The first address of the node's name leads nowhere, and the node does not advertise that name.
#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_node_whose_name_has_an_old_address_too_joins() {
    let dir = tempfile::tempdir().expect("a directory");
    let port = TcpListener::bind("127.0.0.2:0").and_then(|held| held.local_addr());
    let port = port.expect("a free port").port();
    let dns = DnsServer::start().await.expect("a free port");
    let records = [
        Record::srv("_shop._tcp.east.test", 1, "a.east.test", port),
        Record::a("a.east.test", 1, [127, 0, 0, 1]),
        Record::a("a.east.test", 1, [127, 0, 0, 2]),
    ];
    dns.set_zone("east.test", records).await;
    let text = format!(
        "cluster.name = 'alone'\n\
         node = {{ name = 'a', region = 'east', listen = '127.0.0.2:{port}', data_dir = '{}' }}\n\
         formation.stable_margin = '200ms'\n\
         regions.east = {{ voters = 1, discovery = \
         {{ method = 'dns-srv', name = '_shop._tcp.east.test', resolvers = ['{}'] }} }}",
        dir.path().display(),
        dns.addr()
    );
    let config = Config::parse(&text, "test.toml").expect("a valid configuration");
    let joined = tokio::time::timeout(PATIENCE, Cluster::builder(config).join());
    let cluster = joined.await.expect("not in time").expect("it joins");
    cluster.leave().await.expect("nothing is stuck");
}
