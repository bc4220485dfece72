//! A flood that passes through actors costs only its excess too (A6).

use quorate::testing::{Simulation, SimulationError};
use quorate_regions::prelude::*;
use quorate_regions::testing::TestCluster;

use super::counter::{COUNTERS, Cost, Counter, HOT};
use super::load::{Results, arrive, burst};
use super::{CAPACITY, MS, SECOND, one_node, program};
use crate::one_node::problems;

static FRONTS: Name<Front> = Name::new("fronts");

#[actor]
#[derive(Default)]
struct Front;

#[actor]
impl Front {
    pub async fn hang(&self) {
        std::future::pending::<()>().await;
    }

    pub async fn pass(&self, to: ActorRef<Counter>, cost: Cost) -> Result<(), HandlerError> {
        Ok(to.work(cost).await??)
    }
}

/// Returns the results of six seconds of a flood at three times the capacity, after its onset.
async fn flood(cost: Cost, is_direct: bool) -> Result<Results, SimulationError> {
    let program = |node| program(node).keyed(FRONTS, |_| Front::spec());
    let cluster = TestCluster::start(&[("east", 1)], program).await?;
    cluster.settle().await?;
    let (node, mut numbers) = (cluster.node("east", 0), 0..);
    let mut call = |_| {
        let key = numbers.next().expect("they do not end").to_string();
        let to = match cost {
            Cost::Processor => node.keyed(COUNTERS).get(&key),
            _ => node.singleton(HOT),
        };
        let front = node.keyed(FRONTS).get(&key);
        async move {
            if is_direct {
                return to.work(cost).await;
            }
            match front.pass(to, cost).await? {
                Ok(()) => Ok(Ok(())),
                Err(error) if error == CallError::Busy.into() => Err(CallError::Busy),
                Err(_) => Err(CallError::Timeout),
            }
        }
    };
    let _onset = arrive(3 * CAPACITY, 15, &mut call).await;
    Ok(arrive(3 * CAPACITY, 6, &mut call).await.await)
}

fn compare_with_direct_calls(cost: Cost) {
    Simulation::new().replays(0).run(async || {
        let (direct, passed) = (flood(cost, true).await?, flood(cost, false).await?);
        println!("directly: {direct:?}; through actors: {passed:?}");
        assert!(direct.answered > 4 * CAPACITY, "{direct:?}");
        assert!(passed.answered * 10 >= direct.answered * 9, "{passed:?}");
        assert!(passed.failed.is_empty(), "{passed:?}");
        Ok::<_, SimulationError>(())
    });
}

#[test]
#[ignore = "slow: .ci/run scenarios"]
fn a_singleton_behind_keyed_actors_answers_as_many_calls_as_directly() {
    compare_with_direct_calls(Cost::Mailbox);
}

#[test]
#[ignore = "slow: .ci/run scenarios"]
fn keyed_actors_behind_others_answer_as_many_calls_as_directly() {
    compare_with_direct_calls(Cost::Processor);
}

#[test]
fn the_status_names_calls_that_expire_in_a_mailbox() {
    Simulation::new().replays(0).run(async || {
        let cluster = one_node().await?;
        let node = cluster.node("east", 0);
        // The mailbox empties before its pace is known, so no call is refused.
        let results = burst(10, |_| {
            let hot = node.singleton(HOT);
            async move { hot.work(Cost::Mailbox).timeout(70 * MS).await }
        });
        assert_eq!(results.await.refused, 0);
        tokio::time::sleep(3 * SECOND).await;
        let [problem] = problems(node).await.try_into().expect("one problem");
        assert!(
            problem.contains("global/hot") && problem.contains("expired"),
            "{problem}"
        );
        tokio::time::sleep(65 * SECOND).await;
        assert_eq!(problems(node).await, [""; 0]);
        Ok::<_, SimulationError>(())
    });
}

#[test]
fn the_status_names_calls_that_expire_behind_a_handler_that_hangs() {
    Simulation::new().replays(0).run(async || {
        let cluster = crate::one_node::one_node(|it| it.keyed(FRONTS, |_| Front::spec())).await?;
        let node = cluster.node("east", 0);
        for _ in 0..4 {
            let call = node.keyed(FRONTS).get("ann").hang().await;
            assert_eq!(call, Err(CallError::Timeout));
        }
        let [problem] = problems(node).await.try_into().expect("one problem");
        assert!(
            problem.contains("global/fronts") && problem.contains("expired"),
            "{problem}"
        );
        Ok::<_, SimulationError>(())
    });
}
