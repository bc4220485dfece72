//! Mistakes in the keys and types of a file, and the places at which they are shown.

use super::*;

#[test]
fn a_mistyped_key_is_shown_with_the_key_that_was_meant() {
    assert_eq!(
        problems_with("region = \"us-east\"", "regoin = \"us-east\""),
        "regions.toml:5:2: node.region: missing; write instead: region = \"us-east\" in [node]\n\
         regions.toml:7:1: node.regoin: no such key; did you mean `region`? write instead: region"
    );
}

#[test]
fn an_unknown_key_is_shown_with_the_keys_that_there_are() {
    assert_eq!(
        problems_with("lock_delay = \"10s\"", "colour = \"red\""),
        "regions.toml:28:1: singletons.billing.colour: no such key; write instead: \
         one of scope, home, failback, lock_delay, overrun, failback_after, places, unplaced, store, databases"
    );
    assert_eq!(
        problems_with("[cluster]", "[clutser]\nx = 1\n[cluster]"),
        "regions.toml:2:2: clutser: no such key; did you mean `cluster`? write instead: cluster"
    );
}

#[test]
fn a_missing_key_is_shown_at_its_section() {
    assert_eq!(
        problems_with("data_dir = \"/var/lib/shop\"", ""),
        "regions.toml:5:2: node.data_dir: missing; write instead: data_dir = \"/var/lib/shop\" in [node]"
    );
    assert_eq!(
        problems_with("voters = 1", ""),
        "regions.toml:20:10: regions.eu-central.voters: missing; write instead: voters = 3"
    );
}

#[test]
fn an_empty_file_lacks_everything_that_has_no_default() {
    assert_eq!(
        problems_of(""),
        "regions.toml:1:1: cluster.name: missing; write instead: name = \"shop\" in [cluster]\n\
         regions.toml:1:1: regions: missing; write instead: [regions.us-east]\n\
         regions.toml:1:1: node.region: missing; write instead: region = \"us-east\" in [node]\n\
         regions.toml:1:1: node.listen: missing; write instead: listen = \"127.0.0.1:7400\" in [node]\n\
         regions.toml:1:1: node.data_dir: missing; write instead: data_dir = \"/var/lib/shop\" in [node]"
    );
}

#[test]
fn text_that_is_not_toml_is_shown_where_it_stops_being_toml() {
    assert_eq!(
        problems_with("name = \"shop\"", "name = shop"),
        "regions.toml:3:8: not TOML: string values must be quoted, expected literal string; \
         write instead: TOML, as described at toml.io"
    );
    let twice = problems_with("[singletons.per_region]", "[singletons.billing]");
    assert_eq!(
        twice,
        "regions.toml:31:13: not TOML: duplicate key; write instead: each section and each key once"
    );
    let region_twice = problems_with("[regions.us-west]", "[regions.us-east]");
    assert_eq!(
        region_twice
            .matches("each section and each key once")
            .count(),
        1,
        "not once for each of its keys: {region_twice}"
    );
    let in_a_list = problems_with("[regions.us-west]", "[[regions]]");
    assert!(in_a_list.contains("[regions.us-east]"), "{in_a_list}");
    let not_ascii = problems_with("[regions.us-west]", "[regions.münchen]");
    assert!(not_ascii.contains("letters a to z"), "{not_ascii}");
}

#[test]
fn a_wrong_type_is_shown_with_the_right_one() {
    assert_eq!(
        problems_with("voters = 1", "voters = \"three\""),
        "regions.toml:21:10: regions.eu-central.voters: an integer is needed, this is a string; write instead: 3"
    );
    assert_eq!(
        problems_with("witness = true", "witness = 1"),
        "regions.toml:22:11: regions.eu-central.witness: a boolean is needed, this is an integer; write instead: true"
    );
    assert_eq!(
        problems_with("lock_delay = \"10s\"", "lock_delay = 10"),
        "regions.toml:28:14: singletons.billing.lock_delay: a string is needed, this is an integer; \
         write instead: \"10s\""
    );
    assert_eq!(
        problems_with("home = [\"us-west\", \"us-east\"]", "home = \"us-west\""),
        "regions.toml:26:8: singletons.billing.home: a list is needed, this is a string; \
         write instead: [\"us-east\", \"us-west\"]"
    );
    assert_eq!(
        problems_of(&format!("timings = 4\n{GOOD}")),
        "regions.toml:1:11: timings: a table is needed, this is an integer; write instead: a [section]"
    );
}

#[test]
fn a_duration_has_a_number_and_a_unit() {
    assert_eq!(
        problems_with("lock_delay = \"10s\"", "lock_delay = \"10\""),
        "regions.toml:28:14: singletons.billing.lock_delay: \"10\" is not a duration; \
         write instead: a number and ms, s, m, h or d, such as \"10s\""
    );
    assert_eq!(
        problems_with("lock_delay = \"10s\"", "lock_delay = \"2m\""),
        "regions.toml:28:14: singletons.billing.lock_delay: 2m is not between 0s and 1m; write instead: \"1m\""
    );
}

#[test]
fn a_name_is_a_dns_label() {
    assert_eq!(
        problems_with("name = \"shop\"", "name = \"my shop\""),
        "regions.toml:3:8: cluster.name: \"my shop\" is not a name; write instead: \
         1 to 63 of a-z, 0-9 and '-', with a letter or digit first and last"
    );
    assert_eq!(
        problems_with("[regions.eu-central]", "[regions.eu_central]"),
        "regions.toml:20:10: regions.eu_central: \"eu_central\" is not a name; write instead: \
         1 to 63 of a-z, 0-9 and '-', with a letter or digit first and last"
    );
}

#[test]
fn all_problems_are_shown_at_once_in_the_order_of_the_file() {
    let text = GOOD
        .replace("name = \"shop\"", "nmae = \"shop\"")
        .replace("listen = \"127.0.0.1:7400\"", "listen = 7400")
        .replace("voters = 1", "voters = 2")
        .replace("\"us-west\", \"us-east\"]", "\"us-wets\", \"eu-central\"]")
        .replace("failback = \"manual\"", "failback = \"always\"");
    assert_eq!(
        problems_of(&text),
        "regions.toml:2:2: cluster.name: missing; write instead: name = \"shop\" in [cluster]\n\
         regions.toml:3:1: cluster.nmae: no such key; did you mean `name`? write instead: name\n\
         regions.toml:8:10: node.listen: a string is needed, this is an integer; write instead: \"127.0.0.1:7400\"\n\
         regions.toml:21:10: regions.eu-central.voters: 2 is even, and survives no more failures than 1; \
         write instead: 1 or 3\n\
         regions.toml:26:9: singletons.billing.home[0]: there is no region \"us-wets\"; did you mean \"us-west\"? \
         write instead: \"us-west\"\n\
         regions.toml:26:20: singletons.billing.home[1]: \"eu-central\" is a witness, which votes but runs no singletons; \
         write instead: \"us-east\" or \"us-west\"\n\
         regions.toml:27:12: singletons.billing.failback: \"always\" is not allowed here; \
         write instead: \"manual\" or \"auto\""
    );
}

#[test]
fn columns_count_characters() {
    assert_eq!(
        problems_of(&format!(
            "'ü' = 1\nregions = {{ 'ä' = {{}} }}\n{}",
            GOOD.replace("[regions.", "[singletons.r-")
        ))
        .lines()
        .take(2)
        .collect::<Vec<_>>(),
        [
            "regions.toml:1:1: ü: no such key; write instead: one of cluster, node, timings, formation, tls, admin, \
             postgres, databases, archive, archives, regions, singletons",
            "regions.toml:2:13: regions.ä: \"ä\" is not a name; write instead: \
             1 to 63 of a-z, 0-9 and '-', with a letter or digit first and last"
        ]
    );
}
