//! A save waits neither for a stalled follower or region, nor for a pause after a restart.

use quorate::testing::{Simulation, SimulationError, random_below};
use quorate_protocol::mutations::Mutation;
use quorate_regions::config::ConfigBuilder;
use quorate_regions::prelude::*;
use quorate_regions::testing::{TestCluster, TestNode};
use tokio::time::{Instant, sleep};

use crate::counters::Counters;
use crate::one_node::one_node;
use crate::planted::is_found;
use crate::{Outcome, seed_count};

static COUNTERS: Name<Counter> = Name::new("counters");
const STALL: Duration = Duration::from_millis(300);
const SAVES: u64 = 100;
/// The time by which a stalled follower or region may delay a save.
const DELAY_MAX: Duration = Duration::from_millis(15);
/// A quarter of the lease term of a test cluster.
const RENEW_INTERVAL: Duration = Duration::from_millis(500);

#[actor]
struct Counter(#[autosaved] u64);

#[actor]
impl Counter {
    pub fn raise(&mut self) -> u64 {
        self.0 += 1;
        self.0
    }
}

#[test]
fn a_stalled_follower_hardly_delays_a_save() {
    let simulation = Simulation::new().seeds(seed_count(4));
    simulation.replays(0).run(stalls);
}

#[test]
#[ignore = "slow: .ci/run planted"]
fn finds_a_spare_follower_that_gets_no_records() {
    is_found(Mutation::ForgetsSpareFollower, stalls, "a save has waited");
}

#[test]
fn a_third_region_gets_its_saves_in_batches_and_a_stalled_region_hardly_delays_a_save() {
    let simulation = Simulation::new().seeds(seed_count(4));
    simulation.replays(0).run(async || -> Outcome {
        let counters = Counters::default();
        let _recording = metrics::set_default_local_recorder(&counters);
        let packets = || counters.increments("quorate_session_sent_bytes_total");
        let regions = [("east", 1), ("west", 1), ("north", 1)];
        let configure = |it: ConfigBuilder| it.set("singletons.counters.home", ["east"]);
        let cluster = TestCluster::start_with(&regions, configure, program).await?;
        cluster.settle().await?;
        let caller = cluster.node("east", 0);
        caller.keyed(COUNTERS).get("a").raise().await?;
        let before = packets();
        latencies(caller).await?;
        // A request and an answer for each save and each other region would be four packets.
        let sent = packets() - before;
        assert!((2 * SAVES..4 * SAVES).contains(&sent), "{sent}");
        for node in cluster.nodes() {
            stall(node, caller).await?;
        }
        Ok(())
    });
}

#[test]
fn a_sole_node_saves_soon_after_a_restart() {
    let simulation = Simulation::new().seeds(seed_count(10));
    simulation.replays(0).run(async || -> Outcome {
        let cluster = one_node(program).await?;
        let node = cluster.node("east", 0);
        for count in 1..=3 {
            sleep(Duration::from_millis(random_below(1_000))).await;
            let began = Instant::now();
            node.restart().await?;
            assert_eq!(node.keyed(COUNTERS).get("a").raise().await?, count);
            assert!(began.elapsed() < RENEW_INTERVAL, "{:?}", began.elapsed());
        }
        Ok(())
    });
}

fn program(node: ClusterBuilder) -> ClusterBuilder {
    node.keyed(COUNTERS, |_| Counter::spec())
}

async fn stalls() -> Outcome {
    let cluster = TestCluster::start(&[("east", 3)], program).await?;
    cluster.settle().await?;
    let caller = cluster.node("east", 0);
    caller.keyed(COUNTERS).get("a").raise().await?;
    let status = caller.cluster().status().await.expect("the node runs");
    let leader = status.regions[0].voters.iter().find(|it| it.leads);
    let leader = leader.expect("a settled region has a leader").node.as_str();
    for follower in cluster.nodes().filter(|it| !it.name().ends_with(leader)) {
        stall(follower, caller).await?;
    }
    Ok(())
}

/// Compares the saves of `caller` with and without a slow disk in `node`.
async fn stall(node: &TestNode, caller: &TestNode) -> Outcome {
    let usual = latencies(caller).await?;
    node.set_disk_delay(STALL);
    let stalled = latencies(caller).await?;
    // One write of a simulated disk in a hundred takes up to 30 ms, which no spare copy hides now.
    let [usual, mostly] = [&usual, &stalled].map(|it| it[it.len() * 9 / 10]);
    assert!(
        mostly <= usual + DELAY_MAX && stalled.last() < Some(&(STALL / 3)),
        "a save has waited: {stalled:?}, and usually {usual:?}"
    );
    node.set_disk_delay(Duration::ZERO);
    sleep(Duration::from_secs(1)).await;
    Ok(())
}

/// Returns the sorted times of some saves.
async fn latencies(node: &TestNode) -> Result<Vec<Duration>, SimulationError> {
    let (counter, mut times) = (node.keyed(COUNTERS).get("a"), Vec::new());
    for _ in 0..SAVES {
        let began = Instant::now();
        counter.raise().await?;
        times.push(began.elapsed());
    }
    times.sort();
    Ok(times)
}
