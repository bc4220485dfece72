//! The world finds a deliberate fault in each of the rules H1 to H6.

use std::time::Duration;

use futures_util::future::{join_all, try_join_all};
use quorate::testing::Simulation;
use quorate_protocol::mutations::Mutation;
use quorate_regions::testing::{Faults, TestNode};
use tokio::time::sleep;

use super::archived::ArchivedBank;
use super::{SECOND, disturbed, far_ahead, taken_back};
use crate::Outcome;
use crate::planted::is_found;

/// The symptoms of a moment that lacks a save.
const LACKS: &str = "a wrong sum | more cash | was confirmed before | differ from its state | lacks some entries | voucher";

#[test]
#[ignore = "slow: .ci/run planted"]
fn finds_sessions_without_ticks() {
    is_found(
        Mutation::CarriesNoTicks,
        far_ahead,
        "a wrong sum | more cash | after its moment | did not exist then",
    );
}

#[test]
#[ignore = "slow: .ci/run planted"]
fn finds_a_journal_without_loads() {
    is_found(Mutation::NotesNoLoads, crashed_with_tails, LACKS);
}

#[test]
#[ignore = "slow: .ci/run planted"]
fn finds_a_journal_without_rows() {
    is_found(Mutation::NotesNoRows, faultless, LACKS);
}

#[test]
#[ignore = "slow: .ci/run planted"]
fn finds_a_tick_that_is_closed_too_early() {
    is_found(Mutation::ClaimsPresentTick, after_the_bases, LACKS);
}

#[test]
#[ignore = "slow: .ci/run planted"]
fn finds_a_crash_that_opens_no_gap() {
    is_found(
        Mutation::LinksAnyLease,
        async || checked(Faults::KILLS).await,
        LACKS,
    );
}

#[test]
#[ignore = "slow: .ci/run planted"]
fn finds_an_overflow_that_opens_no_gap() {
    is_found(Mutation::HidesOverflow, overflow, LACKS);
}

#[test]
#[ignore = "slow: .ci/run planted"]
fn finds_a_restore_that_opens_no_gap() {
    is_found(Mutation::HidesRestore, taken_back, LACKS);
}

#[test]
#[ignore = "slow: .ci/run planted"]
fn finds_a_base_that_serves_too_early() {
    is_found(
        Mutation::TrustsBaseEarly,
        faultless,
        &format!("{LACKS} | has begun after"),
    );
}

#[test]
#[ignore = "slow: .ci/run planted"]
fn the_scenarios_pass_without_a_fault() {
    Simulation::new().run(faultless);
    Simulation::new().run(after_the_bases);
    Simulation::new().run(crashed_with_tails);
    Simulation::new().run(overflow);
}

/// Checks only moments that lie well after the first one.
async fn after_the_bases() -> Outcome {
    let archive = ArchivedBank::open(&[1, 1, 1], |it| it).await?;
    let work = async {
        sleep(15 * SECOND).await;
        archive.forget_timeline();
        archive.during(sleep(10 * SECOND)).await;
    };
    let node = async || archive.bank.cluster.any_node().await;
    archive.followed(node, work).await;
    archive.check_moments().await.map(drop)
}

/// No account runs after the crash, so its rows lack the changes of its last save.
async fn crashed_with_tails() -> Outcome {
    let archive = ArchivedBank::open(&[1, 1, 1], |it| it).await?;
    let cluster = &archive.bank.cluster;
    for _ in 0..5 {
        archive.bank.open_accounts().await;
    }
    cluster.nodes().for_each(|it| it.set_disk_delay(SECOND / 5));
    archive.bank.open_accounts().await;
    join_all(cluster.nodes().map(TestNode::lose_power)).await;
    cluster
        .nodes()
        .for_each(|it| it.set_disk_delay(Duration::ZERO));
    try_join_all(cluster.nodes().map(TestNode::restart)).await?;
    let node = async || cluster.any_node().await;
    archive.followed(node, archive.until_up_to_date()).await?;
    archive.check_moments().await.map(drop)
}

async fn checked(kinds: Faults) -> Outcome {
    disturbed(&[1, 1, 1], kinds)
        .await?
        .check_moments()
        .await
        .map(drop)
}

async fn faultless() -> Outcome {
    let archive = ArchivedBank::open(&[1, 1, 1], |it| it).await?;
    let work = async {
        sleep(5 * SECOND).await;
        let node = async || archive.bank.cluster.any_node().await;
        archive.followed(node, sleep(25 * SECOND)).await;
    };
    archive.during(work).await;
    archive.check_moments().await.map(drop)
}

/// The journals overflow while no command runs.
async fn overflow() -> Outcome {
    let archive = ArchivedBank::open(&[1, 1, 1], |it| it.set("archive.journal_mib", 1)).await?;
    let node = async || archive.bank.cluster.any_node().await;
    archive.followed(node, archive.until_up_to_date()).await?;
    archive.during(sleep(60 * SECOND)).await;
    archive.followed(node, archive.until_up_to_date()).await?;
    archive.check_moments().await.map(drop)
}
