//! A region sends its member table only to a node that does not have it (L1).

use std::time::Duration;

use quorate_protocol::id::{NodeName, ProcessId, ResourceId};
use quorate_protocol::lease::{
    Decision, MemberRecord, OpKind, Reply, Request, RequestKind, Seq, members_digest,
};

use super::region::*;

fn node(process: ProcessId) -> NodeName {
    NodeName::new(&format!("n{}", process.0)).unwrap()
}

fn join(region: &mut Region, process: ProcessId) {
    let claim = RequestKind::Claim {
        resource: ResourceId::membership(east(), &node(process)),
        ballot: at(1),
        term: TERM,
        lock_delay: Duration::ZERO,
    };
    region.request(process, claim);
}

/// Asks with the digest `known`. Returns whether each member is live, if the region sends them.
fn ask(region: &mut Region, known: &mut Seq) -> Option<Vec<bool>> {
    let request = Request {
        binding: region.binding(),
        process: B,
        seq: *known,
        kind: RequestKind::Members,
    };
    let (acceptor, now) = (&region.acceptor, region.now);
    match region.apply_times.decide(acceptor, now, &request) {
        Decision::Answer(Reply::SameMembers { .. }) => None,
        Decision::Answer(Reply::Members { members, .. }) => {
            *known = members_digest(&members);
            Some(members.iter().map(|it| it.live).collect())
        }
        other => panic!("{other:?}"),
    }
}

#[test]
fn l01_members_are_sent_again_only_after_a_change() {
    let (mut region, mut known) = (Region::active(), Seq::default());
    join(&mut region, A);
    assert_eq!(ask(&mut region, &mut known), Some(vec![true]));
    for _ in 0..4 {
        region.pass(TERM / 2);
        region.apply_op(A, OpKind::Renew);
        assert_eq!(ask(&mut region, &mut known), None);
    }
    region.accept(A, 3, 3);
    assert_eq!(ask(&mut region, &mut known), None, "it is no membership");

    let record = MemberRecord {
        node: node(A),
        addresses: Vec::new(),
        weight: 1,
        draining: true,
        opaque: Vec::new(),
    };
    region.apply_op(A, OpKind::Announce(record));
    assert_eq!(ask(&mut region, &mut known), Some(vec![true]));
    join(&mut region, B);
    assert_eq!(ask(&mut region, &mut known), Some(vec![true, true]));
    region.apply_op(B, OpKind::ReleaseDead(A));
    assert_eq!(ask(&mut region, &mut known), Some(vec![true]));
}

#[test]
fn l01_a_node_learns_at_once_that_a_member_has_expired_or_is_back() {
    let (mut region, mut known) = (Region::active(), Seq::default());
    let moment = Duration::from_nanos(1);
    join(&mut region, A);
    region.pass(TERM / 2);
    join(&mut region, B);
    assert_eq!(ask(&mut region, &mut known), Some(vec![true, true]));
    region.pass(drift().stretch(TERM).saturating_sub(TERM / 2 + moment));
    assert_eq!(ask(&mut region, &mut known), None);
    region.pass(moment);
    assert_eq!(ask(&mut region, &mut known), Some(vec![false, true]));
    region.apply_op(A, OpKind::Renew);
    assert_eq!(ask(&mut region, &mut known), Some(vec![true, true]));
}

#[test]
fn l01_a_node_without_a_digest_always_gets_the_members() {
    let mut region = Region::active();
    join(&mut region, A);
    for number in 0..3 {
        assert_eq!(ask(&mut region, &mut Seq(number)), Some(vec![true]));
    }
}
