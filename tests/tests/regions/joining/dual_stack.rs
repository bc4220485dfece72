//! A node with an IPv4 and an IPv6 address in DNS is one node.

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
