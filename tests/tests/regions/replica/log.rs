//! Proposals, leaders and restarts.

use std::time::Duration;

use quorate_protocol::lease::{
    Drift, MemberRecord, OPS_MAX, OpKind, Outcome, RECORD_BYTES_MAX, Reply,
};
use quorate_regions::operating::Role;
use quorate_regions::replica::{ProposeError, RaftTiming};

use super::region::{
    Region, TERM, TIMEOUT, acceptor, claim, claim_request, fast_timing, initial_replicas, node, op,
    resource, wait_for_status, wait_until_caught_up,
};

#[tokio::test(flavor = "multi_thread")]
async fn every_replica_applies_the_same_entries() {
    let region = Region::of_three(fast_timing()).await;
    let leader = region.leader().await;
    let outcomes = leader
        .propose(vec![claim(1, "x"), claim(2, "y"), claim(2, "x")], TIMEOUT)
        .await
        .unwrap();
    assert!(matches!(
        outcomes[..],
        [
            Outcome::Accepted { .. },
            Outcome::Accepted { .. },
            Outcome::Refused(_)
        ]
    ));
    for store in region.others(&leader) {
        wait_until_caught_up(&store, &leader).await;
        assert_eq!(acceptor(&store), acceptor(&leader));
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_follower_refuses_a_proposal_and_names_the_leader() {
    let region = Region::of_three(fast_timing()).await;
    let leader = region.leader().await;
    let name = region.name_of(&leader);
    let follower = region.others(&leader).remove(0);
    wait_for_status(&follower, "a followed leader", |status| {
        status.role != Role::Follower { leader: None }
    })
    .await;
    let refused = follower.propose(vec![claim(1, "x")], TIMEOUT).await;
    assert!(matches!(refused, Err(ProposeError::NotLeader(Some(leader))) if leader.name == name));
    let asked = follower
        .handle_request(&claim_request(1, "x"), TIMEOUT)
        .await;
    assert!(matches!(asked, Err(ProposeError::NotLeader(Some(leader))) if leader.name == name));
}

#[tokio::test(flavor = "multi_thread")]
async fn many_small_proposals_share_few_entries() {
    let region = Region::of_three(fast_timing()).await;
    let leader = region.leader().await;
    let before = *leader.watch_applied().borrow();
    let proposals: Vec<_> = (0..1_000)
        .map(|number| {
            let leader = leader.clone();
            tokio::spawn(async move {
                leader
                    .propose(vec![claim(number, &format!("x{number}"))], TIMEOUT)
                    .await
            })
        })
        .collect();
    for proposal in proposals {
        let outcomes = proposal.await.unwrap().unwrap();
        assert!(matches!(outcomes[..], [Outcome::Accepted { .. }]));
    }
    let entries = *leader.watch_applied().borrow() - before;
    assert!(entries <= 500, "1000 proposals took {entries} entries");
}

#[tokio::test(flavor = "multi_thread")]
async fn a_proposal_of_too_many_operations_is_refused() {
    let region = Region::of_three(fast_timing()).await;
    let leader = region.leader().await;
    let ops = vec![claim(1, "x"); OPS_MAX + 1];
    assert_eq!(
        leader.propose(ops, TIMEOUT).await,
        Err(ProposeError::TooMany(OPS_MAX + 1))
    );
    assert_eq!(leader.propose(Vec::new(), TIMEOUT).await, Ok(Vec::new()));
}

#[tokio::test(flavor = "multi_thread")]
async fn another_replica_becomes_leader_when_the_leader_stops() {
    let mut region = Region::of_three(fast_timing()).await;
    let first = region.leader().await;
    first.propose(vec![claim(1, "x")], TIMEOUT).await.unwrap();
    let lost = region.name_of(&first);
    region.stop(&lost).await;
    let second = region.leader().await;
    assert_ne!(second.id(), first.id());
    second.propose(vec![claim(2, "y")], TIMEOUT).await.unwrap();
    assert!(acceptor(&second).grant(&resource("x")).is_some());

    // The former leader returns and catches up.
    let back = region.start(&lost).await;
    wait_until_caught_up(&back, &second).await;
    assert_eq!(acceptor(&back), acceptor(&second));
}

#[tokio::test(flavor = "multi_thread")]
async fn a_restarted_region_keeps_every_grant_for_a_whole_term() {
    let mut region = Region::of_three(fast_timing()).await;
    region
        .leader()
        .await
        .propose(vec![claim(1, "x")], TIMEOUT)
        .await
        .unwrap();
    let before = acceptor(&region.leader().await);
    for (_, name) in initial_replicas() {
        region.stop(&name).await;
    }
    // The grant would have expired long ago by the apply times from before the restart.
    region.set_clock(Duration::from_hours(1));
    for (_, name) in initial_replicas() {
        region.start(&name).await;
    }
    let leader = region.leader().await;
    assert_eq!(acceptor(&leader), before);
    let answer = leader
        .handle_request(&claim_request(2, "x"), TIMEOUT)
        .await
        .unwrap();
    let Reply::Busy(live) = answer.reply else {
        panic!("the grant is live, but the answer is {answer:?}")
    };
    assert_eq!(live.remaining, Drift::DEFAULT.stretch(TERM));

    region.set_clock(Duration::from_hours(1) + Drift::DEFAULT.stretch(TERM));
    let answer = leader
        .handle_request(&claim_request(2, "x"), TIMEOUT)
        .await
        .unwrap();
    assert!(
        matches!(
            answer.reply,
            Reply::Outcome(Outcome::Accepted {
                cleared: Some(_),
                ..
            })
        ),
        "{answer:?}"
    );
}

#[tokio::test(flavor = "multi_thread")]
async fn a_replica_catches_up_from_a_snapshot_after_a_long_absence() {
    let timing = RaftTiming {
        snapshot_every: 10,
        ..fast_timing()
    };
    let mut region = Region::of_three(timing).await;
    let away = region.name_of(&region.others(&region.leader().await)[0]);
    region.stop(&away).await;
    let leader = region.leader().await;
    for number in 0..100 {
        // Each proposal is an entry of its own, so these entries are purged before the replica
        // returns.
        leader
            .propose(vec![claim(number, &format!("x{number}"))], TIMEOUT)
            .await
            .unwrap();
    }
    let back = region.start(&away).await;
    wait_until_caught_up(&back, &leader).await;
    assert_eq!(acceptor(&back), acceptor(&leader));

    // A state that came by snapshot must be on the replica's own disk too.
    region.stop(&away).await;
    let again = region.start(&away).await;
    wait_until_caught_up(&again, &leader).await;
    assert_eq!(acceptor(&again), acceptor(&leader));
}

#[tokio::test(flavor = "multi_thread")]
async fn a_group_of_one_replica_elects_itself() {
    let mut region = Region::stopped(fast_timing());
    let (id, name) = initial_replicas().remove(0);
    let formed = quorate_protocol::formation::FormedGroup {
        group: super::region::GROUP,
        id,
        voters: std::collections::BTreeMap::new(),
    };
    region.save_formation(&name, formed).await;
    let store = region.start(&node("a")).await;
    let members = std::collections::BTreeMap::from([(id, super::region::raft_node(&name))]);
    store.bootstrap(members.clone()).await.unwrap();
    store.bootstrap(members).await.unwrap();
    let leader = region.leader().await;
    assert_eq!(
        leader.propose(vec![super::region::form()], TIMEOUT).await,
        Ok(vec![Outcome::Formed])
    );
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "slow: .ci/run scenarios"]
async fn a_replica_that_lacks_many_long_entries_catches_up() {
    let mut region = Region::of_three(fast_timing()).await;
    let leader = region.leader().await;
    let away = region.others(&leader).remove(0);
    let name = region.name_of(&away);
    region.stop(&name).await;
    let record = |bytes| MemberRecord {
        node: node("x"),
        addresses: Vec::new(),
        weight: 1,
        draining: false,
        opaque: vec![7; bytes],
    };
    leader.propose(vec![claim(1, "x")], TIMEOUT).await.unwrap();
    let announce = || op(1, OpKind::Announce(record(RECORD_BYTES_MAX)));
    // 40 entries of 800 kB are four times as much as one message can carry.
    for _ in 0..40 {
        let ops: Vec<_> = std::iter::repeat_with(announce).take(200).collect();
        leader.propose(ops, TIMEOUT).await.unwrap();
    }
    let too_long = op(1, OpKind::Announce(record(2 << 20)));
    let refused = leader.propose(vec![too_long], TIMEOUT).await;
    assert!(
        matches!(refused, Err(ProposeError::TooLong(_))),
        "{refused:?}"
    );

    // There, one message takes as long as several heartbeats.
    region.behind_slow_link.set(away.id()).unwrap();
    let back = region.start(&name).await;
    wait_until_caught_up(&back, &leader).await;
    assert_eq!(acceptor(&back), acceptor(&leader));
}
