//! Streams, pipes and subscriptions keep the rules of `docs/internals/streams.md` in a cluster.
//!
//! - `room`, `assistant`: the actor that publishes events, and the one that answers slowly.
//! - `sweep`, `reader`: each event arrives once and in order under random faults.
//! - `planned_moves`: a move waits for open work, and fails no other call.
//! - `ends`: a subscription that cannot continue says why.
//! - `distance`: the time and the bytes that items take between regions.

mod assistant;
mod distance;
#[cfg(feature = "slow")]
mod ends;
mod planned_moves;
mod reader;
mod room;
#[cfg(feature = "slow")]
mod sweep;

use quorate_regions::prelude::*;
use quorate_regions::testing::{TestCluster, TestClusterError, TestNode};

use crate::observer;
use crate::sweeps::REGIONS;

const SECOND: Duration = Duration::from_secs(1);
const ROUND_TRIPS: [(&str, &str, Duration); 3] = [
    ("east", "south", Duration::from_millis(60)),
    ("east", "west", Duration::from_millis(150)),
    ("south", "west", Duration::from_millis(90)),
];

/// Starts three distant regions with one node each. The actors of `names` run only in `home`.
async fn distant_regions(
    names: &[&str],
    home: &[&str],
    program: fn(ClusterBuilder) -> ClusterBuilder,
) -> Result<TestCluster, TestClusterError> {
    observer::watch_panics();
    let cluster = TestCluster::start_apart(
        &REGIONS.map(|it| (it, 1)),
        &ROUND_TRIPS,
        |config| {
            names
                .iter()
                .fold(config.set("timings.lease_max", "3s"), |config, name| {
                    config.set(&format!("singletons.{name}.home"), home.to_vec())
                })
        },
        program,
    )
    .await?;
    cluster.settle().await?;
    Ok(cluster)
}

fn nodes(cluster: &TestCluster) -> [&TestNode; 3] {
    REGIONS.map(|region| cluster.node(region, 0))
}

fn name_of(node: &ClusterBuilder) -> String {
    let own = &node.config().node;
    format!("{}/{}", own.region, own.name)
}
