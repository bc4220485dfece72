//! Rules of a region (L1 to L4, L9, L19, L27): its log, and the clocks of its replicas.

use std::time::Duration;

use quorate_protocol::id::{
    Ballot, ConfigVersion, NodeName, ProcessId, RaftGroupId, RegionName, ResourceId, ResourceName,
    SingletonScope,
};
use quorate_protocol::lease::{
    ApplyTimes, BALLOT_GAP_MAX, Decision, Drift, ExpiryEvidence, GrantTerms, MemberRecord,
    NameScope, OPS_MAX, Op, OpIndex, OpKind, Outcome, Refusal, Reply, RequestKind,
};

use super::region::*;

#[test]
fn l01_the_answer_is_the_outcome_of_apply_not_of_the_decision() {
    let mut region = Region::active();
    let Decision::Propose(first) = region.decide(A, prepare_request(5)) else {
        panic!("it has no holder");
    };
    let Decision::Propose(second) = region.decide(B, prepare_request(5)) else {
        panic!("it has no holder");
    };
    let outcomes = region.apply(&[first, second]);
    let lost = refused(Refusal::BallotTooLow { promised: at(5) });
    assert_eq!(outcomes, [Outcome::Promised { cleared: None }, lost]);
}

#[test]
fn l01_an_entry_has_a_bound_and_one_outcome_for_each_operation() {
    let mut region = Region::active();
    let ops: Vec<Op> = (1..=OPS_MAX as u64 + 1)
        .map(|ballot| region.op(A, promise_op(ballot)))
        .collect();
    let outcomes = region.apply(&ops);
    assert_eq!(outcomes.len(), OPS_MAX + 1);
    assert_eq!(outcomes[OPS_MAX - 1], Outcome::Promised { cleared: None });
    assert_eq!(outcomes[OPS_MAX], refused(Refusal::LimitReached));
}

#[test]
fn l01_equal_logs_give_equal_states_whatever_the_clocks() {
    let (mut fast, mut slow) = (Region::active(), Region::active());
    slow.pass(Duration::from_secs(100));
    for region in [&mut fast, &mut slow] {
        region.accept(A, 3, 3);
        region.apply_op(B, promise_op(4));
        region.release(A, 3, 3);
    }
    assert_eq!(fast.acceptor, slow.acceptor);
}

#[test]
fn l02_apply_times_start_anew_after_a_replay() {
    let mut region = Region::active();
    region.accept(A, 3, 3);
    region.pass(drift().stretch(TERM));
    let mut restarted = ApplyTimes::default();
    restarted.reset(region.now, &region.acceptor);
    // For the replica that applied the grant, it has expired. The restarted one starts counting
    // now.
    let prepare = || prepare_request(4);
    assert!(matches!(region.decide(B, prepare()), Decision::Propose(_)));
    region.apply_times = restarted;
    assert!(matches!(
        region.decide(B, prepare()),
        Decision::Answer(Reply::Busy(_))
    ));
    region.pass(drift().stretch(TERM));
    assert!(matches!(region.decide(B, prepare()), Decision::Propose(_)));
}

#[test]
fn l02_a_grant_without_an_apply_time_counts_from_when_it_is_first_needed() {
    let mut region = Region::active();
    region.accept(A, 3, 3);
    region.apply_times = ApplyTimes::default();
    region.pass(Duration::from_secs(100));
    assert!(matches!(region.prepare(B, 4), Reply::Busy(_)));
    region.pass(drift().stretch(TERM));
    assert!(promised(&region.prepare(B, 4)));
}

#[test]
fn l03_a_grant_expires_after_its_stretched_term_and_lock_delay() {
    let mut region = Region::active();
    let lock_delay = Duration::from_secs(3);
    let terms = GrantTerms {
        lock_delay,
        ..terms(3, 3)
    };
    region.apply_op(
        A,
        OpKind::Accept {
            resource: billing(),
            terms,
        },
    );
    region.pass(drift().stretch(TERM) + lock_delay);
    region.now = region.now.before(Duration::from_nanos(1));
    let Reply::Busy(live) = region.prepare(B, 4) else {
        panic!("one nanosecond is left")
    };
    assert_eq!((live.process, live.remaining), (A, Duration::from_nanos(1)));
    region.pass(Duration::from_nanos(1));
    assert!(promised(&region.prepare(B, 4)));
}

#[test]
fn l03_a_renewal_extends_the_grant() {
    let mut region = Region::active();
    region.accept(A, 3, 3);
    region.pass(TERM);
    region.apply_op(A, OpKind::Renew);
    region.pass(TERM);
    assert!(matches!(region.prepare(B, 4), Reply::Busy(_)));
}

#[test]
fn l04_a_new_leader_waits_only_by_its_own_apply_times() {
    let mut region = Region::active();
    let mut follower = region.apply_times.clone();
    region.accept(A, 3, 3);
    // The follower applied the same entry one second later.
    region.pass(Duration::from_secs(1));
    let ops = [region.op(
        A,
        OpKind::Accept {
            resource: billing(),
            terms: terms(3, 3),
        },
    )];
    let outcomes = [accepted()];
    follower.record(
        region.now,
        &region.acceptor,
        region.log_index,
        &ops,
        &outcomes,
    );
    region.apply_times = follower;
    region.pass(drift().stretch(TERM).saturating_sub(Duration::from_secs(1)));
    assert!(matches!(region.prepare(B, 4), Reply::Busy(_)));
    region.pass(Duration::from_secs(1));
    assert!(promised(&region.prepare(B, 4)));
}

#[test]
fn l09_removal_raises_the_floor_and_keeps_a_grant_until_it_ends() {
    let mut region = Region::active();
    region.accept(A, 6, 6);
    assert_eq!(
        region.apply_op(A, OpKind::Remove(billing())),
        Outcome::Removed
    );
    assert!(region.acceptor.grant(&billing()).is_some());
    let unknown = ResourceId::global(ResourceName::new("unknown").unwrap());
    assert_eq!(region.acceptor.promised(&unknown), at(6));
    region.release(A, 6, 8);
    assert!(region.acceptor.resource(&billing()).is_none());
    assert_eq!(region.acceptor.promised(&billing()), at(9));
}

#[test]
fn l09_a_ballot_far_above_all_known_ones_is_refused() {
    let mut region = Region::active();
    region.prepare(A, 4);
    let far = OpKind::Promise {
        resource: billing(),
        ballot: Ballot(at(4).0 + BALLOT_GAP_MAX + 1),
        evidence: None,
    };
    assert_eq!(region.apply_op(A, far), refused(Refusal::BallotTooHigh));
    let near = OpKind::Promise {
        resource: billing(),
        ballot: Ballot(at(4).0 + BALLOT_GAP_MAX),
        evidence: None,
    };
    assert_eq!(
        region.apply_op(A, near),
        Outcome::Promised { cleared: None }
    );
    let later = Ballot::floor(ConfigVersion(2)).next();
    let later = OpKind::Promise {
        resource: billing(),
        ballot: later,
        evidence: None,
    };
    assert_eq!(region.apply_op(A, later), refused(Refusal::BallotTooHigh));
}

#[test]
fn l19_no_global_lease_before_the_first_common_configuration() {
    let mut region = Region::formed();
    let promise = OpKind::Promise {
        resource: billing(),
        ballot: Ballot(1),
        evidence: None,
    };
    assert_eq!(
        region.apply_op(A, promise),
        refused(Refusal::NoCommonConfig)
    );
    let mut without_us = common_config();
    without_us.regions.insert(east(), RaftGroupId(70));
    assert_eq!(
        region.apply_op(A, OpKind::ActivateConfig(without_us)),
        refused(Refusal::ConfigNotAccepted)
    );
}

#[test]
fn l19_the_first_common_configuration_is_accepted_once_for_ever() {
    let mut region = Region::formed();
    let mut without_us = common_config();
    without_us.regions.insert(east(), RaftGroupId(70));
    let mut longer = common_config();
    longer.term_max = TERM_MAX * 2;
    let mut looser = common_config();
    looser.drift = Drift::DEFAULT;
    for other in [without_us, longer.clone(), looser] {
        let outcome = region.apply_op(A, OpKind::AcceptConfig(other));
        assert_eq!(
            outcome,
            refused(Refusal::ConfigConflict(Box::new(formed_config())))
        );
    }
    assert_eq!(
        region.apply_op(A, OpKind::AcceptConfig(common_config())),
        Outcome::ConfigAccepted
    );
    assert_eq!(
        region.apply_op(A, OpKind::AcceptConfig(common_config())),
        Outcome::ConfigAccepted
    );
    let outcome = region.apply_op(A, OpKind::AcceptConfig(longer));
    assert_eq!(
        outcome,
        refused(Refusal::ConfigConflict(Box::new(common_config())))
    );
}

#[test]
fn l19_an_outdated_request_gets_the_current_configuration_and_a_wrong_group_is_refused() {
    let mut region = Region::active();
    region.config = ConfigVersion::LOCAL;
    let outdated = refused(Refusal::OutdatedConfig(Box::new(common_config())));
    assert_eq!(region.prepare(A, 1), Reply::Outcome(outdated));
    let kind = promise_op(1);
    let mut op = region.op(A, kind);
    op.binding.group = RaftGroupId(99);
    assert_eq!(region.apply(&[op]), [refused(Refusal::WrongGroup(GROUP))]);
}

#[test]
fn a_claim_is_for_one_region_and_promises_and_grants_at_once() {
    let mut region = Region::active();
    let (term, lock_delay) = (TERM, Duration::ZERO);
    let claim = |resource, ballot| RequestKind::Claim {
        resource,
        ballot: at(ballot),
        term,
        lock_delay,
    };
    assert_eq!(
        region.request(A, claim(billing(), 1)),
        Reply::Outcome(refused(Refusal::WrongScope))
    );
    let local = ResourceId::regional(east(), ResourceName::new("local").unwrap());
    assert_eq!(
        region.request(A, claim(local.clone(), 1)),
        Reply::Outcome(refused(Refusal::ScopeNotChosen))
    );
    let (kind, chosen) = (SingletonScope::Regional, true);
    let settle = RequestKind::LearnScope(local.name.clone(), kind);
    assert_eq!(
        region.request(A, settle),
        Reply::Outcome(Outcome::NameScope(NameScope { kind, chosen }))
    );
    let won = region.request(A, claim(local.clone(), 1));
    assert!(matches!(won, Reply::Outcome(Outcome::Accepted { .. })));
    assert!(matches!(
        region.request(B, claim(local.clone(), 2)),
        Reply::Busy(_)
    ));
    region.pass(TERM_MAX);
    let cleared = region.request(B, claim(local, 2));
    assert!(matches!(
        cleared,
        Reply::Outcome(Outcome::Accepted {
            cleared: Some(A),
            ..
        })
    ));
    let west = ResourceId::regional(
        RegionName::new("west").unwrap(),
        ResourceName::new("local").unwrap(),
    );
    assert_eq!(
        region.request(A, claim(west, 3)),
        Reply::Outcome(refused(Refusal::WrongScope))
    );
}

#[test]
fn a_member_announces_itself_under_its_own_membership_only() {
    let mut region = Region::active();
    let node = NodeName::new("n-1").unwrap();
    let membership = ResourceId::membership(east(), &node);
    let addresses = vec!["10.0.0.1:7400".to_owned()];
    let record = MemberRecord {
        node,
        addresses,
        weight: 1,
        draining: false,
        opaque: vec![],
    };
    assert_eq!(
        region.apply_op(A, OpKind::Announce(record.clone())),
        refused(Refusal::NotMember)
    );
    let (ballot, term, lock_delay) = (at(1), TERM, Duration::ZERO);
    region.request(
        A,
        RequestKind::Claim {
            resource: membership.clone(),
            ballot,
            term,
            lock_delay,
        },
    );
    assert_eq!(
        region.apply_op(A, OpKind::Announce(record.clone())),
        Outcome::Announced
    );
    assert_eq!(
        region.apply_op(B, OpKind::Announce(record.clone())),
        refused(Refusal::NotMember)
    );
    let Reply::Members { members, .. } = region.request(B, RequestKind::Members) else {
        panic!("a table was asked for")
    };
    assert_eq!(
        (members.len(), members[0].live, &members[0].record),
        (1, true, &Some(record))
    );
    region.pass(TERM_MAX);
    let Reply::Members { members, .. } = region.request(B, RequestKind::Members) else {
        panic!("a table was asked for")
    };
    assert!(!members[0].live);
    let Reply::Holders(holders) = region.request(B, RequestKind::Holders) else {
        panic!("a table was asked for")
    };
    assert_eq!((holders.len(), &holders[0].resource), (1, &membership));
}

#[test]
fn evidence_names_the_grant_and_the_renewal() {
    let mut region = Region::active();
    region.accept(A, 3, 3);
    let granted = OpIndex {
        log: region.log_index,
        position: 0,
    };
    let grant = *region.acceptor.grant(&billing()).expect("just granted");
    assert_eq!(
        region.acceptor.evidence(&grant),
        ExpiryEvidence {
            granted,
            renewed: None
        }
    );
    region.apply_op(A, OpKind::Renew);
    let renewed = Some(OpIndex {
        log: region.log_index,
        position: 0,
    });
    assert_eq!(
        region.acceptor.evidence(&grant),
        ExpiryEvidence { granted, renewed }
    );
}

#[test]
fn l27_a_dead_process_keeps_only_grants_with_a_lock_delay() {
    let mut region = Region::active();
    let delayed = ResourceId::global(ResourceName::new("ledger").unwrap());
    region.accept(A, 3, 3);
    let slow = GrantTerms {
        lock_delay: Duration::from_secs(1),
        ..terms(3, 3)
    };
    let resource = delayed.clone();
    region.apply_op(
        A,
        OpKind::Accept {
            resource,
            terms: slow,
        },
    );

    let stranger = ProcessId(1 << 64);
    let not_own = refused(Refusal::NotOwnNode);
    assert_eq!(region.apply_op(stranger, OpKind::ReleaseDead(A)), not_own);
    assert_eq!(region.apply_op(A, OpKind::ReleaseDead(A)), not_own);
    let released = Outcome::Released { cleared: true };
    assert_eq!(region.apply_op(B, OpKind::ReleaseDead(A)), released);
    assert_eq!(region.acceptor.grant(&billing()), None);
    assert!(region.acceptor.grant(&delayed).is_some());
    assert!(promised(&region.prepare(B, 9)), "it is free at once");
    // An Accept of the dead process that arrives late is refused.
    let late = region.accept(A, 3, 3);
    assert!(matches!(
        late,
        Outcome::Refused(Refusal::BallotTooLow { .. })
    ));
}
