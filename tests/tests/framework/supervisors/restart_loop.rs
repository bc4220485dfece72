//! Restarts that fail again and again, under the names of OTP's `supervisor_SUITE`.
//!
//! During such a loop a supervisor still answers requests, and can be stopped. The rules R1 to R42
//! are in `docs/internals/supervision-rules.md`.
//!
//! | Case | Difference |
//! |-|-|
//! | `one_for_one_other_child_fails_restart` and the like, with retries as messages | the same loop as in `hanging_restart_loop` |

use quorate::StartError;
use quorate::prelude::*;
use quorate::supervision::DynamicSupervisor;
use quorate::testing::{self, Log};
use tests::workers::{OneForAllTrio, Plan, RestForOneTrio, Worker, plans, settle_restarts};
use tokio::time::Instant;

#[test]
fn r15_failed_restarts_count_and_are_retried() {
    testing::run(async {
        let (system, log) = (System::new("test"), Log::default());
        let plan = Plan::new("a", &log);
        let worker = system.spawn(plan.spec()).await.unwrap();
        plan.fail(2);
        worker.fail().await.unwrap();
        assert_eq!(worker.ping().await, Ok(()), "the third restart");
        assert_eq!(log.take()[3..], ["a failed", "a failed", "a started"]);
        testing::advance(Duration::from_secs(6)).await;
        plan.fail(3);
        worker.fail().await.unwrap();
        assert_eq!(worker.ping().await, Err(CallError::Gone));
    });
}

const UNLIMITED: u32 = 1_000_000;

#[test]
fn hanging_restart_loop_r15_r22_the_supervisor_still_answers_and_stops() {
    testing::run(async {
        let (system, log) = (System::new("test"), Log::default());
        let plans = plans(&log);
        let [a, b, c] = &plans;
        let spec = OneForAllTrio::spec(a.spec(), b.spec(), c.spec())
            .intensity(UNLIMITED, Duration::from_secs(5));
        let all = system.spawn(spec).await.unwrap();
        b.fail(UNLIMITED);
        all.a.fail().await.unwrap();
        settle_restarts().await;
        assert!(log.take().len() > 6, "the restart loop runs");
        assert_eq!(ActorRef::which_children(&all).await.len(), 3);
        let d = Plan::new("d", &log);
        let added = ActorRef::start_child(&all, "d", d.spec()).await.err();
        let stopped = StartError::Failed(ExitReason::Shutdown);
        assert_eq!(
            added,
            Some(stopped),
            "a restart of the group cancels the new child"
        );
        assert_eq!(ActorRef::terminate_child(&all, "b").await, Ok(()));
        b.fail(0);
        settle_restarts().await;
        log.take();
        settle_restarts().await;
        assert_eq!(log.take(), [""; 0], "the termination has ended the loop");
        assert_eq!(ActorRef::restart_child(&all, "b").await, Ok(()));
        b.fail(UNLIMITED);
        all.a.fail().await.unwrap();
        settle_restarts().await;
        system.shutdown().await.unwrap();
        log.take();
        settle_restarts().await;
        assert_eq!(log.take(), [""; 0]);
    });
}

/// A termination ends the loop, and the later siblings stay stopped until they are restarted.
#[test]
fn hanging_restart_loop_rest_for_one_r15_r22() {
    testing::run(async {
        let (system, log) = (System::new("test"), Log::default());
        let plans = plans(&log);
        let [a, b, c] = &plans;
        let spec = RestForOneTrio::spec(a.spec(), b.spec(), c.spec())
            .intensity(UNLIMITED, Duration::from_secs(5));
        let rest = system.spawn(spec).await.unwrap();
        b.fail(UNLIMITED);
        rest.b.fail().await.unwrap();
        settle_restarts().await;
        assert_eq!(rest.a.ping().await, Ok(()));
        assert_eq!(ActorRef::terminate_child(&rest, "b").await, Ok(()));
        assert_eq!(
            rest.c.ping().await,
            Err(CallError::Gone),
            "the later sibling does not wait for a terminated child"
        );
        assert_eq!(ActorRef::count_children(&rest).await.active, 1);
        b.fail(0);
        for id in ["b", "c"] {
            assert_eq!(ActorRef::restart_child(&rest, id).await, Ok(()));
        }
        assert_eq!(rest.c.ping().await, Ok(()));
    });
}

/// A loop of one child affects no sibling, and both a termination and a shutdown end it.
#[test]
fn hanging_restart_loop_simple_r15_r22() {
    testing::run(async {
        let (system, log) = (System::new("test"), Log::default());
        let spec = DynamicSupervisor::<Worker>::spec().intensity(UNLIMITED, Duration::from_secs(5));
        let workers = system.spawn(spec).await.unwrap();
        let [a, b, _] = plans(&log);
        let (first, second) = (
            workers.start(a.spec()).await.unwrap(),
            workers.start(b.spec()).await.unwrap(),
        );
        a.fail(UNLIMITED);
        first.fail().await.unwrap();
        settle_restarts().await;
        assert_eq!(second.ping().await, Ok(()));
        assert_eq!(workers.terminate(&first).await, Ok(()));
        assert_eq!(first.ping().await, Err(CallError::Gone));
        assert_eq!(workers.count_children().await.specs, 1);
        b.fail(UNLIMITED);
        second.fail().await.unwrap();
        settle_restarts().await;
        let start = Instant::now();
        system.shutdown().await.unwrap();
        assert!(start.elapsed() <= Duration::from_millis(1));
    });
}

#[test]
fn hanging_restart_loop_a_system_can_be_stopped_during_a_back_off() {
    testing::run(async {
        let (system, log) = (System::new("test"), Log::default());
        let plan = Plan::new("a", &log);
        let backoff =
            quorate::lifecycle::Backoff::new(Duration::from_mins(1), Duration::from_mins(1));
        let worker = system.spawn(plan.spec().backoff(backoff)).await.unwrap();
        plan.fail(u32::MAX);
        worker.fail().await.unwrap();
        let start = Instant::now();
        let (waiting, stopped) = tokio::join!(worker.ping(), system.shutdown());
        assert_eq!((waiting, stopped), (Err(CallError::Gone), Ok(())));
        assert_eq!(start.elapsed(), Duration::ZERO);
    });
}
