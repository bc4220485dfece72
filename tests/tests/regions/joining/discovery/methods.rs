//! The ways to name a region's nodes: SRV records behind aliases, addresses, and several methods.

use super::*;

#[tokio::test]
async fn srv_records_are_found_behind_aliases() {
    let server = DnsServer::start().await.expect("a free port");
    let mut records = nodes(60, &[1, 2]);
    let (one, two) = ("shop.us-east.internal", "_alias._tcp.us-east.internal");
    records.extend([Record::cname(one, 60, two), Record::cname(two, 60, SERVICE)]);
    server.set_zone(ZONE, records).await;
    let (_discovery, mut contacts) = discover(DiscoveryConfig::DnsSrv {
        name: one.into(),
        resolvers: vec![server.addr()],
    });
    let found = until(&mut contacts, |contacts| contacts.answered).await;
    assert_eq!((listed(&found), found.last_error), (addrs(&[1, 2]), None));
}

fn dns_a(name: &str, server: &DnsServer) -> DiscoveryConfig {
    DiscoveryConfig::DnsA {
        name: name.into(),
        port: 7400,
        resolvers: vec![server.addr()],
    }
}

#[tokio::test]
async fn each_address_of_a_name_is_a_node() {
    let server = DnsServer::start().await.expect("a free port");
    let (name, alias) = ("tasks.us-east.internal", "shop.us-east.internal");
    let records = [
        Record::a(name, 60, [10, 0, 0, 1]),
        Record::a(name, 60, [10, 0, 0, 2]),
        Record::aaaa(name, 60, [0xfd00, 0, 0, 0, 0, 0, 0, 3]),
        Record::cname(alias, 60, name),
    ];
    server.set_zone(ZONE, records).await;
    for name in [name, alias] {
        let (_discovery, mut contacts) = discover(dns_a(name, &server));
        let found = until(&mut contacts, |contacts| contacts.answered).await;
        let targets: Vec<_> = found.listed().map(|node| node.target.to_string()).collect();
        assert_eq!(
            targets,
            ["10.0.0.1:7400", "10.0.0.2:7400", "[fd00::3]:7400"],
            "{name}"
        );
        assert_eq!(found.last_error, None);
    }
}

#[tokio::test]
async fn one_kind_of_addresses_is_enough() {
    let server = DnsServer::start().await.expect("a free port");
    let name = "tasks.us-east.internal";
    server
        .set_zone(ZONE, [Record::a(name, 60, [127, 0, 0, 1])])
        .await;
    let (_discovery, mut contacts) = discover(dns_a(name, &server));
    let found = until(&mut contacts, |contacts| contacts.answered).await;
    assert_eq!((found.all.len(), found.last_error), (1, None));
}

#[tokio::test]
async fn a_name_without_addresses_is_no_records() {
    let server = DnsServer::start().await.expect("a free port");
    server.set_zone(ZONE, nodes(60, &[1])).await;
    let (_discovery, mut contacts) = discover(dns_a(SERVICE, &server));
    let (_, error) = until_error(&mut contacts).await;
    let expected = DiscoveryError::NoRecords {
        types: "A or AAAA",
        name: SERVICE.into(),
    };
    assert_eq!(error, expected);
}

#[tokio::test]
async fn the_contacts_of_all_methods_are_joined_and_none_waits_for_another() {
    let silent = DnsServer::start().await.expect("a free port");
    silent.set_zone(ZONE, nodes(60, &[1, 2])).await;
    silent.set_fault(ZONE, Fault::Silence).await;
    let fixed = DiscoveryConfig::Fixed {
        nodes: vec![HostPort::from(addr(7))],
    };
    let (_discovery, mut contacts) = discover_by(&[config(&[silent.addr()]), fixed]);
    until(&mut contacts, |contacts| listed(contacts) == addrs(&[7])).await;
    silent.set_fault(ZONE, Fault::None).await;
    until(&mut contacts, |contacts| {
        listed(contacts) == addrs(&[1, 2, 7]) && contacts.last_error.is_none()
    })
    .await;
}
