//! The group of a region that an operator has confirmed to be lost.

use quorate_regions::Config;

use super::{GOOD, problems_of};

#[test]
fn a_lost_group_is_named_by_its_id() {
    let key = |id| format!("voters = 3\nlost_group = \"{id}\"\n");
    let with = |id| GOOD.replacen("voters = 3\n", &key(id), 1);
    let id = "000000000000000000000000000000ff";
    let config = Config::parse(&with(id), "regions.toml").expect("a good file");
    let mut lost = config.regions.values().filter_map(|it| it.lost_group);
    assert_eq!(lost.next().map(|group| group.to_string()), Some(id.into()));
    let problems = problems_of(&with("ff"));
    let expected = "lost_group: \"ff\" is not a name; write instead: the 32 hexadecimal digits that the log shows";
    assert!(problems.ends_with(expected), "{problems}");
}
