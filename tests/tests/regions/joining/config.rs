//! `regions.toml`: what is accepted, and which message each mistake gets.

use std::time::Duration;

use quorate_protocol::id::{HostPort, SingletonScope};
use quorate_regions::Config;
use quorate_regions::config::sections::{DiscoveryConfig, Failback, Overrun, Timings, TlsConfig};
use quorate_regions::config::{ConfigError, NodeName, RegionName};

mod databases;
mod environment;
mod lost_group;
mod networks;
mod paths;
mod places;
mod random_input;
mod stores;
mod survival;
mod syntax;

const GOOD: &str = r#"
[cluster]
name = "shop"

[node]
name = "us-east-1"
region = "us-east"
listen = "127.0.0.1:7400"
data_dir = "/var/lib/shop"

[regions.us-east]
voters = 3
initial_voters = ["us-east-1", "us-east-2", "us-east-3"]
discovery = { method = "dns-srv", name = "_shop._tcp.us-east.internal" }

[regions.us-west]
voters = 3
discovery = { method = "dns-srv", name = "_Shop._tcp.US-west.internal.", resolvers = ["10.0.0.53:53", "[::1]:5353"] }

[regions.eu-central]
voters = 1
witness = true
discovery = { method = "fixed", nodes = ["10.2.0.1:7400", "web3.internal:7400"] }

[singletons.billing]
home = ["us-west", "us-east"]
failback = "manual"
lock_delay = "10s"
overrun = "alarm"

[singletons.per_region]
scope = "region"
"#;

/// Returns the problems of the valid file with one line replaced.
fn problems_with(line: &str, instead: &str) -> String {
    assert_eq!(
        GOOD.matches(line).count(),
        1,
        "{line} stands once in the good file"
    );
    problems_of(&GOOD.replace(line, instead))
}

fn problems_of(text: &str) -> String {
    match Config::parse(text, "regions.toml") {
        Ok(config) => panic!("accepted: {config:#?}"),
        Err(error) => error.to_string(),
    }
}

fn with_env(vars: &[(&str, &str)]) -> Result<Config, ConfigError> {
    let file = tempfile::NamedTempFile::new().expect("a temporary file");
    std::fs::write(file.path(), GOOD).expect("the temporary file can be written");
    let vars = vars
        .iter()
        .map(|(name, value)| ((*name).to_owned(), (*value).to_owned()));
    Config::load_with_env(file.path(), vars)
}

fn region(name: &str) -> RegionName {
    name.parse().expect("a name in a test")
}

#[test]
fn a_valid_file_gives_its_values_and_the_defaults() {
    let config = Config::parse(GOOD, "regions.toml").expect("the good file is good");
    assert_eq!(config.cluster.name.as_str(), "shop");
    assert_eq!(config.node.name.as_str(), "us-east-1");
    assert_eq!(config.node.advertise.to_string(), "127.0.0.1:7400");
    assert_eq!(config.timings, Timings::default());
    assert_eq!(config.formation.stable_margin, Duration::from_secs(5));
    assert_eq!(
        config
            .hosting_regions()
            .map(RegionName::as_str)
            .collect::<Vec<_>>(),
        ["us-east", "us-west"]
    );
    assert_eq!(
        config
            .own_region()
            .and_then(|own| own.initial_voters.as_ref())
            .map(Vec::len),
        Some(3)
    );
    assert_eq!(
        config.regions["us-west"].discovery,
        [DiscoveryConfig::DnsSrv {
            name: "_shop._tcp.us-west.internal".into(),
            resolvers: vec![
                "10.0.0.53:53".parse().unwrap(),
                "[::1]:5353".parse().unwrap()
            ],
        }]
    );
    assert_eq!(
        config.regions["eu-central"].discovery,
        [DiscoveryConfig::Fixed {
            nodes: vec![
                HostPort {
                    host: "10.2.0.1".into(),
                    port: 7400
                },
                HostPort {
                    host: "web3.internal".into(),
                    port: 7400
                }
            ]
        }]
    );
    let billing = &config.singletons["billing"];
    assert_eq!(billing.home, [region("us-west"), region("us-east")]);
    assert_eq!(
        (billing.scope, billing.failback, billing.overrun),
        (SingletonScope::Global, Failback::Manual, Overrun::Alarm)
    );
    assert_eq!(billing.lock_delay, Duration::from_secs(10));
    assert_eq!(
        config.singletons["per_region"].scope,
        SingletonScope::Regional
    );
    assert_eq!(
        config.singletons["per_region"].home,
        [region("us-east"), region("us-west")]
    );
}

#[test]
fn a_singleton_that_the_file_does_not_mention_has_the_defaults() {
    let config = Config::parse(GOOD, "regions.toml").expect("the good file is good");
    let other = config.singleton("other");
    assert_eq!(other.home, [region("us-east"), region("us-west")]);
    assert_eq!(
        (other.scope, other.failback, other.overrun),
        (
            SingletonScope::Global,
            Failback::Manual,
            Overrun::AbortProcess
        )
    );
}

#[test]
fn a_node_without_a_name_is_named_after_its_host_and_port() {
    let text = GOOD.replace("name = \"us-east-1\"\n", "");
    let config = Config::parse(&text, "regions.toml").expect("the name has a default");
    assert!(
        config.node.name.as_str().ends_with("-7400"),
        "{}",
        config.node.name
    );
}

#[test]
fn one_region_alone_is_accepted() {
    let text = "
        cluster = { name = 'shop' }
        node = { region = 'a', listen = '[::1]:1', data_dir = 'd' }
        regions.a = { voters = 1, discovery = { method = 'fixed', nodes = ['localhost:1'] } }";
    Config::parse(text, "regions.toml").expect("one region needs no witness");
}

#[test]
fn an_unknown_region_is_shown_with_the_region_that_was_meant() {
    assert_eq!(
        problems_with("region = \"us-east\"", "region = \"us-eats\""),
        "regions.toml:7:10: node.region: there is no region \"us-eats\"; did you mean \"us-east\"? \
         write instead: \"us-east\""
    );
    assert_eq!(
        problems_with(
            "home = [\"us-west\", \"us-east\"]",
            "home = [\"us-west\", \"mars\"]"
        ),
        "regions.toml:26:20: singletons.billing.home[1]: there is no region \"mars\"; \
         write instead: \"eu-central\", \"us-east\" or \"us-west\""
    );
}

#[test]
fn a_witness_cannot_be_a_home_region() {
    assert_eq!(
        problems_with(
            "home = [\"us-west\", \"us-east\"]",
            "home = [\"eu-central\"]"
        ),
        "regions.toml:26:9: singletons.billing.home[0]: \"eu-central\" is a witness, which votes but runs no singletons; \
         write instead: \"us-east\" or \"us-west\""
    );
}

#[test]
fn home_is_not_empty_and_has_no_duplicates() {
    assert_eq!(
        problems_with(
            "home = [\"us-west\", \"us-east\"]",
            "home = [\"us-west\", \"us-west\"]"
        ),
        "regions.toml:26:20: singletons.billing.home[1]: \"us-west\" is listed twice; write instead: it once"
    );
    assert_eq!(
        problems_with("home = [\"us-west\", \"us-east\"]", "home = []"),
        "regions.toml:26:8: singletons.billing.home: empty; write instead: [\"us-east\", \"us-west\"]"
    );
}

#[test]
fn two_regions_need_a_third() {
    let text = GOOD
        .split("[regions.eu-central]")
        .next()
        .expect("a first part");
    assert_eq!(
        problems_of(text),
        "regions.toml:11:2: regions: two regions cannot both survive the loss of the other: \
         neither of them alone is a majority of regions; \
         write instead: a third [regions.NAME], with `witness = true` if it should only vote; \
         or `form = false` in [cluster], if the cluster exists"
    );
}

#[test]
fn at_least_one_region_must_run_singletons() {
    let text = "
        cluster = { name = 'shop' }
        node = { region = 'a', listen = '127.0.0.1:1', data_dir = 'd' }
        [regions]
        a = { voters = 1, witness = true, discovery = { method = 'fixed', nodes = ['a:1'] } }";
    assert_eq!(
        problems_of(text),
        "regions.toml:4:10: regions: every region is a witness, so no region can run singletons; \
         write instead: `witness = false` in the regions that should run singletons"
    );
}

#[test]
fn voters_are_an_odd_number() {
    assert_eq!(
        problems_with("voters = 1", "voters = 4"),
        "regions.toml:21:10: regions.eu-central.voters: 4 is even, and survives no more failures than 3; \
         write instead: 3 or 5"
    );
    assert_eq!(
        problems_with("voters = 1", "voters = 0"),
        "regions.toml:21:10: regions.eu-central.voters: 0 is not between 1 and 9; write instead: a number from 1 to 9"
    );
}

#[test]
fn a_cluster_may_be_told_to_form_never_or_after_a_lost_one() {
    let cluster = |lines: &str| {
        let text = GOOD.replace("name = \"shop\"", &format!("name = \"shop\"\n{lines}"));
        Config::parse(&text, "regions.toml").map(|config| config.cluster)
    };
    let default = cluster("").expect("a good file");
    assert_eq!((default.form, default.first_version().0), (true, 1));
    assert!(!cluster("form = false").expect("a good file").form);
    let replacement = cluster("epochs_after = 3298534883401").expect("a good file");
    assert_eq!(replacement.first_version().0, 4);
}

#[test]
fn a_cluster_forms_by_itself_only_on_loopback() {
    let forms = |listen, form: &[_]| {
        let common = [
            ("QUORATE_NODE_LISTEN", listen),
            ("QUORATE_TLS_SECRET_FILE", "secret"),
        ];
        with_env(&[&common, form].concat())
            .expect("it is valid")
            .cluster
            .form
    };
    assert!(forms("127.0.0.1:7400", &[]) && forms("[::1]:7400", &[]));
    assert!(!forms("0.0.0.0:7400", &[]) && !forms("10.1.0.1:7400", &[]));
    assert!(forms("0.0.0.0:7400", &[("QUORATE_CLUSTER_FORM", "true")]));
}

#[test]
fn initial_voters_are_as_many_as_vote() {
    assert_eq!(
        problems_with("\"us-east-2\", \"us-east-3\"]", "\"us-east-2\"]"),
        "regions.toml:13:18: regions.us-east.initial_voters: 2 nodes are named, and the region has 3 voters; \
         write instead: the names of 3 nodes"
    );
    assert_eq!(
        problems_with(
            "\"us-east-2\", \"us-east-3\"]",
            "\"us-east-2\", \"us-east-2\"]"
        ),
        "regions.toml:13:45: regions.us-east.initial_voters[2]: \"us-east-2\" is listed twice; write instead: it once"
    );
}

#[test]
fn a_lease_must_outlast_the_loss_of_a_region_s_leader() {
    assert_eq!(
        problems_of(&format!("timings = {{ lease = '3999ms' }}\n{GOOD}")),
        "regions.toml:1:21: timings.lease: a lease of 3999ms cannot survive the loss of a region's Raft leader: \
         lease >= 16/7 * (election_max 1150ms + heartbeat 200ms + stop_budget 400ms) does not hold; \
         write instead: lease = \"4s\" or longer, or shorter elections"
    );
    let just_enough = format!("timings = {{ lease = '4s' }}\n{GOOD}");
    Config::parse(&just_enough, "regions.toml")
        .expect("the shortest lease that is offered is accepted");
    let faster = format!(
        "timings = {{ lease = '1s', stop_budget = '100ms', heartbeat = '20ms', election_min = '80ms', \
         election_max = '200ms' }}\n{GOOD}"
    );
    let timings = Config::parse(&faster, "regions.toml")
        .expect("shorter elections allow a shorter lease")
        .timings;
    assert_eq!(
        timings.call_timeout,
        Duration::from_millis(500),
        "its default follows the lease"
    );
}

#[test]
fn a_violated_relation_is_reported_at_the_key_that_is_set() {
    let start = |timings: &str| problems_of(&format!("timings = {{ {timings} }}\n{GOOD}"));
    assert_eq!(
        start("stop_budget = '1s'"),
        "regions.toml:1:27: timings.stop_budget: a lease of 4s cannot survive the loss of a region's Raft leader: \
         lease >= 16/7 * (election_max 1150ms + heartbeat 200ms + stop_budget 1s) does not hold; \
         write instead: lease = \"5372ms\" or longer, or shorter elections"
    );
    assert_eq!(
        start(
            "stop_budget = '1100ms', lease = '4s', heartbeat = '20ms', election_min = '80ms', election_max = '200ms'"
        ),
        "regions.toml:1:27: timings.stop_budget: a stop_budget of 1100ms is longer than a quarter of the lease: \
         one lost renewal could end the lease; \
         write instead: stop_budget = \"1s\" or shorter, or a longer lease"
    );
    assert_eq!(
        start("lease = '11s'"),
        "regions.toml:1:21: timings.lease: a lease of 11s is longer than lease_max, 10s; \
         write instead: a shorter lease, or on all nodes lease_max = \"11s\""
    );
    assert_eq!(
        start("call_timeout = '3s'"),
        "regions.toml:1:28: timings.call_timeout: 3s is longer than half of the lease, within which an attempt must end; \
         write instead: \"2s\" or shorter"
    );
    assert_eq!(
        start("election_min = '250ms'"),
        "regions.toml:1:28: timings.election_min: 250ms is shorter than three heartbeats of 200ms: \
         one late heartbeat would start an election; write instead: \"600ms\" or longer"
    );
    assert_eq!(
        start("election_max = '500ms'"),
        "regions.toml:1:28: timings.election_max: 500ms is too close to election_min, 600ms: \
         voters would start elections at the same time; write instead: \"900ms\" or longer"
    );
    assert_eq!(
        start("clock_drift_ppm = 0"),
        "regions.toml:1:31: timings.clock_drift_ppm: 0 is not between 1 and 100000; \
         write instead: a number from 1 to 100000"
    );
}

#[test]
fn an_address_is_an_ip_and_a_port() {
    assert_eq!(
        problems_with("listen = \"127.0.0.1:7400\"", "listen = \"localhost\""),
        "regions.toml:8:10: node.listen: \"localhost\" is not an IP address and a port; \
         write instead: \"127.0.0.1:7400\""
    );
    assert_eq!(
        problems_with("\"10.0.0.53:53\", ", "\"10.0.0.53\", "),
        "regions.toml:18:87: regions.us-west.discovery.resolvers[0]: \
         \"10.0.0.53\" is not an IP address and a port other than 0; write instead: \"10.0.0.53:53\""
    );
    assert_eq!(
        problems_with("\"web3.internal:7400\"", "\"web3.internal\""),
        "regions.toml:23:59: regions.eu-central.discovery.nodes[1]: \
         \"web3.internal\" is not a host and a port other than 0; write instead: \"10.0.0.1:7400\""
    );
}

#[test]
fn discovery_has_a_method_and_that_method_s_keys() {
    assert_eq!(
        problems_with("method = \"fixed\"", "method = \"dns\""),
        "regions.toml:23:24: regions.eu-central.discovery.method: \"dns\" is not allowed here; \
         write instead: \"dns-srv\", \"dns-a\" or \"fixed\""
    );
    assert_eq!(
        problems_with("method = \"fixed\", nodes", "method = \"fixed\", node"),
        "regions.toml:23:1: regions.eu-central.discovery.nodes: missing; write instead: nodes = [\"10.0.0.1:7400\"]\n\
         regions.toml:23:33: regions.eu-central.discovery.node: no such key; did you mean `nodes`? write instead: nodes"
    );
    let srv = "name = \"_shop._tcp.us-east.internal\"";
    assert_eq!(
        problems_with(srv, "name = \"_shop._tcp us-east\""),
        "regions.toml:14:42: regions.us-east.discovery.name: \"_shop._tcp us-east\" is not a DNS name; \
         write instead: \"_shop._tcp.us-east.internal\""
    );
}

#[test]
fn a_listener_that_others_could_reach_needs_certificates() {
    let open = GOOD.replace("listen = \"127.0.0.1:7400\"", "listen = \"0.0.0.0:7400\"");
    assert_eq!(
        problems_of(&open),
        "regions.toml:8:10: node.listen: 0.0.0.0:7400 can be reached from other machines, \
         and without [tls] anybody there could join the cluster; write instead: \
         secret_file = \"/etc/shop/secret\" in [tls], or listen = \"127.0.0.1:7400\""
    );
    let safe = format!("{open}\n[tls]\nsecret_file = '/etc/shop/secret'");
    let config = Config::parse(&safe, "regions.toml").unwrap();
    let secret_file = "/etc/shop/secret".into();
    assert_eq!(config.tls, Some(TlsConfig::Secret { secret_file }));
}

#[test]
fn certificates_come_from_a_secret_or_from_an_authority() {
    let with = |tls: &str| format!("tls = {{ {tls} }}\n{GOOD}");
    assert_eq!(
        problems_of(&with("")),
        "regions.toml:1:1: tls.secret_file: missing; write instead: \
         secret_file = \"/etc/shop/secret\" in [tls]"
    );
    assert_eq!(
        problems_of(&with("secret_file = 's', ca = 'ca.pem'")),
        "regions.toml:1:23: tls.secret_file: it cannot be used together with tls.ca, tls.cert and tls.key; \
         write instead: only one of them"
    );
    let files = "ca = 'ca.pem', cert = 'node.pem', key = 'node.key'";
    let missing = problems_of(&with(files));
    assert!(
        missing
            .lines()
            .all(|line| line.contains("tls_names: missing"))
            && missing.lines().count() == 3,
        "{missing}"
    );
    let names =
        |text: &str| text.replace("\nvoters =", "\ntls_names = ['*.Shop.internal']\nvoters =");
    let config = Config::parse(&names(&with(files)), "regions.toml").unwrap();
    assert_eq!(config.own_region().unwrap().tls_names, ["*.shop.internal"]);
    let unused = problems_of(&names(&with("secret_file = 's'")));
    assert!(
        unused
            .lines()
            .all(|line| line.contains("tls_names: it has no effect without tls.ca")),
        "{unused}"
    );
}

#[test]
fn failback_after_is_five_minutes_unless_it_is_set_and_needs_an_automatic_fail_back() {
    let with = |lines| GOOD.replace("failback = \"manual\"", lines);
    let after = |lines| {
        let config = Config::parse(&with(lines), "regions.toml").expect("it is good");
        config.failback_after("billing").map(|it| it.as_secs())
    };
    assert_eq!(after(""), None);
    assert_eq!(after("failback = 'auto'"), Some(300));
    assert_eq!(after("failback = 'auto'\nfailback_after = '20s'"), Some(20));
    let unused = problems_of(&with("failback_after = '20s'"));
    assert!(unused.contains("failback = \"auto\""), "{unused}");
}

#[test]
fn a_missing_file_is_named() {
    let error = Config::load_with_env("/no/such/regions.toml", std::iter::empty())
        .expect_err("it is not there");
    assert!(matches!(error, ConfigError::Read { .. }));
    assert!(
        error
            .to_string()
            .starts_with("/no/such/regions.toml: cannot be read: "),
        "{error}"
    );
    assert!(error.problems().is_empty());
}
