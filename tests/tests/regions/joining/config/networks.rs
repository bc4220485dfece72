//! Settings that networks of different platforms need, in `regions.toml` and in the environment.

use super::*;

#[test]
fn a_region_can_have_several_methods_of_discovery() {
    let one = "{ method = \"fixed\", nodes = [\"10.2.0.1:7400\", \"web3.internal:7400\"] }";
    let two = "[{ method = \"dns-a\", name = \"tasks.shop\", port = 7400 }, \
               { method = \"fixed\", nodes = [\"10.2.0.1:7400\"] }]";
    let config = Config::parse(&GOOD.replace(one, two), "regions.toml");
    let config = config.expect("a list is allowed");
    assert_eq!(
        config.regions["eu-central"].discovery,
        [
            DiscoveryConfig::DnsA {
                name: "tasks.shop".into(),
                port: 7400,
                resolvers: Vec::new(),
            },
            DiscoveryConfig::Fixed {
                nodes: vec![HostPort {
                    host: "10.2.0.1".into(),
                    port: 7400
                }]
            }
        ]
    );
}

#[test]
fn two_regions_do_not_find_the_same_nodes() {
    let copied = "method = \"dns-srv\", name = \"_shop._tcp.us-east.internal\"";
    assert_eq!(
        problems_with(
            "method = \"fixed\", nodes = [\"10.2.0.1:7400\", \"web3.internal:7400\"]",
            copied
        ),
        "regions.toml:14:13: regions.us-east.discovery: it finds nodes of the region \"eu-central\", \
         and a node belongs to one region; \
         write instead: a DNS name or a list that has the nodes of this region only"
    );
}

#[test]
fn service_links_of_kubernetes_are_no_mistakes() {
    let links = [
        ("QUORATE_SERVICE_HOST", "10.0.0.7"),
        ("QUORATE_SERVICE_PORT", "7400"),
        ("QUORATE_SERVICE_PORT_NODE", "7400"),
        ("QUORATE_PORT", "tcp://10.0.0.7:7400"),
        ("QUORATE_PORT_7400_TCP_ADDR", "10.0.0.7"),
        ("QUORATE_WEB_SERVICE_HOST", "10.0.0.8"),
        ("QUORATE_WEB_PORT", "tcp://10.0.0.8:80"),
    ];
    with_env(&links).expect("these variables are not for Quorate");
    let alone = with_env(&links[3..4]).expect_err("there is no such Service");
    assert!(alone.to_string().contains("QUORATE_PORT"), "{alone}");
}

#[test]
fn the_variable_that_names_the_file_is_no_mistake() {
    with_env(&[("QUORATE_CONFIG", "regions.toml")]).expect("the command `quorate` reads it");
    with_env(&[("QUORATE_CONFIGS", "regions.toml")]).expect_err("it is misspelt");
}
