//! Dynamic supervisors, under the names of OTP's `supervisor_SUITE` (`simple_one_for_one`) and of
//! Elixir's `dynamic_supervisor_test`.
//!
//! The rules R1 to R42 are in `docs/internals/supervision-rules.md`.
//!
//! | Case | Difference |
//! |-|-|
//! | `simple_one_for_one_extra`, Elixir's `:extra_arguments` | each child has arguments of its own: a spec is complete, and the supervisor adds none |
//! | Elixir: `start_child` with a bad spec, a bad return, `{:ok, pid, info}` | not applicable: a spec and a start are typed |
//! | Elixir: `init` with bad options, `:extra_arguments` no list | not applicable: typed |
//! | Elixir: code change | not applicable |
//! | `do_not_save_start_parameters_for_temporary_children` | a spec lives as long as its child: the test asserts that it is dropped then |
//!
//! Stops of dynamic supervisors are in `stop.rs`, and many children in `scale.rs`.

use std::sync::Arc;
use std::sync::atomic::{AtomicU32, Ordering};
use std::time::Duration;

use quorate::StartError;
use quorate::prelude::*;
use quorate::supervision::{ChildError, ChildStatus, DynamicSupervisor, SupervisorSpec};
use quorate::testing::{self, ActorWatch, Log};
use tests::workers::{Plan, Worker, plans, settle_restarts, take_starts, trio};

type Workers = DynamicSupervisor<Worker>;

async fn workers(system: &System, spec: SupervisorSpec<Workers>) -> ActorRef<Workers> {
    system.spawn(spec).await.expect("it starts")
}

/// Worker beside a dynamic supervisor.
#[supervisor]
pub struct Tree {
    /// Sibling of the dynamic supervisor.
    #[child]
    pub top: Worker,
    /// Supervisor whose children are started by the test.
    #[child(max_children = 2)]
    pub workers: DynamicSupervisor<Worker>,
}

#[test]
fn simple_one_for_one_r26_only_the_failed_child_is_restarted() {
    testing::run(async {
        let (system, log) = (System::new("test"), Log::default());
        let workers = workers(&system, Workers::spec()).await;
        let mut refs = Vec::new();
        for plan in plans(&log) {
            refs.push(workers.start(plan.spec()).await.unwrap());
        }
        let others = [ActorRef::pin(&refs[0]), ActorRef::pin(&refs[2])];
        log.take();
        refs[1].fail().await.unwrap();
        settle_restarts().await;
        assert_eq!(take_starts(&log), ["b started"]);
        for worker in others.iter().chain(&refs) {
            assert_eq!(worker.ping().await, Ok(()));
        }
    });
}

#[test]
fn simple_one_for_one_shutdown_r18_ends_all_children_for_good() {
    testing::run(async {
        let (system, log) = (System::new("test"), Log::default());
        let workers = workers(&system, Workers::spec()).await;
        let slow = Plan::new("a", &log).stopping_for(Duration::from_secs(1));
        let worker = workers.start(slow.spec()).await.unwrap();
        let other = workers.start(Plan::new("b", &log).spec()).await.unwrap();
        assert!(system.terminate(&workers).await);
        for worker in [&worker, &other] {
            assert_eq!(worker.ping().await, Err(CallError::Gone));
        }
        assert!(workers.which_children().await.is_empty());
        let refused = workers.start(Plan::new("c", &log).spec()).await.err();
        assert_eq!(refused, Some(StartError::SupervisorGone));
    });
}

#[test]
fn simple_one_for_one_extra_r27_each_restart_uses_the_childs_own_arguments() {
    testing::run(async {
        let (system, log) = (System::new("test"), Log::default());
        let spec = Workers::spec().intensity(100, Duration::from_secs(5));
        let workers = workers(&system, spec).await;
        let [a, b, _] = plans(&log);
        let (a, b) = (
            workers.start(a.spec()).await.unwrap(),
            workers.start(b.spec()).await.unwrap(),
        );
        log.take();
        for _ in 0..3 {
            a.fail().await.unwrap();
            settle_restarts().await;
            b.fail().await.unwrap();
            settle_restarts().await;
            assert_eq!(take_starts(&log), ["a started", "b started"]);
        }
    });
}

#[test]
fn simple_one_for_one_escalation_r14_the_parent_restarts_the_supervisor_without_children() {
    testing::run(async {
        let (system, log) = (System::new("test"), Log::default());
        let tree = system
            .spawn(Tree::spec(Plan::new("top", &log).spec()))
            .await
            .unwrap();
        let [a, b, _] = plans(&log);
        let (a, b) = (
            tree.workers.start(a.spec()).await.unwrap(),
            tree.workers.start(b.spec()).await.unwrap(),
        );
        for _ in 0..3 {
            a.fail().await.unwrap();
            settle_restarts().await;
        }
        let watch = ActorWatch::of(&tree.workers);
        a.fail().await.unwrap();
        assert_eq!(watch.ended().await, ExitReason::Shutdown);
        settle_restarts().await;
        for worker in [&a, &b] {
            assert_eq!(worker.ping().await, Err(CallError::Gone));
        }
        assert_eq!(tree.workers.count_children().await.specs, 0);
        assert!(
            tree.workers
                .start(Plan::new("c", &log).spec())
                .await
                .is_ok(),
            "its ref leads to the next incarnation"
        );
        assert_eq!(tree.top.ping().await, Ok(()));
    });
}

#[test]
fn simple_one_for_one_corruption_r10_a_failed_start_changes_nothing() {
    testing::run(async {
        let (system, log) = (System::new("test"), Log::default());
        let workers = workers(&system, Workers::spec()).await;
        let first = ActorRef::pin(&workers);
        let worker = workers.start(Plan::new("a", &log).spec()).await.unwrap();
        let planned_failure = StartError::Failed(ExitReason::Error("planned failure".into()));
        for _ in 0..10 {
            let failed = workers.start(Plan::new("b", &log).failing(1).spec()).await;
            assert_eq!(failed.err(), Some(planned_failure.clone()));
        }
        assert!(
            ActorRef::is_alive(&first),
            "a failed first start does not count as a restart"
        );
        assert_eq!(worker.ping().await, Ok(()));
        assert_eq!(workers.count_children().await.specs, 1);
    });
}

#[test]
fn simple_one_for_one_restart_ignore_r28_removes_the_child() {
    testing::run(async {
        let (system, log) = (System::new("test"), Log::default());
        let workers = workers(&system, Workers::spec()).await;
        let plan = Plan::new("a", &log);
        let worker = workers.start(plan.spec()).await.unwrap();
        plan.ignore(1);
        worker.fail().await.unwrap();
        settle_restarts().await;
        assert_eq!(worker.ping().await, Err(CallError::Gone));
        assert_eq!(workers.count_children().await.specs, 0);
    });
}

/// The restart type and the kind of exit decide on a restart; a child that is not restarted is
/// dropped.
#[test]
fn simple_one_for_one_restart_types_r11_r12() {
    testing::run(async {
        let table = [
            (Restart::Permanent, false, true),
            (Restart::Permanent, true, true),
            (Restart::Transient, false, false),
            (Restart::Transient, true, true),
            (Restart::Temporary, false, false),
            (Restart::Temporary, true, false),
        ];
        for (restart, is_failure, comes_back) in table {
            let (system, log) = (System::new("test"), Log::default());
            let workers = workers(&system, Workers::spec()).await;
            let worker = workers
                .start(Plan::new("a", &log).spec().restart(restart))
                .await
                .unwrap();
            if is_failure {
                worker.fail().await.unwrap();
            } else {
                ActorRef::stop(&worker);
            }
            settle_restarts().await;
            assert_eq!(
                worker.ping().await.is_ok(),
                comes_back,
                "{restart:?} {is_failure}"
            );
            let left = usize::from(comes_back);
            assert_eq!(
                workers.count_children().await.specs,
                left,
                "{restart:?} {is_failure}"
            );
        }
    });
}

#[test]
fn elixir_start_child_with_different_returns_and_a_panic_in_the_start() {
    testing::run(async {
        let (system, log) = (System::new("test"), Log::default());
        let workers = workers(&system, Workers::spec()).await;
        let panics = ChildSpec::new(|| -> Option<Worker> { panic!("planned failure") });
        let Some(StartError::Failed(ExitReason::Panic { message, .. })) =
            workers.start(panics).await.err()
        else {
            panic!("it is not answered with the panic")
        };
        assert_eq!(&*message, "planned failure");
        let ignored = workers.start(ChildSpec::new(|| None::<Worker>)).await.err();
        assert_eq!(ignored, Some(StartError::Ignored));
        assert!(workers.start(Plan::new("a", &log).spec()).await.is_ok());
        assert_eq!(workers.count_children().await.specs, 1);
    });
}

#[test]
fn elixir_start_child_with_max_children_r26_restarting_children_count() {
    testing::run(async {
        let (system, log) = (System::new("test"), Log::default());
        let minute =
            quorate::lifecycle::Backoff::new(Duration::from_mins(1), Duration::from_mins(1));
        let workers = workers(&system, Workers::spec().max_children(2)).await;
        let [a, b, c] = plans(&log);
        let first = workers.start(a.spec().backoff(minute)).await.unwrap();
        workers.start(b.spec()).await.unwrap();
        assert_eq!(
            workers.start(c.spec()).await.err(),
            Some(StartError::MaxChildren)
        );
        first.fail().await.unwrap();
        settle_restarts().await;
        assert_eq!(
            workers.which_children().await[0].status,
            ChildStatus::Restarting
        );
        assert_eq!(
            workers.start(c.spec()).await.err(),
            Some(StartError::MaxChildren)
        );
        assert_eq!(
            workers.terminate(&first).await,
            Ok(()),
            "Elixir: terminates a restarting child"
        );
        assert!(workers.start(c.spec()).await.is_ok());
        let none = self::workers(&system, Workers::spec().max_children(0)).await;
        assert_eq!(
            none.start(a.spec()).await.err(),
            Some(StartError::MaxChildren)
        );
    });
}

/// A failed restart is tried again.
#[test]
fn elixir_child_is_restarted_when_trying_again_r15_r28() {
    testing::run(async {
        let (system, log) = (System::new("test"), Log::default());
        let workers = workers(&system, Workers::spec()).await;
        let plan = Plan::new("a", &log);
        let worker = workers.start(plan.spec()).await.unwrap();
        log.take();
        plan.fail(2);
        worker.fail().await.unwrap();
        settle_restarts().await;
        assert_eq!(take_starts(&log), ["a failed", "a failed", "a started"]);
        assert_eq!(worker.ping().await, Ok(()));
    });
}

/// A failed restart is tried again, and one that ignores removes the child.
#[test]
fn elixir_child_is_restarted_with_different_values_r28() {
    testing::run(async {
        let (system, log) = (System::new("test"), Log::default());
        let workers = workers(&system, Workers::spec()).await;
        let plan = Plan::new("a", &log);
        let worker = workers.start(plan.spec()).await.unwrap();
        log.take();
        plan.fail(1);
        plan.ignore(1);
        worker.fail().await.unwrap();
        settle_restarts().await;
        assert_eq!(take_starts(&log), ["a failed", "a ignored"]);
        assert_eq!(workers.count_children().await.specs, 0);
    });
}

/// Failed restarts count towards the intensity and end the supervisor.
#[test]
fn elixir_maximum_intensity_when_trying_again_r13_r14_r15() {
    testing::run(async {
        let (system, log) = (System::new("test"), Log::default());
        let spec = Workers::spec().restart(Restart::Temporary);
        let workers = workers(&system, spec).await;
        let plan = Plan::new("a", &log);
        let worker = workers.start(plan.spec()).await.unwrap();
        log.take();
        plan.fail(u32::MAX);
        let watch = ActorWatch::of(&workers);
        worker.fail().await.unwrap();
        assert_eq!(watch.ended().await, ExitReason::Shutdown);
        assert_eq!(take_starts(&log), ["a failed"; 3]);
    });
}

/// All children stop in parallel, each within its own timeout.
#[test]
fn elixir_terminates_mixed_children_r18_r19() {
    testing::run(async {
        let (system, log) = (System::new("test"), Log::default());
        let workers = workers(&system, Workers::spec()).await;
        let table = [
            ("a", 0, Shutdown::Kill),
            ("b", 3, Shutdown::Infinity),
            ("c", 60, Shutdown::After(Duration::from_secs(2))),
            ("d", 1, Shutdown::After(Duration::from_secs(2))),
        ];
        for (name, seconds, shutdown) in table {
            let plan = Plan::new(name, &log).stopping_for(Duration::from_secs(seconds));
            workers.start(plan.spec().shutdown(shutdown)).await.unwrap();
        }
        log.take();
        let start = tokio::time::Instant::now();
        assert!(system.terminate(&workers).await);
        assert_eq!(start.elapsed(), Duration::from_secs(3));
        let mut lines = log.take();
        lines.retain(|line| line.ends_with("ended"));
        assert_eq!(lines, ["a ended", "d ended", "c ended", "b ended"]);
    });
}

#[test]
fn elixir_terminate_child_r19_follows_the_childs_shutdown_policy() {
    testing::run(async {
        let (system, log) = (System::new("test"), Log::default());
        let workers = workers(&system, Workers::spec()).await;
        let slow = Plan::new("a", &log).stopping_for(Duration::from_mins(1));
        for (shutdown, seconds) in [
            (Shutdown::Kill, 0),
            (Shutdown::After(Duration::from_secs(2)), 2),
            (Shutdown::Infinity, 60),
        ] {
            let worker = workers.start(slow.spec().shutdown(shutdown)).await.unwrap();
            let start = tokio::time::Instant::now();
            assert_eq!(workers.terminate(&worker).await, Ok(()));
            assert_eq!(start.elapsed(), Duration::from_secs(seconds));
            assert_eq!(workers.terminate(&worker).await, Err(ChildError::NotFound));
        }
    });
}

/// Returns a spec whose start function holds the counter, and the counter of its starts.
fn counted_spec(plan: &Plan) -> (ChildSpec<Worker>, Arc<AtomicU32>) {
    let starts = Arc::new(AtomicU32::new(0));
    let (counter, plan) = (Arc::clone(&starts), plan.clone());
    let spec = Worker::spec_with(move || {
        counter.fetch_add(1, Ordering::SeqCst);
        Worker::started(plan.clone())
    });
    (spec, starts)
}

static NAME: Name<Worker> = Name::new("worker");

#[test]
fn a_start_that_is_dropped_before_it_begins_frees_its_name() {
    testing::run(async {
        let system = System::new("test");
        let supervisor = system
            .spawn(DynamicSupervisor::<Worker>::spec())
            .await
            .unwrap();
        let plan = Plan::new("a", &Log::default());
        let (spec, starts) = counted_spec(&plan);
        {
            let mut starting = Box::pin(supervisor.start(spec.name(NAME)));
            std::future::poll_fn(|task| {
                assert!(starting.as_mut().poll(task).is_pending());
                std::task::Poll::Ready(())
            })
            .await;
        }
        settle_restarts().await;
        assert_eq!(Arc::strong_count(&starts), 1, "the spec has been dropped");
        assert_eq!(
            starts.load(Ordering::SeqCst),
            0,
            "the start function did not run"
        );
        assert!(system.whereis(NAME).is_none());
        let (spec, _) = counted_spec(&plan);
        system.spawn(spec.name(NAME)).await.unwrap();
    });
}

/// The spec of a dynamic child is dropped at its end.
#[test]
fn do_not_save_start_parameters_for_temporary_children_r12() {
    testing::run(async {
        let (system, log) = (System::new("test"), Log::default());
        let workers = workers(&system, Workers::spec()).await;
        for restart in [Restart::Temporary, Restart::Transient] {
            let (spec, starts) = counted_spec(&Plan::new("a", &log));
            let worker = workers.start(spec.restart(restart)).await.unwrap();
            assert_eq!(Arc::strong_count(&starts), 2);
            ActorRef::stop(&worker);
            settle_restarts().await;
            assert_eq!(Arc::strong_count(&starts), 1, "{restart:?}");
            assert_eq!(starts.load(Ordering::SeqCst), 1);
        }
    });
}

/// The spec of a temporary child is dropped at its end; that of a transient one is kept for a
/// restart.
#[test]
fn do_not_save_child_specs_for_temporary_children_r12() {
    testing::run(async {
        let (system, log) = (System::new("test"), Log::default());
        let (trio, _) = trio(&system, &log).await;
        for (restart, is_kept) in [(Restart::Temporary, false), (Restart::Transient, true)] {
            let (spec, starts) = counted_spec(&Plan::new("d", &log));
            let worker = ActorRef::start_child(&trio, "d", spec.restart(restart))
                .await
                .unwrap();
            ActorRef::stop(&worker);
            settle_restarts().await;
            assert_eq!(
                Arc::strong_count(&starts),
                1 + usize::from(is_kept),
                "{restart:?}"
            );
            assert_eq!(
                ActorRef::count_children(&trio).await.specs,
                3 + usize::from(is_kept)
            );
            if is_kept {
                assert_eq!(ActorRef::restart_child(&trio, "d").await, Ok(()));
                assert_eq!(
                    starts.load(Ordering::SeqCst),
                    2,
                    "R12: a transient one can be started again"
                );
                ActorRef::terminate_child(&trio, "d").await.unwrap();
                ActorRef::delete_child(&trio, "d").await.unwrap();
                assert_eq!(Arc::strong_count(&starts), 1);
            }
        }
    });
}

#[test]
fn a_system_that_was_shut_down_keeps_no_specs() {
    testing::run(async {
        let (system, log) = (System::new("test"), Log::default());
        let (root, under_root) = counted_spec(&Plan::new("a", &log));
        let (dynamic, under_dynamic) = counted_spec(&Plan::new("b", &log));
        let (failing, failed) = counted_spec(&Plan::new("c", &log));
        drop(failing);
        let worker = system.spawn(root).await.unwrap();
        let workers = workers(&system, Workers::spec()).await;
        workers.start(dynamic).await.unwrap();
        system.shutdown().await.unwrap();
        settle_restarts().await;
        for starts in [under_root, under_dynamic, failed] {
            assert_eq!(Arc::strong_count(&starts), 1);
        }
        assert_eq!(worker.ping().await, Err(CallError::Gone));
    });
}
