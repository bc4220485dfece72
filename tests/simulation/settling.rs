//! New regions have all records when `quorate add-region` returns.
//!
//! This is the rule L39 of `docs/internals/lease-protocol.md`.

use std::time::Duration;

use futures_util::future::try_join_all;
use quorate::testing::Simulation;
use quorate_protocol::mutations::Mutation;
use quorate_regions::ClusterBuilder;
use quorate_regions::testing::TestCluster;

use crate::journal::{Journal, KEYS};
use crate::planted::is_found;
use crate::sweeps::{join, operate};
use crate::{Outcome, observer};

/// Enough keys to give nearly each shard a record.
const KEY_COUNT: u32 = 128;
/// The distance to the first region, at which the import takes longer than `lease_max`.
const ROUND_TRIP: Duration = Duration::from_millis(300);

#[test]
fn new_regions_have_all_records_when_they_have_settled() {
    Simulation::new().replays(0).run(first_region_lost);
}

#[test]
#[ignore = "slow: .ci/run planted"]
fn finds_a_region_that_settles_early() {
    is_found(
        Mutation::SettlesEarly,
        first_region_lost,
        "has lost its record",
    );
}

/// One region grows to three, and is lost as soon as the other two have settled.
async fn first_region_lost() -> Outcome {
    observer::watch_panics();
    let mut cluster = TestCluster::start_with(
        &[("east", 1)],
        |it| it.set("timings.lease_max", "2s"),
        only_in_east,
    )
    .await?;
    cluster.prepare_regions(&[("south", 1), ("west", 1)])?;
    let [east, south, west] = ["east", "south", "west"].map(|it| cluster.node(it, 0));
    let save = async |key: u32| {
        east.keyed(KEYS).get(&key.to_string()).append(key).await??;
        Outcome::Ok(())
    };
    try_join_all((0..KEY_COUNT).map(save)).await?;
    // No shard may have a holder, because a holder copies its records to new regions by itself.
    east.leave().await?;
    east.restart_with(|it| it).await?;

    for region in ["south", "west"] {
        cluster.set_round_trip("east", region, ROUND_TRIP);
    }
    tokio::try_join!(
        join(south),
        join(west),
        operate(west, "add-region south west")
    )?;
    east.kill().await;

    tokio::try_join!(south.restart_with(journals), west.restart_with(journals))?;
    cluster.settle().await?;
    let check = async |key: u32| {
        let ids = west.keyed(KEYS).get(&key.to_string()).ids().await?;
        assert_eq!(ids, [key], "the key {key} has lost its record");
        Outcome::Ok(())
    };
    try_join_all((0..KEY_COUNT).map(check)).await?;
    Ok(observer::check()?)
}

fn only_in_east(node: ClusterBuilder) -> ClusterBuilder {
    if node.config().node.region.as_str() == "east" {
        journals(node)
    } else {
        node
    }
}

fn journals(node: ClusterBuilder) -> ClusterBuilder {
    node.keyed(KEYS, |key| Journal::spec(key.to_owned()))
}
