//! The epochs of a cluster of one region grow, although its disks return to copies.

use std::time::SystemTime;

use futures_util::future::join_all;
use quorate::testing::Simulation;
use quorate_protocol::mutations::Mutation;
use quorate_regions::testing::{TestCluster, TestNode};

use super::HOUR;
use super::account::{self, ACCOUNT};
use crate::Outcome;
use crate::planted::is_found;

#[test]
#[ignore = "slow: .ci/run scenarios"]
fn epochs_grow_when_the_only_region_returns_to_a_copy_after_recoveries() {
    for voters in [1, 3] {
        let scenario = async || restored_after_recoveries(voters).await;
        Simulation::new().replays(0).run(scenario);
    }
}

#[test]
#[ignore = "slow: .ci/run planted"]
fn finds_a_floor_that_follows_from_the_disk_alone() {
    let scenario = async || restored_after_recoveries(1).await;
    is_found(Mutation::FloorIgnoresTime, scenario, "comes after");
}

/// The first copy is from before any recovery, and the second from just after one.
async fn restored_after_recoveries(voters: usize) -> Outcome {
    let cluster = TestCluster::start(&[("east", voters)], account::singleton).await?;
    let mut last = 0;
    restart_with_higher_epoch(&cluster, &mut last).await?;
    for _ in 0..2 {
        let copies: Vec<_> = cluster.nodes().map(TestNode::copy_disk).collect();
        join_all(cluster.nodes().map(TestNode::lose_power)).await;
        restart_with_higher_epoch(&cluster, &mut last).await?;
        let nodes = cluster.nodes().zip(&copies);
        join_all(nodes.map(|(node, copy)| node.restore_disk(copy))).await;
        restart_with_higher_epoch(&cluster, &mut last).await?;
    }
    Ok(())
}

#[test]
fn epochs_grow_when_the_only_region_recovers_with_a_wrong_clock() {
    Simulation::new().replays(0).run(async || {
        let cluster = TestCluster::start(&[("east", 1)], account::singleton).await?;
        let (node, now, mut last) = (cluster.node("east", 0), SystemTime::now(), 0);
        let year = 365 * 24 * HOUR;
        for time in [now + year, now, SystemTime::UNIX_EPOCH, now + 500 * year] {
            node.lose_power().await;
            node.set_wall_clock(time);
            restart_with_higher_epoch(&cluster, &mut last).await?;
        }
        assert_eq!(last >> 40, 1, "the epoch belongs to another set of regions");
        Outcome::Ok(())
    });
}

async fn restart_with_higher_epoch(cluster: &TestCluster, last: &mut u64) -> Outcome {
    cluster.restart("east").await?;
    cluster.settle().await?;
    let epoch = cluster.node("east", 0).singleton(ACCOUNT).epoch().await?;
    assert!(epoch > *last, "the epoch {epoch} comes after {last}");
    *last = epoch;
    Ok(())
}
