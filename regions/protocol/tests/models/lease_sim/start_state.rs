//! A new holder whose start state is in one region only (L35).

use quorate_protocol::lease::{RequestKind, Saver, SaverCommand, State};

use super::scenario::Link::{Cut, Open};
use super::scenario::{Scenario, ScriptedProcess, TIMING, global};

fn state(shape: u64) -> State {
    let bytes = Vec::new().into();
    State { shape, bytes }
}

fn win(scenario: &mut Scenario, process: &mut ScriptedProcess) -> Saver {
    let won = scenario
        .win(process, &global("billing"))
        .expect("it is free");
    let (id, near) = (process.holder.process(), scenario.name(0));
    Saver::new(scenario.now, id, &near, TIMING, &won)
}

/// Runs a saver, whose requests reach a region if `arrives` says so. Returns a state that it loads.
fn run(
    scenario: &mut Scenario,
    saver: &mut Saver,
    arrives: impl Fn(usize, &RequestKind) -> bool,
) -> Option<State> {
    let mut loaded = None;
    saver.handle_timeout(scenario.now, true);
    while let Some(command) = saver.poll_command() {
        match command {
            SaverCommand::Send { region, request } => {
                let at = scenario.index_of(&region);
                if arrives(at, &request.kind) {
                    let answer = scenario.exchange(at, &request);
                    saver.handle_answer(scenario.now, true, &region, answer);
                }
            }
            SaverCommand::Loaded(state) => loaded = state,
            SaverCommand::Saved(_) | SaverCommand::Failed(..) => {}
        }
    }
    loaded
}

/// State 10 is acknowledged, and state 11 reaches region c alone. The next holder wins by b and c.
fn next_holder() -> (Scenario, ScriptedProcess, Saver) {
    let mut scenario = Scenario::new(None);
    let mut first = scenario.process(1, [Open, Cut, Open]);
    let mut saver = win(&mut scenario, &mut first);
    run(&mut scenario, &mut saver, |_, _| true);
    saver.save(scenario.now, Some(state(10)));
    run(&mut scenario, &mut saver, |_, _| true);
    saver.save(scenario.now, Some(state(11)));
    run(&mut scenario, &mut saver, |region, _| region == 2);
    scenario.pass(50, &mut []);
    let mut next = scenario.process(2, [Cut, Open, Open]);
    let saver = win(&mut scenario, &mut next);
    (scenario, next, saver)
}

#[test]
fn l35_a_holder_gives_way_after_a_term_when_only_a_lost_region_has_its_state() {
    let (mut scenario, mut holder, mut saver) = next_holder();
    holder.links = [Open, Open, Cut];
    for _ in 0..40 {
        assert!(!saver.is_state_unreachable());
        scenario.pass(1, &mut [&mut holder]);
        assert_eq!(
            run(&mut scenario, &mut saver, |region, _| region != 2),
            None
        );
    }
    assert!(saver.is_state_unreachable());
    holder
        .holder
        .release(scenario.now, &global("billing"), saver.epoch());
    scenario.pass(10, &mut [&mut holder]);
    let mut last = scenario.process(3, [Open, Open, Cut]);
    let mut saver = win(&mut scenario, &mut last);
    let loaded = run(&mut scenario, &mut saver, |region, _| region != 2);
    assert_eq!(loaded, Some(state(10)));
}

#[test]
fn l35_a_holder_waits_for_a_region_that_answers_and_is_slow_with_the_bytes() {
    let (mut scenario, mut holder, mut saver) = next_holder();
    for _ in 0..130 {
        run(&mut scenario, &mut saver, |_, kind| {
            !matches!(kind, RequestKind::Load(_))
        });
        assert!(!saver.is_state_unreachable());
        scenario.pass(1, &mut [&mut holder]);
    }
    scenario.pass(5, &mut [&mut holder]);
    assert_eq!(run(&mut scenario, &mut saver, |_, _| true), Some(state(11)));
}
