//! A handler or a hook that has begun finishes its calls to actors that move at the same time.

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use quorate::durable::MemoryStore;
use quorate::lifecycle::Shutdown;
use tests::{PATIENCE, simulate};
use tokio::task::JoinSet;

use super::{Account, TwoNodes, credit, neighbours, place};

const PATIENT: Shutdown = Shutdown::After(PATIENCE);

#[test]
fn a_moving_shard_serves_other_keys_and_the_calls_of_a_handler_that_it_waits_for() {
    simulate(async || {
        let (nodes, [payer, payee, other]) = (TwoNodes::start(PATIENT).await, neighbours());
        let before = place(&nodes.account(&other)).await;
        let account = nodes.account(&payer);
        let paying = account.pay_later(payee.clone()).timeout(PATIENCE);
        let meanwhile = async {
            nodes.events.until(&format!("{other} stops")).await;
            assert_eq!(place(&nodes.account(&other)).await, before);
            nodes.events.note("go");
        };
        let draining = async {
            nodes.events.until(&format!("{payer} waits")).await;
            nodes.drain().await;
        };
        let (paid, (), ()) = tokio::join!(paying.into_future(), meanwhile, draining);
        assert_eq!(paid, Ok(Some(2)));
        assert_eq!(place(&nodes.account(&payee)).await.0, "n1");
        assert_eq!(credit(&nodes.account(&payee)).await, 1);
    });
}

#[test]
#[ignore = "slow: .ci/run scenarios"]
fn a_child_that_was_stopped_for_a_move_starts_again_for_a_handler_that_calls_it() {
    simulate(async || {
        let (nodes, [payer, payee]) = (TwoNodes::start(PATIENT).await, neighbours());
        let (paying, paid) = (nodes.child(&payer).await, nodes.child(&payee).await);
        credit(&paid).await;
        let paying = paying.pay_child_later(payee.clone()).timeout(PATIENCE);
        let meanwhile = async {
            nodes.events.until(&format!("child {payee} stops")).await;
            nodes.events.note("go");
        };
        let draining = async {
            nodes.events.until(&format!("child {payer} waits")).await;
            nodes.drain().await;
        };
        let (cents, (), ()) = tokio::join!(paying.into_future(), meanwhile, draining);
        assert_eq!(cents, Ok(2));
        assert_eq!((credit(&paid).await, &*place(&paid).await.0), (3, "n1"));
    });
}

#[test]
#[ignore = "slow: .ci/run scenarios"]
fn no_call_fails_while_keys_that_call_keys_all_the_time_move() {
    simulate(async || {
        let (nodes, keys) = (TwoNodes::start(PATIENT).await, neighbours::<8>());
        let is_drained = Arc::new(AtomicBool::new(false));
        let within_a_shard = keys.chunks(2).map(|it| (it[0].clone(), it[1].clone()));
        let across_shards = (0..8).map(|it| (format!("payer {it}"), format!("payee {it}")));
        let mut paying = JoinSet::new();
        for (payer, payee) in within_a_shard.chain(across_shards) {
            let (payer, is_drained) = (nodes.account(&payer), Arc::clone(&is_drained));
            paying.spawn(async move {
                for expected in (1..).take_while(|_| !is_drained.load(Ordering::Relaxed)) {
                    let paid = payer.pay(payee.clone()).timeout(PATIENCE).await;
                    assert_eq!(paid, Ok(expected));
                }
            });
        }
        nodes.drain().await;
        is_drained.store(true, Ordering::Relaxed);
        paying.join_all().await;
    });
}

#[test]
#[ignore = "slow: .ci/run scenarios"]
fn no_call_fails_while_actors_that_stay_keep_slow_keys_of_a_moving_shard_busy() {
    simulate(async || {
        let (nodes, keys) = (TwoNodes::start(PATIENT).await, neighbours::<64>());
        let system = nodes.cluster.node("east", 0).cluster().system().clone();
        let mut calls = JoinSet::new();
        let steady_calls = async {
            let mut pace = tokio::time::interval(Duration::from_millis(100));
            for key in keys.iter().cycle() {
                pace.tick().await;
                let spec = Account::spec("employer".into(), "n0".into(), nodes.events.clone());
                let employer = system.spawn(spec.store(MemoryStore::default())).await;
                let (employer, worker) = (employer.expect("it starts"), nodes.account(key));
                calls.spawn(async move { employer.employ(worker).timeout(PATIENCE).await });
            }
        };
        let draining = async {
            nodes.events.until(&format!("{} works", keys[0])).await;
            nodes.drain().await;
        };
        tokio::select! {
            () = steady_calls => {}
            () = draining => {}
        }
        for result in calls.join_all().await {
            assert_eq!(result, Ok(Ok(())));
        }
    });
}

#[test]
#[ignore = "slow: .ci/run scenarios"]
fn hooks_may_call_keys_of_their_shard_and_a_move_ends_when_they_start_each_other() {
    simulate(async || {
        let (nodes, [one, other]) = (TwoNodes::start(PATIENT).await, neighbours());
        let one = nodes.account(&one);
        one.bequeath(other)
            .timeout(PATIENCE)
            .await
            .expect("it runs");
        nodes.drain().await;
        let mut seen = nodes.events.seen.borrow().clone();
        seen.retain(|it| !it.ends_with(" starts") && !it.ends_with(" stops"));
        seen.dedup();
        assert_eq!(seen, ["a hook was answered", "a hook was refused"]);
    });
}
