//! Rules of a candidate (L10), with three regions and perfect clocks.

use std::time::Duration;

use quorate_protocol::id::{Ballot, ProcessId, ResourceId};
use quorate_protocol::lease::{
    AttemptResult, Candidate, CandidateCommand, Reply, Request, RequestKind,
};

use super::super::scenario::{Link, Scenario, TERM, TIMING, global};
use super::holders::{is_release, sends};

use Link::Open;

fn candidate(process: u128, resource: &ResourceId) -> Candidate {
    Candidate::new(ProcessId(process), resource.clone(), TIMING, Duration::ZERO)
}

/// Returns all requests that the candidate sends now, and the result of its attempt if it has
/// ended.
fn drain(candidate: &mut Candidate) -> (Vec<(usize, Request)>, Option<AttemptResult>) {
    let (mut sent, mut end) = (Vec::new(), None);
    while let Some(command) = candidate.poll_command() {
        match command {
            CandidateCommand::Send { region, request } => {
                sent.push((
                    ["a", "b", "c"]
                        .iter()
                        .position(|it| *it == region.as_str())
                        .unwrap(),
                    request,
                ));
            }
            CandidateCommand::Finished(ended) => end = Some(ended),
        }
    }
    (sent, end)
}

fn answer(scenario: &mut Scenario, candidate: &mut Candidate, at: usize, request: &Request) {
    let answer = scenario.exchange(at, request);
    candidate.handle_answer(scenario.now, &scenario.name(at), answer);
}

#[test]
fn l10_a_candidate_sends_no_prepare_before_a_majority_is_free() {
    let mut scenario = Scenario::new(None);
    let billing = global("billing");
    let mut holder = scenario.process(1, [Open; 3]);
    assert!(scenario.attempt(&mut holder, &billing));
    let before = scenario.acceptor(0).clone();
    let mut other = candidate(2, &billing);
    other.start(scenario.now, &scenario.config.clone(), Ballot::default(), 0);
    let (probes, _) = drain(&mut other);
    assert!(
        probes
            .iter()
            .all(|(_, request)| matches!(request.kind, RequestKind::Probe(_)))
    );
    for (at, probe) in &probes {
        answer(&mut scenario, &mut other, *at, probe);
    }
    let (sent, end) = drain(&mut other);
    let Some(AttemptResult::Lost(lost)) = end else {
        panic!("two regions hold it")
    };
    assert!(sent.is_empty() && lost.ballot.is_none() && lost.asked.is_empty());
    assert!(
        lost.retry_after > Duration::from_secs(3),
        "it waits for the grant to expire"
    );
    assert_eq!(*scenario.acceptor(0), before);
}

#[test]
fn l10_the_ballot_is_above_every_promise_seen_and_every_ballot_used() {
    let billing = global("billing");
    for (used, expected) in [(0, 41), (90, 91)] {
        let mut scenario = Scenario::new(None);
        let base = Ballot::floor(scenario.config.version).0;
        let mut rival = scenario.process(9, [Open; 3]);
        let kind = RequestKind::Prepare {
            resource: billing.clone(),
            ballot: Ballot(base + 40),
        };
        let prepare = rival.holder.request(&scenario.name(1), kind).unwrap();
        scenario.exchange(1, &prepare);
        scenario.now = scenario.now.after(Duration::from_secs(1));
        let mut new = candidate(2, &billing);
        new.start(
            scenario.now,
            &scenario.config.clone(),
            Ballot(base + used),
            0,
        );
        let (probes, _) = drain(&mut new);
        // Two free regions are enough. The second answer reports the rival's promise.
        answer(&mut scenario, &mut new, 1, &probes[1].1);
        answer(&mut scenario, &mut new, 0, &probes[0].1);
        let (prepares, _) = drain(&mut new);
        let RequestKind::Prepare { ballot, .. } = prepares[0].1.kind else {
            panic!("a majority looks open")
        };
        assert_eq!((prepares.len(), ballot), (3, Ballot(base + expected)));
    }
}

#[test]
fn l10_a_region_with_a_promise_younger_than_a_back_off_is_not_free() {
    let mut scenario = Scenario::new(None);
    let billing = global("billing");
    let mut rival = scenario.process(9, [Open; 3]);
    for at in 0..2 {
        let ballot = Ballot::floor(scenario.config.version).next();
        let kind = RequestKind::Prepare {
            resource: billing.clone(),
            ballot,
        };
        let prepare = rival.holder.request(&scenario.name(at), kind).unwrap();
        scenario.exchange(at, &prepare);
    }
    let mut new = scenario.process(2, [Open; 3]);
    assert!(!scenario.attempt(&mut new, &billing));
    scenario.now = scenario.now.after(Duration::from_millis(20));
    assert!(scenario.attempt(&mut new, &billing));
}

#[test]
fn l10_an_attempt_lasts_half_a_term_and_repeats_requests_with_the_same_number() {
    let mut scenario = Scenario::new(None);
    let billing = global("billing");
    let mut new = candidate(2, &billing);
    new.start(scenario.now, &scenario.config.clone(), Ballot::default(), 0);
    let (probes, _) = drain(&mut new);
    for (at, probe) in &probes[..2] {
        answer(&mut scenario, &mut new, *at, probe);
    }
    let prepared = scenario.now;
    let (prepares, _) = drain(&mut new);
    answer(&mut scenario, &mut new, 0, &prepares[0].1);
    scenario.now = new.next_deadline().unwrap();
    new.handle_timeout(scenario.now);
    let (again, _) = drain(&mut new);
    assert_eq!(
        again,
        prepares[1..],
        "whoever has not answered is asked the same again"
    );
    scenario.now = prepared.after(TERM / 2);
    new.handle_timeout(scenario.now);
    let (_, end) = drain(&mut new);
    let Some(AttemptResult::Lost(lost)) = end else {
        panic!("half a term is over")
    };
    assert!(
        lost.ballot.is_some() && lost.asked.is_empty(),
        "a promise holds nothing"
    );
}

#[test]
fn l10_a_candidate_that_lost_after_its_accept_releases_and_uses_a_new_ballot() {
    let mut scenario = Scenario::new(None);
    let billing = global("billing");
    let mut new = scenario.process(2, [Open; 3]);
    let used = new.holder.begin_attempt(scenario.now, &billing).unwrap();
    let mut attempt = candidate(2, &billing);
    attempt.start(scenario.now, &scenario.config.clone(), used, 0);
    for _ in 0..2 {
        for (at, request) in &drain(&mut attempt).0[..2] {
            answer(&mut scenario, &mut attempt, *at, request);
        }
    }
    let (accepts, _) = drain(&mut attempt);
    answer(&mut scenario, &mut attempt, 0, &accepts[0].1);
    scenario.now = scenario.now.after(TERM / 2);
    attempt.handle_timeout(scenario.now);
    let Some(ended @ AttemptResult::Lost(_)) = drain(&mut attempt).1 else {
        panic!("one region is no majority")
    };
    new.holder.attempt_ended(scenario.now, ended);
    scenario.settle(&mut new);
    assert_eq!(sends(&mut new, is_release), 3);
    assert!(scenario.acceptor(0).grant(&billing).is_none());
    let again = new.holder.begin_attempt(scenario.now, &billing).unwrap();
    assert!(again > used && again >= scenario.acceptor(0).promised(&billing));
}

#[test]
fn an_answer_is_only_believed_from_the_group_that_was_asked() {
    let mut scenario = Scenario::new(None);
    let billing = global("billing");
    let mut new = candidate(2, &billing);
    new.start(scenario.now, &scenario.config.clone(), Ballot::default(), 0);
    let (probes, _) = drain(&mut new);
    for (at, probe) in &probes {
        let mut answer = scenario.exchange(*at, probe);
        assert!(matches!(answer.reply, Reply::ProbeResults(_)));
        answer.binding.group = quorate_protocol::id::RaftGroupId(77);
        new.handle_answer(scenario.now, &scenario.name(*at), answer);
    }
    assert_eq!(drain(&mut new), (vec![], None));
}
