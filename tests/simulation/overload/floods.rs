//! A flood costs only its excess, and a burst or a distance costs nothing (A1 to A5).

use quorate::host::ActorMutation;
use quorate::testing::Simulation;
use quorate_regions::prelude::*;
use quorate_regions::testing::TestNode;

use super::counter::{BYSTANDER, COUNTERS, Cost, Counter, HOT, WORKED};
use super::load::{arrive, burst};
use super::{CAPACITY, MS, SECOND, distant_regions, one_node, one_node_with};
use crate::{Outcome, observer, planted};

/// The seconds in which the level of a flood is measured.
const STEADY: u32 = 6;

/// The calls of a flood.
#[derive(Clone, Copy)]
struct Flood {
    cost: Cost,
    /// The number of keys; 0 for a singleton.
    keys: u32,
    capacity: u32,
    factor: u32,
    has_idempotency_keys: bool,
    /// The seconds in which the flood finds its level, and the longest call at that level.
    onset: u32,
    slowest: Duration,
}

impl Flood {
    const KEYS: Self = Self {
        cost: Cost::Processor,
        keys: 1_000_000,
        capacity: CAPACITY,
        factor: 3,
        has_idempotency_keys: false,
        onset: 12,
        slowest: Duration::from_secs(2),
    };
    const SINGLETON: Self = Self {
        cost: Cost::Mailbox,
        keys: 0,
        ..Self::KEYS
    };

    fn actor(self, node: &TestNode, number: u32) -> ActorRef<Counter> {
        match number.checked_rem(self.keys) {
            Some(key) => node.keyed(COUNTERS).get(&key.to_string()),
            None => node.singleton(HOT),
        }
    }

    /// Floods the actors through a node, and asserts all that a flood must leave intact.
    async fn check(self, node: &TestNode) -> Outcome {
        let mut numbers = 0..;
        let mut call = |_| {
            let number = numbers.next().expect("they do not end");
            let actor = self.actor(node, number);
            async move {
                match actor.work(self.cost) {
                    call if self.has_idempotency_keys => {
                        call.timeout(5 * SECOND).once(number.to_string()).await
                    }
                    call => call.await,
                }
            }
        };
        let bystander = arrive(5, self.onset + STEADY, |_| {
            let bystander = node.singleton(BYSTANDER);
            async move { bystander.ping().await.map(Ok) }
        });
        let flood = async {
            let rate = self.capacity * self.factor;
            let onset = arrive(rate, self.onset, &mut call).await;
            (onset, arrive(rate, STEADY, &mut call).await)
        };
        let ((onset, steady), bystander) = tokio::join!(flood, bystander);
        let calming = arrive(self.capacity / 5, 1, &mut call).await;
        let after = arrive(self.capacity / 5, 3, &mut call).await.await;
        let [onset, steady, calming] = [onset.await, steady.await, calming.await];

        assert!(steady.failed.is_empty(), "a flood has failed: {steady:?}");
        let goal = self.capacity * STEADY * 8 / 10;
        assert!(steady.answered >= goal, "a flood has failed: {steady:?}");
        assert!(steady.slowest < self.slowest, "{steady:?}");
        let mut errors = onset.failed.keys();
        assert!(errors.all(|it| it == "Err(Timeout)"), "{onset:?}");
        after.assert_all_answered();
        let bystander = bystander.await;
        bystander.assert_all_answered();
        assert!(bystander.slowest < 500 * MS, "{bystander:?}");

        let all = [&onset, &steady, &calming, &after];
        let unrefused = all.map(|it| it.answered + it.failed.values().sum::<u32>());
        let unrefused: u32 = unrefused.iter().sum();
        assert!(WORKED.get() <= unrefused, "a refused call was handled");
        let status = node.cluster().status().await.ok_or("no status")?;
        let problems = status.problems();
        let is_named = |it: &String| it.contains("is overloaded") && !it.contains("bystander");
        assert!(
            matches!(&problems[..], [it] if is_named(it)),
            "{problems:?}"
        );
        Ok(observer::check()?)
    }

    async fn on_one_node(self) -> Outcome {
        self.check(one_node().await?.node("east", 0)).await
    }

    async fn through_another_region(self) -> Outcome {
        let cluster = distant_regions(&["east"]).await?;
        self.check(cluster.node("west", 0)).await
    }
}

fn simulate(test: impl AsyncFn() -> Outcome + Sync) {
    Simulation::new().replays(0).run(test);
}

#[test]
#[ignore = "slow: .ci/run scenarios"]
fn a_flood_of_new_keys_is_answered_at_the_capacity_of_the_processor() {
    simulate(async || Flood::KEYS.on_one_node().await);
}

#[test]
fn a_flood_of_ten_times_the_capacity_costs_only_its_excess() {
    let flood = Flood {
        keys: 40,
        factor: 10,
        ..Flood::KEYS
    };
    simulate(async || flood.on_one_node().await);
}

#[test]
fn a_flooded_singleton_answers_at_its_own_pace() {
    simulate(async || Flood::SINGLETON.on_one_node().await);
}

#[test]
#[ignore = "slow: .ci/run scenarios"]
fn retries_do_not_add_to_a_flood() {
    let flood = Flood {
        has_idempotency_keys: true,
        ..Flood::KEYS
    };
    simulate(async || flood.on_one_node().await);
}

#[test]
#[ignore = "slow: .ci/run scenarios"]
fn a_flood_from_another_region_is_refused_too() {
    simulate(async || Flood::KEYS.through_another_region().await);
    simulate(async || Flood::SINGLETON.through_another_region().await);
}

#[test]
#[ignore = "slow: .ci/run scenarios"]
fn a_flood_of_saves_on_a_slow_disk_leaves_no_save_in_doubt() {
    let flood = Flood {
        cost: Cost::Store,
        keys: 10_000,
        capacity: 600,
        onset: 20,
        slowest: 4 * SECOND,
        ..Flood::KEYS
    };
    simulate(async || {
        // The short leases of other tests would be the limit on such a disk.
        let cluster = one_node_with(|it| it.set("timings.lease", "4s")).await?;
        cluster.node("east", 0).set_disk_delay(200 * MS);
        flood.check(cluster.node("east", 0)).await
    });
}

#[test]
#[ignore = "slow: .ci/run planted"]
fn finds_a_node_without_admission() {
    let scenario = async || Flood::SINGLETON.on_one_node().await;
    planted::is_found(ActorMutation::AdmitsAll, scenario, "a flood has failed");
}

#[test]
fn a_burst_that_fits_its_deadlines_is_answered() {
    // The seed decides the order in which the loads of new keys end.
    Simulation::new()
        .replays(0)
        .seeds(crate::seed_count(6))
        .run(async || {
            let cluster = one_node().await?;
            for flood in [Flood::KEYS, Flood::SINGLETON] {
                let call = |number| {
                    let actor = flood.actor(cluster.node("east", 0), number);
                    async move { actor.work(flood.cost).await }
                };
                burst(4 * CAPACITY, call).await.assert_all_answered();
                let slow_burst = arrive(2 * CAPACITY, 4, call).await;
                slow_burst.await.assert_all_answered();
            }
            Ok(())
        });
}

#[test]
fn patient_calls_to_new_keys_are_answered() {
    simulate(async || {
        let cluster = one_node().await?;
        let call = |number| {
            let actor = Flood::KEYS.actor(cluster.node("east", 0), number);
            async move { actor.work(Cost::Processor).timeout(60 * SECOND).await }
        };
        let results = arrive(5 * CAPACITY, 4, call).await.await;
        results.assert_all_answered();
        assert!(results.slowest > 12 * SECOND, "{results:?}");
        Ok(())
    });
}

#[test]
#[ignore = "slow: .ci/run scenarios"]
fn the_distance_of_the_store_is_not_taken_for_load() {
    simulate(async || {
        let cluster = distant_regions(&["east"]).await?;
        let counters = cluster.node("west", 0).keyed(COUNTERS);
        let call = |number: u32| {
            let counter = counters.get(&(number % 4_000).to_string());
            async move { counter.work(Cost::Store).await }
        };
        // More saves are on the wire than the first window has.
        let results = arrive(8_000, 2, call).await.await;
        results.assert_all_answered();
        assert!(results.slowest < 1_500 * MS, "{results:?}");
        Ok(())
    });
}
