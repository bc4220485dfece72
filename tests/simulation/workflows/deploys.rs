//! A function that differs from its history never goes on (Y2, Y3, Y11, Y13).

use std::cell::Cell;
use std::collections::{HashMap, HashSet};

use quorate::durable::Effect;
use quorate_regions::prelude::*;
use quorate_regions::workflows::{Stage, Steps, WorkflowOutcome};
use tokio::time::sleep;

use super::script::{
    DAY, Ending, GO, SCRIPTS, SECOND, WALLETS, act, acts, deploy, done, expect_stall, only,
    outcome, program, refusal, run, start, undoable,
};
use crate::one_node::{command, one_node, problems};

/// Takes a fee from Ann, and gives it to Bob after a signal.
async fn pass_fee(w: Steps, fee: u64) -> Ending {
    let wallet = |key| w.keyed(WALLETS).get(key);
    w.call("take", wallet("ann").credit(fee)).await;
    w.wait("go", GO, DAY).await;
    Ok(w.call("give", wallet("bob").credit(fee)).await.to_string())
}

#[test]
fn a_raised_fee_stalls_the_open_workflow_and_shows_both_values() {
    run(raised_fee);
}

pub(super) async fn raised_fee() -> crate::Outcome {
    let (cluster, script) = start(async |w| pass_fee(w, 300).await).await?;
    sleep(SECOND).await;
    deploy(async |w| pass_fee(w, 400).await);
    script.signal(GO, 0).await??;
    expect_stall(
        &script,
        "`cents` of the step \"take\" was 300, and is now 400",
    )
    .await?;
    let history = command(only(&cluster), "workflows scripts a").await;
    assert!(
        history.contains(r#"wallets[ann].credit {"cents":300}"#),
        "{history}"
    );
    deploy(async |w| pass_fee(w, 300).await);
    assert_eq!(outcome(&script).await?, done("300"));
    Ok(())
}

#[test]
fn the_program_or_an_operator_can_let_an_argument_change() {
    run(async || {
        let (cluster, script) = start(async |w| pass_fee(w, 300).await).await?;
        let (node, other) = (only(&cluster), only(&cluster).workflows(SCRIPTS).get("b"));
        other.start(0).await??;
        sleep(SECOND).await;
        let text = refusal(node, "workflows scripts a --accept-changes").await;
        assert!(text.contains("it has not stalled"), "{text}");

        deploy(async |w| pass_fee(w, 400).await);
        script.signal(GO, 0).await??;
        expect_stall(&script, "is now 400").await?;
        command(node, "workflows scripts --stalled --accept-changes").await;
        assert_eq!(outcome(&script).await?, done("400"));

        deploy(async |w| {
            let ann = w.keyed(WALLETS).get("ann");
            w.call("take", ann.credit(500)).may_change("cents").await;
            Ok(format!("{:?}", w.wait("go", GO, DAY).await))
        });
        other.signal(GO, 1).await??;
        assert_eq!(outcome(&other).await?, done("Some(1)"));
        assert_eq!(node.keyed(WALLETS).get("ann").balance().await?, 600);
        Ok(())
    });
}

#[message]
struct Letter {
    pub to: HashSet<String>,
    pub shares: HashMap<String, u32>,
    #[message(private)]
    password: String,
}

#[message]
struct LaterLetter {
    pub shares: HashMap<String, u64>,
    pub to: HashSet<String>,
    pub note: Option<String>,
    #[message(private)]
    password: String,
}

#[test]
fn the_order_of_a_map_or_a_new_optional_field_is_no_difference_and_private_fields_stay_hidden() {
    static MAIL: Effect<Letter> = Effect::new("mail");
    static LATER_MAIL: Effect<LaterLetter> = Effect::new("mail");
    fn names() -> impl Iterator<Item = String> {
        (0..20).map(|it| format!("seller {it}"))
    }
    async fn later(w: Steps, password: &str, share: u64) -> Ending {
        let letter = LaterLetter {
            shares: names().map(|it| (it, share)).collect(),
            to: names().collect(),
            note: Some("new".to_owned()),
            password: password.to_owned(),
        };
        let _ = w.run("mail", LATER_MAIL.with(letter)).await;
        w.wait("go", GO, DAY).await;
        Ok(String::new())
    }
    run(async || {
        deploy(async |w| {
            let letter = Letter {
                to: names().collect(),
                shares: names().map(|it| (it, 5)).collect(),
                password: "hunter2".to_owned(),
            };
            let _ = w.run("mail", MAIL.with(letter)).await;
            w.wait("go", GO, DAY).await;
            Ok(String::new())
        });
        let cluster = one_node(|it| program(it).effect(MAIL, async |_, _| Ok(()))).await?;
        let script = only(&cluster).workflows(SCRIPTS).get("a");
        script.start(0).await??;
        sleep(SECOND).await;
        deploy(async |w| later(w, "hunter3", 5).await);
        script.signal(GO, 0).await??;
        expect_stall(&script, "`input.password` of the step \"mail\" has changed").await?;
        deploy(async |w| later(w, "hunter2", 6).await);
        sleep(5 * SECOND).await;
        expect_stall(&script, "`input.shares`").await?;
        deploy(async |w| later(w, "hunter2", 5).await);
        assert_eq!(outcome(&script).await?, done(""));
        let history = format!("{:?}", script.history().await?);
        assert!(
            history.contains("seller 7") && !history.contains("hunter"),
            "{history}"
        );
        Ok(())
    });
}

#[test]
fn a_value_that_differs_between_two_runs_stalls_before_its_step_leaves() {
    run(drawn_value);
}

pub(super) async fn drawn_value() -> crate::Outcome {
    thread_local!(static DRAWS: Cell<u64> = const { Cell::new(0) });
    let (cluster, script) = start(async |w| {
        let drawn = DRAWS.replace(DRAWS.get() + 1) + 1;
        let ann = w.keyed(WALLETS).get("ann");
        Ok(w.call("pay", ann.credit(drawn)).await.to_string())
    })
    .await?;
    expect_stall(&script, "two runs of its function differ").await?;
    assert_eq!(only(&cluster).keyed(WALLETS).get("ann").balance().await?, 0);
    Ok(())
}

#[test]
fn a_new_program_finds_a_break_without_any_event() {
    run(latent_break);
}

pub(super) async fn latent_break() -> crate::Outcome {
    let (cluster, _) = start(async |w| pass_fee(w, 300).await).await?;
    sleep(SECOND).await;
    deploy(async |w| pass_fee(w, 400).await);
    only(&cluster).restart_with(program).await?;
    sleep(60 * SECOND).await;
    let named = problems(only(&cluster)).await.concat();
    assert!(named.contains("is now 400"), "the break is latent: {named}");
    Ok(())
}

#[test]
fn a_guard_gives_the_same_answer_each_time() {
    async fn rent(w: Steps, is_guarded: bool) -> Ending {
        for step in ["take", "return"] {
            if is_guarded && w.changed("deposit") {
                let _ = act(&w, &format!("{step} {}", w.id()), 0).await;
            }
            w.sleep(step, 2 * SECOND).await;
        }
        Ok(String::new())
    }
    run(async || {
        let (cluster, old) = start(async |w| rent(w, false).await).await?;
        deploy(async |w| rent(w, true).await);
        let new = only(&cluster).workflows(SCRIPTS).get("b");
        new.start(0).await??;
        assert_eq!(
            [outcome(&old).await?, outcome(&new).await?],
            [done(""), done("")]
        );
        assert_eq!(acts(), "take b, return b");
        Ok(())
    });
}

/// Version 2 has a guarded step, and fails after the signal 1.
async fn insured(w: Steps, version: u32) -> Ending {
    let _ = undoable(&w, "hold", 0).await;
    if version == 2 && w.changed("insurance") {
        let _ = undoable(&w, "insure", 0).await;
    }
    match w.wait("go", GO, DAY).await {
        Some(1) => Err("no".to_owned()),
        _ => Ok(String::new()),
    }
}

#[test]
fn a_guarded_step_survives_a_rollback() {
    run(async || {
        let (_cluster, script) = start(async |w| insured(w, 2).await).await?;
        sleep(SECOND).await;
        deploy(async |w| insured(w, 1).await);
        script.signal(GO, 0).await??;
        assert_eq!(outcome(&script).await?, done(""));
        assert_eq!(acts(), "hold, insure");
        Ok(())
    });
}

#[test]
fn a_guarded_step_that_must_be_undone_waits_for_the_version_that_can_undo_it() {
    run(async || {
        let (_cluster, script) = start(async |w| insured(w, 2).await).await?;
        sleep(SECOND).await;
        deploy(async |w| insured(w, 1).await);
        script.signal(GO, 1).await??;
        expect_stall(&script, "lacks the step \"insure\", which must be undone").await?;
        deploy(async |w| insured(w, 2).await);
        assert_eq!(
            outcome(&script).await?,
            WorkflowOutcome::Failed("no".to_owned())
        );
        assert_eq!(acts(), "hold, insure, undo insure, undo hold");
        Ok(())
    });
}

#[test]
fn a_rollback_does_not_repeat_the_work_of_a_step_that_was_renamed() {
    run(renamed_step);
}

pub(super) async fn renamed_step() -> crate::Outcome {
    async fn pay(w: Steps, version: u32) -> Ending {
        let is_new = version == 2 && w.changed("pay");
        let _ = act(&w, if is_new { "pay" } else { "charge" }, 2_000).await;
        Ok(String::new())
    }
    let (_cluster, script) = start(async |w| pay(w, 2).await).await?;
    deploy(async |w| pay(w, 1).await);
    expect_stall(&script, "deploy that version again").await?;
    deploy(async |w| pay(w, 2).await);
    assert_eq!(
        (outcome(&script).await?, acts()),
        (done(""), "pay".to_owned())
    );
    Ok(())
}

#[test]
fn a_guarded_wait_that_a_rollback_has_passed_does_not_come_back() {
    async fn ship(w: Steps, version: u32) -> Ending {
        if version == 2 && w.changed("approval") {
            w.wait("approval", GO, Duration::MAX).await;
        }
        w.sleep("pack", 100 * SECOND).await;
        Ok(String::new())
    }
    run(async || {
        let (cluster, script) = start(async |w| ship(w, 2).await).await?;
        deploy(async |w| ship(w, 1).await);
        script.signal(GO, 0).await??;
        assert_eq!(script.status().await??.open_steps, ["pack"]);
        deploy(async |w| ship(w, 2).await);
        cluster.pass(DAY).await;
        assert_eq!(outcome(&script).await?, done(""));
        Ok(())
    });
}

#[test]
fn the_earlier_event_wins_a_race_that_a_stall_has_delayed() {
    run(stalled_race);
}

pub(super) async fn stalled_race() -> crate::Outcome {
    async fn race(w: Steps) -> Ending {
        let winner = tokio::select! {
            _ = w.wait("stop", GO, DAY) => "the signal",
            _ = act(&w, "work", 8_000) => "the effect",
        };
        // A later replay must make the same choice.
        w.sleep(winner, SECOND).await;
        Ok(winner.to_owned())
    }
    let (_cluster, script) = start(race).await?;
    deploy(async |_| panic!("a bad deploy"));
    script.signal(GO, 1).await??;
    sleep(10 * SECOND).await;
    assert_eq!(script.status().await??.stage, Stage::Stalled);
    deploy(race);
    assert_eq!(
        outcome(&script).await?,
        done("the signal"),
        "the winner differs"
    );
    Ok(())
}

#[test]
fn a_rollback_does_not_repeat_a_replaced_send_that_later_steps_follow() {
    async fn pay(w: Steps, version: u32) -> Ending {
        let step = if version == 2 && w.changed("pay") {
            "pay"
        } else {
            "credit"
        };
        w.send(step, w.keyed(WALLETS).get("ann").credit(5)).await;
        w.wait("go", GO, DAY).await;
        Ok(String::new())
    }
    run(async || {
        let (cluster, script) = start(async |w| pay(w, 2).await).await?;
        deploy(async |w| pay(w, 1).await);
        script.signal(GO, 0).await??;
        expect_stall(&script, "deploy that version again").await?;
        // Accepting other arguments does not accept this.
        let text = refusal(only(&cluster), "workflows scripts a --accept-changes").await;
        assert!(text.contains("it still stalls"), "{text}");
        assert_eq!(only(&cluster).keyed(WALLETS).get("ann").balance().await?, 5);
        Ok(())
    });
}

#[test]
fn a_commit_holds_after_a_rollback_to_a_function_without_it() {
    run(rolled_back_commit);
}

pub(super) async fn rolled_back_commit() -> crate::Outcome {
    async fn pay(w: Steps, version: u32) -> Ending {
        let _ = undoable(&w, "debit", 0).await;
        if version == 2 && w.changed("pay at once") {
            let _ = act(&w, "credit", 0).await;
            w.commit();
        }
        w.wait("go", GO, DAY).await;
        Err("no".to_owned())
    }
    let (cluster, script) = start(async |w| pay(w, 2).await).await?;
    sleep(SECOND).await;
    deploy(async |w| pay(w, 1).await);
    script.signal(GO, 0).await??;
    outcome(&script).await?;
    assert_eq!(acts(), "debit, credit", "the books differ");
    sleep(3 * SECOND).await;
    let named = problems(only(&cluster)).await.concat();
    assert!(named.contains("after its commit"), "{named}");
    Ok(())
}
