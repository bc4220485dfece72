//! Inline calls: when a caller runs a method on its own thread, and that nothing else differs.

use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};

use quorate::prelude::*;
use quorate::sending::{InlineCalls, InlinePolicy};
use quorate::testing::{self, ActorWatch, Log, TestLease};
use tokio::runtime::{Builder, Runtime};
use tokio::task;

/// Panics when it is dropped.
pub struct PanicsOnDrop;

impl Drop for PanicsOnDrop {
    fn drop(&mut self) {
        panic!("dropped");
    }
}

/// Reports the task that runs its handlers.
#[actor(mailbox = 8)]
#[derive(Default)]
pub struct Reporter {
    recorded: Log<u64>,
}

#[actor(local)]
impl Reporter {
    #[init]
    fn new(recorded: Log<u64>) -> Self {
        Self { recorded }
    }

    /// Returns the task that runs this handler.
    pub fn task(&mut self) -> Option<task::Id> {
        task::try_id()
    }

    /// Returns the task that runs this handler after a yield.
    pub async fn task_later(&mut self) -> Option<task::Id> {
        task::yield_now().await;
        task::try_id()
    }

    /// Records `n`.
    pub fn record(&mut self, n: u64) -> u64 {
        self.recorded.add(n);
        n
    }

    /// Keeps the handler waiting for this long.
    pub async fn sleep(&mut self, time: Duration) {
        tokio::time::sleep(time).await;
    }

    /// Panics.
    pub fn crash(&mut self) {
        panic!("crashed");
    }

    /// Panics with a payload that panics again when it is dropped.
    pub fn crash_with_panicking_payload(&mut self) {
        std::panic::panic_any(PanicsOnDrop);
    }

    /// Stops the actor, and panics.
    pub fn stop_and_crash(&mut self, cx: &mut Context<Self>) {
        cx.stop();
        panic!("crashed");
    }

    /// Takes an argument whose drop panics.
    pub fn take(&mut self, argument: PanicsOnDrop) {
        std::mem::forget(argument);
    }

    /// Stops the actor, and replies.
    pub fn stop_and_reply(&mut self, cx: &mut Context<Self>) -> u64 {
        cx.stop();
        7
    }

    /// Blocks the thread for this long. Returns the task that runs this handler.
    pub fn block(&mut self, time: Duration) -> Option<task::Id> {
        std::thread::sleep(time);
        task::try_id()
    }

    /// Calls itself. Returns the result when the first poll has one.
    pub fn call_self(&mut self, me: ActorRef<Reporter>) -> Option<Result<u64, CallError>> {
        let mut call = std::pin::pin!(me.record(1).into_future());
        let waker = std::task::Waker::noop();
        match call
            .as_mut()
            .poll(&mut std::task::Context::from_waker(waker))
        {
            std::task::Poll::Ready(result) => Some(result),
            std::task::Poll::Pending => None,
        }
    }
}

fn system(policy: InlinePolicy) -> System {
    System::builder("test").inline_calls(policy).start()
}

async fn reporter(system: &System) -> (ActorRef<Reporter>, Log<u64>) {
    let recorded = Log::default();
    let spec = Reporter::spec(recorded.clone());
    (system.spawn(spec).await.unwrap(), recorded)
}

async fn idle_reporter(system: &System) -> ActorRef<Reporter> {
    let (reporter, _) = reporter(system).await;
    // Lets the actor finish its start, so that it is idle.
    task::yield_now().await;
    reporter
}

/// Calls the actor until a call runs inline.
async fn wait_until_inline(reporter: &ActorRef<Reporter>) {
    while reporter.task().await != Ok(task::try_id()) {
        task::yield_now().await;
    }
}

fn runtime_of_one_thread() -> Runtime {
    Builder::new_current_thread().enable_all().build().unwrap()
}

fn runtime_with_a_worker() -> Runtime {
    let mut builder = Builder::new_multi_thread();
    builder.worker_threads(1).enable_all().build().unwrap()
}

/// Runs a test in real time, in a task of its own: only tasks have an id.
fn run_in_real_time(test: impl Future<Output = ()> + Send + 'static) {
    let run = async { tokio::spawn(test).await.unwrap() };
    runtime_of_one_thread().block_on(run);
}

/// Runs a test in virtual time, in a task of its own: only tasks have an id.
fn run_in_task(test: impl Future<Output = ()> + Send + 'static) {
    testing::run(async { tokio::spawn(test).await.unwrap() });
}

#[test]
fn calls_to_an_idle_actor_run_inline_and_calls_to_a_busy_one_do_not() {
    run_in_task(async {
        let reporter = idle_reporter(&system(InlinePolicy::Always)).await;
        let me = task::try_id();
        assert_eq!(reporter.task().await, Ok(me));
        assert_eq!(reporter.task().await, Ok(me), "the actor is idle again");
        assert_ne!(
            reporter.task_later().await,
            Ok(me),
            "after a yield, the actor's own task runs it"
        );
        testing::settle().await;
        reporter.sleep(Duration::from_secs(1)).cast().unwrap();
        assert_ne!(
            reporter.task().await,
            Ok(me),
            "the actor is in the middle of a handler"
        );
    });
}

#[test]
fn an_inline_call_does_not_overtake_an_earlier_cast_of_its_caller() {
    run_in_task(async {
        let (reporter, recorded) = reporter(&system(InlinePolicy::Always)).await;
        for n in 0..100 {
            testing::settle().await;
            reporter.record(2 * n).cast().unwrap();
            reporter.record(2 * n + 1).await.unwrap();
        }
        assert_eq!(recorded.all(), (0..200).collect::<Vec<_>>());
    });
}

#[test]
fn a_panic_in_an_inline_call_ends_the_actor_and_not_the_caller() {
    run_in_task(async {
        let reporter = idle_reporter(&system(InlinePolicy::Always)).await;
        let mut watch = ActorWatch::of(&reporter);
        let crashed = reporter.crash().await;
        assert!(
            matches!(crashed, Err(CallError::Exited(ExitReason::Panic { .. }))),
            "{crashed:?}"
        );
        assert_eq!(reporter.record(1).await, Ok(1));
        assert!(matches!(watch.ended().await, ExitReason::Panic { .. }));
        watch.restarted().await;
    });
}

#[test]
fn a_panic_overrides_a_requested_stop_and_its_payload_may_panic_again() {
    run_in_task(async {
        let system = system(InlinePolicy::Always);
        let spec = Reporter::spec(Log::default()).restart(Restart::Transient);
        let reporter = system.spawn(spec).await.unwrap();
        for n in 0..2 {
            task::yield_now().await;
            let mut watch = ActorWatch::of(&reporter);
            let crashed = if n == 0 {
                reporter.stop_and_crash().await
            } else {
                reporter.crash_with_panicking_payload().await
            };
            assert!(
                matches!(crashed, Err(CallError::Exited(ExitReason::Panic { .. }))),
                "{crashed:?}"
            );
            assert_eq!(reporter.record(n).await, Ok(n));
            assert!(matches!(watch.ended().await, ExitReason::Panic { .. }));
            watch.restarted().await;
        }
    });
}

#[test]
fn an_argument_that_panics_on_drop_affects_no_other_call() {
    run_in_task(async {
        let system = system(InlinePolicy::Always);
        let reporter = idle_reporter(&system).await;
        let mut watch = ActorWatch::of(&reporter);
        reporter.sleep(Duration::from_secs(1)).cast().unwrap();
        let calls =
            async { tokio::join!(reporter.take(PanicsOnDrop), reporter.take(PanicsOnDrop)) };
        let kill = async {
            testing::settle().await;
            ActorRef::kill(&reporter);
        };
        let (called, ()) = tokio::join!(calls, kill);
        assert_eq!(
            called,
            (
                Err(CallError::Exited(ExitReason::Killed)),
                Err(CallError::Exited(ExitReason::Killed))
            )
        );
        watch.restarted().await;
        assert_eq!(reporter.record(1).await, Ok(1));
        assert!(system.spawn(Reporter::spec(Log::default())).await.is_ok());
    });
}

#[test]
fn a_call_is_sent_at_its_first_poll_even_without_cooperative_budget() {
    run_in_task(async {
        let (reporter, recorded) = reporter(&system(InlinePolicy::Always)).await;
        task::yield_now().await;
        for spent in 0..300 {
            let called = tokio::join!(
                biased;
                reporter.record(2 * spent),
                async { reporter.record(2 * spent + 1).cast() }
            );
            assert_eq!(called.0, Ok(2 * spent));
            called.1.unwrap();
            while task::coop::has_budget_remaining() && spent % 3 == 0 {
                reporter.record(9_999).await.unwrap();
            }
            task::yield_now().await;
        }
        let mut own = recorded.all();
        own.retain(|n| *n != 9_999);
        assert_eq!(own, (0..600).collect::<Vec<_>>());
    });
}

#[test]
fn a_call_with_a_timeout_of_zero_is_not_run() {
    run_in_task(async {
        let (reporter, recorded) = reporter(&system(InlinePolicy::Always)).await;
        task::yield_now().await;
        let late = reporter.record(1).timeout(Duration::ZERO).await;
        assert_eq!(late, Err(CallError::Timeout));
        testing::settle().await;
        assert_eq!(recorded.all(), Vec::<u64>::new());
    });
}

#[test]
fn a_task_that_has_entered_another_runtime_makes_no_inline_calls() {
    let (one, other) = (runtime_with_a_worker(), runtime_with_a_worker());
    one.block_on(async {
        tokio::spawn(async move {
            let reporter = idle_reporter(&system(InlinePolicy::Always)).await;
            wait_until_inline(&reporter).await;
            let there = task::block_in_place(|| other.block_on(async { reporter.task().await }));
            assert_ne!(there, Ok(task::try_id()));
            task::block_in_place(move || drop(other));
        })
        .await
        .unwrap();
    });
}

#[test]
fn an_actor_that_stops_itself_in_an_inline_call_replies_first() {
    run_in_task(async {
        let system = system(InlinePolicy::Always);
        let spec = Reporter::spec(Log::default()).restart(Restart::Transient);
        let reporter = system.spawn(spec).await.unwrap();
        testing::settle().await;
        let watch = ActorWatch::of(&reporter);
        assert_eq!(reporter.stop_and_reply().await, Ok(7));
        assert_eq!(reporter.record(1).await, Err(CallError::Gone));
        assert_eq!(watch.ended().await, ExitReason::Normal);
    });
}

#[test]
fn a_kill_after_an_inline_call_takes_effect() {
    run_in_task(async {
        let reporter = idle_reporter(&system(InlinePolicy::Always)).await;
        let mut watch = ActorWatch::of(&reporter);
        assert_eq!(reporter.record(1).await, Ok(1));
        ActorRef::kill(&reporter);
        assert_eq!(watch.ended().await, ExitReason::Killed);
        watch.restarted().await;
        assert_eq!(reporter.record(2).await, Ok(2));
    });
}

#[test]
fn a_call_of_an_actor_to_itself_fails_at_once_in_an_inline_call() {
    run_in_task(async {
        let reporter = idle_reporter(&system(InlinePolicy::Always)).await;
        let called = reporter.call_self(reporter.clone()).await;
        assert_eq!(called, Ok(Some(Err(CallError::SelfCall))));
    });
}

#[test]
fn a_loop_of_inline_calls_yields_to_other_tasks() {
    run_in_task(async {
        let reporter = idle_reporter(&system(InlinePolicy::Always)).await;
        let yields = Arc::new(AtomicU64::new(0));
        let other = tokio::spawn({
            let yields = Arc::clone(&yields);
            async move {
                loop {
                    yields.fetch_add(1, Ordering::Relaxed);
                    task::yield_now().await;
                }
            }
        });
        for n in 0..10_000 {
            reporter.record(n).await.unwrap();
        }
        other.abort();
        assert!(
            yields.load(Ordering::Relaxed) >= 10,
            "{yields:?} yields beside 10,000 calls"
        );
    });
}

#[test]
fn an_inline_call_that_takes_longer_than_its_timeout_gives_its_reply() {
    run_in_real_time(async {
        let reporter = idle_reporter(&system(InlinePolicy::Always)).await;
        wait_until_inline(&reporter).await;
        let late = reporter
            .block(Duration::from_millis(20))
            .timeout(Duration::from_millis(1))
            .await;
        assert!(late.is_ok(), "{late:?}");
        assert_eq!(reporter.record(1).await, Ok(1));
    });
}

#[test]
fn a_slow_actor_is_not_run_inline_until_it_is_fast_again() {
    run_in_real_time(async {
        let reporter = idle_reporter(&system(InlinePolicy::Measured)).await;
        let me = task::try_id();
        assert_ne!(reporter.task().await, Ok(me), "its speed is not known yet");
        wait_until_inline(&reporter).await;
        // At least one handler in 64 is measured: one of these.
        for _ in 0..64 {
            reporter.block(Duration::from_micros(100)).await.unwrap();
        }
        assert_ne!(reporter.task().await, Ok(me), "the actor counts as slow");
        for n in 0..64 {
            reporter.record(n).await.unwrap();
        }
        wait_until_inline(&reporter).await;
    });
}

#[test]
fn an_actor_with_inline_calls_off_or_with_a_lease_is_not_run_inline() {
    run_in_task(async {
        let system = system(InlinePolicy::Always);
        let me = task::try_id();
        let off = system
            .spawn(Reporter::spec(Log::default()).inline_calls(InlineCalls::Off))
            .await
            .unwrap();
        let lease = TestLease::default();
        let lease = lease.lease("reporter", 1);
        let singleton = system
            .spawn(Reporter::spec(Log::default()).lease(lease))
            .await
            .unwrap();
        testing::settle().await;
        for reporter in [off, singleton] {
            assert_ne!(reporter.task().await, Ok(me));
        }
    });
}

#[test]
fn a_caller_on_another_runtime_makes_no_inline_calls() {
    let other = runtime_with_a_worker();
    let reporter = other.block_on(async {
        let reporter = system(InlinePolicy::Always)
            .spawn(Reporter::spec(Log::default()))
            .await
            .unwrap();
        wait_until_inline(&reporter).await;
        reporter
    });
    runtime_of_one_thread().block_on(async {
        for _ in 0..10 {
            assert_ne!(reporter.task().await, Ok(task::try_id()));
        }
    });
}

/// Adds numbers.
#[actor(mailbox = 64)]
#[derive(Default)]
pub struct Sum(u64);

#[actor]
impl Sum {
    /// Adds `n` and returns the total.
    pub fn add(&mut self, n: u64) -> u64 {
        self.0 += n;
        self.0
    }

    /// Adds `n` after a yield, and returns the total.
    pub async fn add_later(&mut self, n: u64) -> u64 {
        task::yield_now().await;
        self.add(n)
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 4)]
async fn an_actor_is_never_run_by_two_threads_at_the_same_time() {
    const CALLERS: u64 = 16;
    const EACH: u64 = tests::round_count(2_000);
    for policy in [
        InlinePolicy::Always,
        InlinePolicy::Measured,
        InlinePolicy::Seeded(3),
    ] {
        let system = system(policy);
        let sum = system.spawn(Sum::spec()).await.unwrap();
        let callers: Vec<_> = (0..CALLERS)
            .map(|caller| {
                let sum = sum.clone();
                tokio::spawn(async move {
                    for n in 0..EACH {
                        match (caller + n) % 5 {
                            0 => drop(sum.add_later(1).await.unwrap()),
                            1 => {
                                while sum.add(1).cast().is_err() {
                                    task::yield_now().await;
                                }
                            }
                            _ => drop(sum.add(1).await.unwrap()),
                        }
                    }
                })
            })
            .collect();
        for caller in callers {
            caller.await.unwrap();
        }
        assert_eq!(sum.add(0).await, Ok(CALLERS * EACH), "{policy:?}");
    }
}
