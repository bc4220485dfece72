//! Simulation of the lease protocol: wrong clocks, links that lose, delay and double messages,
//! crashes, pauses, and outdated leaders.
//!
//! Each run follows from its seed. The invariants of
//! `docs/internals/lease-protocol.md` are checked: I1 to I6 and I11 after
//! every step, I7 and I10 at the end.
//!
//! `LEASE_SEEDS=17..18` replaces the default seeds, to repeat a failed one or to run many more.

mod change_schedules;
mod change_stage;
mod change_walks;
mod check;
pub(crate) mod controller;
pub(crate) mod dice;
mod forgotten_votes;
mod node;
mod region;
mod rules;
mod saved_schedules;
mod saved_states;
mod scenario;
mod schedules;
mod start_state;
mod world;

use std::ops::Range;
use std::time::Duration;

use check::Violation;
use quorate_protocol::id::SingletonScope;
use quorate_protocol::mutations::Mutation;
use world::{Plan, World};

const SEEDS: u64 = 500;
/// Number of seeds for runs in which the nodes' files disagree about a name's scope.
const SCOPE_CONFLICT_SEEDS: u64 = 150;
/// Number of seeds for runs in which a region's group is replaced.
const REPLACED_SEEDS: u64 = 200;

/// Returns the seeds for the runs without a mutation.
fn seeds(usual: u64) -> Range<u64> {
    let asked = std::env::var("LEASE_SEEDS").ok();
    let parse = |text: String| {
        let (from, to) = text.split_once("..")?;
        Some(from.parse().ok()?..to.parse().ok()?)
    };
    asked.map_or(0..crate::seed_count(usual), |text| {
        parse(text).expect("LEASE_SEEDS is FROM..TO")
    })
}

fn run(seed: u64, mutation: Option<Mutation>) -> (World, Result<(), Violation>) {
    run_with(seed, mutation, false, None)
}

/// Runs one seed. With `scopes_differ`, the nodes' files may disagree about the scope of one name.
/// The group of the region `replaced` is given up during the run, although its voters still answer.
fn run_with(
    seed: u64,
    mutation: Option<Mutation>,
    scopes_differ: bool,
    replaced: Option<usize>,
) -> (World, Result<(), Violation>) {
    // A proposal from the time of the faults may still be committed 3 s later, and extend a grant.
    let (faults, calm) = (Duration::from_secs(12), Duration::from_secs(5));
    let regions = [3, 3, 3, 5, 1][(seed % 5) as usize];
    let nodes = [3, 4, 6, 5, 3][(seed % 5) as usize];
    let mut world = World::new(Plan {
        seed,
        mutation,
        regions,
        nodes,
        scopes_differ,
        replaced,
        changes: None,
        faults,
        calm,
    });
    let result = world.run();
    (world, result)
}

#[test]
#[ignore = "slow: .ci/run scenarios"]
fn no_seed_breaks_an_invariant() {
    let seeds = seeds(SEEDS);
    let count = seeds.end - seeds.start;
    let (mut steps, mut acquisitions, mut renewals) = (0, 0, 0);
    let (mut instances, mut saves) = (0, 0);
    for seed in seeds {
        let (world, result) = run(seed, None);
        if let Err(violation) = result {
            panic!("seed {seed}: {violation:?}");
        }
        steps += world.steps;
        acquisitions += world.checker.acquisitions;
        renewals += world.checker.renewals;
        instances += world.checker.states.instances;
        saves += world.checker.states.saves;
    }
    println!(
        "{count} seeds: {steps} steps, {acquisitions} acquisitions, {renewals} renewals, {instances} instances with a state, {saves} saves"
    );
    assert!(
        acquisitions > count * 5 && renewals > count * 100 && saves > count * 20,
        "the world did not do much"
    );
}

/// Returns the first invariant that this mutation breaks in any seed.
fn broken_by(mutation: Mutation) -> Option<&'static str> {
    (0..SEEDS)
        .find_map(|seed| run(seed, Some(mutation)).1.err())
        .map(|violation| violation.invariant)
}

#[test]
#[ignore = "slow: .ci/run scenarios"]
fn counting_from_the_answers_arrival_breaks_i1() {
    assert_eq!(broken_by(Mutation::CountsFromArrival), Some("I1"));
}

#[test]
#[ignore = "slow: .ci/run scenarios"]
fn a_term_without_the_drift_stretch_breaks_i6() {
    assert_eq!(broken_by(Mutation::NoDriftStretch), Some("I6"));
}

#[test]
#[ignore = "slow: .ci/run scenarios"]
fn a_promise_without_evidence_breaks_i6() {
    assert_eq!(broken_by(Mutation::NoEvidence), Some("I6"));
}

#[test]
#[ignore = "slow: .ci/run scenarios"]
fn evidence_without_the_renewal_breaks_i6() {
    assert_eq!(broken_by(Mutation::EvidenceWithoutRenewal), Some("I6"));
}

#[test]
#[ignore = "slow: .ci/run scenarios"]
fn releasing_before_the_stop_breaks_i11() {
    assert_eq!(broken_by(Mutation::ReleasesBeforeStop), Some("I11"));
}

#[test]
#[ignore = "slow: .ci/run scenarios"]
fn a_new_leader_that_takes_unknown_apply_times_as_expired_breaks_i6() {
    assert_eq!(broken_by(Mutation::UnknownApplyTimeIsExpired), Some("I6"));
}

#[test]
#[ignore = "slow: .ci/run scenarios"]
fn a_start_before_the_state_is_saved_breaks_i13() {
    assert_eq!(broken_by(Mutation::StartsWithoutSaving), Some("I13"));
}

#[test]
#[ignore = "slow: .ci/run scenarios"]
fn an_answer_that_counts_for_later_saves_breaks_i13() {
    assert_eq!(broken_by(Mutation::ConfirmsLaterSaves), Some("I13"));
}

#[test]
#[ignore = "slow: .ci/run scenarios"]
fn versions_that_are_used_again_break_i15() {
    assert_eq!(broken_by(Mutation::RepeatsVersions), Some("I15"));
}

#[test]
#[ignore = "slow: .ci/run scenarios"]
fn a_save_that_counts_after_the_lease_has_ended_breaks_i13() {
    assert_eq!(broken_by(Mutation::SavesAfterLeaseEnd), Some("I13"));
}

#[test]
#[ignore = "slow: .ci/run scenarios"]
fn a_state_from_too_few_regions_breaks_i13() {
    assert_eq!(broken_by(Mutation::LoadsFromTooFew), Some("I13"));
}

#[test]
#[ignore = "slow: .ci/run scenarios"]
fn a_name_with_two_scopes_in_the_files_never_runs_under_both() {
    let mut leases = [0, 0];
    for seed in 0..SCOPE_CONFLICT_SEEDS {
        let (world, result) = run_with(seed, None, true, None);
        assert_eq!(result, Ok(()), "seed {seed}");
        for (count, kind) in leases
            .iter_mut()
            .zip([SingletonScope::Global, SingletonScope::Regional])
        {
            *count += world.checker.leases_won("torn", kind);
        }
    }
    println!("{SCOPE_CONFLICT_SEEDS} seeds: {leases:?} leases, global and regional");
    assert!(
        leases.iter().all(|count| *count > 10),
        "one scope always came first"
    );
}

#[test]
#[ignore = "slow: .ci/run scenarios"]
fn a_scope_that_is_rewritten_breaks_i1() {
    let broken = (0..SCOPE_CONFLICT_SEEDS).find_map(|seed| {
        run_with(seed, Some(Mutation::ScopeIsRewritten), true, None)
            .1
            .err()
    });
    assert_eq!(broken.map(|violation| violation.invariant), Some("I1"));
}

/// Runs a seed in which a region's group is replaced. Seeds with one region have none.
fn run_replaced(seed: u64, mutation: Option<Mutation>) -> (World, Result<(), Violation>) {
    let replaced = Some((seed / 5 % 3) as usize).filter(|_| seed % 5 != 4);
    run_with(seed, mutation, false, replaced)
}

#[test]
#[ignore = "slow: .ci/run scenarios"]
fn a_new_group_of_a_region_never_makes_a_second_holder_though_the_old_one_answers() {
    let mut returned = 0;
    for seed in 0..REPLACED_SEEDS {
        let (world, result) = run_replaced(seed, None);
        assert_eq!(result, Ok(()), "seed {seed}");
        returned += u64::from(world.has_taken_place());
    }
    println!("{REPLACED_SEEDS} seeds: {returned} new groups vote");
    assert!(returned > REPLACED_SEEDS / 2);
}

#[test]
#[ignore = "slow: .ci/run scenarios"]
fn a_new_group_that_votes_at_once_breaks_i13() {
    // Some seeds break I1 first.
    let mut broken =
        (0..SEEDS).filter_map(|seed| run_replaced(seed, Some(Mutation::NeverRecovers)).1.err());
    assert!(broken.any(|violation| violation.invariant == "I13"));
}

#[test]
fn a_run_follows_from_its_seed() {
    let trace = |seed| {
        let (world, result) = run(seed, None);
        (
            world.steps,
            world.checker.acquisitions,
            world.checker.renewals,
            result,
        )
    };
    assert_eq!(trace(3), trace(3));
    assert_ne!(trace(3), trace(8));
}
