//! An operator finds, counts and mends workflows (Y14).

use quorate_regions::prelude::*;
use quorate_regions::workflows::{Steps, WorkflowOutcome};
use tokio::time::sleep;

use super::script::{
    DAY, DECLINE, Ending, GO, SCRIPTS, SECOND, WALLETS, act, acts, deploy, done, expect_stall,
    only, outcome, program, refusal, run, start, undoable,
};
use crate::counters::Counters;
use crate::one_node::{command, problems};

/// Fails after its commit for as long as Ann has no money.
async fn settle(w: Steps) -> Ending {
    let _ = undoable(&w, "charge", 0).await;
    w.commit();
    let _ = act(&w, "ship", 0).await;
    let paid = w.call("pay", w.keyed(WALLETS).get("ann").debit(300)).await;
    if paid.is_err() {
        let _ = act(&w, "mail", 0).needs_no_undo().await;
    }
    Ok(paid?.to_string())
}

#[test]
fn a_failure_after_the_commit_is_named_until_the_workflow_is_resumed_at_its_failed_step() {
    run(async || {
        let (cluster, script) = start(settle).await?;
        assert_eq!(
            outcome(&script).await?,
            WorkflowOutcome::Failed("not enough".to_owned())
        );
        // A new holder finds the failure too, and the retention does not delete it.
        only(&cluster).restart_with(program).await?;
        cluster.pass(40 * DAY).await;
        sleep(60 * SECOND).await;
        let (node, script) = (only(&cluster), only(&cluster).workflows(SCRIPTS).get("a"));
        let named = problems(node).await.concat();
        assert!(
            named.contains("\"a\"") && named.contains("after its commit"),
            "{named}"
        );
        let list = command(node, "workflows scripts --failed").await;
        assert!(list.contains("failed after commit"), "{list}");
        assert!(list.contains("not enough"), "{list}");
        let text = refusal(node, "workflows scripts a --cancel").await;
        assert!(text.contains("the workflow has ended"), "{text}");

        node.keyed(WALLETS).get("ann").credit(301).await?;
        let text = command(node, "workflows scripts a --resume").await;
        assert!(text.contains("runs its step \"pay\" again"), "{text}");
        assert_eq!(outcome(&script).await?, done("1"));
        assert_eq!(acts(), "charge, ship, mail");
        sleep(3 * SECOND).await;
        assert_eq!(problems(node).await, [""; 0]);
        Ok(())
    });
}

#[test]
fn a_dismissed_failure_is_still_listed_but_no_longer_reported() {
    run(async || {
        let (cluster, script) = start(settle).await?;
        outcome(&script).await?;
        command(only(&cluster), "workflows scripts a --dismiss").await;
        sleep(3 * SECOND).await;
        assert_eq!(problems(only(&cluster)).await, [""; 0]);
        for order in ["a --resume", "--failed --resume", "--failed --cancel"] {
            refusal(only(&cluster), &format!("workflows scripts {order}")).await;
        }
        let list = command(only(&cluster), "workflows scripts --failed").await;
        assert!(
            list.starts_with("a\tfailed") && !list.contains("commit"),
            "{list}"
        );
        Ok(())
    });
}

#[test]
fn a_workflow_that_has_undone_something_is_not_resumed() {
    run(undone_failure);
}

pub(super) async fn undone_failure() -> crate::Outcome {
    let (cluster, script) = start(async |w| {
        let _ = undoable(&w, "hold", 0).await;
        w.call("pay", w.keyed(WALLETS).get("ann").debit(300))
            .await?;
        Ok(String::new())
    })
    .await?;
    outcome(&script).await?;
    let text = refusal(only(&cluster), "workflows scripts a --resume").await;
    assert!(
        text.contains("\"undo hold\" has followed the failure of \"pay\""),
        "{text}"
    );
    Ok(())
}

#[test]
fn a_compensation_that_cannot_succeed_is_skipped_and_the_others_run() {
    run(async || {
        let (cluster, script) = start(async |w| {
            let _ = undoable(&w, "hold", 0).await;
            let _ = act(&w, "charge", 0).undo(DECLINE.with(())).await;
            let book = act(&w, "book", 0).undo_with(async |w, _| drop(act(&w, "down", 0).await));
            let _ = book.await;
            w.wait("go", GO, DAY).await;
            Err("no".to_owned())
        })
        .await?;
        let node = only(&cluster);
        sleep(SECOND).await;
        let text = refusal(node, "workflows scripts a --skip hold").await;
        assert!(text.contains("does not wait to undo"), "{text}");
        script.signal(GO, 0).await??;
        sleep(SECOND).await;
        let text = refusal(node, "workflows scripts a --skip down").await;
        assert!(text.contains("may still happen"), "{text}");
        command(node, "workflows scripts a --skip down --force").await;
        expect_stall(&script, "\"undo charge\" fails").await?;
        command(node, "workflows scripts a --skip charge").await;
        assert_eq!(
            outcome(&script).await?,
            WorkflowOutcome::Failed("no".to_owned())
        );
        assert_eq!(acts(), "hold, charge, book, undo hold");
        sleep(90 * SECOND).await;
        assert_eq!(problems(node).await, [""; 0]);
        Ok(())
    });
}

#[test]
fn a_workflow_at_a_limit_after_its_commit_names_a_way_out_that_works() {
    run(async || {
        let (cluster, script) = start(async |w| {
            let _ = undoable(&w, "before", 0).await;
            w.commit();
            let _ = undoable(&w, "after", 0).await;
            for round in 0.. {
                w.value(format!("poll {round}"), || ()).await;
            }
            Ok(String::new())
        })
        .await?;
        expect_stall(&script, "--cancel --force").await?;
        command(only(&cluster), "workflows scripts a --cancel --force").await;
        assert_eq!(outcome(&script).await?, WorkflowOutcome::Cancelled);
        assert_eq!(acts(), "before, after, undo after");
        Ok(())
    });
}

#[test]
fn the_command_and_the_metrics_count_workflows_by_outcome_and_time() {
    run(async || {
        let counters = Counters::default();
        let _recording = metrics::set_default_local_recorder(&counters);
        let (cluster, old) = start(async |_| Ok(String::new())).await?;
        outcome(&old).await?;
        sleep(100 * SECOND).await;
        deploy(async |w| match w.id() {
            "done" => Ok(String::new()),
            "failed" => Err("no".to_owned()),
            "stalled" => panic!("a planned failure"),
            _ => Ok(format!("{:?}", w.wait("go", GO, DAY).await)),
        });
        let node = only(&cluster);
        for id in ["done", "failed", "stalled", "waiting", "cancelled"] {
            node.workflows(SCRIPTS).get(id).start(0).await??;
        }
        command(node, "workflows scripts cancelled --cancel").await;
        sleep(20 * SECOND).await;
        let words = async |options| {
            let output = command(node, &format!("workflows scripts {options}")).await;
            output.split_whitespace().collect::<Vec<_>>().join(" ")
        };
        assert_eq!(
            words("--count").await,
            "stalled 1 under way 1 done 2 cancelled 1 failed 1 failed after commit 0"
        );
        assert!(words("--count --since 1m").await.contains("done 1 "));
        let (recent, earlier) = (
            words("--done --since 1m").await,
            words("--done --until 1m").await,
        );
        assert!(
            recent.contains("done done ") && !recent.contains("a done "),
            "{recent}"
        );
        assert!(
            earlier.contains("a done ") && !earlier.contains("done done "),
            "{earlier}"
        );
        let names = ["workflows_started", "workflows_ended", "workflow_stalls"];
        assert_eq!(
            names.map(|it| counters.sum(&format!("quorate_{it}_total"))),
            [6, 4, 1]
        );
        Ok(())
    });
}

#[test]
fn a_step_that_is_resumed_with_another_amount_is_undone_with_that_amount() {
    async fn pay(w: Steps, cents: u64) -> Ending {
        let ann = w.keyed(WALLETS).get("ann");
        let debit = w.call("pay", ann.debit(cents)).undo(ann.credit(cents));
        debit.may_change("cents").await?;
        w.wait("go", GO, DAY).await;
        Ok(String::new())
    }
    run(async || {
        let (cluster, script) = start(async |w| pay(w, 300).await).await?;
        outcome(&script).await?;
        let ann = only(&cluster).keyed(WALLETS).get("ann");
        ann.credit(1_000).await?;
        deploy(async |w| pay(w, 400).await);
        command(only(&cluster), "workflows scripts a --resume").await;
        sleep(SECOND).await;
        assert_eq!(ann.balance().await?, 600);
        assert!(script.cancel().await??);
        outcome(&script).await?;
        assert_eq!(ann.balance().await?, 1_000);
        Ok(())
    });
}

#[test]
fn a_step_whose_time_is_over_is_not_resumed_and_one_that_is_awaited_is_not_skipped() {
    run(async || {
        let (cluster, script) = start(async |w| {
            let ann = w.keyed(WALLETS).get("ann");
            tokio::select! {
                paid = w.call("pay", ann.debit(300)) => Ok(paid?.to_string()),
                () = w.sleep("limit", 5 * SECOND) => Err("too late".to_owned()),
            }
        })
        .await?;
        sleep(10 * SECOND).await;
        let text = refusal(only(&cluster), "workflows scripts a --resume").await;
        assert!(text.contains("as after a timeout"), "{text}");
        assert_eq!(
            outcome(&script).await?,
            WorkflowOutcome::Failed("not enough".to_owned())
        );

        deploy(async |w| Ok(format!("{:?}", undoable(&w, "slow", 9_000).await)));
        let other = only(&cluster).workflows(SCRIPTS).get("b");
        other.start(0).await??;
        deploy(async |_| panic!("a bad deploy"));
        other.signal(GO, 0).await??;
        let text = refusal(only(&cluster), "workflows scripts b --skip slow").await;
        assert!(text.contains("does not wait to undo"), "{text}");
        Ok(())
    });
}
