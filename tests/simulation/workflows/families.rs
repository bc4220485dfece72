//! A parent and its children keep the books together, and do not wait for each other (Y9, Y16).

use quorate_regions::prelude::*;
use quorate_regions::workflows::{Stage, Step, Steps, WorkflowOutcome};
use tokio::time::sleep;

use super::script::{
    DAY, Ending, GO, SCRIPTS, SECOND, act, acts, expect_stall, only, outcome, run, start, undoable,
};
use crate::one_node::{command, problems};

fn child(w: &Steps, id: &str) -> Step<WorkflowOutcome<String, String>> {
    w.child(id, &w.workflows(SCRIPTS).get(id), 0)
}

fn result(outcome: WorkflowOutcome<String, String>) -> Ending {
    match outcome {
        WorkflowOutcome::Done(text) => Ok(text),
        other => Err(format!("{other:?}")),
    }
}

/// The child `payer` has a step that cannot be undone. Each child then ends after a pause.
async fn part(w: Steps) -> Ending {
    if w.id() == "payer" {
        let _ = act(&w, "credit", 1_000).await;
    }
    w.sleep("pause", 8 * SECOND).await;
    Ok(String::new())
}

/// Takes money, and leaves the rest to these children.
async fn transfer(w: Steps, children: &[&str]) -> Ending {
    if w.id() != "a" {
        return part(w).await;
    }
    let _ = undoable(&w, "debit", 0).await;
    let children = children.iter().map(async |it| result(child(&w, it).await));
    futures_util::future::try_join_all(children).await?;
    Ok(format!("{:?}", w.wait("go", GO, DAY).await))
}

#[test]
fn a_step_of_a_child_that_cannot_be_undone_refuses_the_cancellation_of_its_parent() {
    run(paying_child);
}

pub(super) async fn paying_child() -> crate::Outcome {
    let (_cluster, parent) = start(async |w| transfer(w, &["payer"]).await).await?;
    sleep(SECOND / 2).await;
    let reply = parent.cancel().timeout(60 * SECOND).await?;
    assert_eq!(reply.map_err(|it| it.status()), Err(409));
    assert_eq!(parent.status().await??.problem, None, "it has stalled");
    assert_eq!(acts(), "debit, credit");
    Ok(())
}

#[test]
fn a_child_with_a_compensation_is_finished_and_undone_if_it_cannot_undo_itself() {
    run(async || {
        let (_cluster, parent) = start(async |w| {
            if w.id() != "a" {
                return part(w).await;
            }
            let undo = async |w, _| drop(act(&w, "undo credit", 0).await);
            result(child(&w, "payer").undo_with(undo).await)
        })
        .await?;
        sleep(3 * SECOND).await;
        assert!(parent.cancel().await??);
        assert_eq!(outcome(&parent).await?, WorkflowOutcome::Cancelled);
        assert_eq!(acts(), "credit, undo credit");
        Ok(())
    });
}

#[test]
fn a_parent_stalls_before_it_undoes_its_steps_for_a_child_that_is_half_done() {
    run(async || {
        let (cluster, parent) = start(async |w| transfer(w, &["payer"]).await).await?;
        sleep(3 * SECOND).await;
        let payer = only(&cluster).workflows(SCRIPTS).get("payer");
        assert!(payer.cancel().await??);
        expect_stall(&parent, "has steps that cannot be undone").await?;
        assert_eq!(parent.cancel().await?.map_err(|it| it.status()), Err(409));
        assert_eq!(acts(), "debit, credit");
        command(only(&cluster), "workflows scripts a --accept-changes").await;
        assert!(matches!(
            outcome(&parent).await?,
            WorkflowOutcome::Failed(_)
        ));
        Ok(())
    });
}

#[test]
fn a_parent_stalls_if_one_child_is_cancelled_and_another_refuses() {
    run(async || {
        let (cluster, parent) = start(async |w| transfer(w, &["idle", "payer"]).await).await?;
        sleep(3 * SECOND).await;
        let reply = parent.cancel().timeout(60 * SECOND).await?;
        assert_eq!(reply.map_err(|it| it.status()), Err(409));
        expect_stall(&parent, "another step has then refused").await?;
        assert_eq!(acts(), "debit, credit");
        command(only(&cluster), "workflows scripts a --cancel --force").await;
        assert_eq!(outcome(&parent).await?, WorkflowOutcome::Cancelled);
        Ok(())
    });
}

#[test]
fn a_cancellation_that_another_step_refuses_leaves_the_child_alone() {
    run(async || {
        let (_cluster, parent) = start(async |w| {
            if w.id() != "a" {
                return part(w).await;
            }
            let _ = undoable(&w, "debit", 0).await;
            result(tokio::join!(child(&w, "idle"), act(&w, "credit", 2_000)).0)
        })
        .await?;
        sleep(SECOND).await;
        assert_eq!(parent.cancel().await?.map_err(|it| it.status()), Err(409));
        assert!(matches!(outcome(&parent).await?, WorkflowOutcome::Done(_)));
        assert_eq!(acts(), "debit, credit");
        Ok(())
    });
}

#[test]
fn a_parent_whose_child_is_deleted_is_named_and_can_be_ended() {
    run(async || {
        let (cluster, parent) = start(async |w| transfer(w, &["idle"]).await).await?;
        let node = only(&cluster);
        sleep(2 * SECOND).await;
        command(node, "forget scripts idle --yes").await;
        sleep(70 * SECOND).await;
        expect_stall(&parent, "no longer exists").await?;
        assert!(problems(node).await.concat().contains("has stalled"));
        command(node, "workflows scripts a --cancel --force").await;
        command(node, "workflows scripts a --skip idle --force").await;
        assert_eq!(outcome(&parent).await?, WorkflowOutcome::Cancelled);
        assert_eq!(acts(), "debit, undo debit");
        Ok(())
    });
}

#[test]
fn workflows_that_cancel_each_other_or_themselves_end() {
    run(async || {
        let (cluster, first) = start(async |w| {
            let _ = undoable(&w, w.id(), 1_000).await;
            let other = match w.id() {
                "a" => "b",
                "b" => "a",
                own => own,
            };
            let other = w.workflows(SCRIPTS).get(other);
            let _ = w.call("cancel", other.cancel()).await;
            Ok(format!("{:?}", w.wait("go", GO, DAY).await))
        })
        .await?;
        let [second, lonely] = ["b", "c"].map(|it| only(&cluster).workflows(SCRIPTS).get(it));
        second.start(0).await??;
        lonely.start(0).await??;
        assert_eq!(outcome(&lonely).await?, WorkflowOutcome::Cancelled);
        assert_eq!(outcome(&second).await?, WorkflowOutcome::Cancelled);
        assert_ne!(first.status().await??.stage, Stage::Running);
        Ok(())
    });
}

#[test]
fn a_child_that_awaits_the_cancellation_of_its_parent_is_told_to_send_it() {
    run(async || {
        let (_cluster, parent) = start(async |w| {
            if w.id() == "a" {
                return transfer(w, &["rebel"]).await;
            }
            let parent = w.workflows(SCRIPTS).get("a");
            let reply = w.call("cancel", parent.cancel()).await;
            Err(format!("{reply:?}"))
        })
        .await?;
        let ending = outcome(&parent).await?;
        assert!(format!("{ending:?}").contains("use `w.send`"), "{ending:?}");
        Ok(())
    });
}
