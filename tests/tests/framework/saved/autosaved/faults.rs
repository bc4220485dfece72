//! Deliberate faults in the rules for the start and the end, which the world's scripts leave out.

use quorate::host::{ActorMutation, plant};

use super::{hooks, model, starts};

fn finds(fault: ActorMutation, test: fn()) {
    let _fault = plant(Some(fault));
    let outcome = std::panic::catch_unwind(test);
    assert!(outcome.is_err(), "{fault:?} is not found");
}

#[test]
fn a_first_write_without_the_result_of_init_is_found() {
    let test = starts::the_result_of_init_is_saved_with_the_first_other_change_and_not_before;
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
