//! Undo and cancellation keep the books (Y7 to Y9, F16).

use quorate::testing::SimulationError;
use quorate_regions::prelude::*;
use quorate_regions::workflows::{Stage, Steps, WorkflowOutcome};
use tokio::time::{sleep, timeout};

use super::script::{
    DAY, Ending, GO, IS_DOWN, SCRIPTS, SECOND, WALLETS, act, acts, deploy, done, expect_stall,
    only, outcome, program, refusal, run, start, undoable,
};
use crate::one_node::command;

#[test]
fn a_call_that_has_changed_nothing_is_not_undone_whatever_its_answer() {
    run(unchanged_call);
}

pub(super) async fn unchanged_call() -> crate::Outcome {
    let (cluster, script) = start(async |w| {
        let wallet = |key| w.keyed(WALLETS).get(key);
        w.wait("go", GO, DAY).await;
        for key in ["ann", "bob"] {
            w.call(key, wallet(key).try_debit(5))
                .undo(wallet(key).credit(5))
                .await;
        }
        Err("no".to_owned())
    })
    .await?;
    let wallet = |key| only(&cluster).keyed(WALLETS).get(key);
    wallet("ann").credit(7).await?;
    wallet("bob").credit(3).await?;
    script.signal(GO, 0).await??;
    outcome(&script).await?;
    let balances = [
        wallet("ann").balance().await?,
        wallet("bob").balance().await?,
    ];
    assert_eq!(balances, [7, 3], "the wallets differ");
    Ok(())
}

#[test]
fn an_async_method_counts_as_a_change_and_cannot_refuse_by_false() {
    run(async || {
        let (cluster, script) = start(async |w| {
            let ann = w.keyed(WALLETS).get("ann");
            w.call("ask", ann.work(1_000)).undo(ann.credit(1)).await;
            Err("no".to_owned())
        })
        .await?;
        outcome(&script).await?;
        assert_eq!(only(&cluster).keyed(WALLETS).get("ann").balance().await?, 1);

        deploy(async |w| {
            let ann = w.keyed(WALLETS).get("ann");
            w.call("try", ann.try_outside()).undo(ann.credit(1)).await;
            Ok(String::new())
        });
        let other = only(&cluster).workflows(SCRIPTS).get("b");
        other.start(0).await??;
        expect_stall(&other, "return a refusal as an `Err`").await
    });
}

/// A transfer whose last step takes two seconds, may be declined, and cannot be undone.
async fn transfer(w: Steps, last: &str) -> Ending {
    let _ = undoable(&w, "debit", 0).await;
    act(&w, last, 2_000).await.map_err(|it| it.to_string())?;
    w.wait("go", GO, DAY).await;
    Ok(String::new())
}

#[test]
fn a_cancellation_waits_for_a_step_that_cannot_be_undone_and_is_refused_if_that_succeeds() {
    run(cancel_during_last_step);
}

pub(super) async fn cancel_during_last_step() -> crate::Outcome {
    let (cluster, script) = start(async |w| transfer(w, "credit").await).await?;
    sleep(SECOND).await;
    for _during_and_after in 0..2 {
        let refused = script.cancel().await?.expect_err("both sides are paid");
        assert!(refused.status() == 409 && refused.to_string().contains("\"credit\""));
    }
    assert_eq!(acts(), "debit, credit");

    let node = only(&cluster);
    let text = refusal(node, "workflows scripts a --cancel").await;
    assert!(text.contains("\"credit\" has no compensation"), "{text}");
    command(node, "workflows scripts a --cancel --force").await;
    assert_eq!(outcome(&script).await?, WorkflowOutcome::Cancelled);
    assert_eq!(acts(), "debit, credit, undo debit");
    Ok(())
}

#[test]
fn a_cancellation_that_has_waited_is_granted_if_the_step_fails() {
    run(async || {
        let (_cluster, script) = start(async |w| transfer(w, "declined").await).await?;
        sleep(SECOND).await;
        assert!(script.cancel().await??);
        assert_eq!(outcome(&script).await?, WorkflowOutcome::Cancelled);
        assert_eq!(acts(), "debit, undo debit");
        Ok(())
    });
}

#[test]
fn a_waiting_cancellation_survives_a_crash() {
    run(async || {
        let ending = cancel_and_crash(async |w| {
            let _ = undoable(&w, "debit", 0).await;
            let ann = w.keyed(WALLETS).get("ann");
            w.call("credit", ann.decline_after(2_000)).await?;
            Ok(String::new())
        });
        assert_eq!(ending.await?, WorkflowOutcome::Cancelled);
        Ok(())
    });
}

#[test]
fn a_waiting_cancellation_is_refused_if_a_crash_leaves_the_step_in_doubt() {
    run(async || {
        let ending = cancel_and_crash(async |w| transfer(w, "declined").await).await?;
        let WorkflowOutcome::Failed(why) = ending else {
            panic!("{ending:?}");
        };
        assert!(why.contains("may have happened"), "{why}");
        Ok(())
    });
}

/// Kills the node while a cancellation waits for a step, and returns the workflow's outcome.
async fn cancel_and_crash(
    function: impl AsyncFn(Steps) -> Ending + Copy + 'static,
) -> Result<WorkflowOutcome<String, String>, SimulationError> {
    let (cluster, script) = start(function).await?;
    sleep(SECOND / 2).await;
    assert!(script.cancel().timeout(SECOND / 2).await.is_err());
    only(&cluster).kill().await;
    only(&cluster).restart_with(program).await?;
    outcome(&only(&cluster).workflows(SCRIPTS).get("a")).await
}

#[test]
fn a_mail_or_a_step_before_all_compensations_refuses_no_cancellation() {
    run(async || {
        let (_cluster, script) = start(async |w| {
            let _ = act(&w, "register", 0).await;
            let _ = undoable(&w, "hold", 0).await;
            let _ = act(&w, "mail", 0).needs_no_undo().await;
            w.call("look", w.keyed(WALLETS).get("ann").balance()).await;
            w.wait("go", GO, DAY).await;
            Ok(String::new())
        })
        .await?;
        sleep(SECOND).await;
        assert!(script.cancel().await??);
        assert_eq!(outcome(&script).await?, WorkflowOutcome::Cancelled);
        assert_eq!(acts(), "register, hold, mail, undo hold");
        Ok(())
    });
}

#[test]
fn a_function_that_refuses_cancellations_keeps_its_compensations() {
    run(async || {
        let (cluster, script) = start(async |w| {
            let _ = undoable(&w, "charge", 0).await;
            w.refuse_cancel();
            w.wait("go", GO, DAY).await;
            Err("lost".to_owned())
        })
        .await?;
        sleep(SECOND).await;
        assert!(!script.cancel().await??);
        script.signal(GO, 0).await??;
        assert_eq!(
            outcome(&script).await?,
            WorkflowOutcome::Failed("lost".to_owned())
        );
        assert_eq!(acts(), "charge, undo charge");
        sleep(3 * SECOND).await;
        assert_eq!(crate::one_node::problems(only(&cluster)).await, [""; 0]);
        Ok(())
    });
}

#[test]
fn a_cancelled_order_is_not_shipped_when_the_provider_returns() {
    run(provider_down);
}

pub(super) async fn provider_down() -> crate::Outcome {
    let (cluster, _) = start(async |_| Ok(String::new())).await?;
    deploy(async |w| {
        let _ = undoable(&w, "hold", 0).await;
        let _ = match w.id() {
            "undoable" => undoable(&w, "down", 0).await,
            _ => act(&w, "down", 0).await,
        };
        Ok(String::new())
    });
    // After the long pause, the workflow's actor has left the memory.
    for (id, pause) in [("soon", 3), ("late", 300), ("undoable", 300)] {
        let script = only(&cluster).workflows(SCRIPTS).get(id);
        script.start(0).await??;
        sleep(pause * SECOND).await;
        assert!(
            script.cancel().await.is_ok_and(|it| it == Ok(true)),
            "it has not ended"
        );
        assert_eq!(outcome(&script).await?, WorkflowOutcome::Cancelled);
    }
    IS_DOWN.set(false);
    sleep(120 * SECOND).await;
    assert_eq!(acts(), ["hold, undo hold"; 3].join(", "));
    Ok(())
}

#[test]
fn a_dropped_effect_in_doubt_goes_on_until_its_answer_and_is_undone() {
    run(effect_in_doubt);
}

pub(super) async fn effect_in_doubt() -> crate::Outcome {
    let (_cluster, script) = start(async |w| {
        let _ = undoable(&w, "lost", 0).await;
        Ok(String::new())
    })
    .await?;
    sleep(30 * SECOND).await;
    assert!(script.cancel().await??);
    let early = timeout(100 * SECOND, script.outcome()).await;
    assert!(early.is_err(), "it has ended in doubt");
    IS_DOWN.set(false);
    assert_eq!(outcome(&script).await?, WorkflowOutcome::Cancelled);
    assert_eq!(acts(), "lost, undo lost");
    Ok(())
}

#[test]
fn an_effect_that_was_withdrawn_for_a_refused_cancellation_runs_again() {
    run(async || {
        let (_cluster, script) = start(async |w| {
            let _ = undoable(&w, "hold", 0).await;
            let (a, b) = tokio::join!(act(&w, "down", 0), act(&w, "credit", 3_000));
            Ok(format!("{} {}", a.is_ok(), b.is_ok()))
        })
        .await?;
        sleep(SECOND).await;
        assert_eq!(script.cancel().await?.map_err(|it| it.status()), Err(409));
        assert_eq!(script.status().await??.stage, Stage::Running);
        IS_DOWN.set(false);
        assert_eq!(outcome(&script).await?, done("true true"));
        assert_eq!(acts(), "hold, credit, down");
        Ok(())
    });
}
