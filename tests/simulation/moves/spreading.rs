//! Shards spread to a node that comes back: a few at a time, and with a pause after a failure.

use std::error::Error;
use std::time::Duration;

use quorate::sending::Method;
use quorate::testing::Simulation;
use quorate::{Actor, ActorRef, Name, Request, actor};
use quorate_protocol::mutations::Mutation;
use quorate_regions::config::ConfigBuilder;
use quorate_regions::testing::{TestCluster, TestNode};
use tokio::time::{Instant, sleep};

use super::scripted::{self, FAILING_NODE, KEYS, STOP_TIME, Step, until_seen};
use super::{SECOND, hand_off, nodes};
use crate::Outcome;
use crate::planted::is_found;
use crate::sweeps::REGIONS;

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
#[ignore = "slow: .ci/run scenarios"]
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

/// M9: the shard arrives after 0, 10, 30 and 70 s.
#[test]
#[ignore = "slow: .ci/run scenarios"]
fn a_node_that_starts_no_actor_of_a_shard_sends_it_back_and_takes_it_ever_more_seldom() {
    Simulation::new().replays(0).run(async || {
        let cluster = one_of_two_nodes().await?;
        let [first, second] = [0, 1].map(|it| cluster.node("east", it));
        FAILING_NODE.set(second.name().to_owned());
        second.restart().await?;
        sleep(10 * SECOND).await;
        let mut actors = (0..).map(|it: u32| first.keyed(KEYS).get(&it.to_string()));
        let actor = loop {
            let actor = actors.next().expect("there are many keys");
            if actor.node().await.is_err() {
                break actor;
            }
        };
        let (end, mut returns, mut runs) = (Instant::now() + 130 * SECOND, 0, false);
        while Instant::now() < end {
            let has_run = std::mem::replace(&mut runs, actor.node().await.is_ok());
            returns += u32::from(runs && !has_run);
            sleep(SECOND / 4).await;
        }
        assert_eq!((returns, runs), (4, true));
        Outcome::Ok(())
    });
}

#[test]
#[ignore = "slow: .ci/run scenarios"]
fn shards_do_not_spread_while_the_other_regions_recover() {
    Simulation::new().replays(0).run(spreading_in_a_recovery);
}

#[test]
#[ignore = "slow: .ci/run scenarios"]
fn a_singleton_does_not_fail_back_while_the_other_regions_recover() {
    Simulation::new().replays(0).run(fail_back_in_a_recovery);
}

#[test]
#[ignore = "slow: .ci/run planted"]
fn finds_shards_that_spread_in_a_recovery() {
    is_found(
        Mutation::MovesWhileRecovering,
        spreading_in_a_recovery,
        "has no holder",
    );
}

#[test]
#[ignore = "slow: .ci/run planted"]
fn finds_a_fail_back_in_a_recovery() {
    is_found(
        Mutation::MovesWhileRecovering,
        fail_back_in_a_recovery,
        "has no holder",
    );
}

/// M8: two regions recover after a loss of power, and a node of the third comes back meanwhile. It
/// was only cut off, because a node that has just started would wait for the recovery by itself.
async fn spreading_in_a_recovery() -> Outcome {
    let regions = [("east", 2), ("south", 1), ("west", 1)];
    // A recovery lasts this long, and must outlast the pause between two attempts to spread.
    let configure = |config: ConfigBuilder| config.set("timings.lease_max", "20s");
    let cluster = TestCluster::start_with(&regions, configure, |node| {
        match node.config().node.region.as_str() {
            "east" => scripted::keyed(node),
            _ => node,
        }
    });
    let cluster = cluster.await?;
    let [east, south, west] = nodes(&cluster);
    let keys: Vec<_> = (0..64)
        .map(|it| east.keyed(KEYS).get(&it.to_string()))
        .collect();
    let second = cluster.node("east", 1);
    cluster.settle().await?;
    second.cut();
    for key in &keys {
        let has_moved = async || key.node().await.is_ok_and(|it| it == east.name());
        cluster.until(has_moved).await?;
    }
    south.lose_power().await;
    south.restart().await?;
    sleep(2 * SECOND).await;
    west.lose_power().await;
    west.restart().await?;
    second.heal();
    answer_until_moved(&keys, |it| it.node(), second).await
}

/// Knows its node. It saves nothing, so a node that has just started offers to run it at once.
#[actor]
struct Beacon(String);

#[actor]
impl Beacon {
    pub fn node(&self) -> String {
        self.0.clone()
    }
}

/// M8: the same for a singleton that prefers the region which comes back.
async fn fail_back_in_a_recovery() -> Outcome {
    static BEACON: Name<Beacon> = Name::new("scripted");
    let configure = |config: ConfigBuilder| {
        config
            .set("singletons.scripted.home", ["west", "east"])
            .set("singletons.scripted.failback", "auto")
            .set("singletons.scripted.failback_after", "1s")
    };
    let regions = REGIONS.map(|it| (it, 1));
    let cluster = TestCluster::start_with(&regions, configure, |node| {
        let name = scripted::name_of(&node);
        node.singleton(BEACON, Beacon::spec_with(move || Beacon(name.clone())))
    });
    let cluster = cluster.await?;
    let [east, south, west] = nodes(&cluster);
    cluster.settle().await?;
    west.cluster().drain().await;
    hand_off(east, "east").await?;
    south.lose_power().await;
    south.restart().await?;
    sleep(2 * SECOND).await;
    west.lose_power().await;
    west.restart().await?;
    answer_until_moved(&[east.singleton(BEACON)], |it| it.node(), west).await
}

/// Checks that all actors keep answering until one of them runs on `target`.
async fn answer_until_moved<A: Actor, M: Method<Actor = A, Reply = String>>(
    actors: &[ActorRef<A>],
    node_of: impl Fn(&ActorRef<A>) -> Request<'_, M>,
    target: &TestNode,
) -> Outcome {
    let deadline = Instant::now() + 60 * SECOND;
    while Instant::now() < deadline {
        for actor in actors {
            let node = node_of(actor).timeout(2 * SECOND).await;
            if node.map_err(|it| format!("an actor has no holder: {it}"))? == target.name() {
                return Ok(());
            }
        }
        sleep(SECOND / 4).await;
    }
    Err("no actor moves after the recovery".into())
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
