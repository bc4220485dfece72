//! Rules of a region's grants (L5 to L8): promise, accept, renewal and release.

use std::time::Duration;

use quorate_protocol::id::{
    Ballot, ConfigVersion, Epoch, NodeName, RaftGroupId, ResourceId, ResourceName,
};
use quorate_protocol::lease::{
    Binding, Decision, GrantTerms, GrantsDigest, LOCK_DELAY_MAX, OpKind, Outcome, Refusal, Reply,
    RequestKind,
};

use super::region::*;

#[test]
fn l05_a_live_grant_answers_busy_and_records_nothing() {
    let mut region = Region::active();
    region.accept(A, 3, 3);
    let before = region.acceptor.clone();
    assert!(matches!(region.prepare(B, 4), Reply::Busy(live) if live.epoch == at(3).into()));
    assert_eq!(region.acceptor, before);
}

#[test]
fn l05_a_promise_fails_if_the_grant_or_its_renewal_changed_since_the_decision() {
    let resource = billing();
    let judged = |region: &mut Region| {
        region.accept(A, 3, 3);
        region.pass(TERM_MAX);
        match region.decide(B, prepare_request(4)) {
            Decision::Propose(op) => op,
            Decision::Answer(reply) => panic!("the grant is expired, not {reply:?}"),
        }
    };
    let mut renewed = Region::active();
    let promise = judged(&mut renewed);
    renewed.apply_op(A, OpKind::Renew);
    assert_eq!(renewed.apply(&[promise]), [refused(Refusal::StaleEvidence)]);

    let mut listed = Region::active();
    let promise = judged(&mut listed);
    listed.apply_op(A, OpKind::List);
    assert_eq!(listed.apply(&[promise]), [refused(Refusal::StaleEvidence)]);

    let mut unchanged = Region::active();
    let promise = judged(&mut unchanged);
    assert_eq!(
        unchanged.apply(&[promise]),
        [Outcome::Promised { cleared: Some(A) }]
    );
    assert_eq!(unchanged.acceptor.grant(&resource), None);

    let mut unjudged = Region::active();
    unjudged.accept(A, 3, 3);
    let promise = OpKind::Promise {
        resource,
        ballot: at(4),
        evidence: None,
    };
    assert_eq!(
        unjudged.apply_op(B, promise),
        refused(Refusal::StaleEvidence)
    );
}

#[test]
fn l05_a_repeated_ballot_is_promised_again_to_its_owner_alone() {
    let mut region = Region::active();
    assert!(promised(&region.prepare(A, 4)));
    let before = region.acceptor.clone();
    assert!(promised(&region.prepare(A, 4)));
    assert_eq!(region.acceptor, before);
    assert_eq!(
        region.prepare(B, 4),
        Reply::Outcome(refused(Refusal::BallotTooLow { promised: at(4) }))
    );
    assert_eq!(
        region.prepare(A, 3),
        Reply::Outcome(refused(Refusal::BallotTooLow { promised: at(4) }))
    );
}

#[test]
fn l05_an_own_grant_of_a_lower_epoch_is_cleared_without_evidence() {
    let mut region = Region::active();
    region.accept(A, 3, 3);
    assert!(promised(&region.prepare(A, 4)));
    assert_eq!(region.acceptor.grant(&billing()), None);
    // A late copy of the Prepare does not clear a newer grant.
    region.accept(A, 4, 4);
    assert!(promised(&region.prepare(A, 4)));
    assert!(region.acceptor.grant(&billing()).is_some());
}

#[test]
fn l05_a_new_configuration_raises_every_promise_and_the_holder_keeps_its_epoch() {
    let mut region = Region::formed();
    let membership = ResourceId::membership(east(), &NodeName::new("n").unwrap());
    let (ballot, term, lock_delay) = (Ballot(1), TERM, Duration::ZERO);
    let claim = RequestKind::Claim {
        resource: membership.clone(),
        ballot,
        term,
        lock_delay,
    };
    assert!(matches!(
        region.request(A, claim),
        Reply::Outcome(Outcome::Accepted { .. })
    ));
    region.apply_op(A, OpKind::AcceptConfig(common_config()));
    region.apply_op(A, OpKind::ActivateConfig(common_config()));
    assert_eq!(region.acceptor.promised(&membership), at(0));
    assert_eq!(region.acceptor.promised(&billing()), at(0));

    region.config = ConfigVersion::FIRST;
    let old = GrantTerms {
        ballot,
        epoch: ballot.into(),
        term,
        lock_delay,
    };
    let accept = |terms| OpKind::Accept {
        resource: membership.clone(),
        terms,
    };
    assert_eq!(
        region.apply_op(A, accept(old)),
        refused(Refusal::BallotTooLow { promised: at(0) })
    );
    let raised = region.apply_op(
        A,
        accept(GrantTerms {
            ballot: at(1),
            ..old
        }),
    );
    assert!(matches!(raised, Outcome::Accepted { .. }));
    assert_eq!(
        region.acceptor.grant(&membership).map(|grant| grant.epoch),
        Some(Epoch(1))
    );
}

#[test]
fn l06_an_accept_needs_its_ballot_its_term_and_a_free_or_own_resource() {
    let mut region = Region::active();
    region.prepare(A, 4);
    let accept = |terms| OpKind::Accept {
        resource: billing(),
        terms,
    };
    assert_eq!(
        region.accept(A, 3, 3),
        refused(Refusal::BallotTooLow { promised: at(4) })
    );
    assert_eq!(region.accept(A, 4, 5), refused(Refusal::EpochTooHigh));
    let long = GrantTerms {
        term: TERM_MAX + Duration::from_nanos(1),
        ..terms(4, 4)
    };
    assert_eq!(
        region.apply_op(A, accept(long)),
        refused(Refusal::TermTooLong)
    );
    let long = GrantTerms {
        lock_delay: LOCK_DELAY_MAX * 2,
        ..terms(4, 4)
    };
    assert_eq!(
        region.apply_op(A, accept(long)),
        refused(Refusal::TermTooLong)
    );

    assert!(matches!(region.accept(A, 4, 4), Outcome::Accepted { .. }));
    assert_eq!(
        region.accept(B, 9, 9),
        refused(Refusal::Held {
            process: A,
            epoch: at(4).into()
        })
    );
    assert_eq!(
        region.accept(A, 9, 9),
        refused(Refusal::OtherEpoch(at(4).into()))
    );
    let other = GrantTerms {
        term: TERM_MAX,
        ..terms(4, 4)
    };
    assert_eq!(
        region.apply_op(A, accept(other)),
        refused(Refusal::TermsChanged)
    );
}

#[test]
fn l06_an_accept_raises_the_promise_and_ignores_time() {
    let mut region = Region::active();
    region.prepare(A, 4);
    region.pass(Duration::from_hours(1));
    assert_eq!(region.accept(A, 6, 4), accepted());
    assert_eq!(region.acceptor.promised(&billing()), at(6));
    region.pass(Duration::from_hours(1));
    assert_eq!(
        region.accept(B, 7, 7),
        refused(Refusal::Held {
            process: A,
            epoch: at(4).into()
        })
    );
}

#[test]
fn l07_a_renewal_extends_all_grants_of_the_process_and_returns_their_digest() {
    let mut region = Region::active();
    let audit = ResourceId::global(ResourceName::new("audit").unwrap());
    region.accept(A, 3, 3);
    let epoch = at(3).into();
    let one = [(&billing(), epoch)].into_iter().collect();
    assert_eq!(region.apply_op(A, OpKind::Renew), Outcome::Renewed(one));
    let accept = OpKind::Accept {
        resource: audit.clone(),
        terms: terms(3, 3),
    };
    region.apply_op(A, accept);
    let both = [(&billing(), epoch), (&audit, epoch)].into_iter().collect();
    assert_ne!(one, both);
    region.pass(TERM);
    assert_eq!(region.apply_op(A, OpKind::Renew), Outcome::Renewed(both));
    region.pass(TERM);
    assert!(matches!(region.prepare(B, 4), Reply::Busy(_)));

    let none = GrantsDigest::default();
    assert_eq!(region.apply_op(B, OpKind::Renew), Outcome::Renewed(none));
    region.config = ConfigVersion(2);
    assert_eq!(
        region.apply_op(A, OpKind::Renew),
        refused(Refusal::UnknownConfig(ConfigVersion::FIRST))
    );
}

#[test]
fn l07_a_list_names_the_grants_that_are_left_and_extends_them() {
    let mut region = Region::active();
    let audit = ResourceId::global(ResourceName::new("audit").unwrap());
    region.accept(A, 3, 3);
    let accept = OpKind::Accept {
        resource: audit.clone(),
        terms: terms(3, 3),
    };
    region.apply_op(A, accept);
    region.pass(TERM_MAX);
    assert!(promised(&region.prepare(B, 4)));
    let left = vec![(audit.clone(), at(3).into())];
    assert_eq!(region.apply_op(A, OpKind::List), Outcome::Listed(left));
    region.pass(TERM);
    let prepare = RequestKind::Prepare {
        resource: audit,
        ballot: at(4),
    };
    assert!(matches!(region.request(B, prepare), Reply::Busy(_)));
}

#[test]
fn l08_a_release_makes_a_late_accept_fail_and_can_be_repeated() {
    let mut region = Region::active();
    region.accept(A, 3, 3);
    assert_eq!(region.release(A, 3, 5), Outcome::Released { cleared: true });
    assert_eq!(
        region.release(A, 3, 5),
        Outcome::Released { cleared: false }
    );
    assert_eq!(
        region.accept(A, 5, 3),
        refused(Refusal::BallotTooLow { promised: at(6) })
    );
    // It raises the promised ballot only above its own ballots, so the next one is accepted.
    assert!(matches!(region.accept(B, 6, 6), Outcome::Accepted { .. }));
    assert_eq!(
        region.release(A, 3, 5),
        Outcome::Released { cleared: false }
    );
    assert_eq!(region.acceptor.promised(&billing()), at(6));
}

#[test]
fn l08_a_release_that_arrives_first_makes_its_accept_fail() {
    let mut region = Region::active();
    assert_eq!(
        region.release(A, 3, 3),
        Outcome::Released { cleared: false }
    );
    assert_eq!(
        region.accept(A, 3, 3),
        refused(Refusal::BallotTooLow { promised: at(4) })
    );
}

#[test]
fn l08_a_release_clears_no_newer_grant_and_none_of_another_process() {
    let mut region = Region::active();
    region.accept(A, 5, 5);
    assert_eq!(
        region.release(A, 4, 4),
        Outcome::Released { cleared: false }
    );
    assert_eq!(
        region.release(B, 9, 4),
        Outcome::Released { cleared: false }
    );
    assert!(region.acceptor.grant(&billing()).is_some());
}

#[test]
fn l08_a_release_applies_under_any_configuration_of_the_right_group() {
    let mut region = Region::active();
    region.accept(A, 3, 3);
    let kind = OpKind::Release {
        resource: billing(),
        epoch: at(3).into(),
        highest_ballot: at(3),
    };
    let mut op = region.op(A, kind);
    op.binding = Binding {
        config: ConfigVersion(5),
        group: RaftGroupId(99),
    };
    assert_eq!(
        region.apply(&[op.clone()]),
        [refused(Refusal::WrongGroup(GROUP))]
    );
    op.binding.group = GROUP;
    assert_eq!(region.apply(&[op]), [Outcome::Released { cleared: true }]);
}

#[test]
fn l43_an_accept_without_a_prepare_needs_a_ballot_that_no_other_process_has_had() {
    let mut region = Region::active();
    let accept = |ballot| RequestKind::Accept {
        resource: billing(),
        terms: terms(ballot, ballot),
    };
    // The closing of a name leaves the same: the holder's ballot, and no grant.
    assert!(promised(&region.prepare(A, 5)));
    let too_low = refused(Refusal::BallotTooLow { promised: at(5) });
    assert_eq!(region.request(B, accept(5)), Reply::Outcome(too_low));
    assert_eq!(region.request(B, accept(6)), Reply::Outcome(accepted()));
}
