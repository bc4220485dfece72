//! A deliberate fault for each rule on which saved histories depend.

use quorate::host::ActorMutation;
use quorate_protocol::mutations::Mutation;

use super::{calls, stalls, steps, sweep};
use crate::planted::is_found;

#[test]
#[ignore = "slow: .ci/run planted"]
fn finds_a_lost_step() {
    is_found(
        Mutation::MissesLostSteps,
        stalls::changed_function,
        "no stall",
    );
}

#[test]
#[ignore = "slow: .ci/run planted"]
fn finds_a_race_that_is_decided_anew() {
    is_found(
        Mutation::RacesByBeginning,
        steps::races,
        "has not ended | the order differs",
    );
}

#[test]
#[ignore = "slow: .ci/run planted"]
fn finds_a_signal_that_is_taken_twice() {
    is_found(Mutation::WaitLeavesSignal, steps::signals, "taken twice");
}

#[test]
#[ignore = "slow: .ci/run planted"]
fn finds_a_guard_that_lets_old_workflows_pass() {
    is_found(
        Mutation::TakesEachChange,
        stalls::changed_function,
        "has not ended",
    );
}

#[test]
#[ignore = "slow: .ci/run planted"]
fn finds_a_loser_that_is_not_undone() {
    is_found(
        Mutation::KeepsDroppedSteps,
        steps::commit,
        "the acts differ",
    );
}

#[test]
#[ignore = "slow: .ci/run planted"]
fn finds_compensations_in_the_wrong_order() {
    is_found(
        Mutation::UndoesForwards,
        steps::cancellation,
        "the acts differ",
    );
}

#[test]
#[ignore = "slow: .ci/run planted"]
fn finds_a_cancellation_after_a_commit() {
    is_found(
        Mutation::CancelsAfterCommit,
        steps::commit,
        "after its commit",
    );
}

#[test]
#[ignore = "slow: .ci/run planted"]
fn finds_a_call_whose_mark_is_saved_without_its_reply() {
    is_found(
        ActorMutation::WritesCheckpointOfMessage,
        calls::refused_turns,
        "no stall",
    );
}

#[test]
#[ignore = "slow: .ci/run planted"]
fn finds_two_effects_with_one_key() {
    is_found(Mutation::KeyLacksStep, sweep::orders, "the card of");
}

#[test]
#[ignore = "slow: .ci/run planted"]
fn finds_books_that_keep_a_dropped_step() {
    is_found(
        Mutation::KeepsDroppedSteps,
        sweep::orders,
        "the card of | the wallet | the seats",
    );
}
