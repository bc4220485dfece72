//! The reply to a signal is true, and no signal is lost in silence (Y6, Y12).

use quorate_regions::workflows::{Steps, WorkflowOutcome};
use tokio::time::sleep;

use super::script::{
    ACT, DAY, Ending, GO, SCRIPTS, SECOND, WALLETS, act, done, only, outcome, run, start,
};
use crate::counters::Counters;

const LEFT: &str = "quorate_workflow_signals_left_total";

async fn take_one(w: Steps) -> Ending {
    Ok(format!("{:?}", w.wait("go", GO, DAY).await))
}

#[test]
fn a_signal_before_the_start_gets_404_and_its_repetition_arrives() {
    run(async || {
        let (cluster, _) = start(take_one).await?;
        let script = only(&cluster).workflows(SCRIPTS).get("b");
        let signal = async || script.signal(GO, 7).once("event 1").await;
        assert_eq!(signal().await?.map_err(|it| it.status()), Err(404));
        script.start(0).await??;
        assert!(signal().await??);
        assert_eq!(outcome(&script).await?, done("Some(7)"));
        Ok(())
    });
}

#[test]
fn a_durable_signal_before_the_start_blocks_nothing_and_is_reported_after_a_day() {
    run(async || {
        let counters = Counters::default();
        let _recording = metrics::set_default_local_recorder(&counters);
        let (cluster, _) = start(take_one).await?;
        let (node, ann) = (only(&cluster), only(&cluster).keyed(WALLETS).get("ann"));
        ann.tell("b", true).await?;
        ann.tell("never", false).await?;
        sleep(3 * SECOND).await;
        assert_eq!(
            outcome(&node.workflows(SCRIPTS).get("b")).await?,
            done("Some(5)")
        );
        let never = node.workflows(SCRIPTS).get("never");
        assert_eq!(never.status().await?.map_err(|it| it.status()), Err(404));
        assert_eq!(counters.sum(LEFT), 0);

        cluster.pass(DAY).await;
        cluster.until(async || counters.sum(LEFT) == 1).await?;
        never.start(0).await??;
        assert_eq!(never.status().await??.open_steps, ["go"]);
        Ok(())
    });
}

#[test]
fn a_signal_after_the_end_of_the_function_gets_false() {
    run(late_signal);
}

pub(super) async fn late_signal() -> crate::Outcome {
    let (_cluster, script) = start(async |w| {
        let _ = act(&w, "hold", 0)
            .undo(ACT.with(("release".to_owned(), 4_000)))
            .await;
        w.wait("go", GO, 2 * SECOND).await.ok_or("unpaid")?;
        Ok(String::new())
    })
    .await?;
    sleep(4 * SECOND).await;
    assert!(!script.signal(GO, 7).await??, "the signal is lost");
    Ok(())
}

#[test]
fn a_signal_for_a_compensation_is_asked_for_again_until_that_waits() {
    run(async || {
        let (_cluster, script) = start(async |w| {
            let hold = act(&w, "hold", 0).undo_with(async |w, _| {
                let _ = act(&w, "refund", 3_000).await;
                w.wait("refunded", GO, DAY).await;
            });
            let _ = hold.await;
            Err("no".to_owned())
        })
        .await?;
        sleep(SECOND).await;
        let signal = async || script.signal(GO, 7).once("event 1").await;
        assert_eq!(signal().await?.map_err(|it| it.status()), Err(503));
        sleep(3 * SECOND).await;
        assert!(signal().await??);
        assert_eq!(
            outcome(&script).await?,
            WorkflowOutcome::Failed("no".to_owned())
        );
        Ok(())
    });
}

#[test]
fn a_late_answer_ends_no_wait_for_another_subject_and_is_reported() {
    run(subjects);
}

pub(super) async fn subjects() -> crate::Outcome {
    let counters = Counters::default();
    let _recording = metrics::set_default_local_recorder(&counters);
    let (_cluster, script) = start(async |w| {
        for courier in [1, 2] {
            let answer = w.wait_for(format!("offer {courier}"), GO, 5 * SECOND, |it| {
                *it == courier
            });
            if let Some(courier) = answer.await {
                w.sleep("ride", SECOND).await;
                return Ok(courier.to_string());
            }
        }
        Err("nobody".to_owned())
    })
    .await?;
    sleep(6 * SECOND).await;
    script.signal(GO, 1).await??;
    script.signal(GO, 2).await??;
    assert_eq!(outcome(&script).await?, done("2"), "the courier differs");
    assert_eq!(counters.sum(LEFT), 1);
    Ok(())
}

#[test]
fn the_id_of_a_deleted_workflow_stays_refused_for_30_days() {
    run(deleted_id);
}

pub(super) async fn deleted_id() -> crate::Outcome {
    let (cluster, script) = start(take_one).await?;
    script.signal(GO, 1).await??;
    cluster.pass(8 * DAY).await;
    let is_deleted = async || script.status().await.is_ok_and(|it| it.is_err());
    cluster.until(is_deleted).await?;
    assert_eq!(script.outcome().await.map_err(|it| it.status()), Err(404));
    for days in [0, 29] {
        cluster.pass(days * DAY).await;
        assert!(!script.start(1).await??, "the id is free");
        assert!(!script.signal(GO, 2).await??);
    }
    cluster.pass(2 * DAY).await;
    let starts = async || script.start(1).await == Ok(Ok(true));
    cluster.until(starts).await?;
    assert_eq!(script.history().await?.len(), 2);
    Ok(())
}
