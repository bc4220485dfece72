//! The bank finds a deliberate fault for each rule of durable sends, and of cleaning.
//!
//! The model test of tables among the framework's tests has the faults of the other rules.

use quorate::host::ActorMutation;
use quorate::testing::Simulation;
use quorate_protocol::mutations::Mutation;
use quorate_regions::prelude::*;
use tokio::time::sleep;

use super::{Bank, LEAP, transfers};
use crate::Outcome;
use crate::planted::is_found;

macro_rules! planted {
    ($($name:ident: $fault:expr, $scenario:ident, $reason:literal;)*) => {$(
        #[test]
        #[ignore = "slow: .ci/run planted"]
        fn $name() {
            is_found($fault, $scenario, $reason);
        }
    )*};
}

planted! {
    a_repeated_number: ActorMutation::RepeatsNumbers, transfers, "the transfer";
    a_send_before_its_save: ActorMutation::SendsEarly, lost_save, "without its save";
    a_sender_that_is_not_woken: ActorMutation::WakesNoSender, restart, "does not arrive";
    an_ignored_mark: ActorMutation::IgnoresMark, transfers, "arrives twice";
    an_ignored_order: ActorMutation::IgnoresOrder, transfers, "overtakes";
    a_dropped_message: ActorMutation::DropsFailed, transfers, "overtakes";
    an_early_release: ActorMutation::ReleasesEarly, long_outage, "arrives twice";
    a_late_attempt: ActorMutation::TakesLateAttempts, late_attempt, "arrives twice";
    forgotten_marks: ActorMutation::ForgetsMarks, long_outage, "arrives twice";
    a_cleaned_space_that_is_in_use: Mutation::CleansNamedSpace, transfers,
        "differs from its map | has run twice";
    an_early_end_of_a_cleaning: Mutation::DropsSpaceRowEarly, transfers, "rows of forgotten";
    rows_without_their_space: ActorMutation::CreatesNoSpace, transfers, "rows of forgotten";
}

#[test]
fn a_message_arrives_after_a_restart_although_nobody_calls_its_sender() {
    Simulation::new().replays(0).run(restart);
}

#[test]
fn an_attempt_that_outlives_its_mark_does_not_run() {
    Simulation::new().replays(0).run(late_attempt);
}

#[test]
fn a_mark_stays_until_its_sender_has_saved_the_delivery() {
    Simulation::new().replays(0).run(long_outage);
}

#[test]
fn a_message_whose_save_was_lost_does_not_arrive() {
    Simulation::new().replays(0).run(lost_save);
}

/// The sender is cut off, so its save is lost, while the receiver needs only that region. Random
/// faults seldom part the two writes, because a save sets out before its message.
async fn lost_save() -> Outcome {
    let bank = Bank::start_with(&[1, 1, 1], false, |it| {
        it.set("singletons.accounts.scope", "region")
    })
    .await?;
    let [east, west] = ["east", "west"].map(|it| bank.cluster.node(it, 0));
    let (payer, payee) = (bank.account(east, 0), bank.account(east, 1));
    payer.pay(payee.clone(), bank.transfer(0, 1)).await?;
    sleep(Duration::from_secs(10)).await;
    east.cut();
    drop(payer.pay(payee.clone(), bank.transfer(0, 1)).await);
    bank.cluster.settle().await?;
    let sent = bank.account(west, 0).audit().await??.sent[&1];
    assert_eq!(sent, 1, "the last save has reached another region");
    let received = payee.audit().await??.received[&0];
    assert_eq!(received, sent, "a message arrives without its save");
    Ok(())
}

/// The sender dies between a delivery and the save of that progress, and is away for long. The
/// receiver has called `forget` just before.
async fn long_outage() -> Outcome {
    let bank = Bank::start(&[1], false).await?;
    let node = bank.cluster.node("east", 0);
    let pay = async || {
        bank.account(node, 0)
            .pay(bank.account(node, 1), bank.transfer(0, 1))
            .await
    };
    pay().await?;
    sleep(Duration::from_millis(250)).await;
    bank.account(node, 1).clear().await??;
    node.kill().await;
    bank.cluster.pass(LEAP).await;
    node.restart().await?;
    bank.cluster.settle().await?;
    pay().await?;
    bank.eventually(
        "the second message does not arrive",
        async |node| matches!(bank.account(node, 1).audit().await, Ok(Ok(it)) if it.cents == 3),
    )
    .await
}

async fn restart() -> Outcome {
    let bank = Bank::start(&[1], false).await?;
    let node = bank.cluster.node("east", 0);
    let transfer = bank.transfer(1, 2);
    bank.account(node, 1)
        .pay(bank.account(node, 2), transfer)
        .await?;
    node.kill().await;
    node.restart().await?;
    bank.eventually(
        "the message does not arrive",
        async |node| matches!(bank.account(node, 2).audit().await, Ok(Ok(it)) if it.cents == 1),
    )
    .await
}

/// The network holds an attempt back, while the next instance of its sender delivers the message.
async fn late_attempt() -> Outcome {
    let bank = Bank::start_with(&[1, 1, 1], false, |it| {
        it.set("singletons.accounts.home", ["west"])
    })
    .await?;
    let [east, west] = ["east", "west"].map(|it| bank.cluster.node(it, 0));
    let (payer, payee) = (bank.account(east, 0), bank.account(east, 1));
    payee.audit().await??;
    east.cut_towards(west);
    payer.pay(payee, bank.transfer(0, 1)).await?;
    let payee = bank.account(west, 1);
    let keep_running = async {
        for _ in 0..20 {
            sleep(Duration::from_millis(100)).await;
            drop(payee.audit().await);
        }
    };
    let sender = east.cluster();
    tokio::join!(sender.drain(), keep_running);
    bank.cluster.pass(LEAP).await;
    east.heal();
    bank.eventually(
        "the message does not arrive",
        async |_| matches!(payee.audit().await, Ok(Ok(it)) if it.cents == 1),
    )
    .await
}
