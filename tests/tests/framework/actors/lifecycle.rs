//! Life of an actor from start to end: stop and kill, the `stopped` hook, timers, pinned refs,
//! names, and the memory of start arguments.

use std::sync::Arc;
use std::time::Duration;

use quorate::prelude::*;
use quorate::testing::{self, Log, settle};
use tokio::time::Instant;

/// Logs the moment at which the actor's state is dropped.
struct Dropped(Log);

impl Drop for Dropped {
    fn drop(&mut self) {
        self.0.add("dropped");
    }
}

/// Logs its messages and its end.
#[actor(restart = temporary)]
pub struct Worker {
    log: Log,
    /// Logs the drop of the state.
    #[allow(dead_code)]
    dropped: Dropped,
}

#[actor(local)]
impl Worker {
    #[init]
    fn new(log: Log) -> Self {
        Self {
            dropped: Dropped(log.clone()),
            log,
        }
    }

    /// Logs this text.
    pub fn note(&mut self, what: String) {
        self.log.add(what);
    }

    /// Sleeps for this long, then logs "slept".
    pub async fn sleep(&mut self, time: Duration) {
        tokio::time::sleep(time).await;
        self.log.add("slept");
    }

    /// Panics.
    pub fn crash(&mut self) {
        panic!("crashed");
    }

    /// Ends this incarnation as failed.
    pub fn fail(&mut self, cx: &mut Context<Self>) {
        cx.fail("cannot go on");
    }

    /// Sends itself a message that arrives after a second.
    pub fn cast_to_itself_later(&mut self, cx: &mut Context<Self>) {
        cx.me()
            .note("delayed".to_owned())
            .after(Duration::from_secs(1));
    }

    #[stopped]
    fn stopped(&mut self, reason: &ExitReason) {
        self.log.add(format!("stopped: {reason}"));
    }
}

async fn worker(system: &System) -> (ActorRef<Worker>, Log) {
    let log = Log::default();
    (system.spawn(Worker::spec(log.clone())).await.unwrap(), log)
}

#[test]
fn r40_the_stopped_hook_runs_on_stop_failure_panic_and_shutdown_before_the_state_is_dropped() {
    testing::run(async {
        let system = System::new("test");
        let (stopped, stopped_log) = worker(&system).await;
        ActorRef::stop(&stopped);
        assert_eq!(ActorRef::exited(&stopped).await, ExitReason::Normal);
        assert_eq!(stopped_log.all(), ["stopped: stopped", "dropped"]);

        let (failed, failed_log) = worker(&system).await;
        failed.fail().await.unwrap();
        settle().await;
        assert_eq!(
            failed_log.all(),
            ["stopped: failed: cannot go on", "dropped"]
        );

        let (panicked, panicked_log) = worker(&system).await;
        assert!(panicked.crash().await.is_err());
        settle().await;
        let log = panicked_log.all();
        assert!(
            log[0].starts_with("stopped: panicked at") && log[0].ends_with(": crashed"),
            "{log:?}"
        );
        assert_eq!(log[1], "dropped");

        let (_shut, shut_log) = worker(&system).await;
        system.shutdown().await.unwrap();
        assert_eq!(shut_log.all(), ["stopped: was shut down", "dropped"]);
    });
}

#[test]
fn r40_the_stopped_hook_does_not_run_on_a_kill() {
    testing::run(async {
        let system = System::new("test");
        let (worker, log) = worker(&system).await;
        ActorRef::kill(&worker);
        assert_eq!(ActorRef::exited(&worker).await, ExitReason::Killed);
        assert_eq!(log.all(), ["dropped"]);
    });
}

#[test]
fn a_stop_waits_for_the_running_handler_and_overtakes_queued_messages() {
    testing::run(async {
        let system = System::new("test");
        let (worker, log) = worker(&system).await;
        let (slept, noted, ()) = tokio::join!(
            worker.sleep(Duration::from_secs(2)),
            worker.note("behind".into()),
            async {
                settle().await;
                ActorRef::stop(&worker);
            }
        );
        assert_eq!(slept, Ok(()));
        assert_eq!(noted, Err(CallError::Exited(ExitReason::Normal)));
        assert_eq!(log.all(), ["slept", "stopped: stopped", "dropped"]);
    });
}

#[test]
fn a_kill_cancels_the_handler_at_its_await_and_fails_the_call() {
    testing::run(async {
        let system = System::new("test");
        let (worker, log) = worker(&system).await;
        let start = Instant::now();
        let (slept, ()) = tokio::join!(worker.sleep(Duration::from_secs(4)), async {
            testing::advance(Duration::from_secs(1)).await;
            ActorRef::kill(&worker);
        });
        assert_eq!(slept, Err(CallError::Exited(ExitReason::Killed)));
        assert_eq!(start.elapsed(), Duration::from_secs(1));
        assert_eq!(log.all(), ["dropped"]);
    });
}

#[test]
fn a_timer_ends_with_the_incarnation_that_started_it() {
    testing::run(async {
        let system = System::new("test");
        let log = Log::default();
        let worker = system
            .spawn(Worker::spec(log.clone()).restart(Restart::Permanent))
            .await
            .unwrap();
        worker.cast_to_itself_later().await.unwrap();
        assert!(worker.crash().await.is_err());
        assert_eq!(worker.note("again".into()).await, Ok(()));
        testing::advance(Duration::from_secs(2)).await;
        assert!(
            !log.all().contains(&"delayed".to_owned()),
            "{:?}",
            log.all()
        );
        worker.cast_to_itself_later().await.unwrap();
        testing::advance(Duration::from_secs(2)).await;
        assert!(log.all().contains(&"delayed".to_owned()));
    });
}

#[test]
fn a_pinned_ref_reaches_one_incarnation_only() {
    testing::run(async {
        let system = System::new("test");
        let log = Log::default();
        let worker = system
            .spawn(Worker::spec(log.clone()).restart(Restart::Permanent))
            .await
            .unwrap();
        let pinned = ActorRef::pin(&worker);
        assert_eq!(pinned.note("pinned".into()).await, Ok(()));
        assert!(worker.crash().await.is_err());
        assert_eq!(worker.note("again".into()).await, Ok(()));
        assert_eq!(pinned.note("lost".into()).await, Err(CallError::Gone));
        assert!(!ActorRef::is_alive(&pinned));
        assert!(ActorRef::is_alive(&worker));
        let again = ActorRef::pin(&pinned);
        assert!(!ActorRef::is_alive(&again), "a pin is for one incarnation");
    });
}

static NAME: Name<Worker> = Name::new("worker");
static OTHER_TYPE: Name<Clock> = Name::new("worker");

#[test]
fn r34_r35_a_name_is_unique_typed_kept_across_restarts_and_freed_at_the_end() {
    testing::run(async {
        let system = System::new("test");
        let spec = || Worker::spec(Log::default()).name(NAME);
        let worker = system
            .spawn(spec().restart(Restart::Permanent))
            .await
            .unwrap();
        assert_eq!(system.whereis(NAME).as_ref(), Some(&worker));
        assert!(system.whereis(OTHER_TYPE).is_none());
        assert_eq!(
            system.spawn(spec()).await.err(),
            Some(quorate::StartError::NameTaken("worker"))
        );
        assert!(worker.crash().await.is_err());
        assert_eq!(system.whereis(NAME).as_ref(), Some(&worker));
        system.terminate(&worker).await;
        assert!(system.whereis(NAME).is_none());
        assert_ne!(system.spawn(spec()).await.unwrap(), worker);
    });
}

/// Logs its ticks.
#[actor]
pub struct Clock {
    log: Log,
    start: Instant,
}

#[actor(local)]
impl Clock {
    #[init]
    fn new(log: Log) -> Self {
        Self {
            log,
            start: Instant::now(),
        }
    }

    #[tick(every = "1s")]
    fn second(&mut self) {
        self.log
            .add(format!("second at {:?}", self.start.elapsed()));
    }

    #[tick(every = "1500ms")]
    async fn longer(&mut self) {
        tokio::time::sleep(Duration::from_millis(1)).await;
        self.log
            .add(format!("longer at {:?}", self.start.elapsed()));
    }
}

#[test]
fn each_tick_comes_at_its_own_period() {
    testing::run(async {
        let log = Log::default();
        let _clock = System::new("test")
            .spawn(Clock::spec(log.clone()))
            .await
            .unwrap();
        testing::advance(Duration::from_millis(2100)).await;
        assert_eq!(
            log.all(),
            ["second at 1s", "longer at 1.501s", "second at 2s"]
        );
    });
}

#[test]
fn a_ref_to_an_ended_actor_keeps_no_start_arguments() {
    testing::run(async {
        let (system, args) = (System::new("test"), Arc::new(()));
        // A transient actor may start again, so it keeps its arguments until it is gone.
        for (restart, clones, is_killed) in [
            (Restart::Transient, 2, false),
            (Restart::Temporary, 1, true),
        ] {
            let log = Log::default();
            let arguments = Arc::clone(&args);
            let spec = ChildSpec::<Worker>::new(move || {
                let _ = &arguments;
                Worker {
                    log: log.clone(),
                    dropped: Dropped(log.clone()),
                }
            });
            let worker = system.spawn(spec.restart(restart)).await.unwrap();
            assert_eq!(Arc::strong_count(&args), clones);
            if is_killed {
                ActorRef::kill(&worker);
            } else {
                ActorRef::stop(&worker);
            }
            ActorRef::gone(&worker).await;
            settle().await;
            assert_eq!(Arc::strong_count(&args), 1);
            drop(worker);
        }
    });
}

/// Sums up its start arguments, and drops them.
#[actor]
pub struct Adder {
    sum: u64,
}

#[actor(local)]
impl Adder {
    #[init]
    fn new(arguments: Arc<()>, words: Vec<u64>, more: [u64; 4]) -> Self {
        drop(arguments);
        let sum = words.iter().chain(&more).sum();
        Self { sum }
    }

    /// Returns the sum of the start arguments.
    pub fn sum(&mut self) -> u64 {
        self.sum
    }

    /// Panics.
    pub fn crash(&mut self) {
        panic!("crashed");
    }
}

#[test]
fn a_temporary_actor_keeps_no_start_arguments() {
    testing::run(async {
        let (system, arguments) = (System::new("test"), Arc::new(()));
        let spec =
            |restart| Adder::spec(Arc::clone(&arguments), vec![1, 2], [3; 4]).restart(restart);
        for (restart, clones) in [
            (Restart::Permanent, 2),
            (Restart::Transient, 2),
            (Restart::Temporary, 1),
        ] {
            let adder = system.spawn(spec(restart)).await.unwrap();
            assert_eq!(Arc::strong_count(&arguments), clones, "{restart:?}");
            assert_eq!(adder.sum().await.unwrap(), 15);
            assert!(system.terminate(&adder).await);
            assert_eq!(Arc::strong_count(&arguments), 1, "{restart:?}");
        }
    });
}

#[test]
fn a_start_function_may_capture_values_of_any_size() {
    testing::run(async {
        let (system, arguments) = (System::new("test"), Arc::new(()));
        let (a, b, c) = (Arc::clone(&arguments), 7_u64, [1_u64; 8]);
        let captures_nothing = ChildSpec::<Adder>::new(|| Adder { sum: 1 });
        let captures_two_words = ChildSpec::<Adder>::new(move || Adder {
            sum: b + u64::from(Arc::strong_count(&a) == 0),
        });
        let a = Arc::clone(&arguments);
        let captures_many_words = ChildSpec::<Adder>::new_async(move || {
            let sum = c.iter().sum::<u64>() + u64::from(Arc::strong_count(&a) == 0);
            async move { Adder { sum } }
        });
        for (spec, sum) in [
            (captures_nothing, 1),
            (captures_two_words, 7),
            (captures_many_words, 8),
        ] {
            let specs = [spec.clone(), spec];
            for spec in specs {
                let adder = system.spawn(spec).await.unwrap();
                assert_eq!(adder.sum().await.unwrap(), sum);
                assert!(adder.crash().await.is_err());
                assert_eq!(adder.sum().await.unwrap(), sum, "started again");
                assert!(system.terminate(&adder).await);
            }
        }
        assert_eq!(Arc::strong_count(&arguments), 1);
    });
}
