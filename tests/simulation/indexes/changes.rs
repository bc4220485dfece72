//! Fills, deletions, restores and crashes keep an index true, and their deliberate faults do not.

use futures_util::future::join_all;
use quorate::CallError;
use quorate::durable::SaveError;
use quorate::host::ActorMutation;
use quorate_protocol::mutations::Mutation;
use quorate_regions::ClusterBuilder;
use quorate_regions::keyed::{Index, IndexError};
use quorate_regions::testing::{DiskFailure, TestNode};
use tokio::time::sleep;

use super::{
    BY_TAG, Details, LIFETIME, MS, PHOTOS, SECOND, STARTS, TAGGED, compare, far_regions, one_node,
    run, tag, tag_many, tagged, with_indexes, without_indexes,
};
use crate::Outcome;
use crate::one_node::{command, problems};
use crate::planted::is_found;

const DIFFERS: &str = "differs from the states";

async fn compare_at_rest(node: &TestNode, keys: &[&str]) -> Outcome {
    sleep(10 * SECOND).await;
    compare(
        node,
        &keys.iter().map(|it| (*it).to_owned()).collect::<Vec<_>>(),
    )
    .await
}

#[test]
fn a_new_index_fills_itself_without_starting_an_actor() {
    run(async || {
        let cluster = one_node(without_indexes).await?;
        let node = cluster.node("east", 0);
        tag_many(node, 200).await?;
        assert_eq!(tagged(node).await, Err(IndexError::Incomplete));
        STARTS.set(0);
        node.restart_with(with_indexes).await?;
        assert_eq!(tagged(node).await?.len(), 200);
        assert_eq!(STARTS.get(), 0);
        Ok(())
    });
}

#[test]
#[ignore = "slow: .ci/run scenarios"]
fn the_rows_of_an_index_that_is_gone_are_deleted() {
    run(async || {
        let cluster = one_node(with_indexes).await?;
        let node = cluster.node("east", 0);
        tag_many(node, 20).await?;
        sleep(10 * SECOND).await;
        let rows = async || cluster.row_counts("photos").await["east"];
        let with_both = rows().await;
        node.restart_with(|it| without_indexes(it).index(PHOTOS, BY_TAG, super::rows))
            .await?;
        sleep(30 * SECOND).await;
        assert_eq!(rows().await, with_both - 20);
        node.restart_with(without_indexes).await?;
        sleep(660 * SECOND).await;
        assert_eq!(rows().await, 0);
        Ok(())
    });
}

#[test]
fn a_failing_function_fails_no_save_and_is_named_until_the_state_is_mended() {
    run(async || {
        let cluster = one_node(|node| {
            without_indexes(node).index(PHOTOS, TAGGED, |it: &Details| [(100 / it.tags[0], ())])
        });
        let cluster = cluster.await?;
        let node = cluster.node("east", 0);
        tag(node, "good", &[50]).await?;
        for _ in 0..3 {
            tag(node, "bad", &[0]).await?;
        }
        sleep(5 * SECOND).await;
        assert_eq!(tagged(node).await, Err(IndexError::Incomplete));
        let rest = node
            .keyed(PHOTOS)
            .index(TAGGED)
            .even_if_incomplete()
            .await?;
        assert_eq!(rest.len(), 1);
        node.restart().await?;
        assert_eq!(tagged(node).await, Err(IndexError::Incomplete));
        sleep(5 * SECOND).await;
        let problem = problems(node).await.join("\n");
        for part in ["\"bad\"", "`tagged`", "panicked"] {
            assert!(problem.contains(part), "{problem}");
        }

        tag(node, "bad", &[25]).await?;
        sleep(40 * SECOND).await;
        assert_eq!(
            tagged(node).await?,
            [(2, "good".to_owned()), (4, "bad".to_owned())]
        );
        assert_eq!(problems(node).await, [""; 0]);
        Ok(())
    });
}

#[test]
fn a_state_with_too_many_bytes_in_all_its_indexes_is_named() {
    const NAMES: [&str; 7] = ["a", "b", "c", "d", "e", "f", "g"];
    run(async || {
        let cluster = one_node(|node| {
            let row = |it: &u8| (format!("{it} {}", "ж".repeat(55)), ());
            let rows = move |it: &Details| it.tags.iter().map(row).collect::<Vec<_>>();
            let add = |node: ClusterBuilder, name| node.index(PHOTOS, Index::new(name), rows);
            NAMES.into_iter().fold(without_indexes(node), add)
        });
        let cluster = cluster.await?;
        let node = cluster.node("east", 0);
        tag(node, "wordy", &(0..=255).collect::<Vec<_>>()).await?;
        sleep(10 * SECOND).await;
        let read = |name| node.keyed(PHOTOS).index(Index::<String>::new(name));
        assert_eq!(read("a").await?.len(), 256);
        assert_eq!(read("g").await, Err(IndexError::Incomplete));
        let problem = problems(node).await.concat();
        assert!(
            problem.contains("\"wordy\"") && problem.contains("384 KiB"),
            "{problem}"
        );
        Ok(())
    });
}

#[test]
fn a_full_store_lets_a_key_with_rows_be_forgotten() {
    run(async || {
        let cluster = one_node(with_indexes).await?;
        let node = cluster.node("east", 0);
        tag(node, "a", &[1]).await?;
        sleep(10 * SECOND).await;
        node.fail_disk(DiskFailure::NearlyFull);
        sleep(5 * SECOND).await;
        let photos = node.keyed(PHOTOS);
        assert_eq!(
            photos.get("b").tag(1, vec![1]).await,
            Err(CallError::NotSaved(SaveError::Full))
        );
        photos.forget("a").await?;
        node.mend_disk();
        sleep(40 * SECOND).await;
        assert_eq!(tagged(node).await?, []);
        Ok(())
    });
}

/// Each way to delete a state, with and without a running actor.
async fn deletions() -> Outcome {
    let cluster = one_node(with_indexes).await?;
    let (node, keys) = (
        cluster.node("east", 0),
        ["kept", "cleared", "running", "idle", "brief"],
    );
    for key in keys {
        tag(node, key, &[1, 2]).await?;
    }
    sleep(10 * SECOND).await;
    let photos = node.keyed(PHOTOS);
    photos.get("cleared").clear().await??;
    photos.get("running").details().await?;
    photos.forget("running").await?;
    photos.forget("idle").await?;
    sleep(LIFETIME + 120 * SECOND).await;
    compare_at_rest(node, &keys).await?;
    assert_eq!(tagged(node).await?.len(), 2);
    Ok(())
}

#[test]
fn rows_end_with_their_state() {
    run(deletions);
}

#[test]
#[ignore = "slow: .ci/run planted"]
fn finds_rows_of_a_forgotten_key() {
    is_found(Mutation::IndexesForgotten, deletions, DIFFERS);
}

#[test]
#[ignore = "slow: .ci/run planted"]
fn finds_rows_beyond_a_lifetime() {
    is_found(Mutation::IndexesExpired, deletions, DIFFERS);
}

async fn restore() -> Outcome {
    let cluster = one_node(with_indexes).await?;
    let node = cluster.node("east", 0);
    let file = node.config_file().with_file_name("backup.jsonl");
    for key in ["changed", "deleted"] {
        tag(node, key, &[1]).await?;
    }
    sleep(10 * SECOND).await;
    command(node, &format!("backup {}", file.display())).await;
    tag(node, "changed", &[2]).await?;
    tag(node, "new", &[3]).await?;
    node.keyed(PHOTOS).forget("deleted").await?;
    sleep(10 * SECOND).await;
    command(
        node,
        &format!(
            "restore {0} --all --replace --prune --undo {0}.undo",
            file.display()
        ),
    )
    .await;
    compare_at_rest(node, &["changed", "deleted", "new"]).await?;
    assert_eq!(
        tagged(node).await?,
        [(1, "changed".to_owned()), (1, "deleted".to_owned())]
    );
    Ok(())
}

#[test]
fn an_index_follows_a_restore() {
    run(restore);
}

#[test]
#[ignore = "slow: .ci/run planted"]
fn finds_a_restore_that_leaves_the_rows() {
    is_found(Mutation::IndexesMissRestore, restore, DIFFERS);
}

/// A program without the indexes changes a state between two that have them.
async fn rollback() -> Outcome {
    let cluster = one_node(with_indexes).await?;
    let node = cluster.node("east", 0);
    tag(node, "a", &[1]).await?;
    sleep(10 * SECOND).await;
    node.restart_with(without_indexes).await?;
    tag(node, "a", &[2]).await?;
    sleep(10 * SECOND).await;
    node.restart_with(with_indexes).await?;
    compare_at_rest(node, &["a"]).await
}

#[test]
#[ignore = "slow: .ci/run scenarios"]
fn an_index_is_filled_again_after_a_program_without_it() {
    run(rollback);
}

#[test]
#[ignore = "slow: .ci/run planted"]
fn finds_trust_in_the_fill_of_an_earlier_holder() {
    is_found(Mutation::TrustsAnyFill, rollback, DIFFERS);
}

/// The photos change 15 ms apart, so the crash finds one at each step of an update. Every second
/// one changes again while its first change is under way.
async fn crash() -> Outcome {
    crash_behind(0).await
}

/// So many photos without tags come first in their shards, where the next holder takes its sample.
async fn crash_behind(untagged: usize) -> Outcome {
    let cluster = far_regions(with_indexes).await?;
    let node = cluster.node("east", 0);
    join_all((0..untagged).map(async |it| tag(node, &format!("-{it}"), &[]).await)).await;
    let keys: Vec<_> = (0..48).map(|it| format!("{it:03}")).collect();
    join_all(keys.iter().map(|key| tag(node, key, &[1]))).await;
    sleep(20 * SECOND).await;
    join_all(
        keys.iter()
            .map(async |key| node.keyed(PHOTOS).get(key).details().await),
    )
    .await;
    let edits = keys.iter().zip(0..).map(async |(key, index)| {
        sleep(index / 2 * 15 * MS).await;
        tag(node, key, &[1, 2]).await?;
        sleep(10 * MS).await;
        if index % 2 == 1 {
            tag(node, key, &[3]).await
        } else {
            Ok(())
        }
    });
    tokio::select! {
        _ = join_all(edits) => {}
        () = sleep(360 * MS) => {}
    }
    node.restart().await?;
    sleep(60 * SECOND).await;
    compare(cluster.any_node().await, &keys).await
}

#[test]
#[ignore = "slow: .ci/run scenarios"]
fn an_update_may_be_cut_short_at_each_step() {
    run(crash);
}

#[test]
#[ignore = "slow: .ci/run planted"]
fn finds_a_change_that_is_lost_with_its_node() {
    let crash = async || crash_behind(1_500).await;
    is_found(ActorMutation::ForgetsIndexChange, crash, DIFFERS);
}

#[test]
#[ignore = "slow: .ci/run planted"]
fn finds_a_row_that_no_list_has() {
    is_found(Mutation::ListsRowsLate, crash, DIFFERS);
}

#[test]
#[ignore = "slow: .ci/run planted"]
fn finds_a_list_that_is_ahead_of_its_rows() {
    is_found(Mutation::ListsValuesEarly, crash, DIFFERS);
}

/// The photos change while the pass of a fill reads them.
async fn fill_under_load() -> Outcome {
    let cluster = far_regions(without_indexes).await?;
    let node = cluster.node("east", 0);
    let keys: Vec<_> = (0..16).map(|it| format!("{it:03}")).collect();
    tag_many(node, keys.len()).await?;
    node.restart_with(with_indexes).await?;
    let edits = keys.iter().map(async |key| {
        for number in 10..60 {
            drop(tag(node, key, &[number]).await);
        }
    });
    join_all(edits).await;
    sleep(30 * SECOND).await;
    compare(node, &keys).await
}

#[test]
#[ignore = "slow: .ci/run scenarios"]
fn a_fill_does_not_overwrite_the_rows_of_a_newer_save() {
    run(fill_under_load);
}

#[test]
#[ignore = "slow: .ci/run planted"]
fn finds_two_updates_of_a_key_at_once() {
    is_found(Mutation::UpdatesWithoutLock, fill_under_load, DIFFERS);
}
