//! Starts of supervisors, under the names of OTP's `supervisor_SUITE`.
//!
//! The rules R1 to R42 are in `docs/internals/supervision-rules.md`. The management of children at
//! run time is in `children.rs`, and stops are in `stop.rs`.
//!
//! | Case | Difference |
//! |-|-|
//! | `sup_start_ignore_init` (R8) | not applicable: a supervisor has no `init` of its own that could ignore; its children are its declaration |
//! | `sup_start_ignore_permanent_child_start_child_simple` | a dynamic supervisor keeps no child that ignored, whatever its restart type |

use std::time::Duration;

use quorate::__private::{AutoShutdown, Flags, Policy, SpecProblem, Strategy};
use quorate::StartError;
use quorate::prelude::*;
use quorate::supervision::{ChildCounts, DynamicSupervisor, RestartError};
use quorate::testing::{self, ActorWatch, Log};
use tests::workers::{
    Plan, TRIO_STOPS, Trio, Worker, plans, settle_restarts, statuses, trio, trio_spec,
};
use tokio::time::Instant;

#[test]
fn sup_start_normal_r6_returns_when_all_children_have_started_in_order() {
    testing::run(async {
        let (system, log) = (System::new("test"), Log::default());
        let (trio, _) = trio(&system, &log).await;
        assert_eq!(trio.a.ping().await, Ok(()));
        assert_eq!(trio.c.ping().await, Ok(()));
        system.shutdown().await.unwrap();
        assert_eq!(log.take(), TRIO_STOPS);
        assert_eq!(trio.a.ping().await, Err(CallError::Gone));
    });
}

#[test]
fn sup_start_fail_r7_stops_the_started_children_in_reverse_and_names_the_failed_one() {
    testing::run(async {
        let (system, log) = (System::new("test"), Log::default());
        let plans = plans(&log);
        plans[2].fail(1);
        let Err(StartError::Failed(reason)) = system.spawn(trio_spec(&plans)).await else {
            panic!("expected a failure")
        };
        assert_eq!(
            reason.to_string(),
            "failed: child `c` failed: planned failure"
        );
        let started = ["a started", "b started", "c failed"];
        assert_eq!(log.take(), [&started[..], &TRIO_STOPS[2..]].concat());
    });
}

#[test]
fn sup_start_error_return_r7_a_panic_before_the_first_await_fails_the_start() {
    testing::run(async {
        let (system, log) = (System::new("test"), Log::default());
        let [_, b, c] = plans(&log);
        let a = ChildSpec::new(|| -> Option<Worker> { panic!("planned failure") });
        let spawned = system.spawn(Trio::spec(a, b.spec(), c.spec()));
        let spawned = tokio::time::timeout(Duration::from_secs(1), spawned).await;
        let Ok(Err(StartError::Failed(reason))) = spawned else {
            panic!("child_error answered as failed: {spawned:?}");
        };
        assert!(
            reason.to_string().contains("child `a` panicked"),
            "{reason}"
        );
        assert_eq!(log.take(), [""; 0]);
    });
}

#[test]
fn sup_start_ignore_child_r9_keeps_the_spec_of_the_child() {
    testing::run(async {
        static NAME: Name<Worker> = Name::new("d");
        let (system, log) = (System::new("test"), Log::default());
        let plans = plans(&log);
        plans[1].ignore(1);
        let trio = system.spawn(trio_spec(&plans)).await.unwrap();
        assert_eq!(trio.b.ping().await, Err(CallError::Gone));
        assert_eq!(trio.c.ping().await, Ok(()));
        let (list, counts) = (statuses(&trio).await, ActorRef::count_children(&trio).await);
        assert_eq!(list[1], ("b".to_owned(), Some(false)));
        assert_eq!((counts.specs, counts.active), (3, 2));
        assert_eq!(ActorRef::restart_child(&trio, "b").await, Ok(()));
        assert_eq!(trio.b.ping().await, Ok(()));

        let d = Plan::new("d", &log).ignoring(1);
        let add = || ActorRef::start_child(&trio, "d", d.spec().name(NAME));
        assert_eq!(add().await.err(), Some(StartError::Ignored));
        assert!(system.whereis(NAME).is_none());
        assert_eq!(add().await.err(), Some(StartError::AlreadyPresent));
        assert_eq!(ActorRef::restart_child(&trio, "d").await, Ok(()));
        let found = system
            .whereis(NAME)
            .expect("the name is kept with the spec");
        assert_eq!(found.ping().await, Ok(()));
        ActorRef::terminate_child(&trio, "d").await.unwrap();
        assert_eq!(ActorRef::delete_child(&trio, "d").await, Ok(()));
        assert!(ActorRef::start_child(&trio, "d", d.spec()).await.is_ok());
        let alone = system.spawn(Plan::new("e", &log).ignoring(1).spec()).await;
        assert_eq!(alone.err(), Some(StartError::Ignored));
    });
}

#[test]
fn sup_start_ignore_temporary_child_r9_drops_the_spec_of_the_child() {
    testing::run(async {
        let (system, log) = (System::new("test"), Log::default());
        let [a, b, c] = plans(&log);
        b.ignore(1);
        let temporary = |plan: &Plan| plan.spec().restart(Restart::Temporary);
        let spec = Trio::spec(temporary(&a), temporary(&b), temporary(&c));
        let trio = system.spawn(spec).await.unwrap();
        let list = statuses(&trio).await;
        assert_eq!(
            list,
            [("a".to_owned(), Some(true)), ("c".to_owned(), Some(true))]
        );
    });
}

#[test]
fn sup_start_ignore_temporary_child_start_child_r9_frees_the_id() {
    testing::run(async {
        let (system, log) = (System::new("test"), Log::default());
        let (trio, _) = trio(&system, &log).await;
        let d = Plan::new("d", &log).ignoring(1);
        let spec = || d.spec().restart(Restart::Temporary);
        let ignored = ActorRef::start_child(&trio, "d", spec()).await;
        assert_eq!(ignored.err(), Some(StartError::Ignored));
        assert_eq!(ActorRef::count_children(&trio).await.specs, 3);
        assert!(ActorRef::start_child(&trio, "d", spec()).await.is_ok());
    });
}

/// A dynamic supervisor keeps no child that ignored, whatever its restart type.
#[test]
fn sup_start_ignore_temporary_child_start_child_simple_r9() {
    testing::run(async {
        let (system, log) = (System::new("test"), Log::default());
        let workers = system
            .spawn(DynamicSupervisor::<Worker>::spec())
            .await
            .unwrap();
        for restart in [Restart::Temporary, Restart::Transient, Restart::Permanent] {
            let spec = Plan::new("a", &log).ignoring(1).spec().restart(restart);
            assert_eq!(workers.start(spec).await.err(), Some(StartError::Ignored));
            assert_eq!(workers.count_children().await, ChildCounts::default());
        }
    });
}

#[test]
fn sup_start_child_returns_error_r10_drops_the_spec_and_frees_the_name() {
    testing::run(async {
        static NAME: Name<Worker> = Name::new("worker");
        let (system, log) = (System::new("test"), Log::default());
        let (trio, _) = trio(&system, &log).await;
        let plan = Plan::new("d", &log);
        for under_the_root in [true, false] {
            plan.fail(1);
            let spec = || plan.spec().name(NAME);
            let failed = if under_the_root {
                system.spawn(spec()).await
            } else {
                ActorRef::start_child(&trio, "d", spec()).await
            };
            let planned_failure = ExitReason::Error("planned failure".into());
            assert_eq!(failed.err(), Some(StartError::Failed(planned_failure)));
            assert!(system.whereis(NAME).is_none());
            assert_eq!(ActorRef::count_children(&trio).await.specs, 3);
            let worker = ActorRef::start_child(&trio, "d", spec()).await.unwrap();
            assert_eq!(system.whereis(NAME), Some(worker));
            ActorRef::terminate_child(&trio, "d").await.unwrap();
            ActorRef::delete_child(&trio, "d").await.unwrap();
            assert!(system.whereis(NAME).is_none());
        }
    });
}

#[test]
fn sup_start_restart_child_returns_error_keeps_the_spec() {
    testing::run(async {
        let (system, log) = (System::new("test"), Log::default());
        let (trio, plans) = trio(&system, &log).await;
        ActorRef::terminate_child(&trio, "b").await.unwrap();
        plans[1].fail(1);
        let failed = ActorRef::restart_child(&trio, "b").await;
        let planned_failure = StartError::Failed(ExitReason::Error("planned failure".into()));
        assert_eq!(failed, Err(RestartError::Start(planned_failure)));
        settle_restarts().await;
        assert_eq!(
            statuses(&trio).await[1],
            ("b".to_owned(), Some(false)),
            "the start is not tried again"
        );
        assert_eq!(trio.b.ping().await, Err(CallError::Gone));
        assert_eq!(ActorRef::restart_child(&trio, "b").await, Ok(()));
        assert_eq!(trio.b.ping().await, Ok(()));
    });
}

/// Policies and flags have the documented defaults.
#[test]
fn sup_start_map_r2_r4_the_defaults() {
    assert_eq!(Policy::DEFAULT.restart, Restart::Permanent);
    assert_eq!(
        Policy::DEFAULT.shutdown,
        Shutdown::After(Duration::from_secs(5))
    );
    let policy = Policy::default();
    assert!(!policy.significant && policy.backoff.is_none());
    let flags = Flags::default();
    assert_eq!(
        (flags.strategy, flags.auto_shutdown),
        (Strategy::OneForOne, AutoShutdown::Never)
    );
    assert_eq!(
        (flags.intensity, flags.period),
        (3, Duration::from_secs(5)),
        "Elixir's value, not OTP's"
    );
}

/// Supervisor of a trio.
#[supervisor]
pub struct Parent {
    /// Child whose stop may take long.
    #[child]
    pub trio: Trio,
}

#[test]
fn r2_r3_a_stop_waits_five_seconds_for_a_worker_and_without_limit_for_a_supervisor() {
    testing::run(async {
        let (system, log) = (System::new("test"), Log::default());
        let [a, b, c] = plans(&log).map(|plan| plan.stopping_for(Duration::from_mins(1)));
        let patient = b.spec().shutdown(Shutdown::Infinity);
        system
            .spawn(Parent::spec(Trio::spec(a.spec(), patient, c.spec())))
            .await
            .unwrap();
        let start = Instant::now();
        system.shutdown().await.unwrap();
        assert_eq!(start.elapsed(), Duration::from_secs(5 + 60 + 5));
    });
}

/// Supervisor whose spec the test gives two children with the same id.
#[supervisor]
pub struct Single {
    /// Only declared child.
    #[child]
    pub a: Worker,
}

#[test]
fn sup_start_map_faulty_specs_r1_r4_r5_are_refused_before_any_start() {
    testing::run(async {
        let (system, log) = (System::new("test"), Log::default());
        let (trio, plans) = trio(&system, &log).await;
        let d = Plan::new("d", &log);
        let problem = |error: Option<StartError>| match error {
            Some(StartError::Spec { child, problem }) => (child.to_string(), problem),
            other => panic!("{other:?}"),
        };
        let significant = || d.spec().significant();
        let permanent = ActorRef::start_child(&trio, "d", significant()).await.err();
        assert_eq!(
            problem(permanent),
            ("d".to_owned(), SpecProblem::SignificantPermanent)
        );
        let transient =
            ActorRef::start_child(&trio, "d", significant().restart(Restart::Transient))
                .await
                .err();
        assert_eq!(
            problem(transient),
            ("d".to_owned(), SpecProblem::SignificantWithoutAutoShutdown)
        );
        let workers = system
            .spawn(DynamicSupervisor::<Worker>::spec())
            .await
            .unwrap();
        let dynamic = workers
            .start(significant().restart(Restart::Transient))
            .await
            .err();
        assert_eq!(problem(dynamic).1, SpecProblem::SignificantDynamic);
        let [a, b, c] = &plans;
        let in_tree = Trio::spec(a.spec(), b.spec().significant(), c.spec());
        let error = problem(system.spawn(in_tree).await.err());
        assert_eq!(error, ("b".to_owned(), SpecProblem::SignificantPermanent));
        let no_period = Single::spec(d.spec()).intensity(1, Duration::ZERO);
        let error = problem(system.spawn(no_period).await.err());
        assert_eq!(error.1, SpecProblem::ZeroPeriod);
        let duplicate = quorate::supervision::SupervisorSpec::<Single>::new(move |children| {
            let first = children.add("a", d.spec())?;
            children.add("a", d.spec())?;
            Ok((first,))
        });
        let error = system.spawn(duplicate).await.err();
        assert_eq!(error, Some(StartError::DuplicateChild("a".into())));
        assert_eq!(log.take(), [""; 0]);
    });
}

#[test]
fn sup_flags_r4_an_intensity_of_zero_allows_no_restart() {
    testing::run(async {
        let (system, log) = (System::new("test"), Log::default());
        let spec = trio_spec(&plans(&log))
            .intensity(0, Duration::from_secs(5))
            .restart(Restart::Temporary);
        let trio = system.spawn(spec).await.unwrap();
        let watch = ActorWatch::of(&trio);
        trio.b.fail().await.unwrap();
        assert_eq!(watch.ended().await, ExitReason::Shutdown);
        settle_restarts().await;
        assert_eq!(trio.a.ping().await, Err(CallError::Gone));
    });
}

#[test]
fn a_second_shutdown_is_no_error_and_later_starts_are_refused() {
    testing::run(async {
        let (system, log) = (System::new("test"), Log::default());
        system.shutdown().await.unwrap();
        system.shutdown().await.unwrap();
        let spawned = system.spawn(Plan::new("a", &log).spec()).await;
        assert_eq!(spawned.err(), Some(StartError::SystemDown));
        assert_eq!(log.take(), [""; 0]);
    });
}

/// A supervisor itself cannot ignore (R8), but all its children can.
#[test]
fn r8_a_supervisor_whose_children_all_ignore_runs_without_any() {
    testing::run(async {
        let (system, log) = (System::new("test"), Log::default());
        let plans = plans(&log).map(|plan| plan.ignoring(1));
        let trio = system.spawn(trio_spec(&plans)).await.unwrap();
        let counts = ActorRef::count_children(&trio).await;
        assert_eq!((counts.specs, counts.active), (3, 0));
        assert!(ActorRef::is_alive(&trio));
    });
}
