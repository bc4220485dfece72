//! A mistake, a changed function or a limit stalls a workflow, and repeats no step (Y10, Y11).

use futures_util::future::join_all;
use quorate::testing::SchemaReport;
use quorate_regions::prelude::*;
use quorate_regions::testing::schema_check;
use quorate_regions::workflows::{Signal, Steps, Workflow, WorkflowOutcome};
use tokio::time::sleep;

use super::script::{
    DAY, DECLINE, Ending, GO, SCRIPTS, SECOND, WALLETS, Wallet, act, acts, deploy, done,
    expect_stall, only, outcome, run, start, undoable,
};
use crate::one_node::{command, problems};

#[test]
fn a_changed_function_stalls_until_it_is_guarded_and_repeats_no_step() {
    run(changed_function);
}

pub(super) async fn changed_function() -> crate::Outcome {
    async fn pay(w: Steps, step: &str) -> Ending {
        let _ = act(&w, step, 0).await;
        w.wait("go", GO, DAY).await;
        Ok(String::new())
    }
    let (cluster, script) = start(async |w| pay(w, "charge").await).await?;
    sleep(SECOND).await;
    deploy(async |w| pay(w, "pay").await);
    script.signal(GO, 0).await??;
    expect_stall(&script, "no longer reaches the step \"charge\"").await?;
    let node = only(&cluster);
    let named = problems(node).await.concat();
    assert!(
        named.contains("the workflow \"a\"") && named.contains("\"charge\""),
        "{named}"
    );
    let list = command(node, "workflows scripts --stalled").await;
    assert!(
        list.contains("stalled") && list.contains("w.changed"),
        "{list}"
    );

    deploy(async |w| {
        let step = if w.changed("pay") { "pay" } else { "charge" };
        pay(w, step).await
    });
    assert_eq!(outcome(&script).await?, done(""));
    let new = node.workflows(SCRIPTS).get("b");
    new.start(0).await??;
    sleep(3 * SECOND).await;
    assert_eq!(
        (acts(), problems(node).await),
        ("charge, pay".to_owned(), Vec::new())
    );
    Ok(())
}

#[test]
fn a_compensation_takes_back_what_an_earlier_version_has_done() {
    async fn lend(w: Steps, cents: u64, undoes: bool) -> Ending {
        let ann = w.keyed(WALLETS).get("ann");
        let step = w.call("lend", ann.credit(cents)).may_change("cents");
        if undoes {
            step.undo(ann.debit(cents))
        } else {
            step
        }
        .await;
        w.wait("go", GO, DAY).await;
        Err("no".to_owned())
    }
    run(async || {
        let (cluster, script) = start(async |w| lend(w, 100, true).await).await?;
        let ann = only(&cluster).keyed(WALLETS).get("ann");
        ann.credit(1_000).await?;
        sleep(SECOND).await;
        deploy(async |w| lend(w, 150, false).await);
        script.signal(GO, 0).await??;
        expect_stall(&script, "has lost its `undo`").await?;
        deploy(async |w| lend(w, 150, true).await);
        assert_eq!(
            outcome(&script).await?,
            WorkflowOutcome::Failed("no".to_owned())
        );
        assert_eq!(ann.balance().await?, 1_000);
        Ok(())
    });
}

#[test]
fn a_compensation_whose_output_is_an_err_stalls_its_workflow() {
    run(async || {
        let (_cluster, script) = start(async |w| {
            let _ = act(&w, "charge", 0).undo(DECLINE.with(())).await;
            Err("no".to_owned())
        })
        .await?;
        expect_stall(&script, "\"undo charge\" fails").await
    });
}

#[test]
fn work_that_is_no_step_stalls_the_workflow_before_it_happens() {
    struct Guard(ActorRef<Wallet>);
    impl Drop for Guard {
        fn drop(&mut self) {
            drop(self.0.credit(1).cast());
        }
    }
    run(async || {
        let (cluster, _) = start(async |w| {
            let ann = w.keyed(WALLETS).get("ann");
            match w.id() {
                "call" => drop(ann.credit(1).await),
                "cast" => drop(ann.credit(1).cast()),
                "once" => drop(ann.credit(1).once("key").await),
                "task" => drop(tokio::spawn(async move { ann.credit(1).await })),
                "file" => drop(tokio::task::spawn_blocking(|| ())),
                "timer" => {
                    tokio::select! { () = sleep(SECOND) => {}, _ = w.wait("go", GO, DAY) => {} }
                }
                "outcome" => drop(w.workflows(SCRIPTS).get("a").outcome().await),
                "guard" => {
                    let _guard = Guard(ann);
                    w.sleep("nap", DAY).await;
                }
                "pending" => std::future::pending().await,
                "twice" => drop((w.sleep("nap", SECOND).await, w.sleep("nap", SECOND).await)),
                "large" => return Ok("x".repeat(70_000)),
                _ => {}
            }
            Ok(String::new())
        })
        .await?;
        let (plain, tokio) = ("plain call or cast", "a file or a task");
        for (id, reason) in [
            ("call", plain),
            ("cast", plain),
            ("once", plain),
            ("guard", plain),
            ("task", tokio),
            ("file", tokio),
            ("timer", tokio),
            ("outcome", "`outcome()`"),
            ("pending", "no step"),
            ("twice", "two steps are named \"nap\""),
            ("large", "more than 64 KiB"),
        ] {
            let script = only(&cluster).workflows(SCRIPTS).get(id);
            script.start(0).await??;
            expect_stall(&script, reason).await?;
        }
        assert_eq!(only(&cluster).keyed(WALLETS).get("ann").balance().await?, 0);
        Ok(())
    });
}

#[test]
fn a_cancellation_of_a_stalled_workflow_wins_over_all_that_it_has_not_saved() {
    async fn order(w: Steps, is_repaired: bool) -> Ending {
        let _ = undoable(&w, w.id(), 0).await;
        match w.id() {
            "large" => return Ok("x".repeat(70_000)),
            _ if !is_repaired => std::future::pending().await,
            "commits" => w.commit(),
            _ => {}
        }
        Ok(String::new())
    }
    run(async || {
        let (cluster, _) = start(async |_| Ok(String::new())).await?;
        for id in ["large", "commits", "ends"] {
            deploy(async |w| order(w, false).await);
            let script = only(&cluster).workflows(SCRIPTS).get(id);
            script.start(0).await??;
            expect_stall(&script, "").await?;
            deploy(async |w| order(w, true).await);
            assert!(script.cancel().await??);
            assert_eq!(outcome(&script).await?, WorkflowOutcome::Cancelled);
            assert!(acts().ends_with(&format!("{id}, undo {id}")), "{}", acts());
        }
        Ok(())
    });
}

#[test]
fn a_saved_answer_is_read_by_a_type_with_a_further_optional_field() {
    #[message]
    struct Old {
        cents: u64,
    }
    #[message]
    struct New {
        cents: u64,
        note: Option<String>,
    }
    run(async || {
        let (_cluster, script) = start(async |w| {
            w.value("receipt", || Old { cents: 7 }).await;
            Ok(format!("{:?}", w.wait("go", GO, DAY).await))
        })
        .await?;
        deploy(async |w| Ok(w.value("receipt", String::new).await));
        script.signal(GO, 0).await??;
        expect_stall(&script, "\"receipt\" has another type").await?;
        deploy(async |w| {
            let receipt = w
                .value("receipt", || New {
                    cents: 0,
                    note: None,
                })
                .await;
            w.wait("go", GO, DAY).await;
            Ok(receipt.cents.to_string())
        });
        assert_eq!(outcome(&script).await?, done("7"));
        Ok(())
    });
}

#[test]
fn large_values_and_compensations_that_exceed_one_write_together_do_not_stall() {
    run(async || {
        let (_cluster, script) = start(async |w| {
            let large = || "x".repeat(60_000);
            for number in 0..3 {
                w.value(format!("value {number}"), large).await;
            }
            for number in 0..5 {
                let ann = w.keyed(WALLETS).get("ann");
                let undo = async move |w: Steps, ()| {
                    w.send(format!("undo {number}"), ann.credit_bytes(large()))
                        .await;
                };
                w.sleep(format!("nap {number}"), SECOND)
                    .undo_with(undo)
                    .await;
            }
            Err("no".to_owned())
        })
        .await?;
        assert_eq!(
            outcome(&script).await?,
            WorkflowOutcome::Failed("no".to_owned())
        );
        Ok(())
    });
}

#[test]
#[ignore = "slow: .ci/run scenarios"]
fn a_workflow_past_a_limit_names_it_and_can_still_be_cancelled() {
    run(async || {
        let (cluster, long) = start(async |w| {
            let _ = undoable(&w, w.id(), 0).await;
            if w.id() == "wide" {
                let ann = w.keyed(WALLETS).get("ann");
                join_all((0..900).map(|it| w.call(format!("credit {it}"), ann.credit(1)))).await;
            }
            for round in 0..10 {
                join_all((0..100).map(|it| w.value(format!("{round}.{it}"), || ()))).await;
                w.sleep(format!("nap {round}"), SECOND / 10).await;
            }
            Ok(String::new())
        })
        .await?;
        let wide = only(&cluster).workflows(SCRIPTS).get("wide");
        wide.start(0).await??;
        for (script, limit) in [(&long, "1000 steps"), (&wide, "256 KiB")] {
            expect_stall(script, limit).await?;
            script.cancel().await??;
            assert_eq!(outcome(script).await?, WorkflowOutcome::Cancelled);
        }
        assert_eq!(acts(), "a, wide, undo a, undo wide");
        assert_eq!(only(&cluster).keyed(WALLETS).get("ann").balance().await?, 0);
        Ok(())
    });
}

#[test]
fn five_hundred_small_calls_begin_after_one_event() {
    run(async || {
        let (_cluster, script) = start(async |w| {
            let wallet = w.keyed(WALLETS).get("ann");
            let calls = (0..500).map(|it| w.call(format!("pay {it}"), wallet.credit(1)));
            Ok(join_all(calls).await.len().to_string())
        })
        .await?;
        assert_eq!(script.status().await??.problem, None);
        Ok(())
    });
}

#[test]
fn the_schema_check_knows_inputs_outputs_errors_and_signals() {
    fn check<I: Message, O: Message, E: Message, S: Message>(file: &str) -> SchemaReport {
        let signal: &Signal<S> = Box::leak(Box::new(Signal::new("go")));
        let workflow = Workflow::<I, O, E>::new("orders").signals(vec![signal as _].leak());
        let function = async |_, _| std::future::pending().await;
        schema_check(move |node| node.workflow(workflow, function)).compare(file)
    }
    let file = check::<u8, u8, u8, u8>("").updated;
    assert!(check::<u8, u8, u8, u8>(&file).errors.is_empty());
    for (report, part) in [
        (check::<String, u8, u8, u8>(&file), "orders.input"),
        (check::<u8, String, u8, u8>(&file), "orders.output"),
        (check::<u8, u8, String, u8>(&file), "orders.error"),
        (check::<u8, u8, u8, String>(&file), "orders.signal.go"),
    ] {
        assert!(
            report.errors.len() == 1 && report.to_string().contains(part),
            "{report}"
        );
    }
}
