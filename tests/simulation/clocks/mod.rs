//! Wall clocks that are wrong or jump cost no more than the manual says.
//!
//! The rule is K12 of `docs/internals/record-protocol.md`.
//!
//! - `account`: the actor of all scenarios.
//! - `one_wrong`: one clock of three is wrong, and another region is down.
//! - `feeds`: the numbers of a feed beside such a clock.
//! - `jumps`: the clocks of the whole cluster jump.
//! - `epochs`: a cluster of one region takes its epochs from the time (L26).
//! - `terms`: a region takes the Raft term of a recovery from the time (L26).

mod account;
mod epochs;
#[cfg(feature = "slow")]
mod feeds;
mod jumps;
mod one_wrong;
#[cfg(feature = "slow")]
mod terms;

use std::time::{Duration, SystemTime};

use quorate::testing::Simulation;
use quorate_regions::testing::{TestCluster, TestNode};
use tokio::time::sleep;

use self::account::ACCOUNT;
use crate::Outcome;

const SECOND: Duration = Duration::from_secs(1);
const HOUR: Duration = Duration::from_hours(1);
/// The time within which each node compares all clocks.
const ROUND: Duration = Duration::from_secs(35);

#[test]
fn only_the_node_sees_its_wall_clock_which_runs_on_across_a_restart() {
    Simulation::new().run(async || {
        let cluster = TestCluster::start(&[("east", 1)], account::singleton).await?;
        let (node, began) = (cluster.node("east", 0), SystemTime::now());
        node.set_wall_clock(began - 24 * HOUR);
        sleep(5 * SECOND).await;
        node.restart().await?;
        let seen = node.singleton(ACCOUNT).machine_time().await?;
        let error = SystemTime::now().duration_since(seen)?;
        assert!(error.abs_diff(24 * HOUR) < SECOND, "{error:?}");
        assert!(began.elapsed()? < HOUR);
        Outcome::Ok(())
    });
}

/// Returns the problems about clocks in the status of a node.
async fn clock_problems(node: &TestNode) -> Vec<String> {
    let status = node.cluster().status().await.expect("the node runs");
    let mut problems = status.problems();
    problems.retain(|it| it.contains("clock"));
    problems
}

/// Waits until the status of a node has a problem with these words.
async fn until_reported(cluster: &TestCluster, node: &TestNode, words: &str) -> Outcome {
    let is_reported = async || clock_problems(node).await.concat().contains(words);
    if cluster.until(is_reported).await.is_err() {
        let problems = clock_problems(node).await;
        return Err(format!("the status lacks {words:?}: {problems:?}").into());
    }
    Ok(())
}
