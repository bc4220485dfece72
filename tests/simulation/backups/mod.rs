//! Backups under saves, kills and moves keep the rules of `docs/internals/backup.md`.
//!
//! - `account`: the actor, which pays by durable sends and by calls.
//! - `bank`: the cluster and its customers; it takes and checks each backup.
//! - `command`: runs `quorate`; `export` reads a backup through it.
//! - `restore`: brings a backup into a new cluster, or into the running one.
//! - `archive`: the same bank, restored to each second.

mod account;
mod archive;
mod bank;
pub(crate) mod command;
mod export;
mod restore;

use std::cell::Cell;
use std::time::Duration;

use futures_util::future::join_all;
use quorate::testing::{Simulation, SimulationError, random_below};
use quorate_protocol::mutations::Mutation;
use quorate_regions::testing::{Faults, TestNode};
use tokio::time::sleep;

use self::bank::Bank;
use crate::planted::is_found;
use crate::sweeps::{REGIONS, pause, some_faults};
use crate::{Outcome, observer, one_of};

/// A stall of the command in which the cleaner reaches the rows of a forgotten account.
const STALL: Duration = Duration::from_secs(3);
/// The time in which random faults begin.
const FAULTS_TIME: Duration = Duration::from_secs(25);

#[test]
#[ignore = "slow: .ci/run sweeps"]
fn backups_have_confirmed_states_and_exact_ones_the_right_sum() {
    Simulation::new().seeds(1).run(async || {
        let bank = open(one_of(&[&[1, 1, 1], &[1, 1, 1], &[2, 1, 1]])).await?;
        bank.during(without_faults(&bank)).await?;
        observer::check()?;
        bank.is_faultless.set(false);
        bank.during(with_lost_node(&bank)).await?;
        bank.during(with_faults(&bank)).await?;
        join_all(bank.cluster.nodes().map(TestNode::kill)).await;
        let file = bank.restorable.take();
        restore::into_new_cluster(&file.ok_or("no exact backup has money under way")?).await?;
        Ok(observer::check()?)
    });
}

#[test]
#[ignore = "slow: .ci/run sweeps"]
fn backups_come_back_into_a_running_cluster_with_each_message_once() {
    Simulation::new().seeds(1).run(taken_back);
}

#[test]
#[ignore = "slow: .ci/run sweeps"]
fn backups_have_one_moment_and_fail_no_call_while_nodes_leave_and_come_back() {
    Simulation::new().seeds(1).run(async || {
        let bank = open(&[1, 3, 3]).await?;
        let is_over = Cell::new(false);
        // The customers and the command use the east, whose node stays.
        let east = bank.cluster.node("east", 0);
        bank.door.set(Some(("east", 0)));
        let moves = async {
            for _ in 0..6 {
                let region = REGIONS[1 + random_below(2) as usize];
                let node = bank.cluster.node(region, random_below(3) as usize);
                node.leave().await?;
                pause(2).await;
                node.restart().await?;
                pause(4).await;
            }
            is_over.set(true);
            Outcome::Ok(())
        };
        let backups = async {
            while !is_over.get() {
                bank.exact_backup(east).await?;
            }
            Outcome::Ok(())
        };
        bank.during(async { tokio::try_join!(moves, backups) })
            .await?;
        Outcome::Ok(observer::check()?)
    });
}

#[test]
#[ignore = "slow: .ci/run scenarios"]
fn a_backup_reads_from_holders_whose_region_has_no_majority() {
    Simulation::new().run(async || {
        let bank = open(&[2, 1, 1]).await?;
        // The region's only voter.
        bank.cluster.node("east", 0).kill().await;
        sleep(Duration::from_secs(10)).await;
        let south = bank.cluster.node("south", 0);
        bank.backup(south).await?;
        bank.exact_backup(south).await?;
        Outcome::Ok(())
    });
}

#[test]
#[ignore = "slow: .ci/run planted"]
fn finds_a_snapshot_without_old_records() {
    is_found(
        Mutation::SnapshotLosesRecords,
        faultless,
        "differ from its state | must appear once",
    );
}

#[test]
#[ignore = "slow: .ci/run planted"]
fn finds_a_snapshot_without_old_rows() {
    is_found(
        Mutation::SnapshotLosesRows,
        faultless,
        "differ from its state",
    );
}

#[test]
#[ignore = "slow: .ci/run planted"]
fn finds_a_cleaning_under_a_snapshot() {
    is_found(
        Mutation::CleansUnderSnapshot,
        faultless,
        "differ from its state",
    );
}

#[test]
#[ignore = "slow: .ci/run planted"]
fn finds_a_snapshot_of_busy_actors() {
    // Few handlers outlast the round trips before the mark, which are shortest from the east.
    let scenario = async || {
        let bank = open(&[1, 1, 1]).await?;
        let backups = async {
            for _ in 0..20 {
                let east = bank.cluster.node("east", 0);
                bank.paused_backup(east, Duration::ZERO).await?;
            }
            Ok(())
        };
        bank.during(backups).await
    };
    is_found(Mutation::MarksBusyActors, scenario, "a wrong sum");
}

/// The customers go on for a while after an exact backup, which is then restored without them.
async fn taken_back() -> Outcome {
    let bank = open(one_of(&[&[1, 1, 1], &[1, 1, 1], &[2, 1, 1]])).await?;
    let work = async {
        while bank.restorable.borrow().is_none() {
            pause(2).await;
            let node = bank.cluster.any_node().await;
            bank.exact_backup(node).await?;
        }
        pause(5).await;
        Outcome::Ok(())
    };
    bank.during(work).await?;
    let file = bank.restorable.take().ok_or("there is no backup")?;
    restore::into_running_cluster(&bank, &file).await?;
    Ok(observer::check()?)
}

async fn faultless() -> Outcome {
    let bank = open(&[1, 1, 1]).await?;
    bank.during(without_faults(&bank)).await
}

async fn open(sizes: &[usize]) -> Result<Bank, SimulationError> {
    observer::watch_panics();
    let bank = Bank::start(sizes, |it| it).await?;
    bank.cluster.settle().await?;
    bank.open_accounts().await;
    Ok(bank)
}

/// Each region takes each kind of backup at once, and all must succeed.
async fn without_faults(bank: &Bank) -> Outcome {
    for region in REGIONS {
        pause(1).await;
        let node = bank.cluster.node(region, 0);
        let paused = bank.paused_backup(node, STALL);
        tokio::try_join!(paused, bank.exact_backup(node), bank.backup(node))?;
    }
    Ok(())
}

/// A node dies or hands its shards off during two backups, which must both succeed.
async fn with_lost_node(bank: &Bank) -> Outcome {
    let [node, victim] = two_nodes(bank);
    let lose = async {
        // The commands need about this long to find the holders, and then a second to read.
        sleep(Duration::from_millis(400 + random_below(800))).await;
        match random_below(2) {
            0 => victim.kill().await,
            _ => drop(victim.leave().await),
        }
    };
    let exact = bank.exact_backup(node);
    let (ordinary, exact, ()) = tokio::join!(bank.backup(node), exact, lose);
    ordinary?;
    exact?;
    Ok(victim.restart().await?)
}

/// Any backup may fail during random faults, and each kind must succeed right after them.
async fn with_faults(bank: &Bank) -> Outcome {
    let kinds = some_faults() | Faults::KILLS | Faults::PLANNED_STOPS;
    let is_over = Cell::new(false);
    let disturb = async {
        let faults = bank.cluster.disturb(kinds);
        sleep(FAULTS_TIME).await;
        (faults.stop().await, is_over.set(true)).0
    };
    let keep_taking = async |is_exact: bool| {
        while !is_over.get() {
            let node = bank.cluster.any_node().await;
            if is_exact {
                drop(bank.exact_backup(node).await);
            } else {
                drop(bank.backup(node).await);
            }
            pause(2).await;
        }
    };
    tokio::join!(disturb, keep_taking(true), keep_taking(false)).0?;
    bank.backup(bank.cluster.any_node().await).await?;
    bank.exact_backup(bank.cluster.any_node().await).await?;
    Ok(())
}

/// Returns nodes of two random regions.
fn two_nodes(bank: &Bank) -> [&TestNode; 2] {
    let first = random_below(3);
    [first, first + 1 + random_below(2)].map(|it| bank.cluster.node(REGIONS[it as usize % 3], 0))
}
