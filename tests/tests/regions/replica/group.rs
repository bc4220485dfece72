//! The voters of a group: nodes with emptied disks, additional nodes, and two nodes with the same
//! name.

use std::collections::BTreeMap;
use std::time::{Duration, Instant};

use quorate_protocol::formation::FormedGroup;
use quorate_protocol::id::{NodeName, RaftId};
use quorate_protocol::lease::{Outcome, Reply, Request, RequestKind, members_digest};
use quorate_regions::operating::Role;
use quorate_regions::replica::{Admission, RaftGroupError, RaftTiming, Replica};

use super::region::{
    GROUP, Region, TIMEOUT, acceptor, claim, claim_request, fast_timing, node, raft_node,
    wait_for_status, wait_until_caught_up, within_timeout,
};

/// Gives `name` an id and starts its replica on an empty disk.
pub(super) async fn join(
    region: &mut Region,
    leader: &Replica,
    name: &NodeName,
) -> (RaftId, Replica) {
    let id = leader.assign_id(TIMEOUT).await.unwrap();
    region
        .save_formation(
            name,
            FormedGroup {
                group: GROUP,
                id,
                voters: BTreeMap::new(),
            },
        )
        .await;
    (id, region.start(name).await)
}

#[tokio::test(flavor = "multi_thread")]
async fn a_replica_id_is_never_assigned_twice() {
    let mut region = Region::of_three(fast_timing()).await;
    let leader = region.leader().await;
    let mut ids = vec![
        leader.assign_id(TIMEOUT).await.unwrap(),
        leader.assign_id(TIMEOUT).await.unwrap(),
    ];
    let lost = region.name_of(&leader);
    region.stop(&lost).await;
    ids.push(region.leader().await.assign_id(TIMEOUT).await.unwrap());
    assert!(ids.is_sorted_by(|one, next| one < next), "{ids:?}");
    assert!(ids[0] > RaftId::initial(2));
}

#[tokio::test(flavor = "multi_thread")]
async fn a_node_with_an_emptied_disk_returns_as_a_new_voter() {
    let mut region = Region::of_three(fast_timing()).await;
    let leader = region.leader().await;
    leader.propose(vec![claim(1, "x")], TIMEOUT).await.unwrap();
    let former = region.others(&leader).remove(0);
    let name = region.name_of(&former);
    region.wipe(&name).await;

    let (id, back) = join(&mut region, &leader, &name).await;
    // The name counts as in use until the former replica has been silent for long enough.
    let admitted = loop {
        match leader.admit(id, raft_node(&name), 3, TIMEOUT).await {
            Err(RaftGroupError::NameInUse { .. } | RaftGroupError::Busy) => {
                tokio::task::yield_now().await;
            }
            admitted => break admitted,
        }
    };
    assert_eq!(admitted, Ok(Admission::Voter));
    let status = wait_for_status(&leader, "the new voters", |status| {
        status.voters.contains_key(&id)
    })
    .await;
    assert!(
        !status.voters.contains_key(&former.id()) && status.voters.len() == 3,
        "{status:?}"
    );
    wait_until_caught_up(&back, &leader).await;
    assert_eq!(acceptor(&back), acceptor(&leader));

    // The new replica's vote counts: it has a majority together with one of the other two.
    let other = region
        .others(&leader)
        .into_iter()
        .find(|other| other.id() != id)
        .expect("three replicas");
    let other = region.name_of(&other);
    region.stop(&other).await;
    region
        .leader()
        .await
        .propose(vec![claim(2, "y")], TIMEOUT)
        .await
        .unwrap();
}

#[tokio::test(flavor = "multi_thread")]
async fn a_second_node_with_the_same_name_is_refused() {
    let region = Region::of_three(fast_timing()).await;
    let leader = region.leader().await;
    let other = region.others(&leader).remove(0);
    let name = region.name_of(&other);
    let id = leader.assign_id(TIMEOUT).await.unwrap();
    let refused = leader.admit(id, raft_node(&name), 3, TIMEOUT).await;
    assert!(
        matches!(refused, Err(RaftGroupError::NameInUse { .. })),
        "{refused:?}"
    );
    assert_eq!(leader.status().voters.len(), 3);
}

#[tokio::test(flavor = "multi_thread")]
async fn a_node_becomes_a_learner_when_the_group_has_all_its_voters() {
    let mut region = Region::of_three(fast_timing()).await;
    let leader = region.leader().await;
    let (id, extra) = join(&mut region, &leader, &node("d")).await;
    assert_eq!(
        leader.admit(id, raft_node(&node("d")), 3, TIMEOUT).await,
        Ok(Admission::Learner)
    );
    wait_until_caught_up(&extra, &leader).await;
    assert_eq!(acceptor(&extra), acceptor(&leader));
    assert!(leader.status().learners.contains_key(&id) && leader.status().voters.len() == 3);
    // A larger number of voters makes the learner a voter.
    assert_eq!(
        leader.admit(id, raft_node(&node("d")), 5, TIMEOUT).await,
        Ok(Admission::Voter)
    );
}

#[tokio::test(flavor = "multi_thread")]
async fn a_node_takes_the_seat_of_a_voter_that_stays_silent() {
    let timing = RaftTiming {
        replace_after: Duration::from_secs(2),
        ..fast_timing()
    };
    let mut region = Region::of_three(timing).await;
    let leader = region.leader().await;
    let lost = region.others(&leader).remove(0);
    let name = region.name_of(&lost);
    region.stop(&name).await;
    let (id, _extra) = join(&mut region, &leader, &node("d")).await;
    let ask = |id, name| {
        let leader = leader.clone();
        async move {
            loop {
                match leader.admit(id, raft_node(&name), 3, TIMEOUT).await {
                    Err(RaftGroupError::Busy) => tokio::task::yield_now().await,
                    admitted => return admitted,
                }
            }
        }
    };
    assert_eq!(ask(id, node("d")).await, Ok(Admission::Learner));
    within_timeout("the seat", async {
        while ask(id, node("d")).await != Ok(Admission::Voter) {
            tokio::time::sleep(Duration::from_millis(50)).await;
        }
    })
    .await;
    let voters = leader.status().voters;
    assert!(
        voters.len() == 3 && !voters.contains_key(&lost.id()),
        "{voters:?}"
    );

    // The former voter returns. It follows as a learner, and could take the next free seat.
    let back = region.start(&name).await;
    assert_eq!(ask(lost.id(), name).await, Ok(Admission::Learner));
    wait_until_caught_up(&back, &leader).await;
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "slow: .ci/run scenarios"]
async fn a_learner_that_stays_silent_is_removed_and_may_return() {
    let timing = RaftTiming {
        replace_after: Duration::from_secs(2),
        ..fast_timing()
    };
    let mut region = Region::of_three(timing).await;
    let leader = region.leader().await;
    let ask = async |id, name| {
        let admitted = async {
            while leader
                .admit(id, raft_node(&node(name)), 3, TIMEOUT)
                .await
                .is_err()
            {
                tokio::task::yield_now().await;
            }
        };
        within_timeout("the admission", admitted).await;
    };
    let (leaves, _) = join(&mut region, &leader, &node("d")).await;
    let (stays, _extra) = join(&mut region, &leader, &node("e")).await;
    ask(stays, "e").await;
    ask(leaves, "d").await;
    wait_for_status(&leader, "both", |it| it.learners.len() == 2).await;
    region.stop(&node("d")).await;
    let status = wait_for_status(&leader, "the removal", |it| it.learners.len() < 2).await;
    assert!(status.learners.keys().eq([&stays]), "{status:?}");

    leader.propose(vec![claim(1, "x")], TIMEOUT).await.unwrap();
    let back = region.start(&node("d")).await;
    ask(leaves, "d").await;
    wait_until_caught_up(&back, &leader).await;
    assert_eq!(acceptor(&back), acceptor(&leader));
}

/// Asks for a seat, and gives up as soon as the leader has begun to change the voters.
async fn ask_and_give_up(leader: &Replica, id: RaftId, name: &NodeName, voters_max: usize) {
    let asks = async {
        loop {
            drop(leader.admit(id, raft_node(name), voters_max, TIMEOUT).await);
            tokio::task::yield_now().await;
        }
    };
    tokio::select! {
        biased;
        _ = wait_for_status(leader, "the change", |it| it.voters.contains_key(&id)) => {}
        () = asks => {}
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_change_of_the_voters_ends_also_when_nobody_waits_for_it() {
    let mut region = Region::of_three(fast_timing()).await;
    let leader = region.leader().await;
    let former = region.others(&leader).remove(0);
    let name = region.name_of(&former);
    region.wipe(&name).await;
    let (id, _back) = join(&mut region, &leader, &name).await;
    ask_and_give_up(&leader, id, &name, 3).await;
    wait_for_status(&leader, "the end of the change", |status| {
        !status.voters.contains_key(&former.id())
    })
    .await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_new_voter_is_not_reported_while_the_old_ones_are_needed() {
    // The leader must not notice the silence of the others.
    let timing = RaftTiming {
        election_min: Duration::from_secs(30),
        election_max: Duration::from_mins(1),
        ..fast_timing()
    };
    let mut region = Region::of_three(timing).await;
    let (leader, name) = (region.leader().await, node("d"));
    let (id, extra) = join(&mut region, &leader, &name).await;
    let admitted = leader.admit(id, raft_node(&name), 3, TIMEOUT).await;
    assert_eq!(admitted, Ok(Admission::Learner));
    wait_until_caught_up(&extra, &leader).await;
    // Without these two the change cannot commit.
    for other in region.others(&leader).iter().filter(|it| it.id() != id) {
        let other = region.name_of(other);
        region.stop(&other).await;
    }
    ask_and_give_up(&leader, id, &name, 5).await;
    let request = Request {
        kind: RequestKind::Members,
        ..claim_request(1, "x")
    };
    let answer = leader.handle_request(&request, TIMEOUT).await.unwrap();
    let Reply::Members { voters, .. } = answer.reply else {
        panic!("{answer:?}");
    };
    let voters: Vec<_> = voters.iter().map(|it| it.node.as_str()).collect();
    assert_eq!(voters, ["a", "b", "c"]);
    let meanwhile = leader.admit(id, raft_node(&name), 5, TIMEOUT).await;
    assert_eq!(meanwhile, Err(RaftGroupError::Busy));
}

#[tokio::test(flavor = "multi_thread")]
async fn a_follower_passes_a_request_on_to_the_leader() {
    let region = Region::of_three(fast_timing()).await;
    let leader = region.leader().await;
    let follower = region.others(&leader).remove(0);
    wait_for_status(&follower, "the leader", |status| {
        matches!(status.role, Role::Follower { leader: Some(_) })
    })
    .await;
    let request = claim_request(1, "x");
    let answer = follower.relay(&request, TIMEOUT).await.expect("it leads");
    let (cleared, saved) = (None, None);
    let accepted = Reply::Outcome(Outcome::Accepted { cleared, saved });
    assert_eq!(answer.reply, accepted);
    assert_eq!(leader.relay(&request, TIMEOUT).await, None, "one hop only");

    let kind = RequestKind::Members;
    let mut request = Request { kind, ..request };
    let first = leader.handle_request(&request, TIMEOUT).await.unwrap();
    let Reply::Members { members, .. } = first.reply else {
        panic!("{first:?}");
    };
    request.seq = members_digest(&members);
    let direct = leader.handle_request(&request, TIMEOUT).await.unwrap();
    assert!(matches!(&direct.reply, Reply::SameMembers { voters, .. } if voters.len() == 3));
    let relayed = follower.relay(&request, TIMEOUT).await.expect("it leads");
    assert_eq!(relayed, direct);
}

#[tokio::test(flavor = "multi_thread")]
async fn a_leader_that_leaves_is_followed_without_an_election_timeout() {
    let region = Region::of_three(fast_timing()).await;
    let leader = region.leader().await;
    let began = Instant::now();
    leader.hand_over_lead().await;
    let next = Region::leader_of(region.others(&leader)).await;
    let took = began.elapsed();
    assert!(took < fast_timing().election_min, "{took:?}");
    next.propose(vec![claim(1, "x")], TIMEOUT).await.unwrap();
}
