//! Management of children at run time, under the names of OTP's `supervisor_SUITE`: start,
//! terminate, restart, delete, list and count.
//!
//! The rules R1 to R42 are in `docs/internals/supervision-rules.md`.
//!
//! | Case | Difference |
//! |-|-|
//! | `child_specs`, the shapes of a map | not applicable: a spec is typed; invalid ids and policies are refused when the tree is built |
//! | `get_childspec` | not applicable: the spec holds a closure, which cannot be compared with another |
//! | `child_adm_simple`, restart and delete | not applicable: the handle of a [`DynamicSupervisor`] has neither |
//! | `count_children_memory` | `do_not_save_start_parameters_for_temporary_children` in `dynamic.rs` |

use std::time::Duration;

use quorate::StartError;
use quorate::prelude::*;
use quorate::supervision::{ChildError, ChildKind, ChildStatus, DynamicSupervisor, RestartError};
use quorate::testing::{self, Log};
use tests::workers::{
    Plan, Tree, Trio, Worker, dynamic, plans, settle_restarts, statuses, trio, trio_spec,
};

#[test]
fn child_adm_r21_r22_terminate_restart_delete_start() {
    testing::run(async {
        let (system, log) = (System::new("test"), Log::default());
        let (trio, plans) = trio(&system, &log).await;
        let child_error = |error| Err(RestartError::Child(error));
        assert_eq!(
            ActorRef::restart_child(&trio, "b").await,
            child_error(ChildError::Running)
        );
        assert_eq!(
            ActorRef::delete_child(&trio, "b").await,
            Err(ChildError::Running)
        );
        assert_eq!(ActorRef::terminate_child(&trio, "b").await, Ok(()));
        assert_eq!(
            log.take(),
            ["b was shut down", "b ended"],
            "the child has ended when the request is answered"
        );
        assert_eq!(ActorRef::terminate_child(&trio, "b").await, Ok(()), "again");
        assert_eq!(ActorRef::restart_child(&trio, "b").await, Ok(()));
        assert_eq!(
            trio.b.ping().await,
            Ok(()),
            "the ref leads to the next incarnation"
        );
        ActorRef::terminate_child(&trio, "b").await.unwrap();
        assert_eq!(ActorRef::delete_child(&trio, "b").await, Ok(()));
        assert_eq!(
            ActorRef::delete_child(&trio, "b").await,
            Err(ChildError::NotFound)
        );
        assert_eq!(
            ActorRef::terminate_child(&trio, "b").await,
            Err(ChildError::NotFound)
        );
        assert_eq!(
            ActorRef::restart_child(&trio, "b").await,
            child_error(ChildError::NotFound)
        );
        let b = ActorRef::start_child(&trio, "b", plans[1].spec())
            .await
            .unwrap();
        assert_eq!(b.ping().await, Ok(()));
        let ids: Vec<_> = statuses(&trio)
            .await
            .into_iter()
            .map(|(id, _)| id)
            .collect();
        assert_eq!(ids, ["a", "c", "b"], "the new child is last");
        system.shutdown().await.unwrap();
        assert_eq!(
            ActorRef::terminate_child(&trio, "a").await,
            Err(ChildError::Gone)
        );
        assert_eq!(
            ActorRef::restart_child(&trio, "a").await,
            child_error(ChildError::Gone)
        );
        let gone = ActorRef::start_child(&trio, "d", plans[1].spec())
            .await
            .err();
        assert_eq!(gone, Some(StartError::SupervisorGone));
        assert!(ActorRef::which_children(&trio).await.is_empty());
    });
}

#[test]
fn child_adm_r21_a_restarting_child_can_be_neither_restarted_nor_deleted() {
    testing::run(async {
        let (system, log) = (System::new("test"), Log::default());
        let [a, b, c] = plans(&log);
        let minute =
            quorate::lifecycle::Backoff::new(Duration::from_mins(1), Duration::from_mins(1));
        let spec = Trio::spec(a.spec(), b.spec().backoff(minute), c.spec());
        let trio = system.spawn(spec).await.unwrap();
        trio.b.fail().await.unwrap();
        settle_restarts().await;
        assert_eq!(statuses(&trio).await[1], ("b".to_owned(), None));
        let restarting = Err(RestartError::Child(ChildError::Restarting));
        assert_eq!(ActorRef::restart_child(&trio, "b").await, restarting);
        assert_eq!(
            ActorRef::delete_child(&trio, "b").await,
            Err(ChildError::Restarting)
        );
        assert_eq!(ActorRef::terminate_child(&trio, "b").await, Ok(()));
        assert_eq!(ActorRef::restart_child(&trio, "b").await, Ok(()));
    });
}

#[test]
fn child_adm_simple_a_ref_names_the_child_to_terminate() {
    testing::run(async {
        let (system, log) = (System::new("test"), Log::default());
        let workers = system
            .spawn(DynamicSupervisor::<Worker>::spec())
            .await
            .unwrap();
        let [a, b, _] = plans(&log);
        let (a, b) = (
            workers.start(a.spec()).await.unwrap(),
            workers.start(b.spec()).await.unwrap(),
        );
        assert_eq!(workers.terminate(&a).await, Ok(()));
        assert_eq!(workers.terminate(&a).await, Err(ChildError::NotFound));
        assert_eq!(a.ping().await, Err(CallError::Gone));
        assert_eq!(b.ping().await, Ok(()));
        let other = system.spawn(Plan::new("d", &log).spec()).await.unwrap();
        assert_eq!(workers.terminate(&other).await, Err(ChildError::NotFound));
        assert_eq!(workers.count_children().await.specs, 1);
    });
}

#[test]
fn child_specs_r10_a_known_id_is_already_started_or_already_present() {
    testing::run(async {
        let (system, log) = (System::new("test"), Log::default());
        let (trio, _) = trio(&system, &log).await;
        let other = Plan::new("d", &log);
        let started = ActorRef::start_child(&trio, "b", other.spec()).await.err();
        assert_eq!(
            started,
            Some(StartError::AlreadyStarted(ActorRef::id(&trio.b)))
        );
        ActorRef::terminate_child(&trio, "b").await.unwrap();
        let present = ActorRef::start_child(&trio, "b", other.spec()).await.err();
        assert_eq!(present, Some(StartError::AlreadyPresent));
        assert_eq!(trio.a.ping().await, Ok(()));
    });
}

#[test]
fn already_started_outside_supervisor_a_taken_name_is_refused() {
    testing::run(async {
        static NAME: Name<Worker> = Name::new("taken");
        let (system, log) = (System::new("test"), Log::default());
        let (trio, plans) = trio(&system, &log).await;
        let owner = system
            .spawn(Plan::new("owner", &log).spec().name(NAME))
            .await
            .unwrap();
        let [a, b, c] = &plans;
        let taken = Some(StartError::NameTaken("taken"));
        assert_eq!(
            ActorRef::start_child(&trio, "d", a.spec().name(NAME))
                .await
                .err(),
            taken
        );
        let tree = Trio::spec(a.spec(), b.spec(), c.spec().name(NAME));
        assert_eq!(system.spawn(tree).await.err(), taken);
        assert_eq!(system.whereis(NAME), Some(owner.clone()));
        assert_eq!(owner.ping().await, Ok(()));
        assert_eq!(ActorRef::count_children(&trio).await.specs, 3);
    });
}

#[test]
fn child_specs_r10_a_known_id_is_reported_before_a_taken_name() {
    testing::run(async {
        static NAME: Name<Worker> = Name::new("worker");
        let (system, log) = (System::new("test"), Log::default());
        let (trio, _) = trio(&system, &log).await;
        let plan = Plan::new("d", &log);
        let add = || ActorRef::start_child(&trio, "d", plan.spec().name(NAME));
        let worker = add().await.unwrap();
        assert_eq!(
            add().await.err(),
            Some(StartError::AlreadyStarted(ActorRef::id(&worker)))
        );
        ActorRef::terminate_child(&trio, "d").await.unwrap();
        assert_eq!(add().await.err(), Some(StartError::AlreadyPresent));
        let other = ActorRef::start_child(&trio, "e", plan.spec().name(NAME)).await;
        assert_eq!(other.err(), Some(StartError::NameTaken("worker")));
    });
}

#[test]
fn which_children_r23_lists_each_status_in_start_order() {
    testing::run(async {
        let (system, log) = (System::new("test"), Log::default());
        let minute =
            quorate::lifecycle::Backoff::new(Duration::from_mins(1), Duration::from_mins(1));
        let [a, b, c] = plans(&log);
        let spec = Trio::spec(a.spec(), b.spec().backoff(minute), c.spec());
        let trio = system.spawn(spec).await.unwrap();
        trio.b.fail().await.unwrap();
        ActorRef::terminate_child(&trio, "c").await.unwrap();
        settle_restarts().await;
        let children = ActorRef::which_children(&trio).await;
        let seen: Vec<_> = children
            .iter()
            .map(|child| (&*child.id, child.kind, child.status))
            .collect();
        let runs = ChildStatus::Running(ActorRef::id(&trio.a));
        let expected = [
            ("a", ChildKind::Worker, runs),
            ("b", ChildKind::Worker, ChildStatus::Restarting),
            ("c", ChildKind::Worker, ChildStatus::Stopped),
        ];
        assert_eq!(seen, expected);
        assert!(children[0].actor.ends_with("Worker"));
        let (dynamic, d) = (dynamic(&system).await, Plan::new("d", &log));
        let worker = dynamic.start(d.spec()).await.unwrap();
        let children = dynamic.which_children().await;
        assert_eq!(children.len(), 1);
        assert_eq!(
            children[0].status,
            ChildStatus::Running(ActorRef::id(&worker))
        );
    });
}

#[test]
fn count_children_r23_counts_specs_active_supervisors_and_workers() {
    testing::run(async {
        let (system, log) = (System::new("test"), Log::default());
        let (trio, plans) = trio(&system, &log).await;
        let numbers = |counts: quorate::supervision::ChildCounts| {
            (
                counts.specs,
                counts.active,
                counts.supervisors,
                counts.workers,
            )
        };
        let count = async || numbers(ActorRef::count_children(&trio).await);
        assert_eq!(count().await, (3, 3, 0, 3));
        ActorRef::terminate_child(&trio, "b").await.unwrap();
        assert_eq!(count().await, (3, 2, 0, 3));
        ActorRef::delete_child(&trio, "b").await.unwrap();
        assert_eq!(count().await, (2, 2, 0, 2));
        let temporary = plans[1].spec().restart(Restart::Temporary);
        let b = ActorRef::start_child(&trio, "b", temporary).await.unwrap();
        assert_eq!(count().await, (3, 3, 0, 3));
        b.fail().await.unwrap();
        settle_restarts().await;
        assert_eq!(count().await, (2, 2, 0, 2));
    });
}

#[test]
fn count_children_supervisor_r23_counts_supervisors_apart() {
    testing::run(async {
        let (system, log) = (System::new("test"), Log::default());
        let top = Plan::new("top", &log);
        let tree = system
            .spawn(Tree::spec(top.spec(), trio_spec(&plans(&log))))
            .await
            .unwrap();
        let counts = ActorRef::count_children(&tree).await;
        assert_eq!(
            (
                counts.specs,
                counts.active,
                counts.supervisors,
                counts.workers
            ),
            (2, 2, 1, 1)
        );
        ActorRef::terminate_child(&tree, "trio").await.unwrap();
        let counts = ActorRef::count_children(&tree).await;
        assert_eq!(
            (
                counts.specs,
                counts.active,
                counts.supervisors,
                counts.workers
            ),
            (2, 1, 1, 1)
        );
    });
}

#[test]
fn count_restarting_children_r23_as_specs_but_not_as_active() {
    testing::run(async {
        let (system, log) = (System::new("test"), Log::default());
        let workers = system
            .spawn(DynamicSupervisor::<Worker>::spec().intensity(1_000_000, Duration::from_secs(5)))
            .await
            .unwrap();
        let plans = plans(&log);
        let mut refs = Vec::new();
        for plan in &plans {
            refs.push(workers.start(plan.spec()).await.unwrap());
        }
        for (ended, worker) in refs.iter().enumerate() {
            plans[ended].fail(u32::MAX);
            worker.fail().await.unwrap();
            settle_restarts().await;
            let counts = workers.count_children().await;
            assert_eq!((counts.specs, counts.active), (3, 2 - ended));
        }
        for plan in &plans {
            plan.fail(0);
        }
        settle_restarts().await;
        assert_eq!(workers.count_children().await.active, 3);
    });
}
