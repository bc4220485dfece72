//! Scripted schedules that random runs seldom find, each with and without a mutation.
//!
//! Each function returns whether I1 broke: two processes follow the protocol, and both have a valid
//! lease on the same resource.

use std::collections::BTreeSet;
use std::time::Duration;

use quorate_protocol::id::{Epoch, RegionName, ResourceId};
use quorate_protocol::lease::{
    AttemptResult, Candidate, CandidateCommand, Decision, Request, RequestKind,
};
use quorate_protocol::mutations::Mutation;

use super::scenario::{Link, Scenario, ScriptedProcess, TIMING, global};

use Link::{Cut, HeldBack, Open};

/// A renewal is proposed before a Promise clears one of its holder's two grants, and applied after
/// it.
fn renewal_applied_after_a_later_promise(mutation: Option<Mutation>) -> bool {
    let mut scenario = Scenario::new(mutation);
    let (left, right) = (global("left"), global("right"));
    let mut old = scenario.process(1, [Open; 3]);
    assert!(scenario.attempt(&mut old, &left) && scenario.attempt(&mut old, &right));

    // Region a misses all renewals for longer than the term, while b and c get them. Then c misses
    // them too.
    old.links = [Cut, Open, Open];
    scenario.pass(40, &mut [&mut old]);
    old.links = [HeldBack, Open, Cut];
    scenario.pass(10, &mut [&mut old]);
    let (at, renewal) = old.last_held_back(|kind| matches!(kind, RequestKind::Renew));
    let Decision::Propose(judged) = scenario.decide(at, &renewal) else {
        panic!("a renewal is proposed")
    };

    // Another process that reaches only region a clears one grant there. Only then is the renewal
    // applied and answered.
    let mut new = scenario.process(2, [Open, Cut, Open]);
    let prepare = prepare_at_first(&mut new, &scenario, &left);
    scenario.exchange(0, &prepare);
    let answer = scenario.commit(at, &renewal, judged);
    old.holder
        .handle_answer(scenario.now, &scenario.name(at), answer);

    // The old holder's grant expires in region c. Regions a and c are enough for the new holder.
    old.links = [Cut, Open, Cut];
    scenario.pass(31, &mut [&mut old]);
    assert!(scenario.attempt(&mut new, &left));
    scenario.is_held_twice([&old, &new], &left)
}

/// A Promise is proposed after the grant expired, and applied after a late renewal.
fn promise_applied_after_a_later_renewal(mutation: Option<Mutation>) -> bool {
    let mut scenario = Scenario::new(mutation);
    let left = global("left");
    let mut old = scenario.process(1, [Open; 3]);
    assert!(scenario.attempt(&mut old, &left));
    old.links = [Cut, Open, Open];
    scenario.pass(45, &mut [&mut old]);

    let mut new = scenario.process(2, [Open, Cut, Open]);
    let prepare = prepare_at_first(&mut new, &scenario, &left);
    let Decision::Propose(judged) = scenario.decide(0, &prepare) else {
        panic!("the grant is expired")
    };
    old.links = [Open, Open, Cut];
    scenario.pass(41, &mut [&mut old]);
    scenario.commit(0, &prepare, judged);
    old.links = [Cut, Open, Cut];
    let won = scenario.attempt(&mut new, &left);
    won && scenario.is_held_twice([&old, &new], &left)
}

/// Region c was never asked for one of two grants, but it answers the renewals of the other one.
fn renewal_answered_by_a_region_without_the_grant(mutation: Option<Mutation>) -> bool {
    let mut scenario = Scenario::new(mutation);
    let (left, right) = (global("left"), global("right"));
    let mut old = scenario.process(1, [Open; 3]);
    assert!(scenario.attempt(&mut old, &right));
    scenario.pass(5, &mut [&mut old]);
    old.loses_accepts = true;
    old.links = [Open, Open, Cut];
    assert!(scenario.attempt(&mut old, &left));
    old.links = [Open, Cut, Open];
    scenario.pass(45, &mut [&mut old]);

    let mut new = scenario.process(2, [Cut, Open, Open]);
    assert!(scenario.attempt(&mut new, &left));
    scenario.is_held_twice([&old, &new], &left)
}

/// A list names a grant that an attempt of the same process has just caused. The attempt is won
/// later.
fn list_answered_during_an_attempt(mutation: Option<Mutation>) -> bool {
    let mut scenario = Scenario::new(mutation);
    let (left, right) = (global("left"), global("right"));
    let mut old = scenario.process(1, [Open; 3]);
    assert!(scenario.attempt(&mut old, &right));

    // Regions a and b accept, but the answer of b is late.
    let used = old
        .holder
        .begin_attempt(scenario.now, &left)
        .expect("no lease");
    let mut attempt = Candidate::new(old.holder.process(), left.clone(), TIMING, Duration::ZERO);
    attempt.start(scenario.now, &scenario.config.clone(), used, 0);
    let mut late = None;
    while let Some(command) = attempt.poll_command() {
        let CandidateCommand::Send { region, request } = command else {
            panic!("one region is no majority")
        };
        let at = scenario.index_of(&region);
        if at == 2 {
            continue;
        }
        let answer = scenario.exchange(at, &request);
        if at == 1 && matches!(request.kind, RequestKind::Accept { .. }) {
            late = Some((region, answer));
        } else {
            attempt.handle_answer(scenario.now, &region, answer);
        }
    }
    // Meanwhile a renewal shows the holder a digest that it does not expect, so it asks for a list.
    scenario.pass(11, &mut [&mut old]);
    let (region, answer) = late.expect("region b has accepted");
    attempt.handle_answer(scenario.now, &region, answer);
    let Some(CandidateCommand::Finished(won @ AttemptResult::Won(_))) = attempt.poll_command()
    else {
        panic!("two regions have accepted")
    };
    old.links = [Cut; 3];
    old.holder.attempt_ended(scenario.now, won);

    let mut new = scenario.process(2, [Open, Cut, Open]);
    scenario.attempt(&mut new, &left) && scenario.is_held_twice([&old, &new], &left)
}

/// Region a goes back to an older copy of its state, which has one of the holder's two grants.
/// Another process wins the other one. Returns whether both hold it after the next renewal, and two
/// terms later.
fn region_forgets_one_of_two_grants(mutation: Option<Mutation>) -> [bool; 2] {
    let mut scenario = Scenario::new(mutation);
    let (left, right) = (global("left"), global("right"));
    let mut old = scenario.process(1, [Open, Open, Cut]);
    assert!(scenario.attempt(&mut old, &right));
    let copy = scenario.acceptor(0).clone();
    assert!(scenario.attempt(&mut old, &left));
    scenario.pass(10, &mut [&mut old]);
    scenario.replace_state(0, copy);

    let mut new = scenario.process(2, [Open, Cut, Open]);
    assert!(
        scenario.attempt(&mut new, &left),
        "regions a and c are free"
    );
    let held_twice = [11, 80].map(|tenths| {
        scenario.pass(tenths, &mut [&mut old, &mut new]);
        scenario.is_held_twice([&old, &new], &left)
    });
    assert!(
        old.holder.validity(&right).is_some(),
        "a healthy lease goes on"
    );
    held_twice
}

/// A process wins `resource` by region a, which then goes back to an older copy of its state. That
/// happens twice, and each time another process wins the resource. Returns the epochs of the three.
fn region_forgets_promises(resource: &ResourceId, mutation: Option<Mutation>) -> [Epoch; 3] {
    let mut scenario = Scenario::new(mutation);
    let copy = scenario.acceptor(0).clone();
    // Region a has a majority with another region each time, so only region a could know better.
    let links = [[Open, Open, Cut], [Open, Cut, Open], [Open, Open, Cut]];
    let mut number = 0;
    links.map(|links| {
        number += 1;
        let mut process = scenario.process(number, links);
        assert!(scenario.attempt(&mut process, resource));
        let epoch = process.holder.validity(resource).expect("it won").epoch;
        process.links = [Cut; 3];
        scenario.go_back(0, &copy, &mut process);
        scenario.pass(45, &mut [&mut process]);
        epoch
    })
}

/// The group of region c counts as lost, and a new one takes its place. But the old voters come
/// back and go on renewing the lease that regions a and c had granted. Returns whether another
/// process can win it from b and the new group, and whether both hold it then: at once, and after
/// the new group's recovery.
fn replaced_voters_come_back(mutation: Option<Mutation>) -> [(bool, bool); 2] {
    let mut scenario = Scenario::new(mutation);
    let till = global("till");
    let mut old = scenario.process(1, [Open, Cut, Open]);
    assert!(scenario.attempt(&mut old, &till));
    (old.links, old.sees_old_group) = ([Cut, Cut, Open], true);
    scenario.replace_group();
    let mut new = scenario.process(2, [Cut, Open, Open]);
    let at_once = scenario.attempt(&mut new, &till);
    let at_once = (at_once, scenario.is_held_twice([&old, &new], &till));
    scenario.recover(3, BTreeSet::new(), &mut old);
    let later = scenario.attempt(&mut new, &till);
    [
        at_once,
        (later, scenario.is_held_twice([&old, &new], &till)),
    ]
}

fn prepare_at_first(
    process: &mut ScriptedProcess,
    scenario: &Scenario,
    resource: &ResourceId,
) -> Request {
    let ballot = scenario.acceptor(0).promised(resource).next();
    let kind = RequestKind::Prepare {
        resource: resource.clone(),
        ballot,
    };
    process
        .holder
        .request(&scenario.name(0), kind)
        .expect("region a is known")
}

#[test]
fn a_renewal_that_extends_a_lost_grant_breaks_i1() {
    assert!(!renewal_applied_after_a_later_promise(None));
    assert!(renewal_applied_after_a_later_promise(Some(
        Mutation::RenewalExtendsEverything
    )));
}

#[test]
fn a_region_that_went_back_in_time_keeps_no_old_holder() {
    assert_eq!(region_forgets_one_of_two_grants(None), [false; 2]);
    assert_eq!(
        region_forgets_one_of_two_grants(Some(Mutation::RenewalExtendsEverything)),
        [true; 2]
    );
}

#[test]
fn a_region_that_forgets_promises_never_grants_an_epoch_again() {
    let (till, east) = (global("till"), RegionName::new("a").unwrap());
    for resource in [&till, &ResourceId::regional(east, till.name.clone())] {
        let epochs = region_forgets_promises(resource, None);
        assert!(epochs.is_sorted_by(|one, next| one < next), "{epochs:?}");
        let [one, next, _] = region_forgets_promises(resource, Some(Mutation::NeverRecovers));
        assert_eq!(one, next, "a fence admits both");
    }
}

#[test]
fn a_replaced_group_keeps_no_holder_when_its_voters_come_back() {
    assert_eq!(
        replaced_voters_come_back(None),
        [(false, false), (true, false)]
    );
    let [at_once, _] = replaced_voters_come_back(Some(Mutation::NeverRecovers));
    assert_eq!(at_once, (true, true));
}

#[test]
fn evidence_that_is_not_compared_breaks_i1() {
    assert!(!promise_applied_after_a_later_renewal(None));
    assert!(promise_applied_after_a_later_renewal(Some(
        Mutation::NoEvidence
    )));
}

#[test]
fn evidence_without_the_renewal_breaks_i1() {
    assert!(promise_applied_after_a_later_renewal(Some(
        Mutation::EvidenceWithoutRenewal
    )));
}

#[test]
fn a_renewal_that_extends_every_lease_breaks_i1() {
    assert!(!renewal_answered_by_a_region_without_the_grant(None));
    assert!(renewal_answered_by_a_region_without_the_grant(Some(
        Mutation::RenewalExtendsEverything
    )));
}

#[test]
fn releasing_the_grants_of_an_attempt_breaks_i1() {
    assert!(!list_answered_during_an_attempt(None));
    assert!(list_answered_during_an_attempt(Some(
        Mutation::ReleasesGrantsOfAttempts
    )));
}
