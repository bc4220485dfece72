//! Variables of the environment, which override the file.

use super::*;

#[test]
fn the_environment_overrides_the_file() {
    let config = with_env(&[
        ("PATH", "/bin"),
        ("QUORATE_CLUSTER_NAME", "other"),
        ("QUORATE_NODE_REGION", "us-west"),
        ("QUORATE_NODE_ADVERTISE", "web3:1"),
        ("QUORATE_TIMINGS_LEASE", "6s"),
        ("QUORATE_TIMINGS_CLOCK_DRIFT_PPM", "500"),
        ("QUORATE_FORMATION_STABLE_MARGIN", "1s"),
        ("QUORATE_REGIONS_US_EAST_INITIAL_VOTERS", "a, b,c"),
        ("QUORATE_REGIONS_US_WEST_WITNESS", "false"),
        ("QUORATE_REGIONS_US_WEST_VOTERS", "5"),
        (
            "QUORATE_REGIONS_US_EAST_DISCOVERY_RESOLVERS",
            "127.0.0.1:53,127.0.0.1:54",
        ),
        ("QUORATE_SINGLETONS_PER_REGION_HOME", "us-west"),
    ])
    .expect("every one of these is a key");
    assert_eq!(config.cluster.name.as_str(), "other");
    assert_eq!(config.node.region, region("us-west"));
    assert_eq!(config.node.advertise.to_string(), "web3:1");
    assert_eq!(config.timings.lease, Duration::from_secs(6));
    assert_eq!(config.timings.clock_drift_ppm, 500);
    assert_eq!(config.formation.stable_margin, Duration::from_secs(1));
    assert_eq!(config.regions["us-west"].voters, 5);
    let east = &config.regions["us-east"];
    assert_eq!(
        east.initial_voters
            .iter()
            .flatten()
            .map(NodeName::as_str)
            .collect::<Vec<_>>(),
        ["a", "b", "c"]
    );
    assert!(
        matches!(&east.discovery[..], [DiscoveryConfig::DnsSrv { resolvers, .. }] if resolvers.len() == 2)
    );
    assert_eq!(config.singletons["per_region"].home, [region("us-west")]);
}

#[test]
fn the_environment_may_set_everything_except_the_names_of_regions() {
    let file = tempfile::NamedTempFile::new().expect("a temporary file");
    std::fs::write(file.path(), "[regions.us-east]").expect("the temporary file can be written");
    let vars = [
        ("QUORATE_CLUSTER_NAME", "shop"),
        ("QUORATE_NODE_REGION", "us-east"),
        ("QUORATE_NODE_LISTEN", "127.0.0.1:7400"),
        ("QUORATE_NODE_DATA_DIR", "data"),
        ("QUORATE_REGIONS_US_EAST_VOTERS", "1"),
        ("QUORATE_REGIONS_US_EAST_DISCOVERY_METHOD", "fixed"),
        ("QUORATE_REGIONS_US_EAST_DISCOVERY_NODES", "127.0.0.1:7400"),
    ];
    let vars = vars
        .into_iter()
        .map(|(name, value)| (name.to_owned(), value.to_owned()));
    let config = Config::load_with_env(file.path(), vars).expect("nothing is missing");
    assert_eq!(config.own_region().map(|own| own.voters), Some(1));
}

#[test]
fn a_problem_in_a_variable_names_the_variable() {
    let error = with_env(&[
        ("QUORATE_NODE_REGOIN", "us-west"),
        ("QUORATE_COLOUR", "red"),
        ("QUORATE_TIMINGS_LEASE", "soon"),
        ("QUORATE_REGIONS_EU_CENTRAL_VOTERS", "many"),
        ("QUORATE_REGIONS_MARS_VOTERS", "3"),
        ("QUORATE_TLS_CA", "ca.pem"),
    ])
    .expect_err("none of these is right");
    assert_eq!(
        error.to_string(),
        "QUORATE_COLOUR: no such variable; names that begin with QUORATE_ override keys of the file; \
         write instead: QUORATE_<SECTION>_<KEY>, for a section and a key that exist, or nothing\n\
         QUORATE_NODE_REGOIN: no such variable; did you mean `QUORATE_NODE_REGION`? write instead: QUORATE_NODE_REGION\n\
         QUORATE_REGIONS_EU_CENTRAL_VOTERS: regions.eu-central.voters: an integer is needed, \
         this is a variable's text; write instead: 3\n\
         QUORATE_REGIONS_MARS_VOTERS: no such variable; names that begin with QUORATE_ override keys of the file; \
         write instead: QUORATE_<SECTION>_<KEY>, for a section and a key that exist, or nothing\n\
         QUORATE_TIMINGS_LEASE: timings.lease: \"soon\" is not a duration; \
         write instead: a number and ms, s, m, h or d, such as \"4s\"\n\
         QUORATE_TLS_CA: tls.cert: missing; write instead: cert = \"/etc/shop/node.pem\" in [tls]\n\
         QUORATE_TLS_CA: tls.key: missing; write instead: key = \"/etc/shop/node.key\" in [tls]"
    );
}

#[test]
fn a_variable_that_matches_two_keys_is_refused() {
    let file = tempfile::NamedTempFile::new().expect("a temporary file");
    std::fs::write(file.path(), format!("{GOOD}\n[singletons.per-region]\n"))
        .expect("the file can be written");
    let vars = [(
        "QUORATE_SINGLETONS_PER_REGION_SCOPE".to_owned(),
        "global".to_owned(),
    )];
    let error = Config::load_with_env(file.path(), vars.into_iter()).expect_err("it is ambiguous");
    assert_eq!(
        error.to_string(),
        "QUORATE_SINGLETONS_PER_REGION_SCOPE: it matches both `singletons.per-region.scope` and \
         `singletons.per_region.scope`; write instead: the key, in the file"
    );
}
