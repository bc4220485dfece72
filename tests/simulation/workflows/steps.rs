//! Races, signals, compensations, starts and retention (Y1 to Y9, Y12).

use std::pin::pin;

use futures_util::StreamExt as _;
use futures_util::stream::FuturesUnordered;
use quorate_regions::prelude::*;
use quorate_regions::workflows::{Signal, Stage, WorkflowOutcome};
use tokio::time::sleep;

use super::script::{
    DAY, DECLINE, GO, SCRIPTS, SECOND, WALLETS, act, acts, done, only, outcome, run, start,
    undoable,
};
use crate::one_node::{command, problems};

#[test]
fn each_replay_of_a_race_makes_the_same_choices() {
    run(races);
}

pub(super) async fn races() -> crate::Outcome {
    let (_cluster, script) = start(async |w| {
        let steps = (0..5).map(|it| act(&w, &format!("s{it}"), (5 - it) * 400));
        let (mut all, mut ranks) = (steps.collect::<FuturesUnordered<_>>(), String::new());
        while let Some(Ok(label)) = all.next().await {
            ranks += &label;
            w.value(format!("after {ranks}"), || ()).await;
        }
        Ok(ranks)
    })
    .await?;
    assert_eq!(
        outcome(&script).await?,
        done("s4s3s2s1s0"),
        "the order differs"
    );
    Ok(())
}

#[test]
fn a_signal_is_taken_once_and_only_by_a_wait_that_is_still_awaited() {
    run(signals);
}

pub(super) async fn signals() -> crate::Outcome {
    let (_cluster, script) = start(async |w| {
        w.sleep("late", 2 * SECOND).await;
        let early = w.wait("early", GO, DAY).await;
        let (mut kept, dropped) = (pin!(w.wait("kept", GO, DAY)), w.wait("dropped", GO, DAY));
        tokio::select! {
            _ = &mut kept => return Err("the signal was taken twice".to_owned()),
            _ = dropped => return Err("the signal was taken twice".to_owned()),
            () = w.sleep("nap", SECOND) => {}
        }
        let later = w.wait("later", GO, DAY).await;
        Ok(format!(
            "{:?}",
            [early, later, w.wait("never", GO, SECOND).await]
        ))
    })
    .await?;
    assert!(script.signal(GO, 1).await??);
    sleep(5 * SECOND).await;
    script.signal(GO, 2).await??;
    assert_eq!(outcome(&script).await?, done("[Some(1), Some(2), None]"));
    assert!(!script.signal(GO, 3).await??);
    let unknown = script.signal(Signal::new("other"), ()).await?;
    assert_eq!(unknown.map_err(|it| it.status()), Err(400));
    Ok(())
}

#[test]
fn a_cancellation_awaits_the_open_step_and_undoes_all_in_reverse() {
    run(cancellation);
}

pub(super) async fn cancellation() -> crate::Outcome {
    let (cluster, script) = start(async |w| {
        for (label, millis) in [("a", 100), ("declined", 0), ("b", 100), ("slow", 8_000)] {
            let _ = undoable(&w, label, millis).await;
        }
        Ok(String::new())
    })
    .await?;
    sleep(3 * SECOND).await;
    assert!(script.cancel().await??);
    let list = command(only(&cluster), "workflows scripts").await;
    assert!(list.contains("cancelling"), "{list}");
    assert_eq!(outcome(&script).await?, WorkflowOutcome::Cancelled);
    assert_eq!(
        acts(),
        "a, b, slow, undo slow, undo b, undo a",
        "the acts differ"
    );
    Ok(())
}

#[test]
fn the_loser_of_a_race_is_undone_and_a_commit_ends_cancellations() {
    run(commit);
}

pub(super) async fn commit() -> crate::Outcome {
    let (_cluster, script) = start(async |w| {
        tokio::select! {
            _ = undoable(&w, "fast", 100) => {}
            _ = undoable(&w, "slow", 1_000) => {}
        }
        w.commit();
        w.sleep("nap", 5 * SECOND).await;
        Err("too late".to_owned())
    })
    .await?;
    sleep(3 * SECOND).await;
    assert!(!script.cancel().await??, "it is cancelled after its commit");
    assert_eq!(
        outcome(&script).await?,
        WorkflowOutcome::Failed("too late".to_owned())
    );
    assert_eq!(acts(), "fast, slow, undo slow", "the acts differ");
    Ok(())
}

#[test]
fn a_function_that_has_succeeded_is_not_cancelled_while_a_loser_is_open() {
    run(async || {
        let (_cluster, script) = start(async |w| {
            tokio::select! {
                _ = undoable(&w, "fast", 100) => Ok(String::new()),
                _ = undoable(&w, "slow", 5_000) => Ok(String::new()),
            }
        })
        .await?;
        sleep(2 * SECOND).await;
        assert!(!script.cancel().await??);
        assert_eq!(outcome(&script).await?, done(""));
        Ok(())
    });
}

#[test]
fn a_call_or_an_effect_that_was_refused_is_not_undone() {
    run(async || {
        let (cluster, script) = start(async |w| {
            let ann = w.keyed(WALLETS).get("ann");
            w.send("fill", ann.credit(10)).await;
            w.call("small", ann.debit(3)).undo(ann.credit(3)).await?;
            let _ = w.run("card", DECLINE.with(())).undo(ann.credit(100)).await;
            w.call("large", ann.debit(30)).undo(ann.credit(30)).await?;
            Ok(String::new())
        })
        .await?;
        assert_eq!(
            outcome(&script).await?,
            WorkflowOutcome::Failed("not enough".to_owned())
        );
        let node = only(&cluster);
        assert_eq!(node.keyed(WALLETS).get("ann").balance().await?, 10);

        let history = command(node, "workflows scripts a").await;
        for part in [
            "wallets[ann].debit",
            r#"{"Ok":7}"#,
            r#"{"Err":"not enough"}"#,
            "undo small",
            "failed",
        ] {
            assert!(history.contains(part), "{part}: {history}");
        }
        let table = command(node, "state scripts a --table history").await;
        assert!(table.contains(r#""answer":{"Value":{"Ok":7}}"#), "{table}");
        Ok(())
    });
}

#[test]
fn a_waiting_workflow_leaves_the_memory_and_is_deleted_after_the_retention() {
    run(async || {
        let (cluster, script) =
            start(async |w| Ok(format!("{:?}", w.wait("go", GO, Duration::MAX).await))).await?;
        let (node, status) = (only(&cluster), |it: HandlerError| it.status());
        let nobody = node.workflows(SCRIPTS).get("nobody");
        assert_eq!(nobody.signal(GO, 1).await?.map_err(status), Err(404));
        assert_eq!(nobody.outcome().await.map_err(status), Err(404));
        assert_eq!(script.start(1).await?.map_err(status), Err(409));
        let tree = format!("tree {}", node.name());
        let running = script.status().await??;
        assert_eq!(
            (running.stage, running.open_steps),
            (Stage::Waiting, vec!["go".to_owned()])
        );
        assert!(command(node, &tree).await.contains("Workflow"));
        sleep(15 * SECOND).await;
        assert!(!command(node, &tree).await.contains("Workflow"));
        let list = command(node, "workflows scripts").await;
        assert!(list.contains("waiting") && list.contains("go"), "{list}");

        cluster.pass(10 * DAY).await;
        assert!(!script.start(0).await??);
        script.signal(GO, 7).await??;
        cluster.pass(6 * DAY).await;
        assert_eq!(outcome(&script).await?, done("Some(7)"));
        assert!(
            command(node, "workflows scripts")
                .await
                .starts_with("No workflow")
        );
        cluster.pass(2 * DAY).await;
        cluster
            .until(async || script.status().await.is_ok_and(|it| it.is_err()))
            .await?;
        let script = node.workflows(SCRIPTS).get("b");
        assert!(script.start(1).await??);
        command(node, "workflows scripts b --cancel").await;
        assert_eq!(outcome(&script).await?, WorkflowOutcome::Cancelled);
        assert_eq!(problems(node).await, [""; 0]);
        Ok(())
    });
}
