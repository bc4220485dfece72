//! The loss that a cluster must survive.

use quorate_regions::Config;

use super::{GOOD, problems_of};

#[test]
fn a_file_must_allow_what_the_cluster_is_to_survive() {
    let with = |goal: &str| format!("name = \"shop\"\nsurvive = \"{goal}\"");
    for goal in ["region", "node"] {
        let text = GOOD.replace("name = \"shop\"", &with(goal));
        assert!(Config::parse(&text, "regions.toml").is_ok(), "{goal}");
    }
    let home = "home = [\"us-west\", \"us-east\"]";
    let one_home = GOOD.replace(home, "home = [\"us-west\"]");
    for (goal, why) in [
        (
            "region",
            "the singleton billing has one home region; write instead: a second region in its `home`",
        ),
        (
            "node",
            "the region eu-central has one voter; write instead: `voters = 3` in each region",
        ),
    ] {
        let text = one_home.replace("name = \"shop\"", &with(goal));
        let expected = format!(
            "regions.toml:4:11: cluster.survive: the cluster would not survive the loss of a {goal}: {why}"
        );
        assert_eq!(problems_of(&text), expected);
    }
}
