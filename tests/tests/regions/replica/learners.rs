//! Replicas without a vote: many join at once, and they get renewals in few messages.

use std::time::{Duration, Instant};

use quorate_protocol::lease::OpKind;
use quorate_regions::replica::{Admission, RaftTiming, Replica};
use tokio::task::JoinSet;

use super::group::join;
use super::region::{
    Region, TIMEOUT, acceptor, claim, fast_timing, node, op, raft_node, wait_until_caught_up,
};

/// The time between two messages with renewals to a learner, with the timing of these tests.
const ROUND: Duration = Duration::from_secs(2);

/// Returns a region, its leader, a follower and a learner.
async fn with_learner() -> (Region, [Replica; 3]) {
    let timing = RaftTiming {
        election_min: Duration::from_secs(3),
        election_max: Duration::from_secs(4),
        ..fast_timing()
    };
    let mut region = Region::of_three(timing).await;
    let (leader, name) = (region.leader().await, node("d"));
    let follower = region.others(&leader).remove(0);
    let (id, learner) = join(&mut region, &leader, &name).await;
    let admitted = leader.admit(id, raft_node(&name), 3, TIMEOUT).await;
    assert_eq!(admitted, Ok(Admission::Learner));
    (region, [leader, follower, learner])
}

#[tokio::test(flavor = "multi_thread")]
async fn a_learner_gets_all_renewals_in_far_fewer_messages_than_a_voter() {
    let (region, [leader, follower, learner]) = with_learner().await;
    leader.propose(vec![claim(1, "x")], TIMEOUT).await.unwrap();
    wait_until_caught_up(&learner, &leader).await;
    region.appends.lock().unwrap().clear();
    for _ in 0..40 {
        let renewal = vec![op(1, OpKind::Renew)];
        leader.propose(renewal, TIMEOUT).await.unwrap();
    }
    let appends = region.appends.lock().unwrap().clone();
    let sent_to = |it: &Replica| appends.get(&it.id()).copied().unwrap_or(0);
    assert!(2 * sent_to(&learner) < sent_to(&follower), "{appends:?}");
    wait_until_caught_up(&learner, &leader).await;
    assert_eq!(acceptor(&learner), acceptor(&leader));
}

#[tokio::test(flavor = "multi_thread")]
async fn a_grant_behind_a_renewal_does_not_wait_for_the_next_round() {
    const GRANTS: u32 = 20;
    let (_region, [leader, follower, learner]) = with_learner().await;
    let mut behind_follower = Duration::ZERO;
    for process in 1..=GRANTS {
        let grant = claim(process.into(), &format!("n{process}"));
        for op in [op(1, OpKind::Renew), grant] {
            leader.propose(vec![op], TIMEOUT).await.unwrap();
        }
        wait_until_caught_up(&follower, &leader).await;
        let since = Instant::now();
        wait_until_caught_up(&learner, &leader).await;
        behind_follower += since.elapsed();
    }
    assert!(behind_follower < GRANTS * ROUND / 2, "{behind_follower:?}");
}

#[tokio::test(flavor = "multi_thread")]
async fn learners_that_ask_at_the_same_time_are_all_admitted() {
    let (mut region, [leader, ..]) = with_learner().await;
    let mut asking = Vec::new();
    for name in ["e", "f", "g", "h"].map(node) {
        let (id, _) = join(&mut region, &leader, &name).await;
        let leader = leader.clone();
        asking.push(async move { leader.admit(id, raft_node(&name), 3, TIMEOUT).await });
    }
    let admitted = JoinSet::from_iter(asking).join_all().await;
    assert_eq!(admitted, vec![Ok(Admission::Learner); 4]);
}
