//! Simulation of whole singleton managers: hand-offs, drains, spreading and keyed actors, with
//! lost, late and repeated messages, cuts, crashes, and programs of two versions.
//!
//! Checks the rules M1 to M11 of [`lease_protocol`](quorate_regions::docs::lease_protocol).
//! Managers and acceptors are the real ones. Actors are a model, and clocks are perfect.
//!
//! - `network`: the time and the messages.
//! - `driver`: runs the commands of a manager; `actors` has those about actors and refs.
//! - `cluster`: the nodes, their operator, and the faults.

mod actors;
mod cluster;
mod driver;
mod network;

use std::collections::{BTreeMap, BTreeSet};

use quorate_regions::mutations::Mutation;
use quorate_regions::singleton::LeaseEvent;

use cluster::{Cluster, billing, shard};

const SEEDS: u64 = 24;

#[test]
fn no_seed_breaks_a_rule_of_moves() {
    let mut seen = BTreeMap::new();
    for seed in super::seeds(SEEDS) {
        let cluster = Cluster::run(seed, None);
        assert_eq!(cluster.violation, None, "seed {seed}");
        for (event, count) in cluster.seen {
            *seen.entry(event).or_insert(0) += count;
        }
    }
    println!("{seen:?}");
    if super::seeds(SEEDS).count() > 10 {
        for event in [
            "hand-off",
            "drain",
            "spread",
            "refused",
            "left",
            "unreadable",
            "saved",
            "resumed",
            "stuck",
        ] {
            assert!(seen.contains_key(event), "no seed had this: {event}");
        }
    }
}

#[test]
#[ignore = "slow: .ci/run scenarios"]
fn each_deliberate_fault_breaks_its_rule() {
    for (mutation, rule) in [
        (Mutation::IgnoresShapes, "M1"),
        (Mutation::MovesLate, "M1"),
        (Mutation::ReleasesAtShutDown, "M2"),
        (Mutation::PassesRefusalOn, "M3"),
        (Mutation::ConfirmsBeforeStart, "M4"),
        (Mutation::StartsWhileDraining, "M5"),
        (Mutation::EndsDrainEarly, "M6"),
        (Mutation::FollowsOlderHolder, "M7"),
        (Mutation::SpreadsAllAtOnce, "M8"),
        (Mutation::KeepsOldRanks, "M9"),
    ] {
        let broken = |seed| Some(Cluster::run(seed, Some(mutation)).violation?.invariant);
        let seed = (0..10 * SEEDS).find(|seed| broken(*seed) == Some(rule));
        println!("{mutation:?} breaks {rule} with the seed {seed:?}");
        assert!(seed.is_some(), "{mutation:?} breaks {rule} with no seed");
    }
}

#[test]
fn a_run_of_managers_follows_from_its_seed() {
    let [one, same, other] = [3, 3, 4].map(|seed| Cluster::run(seed, None).seen);
    assert_eq!(one, same);
    assert_ne!(one, other);
}

/// Lets a handler block for 160 s in a shard that is not on its best node.
fn block_a_spreading_shard(mutation: Option<Mutation>) -> Cluster {
    let mut cluster = Cluster::calm_with(mutation);
    let best = cluster.holder(&shard()).expect("it runs");
    cluster.drain(best, false);
    cluster.pass(1_000);
    let epoch = cluster.epoch(&shard()).expect("it runs on another node");
    cluster.block(&shard(), 160_000);
    cluster.pass(150_000);
    // The simulation stops at a violation, and the leases run out.
    assert!(cluster.violation.is_some() || cluster.epoch(&shard()) == Some(epoch));
    cluster
}

#[test]
fn a_shard_with_a_blocked_key_stays_tries_ever_more_seldom_and_moves_in_the_end() {
    let mut cluster = block_a_spreading_shard(None);
    assert_eq!(cluster.seen["resumed"], 4);
    cluster.settle();
    assert_eq!(cluster.violation, None);
    let hasty = block_a_spreading_shard(Some(Mutation::RetriesAtOnce));
    assert_eq!(hasty.violation.map(|it| it.invariant), Some("M10"));
}

#[test]
fn a_node_that_starts_no_actor_of_a_shard_sends_it_back_and_takes_it_ever_more_seldom() {
    let mut cluster = Cluster::calm();
    let best = cluster.holder(&shard()).expect("it runs");
    cluster.drain(best, false);
    cluster.pass(1_000);
    let (other, mut epochs) = (cluster.holder(&shard()), BTreeSet::new());
    for _ in 0..1_500 {
        cluster.pass(100);
        if let Some((holder, epoch)) = cluster.holder(&shard()).zip(cluster.epoch(&shard())) {
            cluster.event(holder, &shard(), epoch, LeaseEvent::StartsFail);
            epochs.extend((Some(holder) != other).then_some(epoch));
        }
    }
    assert_eq!((epochs.len(), cluster.holder(&shard())), (4, other));
    cluster.settle();
    assert_eq!(cluster.violation, None);
}

#[test]
fn a_drain_waits_for_a_blocked_key_and_then_ends() {
    let mut cluster = Cluster::calm();
    let holder = cluster.holder(&shard()).expect("it runs");
    cluster.block(&shard(), 20_000);
    cluster.drain(holder, false);
    cluster.pass(19_000);
    assert_eq!(cluster.holder(&shard()), Some(holder));
    cluster.settle();
    assert_eq!(cluster.violation, None);
}

#[test]
fn a_node_leaves_a_stuck_actor_to_overrun_and_does_not_release_its_lease() {
    for (mutation, broken) in [
        (None, None),
        (Some(Mutation::ReleasesWhenStuck), Some("M2")),
    ] {
        let mut cluster = Cluster::calm_with(mutation);
        let holder = cluster.holder(&shard()).expect("it runs");
        cluster.block(&shard(), 1_000_000);
        cluster.drain(holder, false);
        cluster.pass(1_000);
        cluster.drain(holder, true);
        cluster.settle();
        assert_eq!(cluster.violation.map(|it| it.invariant), broken);
        assert_eq!(cluster.seen["overrun"], 1);
    }
}

#[test]
fn a_holder_that_cannot_load_its_start_state_releases_the_lease() {
    let mut cluster = Cluster::calm();
    let holder = cluster.holder(&billing()).expect("it runs");
    cluster.call_key(holder, billing(), 0);
    cluster.pass(1_000);
    cluster.loses_states = true;
    cluster.crash(holder);
    cluster.pass(8_000);
    let stuck = cluster.epoch(&billing()).expect("a next holder");
    let is_passed_on = (0..200).any(|_| {
        cluster.pass(100);
        cluster.epoch(&billing()) > Some(stuck)
    });
    assert!(is_passed_on, "the holder keeps its lease");
    cluster.loses_states = false;
    cluster.settle();
    assert_eq!(cluster.violation, None);
}
