//! Children, reads and the time as steps.

use quorate_regions::prelude::*;
use quorate_regions::workflows::{Stage, Steps, WorkflowOutcome};
use tokio::time::sleep;

use super::script::{
    DAY, Ending, GO, RICH, SCRIPTS, SECOND, WALLETS, acts, deploy, done, expect_stall, only,
    outcome, run, start, undoable,
};

/// The workflow `a` has the child `part`, which ends by its signal.
async fn family(w: Steps) -> Ending {
    let _ = undoable(&w, w.id(), 0).await;
    if w.id() == "part" {
        return match w.wait("go", GO, DAY).await {
            Some(0) => Ok("made".to_owned()),
            _ => Err("bad".to_owned()),
        };
    }
    match w.child("part", &w.workflows(SCRIPTS).get("part"), 7).await {
        WorkflowOutcome::Done(text) => Ok(text),
        other => Err(format!("{other:?}")),
    }
}

#[test]
fn a_parent_gets_each_outcome_of_its_child() {
    let failed = |text: &str| WorkflowOutcome::Failed(text.to_owned());
    for (signal, expected) in [
        (Some(0), done("made")),
        (Some(1), failed("Failed(\"bad\")")),
        (None, failed("Cancelled")),
    ] {
        run(async || {
            let (cluster, parent) = start(family).await?;
            cluster.pass(DAY / 2).await;
            sleep(2 * SECOND).await;
            let child = only(&cluster).workflows(SCRIPTS).get("part");
            match signal {
                Some(signal) => child.signal(GO, signal).await??,
                None => child.cancel().await??,
            };
            assert_eq!(outcome(&parent).await?, expected);
            Ok(())
        });
    }
}

#[test]
fn a_child_is_cancelled_with_its_parent_and_undone_first() {
    run(async || {
        let (cluster, parent) = start(family).await?;
        sleep(2 * SECOND).await;
        assert!(parent.cancel().await??);
        assert_eq!(outcome(&parent).await?, WorkflowOutcome::Cancelled);
        let child = only(&cluster).workflows(SCRIPTS).get("part");
        assert_eq!(child.status().await??.stage, Stage::Cancelled);
        assert_eq!(acts(), "a, part, undo part, undo a");
        Ok(())
    });
}

#[test]
fn a_parent_neither_adopts_nor_cancels_a_stranger_with_the_id_of_its_child() {
    run(async || {
        let (cluster, _) = start(async |_| Ok(String::new())).await?;
        deploy(family);
        let [stranger, parent] = ["part", "b"].map(|it| only(&cluster).workflows(SCRIPTS).get(it));
        stranger.start(7).await??;
        parent.start(0).await??;
        expect_stall(&parent, "another workflow has the id of its child").await?;
        assert!(parent.cancel().await??);
        assert_eq!(outcome(&parent).await?, WorkflowOutcome::Cancelled);
        assert_eq!(stranger.status().await??.stage, Stage::Waiting);
        Ok(())
    });
}

#[test]
fn the_rows_of_an_index_and_the_reply_of_an_actor_are_read_once() {
    run(async || {
        let (cluster, script) = start(async |w| {
            w.wait("first", GO, DAY).await;
            let wallets = w.keyed(WALLETS);
            let rows = w.read("rich", wallets.index(RICH)).await;
            let richest = wallets.get(&rows[0].actor);
            let cents = w
                .read("cents", async move { richest.balance().await })
                .await;
            w.wait("second", GO, DAY).await;
            Ok(format!("{} {cents}", rows.len()))
        })
        .await?;
        let wallets = only(&cluster).keyed(WALLETS);
        for (signal, key) in [(0, "ann"), (1, "bob")] {
            wallets.get("ann").credit(100).await?;
            wallets.get(key).credit(100).await?;
            sleep(2 * SECOND).await;
            script.signal(GO, signal).await??;
            sleep(2 * SECOND).await;
        }
        assert_eq!(outcome(&script).await?, done("1 200"));
        Ok(())
    });
}

#[test]
fn a_read_that_would_change_an_actor_stalls_before_it_is_sent() {
    run(async || {
        let (cluster, script) = start(async |w| {
            let ann = w.keyed(WALLETS).get("ann");
            let cents = w.read("cents", async move { ann.credit(1).await }).await;
            Ok(cents.to_string())
        })
        .await?;
        expect_stall(&script, "credit` may change its actor").await?;
        assert_eq!(only(&cluster).keyed(WALLETS).get("ann").balance().await?, 0);
        deploy(async |w| {
            let ann = w.keyed(WALLETS).get("ann");
            Ok(w.read("cents", async move { ann.balance().await })
                .await
                .to_string())
        });
        assert_eq!(outcome(&script).await?, done("0"));
        Ok(())
    });
}

#[test]
fn the_time_of_a_workflow_is_that_of_its_sleeps() {
    run(async || {
        let (cluster, script) = start(async |w| {
            w.sleep("trial", 30 * DAY).await;
            let now = w.now("now").await;
            w.sleep_until("grace", now + DAY).await;
            Ok(String::new())
        })
        .await?;
        cluster.pass(30 * DAY).await;
        sleep(20 * SECOND).await;
        assert_eq!(script.status().await??.open_steps, ["grace"]);
        cluster.pass(DAY).await;
        assert_eq!(outcome(&script).await?, done(""));
        Ok(())
    });
}

#[test]
fn a_parent_with_two_children_is_cancelled_with_both() {
    run(async || {
        let (_cluster, parent) = start(async |w| {
            let _ = undoable(&w, w.id(), 0).await;
            if w.id() != "a" {
                // The children end at different times.
                let _ = undoable(
                    &w,
                    &format!("{} again", w.id()),
                    1_000 * w.id().len() as u64,
                )
                .await;
                return Ok(format!("{:?}", w.wait("go", GO, DAY).await));
            }
            let child = async |id| match w.child(id, &w.workflows(SCRIPTS).get(id), 0).await {
                WorkflowOutcome::Done(text) => Ok(text),
                other => Err(format!("{other:?}")),
            };
            Ok(tokio::try_join!(child("b"), child("ccc"))?.0)
        })
        .await?;
        sleep(SECOND / 2).await;
        assert!(parent.cancel().await??);
        assert_eq!(outcome(&parent).await?, WorkflowOutcome::Cancelled);
        assert!(acts().ends_with("undo ccc, undo a"), "{}", acts());
        Ok(())
    });
}
