//! The time of the cluster follows its clocks, ahead and back.

use std::time::{Duration, SystemTime};

use quorate::testing::Simulation;
use quorate_protocol::mutations::Mutation;
use quorate_regions::testing::TestCluster;
use tokio::time::sleep;

use super::account::{self, ACCOUNT, CUSTOMERS, check_reminder};
use super::{HOUR, ROUND, SECOND, until_reported};
use crate::Outcome;
use crate::planted::is_found;
use crate::sweeps::{join, operate};

#[test]
fn new_reminders_come_on_time_after_a_jump_ahead_and_back() {
    Simulation::new().replays(0).run(ahead_and_back);
}

#[test]
#[ignore = "slow: .ci/run planted"]
fn finds_a_time_that_stands_still() {
    is_found(Mutation::KeepsJumpedTime, ahead_and_back, "is late");
}

async fn ahead_and_back() -> Outcome {
    let cluster = TestCluster::start(&[("east", 1)], account::with_customers).await?;
    cluster.settle().await?;
    let node = cluster.node("east", 0);
    let accounts = [node.singleton(ACCOUNT), node.keyed(CUSTOMERS).get("ann")];
    for error in [8 * HOUR, Duration::ZERO] {
        node.set_wall_clock(SystemTime::now() + error);
        sleep(ROUND).await;
        for account in &accounts {
            check_reminder(account).await?;
        }
    }
    until_reported(&cluster, node, "has jumped back by about 8 hours").await
}

#[test]
#[ignore = "slow: .ci/run scenarios"]
fn the_time_follows_the_clocks_after_the_regions_have_changed() {
    Simulation::new().replays(0).run(jump_after_a_change);
}

#[test]
#[ignore = "slow: .ci/run planted"]
fn finds_a_node_that_stops_asking() {
    is_found(Mutation::AsksNoContacts, jump_after_a_change, "is off by");
}

/// With each new list of regions, a node forgets the addresses of the voters, but not their times.
async fn jump_after_a_change() -> Outcome {
    let mut cluster = TestCluster::start(&[("east", 1)], account::singleton).await?;
    cluster.prepare_regions(&[("south", 1), ("west", 1)])?;
    let [east, south, west] = ["east", "south", "west"].map(|it| cluster.node(it, 0));
    tokio::try_join!(
        join(south),
        join(west),
        operate(west, "add-region south west")
    )?;
    for node in [east, south] {
        node.set_wall_clock(SystemTime::now() + HOUR);
    }
    sleep(ROUND).await;
    let time = east.singleton(ACCOUNT).cluster_time().await?;
    let error = (SystemTime::now() + HOUR + SECOND).duration_since(time)?;
    assert!(error < 2 * SECOND, "the time is off by {error:?}");
    Ok(())
}
