//! Starts and ends on the thread that waits for them: that of a task, and that of `main`.

use std::sync::{Arc, Barrier};
use std::thread::{self, ThreadId};

use quorate::prelude::*;
use quorate::sending::{InlineCalls, InlinePolicy};
use quorate::testing::{Log, wait_for};
use quorate::{CastError, StartError};
use tokio::sync::oneshot;
use tokio::task;

const STARTER: Name<Starter> = Name::new("starter");
/// Far more starts than a busy machine needs until one is measured as fast.
const STARTS: usize = 2_000;

type Init = Arc<dyn Fn(&mut Context<Starter>) -> Result<bool, String> + Send + Sync>;

/// Starts as the test says: with `Ok(false)` it is not wanted.
#[actor(restart = temporary)]
pub struct Starter(Vec<u64>);

#[actor(local)]
impl Starter {
    #[init]
    fn new(cx: &mut Context<Self>, init: Init) -> Result<Option<Self>, String> {
        Ok(init(cx)?.then(|| Self(Vec::new())))
    }

    /// Notes a number, and returns all numbers so far.
    pub fn note(&mut self, number: u64) -> Vec<u64> {
        self.0.push(number);
        self.0.clone()
    }
}

/// Returns a system on whose worker the caller runs.
async fn system_of_worker() -> System {
    let system = System::builder("test")
        .inline_calls(InlinePolicy::Always)
        .start();
    task::yield_now().await;
    system
}

#[tokio::test]
async fn messages_that_a_start_sends_to_its_own_actor_come_first() {
    let system = system_of_worker().await;
    let init: Init = Arc::new(|cx| Ok(cx.me().note(1).cast().is_ok()));
    let starter = system.spawn(Starter::spec(init)).await.unwrap();
    assert_eq!(starter.note(2).await.unwrap(), [1, 2]);
}

#[tokio::test]
async fn a_start_that_fails_leaves_no_task_no_name_and_no_child() {
    let system = system_of_worker().await;
    let ends: [fn() -> Result<bool, String>; 3] =
        [|| Ok(false), || Err("no disk".into()), || panic!("a bug")];
    let mut errors = Vec::new();
    for end in ends {
        let in_task = Arc::new(());
        let watched = Arc::downgrade(&in_task);
        let init: Init = Arc::new(move |cx| {
            let kept = watched.upgrade();
            let task = async move {
                std::future::pending::<()>().await;
                drop(kept);
            };
            cx.spawn(task).expect("it is the first task");
            end()
        });
        let error = system.spawn(Starter::spec(init).name(STARTER)).await;
        errors.push(error.unwrap_err());
        assert_eq!(Arc::strong_count(&in_task), 1, "{errors:?}");
        assert!(system.whereis(STARTER).is_none(), "{errors:?}");
        assert!(system.tree().await.children.is_empty(), "{errors:?}");
    }
    assert!(
        matches!(
            errors[..],
            [
                StartError::Ignored,
                StartError::Failed(ExitReason::Error(_)),
                StartError::Failed(ExitReason::Panic { .. })
            ]
        ),
        "{errors:?}"
    );
}

#[tokio::test]
async fn a_system_that_has_shut_down_runs_no_start() {
    let system = system_of_worker().await;
    system.shutdown().await.unwrap();
    let init: Init = Arc::new(|_| panic!("it has run"));
    let refused = system.spawn(Starter::spec(init)).await;
    assert!(
        matches!(refused, Err(StartError::SystemDown)),
        "{refused:?}"
    );
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_shutdown_during_a_start_ends_that_actor() {
    for _ in 0..100 {
        let system = System::new("test");
        let (entered, is_entered) = oneshot::channel();
        let (entered, gate) = (
            std::sync::Mutex::new(Some(entered)),
            Arc::new(Barrier::new(2)),
        );
        let passes = Arc::clone(&gate);
        let init: Init = Arc::new(move |_| {
            let entered = entered.lock().unwrap().take();
            entered.expect("it starts once").send(()).unwrap();
            passes.wait();
            Ok(true)
        });
        let spawner = system.clone();
        let spawned = tokio::spawn(async move { spawner.spawn(Starter::spec(init)).await });
        is_entered.await.unwrap();
        let (stopped, _) = tokio::join!(biased; system.shutdown(), async { gate.wait() });
        stopped.unwrap();
        let starter = wait_for(spawned).await.unwrap().unwrap();
        assert_eq!(
            wait_for(ActorRef::gone(&starter)).await,
            ExitReason::Shutdown
        );
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 3)]
async fn a_start_that_a_shutdown_has_given_up_is_an_error() {
    for policy in [InlinePolicy::Always, InlinePolicy::Never] {
        let system = System::builder("test").inline_calls(policy).start();
        // It keeps the root alive beyond the end of the start.
        let older = system.spawn(Slow::spec()).await.unwrap();
        let (finish, finished) = oneshot::channel();
        let (stopping, is_stopping) = oneshot::channel();
        older.prepare(stopping, finished).await.unwrap();

        let gate = Arc::new(Barrier::new(2));
        let (passes, spawner) = (Arc::clone(&gate), system.clone());
        let (tell, told) = std::sync::mpsc::channel();
        let init: Init = Arc::new(move |cx| {
            tell.send(cx.me().clone()).unwrap();
            task::block_in_place(|| (passes.wait(), passes.wait()));
            Ok(true)
        });
        let spec = Starter::spec(init).shutdown(Shutdown::Kill);
        let spawned = tokio::spawn(async move { spawner.spawn(spec).await });
        gate.wait();
        let (stopped, started) = tokio::join!(system.shutdown(), async {
            is_stopping.await.unwrap();
            // The root signals the next actor a moment before it closes the stuck one.
            let starter = told.recv().unwrap();
            while !matches!(starter.note(0).cast(), Err(CastError::Gone(_))) {
                task::yield_now().await;
            }
            gate.wait();
            let started = wait_for(spawned).await.unwrap();
            drop(finish);
            started
        });
        assert!(started.is_err(), "{policy:?}: {started:?}, {stopped:?}");
    }
}

/// Says when it begins to stop, and waits for the test then.
#[actor(shutdown = infinity)]
#[derive(Default)]
struct Slow(Option<(oneshot::Sender<()>, oneshot::Receiver<()>)>);

#[actor(local)]
impl Slow {
    pub fn prepare(&mut self, stopping: oneshot::Sender<()>, finished: oneshot::Receiver<()>) {
        self.0 = Some((stopping, finished));
    }

    #[stopped]
    async fn stopped(&mut self) {
        let (stopping, finished) = self.0.take().unwrap();
        stopping.send(()).unwrap();
        let _ = finished.await;
    }
}

/// Keeps a call without an answer.
#[actor(restart = permanent)]
#[derive(Default)]
pub struct Keeper(Option<ReplyPort<()>>);

#[actor(local)]
impl Keeper {
    /// Keeps the call.
    pub fn keep(&mut self, reply: ReplyPort<()>) {
        self.0 = Some(reply);
    }

    /// Returns whether there is a call.
    pub fn is_keeping(&mut self) -> bool {
        self.0.is_some()
    }
}

#[tokio::test]
async fn callers_monitors_and_the_tree_learn_why_each_incarnation_of_an_idle_actor_has_ended() {
    let system = system_of_worker().await;
    let keeper = system.spawn(Keeper::spec()).await.unwrap();
    for reason in [ExitReason::Normal, ExitReason::Killed] {
        let end = async {
            while !keeper.is_keeping().await.unwrap() {}
            match reason {
                ExitReason::Normal => ActorRef::stop(&keeper),
                _ => ActorRef::kill(&keeper),
            }
        };
        let (kept, exited, ()) =
            tokio::join!(biased; keeper.keep().into_future(), ActorRef::exited(&keeper), end);
        assert_eq!(kept, Err(CallError::Exited(reason.clone())));
        assert_eq!(exited, reason);
        if reason == ExitReason::Normal {
            assert_eq!(keeper.is_keeping().await, Ok(false), "it has restarted");
            assert_eq!(system.tree().await.children[0].last_exit, Some(reason));
        }
    }
}

/// Notes the threads on which it starts and is dropped. Each test has a type of its own, because
/// the time of a start is measured for each type.
macro_rules! noting_threads {
    ($name:ident { $($hooks:tt)* }) => {
        /// Notes its threads.
        #[actor(restart = temporary)]
        pub struct $name(Log<ThreadId>);

        #[actor(local)]
        impl $name {
            #[init]
            fn new(threads: Log<ThreadId>, takes: Duration) -> Self {
                let start = std::time::Instant::now();
                while start.elapsed() < takes {}
                threads.add(thread::current().id());
                Self(threads)
            }

            $($hooks)*
        }

        impl Drop for $name {
            fn drop(&mut self) {
                self.0.add(thread::current().id());
            }
        }
    };
}

noting_threads!(Fast {});
noting_threads!(Blocking {});
noting_threads!(Varying {});
noting_threads!(SlowWithHook {
    #[stopped]
    fn end(&mut self, _: &ExitReason) {
        std::hint::black_box(self);
    }
});

/// Starts and stops an actor. Returns whether this thread has run its start, and its end.
async fn ran_here<A: Actor>(
    system: &System,
    spec: impl FnOnce(Log<ThreadId>) -> ChildSpec<A>,
) -> [bool; 2] {
    let threads = Log::default();
    let actor = system.spawn(spec(threads.clone())).await.unwrap();
    ActorRef::stop(&actor);
    assert_eq!(ActorRef::gone(&actor).await, ExitReason::Normal);
    let threads: [ThreadId; 2] = threads.all().try_into().unwrap();
    threads.map(|it| it == thread::current().id())
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn main_runs_the_starts_of_a_type_that_has_often_started_fast() {
    let system = System::builder("test")
        .inline_calls(InlinePolicy::Measured)
        .start();
    let fast = |threads| Fast::spec(threads, Duration::ZERO);
    let [first_start, _] = ran_here(&system, fast).await;
    assert!(!first_start, "it might have blocked");
    for _ in 0..STARTS {
        if ran_here(&system, fast).await == [true; 2] {
            return;
        }
    }
    panic!("workers ran all starts, or all ends");
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn main_runs_no_slow_start_no_hook_and_no_actor_that_forbids_it() {
    let system = System::builder("test")
        .inline_calls(InlinePolicy::Measured)
        .start();
    let slow = |threads| SlowWithHook::spec(threads, Duration::from_micros(100));
    let off = |threads| Blocking::spec(threads, Duration::ZERO).inline_calls(InlineCalls::Off);
    for _ in 0..100 {
        assert_eq!(ran_here(&system, slow).await, [false; 2]);
        assert_eq!(ran_here(&system, off).await, [false; 2]);
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn main_runs_nothing_of_a_type_that_is_new_or_has_blocked_lately() {
    let system = System::builder("test")
        .inline_calls(InlinePolicy::Measured)
        .start();
    let fast = |threads| Varying::spec(threads, Duration::ZERO);
    let blocking = |threads| Varying::spec(threads, Duration::from_millis(30));
    for _ in 0..3 {
        for _ in 0..100 {
            assert_eq!(ran_here(&system, fast).await, [false; 2]);
        }
        let trusted = async { while ran_here(&system, fast).await != [true; 2] {} };
        wait_for(trusted).await;
        ran_here(&system, blocking).await;
    }
}
