//! Assistance by waiting tasks: a task that waits for room in a mailbox, or for the end of an
//! actor, runs the actors that are queued on its thread.

use std::pin::pin;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::task::Poll;

use quorate::prelude::*;
use quorate::sending::{InlineCalls, InlinePolicy};
use quorate::testing::{self, Log};
use tokio::sync::oneshot;
use tokio::task;

/// Records the numbers that it receives, and the task that runs each handler.
#[actor(mailbox = 8, restart = temporary)]
pub struct Recorder {
    seen: Log<u64>,
    run_by: Log<Option<task::Id>>,
}

#[actor(local)]
impl Recorder {
    #[init]
    fn new(seen: Log<u64>, run_by: Log<Option<task::Id>>) -> Self {
        Self { seen, run_by }
    }

    /// Records `n`.
    pub fn record(&mut self, n: u64) {
        self.seen.add(n);
        self.run_by.add(task::try_id());
    }

    /// Blocks the thread for this long, then records `n`.
    pub fn block_and_record(&mut self, n: u64, time: Duration) {
        spin(time);
        self.record(n);
    }

    /// Blocks the thread for 1 ms in each of this many polls, and records each.
    pub async fn block_in_each_poll(&mut self, polls: u64) {
        for n in 0..polls {
            self.block_and_record(n, Duration::from_millis(1));
            task::yield_now().await;
        }
    }

    #[stopped]
    fn end(&mut self, _: &ExitReason) {
        self.run_by.add(task::try_id());
    }
}

/// Running [`Recorder`] and its records.
struct RunningRecorder {
    actor: ActorRef<Recorder>,
    seen: Log<u64>,
    run_by: Log<Option<task::Id>>,
}

async fn start_recorder(policy: InlinePolicy, inline_calls: InlineCalls) -> RunningRecorder {
    start_recorder_in(
        &System::builder("test").inline_calls(policy).start(),
        inline_calls,
    )
    .await
}

async fn start_recorder_in(system: &System, inline_calls: InlineCalls) -> RunningRecorder {
    let (seen, run_by) = (Log::default(), Log::default());
    let spec = Recorder::spec(seen.clone(), run_by.clone()).inline_calls(inline_calls);
    let actor = system.spawn(spec).await.unwrap();
    // Lets the actor finish its start, so that it is idle.
    task::yield_now().await;
    RunningRecorder {
        actor,
        seen,
        run_by,
    }
}

/// Blocks the thread for this long.
fn spin(time: Duration) {
    let start = std::time::Instant::now();
    while start.elapsed() < time {}
}

/// Polls the future once.
async fn first_poll<F: Future>(future: F) -> Poll<F::Output> {
    let mut future = pin!(future);
    std::future::poll_fn(|cx| Poll::Ready(future.as_mut().poll(cx))).await
}

/// Runs a test in virtual time, in a task of its own: only tasks have an id.
fn run_in_task(test: impl Future<Output = ()> + Send + 'static) {
    testing::run(async { tokio::spawn(test).await.unwrap() });
}

/// Runs a test in real time, in a task of its own: work is charged by the time that it takes, and
/// virtual time stands still while code runs.
fn run_in_real_time(test: impl Future<Output = ()> + Send + 'static) {
    let runtime = tokio::runtime::Builder::new_current_thread()
        .enable_all()
        .build()
        .unwrap();
    runtime.block_on(async { tokio::spawn(test).await.unwrap() });
}

#[test]
fn a_sender_runs_the_receiver_instead_of_waiting_for_room() {
    run_in_task(async {
        let recorder = start_recorder(InlinePolicy::Always, InlineCalls::Auto).await;
        for round in 0..10 {
            for n in 0..8 {
                recorder.actor.record(9 * round + n).cast().unwrap();
            }
            recorder.run_by.take();
            let sent = first_poll(recorder.actor.record(9 * round + 8).cast_when_room()).await;
            assert!(matches!(sent, Poll::Ready(Ok(()))), "{round}: {sent:?}");
            assert_eq!(recorder.run_by.all(), [task::try_id(); 8]);
            while recorder.seen.all().len() < 9 * round as usize + 9 {
                task::yield_now().await;
            }
        }
        assert_eq!(recorder.seen.all(), (0..90).collect::<Vec<_>>());
    });
}

#[test]
fn without_inline_calls_a_sender_waits_for_room() {
    run_in_task(async {
        for (policy, inline_calls) in [
            (InlinePolicy::Never, InlineCalls::Auto),
            (InlinePolicy::Always, InlineCalls::Off),
        ] {
            let recorder = start_recorder(policy, inline_calls).await;
            for n in 0..8 {
                recorder.actor.record(n).cast().unwrap();
            }
            let sent = first_poll(recorder.actor.record(8).cast_when_room()).await;
            assert!(sent.is_pending(), "{policy:?} {inline_calls:?}: {sent:?}");
            recorder.actor.record(9).cast_when_room().await.unwrap();
            while recorder.seen.all().len() < 9 {
                task::yield_now().await;
            }
            assert_eq!(recorder.seen.all(), [0, 1, 2, 3, 4, 5, 6, 7, 9]);
            assert!(!recorder.run_by.all().contains(&task::try_id()));
        }
    });
}

#[test]
fn an_actor_with_inline_calls_off_is_not_run_by_a_waiting_sender() {
    run_in_task(async {
        let system = System::builder("test")
            .inline_calls(InlinePolicy::Always)
            .start();
        let off = start_recorder_in(&system, InlineCalls::Off).await;
        let on = start_recorder_in(&system, InlineCalls::Auto).await;
        // This cast makes the actor the first in the queue of this thread.
        off.actor.record(0).cast().unwrap();
        for n in 0..100 {
            on.actor.record(n).cast_when_room().await.unwrap();
        }
        while off.seen.all().is_empty() || on.seen.all().len() < 100 {
            task::yield_now().await;
        }
        assert_eq!(on.seen.all(), (0..100).collect::<Vec<_>>());
        assert!(!off.run_by.all().contains(&task::try_id()));
    });
}

#[test]
fn a_loop_of_casts_yields_to_other_tasks() {
    run_in_task(async {
        let recorder = start_recorder(InlinePolicy::Always, InlineCalls::Auto).await;
        let sent = Arc::new(AtomicU64::new(0));
        let sent_before_other_task = {
            let sent = Arc::clone(&sent);
            tokio::spawn(async move { sent.load(Ordering::Relaxed) })
        };
        for n in 0..100_000 {
            recorder.actor.record(n).cast_when_room().await.unwrap();
            sent.store(n, Ordering::Relaxed);
        }
        let sent_before_other_task = sent_before_other_task.await.unwrap();
        assert!(
            sent_before_other_task <= 10_000,
            "after {sent_before_other_task}"
        );
    });
}

#[test]
fn a_waiting_task_runs_actors_for_half_a_millisecond_before_it_yields() {
    run_in_real_time(async {
        let recorder = start_recorder(InlinePolicy::Always, InlineCalls::Auto).await;
        let casts = async {
            for n in 0..1000 {
                recorder
                    .actor
                    .block_and_record(n, Duration::from_micros(50))
                    .cast_when_room()
                    .await
                    .unwrap();
            }
        };
        assert!(first_poll(casts).await.is_pending());
        let handled = recorder.seen.all().len();
        // Each time that the mailbox is full, the task runs the 8 messages in it: about half a
        // millisecond's work.
        assert!((8..=24).contains(&handled), "{handled}");
    });
}

/// Blocks the thread while it starts, and counts its starts.
#[actor(restart = temporary)]
pub struct SlowStarter;

#[actor(local)]
impl SlowStarter {
    #[init]
    fn new(started: Arc<AtomicU64>) -> Self {
        let start = std::time::Instant::now();
        while start.elapsed() < Duration::from_micros(100) {}
        started.fetch_add(1, Ordering::Relaxed);
        Self
    }
}

#[test]
fn a_loop_of_spawns_lets_other_tasks_run() {
    run_in_real_time(async {
        let system = System::new("test");
        let started = Arc::new(AtomicU64::new(0));
        let spawns = tokio::spawn({
            let started = Arc::clone(&started);
            async move {
                for _ in 0..500 {
                    let spec = SlowStarter::spec(Arc::clone(&started));
                    system.spawn(spec).await.unwrap();
                }
            }
        });
        // Each start takes 100 µs, and this task runs on the same thread. It wakes itself:
        // `yield_now` would wait until tokio looks at its timers.
        let mut turns = 0;
        std::future::poll_fn(|cx| {
            turns += 1;
            cx.waker().wake_by_ref();
            if spawns.is_finished() {
                Poll::Ready(())
            } else {
                Poll::Pending
            }
        })
        .await;
        spawns.await.unwrap();
        assert_eq!(started.load(Ordering::Relaxed), 500);
        assert!(turns >= 50, "{turns} turns during 500 starts");
    });
}

/// Starts a recorder and makes it slow enough that callers no longer run it.
async fn slow_recorder(system: &System) -> RunningRecorder {
    let slow = start_recorder_in(system, InlineCalls::Auto).await;
    for n in 0..65 {
        slow.actor
            .block_and_record(n, Duration::from_millis(1))
            .await
            .unwrap();
    }
    task::yield_now().await;
    slow.run_by.take();
    slow
}

#[test]
fn a_slow_actor_is_not_run_by_a_waiting_task() {
    run_in_task(async {
        let system = System::builder("test")
            .inline_calls(InlinePolicy::Measured)
            .start();
        let other = start_recorder_in(&system, InlineCalls::On).await;
        // Waits for room in another actor's mailbox.
        let ending = slow_recorder(&system).await;
        ActorRef::stop(&ending.actor);
        for n in 0..9 {
            other.actor.record(n).cast_when_room().await.unwrap();
        }
        ActorRef::gone(&ending.actor).await;
        assert!(!ending.run_by.all().contains(&task::try_id()));
        // Waits for the end of an actor that is in the middle of a handler.
        let busy = slow_recorder(&system).await;
        busy.actor.block_in_each_poll(5).cast().unwrap();
        task::yield_now().await;
        ActorRef::stop(&busy.actor);
        assert!(first_poll(ActorRef::gone(&busy.actor)).await.is_pending());
        ActorRef::gone(&busy.actor).await;
        assert!(!busy.run_by.all().contains(&task::try_id()));
        assert_eq!(
            busy.seen.all().len(),
            65 + 5,
            "a stop waits for the message"
        );
    });
}

#[test]
fn a_wait_for_an_ended_actor_runs_no_other_actor() {
    run_in_task(async {
        let system = System::builder("test")
            .inline_calls(InlinePolicy::Always)
            .start();
        let gone = start_recorder_in(&system, InlineCalls::Auto).await;
        ActorRef::stop(&gone.actor);
        ActorRef::gone(&gone.actor).await;
        let other = start_recorder_in(&system, InlineCalls::Auto).await;
        other.actor.record(1).cast().unwrap();
        assert!(first_poll(ActorRef::gone(&gone.actor)).await.is_ready());
        assert!(other.seen.all().is_empty());
    });
}

/// Sends messages to a recorder.
#[actor]
pub struct Forwarder {
    to: ActorRef<Recorder>,
}

#[actor(local)]
impl Forwarder {
    #[init]
    fn new(to: ActorRef<Recorder>) -> Self {
        Self { to }
    }

    /// Fills the recorder's mailbox, and returns whether one more cast has to wait.
    pub async fn overfill(&mut self) -> bool {
        for n in 0..8 {
            self.to.record(n).cast().unwrap();
        }
        let sent = first_poll(self.to.record(8).cast_when_room()).await;
        sent.is_pending()
    }

    /// Waits for the signal, and does nothing else.
    pub async fn wait(&mut self, signal: oneshot::Receiver<()>) {
        signal.await.unwrap();
    }

    /// Returns the task that runs this handler.
    pub fn run_by(&mut self) -> Option<task::Id> {
        task::try_id()
    }
}

async fn start_forwarder(policy: InlinePolicy) -> ActorRef<Forwarder> {
    let system = System::builder("test").inline_calls(policy).start();
    let recorder = start_recorder_in(&system, InlineCalls::Auto).await;
    system.spawn(Forwarder::spec(recorder.actor)).await.unwrap()
}

/// Otherwise the receiver's time would count as the handler's own.
#[test]
fn a_handler_that_waits_for_room_does_not_run_the_receiver() {
    run_in_task(async {
        let forwarder = start_forwarder(InlinePolicy::Always).await;
        assert_eq!(forwarder.overfill().await, Ok(true));
    });
}

#[test]
fn a_handler_that_waits_does_not_count_as_slow() {
    run_in_task(async {
        let forwarder = start_forwarder(InlinePolicy::Measured).await;
        // Durations are measured by the real clock, so a busy machine may disturb attempts. If the
        // handler's waits counted, every attempt would fail.
        for _ in 0..200 {
            // At least one handler in 64 is measured.
            for _ in 0..64 {
                let (end, signal) = oneshot::channel();
                forwarder.wait(signal).cast().unwrap();
                testing::settle().await;
                spin(Duration::from_micros(100));
                end.send(()).unwrap();
                testing::settle().await;
            }
            if forwarder.run_by().await == Ok(task::try_id()) {
                return;
            }
        }
        panic!("the actor never ran inline");
    });
}

/// Counts the borrows of its state, and logs the count when it is dropped.
#[actor(restart = temporary)]
pub struct BorrowCounter {
    borrows: u64,
    at_end: Log<u64>,
}

/// Counts as a borrow until it is dropped.
struct Borrow<'a>(&'a mut u64);

impl<'a> Borrow<'a> {
    fn new(borrows: &'a mut u64) -> Self {
        *borrows += 1;
        Self(borrows)
    }
}

impl Drop for Borrow<'_> {
    fn drop(&mut self) {
        *self.0 -= 1;
    }
}

#[actor(local)]
impl BorrowCounter {
    #[init]
    fn new(at_end: Log<u64>) -> Self {
        Self { borrows: 0, at_end }
    }

    /// Kills the actor during its own handler, then waits for ever.
    pub async fn kill_and_wait(&mut self, me: ActorRef<BorrowCounter>) {
        let _borrow = Borrow::new(&mut self.borrows);
        ActorRef::kill(&me);
        std::future::pending::<()>().await;
    }

    /// Panics in one branch of a `join!` while another branch holds a borrow.
    pub async fn crash(&mut self) {
        let borrows = Borrow::new(&mut self.borrows);
        let holds = async move {
            let _borrow = borrows;
            std::future::pending::<()>().await;
        };
        tokio::join!(holds, async { panic!("crashed") });
    }
}

impl Drop for BorrowCounter {
    fn drop(&mut self) {
        self.at_end.add(self.borrows);
    }
}

#[test]
fn an_async_method_that_is_cancelled_at_its_first_poll_is_dropped_before_the_actor() {
    run_in_task(async {
        for policy in [InlinePolicy::Always, InlinePolicy::Never] {
            let system = System::builder("test").inline_calls(policy).start();
            let at_end = Log::default();
            for is_called in [true, false] {
                for crashes in [true, false] {
                    let counter = system
                        .spawn(BorrowCounter::spec(at_end.clone()))
                        .await
                        .unwrap();
                    task::yield_now().await;
                    match (is_called, crashes) {
                        (true, true) => assert!(counter.crash().await.is_err()),
                        (true, false) => {
                            assert!(counter.kill_and_wait(counter.clone()).await.is_err());
                        }
                        (false, true) => counter.crash().cast().unwrap(),
                        (false, false) => counter.kill_and_wait(counter.clone()).cast().unwrap(),
                    }
                    ActorRef::gone(&counter).await;
                }
            }
            assert_eq!(at_end.all(), [0; 4]);
        }
    });
}

#[test]
fn a_wait_for_an_actor_that_is_not_ending_stays_pending() {
    run_in_task(async {
        let recorder = start_recorder(InlinePolicy::Always, InlineCalls::Auto).await;
        assert!(
            first_poll(ActorRef::gone(&recorder.actor))
                .await
                .is_pending()
        );
        recorder.actor.record(1).await.unwrap();
        assert_eq!(recorder.seen.all(), [1]);
    });
}
