//! A node that drains starts no actor, and waits until its actors run on other nodes.

use quorate::testing::{Simulation, random_below};
use quorate_protocol::mutations::Mutation;
use tokio::task::yield_now;
use tokio::time::{Instant, sleep, timeout};

use super::scripted::{SINGLETON, START_TIME, Step, runtime, seen, until_seen};
use super::{SECOND, hand_off, nodes, three_regions};
use crate::Outcome;
use crate::planted::is_found;

#[test]
#[ignore = "slow: .ci/run scenarios"]
fn a_node_that_wins_a_lease_as_it_drains_runs_no_actor() {
    Simulation::new()
        .seeds(crate::seed_count(2))
        .run(drain_at_a_win);
}

#[test]
#[ignore = "slow: .ci/run planted"]
fn finds_a_start_in_a_drain() {
    is_found(
        Mutation::StartsWhileDraining,
        drain_at_a_win,
        "runs on the node that drains",
    );
}

/// M5: the target of a hand-off drains at the moment when it wins the lease.
///
/// An earlier drain ends the attempt, and a later one stops the actor. So the node is frozen while
/// the grants arrive, and the seed decides after how many turns of its tasks the drain begins.
async fn drain_at_a_win() -> Outcome {
    let cluster = three_regions().await?;
    let [east, south, _] = nodes(&cluster);
    let round_trip = SECOND / 10;
    for other in ["east", "west"] {
        cluster.set_round_trip("south", other, round_trip);
    }
    let (_, drained) = tokio::join!(hand_off(east, "south"), async {
        until_seen(east, Step::Stopped).await?;
        sleep(round_trip).await;
        south.freeze(round_trip);
        sleep(round_trip * 9 / 10).await;
        let target = south.cluster();
        let drain = runtime(south).spawn(async move {
            for _ in 0..random_below(3) {
                yield_now().await;
            }
            target.drain().await;
        });
        Outcome::Ok(timeout(3 * SECOND, drain).await??)
    });
    cluster.settle().await?;
    assert_ne!(
        east.singleton(SINGLETON).node().await?,
        south.name(),
        "the actor runs on the node that drains"
    );
    drained
}

#[test]
fn a_drain_waits_for_a_slow_start() {
    Simulation::new()
        .seeds(crate::seed_count(2))
        .run(slow_start);
}

#[test]
#[ignore = "slow: .ci/run planted"]
fn finds_a_drain_that_ends_early() {
    is_found(
        Mutation::EndsDrainEarly,
        slow_start,
        "before the next start",
    );
}

/// M6: the node is empty long before the next instance has started.
async fn slow_start() -> Outcome {
    let cluster = three_regions().await?;
    START_TIME.set(SECOND);
    cluster.node("east", 0).cluster().drain().await;
    assert!(
        cluster.nodes().any(|it| seen(it, Step::Started).is_some()),
        "the drain has ended before the next start"
    );
    Ok(())
}

#[test]
fn a_node_that_leaves_lets_the_lease_of_a_stuck_actor_expire() {
    Simulation::new()
        .seeds(crate::seed_count(2))
        .run(stuck_actor);
}

#[test]
#[ignore = "slow: .ci/run planted"]
fn finds_a_release_for_a_stuck_actor() {
    is_found(
        Mutation::ReleasesWhenStuck,
        stuck_actor,
        "before the lease has expired",
    );
}

/// M11: a lease of 2 s that is renewed every 0.5 s outlasts its node by more than a second.
async fn stuck_actor() -> Outcome {
    let cluster = three_regions().await?;
    let [east, south, _] = nodes(&cluster);
    east.singleton(SINGLETON).get_stuck().await?;
    let left = east.leave().await;
    assert!(matches!(left, Err(quorate::Error::Stuck(_))), "{left:?}");
    let expiry = Instant::now() + SECOND;
    let next = until_seen(south, Step::Starting).await?;
    assert!(
        next.at >= expiry,
        "the next instance starts before the lease has expired"
    );
    Ok(())
}
