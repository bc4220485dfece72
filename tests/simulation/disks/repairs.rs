//! A damaged node repairs itself if that is safe. Otherwise it stops, and says what mends it.

use std::fs;
use std::time::Duration;

use quorate::testing::Simulation;
use quorate_protocol::mutations::Mutation;
use quorate_regions::testing::DiskFailure;
use tokio::time::sleep;

use super::notes::{
    ERASURE_PAUSE, IDENTITY, LOG, NOTES, Notes, RECORDS, SCRUB_TIME, change_balance, has_set_aside,
    last_repair, overwrite, path, text_of, while_it_waits,
};
use crate::Outcome;
use crate::planted::is_found;

const HAS_STARTED: &str = "damaged node has started";

fn run(scenario: impl AsyncFn() -> Outcome + Sync) {
    Simulation::new().seeds(1).replays(0).run(scenario);
}

#[test]
#[ignore = "slow: .ci/run scenarios"]
fn a_voter_with_a_changed_log_repairs_itself_at_its_start_and_then_carries_its_region() {
    run(async || {
        let notes = Notes::start(&[3]).await?;
        let [damaged, second, third] = [0, 1, 2].map(|it| notes.east(it));
        damaged.leave().await?;
        change_balance(damaged, LOG, "warm");
        damaged.restart().await?;
        notes.until_repaired(damaged).await;

        // The repaired node is the only one with this entry, so it must lead and serve.
        second.kill().await;
        notes.append(damaged, "warm", ", checked").await?;
        third.kill().await;
        second.restart().await?;
        notes.check(damaged).await
    });
}

#[test]
fn damage_that_nobody_reads_is_found_and_repaired_while_no_call_fails() {
    run(unread_damage);
}

async fn unread_damage() -> Outcome {
    let notes = Notes::start(&[3]).await?;
    let damaged = notes.east(0);
    change_balance(damaged, RECORDS, "cold");
    let repair = async {
        notes.until_repaired(damaged).await;
        Ok(())
    };
    notes.during(damaged, repair).await?;
    notes.check(damaged).await
}

#[test]
#[ignore = "slow: .ci/run scenarios"]
fn an_only_voter_keeps_its_damaged_files_until_the_loss_is_confirmed_as_the_status_says() {
    run(damaged_log);
    run(damaged_records);
}

async fn damaged_log() -> Outcome {
    only_voter(LOG, "warm").await
}

async fn damaged_records() -> Outcome {
    only_voter(RECORDS, "cold").await
}

async fn only_voter(file: &str, key: &str) -> Outcome {
    let notes = Notes::start(&[1, 1, 1]).await?;
    let damaged = notes.east(0);
    damaged.leave().await?;
    change_balance(damaged, file, key);
    let status = while_it_waits(damaged, notes.status_with("lost_group")).await;
    assert!(
        status.contains(&format!("east/n0: the data directory is damaged ({file}"))
            && !status.contains("the network"),
        "{status}"
    );
    assert!(!has_set_aside(damaged), "the only copy was given up");
    notes.confirm_loss(&status).await?;
    notes.cluster.kill("west").await;
    notes.check(damaged).await
}

#[test]
fn a_changed_last_batch_is_not_taken_for_a_torn_one_after_a_loss_of_power() {
    run(damaged_last_batch);
}

async fn damaged_last_batch() -> Outcome {
    let notes = Notes::start(&[1]).await?;
    let damaged = notes.east(0);
    notes.append(damaged, "last", &text_of("last")).await?;
    damaged.lose_power().await;
    change_balance(damaged, LOG, "last");
    while_it_waits(damaged, notes.status_with("is damaged (raft.log")).await;
    Ok(())
}

#[test]
fn a_data_file_that_has_lost_all_its_bytes_starts_no_empty_cluster() {
    run(async || {
        let notes = Notes::start(&[1]).await?;
        let damaged = notes.east(0);
        damaged.leave().await?;
        fs::remove_file(path(damaged, RECORDS))?;
        fs::write(path(damaged, IDENTITY), [])?;
        while_it_waits(damaged, notes.status_with("is missing or blank")).await;
        Ok(())
    });
}

#[test]
fn a_file_that_is_deleted_under_an_only_voter_is_named_while_a_backup_is_still_possible() {
    for file in [IDENTITY, LOG, RECORDS] {
        run(async || {
            let notes = Notes::start(&[1]).await?;
            let node = notes.east(0);
            fs::remove_file(path(node, file))?;
            notes.status_with(&format!("{file} has left")).await;
            notes.append(node, "warm", ", checked").await?;
            notes.check(node).await
        });
    }
}

#[test]
fn an_erasure_does_not_copy_damage_and_stops_the_only_voter() {
    run(async || {
        let notes = Notes::start(&[1]).await?;
        let damaged = notes.east(0);
        damaged.restart().await?;
        notes.append(damaged, "warm", ", checked").await?;
        damaged.keyed(NOTES).forget("nobody").await?;
        change_balance(damaged, RECORDS, "cold");
        sleep(Duration::from_secs(1)).await;
        notes.cluster.pass(ERASURE_PAUSE).await;
        // A cluster of one region refuses `lost_group`.
        let status = notes.status_with("restore a backup").await;
        assert!(status.contains("is damaged (records.redb"), "{status}");
        assert!(!status.contains("the feature"), "{status}");
        let read = damaged.keyed(NOTES).saved::<String>("cold").await;
        assert!(read.is_err(), "{read:?}");
        Ok(())
    });
}

#[test]
fn damage_that_leaves_all_data_whole_does_not_stop_an_only_voter() {
    run(async || {
        let notes = Notes::start(&[1]).await?;
        let node = notes.east(0);
        // The close of a file writes its header anew.
        overwrite(node, RECORDS, 0, b"damage");
        sleep(SCRUB_TIME).await;
        assert!(fs::read(path(node, RECORDS))?.starts_with(b"redb"));
        notes.status_with("All is well").await;
        assert_eq!(last_repair(node), None);
        notes.append(node, "warm", ", checked").await?;
        notes.check(node).await
    });
}

#[test]
#[ignore = "slow: .ci/run scenarios"]
fn a_repair_waits_for_a_majority_and_for_room() {
    run(async || {
        let notes = Notes::start(&[3]).await?;
        let [damaged, away] = [0, 1].map(|it| notes.east(it));
        damaged.kill().await;
        away.kill().await;
        change_balance(damaged, RECORDS, "cold");
        let obstacles = async {
            notes.status_with("once a majority").await;
            damaged.fail_disk(DiskFailure::Full);
            away.restart().await?;
            notes.status_with("the repair needs room").await;
            assert!(!has_set_aside(damaged));
            damaged.mend_disk();
            Ok(())
        };
        tokio::try_join!(crate::sweeps::join(damaged), obstacles)?;
        notes.until_repaired(damaged).await;
        notes.check(damaged).await
    });
}

#[test]
#[ignore = "slow: .ci/run scenarios"]
fn a_second_damage_is_repaired_only_after_a_day() {
    run(second_damage);
}

async fn second_damage() -> Outcome {
    let notes = Notes::start(&[3]).await?;
    let damaged = notes.east(2);
    let damage = async || {
        damaged.kill().await;
        change_balance(damaged, RECORDS, "cold");
    };
    damage().await;
    damaged.restart().await?;
    notes.until_repaired(damaged).await;

    notes.cluster.pass(Duration::from_hours(23)).await;
    damage().await;
    let refusal = async {
        let status = notes.status_with("east/n2: the data directory is").await;
        sleep(Duration::from_secs(20)).await;
        assert!(status.contains("second damage within a day"), "{status}");
    };
    while_it_waits(damaged, refusal).await;

    notes.cluster.pass(Duration::from_hours(1)).await;
    damaged.restart().await?;
    notes.until_repaired(damaged).await;
    notes.check(damaged).await
}

#[test]
#[ignore = "slow: .ci/run scenarios"]
fn damaged_files_stay_until_the_node_has_a_copy_also_across_a_loss_of_power() {
    run(interrupted_repair);
}

async fn interrupted_repair() -> Outcome {
    let notes = Notes::start(&[3]).await?;
    let damaged = notes.east(2);
    damaged.kill().await;
    change_balance(damaged, LOG, "warm");
    let interruption = async {
        while last_repair(damaged).is_none() {
            sleep(Duration::from_millis(1)).await;
        }
        damaged.cut();
        sleep(Duration::from_secs(10)).await;
    };
    while_it_waits(damaged, interruption).await;
    assert!(has_set_aside(damaged), "the files were deleted too early");
    damaged.lose_power().await;
    damaged.heal();
    damaged.restart().await?;
    notes.until_repaired(damaged).await;
    notes.check(damaged).await
}

#[test]
#[ignore = "slow: .ci/run planted"]
fn finds_pages_that_are_trusted() {
    is_found(Mutation::TrustsPages, damaged_records, HAS_STARTED);
}

#[test]
#[ignore = "slow: .ci/run planted"]
fn finds_blocks_of_the_log_that_are_trusted() {
    is_found(Mutation::TrustsLogBlocks, damaged_log, HAS_STARTED);
}

#[test]
#[ignore = "slow: .ci/run planted"]
fn finds_damage_that_is_taken_for_a_tear() {
    is_found(
        Mutation::TakesDamageForTear,
        damaged_last_batch,
        HAS_STARTED,
    );
}

#[test]
#[ignore = "slow: .ci/run planted"]
fn finds_freed_blocks_that_are_not_erased() {
    let start = async || Notes::start(&[1]).await.map(drop);
    is_found(Mutation::KeepsFreedBlocks, start, "has left old entries");
}

#[test]
#[ignore = "slow: .ci/run planted"]
fn finds_a_missing_scrub() {
    is_found(Mutation::NeverScrubs, unread_damage, "is not repaired");
}

#[test]
#[ignore = "slow: .ci/run planted"]
fn finds_a_repair_without_a_proof() {
    is_found(Mutation::RepairsWithoutProof, damaged_log, "was given up");
}

#[test]
#[ignore = "slow: .ci/run planted"]
fn finds_endless_repairs() {
    is_found(Mutation::RepairsAgainAndAgain, second_damage, "damaged");
}

#[test]
#[ignore = "slow: .ci/run planted"]
fn finds_files_that_are_deleted_early() {
    let fault = Mutation::DeletesDamagedFilesEarly;
    is_found(fault, interrupted_repair, "deleted too early");
}
