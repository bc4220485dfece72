//! The node of the callers refuses most of a large flood itself, and no other call (A9).
//!
//! The callers are 150 ms away from the actors. So a call that ends as `Busy` without any delay has
//! not left its node.

use std::sync::Arc;
use std::sync::atomic::{AtomicU32, Ordering};

use quorate::testing::Simulation;
use quorate_regions::operating::HandOffTarget;
use quorate_regions::prelude::*;
use quorate_regions::testing::TestNode;
use tokio::time::{Instant, sleep};

use super::counter::{BYSTANDER, COUNTERS, Cost, Counter, HOT, NOTED, WORKED};
use super::load::arrive;
use super::{CAPACITY, SECOND, distant_regions};
use crate::{Outcome, observer};

/// The calls that arrive in a second, and the seconds in which they are counted.
const RATE: u32 = 10 * CAPACITY;
const STEADY: u32 = 4;

/// Floods one actor, and runs `beside` once the flood has found its level.
async fn flood(
    hot: ActorRef<Counter>,
    has_keys: bool,
    beside: impl Future<Output = Outcome>,
) -> Outcome {
    let (unsent, mut numbers) = (Arc::new(AtomicU32::new(0)), 0..);
    let mut call = |_| {
        let (hot, unsent) = (hot.clone(), Arc::clone(&unsent));
        let key = numbers.next().filter(|_| has_keys);
        async move {
            let (call, began) = (hot.work(Cost::Mailbox).timeout(2 * SECOND), Instant::now());
            let result = match key {
                Some(key) => call.once(format!("{key}")).await,
                None => call.await,
            };
            let is_unsent = result == Err(CallError::Busy) && began.elapsed().is_zero();
            unsent.fetch_add(is_unsent.into(), Ordering::Relaxed);
            result
        }
    };
    let onset = arrive(RATE, 6, &mut call).await;
    let (unsent_before, worked_before) = (unsent.load(Ordering::Relaxed), WORKED.get());
    let (steady, beside) = tokio::join!(arrive(RATE, STEADY, &mut call), beside);
    let (unsent, worked) = (
        unsent.load(Ordering::Relaxed) - unsent_before,
        WORKED.get() - worked_before,
    );
    beside?;
    assert!(
        unsent >= RATE * STEADY * 7 / 10,
        "{unsent} calls were not sent"
    );
    // A call with an idempotency key also waits for the write of that key, to a distant majority.
    let capacity = if has_keys { CAPACITY / 10 } else { CAPACITY };
    assert!(
        worked >= capacity * STEADY * 8 / 10,
        "{worked} calls were handled"
    );
    drop((onset.await, steady.await));

    arrive(capacity / 2, 2, &mut call)
        .await
        .await
        .assert_all_answered();
    Ok(observer::check()?)
}

/// Calls keys in all shards, and so in the shard of each flooded key too.
async fn call_other_keys(node: &TestNode) -> Outcome {
    let call = |number: u32| {
        let counter = node.keyed(COUNTERS).get(&format!("other {number}"));
        async move { counter.ping().await.map(Ok) }
    };
    arrive(100, 3, call).await.await.assert_all_answered();
    Ok(())
}

fn simulate(test: impl AsyncFn(&TestNode) -> Outcome + Sync) {
    Simulation::new().replays(0).run(async || {
        let cluster = distant_regions(&["east", "south"]).await?;
        test(cluster.node("west", 0)).await
    });
}

#[test]
fn most_of_a_flood_is_not_sent_and_casts_and_the_calls_of_actors_are() {
    simulate(async |node| {
        let hot = node.singleton(HOT);
        let beside = async {
            for number in 0..20 {
                hot.note(number).cast()?;
            }
            let sender = node.singleton(BYSTANDER);
            let to = [hot.clone(), hot.clone()];
            sender.pass_on(20, to).timeout(20 * SECOND).await??;
            sleep(2 * SECOND).await;
            let mut noted = NOTED.take();
            noted.sort_unstable();
            assert_eq!(noted, (0..23).collect::<Vec<_>>());
            Ok(())
        };
        flood(hot.clone(), false, beside).await
    });
}

#[test]
#[ignore = "slow: .ci/run scenarios"]
fn a_flooded_key_does_not_throttle_the_other_keys_of_its_shard() {
    simulate(async |node| {
        let hot = node.keyed(COUNTERS).get("hot");
        flood(hot, false, call_other_keys(node)).await
    });
}

#[test]
#[ignore = "slow: .ci/run scenarios"]
fn calls_with_idempotency_keys_are_throttled_and_other_names_are_not() {
    simulate(async |node| flood(node.singleton(HOT), true, call_other_keys(node)).await);
}

#[test]
#[ignore = "slow: .ci/run scenarios"]
fn a_flooded_singleton_moves_and_runs_no_refused_call() {
    simulate(async |node| {
        let hot = node.singleton(HOT);
        let call = |_| {
            let hot = hot.clone();
            async move { hot.work(Cost::Mailbox).await }
        };
        let hand_off = async {
            sleep(8 * SECOND).await;
            let target = HandOffTarget::Region("south".parse()?);
            node.cluster().hand_off(HOT.as_str(), target).await?;
            Outcome::Ok(())
        };
        let worked_before = WORKED.get();
        let (flood, handed_off) = tokio::join!(arrive(RATE, 16, call), hand_off);
        handed_off?;
        let flood = flood.await;
        // Each of the two nodes accepts too many calls until it has measured its pace.
        let late = flood.failed.get("Err(Timeout)").copied().unwrap_or(0);
        assert_eq!(flood.failed.values().sum::<u32>(), late, "{flood:?}");
        assert!(
            late < RATE / 2 && flood.answered >= CAPACITY * 12,
            "{flood:?}"
        );
        let worked = WORKED.get() - worked_before;
        assert!((flood.answered..=flood.answered + late).contains(&worked));

        let after = arrive(CAPACITY / 2, 2, call).await;
        after.await.assert_all_answered();
        Ok(observer::check()?)
    });
}

#[test]
#[ignore = "slow: .ci/run scenarios"]
fn only_calls_at_the_onset_of_a_large_flood_time_out() {
    simulate(async |node| {
        let hot = node.singleton(HOT);
        let call = |_| {
            let hot = hot.clone();
            async move { hot.work(Cost::Mailbox).await }
        };
        let onset = arrive(4 * RATE, 1, call).await;
        let rest = arrive(4 * RATE, 15, call).await.await;
        assert!(rest.failed.is_empty(), "{rest:?}");
        assert!(rest.answered >= CAPACITY * 10, "{rest:?}");
        assert!(!onset.await.failed.is_empty(), "no call has expired");
        Ok(observer::check()?)
    });
}
