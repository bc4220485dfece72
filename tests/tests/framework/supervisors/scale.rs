//! Many children: started, stopped, and crashing at random. Nothing of them is left afterwards.
//!
//! The ignored test prints times:
//! `cargo test --release -p tests --test framework supervisors::scale -- --ignored --nocapture`.

use std::time::{Duration, Instant};

use quorate::prelude::*;
use quorate::supervision::ChildCounts;
use quorate::testing::{self, settle};
use tests::crash_storm::{CrashStorm, FaultInjector, FlakyActor, leaked_names, supervisor_spec};
use tokio::runtime::Handle;

fn tasks() -> usize {
    Handle::current().metrics().num_alive_tasks()
}

/// Returns the number of tasks before a test.
///
/// A first waiting call starts the task that serves the timers of the runtime, so that it is
/// included.
async fn tasks_before(system: &System) -> usize {
    let child = system
        .spawn(FlakyActor::spec(FaultInjector::new(1, 0)))
        .await
        .unwrap();
    child.ping().cast().unwrap();
    child.ping().await.unwrap();
    assert!(system.terminate(&child).await);
    tokio::task::yield_now().await;
    tasks()
}

/// Timeout of a call that waits behind a million restarts.
const TIMEOUT: Duration = Duration::from_mins(10);

/// Returns the times that `number` children take to start, to be listed, to fail and to stop.
async fn start_stop(number: usize, restart: Restart) -> [Duration; 4] {
    let system = System::new("test");
    let before = tasks_before(&system).await;
    let supervisor = system.spawn(supervisor_spec()).await.unwrap();
    let faults = FaultInjector::new(1, 0);
    let start = Instant::now();
    let mut refs = Vec::with_capacity(number);
    for _ in 0..number {
        // On a slow machine, the last child waits longer for its turn than any fixed time.
        let spec = FlakyActor::spec(faults.clone()).shutdown(Shutdown::Infinity);
        refs.push(supervisor.start(spec.restart(restart)).await.unwrap());
    }
    let started = start.elapsed();
    let start = Instant::now();
    let counts = supervisor.count_children().await;
    let listed = start.elapsed();
    assert_eq!((counts.specs, counts.active), (number, number));
    assert!(faults.clones() > number);
    let start = Instant::now();
    for child in &refs {
        child.fail().cast().unwrap();
    }
    let comes_back = restart != Restart::Temporary;
    for child in &refs {
        // The first call is answered by the failing incarnation or by the next one.
        let _ = child.ping().timeout(TIMEOUT).await;
        assert_eq!(child.ping().timeout(TIMEOUT).await.is_ok(), comes_back);
    }
    let failed = start.elapsed();
    let left = if comes_back { number } else { 0 };
    assert_eq!(supervisor.count_children().await.specs, left);
    let start = Instant::now();
    assert!(system.terminate(&supervisor).await);
    let stopped = start.elapsed();
    drop(refs);
    tokio::task::yield_now().await;
    assert_eq!(faults.clones(), 1, "an actor or its spec is left");
    assert_eq!(tasks(), before, "a task is left");
    system.shutdown().await.unwrap();
    [started, listed, failed, stopped]
}

/// A thousand permanent children start, restart and stop, and leave no task and no spec.
#[tokio::test]
async fn scale_start_stop_many_children() {
    start_stop(1_000, Restart::Permanent).await;
}

/// A thousand temporary children start and fail, and leave no task and no spec.
#[tokio::test]
async fn simple_one_for_one_scale_many_temporary_children_r12() {
    start_stop(1_000, Restart::Temporary).await;
}

#[tokio::test]
#[ignore = "slow: .ci/run many-children"]
async fn scale_start_stop_up_to_a_million_children() {
    for restart in [Restart::Permanent, Restart::Temporary] {
        for number in [10_000, 100_000, 1_000_000] {
            let times = start_stop(number, restart).await;
            let each = times.map(|time| time.as_nanos() / number as u128);
            println!(
                "{restart:?} {number}: {times:?} to start, list, fail, stop; {each:?} ns each"
            );
        }
    }
}

#[test]
fn a_crash_storm_of_ten_thousand_children_ends_no_supervisor_and_leaves_nothing_behind() {
    const CHILDREN: usize = 10_000;
    testing::run(async {
        let system = System::new("test");
        let before = tasks_before(&system).await;
        let names = leaked_names(100);
        let faults = FaultInjector::new(42, 8);
        let storm = CrashStorm::start(&system, CHILDREN, &names, &faults).await;
        let CrashStorm {
            supervisor, refs, ..
        } = &storm;
        let pinned = ActorRef::pin(supervisor);
        let failures = storm.run_for(Duration::from_secs(10)).await;
        assert!(failures > 20_000, "{failures}");
        assert!(
            ActorRef::is_alive(&pinned),
            "the supervisor has not been restarted"
        );
        let counts = supervisor.count_children().await;
        assert_eq!((counts.specs, counts.active), (CHILDREN, CHILDREN));
        for child in refs {
            assert!(child.ping().await.is_ok());
        }
        for (name, child) in names.iter().zip(refs) {
            assert_eq!(system.whereis(*name).as_ref(), Some(child));
        }
        assert!(system.terminate(supervisor).await);
        settle().await;
        assert_eq!(tasks(), before, "a task is left");
        assert!(
            names.iter().all(|name| system.whereis(*name).is_none()),
            "a name is left"
        );
        assert_eq!(supervisor.count_children().await, ChildCounts::default());
        drop(storm);
        assert_eq!(faults.clones(), 1, "an actor or its spec is left");
        system.shutdown().await.unwrap();
    });
}
