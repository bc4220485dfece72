//! Deliberate faults in the rules that the world's scripts leave out.

use quorate::host::{ActorMutation, plant};

use super::{ends, exceptions, hooks, model, starts};

fn finds(fault: ActorMutation, test: fn()) {
    let _fault = plant(Some(fault));
    let outcome = std::panic::catch_unwind(test);
    assert!(outcome.is_err(), "{fault:?} is not found");
}

#[test]
fn a_first_write_without_the_result_of_init_is_found() {
    let test = starts::the_result_of_init_is_saved_before_the_first_reply;
    finds(ActorMutation::OmitsStart, test);
}

#[test]
fn a_field_that_survives_forget_is_found() {
    let test = model::random_turns_do_what_the_manual_says;
    finds(ActorMutation::ForgetKeepsField, test);
}

#[test]
fn a_save_after_a_failure_is_found() {
    let test = hooks::stopped_saves_only_after_an_orderly_end;
    finds(ActorMutation::SavesAfterFailure, test);
}

#[test]
fn each_exception_of_a_turn_is_found() {
    use ActorMutation::*;
    use exceptions::*;

    finds(
        SavesAfterEarlyExit,
        a_question_mark_on_an_option_undoes_the_changes_before_it,
    );
    finds(
        AllowsChangingCall,
        a_turn_that_may_be_undone_changes_no_saved_actor_by_a_plain_call,
    );
    finds(
        CallReleasesOutputs,
        a_call_leaves_the_casts_to_other_actors_in_the_gate,
    );
    finds(UndoKeepsChild, an_undo_stops_the_children_of_its_turn);
    finds(
        KeepsDerivedFields,
        an_undo_renews_derived_fields_and_doubles_no_delayed_cast,
    );
    finds(
        InitDoublesCasts,
        an_undo_renews_derived_fields_and_doubles_no_delayed_cast,
    );
    finds(
        OmitsDefault,
        a_request_with_mut_saves_a_new_state_that_equals_the_default,
    );
    finds(
        WritesCheckpointOfMessage,
        hooks::a_reminder_may_end_with_a_checkpoint_but_changes_nothing_after_it,
    );
}

#[test]
fn each_loss_at_an_orderly_end_is_found() {
    use ActorMutation::*;
    use ends::*;

    finds(
        DropsAcceptedCasts,
        a_shutdown_first_handles_the_accepted_casts,
    );
    finds(IdlesAmidDelayedCast, a_delayed_cast_postpones_the_idle_end);
    finds(
        InitPostponesReminder,
        a_start_does_not_postpone_the_reminder_of_its_init,
    );
}
