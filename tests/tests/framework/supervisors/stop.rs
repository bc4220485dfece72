//! Stops of supervisors and their children, under the names of OTP's `supervisor_SUITE`.
//!
//! The rules R1 to R42 are in `docs/internals/supervision-rules.md`.
//!
//! | Case | Difference |
//! |-|-|
//! | `sup_stop_manual`, `_manual_timeout`, `child_unlink` | not applicable: a supervisor has no links that a child could remove; exits that it did not request are in `restart.rs` |
//! | `tree`, the pids of the middle | compared by status: an actor keeps its id over its incarnations |

use std::time::Duration;

use quorate::prelude::*;
use quorate::testing::{self, Log};
use tests::workers::{
    OneForAllTrio, Plan, TRIO_STOPS, Tree, Trio, Worker, dynamic, plans, settle_restarts,
    take_starts, trio_spec,
};
use tokio::time::Instant;

#[test]
fn sup_stop_infinity_r3_waits_without_limit() {
    testing::run(async {
        let (system, log) = (System::new("test"), Log::default());
        let slow = Plan::new("a", &log).stopping_for(Duration::from_hours(1));
        system
            .spawn(slow.spec().shutdown(Shutdown::Infinity))
            .await
            .unwrap();
        let start = Instant::now();
        system.shutdown().await.unwrap();
        assert_eq!(start.elapsed(), Duration::from_hours(1));
    });
}

#[test]
fn sup_stop_timeout_r19_kills_a_slow_child_after_its_own_timeout() {
    testing::run(async {
        let (system, log) = (System::new("test"), Log::default());
        let [a, b, c] = plans(&log);
        let a = a.stopping_for(Duration::from_secs(4));
        let b = b.stopping_for(Duration::from_mins(1));
        let two = Shutdown::After(Duration::from_secs(2));
        system
            .spawn(Trio::spec(a.spec(), b.spec().shutdown(two), c.spec()))
            .await
            .unwrap();
        log.take();
        let start = Instant::now();
        system.shutdown().await.unwrap();
        assert_eq!(start.elapsed(), Duration::from_secs(2 + 4));
        assert_eq!(log.take(), TRIO_STOPS);
    });
}

#[test]
fn sup_stop_timeout_dynamic_r18_stops_all_children_in_parallel() {
    testing::run(async {
        let (system, log) = (System::new("test"), Log::default());
        let workers = dynamic(&system).await;
        for (name, seconds, allowed) in [("a", 1, 5), ("b", 60, 3), ("c", 2, 5), ("d", 4, 5)] {
            let plan = Plan::new(name, &log).stopping_for(Duration::from_secs(seconds));
            let shutdown = Shutdown::After(Duration::from_secs(allowed));
            workers.start(plan.spec().shutdown(shutdown)).await.unwrap();
        }
        log.take();
        let start = Instant::now();
        system.shutdown().await.unwrap();
        assert_eq!(
            start.elapsed(),
            Duration::from_secs(4),
            "the longest, not the sum"
        );
        let mut log = log.take();
        log.retain(|line| line.ends_with("ended"));
        assert_eq!(log, ["a ended", "c ended", "b ended", "d ended"]);
    });
}

/// A child with `Shutdown::Kill` is killed without a request to stop.
#[test]
fn sup_stop_brutal_kill() {
    testing::run(async {
        let (system, log) = (System::new("test"), Log::default());
        let [a, b, c] = plans(&log);
        let killed = b.spec().shutdown(Shutdown::Kill);
        let trio = system
            .spawn(Trio::spec(a.spec(), killed, c.spec()))
            .await
            .unwrap();
        log.take();
        let (slept, stopped) = tokio::join!(trio.b.sleep(Duration::from_secs(4)), async {
            settle_restarts().await;
            system.shutdown().await
        });
        let killed = Err(CallError::Exited(ExitReason::Killed));
        assert_eq!((slept, stopped), (killed, Ok(())));
        let unasked = [&TRIO_STOPS[..2], &TRIO_STOPS[3..]].concat();
        assert_eq!(log.take(), unasked);
    });
}

/// Children with `Shutdown::Kill` end at once, however long their stop would take.
#[test]
fn sup_stop_brutal_kill_dynamic() {
    testing::run(async {
        let (system, log) = (System::new("test"), Log::default());
        let workers = dynamic(&system).await;
        for plan in plans(&log) {
            let plan = plan.stopping_for(Duration::from_hours(1));
            workers
                .start(plan.spec().shutdown(Shutdown::Kill))
                .await
                .unwrap();
        }
        log.take();
        let start = Instant::now();
        system.shutdown().await.unwrap();
        assert_eq!(start.elapsed(), Duration::ZERO);
        let mut log = log.take();
        log.sort_unstable();
        assert_eq!(log, ["a ended", "b ended", "c ended"]);
    });
}

#[test]
fn sup_stop_race_a_child_that_ends_while_a_sibling_is_stopped_is_not_restarted() {
    testing::run(async {
        let (system, log) = (System::new("test"), Log::default());
        let [a, b, c] = plans(&log);
        let c = c.stopping_for(Duration::from_secs(2));
        let trio = system
            .spawn(Trio::spec(a.spec(), b.spec(), c.spec()))
            .await
            .unwrap();
        log.take();
        let (stopped, ()) = tokio::join!(system.shutdown(), async {
            testing::advance(Duration::from_secs(1)).await;
            trio.b.fail().await.unwrap();
        });
        stopped.unwrap();
        assert_eq!(take_starts(&log), [""; 0]);
    });
}

#[test]
fn sup_stop_race_a_restart_after_a_back_off_is_cancelled_by_the_stop() {
    testing::run(async {
        let (system, log) = (System::new("test"), Log::default());
        let second =
            quorate::lifecycle::Backoff::new(Duration::from_secs(1), Duration::from_secs(1));
        let [a, b, c] = plans(&log);
        let c = c.stopping_for(Duration::from_secs(4));
        let spec = Trio::spec(a.spec().backoff(second), b.spec(), c.spec());
        let trio = system.spawn(spec).await.unwrap();
        trio.a.fail().await.unwrap();
        settle_restarts().await;
        log.take();
        system.shutdown().await.unwrap();
        assert_eq!(log.take(), TRIO_STOPS[..4]);
    });
}

#[test]
fn sup_stop_race_r22_a_termination_is_answered_although_the_group_restarts_meanwhile() {
    testing::run(async {
        let (system, log) = (System::new("test"), Log::default());
        let [a, b, c] = plans(&log);
        let c = c.stopping_for(Duration::from_secs(2));
        let spec = OneForAllTrio::spec(a.spec(), b.spec(), c.spec());
        let trio = system.spawn(spec).await.unwrap();
        let start = Instant::now();
        let (terminated, ()) = tokio::join!(ActorRef::terminate_child(&trio, "c"), async {
            testing::advance(Duration::from_secs(1)).await;
            trio.a.fail().await.unwrap();
        });
        assert_eq!(terminated, Ok(()));
        assert_eq!(start.elapsed(), Duration::from_secs(2));
        settle_restarts().await;
        // As in OTP, a group restart starts every child that has a spec.
        assert_eq!(trio.c.ping().await, Ok(()));
    });
}

#[test]
fn sup_stop_race_r10_a_group_restart_cancels_and_drops_a_child_that_is_still_starting() {
    testing::run(async {
        let (system, log) = (System::new("test"), Log::default());
        let plans = plans(&log);
        let [a, b, c] = &plans;
        let trio = system
            .spawn(OneForAllTrio::spec(a.spec(), b.spec(), c.spec()))
            .await
            .unwrap();
        let never = ChildSpec::new_async(std::future::pending::<Option<Worker>>);
        let adding = ActorRef::start_child(&trio, "d", never);
        let (added, ()) = tokio::join!(
            tokio::time::timeout(Duration::from_secs(9), adding),
            async {
                settle_restarts().await;
                trio.a.fail().await.unwrap();
            }
        );
        let added = added.expect("the request is answered");
        assert!(added.is_err(), "{added:?}");
        settle_restarts().await;
        assert_eq!(ActorRef::count_children(&trio).await.specs, 3);
        assert_eq!(trio.c.ping().await, Ok(()));
    });
}

#[test]
fn tree_r14_r18_stops_in_reverse_order_as_a_whole_or_one_subtree_alone() {
    testing::run(async {
        let (system, log) = (System::new("test"), Log::default());
        let top = Plan::new("top", &log);
        let plans = plans(&log);
        let tree = system
            .spawn(Tree::spec(top.spec(), trio_spec(&plans)))
            .await
            .unwrap();
        log.take();
        ActorRef::terminate_child(&tree, "trio").await.unwrap();
        assert_eq!(log.take(), TRIO_STOPS);
        assert_eq!(tree.trio.b.ping().await, Err(CallError::Gone));
        assert_eq!(tree.top.ping().await, Ok(()));
        ActorRef::restart_child(&tree, "trio").await.unwrap();
        assert_eq!(log.take(), ["a started", "b started", "c started"]);
        assert_eq!(
            tree.trio.b.ping().await,
            Ok(()),
            "the refs of the restarted workers lead to their next incarnations"
        );
        system.shutdown().await.unwrap();
        let order = [&TRIO_STOPS[..], &["top was shut down", "top ended"]].concat();
        assert_eq!(log.take(), order);
    });
}

#[test]
fn order_of_children_r18_children_added_later_stop_first_and_start_last() {
    testing::run(async {
        let (system, log) = (System::new("test"), Log::default());
        let [a, b, c] = plans(&log);
        let trio = system
            .spawn(OneForAllTrio::spec(a.spec(), b.spec(), c.spec()))
            .await
            .unwrap();
        for name in ["d", "e"] {
            let plan = Plan::new(name, &log);
            ActorRef::start_child(&trio, name, plan.spec())
                .await
                .unwrap();
        }
        log.take();
        trio.b.fail().await.unwrap();
        testing::advance(Duration::from_millis(50)).await;
        let mut lines = log.take();
        lines.retain(|line| line.ends_with("started") || line.ends_with("ended"));
        let order = [
            "b ended",
            "e ended",
            "d ended",
            "c ended",
            "a ended",
            "a started",
            "b started",
            "c started",
            "d started",
            "e started",
        ];
        assert_eq!(lines, order);
        system.shutdown().await.unwrap();
        let mut lines = log.take();
        lines.retain(|line| line.ends_with("ended"));
        assert_eq!(
            lines,
            ["e ended", "d ended", "c ended", "b ended", "a ended"]
        );
    });
}

#[test]
fn two_incarnations_do_not_overlap() {
    testing::run(async {
        let (system, log) = (System::new("test"), Log::default());
        let plan = Plan::new("a", &log).stopping_for(Duration::from_secs(3));
        let worker = system.spawn(plan.spec()).await.unwrap();
        let start = Instant::now();
        worker.fail().await.unwrap();
        // The start asserts that no other incarnation runs. The call waits until the old one has
        // stopped.
        assert_eq!(worker.ping().await, Ok(()));
        assert!(start.elapsed() >= Duration::from_secs(3));
    });
}
