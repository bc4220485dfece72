//! Restarts by all strategies, and escalation after too many restarts, under the names of OTP's
//! `supervisor_SUITE`.
//!
//! The rules R1 to R42 are in `docs/internals/supervision-rules.md`. Restarts that fail are in
//! `restart_loop.rs`.
//!
//! | Case | Difference |
//! |-|-|
//! | `permanent_shutdown` with `{shutdown, Term}` | not applicable: a shutdown has no term |

use quorate::prelude::*;
use quorate::supervision::{ChildError, RestartError};
use quorate::testing::{self, ActorWatch, Log};
use tests::workers::{
    OneForAllTrio, Plan, RestForOneTrio, Tree, Trio, plans, settle_restarts, take_starts, trio,
    trio_spec,
};

/// Kind of exit.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Exit {
    Normal,
    Shutdown,
    Abnormal,
}

/// Ends one of three workers. Returns whether the worker is restarted, and asserts that its
/// siblings keep running.
fn is_restarted(restart: Restart, exit: Exit) -> bool {
    testing::run(async {
        let (system, log) = (System::new("test"), Log::default());
        let [a, b, c] = plans(&log);
        let spec = Trio::spec(a.spec(), b.spec().restart(restart), c.spec());
        let trio = system.spawn(spec).await.unwrap();
        let others = [ActorRef::pin(&trio.a), ActorRef::pin(&trio.c)];
        log.take();
        match exit {
            Exit::Normal => ActorRef::stop(&trio.b),
            // Only its supervisor shuts a worker down, by a termination, and that is never followed
            // by a restart.
            Exit::Shutdown => ActorRef::terminate_child(&trio, "b").await.unwrap(),
            Exit::Abnormal => trio.b.fail().await.unwrap(),
        }
        settle_restarts().await;
        for other in &others {
            assert_eq!(other.ping().await, Ok(()));
        }
        let was_restarted = take_starts(&log) == ["b started"];
        let answer = if was_restarted {
            Ok(())
        } else {
            Err(CallError::Gone)
        };
        assert_eq!(trio.b.ping().await, answer);
        let known = ActorRef::count_children(&trio).await.specs;
        let is_dropped = restart == Restart::Temporary;
        assert_eq!(known, if is_dropped { 2 } else { 3 }, "R12");
        if !was_restarted && !is_dropped {
            assert_eq!(ActorRef::restart_child(&trio, "b").await, Ok(()));
        }
        was_restarted
    })
}

#[test]
fn permanent_normal_r11() {
    assert!(is_restarted(Restart::Permanent, Exit::Normal));
}

#[test]
fn permanent_shutdown_r11_a_terminated_child_is_not_restarted() {
    assert!(!is_restarted(Restart::Permanent, Exit::Shutdown));
}

#[test]
fn permanent_abnormal_r11() {
    assert!(is_restarted(Restart::Permanent, Exit::Abnormal));
}

#[test]
fn transient_normal_r11_r12() {
    assert!(!is_restarted(Restart::Transient, Exit::Normal));
}

#[test]
fn transient_shutdown_r11() {
    assert!(!is_restarted(Restart::Transient, Exit::Shutdown));
}

#[test]
fn transient_abnormal_r11() {
    assert!(is_restarted(Restart::Transient, Exit::Abnormal));
}

#[test]
fn temporary_normal_r11_r12() {
    assert!(!is_restarted(Restart::Temporary, Exit::Normal));
}

#[test]
fn temporary_shutdown_r11_r12() {
    assert!(!is_restarted(Restart::Temporary, Exit::Shutdown));
}

#[test]
fn temporary_abnormal_r11_r12() {
    assert!(!is_restarted(Restart::Temporary, Exit::Abnormal));
}

/// Supervisors that exit with `shutdown`: their parent restarts only a permanent one.
#[test]
fn permanent_shutdown_r11_r14_only_a_permanent_supervisor_is_restarted_after_an_escalation() {
    testing::run(async {
        for (restart, returns) in [(Restart::Permanent, true), (Restart::Transient, false)] {
            let (system, log) = (System::new("test"), Log::default());
            let trio = trio_spec(&plans(&log)).intensity(0, Duration::from_secs(5));
            let top = Plan::new("top", &log).spec();
            let tree = system
                .spawn(Tree::spec(top, trio.restart(restart)))
                .await
                .unwrap();
            let watch = ActorWatch::of(&tree.trio);
            tree.trio.a.fail().await.unwrap();
            assert_eq!(watch.ended().await, ExitReason::Shutdown);
            settle_restarts().await;
            assert_eq!(tree.trio.a.ping().await.is_ok(), returns, "{restart:?}");
        }
    });
}

#[test]
fn temporary_bystander_r11_stops_with_its_group_and_is_not_restarted() {
    testing::run(async {
        let (system, log) = (System::new("test"), Log::default());
        let [a, b, c] = plans(&log);
        let temporary = || b.spec().restart(Restart::Temporary);
        let all = system
            .spawn(OneForAllTrio::spec(a.spec(), temporary(), c.spec()))
            .await
            .unwrap();
        log.take();
        all.c.fail().await.unwrap();
        settle_restarts().await;
        assert_eq!(take_starts(&log), ["a started", "c started"]);
        assert_eq!(all.b.ping().await, Err(CallError::Gone));
        let gone = Err(RestartError::Child(ChildError::NotFound));
        assert_eq!(ActorRef::restart_child(&all, "b").await, gone);
        system.terminate(&all).await;
        let rest = system
            .spawn(RestForOneTrio::spec(a.spec(), temporary(), c.spec()))
            .await
            .unwrap();
        log.take();
        rest.a.fail().await.unwrap();
        settle_restarts().await;
        assert_eq!(take_starts(&log), ["a started", "c started"]);
        assert_eq!(rest.b.ping().await, Err(CallError::Gone));
    });
}

#[test]
fn multiple_restarts_r13_spaced_beyond_the_period_cause_no_escalation() {
    testing::run(async {
        let (system, log) = (System::new("test"), Log::default());
        let (trio, _) = trio(&system, &log).await;
        let pinned = ActorRef::pin(&trio);
        for _ in 0..10 {
            trio.a.fail().await.unwrap();
            testing::advance(Duration::from_secs(2)).await;
        }
        assert!(
            ActorRef::is_alive(&pinned),
            "the supervisor has not been restarted"
        );
    });
}

#[test]
fn one_for_one_a_crash_affects_no_sibling() {
    testing::run(async {
        let (system, log) = (System::new("test"), Log::default());
        let (trio, _) = trio(&system, &log).await;
        let (b, c) = (ActorRef::pin(&trio.b), ActorRef::pin(&trio.c));
        assert!(trio.a.crash().await.is_err());
        assert_eq!(trio.a.ping().await, Ok(()));
        assert_eq!((b.ping().await, c.ping().await), (Ok(()), Ok(())));
    });
}

#[test]
fn one_for_one_escalation_r14_the_fourth_restart_in_five_seconds_ends_the_supervisor() {
    testing::run(async {
        let (system, log) = (System::new("test"), Log::default());
        let top = Plan::new("top", &log).spec();
        let tree = system
            .spawn(Tree::spec(top, trio_spec(&plans(&log))))
            .await
            .unwrap();
        let first = ActorRef::pin(&tree.trio);
        let top = ActorRef::pin(&tree.top);
        for _ in 0..3 {
            tree.trio.a.fail().await.unwrap();
            settle_restarts().await;
        }
        log.take();
        let watch = ActorWatch::of(&tree.trio);
        tree.trio.a.fail().await.unwrap();
        assert_eq!(watch.ended().await, ExitReason::Shutdown);
        settle_restarts().await;
        // All children stop in reverse order. Then the parent restarts the supervisor, which starts
        // them in order.
        let log = log.take();
        let order = [
            "c was shut down",
            "c ended",
            "b was shut down",
            "b ended",
            "a started",
            "b started",
            "c started",
        ];
        assert_eq!(log[2..], order, "{log:?}");
        assert!(!ActorRef::is_alive(&first));
        assert_eq!(tree.trio.a.ping().await, Ok(()));
        assert_eq!(
            top.ping().await,
            Ok(()),
            "the parent's other child has not been restarted"
        );
    });
}

#[test]
fn one_for_all_r17_all_stop_in_reverse_and_start_in_order() {
    testing::run(async {
        let (system, log) = (System::new("test"), Log::default());
        let [a, b, c] = plans(&log);
        let all = system
            .spawn(OneForAllTrio::spec(a.spec(), b.spec(), c.spec()))
            .await
            .unwrap();
        log.take();
        all.b.fail().await.unwrap();
        settle_restarts().await;
        let lines = log.take();
        let stops = ["c was shut down", "c ended", "a was shut down", "a ended"];
        assert_eq!(lines[2..6], stops, "{lines:?}");
        assert_eq!(lines[6..], ["a started", "b started", "c started"]);
        assert_eq!(all.a.ping().await, Ok(()));
    });
}

/// One restart too many stops all children in reverse order, and then the supervisor.
#[test]
fn one_for_all_escalation_r14() {
    testing::run(async {
        let (system, log) = (System::new("test"), Log::default());
        let [a, b, c] = plans(&log);
        let spec = OneForAllTrio::spec(a.spec(), b.spec(), c.spec()).restart(Restart::Transient);
        let all = system
            .spawn(spec.intensity(1, Duration::from_secs(5)))
            .await
            .unwrap();
        all.a.fail().await.unwrap();
        settle_restarts().await;
        log.take();
        let watch = ActorWatch::of(&all);
        all.c.fail().await.unwrap();
        assert_eq!(watch.ended().await, ExitReason::Shutdown);
        let lines = log.take();
        assert_eq!(
            lines[2..],
            ["b was shut down", "b ended", "a was shut down", "a ended"]
        );
        settle_restarts().await;
        assert_eq!(all.a.ping().await, Err(CallError::Gone));
    });
}

/// A child that fails during the restart of a group lets the whole group start again.
#[test]
fn one_for_all_other_child_fails_restart_r15_r17() {
    testing::run(async {
        let (system, log) = (System::new("test"), Log::default());
        let plans = plans(&log);
        let [a, b, c] = &plans;
        let all = system
            .spawn(OneForAllTrio::spec(a.spec(), b.spec(), c.spec()))
            .await
            .unwrap();
        log.take();
        b.fail(1);
        all.a.fail().await.unwrap();
        settle_restarts().await;
        let order = [
            "a started",
            "b failed",
            "a started",
            "b started",
            "c started",
        ];
        assert_eq!(
            take_starts(&log),
            order,
            "the child that had restarted is stopped, and all are started again"
        );
        b.fail(u32::MAX);
        let watch = ActorWatch::of(&all);
        all.a.fail().await.unwrap();
        assert_eq!(
            watch.ended().await,
            ExitReason::Shutdown,
            "each attempt counts"
        );
    });
}

#[test]
fn rest_for_one_r16_restarts_the_failed_child_and_all_that_started_later() {
    testing::run(async {
        let (system, log) = (System::new("test"), Log::default());
        let [a, b, c] = plans(&log);
        let rest = system
            .spawn(RestForOneTrio::spec(a.spec(), b.spec(), c.spec()))
            .await
            .unwrap();
        let first = ActorRef::pin(&rest.a);
        log.take();
        rest.b.fail().await.unwrap();
        settle_restarts().await;
        let lines = log.take();
        assert_eq!(
            lines[2..],
            ["c was shut down", "c ended", "b started", "c started"]
        );
        rest.c.fail().await.unwrap();
        settle_restarts().await;
        assert_eq!(take_starts(&log), ["c started"]);
        assert_eq!(
            first.ping().await,
            Ok(()),
            "the earlier sibling has not been restarted"
        );
    });
}

/// One restart too many stops all children in reverse order, and then the supervisor.
#[test]
fn rest_for_one_escalation_r14() {
    testing::run(async {
        let (system, log) = (System::new("test"), Log::default());
        let [a, b, c] = plans(&log);
        let spec = RestForOneTrio::spec(a.spec(), b.spec(), c.spec()).restart(Restart::Temporary);
        let rest = system
            .spawn(spec.intensity(0, Duration::from_secs(5)))
            .await
            .unwrap();
        log.take();
        let watch = ActorWatch::of(&rest);
        rest.a.fail().await.unwrap();
        assert_eq!(watch.ended().await, ExitReason::Shutdown);
        let lines = log.take();
        assert_eq!(
            lines[2..],
            ["c was shut down", "c ended", "b was shut down", "b ended"]
        );
    });
}

/// A child that fails during the restart of a group lets this child and all later ones start again.
#[test]
fn rest_for_one_other_child_fails_restart_r15() {
    testing::run(async {
        let (system, log) = (System::new("test"), Log::default());
        let plans = plans(&log);
        let [a, b, c] = &plans;
        let rest = system
            .spawn(RestForOneTrio::spec(a.spec(), b.spec(), c.spec()))
            .await
            .unwrap();
        log.take();
        b.fail(1);
        rest.a.fail().await.unwrap();
        settle_restarts().await;
        let order = ["a started", "b failed", "b started", "c started"];
        assert_eq!(
            take_starts(&log),
            order,
            "the next attempt begins with the failed child"
        );
    });
}

#[test]
fn too_many_restarts_under_the_root_end_only_the_crashing_child() {
    testing::run(async {
        let (system, log) = (System::new("test"), Log::default());
        let crashing = system
            .spawn(Plan::new("crashing", &log).spec())
            .await
            .unwrap();
        let healthy = system
            .spawn(Plan::new("healthy", &log).spec())
            .await
            .unwrap();
        let healthy = ActorRef::pin(&healthy);
        for _ in 0..4 {
            crashing.fail().await.unwrap();
        }
        assert_eq!(crashing.ping().await, Err(CallError::Gone));
        assert_eq!(healthy.ping().await, Ok(()));
    });
}
