//! Shards spread to a node that comes back: a few at a time, and with a pause after a failure.

use std::error::Error;
use std::time::Duration;

use quorate::testing::Simulation;
use quorate_regions::lease::Mutation;
use quorate_regions::testing::TestCluster;
use tokio::time::{Instant, sleep};

use super::SECOND;
use super::scripted::{self, KEYS, STOP_TIME, Step, until_seen};
use crate::Outcome;
use crate::planted::is_found;

/// The time for which a move waits for an actor that has no time limit.
const STOP_PATIENCE: Duration = Duration::from_secs(20);
/// The pause after the first move that a shard gives up.
const FIRST_PAUSE: Duration = Duration::from_secs(10);

#[test]
fn shards_spread_four_at_a_time() {
    Simulation::new().replays(0).run(returning_node);
}

#[test]
#[ignore = "slow: .ci/run planted"]
fn finds_shards_that_spread_all_at_once() {
    is_found(
        Mutation::SpreadsAllAtOnce,
        returning_node,
        "shards move at once",
    );
}

#[test]
#[ignore = "slow: .ci/run planted"]
fn finds_ranks_that_are_kept() {
    is_found(
        Mutation::KeepsOldRanks,
        returning_node,
        "shards have spread",
    );
}

/// M8 and M9: the second node is the best one for about half of the 64 shards.
async fn returning_node() -> Outcome {
    let cluster = one_of_two_nodes().await?;
    let [first, second] = [0, 1].map(|it| cluster.node("east", it));
    // Each move then lasts longer than the time between two looks at the status.
    let round_trip = Duration::from_millis(20);
    cluster.set_round_trip("east", "east", round_trip);
    second.restart().await?;
    let deadline = Instant::now() + 10 * SECOND;
    loop {
        let status = first
            .cluster()
            .status()
            .await
            .ok_or("the node has stopped")?;
        let holders = status.singletons.iter().filter_map(|it| it.holder.as_ref());
        let running = holders.filter(|it| it.is_running);
        let moving = status.singletons.len() - running.clone().count();
        assert!(moving <= 4, "{moving} shards move at once");
        let places = running.filter_map(|it| it.node.as_ref());
        let moved = places.filter(|it| it.as_str() == "n1").count();
        if moved >= 24 {
            return Ok(());
        }
        assert!(Instant::now() < deadline, "only {moved} shards have spread");
        sleep(round_trip).await;
    }
}

#[test]
fn a_shard_pauses_after_a_move_that_it_has_given_up() {
    Simulation::new().replays(0).run(abandoned_move);
}

#[test]
#[ignore = "slow: .ci/run planted"]
fn finds_a_retry_without_a_pause() {
    is_found(Mutation::RetriesAtOnce, abandoned_move, "without its pause");
}

/// M10: an actor ends just after its shard has given the move up, so the next attempt succeeds.
async fn abandoned_move() -> Outcome {
    let cluster = one_of_two_nodes().await?;
    let [first, second] = [0, 1].map(|it| cluster.node("east", it));
    let keys = first.keyed(KEYS);
    for key in 0..16 {
        keys.get(&key.to_string()).node().await?;
    }
    STOP_TIME.set(STOP_PATIENCE + Duration::from_millis(5));
    second.restart().await?;
    let stop = until_seen(first, Step::Stopping).await?;
    STOP_TIME.set(Duration::ZERO);
    sleep(STOP_PATIENCE).await;

    let actor = keys.get(&stop.key);
    cluster
        .until(async || actor.node().await.is_ok_and(|it| it == second.name()))
        .await?;
    let time = stop.at.elapsed();
    assert!(
        time >= STOP_PATIENCE + FIRST_PAUSE,
        "the shard has moved without its pause, {time:?} after the first attempt began"
    );
    Ok(())
}

/// Starts a region of two nodes, and lets the second leave.
async fn one_of_two_nodes() -> Result<TestCluster, Box<dyn Error>> {
    let cluster = TestCluster::start(&[("east", 2)], scripted::keyed).await?;
    cluster.node("east", 1).leave().await?;
    cluster.settle().await?;
    // Meanwhile the first node finds that no other node is better for any shard.
    sleep(SECOND).await;
    Ok(cluster)
}
