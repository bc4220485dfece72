//! Automatic shutdown, under the names of OTP's `supervisor_SUITE`.
//!
//! The rules R1 to R42 are in `docs/internals/supervision-rules.md`.
//!
//! | Case | Difference |
//! |-|-|
//! | `significant_upgrade_*` | not applicable: flags are constants of a type, and code is not changed while it runs |
//! | `nonsignificant_*` with `auto_shutdown = never` | refused: see `sup_start_map_faulty_specs` in `start.rs` |

use quorate::__private::SpecProblem;
use quorate::StartError;
use quorate::prelude::*;
use quorate::supervision::{DynamicSupervisor, SupervisorSpec};
use quorate::testing::{self, ActorWatch, Log};
use tests::workers::{Plan, Worker, plans, settle_restarts, take_starts};

/// Stops when any significant child ends.
#[supervisor(auto_shutdown = any_significant)]
pub struct Any {
    /// Started first.
    #[child]
    pub a: Worker,
    /// Started second.
    #[child]
    pub b: Worker,
    /// Started third.
    #[child]
    pub c: Worker,
}

/// Stops when all significant children have ended.
#[supervisor(auto_shutdown = all_significant)]
pub struct All {
    /// Started first.
    #[child]
    pub a: Worker,
    /// Started second.
    #[child]
    pub b: Worker,
    /// Started third.
    #[child]
    pub c: Worker,
}

/// Stops when any significant child ends, and restarts all children together.
#[supervisor(strategy = one_for_all, auto_shutdown = any_significant)]
pub struct Together {
    /// Started first.
    #[child]
    pub a: Worker,
    /// Started second.
    #[child]
    pub b: Worker,
}

/// Stops when its significant child supervisor ends.
#[supervisor(auto_shutdown = any_significant)]
pub struct Parent {
    /// Stopped with its parent.
    #[child]
    pub top: Worker,
    /// Significant child, which stops by itself.
    #[child(restart = transient, significant)]
    pub below: Any,
}

fn any(log: &Log, significant: Restart) -> (SupervisorSpec<Any>, [Plan; 3]) {
    let plans = plans(log);
    let [a, b, c] = &plans;
    let spec = Any::spec(
        a.spec(),
        b.spec().restart(significant).significant(),
        c.spec().restart(significant),
    );
    (spec.restart(Restart::Temporary), plans)
}

fn all(log: &Log, significant: Restart) -> SupervisorSpec<All> {
    let [a, b, c] = plans(log).map(|plan| plan.spec());
    let significant = |spec: ChildSpec<Worker>| spec.restart(significant).significant();
    All::spec(a, significant(b), significant(c)).restart(Restart::Temporary)
}

const STOPS: [&str; 4] = ["c was shut down", "c ended", "a was shut down", "a ended"];

#[test]
fn nonsignificant_temporary_r24_does_not_end_the_supervisor() {
    testing::run(async {
        let (system, log) = (System::new("test"), Log::default());
        let any = system.spawn(any(&log, Restart::Temporary).0).await.unwrap();
        any.c.fail().await.unwrap();
        settle_restarts().await;
        assert!(ActorRef::is_alive(&any));
        assert_eq!(any.b.ping().await, Ok(()));
    });
}

#[test]
fn nonsignificant_transient_r24_does_not_end_the_supervisor() {
    testing::run(async {
        let (system, log) = (System::new("test"), Log::default());
        let any = system.spawn(any(&log, Restart::Transient).0).await.unwrap();
        ActorRef::stop(&any.c);
        settle_restarts().await;
        assert_eq!(any.c.ping().await, Err(CallError::Gone));
        assert_eq!(any.b.ping().await, Ok(()));
    });
}

#[test]
fn significant_temporary_r24_any_exit_ends_the_supervisor() {
    testing::run(async {
        for is_failure in [false, true] {
            let (system, log) = (System::new("test"), Log::default());
            let any = system.spawn(any(&log, Restart::Temporary).0).await.unwrap();
            log.take();
            let watch = ActorWatch::of(&any);
            if is_failure {
                any.b.fail().await.unwrap();
            } else {
                ActorRef::stop(&any.b);
            }
            assert_eq!(watch.ended().await, ExitReason::Shutdown);
            assert_eq!(log.take()[2..], STOPS);
            settle_restarts().await;
            assert_eq!(any.a.ping().await, Err(CallError::Gone));
        }
    });
}

#[test]
fn significant_transient_r24_only_a_normal_exit_ends_the_supervisor() {
    testing::run(async {
        let (system, log) = (System::new("test"), Log::default());
        let any = system.spawn(any(&log, Restart::Transient).0).await.unwrap();
        any.b.fail().await.unwrap();
        assert_eq!(any.b.ping().await, Ok(()), "it has been restarted");
        log.take();
        ActorRef::stop(&any.b);
        assert_eq!(ActorRef::exited(&any).await, ExitReason::Shutdown);
        assert_eq!(log.take()[2..], STOPS);
    });
}

#[test]
fn significant_temporary_r24_with_all_significant_the_last_exit_ends_the_supervisor() {
    testing::run(async {
        for restart in [Restart::Temporary, Restart::Transient] {
            let (system, log) = (System::new("test"), Log::default());
            let all = system.spawn(all(&log, restart)).await.unwrap();
            ActorRef::stop(&all.c);
            settle_restarts().await;
            assert_eq!(all.a.ping().await, Ok(()));
            ActorRef::stop(&all.b);
            assert_eq!(ActorRef::exited(&all).await, ExitReason::Shutdown);
        }
    });
}

#[test]
fn significant_transient_r22_r24_a_terminated_child_triggers_nothing_and_is_not_waited_for() {
    testing::run(async {
        let (system, log) = (System::new("test"), Log::default());
        let all = system.spawn(all(&log, Restart::Transient)).await.unwrap();
        ActorRef::terminate_child(&all, "b").await.unwrap();
        settle_restarts().await;
        assert_eq!(
            all.a.ping().await,
            Ok(()),
            "a termination never triggers an automatic shutdown"
        );
        ActorRef::stop(&all.c);
        assert_eq!(ActorRef::exited(&all).await, ExitReason::Shutdown);
    });
}

#[test]
fn significant_simple_r5_a_dynamic_supervisor_refuses_significant_children() {
    testing::run(async {
        let (system, log) = (System::new("test"), Log::default());
        let workers = system
            .spawn(DynamicSupervisor::<Worker>::spec())
            .await
            .unwrap();
        let spec = Plan::new("a", &log)
            .spec()
            .restart(Restart::Temporary)
            .significant();
        let Some(StartError::Spec { problem, .. }) = workers.start(spec).await.err() else {
            panic!("expected a refusal")
        };
        assert_eq!(problem, SpecProblem::SignificantDynamic);
    });
}

#[test]
fn significant_bystander_r25_a_stop_for_a_siblings_restart_triggers_nothing() {
    testing::run(async {
        for restart in [Restart::Temporary, Restart::Transient] {
            let (system, log) = (System::new("test"), Log::default());
            let [a, b, _] = plans(&log);
            let significant = b.spec().restart(restart).significant();
            let spec = Together::spec(a.spec(), significant).restart(Restart::Temporary);
            let together = system.spawn(spec).await.unwrap();
            log.take();
            together.a.fail().await.unwrap();
            settle_restarts().await;
            assert_eq!(together.a.ping().await, Ok(()));
            let back: &[&str] = if restart == Restart::Temporary {
                &["a started"]
            } else {
                &["a started", "b started"]
            };
            assert_eq!(take_starts(&log), back);
        }
    });
}

#[test]
fn significant_escalation_r24_a_shutdown_propagates_through_significant_supervisors() {
    testing::run(async {
        let (system, log) = (System::new("test"), Log::default());
        let below = any(&log, Restart::Transient).0;
        let spec = Parent::spec(Plan::new("top", &log).spec(), below).restart(Restart::Temporary);
        let parent = system.spawn(spec).await.unwrap();
        log.take();
        ActorRef::stop(&parent.below.b);
        assert_eq!(ActorRef::exited(&parent).await, ExitReason::Shutdown);
        let order = [&STOPS[..], &["top was shut down", "top ended"]].concat();
        assert_eq!(log.take()[2..], order);
    });
}
