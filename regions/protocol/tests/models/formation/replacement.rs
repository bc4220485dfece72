//! A new group takes the place of a region's lost one.

use std::collections::BTreeMap;

use quorate_protocol::formation::{
    ClusterCommand, ClusterFormation, ClusterProblem, ClusterSettings,
};
use quorate_protocol::id::{ConfigVersion, ProcessId, RaftGroupId, RegionName};
use quorate_protocol::lease::{Binding, Drift, OpKind, RegionSet, RequestKind, Time};

use super::cluster::{Region, name, run, settings, three};
use super::world::Dice;

const FIVE: [&str; 5] = ["east", "north", "south", "up", "west"];

/// Returns a new group of a region, whose operator has confirmed that the group `lost` is gone.
fn new_group(text: &str, group: u128, regions: &[&str], lost: u128) -> Region {
    let mut region = Region::new(text, group, regions, Drift::DEFAULT);
    begin(&mut region, regions, lost, group);
    region
}

/// Lets another process lead the region. It knows nothing of what its predecessor did.
fn begin(region: &mut Region, regions: &[&str], lost: u128, process: u128) {
    let settings = ClusterSettings {
        process: ProcessId(process),
        lost_group: Some(RaftGroupId(lost)),
        ..settings(region.name.as_str(), regions, Drift::DEFAULT)
    };
    region.cluster = ClusterFormation::new(settings, Time(0));
}

#[test]
fn a_new_group_takes_the_place_of_one_that_is_confirmed_to_be_lost() {
    let names = ["east", "north", "west"];
    let mut regions = three();
    run(&mut regions, 0..10, None);
    let old = regions.pop().unwrap();
    regions.push(new_group("west", 9, &names, 3));
    run(&mut regions, 10..60, None);
    let next = regions[0].view().current;
    assert_eq!(next.version, ConfigVersion(2));
    assert_eq!(next.regions[&name("west")], RaftGroupId(9));
    assert!(regions.iter().all(|region| region.view().current == next));
    assert!(
        regions[2].acceptor.recovery().is_some(),
        "the old group may have granted leases that still last"
    );

    // The old voters come back.
    regions.push(old);
    run(&mut regions, 60..80, None);
    assert!(regions[3].is_discarded);
    assert!(regions[..3].iter().all(|region| !region.is_discarded));
    assert_eq!(regions[0].view().current, next);
}

#[test]
fn of_two_new_groups_one_takes_the_place_and_the_other_reports_it() {
    let names = ["east", "north", "west"];
    let mut regions = three();
    run(&mut regions, 0..10, None);
    regions.pop();
    regions.push(new_group("west", 8, &names, 3));
    regions.push(new_group("west", 9, &names, 3));
    run(&mut regions, 10..100, None);
    let next = regions[0].view().current;
    let groups = [&regions[2], &regions[3]];
    let [winner, loser] = if next.regions[&name("west")] == RaftGroupId(8) {
        groups
    } else {
        [groups[1], groups[0]]
    };
    assert_eq!(winner.view().current, next);
    assert_eq!(loser.version(), ConfigVersion::LOCAL);
    let problem = loser.reports.last();
    assert!(matches!(problem, Some(ClusterProblem::NotListed { .. })));
}

#[test]
fn a_minority_of_the_other_regions_replaces_nothing() {
    let names = ["east", "north", "west"];
    let mut regions = three();
    run(&mut regions, 0..10, None);
    regions.pop();
    regions.push(new_group("west", 9, &names, 3));
    run(&mut regions, 10..60, Some(1));
    assert_eq!(regions[0].version(), ConfigVersion::FIRST);
    assert_eq!(regions[2].version(), ConfigVersion::LOCAL);
    run(&mut regions, 60..120, None);
    assert!(
        regions
            .iter()
            .all(|region| region.version() == ConfigVersion(2))
    );
}

/// Two of five regions are replaced at once. Messages get lost or arrive late, and the leaders of
/// the new groups change. Returns whether both were replaced in the end.
fn replace_two_at_once(seed: u64) -> bool {
    let mut dice = Dice::new(seed);
    let mut regions: Vec<_> = (1..)
        .zip(FIVE)
        .map(|(group, text)| Region::new(text, group, &FIVE, Drift::DEFAULT))
        .collect();
    run(&mut regions, 0..10, None);
    regions[3] = new_group("up", 14, &FIVE, 4);
    regions[4] = new_group("west", 15, &FIVE, 5);
    let mut agreed: BTreeMap<ConfigVersion, RegionSet> = BTreeMap::new();
    let mut late: Vec<(u64, RegionName, Binding, RequestKind)> = Vec::new();
    for round in 10..600 {
        let now = Time(round * 500_000_000);
        let is_calm = round > 400;
        let (due, waiting) = late.into_iter().partition(|(at, ..)| *at <= round);
        late = waiting;
        for (_, region, binding, kind) in due {
            deliver(&mut regions, &region, binding, kind);
        }
        for index in 0..regions.len() {
            if index > 2 && !is_calm && dice.percent(5) {
                let lost = index as u128 + 1;
                begin(
                    &mut regions[index],
                    &FIVE,
                    lost,
                    u128::from(round) * 10 + lost,
                );
            }
            let view = regions[index].view();
            regions[index].cluster.handle_own(now, view);
            regions[index].cluster.handle_timeout(now);
            while let Some(command) = regions[index].cluster.poll_command() {
                if !is_calm && dice.percent(30) {
                    continue;
                }
                match command {
                    ClusterCommand::Query(asked) => {
                        let asked = regions.iter().find(|region| region.name == asked);
                        let view = asked.unwrap().view();
                        regions[index].cluster.handle_view(now, view);
                    }
                    ClusterCommand::Send {
                        region,
                        binding,
                        kind,
                    } if !is_calm && dice.percent(50) => {
                        late.push((round + dice.roll(20), region, binding, kind));
                    }
                    ClusterCommand::Send {
                        region,
                        binding,
                        kind,
                    } => deliver(&mut regions, &region, binding, kind),
                    ClusterCommand::Activate(config) => {
                        regions[index].apply(OpKind::ActivateConfig(config));
                    }
                    ClusterCommand::Report(problem) => panic!("seed {seed}: {problem}"),
                    other => panic!("seed {seed}: {other:?}"),
                }
            }
        }
        for region in &regions {
            let current = region.view().current;
            if current.version > ConfigVersion::LOCAL {
                let known = agreed.entry(current.version).or_insert(current.clone());
                assert_eq!(*known, current, "seed {seed}: two contents of one version");
            }
        }
    }
    regions
        .iter()
        .all(|region| region.version() == ConfigVersion(3))
}

fn deliver(regions: &mut [Region], to: &RegionName, binding: Binding, kind: RequestKind) {
    let asked = regions.iter_mut().find(|region| region.name == *to);
    asked.unwrap().handle(binding, kind);
}

#[test]
#[ignore = "slow: .ci/run scenarios"]
fn regions_that_are_replaced_at_once_follow_each_other() {
    for seed in 0..300 {
        assert!(replace_two_at_once(seed), "seed {seed}");
    }
}
