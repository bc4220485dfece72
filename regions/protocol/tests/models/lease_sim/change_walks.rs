//! Random runs in which operators add and remove regions.

use std::time::Duration;

use quorate_protocol::mutations::Mutation;

use super::check::Violation;
use super::seeds;
use super::world::{ChangePlan, Plan, World};

const SEEDS: u64 = 150;
const QUIET_SEEDS: u64 = 40;
/// The most seeds in which a deliberate fault is searched for.
const SEARCHED_SEEDS: u64 = 1_000;

fn run(seed: u64, mutation: Option<Mutation>, is_quiet: bool) -> (World, Result<(), Violation>) {
    let scopes_differ = !is_quiet && seed.is_multiple_of(7);
    let mut world = World::new(Plan {
        seed,
        mutation,
        regions: [1, 2, 3, 1, 4][(seed % 5) as usize],
        nodes: [3, 4, 5, 4, 3][(seed % 5) as usize],
        scopes_differ,
        replaced: None,
        changes: Some(ChangePlan {
            is_quiet,
            loses_a_region: !is_quiet && !scopes_differ && seed % 4 == 1,
        }),
        faults: Duration::from_secs(20),
        calm: Duration::from_secs(12),
    });
    let result = world.run();
    (world, result)
}

/// Returns the first invariant that this mutation breaks in any of these seeds.
fn broken_by(mutation: Mutation, seeds: impl Iterator<Item = u64>, is_quiet: bool) -> &'static str {
    let mut results = seeds.filter_map(|seed| {
        let broken = run(seed, Some(mutation), is_quiet).1.err()?;
        println!("seed {seed}: {}", broken.invariant);
        Some(broken.invariant)
    });
    results.next().unwrap_or("none")
}

#[test]
#[ignore = "slow: .ci/run scenarios"]
fn no_seed_breaks_an_invariant_while_regions_come_and_go() {
    let seeds = seeds(SEEDS);
    let count = (seeds.end - seeds.start) as usize;
    let (mut changes, mut saves, mut lost, mut hopeless) = (0, 0, 0, 0);
    for seed in seeds {
        let (world, result) = run(seed, None, false);
        assert_eq!(result, Ok(()), "seed {seed}");
        changes += world.changes.sets.len() - 1;
        saves += world.checker.states.saves as usize;
        lost += usize::from(world.changes.lost.is_some());
        hopeless += usize::from(world.is_beyond_help());
    }
    println!(
        "{count} seeds: {changes} changes, {saves} saves, {lost} regions lost, {hopeless} of them the last one"
    );
    assert!(
        changes > 2 * count && saves > 10 * count,
        "the world did not do much"
    );
    assert!(hopeless <= lost / 4);
}

#[test]
#[ignore = "slow: .ci/run scenarios"]
fn a_change_ends_no_lease_while_all_regions_answer() {
    let mut changes = 0;
    for seed in seeds(QUIET_SEEDS) {
        let (world, result) = run(seed, None, true);
        assert_eq!(result, Ok(()), "seed {seed}");
        changes += world.changes.sets.len() - 1;
    }
    println!("{changes} changes");
    assert!(
        changes > seeds(QUIET_SEEDS).count() / 10,
        "the operators did not do much"
    );
}

#[test]
#[ignore = "slow: .ci/run scenarios"]
fn settling_without_states_breaks_i13() {
    let broken = broken_by(Mutation::CopiesNoStates, 0..SEARCHED_SEEDS, false);
    assert_eq!(broken, "I13");
}

#[test]
#[ignore = "slow: .ci/run scenarios"]
fn settling_without_scopes_breaks_i1() {
    let seeds = (0..SEARCHED_SEEDS).step_by(7);
    assert_eq!(broken_by(Mutation::CopiesNoScopes, seeds, false), "I1");
}

#[test]
#[ignore = "slow: .ci/run scenarios"]
fn a_change_before_the_regions_have_settled_is_found() {
    let broken = broken_by(Mutation::ChangesUnsettled, 0..SEARCHED_SEEDS, false);
    assert!(["I1", "I2", "I13", "I14"].contains(&broken), "{broken}");
}

#[test]
#[ignore = "slow: .ci/run scenarios"]
fn a_second_region_that_recovers_first_breaks_i20() {
    let broken = broken_by(Mutation::NewRegionRecovers, 0..QUIET_SEEDS, true);
    assert_eq!(broken, "I20");
}

#[test]
#[ignore = "slow: .ci/run scenarios"]
fn settling_only_by_the_new_majority_leaves_a_cluster_without_holders() {
    let seeds = (1..SEARCHED_SEEDS).step_by(4);
    let broken = broken_by(Mutation::NeedsTheNewMajority, seeds, false);
    assert_eq!(broken, "I10");
}
