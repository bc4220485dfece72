//! Checks the rules of planned moves from outside, and finds the faults that break them.
//!
//! The rules M1 to M11 are in `docs/internals/lease-protocol.md`.
//!
//! - `scripted`: the actor of all scenarios, and the record of its starts and stops.
//! - `hand_offs`: M1 to M4, and M7.
//! - `drains`: M5, M6 and M11.
//! - `spreading`, `shares`: M8 to M10.
//! - `lost_state`: L35, by which a lease also moves on.

mod drains;
mod hand_offs;
mod lost_state;
mod scripted;
#[cfg(feature = "slow")]
mod shares;
mod spreading;

use std::error::Error;
use std::time::Duration;

use quorate_regions::operating::{HandOffError, HandOffTarget, HandedOff};
use quorate_regions::testing::{TestCluster, TestNode};
use tokio::time::sleep;

use self::scripted::SINGLETON;

const SECOND: Duration = Duration::from_secs(1);

/// Starts the regions `east`, `south` and `west` with one node each. The singleton runs in `east`.
async fn three_regions() -> Result<TestCluster, Box<dyn Error>> {
    let regions = [("east", 1), ("south", 1), ("west", 1)];
    let cluster = TestCluster::start(&regions, scripted::singleton).await?;
    cluster.settle().await?;
    hand_off(cluster.node("east", 0), "east").await?;
    // A random pause, so that each seed meets the renewals and probes in another phase.
    sleep(SECOND + Duration::from_millis(quorate::testing::random_below(500))).await;
    scripted::forget_steps();
    Ok(cluster)
}

fn nodes(cluster: &TestCluster) -> [&TestNode; 3] {
    ["east", "south", "west"].map(|region| cluster.node(region, 0))
}

async fn hand_off(asked: &TestNode, region: &str) -> Result<HandedOff, HandOffError> {
    let target = HandOffTarget::Region(region.parse().expect("the name is valid"));
    asked.cluster().hand_off(SINGLETON.as_str(), target).await
}
