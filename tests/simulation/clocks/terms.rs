//! A voter that misses the return of its region to a copy never brings back what the region lost.

use quorate::testing::Simulation;
use quorate_protocol::mutations::Mutation;
use quorate_regions::operating::Role;
use quorate_regions::testing::{TestCluster, TestNode};
use tokio::time::sleep;

use super::SECOND;
use super::account::{self, CUSTOMERS, deposit};
use crate::Outcome;
use crate::planted::is_found;

/// Longer than a recovery, and than the return of a voter that begins anew.
const CALM: u32 = 40;
/// So many elections are not all won by the same two of three voters.
const ELECTIONS_MAX: usize = 30;

#[test]
#[ignore = "slow: .ci/run scenarios"]
fn a_voter_that_misses_a_second_recovery_from_one_copy_gives_up_the_lost_entries() {
    Simulation::new().seeds(4).replays(0).run(two_recoveries);
}

#[test]
#[ignore = "slow: .ci/run planted"]
fn finds_a_term_that_follows_from_the_disk_alone() {
    is_found(Mutation::TermIgnoresTime, two_recoveries, "the third voter");
}

/// Two voters recover, return to a copy from before that, and recover again without the third.
async fn two_recoveries() -> Outcome {
    let cluster = TestCluster::start(&[("east", 3)], account::with_customers).await?;
    let [a, b, c] = [0, 1, 2].map(|index| cluster.node("east", index));
    tokio::join!(b.lose_power(), c.lose_power());
    let (old_b, old_c) = (b.copy_disk(), c.copy_disk());
    tokio::try_join!(b.restart(), c.restart())?;
    cluster.settle().await?;
    deposit(&a.keyed(CUSTOMERS).get("lost"), 1).await?;
    sleep(SECOND).await;

    a.kill().await;
    tokio::join!(b.restore_disk(&old_b), c.restore_disk(&old_c));
    tokio::try_join!(b.restart(), c.restart())?;
    sleep(CALM * SECOND).await;
    deposit(&b.keyed(CUSTOMERS).get("kept"), 1).await?;
    a.restart().await?;
    sleep(CALM * SECOND).await;

    elect(&cluster, a).await?;
    for (key, expected) in [("lost", 0), ("kept", 1)] {
        let balance = a.keyed(CUSTOMERS).get(key).balance().await;
        let balance = balance.map_err(|error| error.to_string());
        assert_eq!(balance, Ok(expected), "the third voter serves {key:?}");
    }
    Ok(())
}

/// Restarts each other leader until `chosen` leads.
async fn elect(cluster: &TestCluster, chosen: &TestNode) -> Outcome {
    for _ in 0..ELECTIONS_MAX {
        for node in cluster.nodes() {
            let status = node.cluster().status().await.expect("it runs");
            if status.role != Some(Role::Leader) {
                continue;
            }
            if node.name() == chosen.name() {
                return Ok(());
            }
            node.kill().await;
            sleep(5 * SECOND).await;
            node.restart().await?;
        }
        sleep(5 * SECOND).await;
    }
    panic!("the third voter never leads");
}
