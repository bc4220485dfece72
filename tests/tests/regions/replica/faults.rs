//! Cut links and invalid bytes.

use std::time::{Duration, Instant};

use proptest::prelude::Rng;
use proptest::test_runner::{Config, RngAlgorithm, TestRng, TestRunner};
use quorate_regions::operating::Role;
use quorate_regions::replica::{ProposeError, RpcKind};

use super::region::{
    Region, TIMEOUT, acceptor, claim, fast_timing, resource, wait_for_status, wait_until_caught_up,
    within_timeout,
};

#[tokio::test(flavor = "multi_thread")]
async fn a_proposal_to_an_isolated_leader_ends_as_unknown_at_its_deadline() {
    let region = Region::of_three(fast_timing()).await;
    let cut_off = region.leader().await;
    region.network.isolate(&region.name_of(&cut_off));
    let began = Instant::now();
    let deadline = Duration::from_millis(300);
    let outcome = cut_off.propose(vec![claim(1, "x")], deadline).await;
    assert_eq!(outcome, Err(ProposeError::Unknown));
    assert!(began.elapsed() >= deadline, "it gave up before its time");

    let leader = Region::leader_of(region.others(&cut_off)).await;
    leader.propose(vec![claim(2, "x")], TIMEOUT).await.unwrap();
    region.network.heal();
    wait_for_status(&cut_off, "a follower", |status| {
        matches!(status.role, Role::Follower { leader: Some(_) })
    })
    .await;
    wait_until_caught_up(&cut_off, &leader).await;
    assert_eq!(acceptor(&cut_off), acceptor(&leader));
    assert_eq!(
        acceptor(&leader)
            .grant(&resource("x"))
            .map(|grant| grant.process.0),
        Some(2)
    );
}

#[tokio::test(flavor = "multi_thread")]
async fn an_isolated_replica_does_not_depose_the_leader_when_it_returns() {
    let region = Region::of_three(fast_timing()).await;
    let leader = region.leader().await;
    let term = leader.status().term;
    let isolated = region.others(&leader).remove(0);
    region.network.isolate(&region.name_of(&isolated));
    // The replica asks for pre-votes again and again. A request without an answer must not count as
    // a granted pre-vote.
    let mut asked = region.pre_votes[&region.name_of(&isolated)].subscribe();
    let before = *asked.borrow();
    within_timeout("pre-votes", async {
        drop(asked.wait_for(|asked| *asked >= before + 6).await.unwrap());
    })
    .await;
    leader.propose(vec![claim(1, "x")], TIMEOUT).await.unwrap();
    assert_eq!(isolated.status().term, term);
    region.network.heal();
    wait_until_caught_up(&isolated, &leader).await;
    assert_eq!(
        (leader.status().term, leader.status().is_leader()),
        (term, true)
    );
}

#[tokio::test(flavor = "multi_thread")]
async fn random_bytes_from_a_peer_change_nothing() {
    let region = Region::of_three(fast_timing()).await;
    let leader = region.leader().await;
    let mut runner = TestRunner::new_with_rng(
        Config::default(),
        TestRng::deterministic_rng(RngAlgorithm::ChaCha),
    );
    let rng = runner.rng();
    for store in region.stores.values() {
        for kind in RpcKind::ALL {
            for length in 0..200 {
                let mut bytes = vec![0; length];
                rng.fill_bytes(&mut bytes);
                store.handle_rpc(kind, &bytes).await;
                // A valid start of a call (group, sender and target), followed by random bytes.
                let mut head = vec![7, 1, 1];
                head.append(&mut bytes);
                store.handle_rpc(kind, &head).await;
            }
        }
        assert!(!matches!(store.status().role, Role::Stopped(_)));
    }
    leader.propose(vec![claim(1, "x")], TIMEOUT).await.unwrap();
}
