//! A deliberate fault for each rule that keeps the books.

use quorate::host::ActorMutation;
use quorate_protocol::mutations::Mutation;

use super::{calls, deploys, families, flood, mending, signals, stalls, steps, sweep, undoing};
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

#[test]
#[ignore = "slow: .ci/run planted"]
fn finds_a_step_with_other_arguments() {
    is_found(Mutation::IgnoresArguments, deploys::raised_fee, "no stall");
}

#[test]
#[ignore = "slow: .ci/run planted"]
fn finds_a_value_that_differs_between_runs() {
    is_found(Mutation::RunsOnlyOnce, deploys::drawn_value, "no stall");
}

#[test]
#[ignore = "slow: .ci/run planted"]
fn finds_a_break_that_stays_latent() {
    is_found(
        Mutation::RechecksNothing,
        deploys::latent_break,
        "is latent",
    );
}

#[test]
#[ignore = "slow: .ci/run planted"]
fn finds_a_rollback_that_repeats_a_step() {
    is_found(
        Mutation::LeavesEachSection,
        deploys::renamed_step,
        "no stall",
    );
}

#[test]
#[ignore = "slow: .ci/run planted"]
fn finds_an_answer_that_overtakes_a_signal() {
    is_found(
        Mutation::AnswersWinRaces,
        deploys::stalled_race,
        "the winner differs",
    );
}

#[test]
#[ignore = "slow: .ci/run planted"]
fn finds_an_undo_of_a_call_that_has_changed_nothing() {
    is_found(
        ActorMutation::EachTurnChanges,
        undoing::unchanged_call,
        "the wallets differ",
    );
}

#[test]
#[ignore = "slow: .ci/run planted"]
fn finds_a_cancellation_during_the_last_step() {
    is_found(
        Mutation::CancelsDuringStep,
        undoing::cancel_during_last_step,
        "both sides are paid",
    );
}

#[test]
#[ignore = "slow: .ci/run planted"]
fn finds_a_cancelled_order_that_is_tried_again() {
    is_found(
        Mutation::RecallsNothing,
        undoing::provider_down,
        "has not ended",
    );
}

#[test]
#[ignore = "slow: .ci/run planted"]
fn finds_an_effect_that_is_withdrawn_in_doubt() {
    is_found(
        ActorMutation::WithdrawsInDoubt,
        undoing::effect_in_doubt,
        "ended in doubt",
    );
}

#[test]
#[ignore = "slow: .ci/run planted"]
fn finds_a_late_signal_that_is_lost() {
    is_found(Mutation::TakesLateSignals, signals::late_signal, "is lost");
}

#[test]
#[ignore = "slow: .ci/run planted"]
fn finds_an_answer_about_another_subject() {
    is_found(
        Mutation::TakesEachSubject,
        signals::subjects,
        "the courier differs",
    );
}

#[test]
#[ignore = "slow: .ci/run planted"]
fn finds_an_id_that_is_free_at_once() {
    is_found(Mutation::FreesIds, signals::deleted_id, "the id is free");
}

#[test]
#[ignore = "slow: .ci/run planted"]
fn finds_a_resumption_after_an_undo() {
    is_found(
        Mutation::ResumesAfterUndo,
        mending::undone_failure,
        "is not refused",
    );
}

#[test]
#[ignore = "slow: .ci/run planted"]
fn finds_books_that_a_changed_fee_unbalances() {
    is_found(Mutation::IgnoresArguments, sweep::orders, "the wallet");
}

#[test]
#[ignore = "slow: .ci/run planted"]
fn finds_books_that_a_cancellation_unbalances() {
    is_found(Mutation::CancelsDuringStep, sweep::orders, "the wallet");
}

#[test]
#[ignore = "slow: .ci/run planted"]
fn finds_a_flood_of_starts() {
    is_found(
        Mutation::AdmitsEachStart,
        flood::flood,
        "the call has waited",
    );
}

#[test]
#[ignore = "slow: .ci/run planted"]
fn finds_a_commit_that_a_rollback_forgets() {
    is_found(
        Mutation::ForgetsCommit,
        deploys::rolled_back_commit,
        "the books differ",
    );
}

#[test]
#[ignore = "slow: .ci/run planted"]
fn finds_a_child_that_is_cancelled_half_done() {
    is_found(
        Mutation::CancelsHalfDoneChild,
        families::paying_child,
        "it has stalled",
    );
}
