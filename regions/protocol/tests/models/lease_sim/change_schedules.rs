//! Schedules in which a simpler rule for changing the regions breaks. Each is played with the rule
//! and with its deliberate fault. The regions are A to E; H holds first, and X later.

use quorate_protocol::controller::completed_removal;
use quorate_protocol::formation::{ChangeObstacle, ChangeStep, RegionChange};
use quorate_protocol::id::{ProcessId, ResourceId, SingletonScope};
use quorate_protocol::lease::{
    ChangeOp, ChangeReply, ChangeRequest, ConfigBallot, Outcome, Reply, RequestKind,
};
use quorate_protocol::mutations::Mutation;

use super::change_stage::{
    A, ALL, B, C, D, E, Stage, StageProcess, add, group, name, remove, till,
};
use super::scenario::TERM;

const H: u128 = 1;
const X: u128 = 2;
/// The version of the state that H saves.
const SAVED: u64 = 10;

/// Checks that a schedule ends badly with the fault, and well without it.
#[track_caller]
fn needs_the_rule(fault: Mutation, ends_badly: fn(Option<Mutation>) -> bool) {
    assert!(!ends_badly(None), "the rule does not hold");
    assert!(ends_badly(Some(fault)), "the fault does no harm");
}

/// Returns H, which has won by these regions and has saved its state there.
fn saver(stage: &mut Stage, regions: &[usize]) -> StageProcess {
    let mut old = stage.process(H, regions);
    let (epoch, _) = stage.win(&mut old, &till()).expect("nobody holds it");
    stage.save(&mut old, epoch, SAVED);
    old
}

/// Returns whether X, which wins by these regions after the lease of H, misses its state.
fn loses_the_state(stage: &mut Stage, regions: &[usize]) -> bool {
    stage.now = stage.now.after(2 * TERM);
    let mut new = stage.process(X, regions);
    stage.win(&mut new, &till()).expect("the lease has ended").1 != SAVED
}

/// Returns whether X wins by these regions while H holds `held`.
fn has_two_holders(
    stage: &mut Stage,
    old: &StageProcess,
    held: &ResourceId,
    regions: &[usize],
) -> bool {
    let mut new = stage.process(X, regions);
    stage.win(&mut new, &till()).is_some() && stage.holds(old, held)
}

#[test]
fn a_third_region_is_added_only_when_the_leases_of_the_first_have_ended() {
    let schedule = |fault| {
        let mut stage = Stage::new(&[A], fault);
        let old = saver(&mut stage, &[A]);
        stage.operate(&add(B), ALL);
        stage.settle(&[A, B], ALL);
        stage.operate(&add(C), ALL);
        has_two_holders(&mut stage, &old, &till(), &[B, C])
    };
    needs_the_rule(Mutation::SettlesWithoutWaiting, schedule);
    needs_the_rule(Mutation::ChangesUnsettled, schedule);
}

#[test]
fn a_second_region_decides_alone_only_when_the_leases_of_the_first_have_ended() {
    needs_the_rule(Mutation::OneOfTwoWaitsAlone, |fault| {
        let mut stage = Stage::new(&[A], fault);
        let mut old = saver(&mut stage, &[A]);
        while stage.set_of(B).regions.len() == 1 {
            stage.step(&add(B), ALL, ALL);
        }
        // A adopts the set long after B, and renews the lease of H alone until then.
        stage.settle(&[B], &[]);
        stage.pass(2 * TERM.as_millis() as u32 / 100, &mut old);
        stage.operate(&add(B), ALL);
        stage.settle(&[B], &[A]);
        stage.operate(&remove(A, true), &[B]);
        has_two_holders(&mut stage, &old, &till(), &[B])
    });
}

#[test]
fn a_removal_that_nobody_has_accepted_is_not_carried_out_by_a_later_command() {
    let mut stage = Stage::new(&[A, B, C], None);
    stage.step(&remove(B, false), ALL, ALL);
    stage.step(&remove(B, false), ALL, &[]);
    stage.operate(&add(D), ALL);
    let regions = stage.set_of(A).regions.into_keys();
    assert_eq!(regions.collect::<Vec<_>>(), [A, B, C, D].map(name));
}

#[test]
fn the_last_living_region_is_not_removed_in_favour_of_a_lost_one() {
    let mut stage = Stage::new(&[A, B], None);
    for _ in 0..2 {
        stage.step(&remove(A, false), ALL, ALL);
    }
    let step = stage.operate(&remove(B, true), &[A]);
    assert_eq!(step, ChangeStep::Blocked(ChangeObstacle::OnlyLostStay));
    assert!(!stage.acceptor(A).is_removed());
}

#[test]
fn no_region_votes_for_two_new_regions_at_once() {
    needs_the_rule(Mutation::ChangesAnything, |fault| {
        let mut stage = Stage::new(&[A], fault);
        let old = saver(&mut stage, &[A]);
        let mut three = stage.first.replacing(&name(B), group(B));
        three.regions.insert(name(C), group(C));
        let ballot = ConfigBallot {
            round: 1,
            proposer: ProcessId(9),
        };
        let (binding, config) = (stage.acceptor(A).binding().unwrap(), Some(three.clone()));
        let vote = stage.ask(A, 9, binding, RequestKind::ProposeConfig { ballot, config });
        if !matches!(vote, Reply::Outcome(Outcome::ConfigVote(_))) {
            return false;
        }
        for at in [B, C] {
            let binding = stage.acceptor(at).binding().unwrap();
            stage.ask_change(
                at,
                ChangeRequest::Write(binding, ChangeOp::Enter(three.clone())),
            );
        }
        has_two_holders(&mut stage, &old, &till(), &[B, C])
    });
}

#[test]
fn a_state_of_two_of_three_regions_survives_two_additions() {
    needs_the_rule(Mutation::CopiesNoStates, |fault| {
        let mut stage = Stage::new(&[A, B, C], fault);
        saver(&mut stage, &[A, B]);
        stage.operate(&add(D), ALL);
        stage.settle_fully(&[B, C, D], &[B, C, D]);
        stage.operate(&add(E), &[B, C, D, E]);
        loses_the_state(&mut stage, &[E, C, D])
    });
}

#[test]
fn a_state_of_three_of_five_regions_survives_two_removals() {
    needs_the_rule(Mutation::CopiesNoStates, |fault| {
        let mut stage = Stage::new(ALL, fault);
        saver(&mut stage, &[C, D, E]);
        stage.operate(&remove(E, false), ALL);
        stage.settle_fully(&[A, B, C], &[A, B, C]);
        stage.operate(&remove(D, false), &[A, B, C]);
        loses_the_state(&mut stage, &[A, B])
    });
}

#[test]
fn a_region_copies_only_from_regions_that_take_no_more_saves_of_the_old_set() {
    needs_the_rule(Mutation::CopiesFromOldSets, |fault| {
        let mut stage = Stage::new(&[A, B, C], fault);
        let mut old = stage.process(H, &[B, C]);
        let (epoch, _) = stage.win(&mut old, &till()).unwrap();
        while stage.set_of(D).regions.len() == 1 {
            stage.step(&add(D), ALL, ALL);
        }
        stage.step(&add(D), ALL, &[A]);
        stage.settle_fully(&[A, D], &[B, C]);
        stage.save(&mut old, epoch, SAVED);
        stage.operate(&add(D), ALL);
        stage.settle_fully(&[A, B, D], &[B, C]);
        stage.operate(&add(E), &[A, B, D, E]);
        loses_the_state(&mut stage, &[E, A, D])
    });
}

#[test]
fn a_region_is_removed_only_when_a_majority_of_the_others_has_settled() {
    needs_the_rule(Mutation::OldMajorityRemoves, |fault| {
        let mut stage = Stage::new(&[A, B, C], fault);
        // C is away for good. Without B, the cluster would need it for every lease.
        stage.operate(&remove(B, false), &[A, B]);
        let mut new = stage.process(X, &[A, B]);
        stage.win(&mut new, &till()).is_none()
    });
}

#[test]
fn a_lease_goes_on_while_the_second_region_is_added() {
    needs_the_rule(Mutation::NewRegionRecovers, |fault| {
        let mut stage = Stage::new(&[A], fault);
        let mut old = saver(&mut stage, &[A]);
        old.reaches.push(B);
        stage.operate(&add(B), ALL);
        stage.pass(60, &mut old);
        !stage.holds(&old, &till())
    });
}

#[test]
fn a_lease_goes_on_when_the_second_region_dies_before_it_has_entered() {
    needs_the_rule(Mutation::OldRegionsAreFirst, |fault| {
        let mut stage = Stage::new(&[A], fault);
        let mut old = saver(&mut stage, &[A]);
        while stage.acceptor(A).config_vote().accepted.is_none() {
            stage.step(&add(B), ALL, ALL);
        }
        stage.operate(&add(B), &[A]);
        stage.pass(80, &mut old);
        !stage.holds(&old, &till())
    });
}

#[test]
fn a_holder_tells_the_new_set_to_a_region_that_the_operator_has_not_reached() {
    needs_the_rule(Mutation::KeepsItsSet, |fault| {
        let mut stage = Stage::new(&[A], fault);
        let mut old = saver(&mut stage, &[A]);
        while stage.set_of(B).regions.len() == 1 {
            stage.step(&add(B), ALL, ALL);
        }
        old.reaches.push(B);
        old.holder.adopt_config(stage.now, stage.set_of(B));
        stage.pass(60, &mut old);
        !stage.holds(&old, &till())
    });
}

#[test]
fn a_regional_name_stays_regional_in_regions_that_are_added() {
    needs_the_rule(Mutation::CopiesNoScopes, |fault| {
        let mut stage = Stage::new(&[A], fault);
        let regional = ResourceId::regional(name(A), till().name);
        let mut old = stage.process(H, &[A]);
        stage.win(&mut old, &regional).unwrap();
        stage.operate(&add(B), ALL);
        for _ in 0..8 {
            stage.settle(&[A, B], ALL);
            stage.pass(1, &mut old);
        }
        stage.operate(&add(C), ALL);
        assert_eq!(stage.set_of(C).regions.len(), 3);
        has_two_holders(&mut stage, &old, &regional, &[B, C])
    });
}

#[test]
fn the_first_region_can_give_up_a_second_one_that_has_died_on_entry() {
    needs_the_rule(Mutation::NeedsTheNewMajority, |fault| {
        let mut stage = Stage::new(&[A], fault);
        saver(&mut stage, &[A]);
        stage.operate(&add(B), ALL);
        let refused = ChangeStep::Blocked(ChangeObstacle::OneOfTwo(name(B)));
        assert_eq!(stage.operate(&remove(B, false), &[A]), refused);
        stage.settle_fully(&[A], &[]);
        stage.operate(&remove(B, true), &[A]);
        stage.set_of(A).regions.len() == 2 || loses_the_state(&mut stage, &[A])
    });
}

/// The fault is the operator's here.
#[test]
fn a_wrong_confirmation_of_a_loss_makes_two_holders_only_if_both_sides_get_one() {
    for is_confirmed_twice in [false, true] {
        let mut stage = Stage::new(&[A, B], None);
        let mut old = saver(&mut stage, &[A, B]);
        let refused = ChangeStep::Blocked(ChangeObstacle::NotLost(name(B)));
        assert_eq!(stage.operate(&remove(B, true), ALL), refused);
        old.reaches = vec![B];
        stage.operate(&remove(B, true), &[A]);
        if is_confirmed_twice {
            stage.operator = RegionChange::new(ProcessId(8));
            stage.operate(&remove(A, true), &[B]);
        }
        let mut new = stage.process(X, &[A]);
        while stage.win(&mut new, &till()).is_none() {
            stage.pass(1, &mut old);
        }
        assert_eq!(stage.holds(&old, &till()), is_confirmed_twice);
    }
}

/// The fault is played by hand: no operator sends the entry a second time.
#[test]
fn a_region_that_has_forgotten_its_entry_does_not_enter_again() {
    for enters_again in [false, true] {
        let mut stage = Stage::new(&[A, B], None);
        let copy = stage.acceptor(C).clone();
        stage.operate(&add(C), ALL);
        saver(&mut stage, &[A, C]);
        let binding = copy.binding().unwrap();
        stage.regions[C].0 = copy;
        stage.operate(&add(C), ALL);
        if enters_again {
            let enter = ChangeOp::Enter(stage.set_of(A));
            stage.ask_change(C, ChangeRequest::Write(binding, enter));
            assert!(loses_the_state(&mut stage, &[B, C]));
        } else {
            assert_eq!(stage.acceptor(C).binding(), Some(binding));
            let activate = RequestKind::ActivateConfig(stage.set_of(A));
            stage.ask(C, 9, binding, activate);
            assert!(stage.acceptor(C).recovery().is_some());
        }
    }
}

#[test]
fn a_name_changes_its_scope_only_without_a_holder_and_then_in_all_regions() {
    let mut stage = Stage::new(&[A, B, C], None);
    let write = |stage: &mut Stage, at: usize, op: &ChangeOp| {
        let binding = stage.acceptor(at).binding().unwrap();
        stage.ask_change(at, ChangeRequest::Write(binding, op.clone())) == ChangeReply::Done
    };
    let close = ChangeOp::CloseName {
        name: till().name,
        scope: SingletonScope::Regional,
        expired: [].into(),
    };
    let open = ChangeOp::OpenName(till().name, SingletonScope::Regional);
    let regional = ResourceId::regional(name(C), till().name);
    saver(&mut stage, &[A, B, C]);
    assert!(!write(&mut stage, A, &close), "the name has a holder");
    write(&mut stage, C, &open);
    let mut new = stage.process(X, &[C, A, B]);
    assert!(
        stage.win(&mut new, &regional).is_none(),
        "it was not closed"
    );

    stage.now = stage.now.after(TERM);
    assert!([A, B, C].iter().all(|at| write(&mut stage, *at, &close)));
    assert!(stage.win(&mut new, &till()).is_none(), "it is closed");
    assert!(write(&mut stage, C, &open));
    assert!(stage.win(&mut new, &regional).is_some());
    assert!(!has_two_holders(&mut stage, &new, &regional, &[A, B]));
}

#[test]
fn a_removed_region_stays_while_another_one_needs_it_to_settle() {
    needs_the_rule(Mutation::EndsRemovedEarly, |fault| {
        let has_ended = |stage: &Stage| {
            let reports = [A, B].map(|at| (name(at), stage.acceptor(at).report().unwrap()));
            completed_removal(stage.acceptor(C), &reports.into()).is_some()
        };
        let mut stage = Stage::new(&[A, B, C], fault);
        stage.operate(&remove(C, false), &[A, B, C]);
        assert!(stage.acceptor(C).is_removed());
        // A does not reach B, so only C can give it the states that it has missed.
        let sources: &[_] = if has_ended(&stage) { &[] } else { &[C] };
        stage.settle_fully(&[A], sources);
        let is_stuck = stage.acceptor(A).settling().is_some();
        stage.settle_fully(&[B], &[A]);
        assert!(has_ended(&stage));
        is_stuck
    });
}
