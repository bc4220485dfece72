//! M9: each node comes to hold its share of the shards, and then no shard moves.

use std::collections::BTreeMap;
use std::time::Duration;

use quorate::testing::{Simulation, SimulationError};
use quorate_regions::ClusterBuilder;
use quorate_regions::config::ConfigBuilder;
use quorate_regions::testing::{TestCluster, TestNode};
use tokio::time::sleep;

use super::scripted::{self, KEYS};
use crate::{Outcome, set_key};

/// Longer than the time for which the nodes must stay the same, and than the moves after it.
const EVEN_AFTER: Duration = Duration::from_secs(85);

fn run(scenario: impl AsyncFn() -> Outcome + Sync) {
    Simulation::new().seeds(1).replays(0).run(scenario);
}

/// Returns the node and the epoch of each shard.
async fn holders(asked: &TestNode) -> Result<Vec<(String, u64)>, SimulationError> {
    let status = asked.cluster().status().await.ok_or("it has stopped")?;
    let holders = status.singletons.iter().filter_map(|it| it.holder.as_ref());
    let place = |it: &quorate_regions::operating::HolderStatus| {
        let place = format!("{}/{}", it.region.as_ref()?, it.node.as_ref()?);
        Some((place, it.epoch.0))
    };
    Ok(holders.filter_map(place).collect())
}

/// Returns the number of shards on each node in the end, and checks that none moves any more.
async fn final_shares(cluster: &TestCluster) -> Result<Vec<usize>, SimulationError> {
    let asked = cluster.node("east", 0);
    sleep(EVEN_AFTER).await;
    let even = holders(asked).await?;
    sleep(Duration::from_secs(25)).await;
    assert_eq!(holders(asked).await?, even, "shards keep moving");
    let mut shares: BTreeMap<_, _> = cluster.nodes().map(|it| (it.name(), 0)).collect();
    for (node, _) in &even {
        *shares.entry(node).or_default() += 1;
    }
    Ok(shares.into_values().collect())
}

#[test]
#[ignore = "slow: .ci/run scenarios"]
fn nine_equal_nodes_in_unequal_regions_hold_seven_or_eight_shards_each() {
    run(async || {
        let regions = [("east", 5), ("south", 3), ("west", 1)];
        let mut shares =
            final_shares(&TestCluster::start(&regions, scripted::keyed).await?).await?;
        shares.sort_unstable();
        assert_eq!(shares, [7, 7, 7, 7, 7, 7, 7, 7, 8]);
        Ok(())
    });
}

#[test]
#[ignore = "slow: .ci/run scenarios"]
fn shares_follow_the_weights_of_the_nodes_whose_programs_run_the_name() {
    run(async || {
        let cluster = TestCluster::start(&[("east", 4)], scripted::keyed).await?;
        let [voter, _, large, other] = [0, 1, 2, 3].map(|it| cluster.node("east", it));
        for (node, weight) in [(voter, "0"), (large, "300")] {
            node.leave().await?;
            set_key(node, "node.weight", Some(weight))?;
            node.restart().await?;
        }
        other.leave().await?;
        other.restart_with(|node: ClusterBuilder| node).await?;
        assert_eq!(final_shares(&cluster).await?, [0, 16, 48, 0]);
        assert_ne!(voter.keyed(KEYS).get("a").node().await?, voter.name());
        Ok(())
    });
}

#[test]
#[ignore = "slow: .ci/run scenarios"]
fn the_shards_of_a_place_are_shared_among_the_nodes_of_its_first_home() {
    run(async || {
        let regions = [("east", 1), ("south", 1), ("west", 2)];
        let configure = |it: ConfigBuilder| it.set("singletons.keys.places.far", ["west", "east"]);
        let cluster = TestCluster::start_with(&regions, configure, scripted::keyed).await?;
        cluster.kill("west").await;
        cluster.settle().await?;
        cluster.restart("west").await?;
        assert_eq!(final_shares(&cluster).await?, [0, 0, 32, 32]);
        Ok(())
    });
}
