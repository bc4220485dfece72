//! Methods that misbehave change the saved state as `docs/concepts/failing-methods.md` says.
//!
//! - `player`: the actor, which follows a script; `store` fails its reads and writes on request.
//! - `model`: the scripts, and what the manual promises for each.
//! - `witness`: the outputs of scripts, and the actor that sees them.
//! - `combinations`: each script once, without other faults.
//! - `sweep`: random scripts in a cluster under all faults, and planted faults that it must find.
//! - `stuck`, `ends`: directed scenarios for messages that keep failing, and for ends of actors.
//! - `casts`: casts that cross an orderly end of their actor.
//! - `other_keys`: directed scenarios for requests that delete or start another actor.

mod casts;
mod combinations;
mod ends;
mod model;
mod other_keys;
mod own_stops;
mod player;
mod store;
mod stuck;
#[cfg(feature = "slow")]
mod sweep;
mod witness;

use quorate::testing::SimulationError;
use quorate_regions::prelude::*;
use quorate_regions::testing::TestCluster;

pub(crate) use self::player::watch_panics;

async fn one_node(
    program: fn(ClusterBuilder) -> ClusterBuilder,
) -> Result<TestCluster, SimulationError> {
    let cluster = TestCluster::start(&[("east", 1)], program).await?;
    cluster.settle().await?;
    Ok(cluster)
}

/// Returns the problems in the status, one in each line.
async fn problems(cluster: &TestCluster) -> String {
    let status = cluster.any_node().await.cluster().status().await;
    status.expect("the node runs").problems().join("\n")
}

async fn seconds(count: u64) {
    tokio::time::sleep(Duration::from_secs(count)).await;
}
