//! Scheduler on runtimes with worker threads: actors run although tasks and handlers block their
//! threads.

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicUsize, Ordering};
use std::time::{Duration, Instant};

use quorate::prelude::*;
use quorate::supervision::DynamicSupervisor;
use tests::PATIENCE;
use tokio::runtime::{Builder, Runtime};

type Flag = Arc<AtomicBool>;

fn runtime(threads: usize) -> Runtime {
    Builder::new_multi_thread()
        .worker_threads(threads)
        .enable_all()
        .build()
        .unwrap()
}

/// Blocks the thread until the flag is set. Returns false at the timeout.
fn spin_until(flag: &AtomicBool) -> bool {
    let since = Instant::now();
    while !flag.load(Ordering::Acquire) {
        if since.elapsed() > PATIENCE {
            return false;
        }
        std::hint::spin_loop();
    }
    true
}

/// Sets its flag on request.
#[actor(inline_calls = off)]
struct Setter {
    flag: Flag,
}

#[actor(local)]
impl Setter {
    #[init]
    fn start(flag: Flag) -> Self {
        Self { flag }
    }

    pub fn set(&mut self) {
        self.flag.store(true, Ordering::Release);
    }
}

/// Blocks its thread until another actor has set the flag.
#[actor(inline_calls = off)]
struct Blocker {
    setter: ActorRef<Setter>,
    flag: Flag,
}

#[actor(local)]
impl Blocker {
    #[init]
    fn start(setter: ActorRef<Setter>, flag: Flag) -> Self {
        Self { setter, flag }
    }

    pub fn wait(&mut self) -> bool {
        self.setter.set().cast().unwrap();
        spin_until(&self.flag)
    }
}

#[test]
fn an_actor_runs_although_a_task_blocks_the_thread_that_woke_it() {
    let runtime = runtime(2);
    let done = runtime.block_on(async {
        let system = System::new("stranded");
        let flag = Flag::default();
        let setter = system.spawn(Setter::spec(Arc::clone(&flag))).await.unwrap();
        // A task runs on a worker thread, unlike the test's own future.
        let task = tokio::spawn(async move {
            setter.set().cast().unwrap();
            spin_until(&flag)
        });
        task.await.unwrap()
    });
    assert!(done);
}

#[test]
fn an_actor_runs_although_a_handler_blocks_the_thread_that_woke_it() {
    let runtime = runtime(2);
    let done = runtime.block_on(async {
        let system = System::new("stranded");
        for _ in 0..20 {
            let flag = Flag::default();
            let setter = system.spawn(Setter::spec(Arc::clone(&flag))).await.unwrap();
            let blocker = system.spawn(Blocker::spec(setter, flag)).await.unwrap();
            assert!(blocker.wait().timeout(PATIENCE).await.unwrap());
        }
        true
    });
    assert!(done);
}

#[test]
fn a_loop_of_casts_yields_to_the_timers_and_tasks_of_its_worker() {
    let runtime = runtime(1);
    let yields = runtime.block_on(async {
        let system = System::new("casts");
        let setter = system.spawn(Setter::spec(Flag::default())).await.unwrap();
        let task = tokio::spawn(async move {
            let timer = tokio::spawn(tokio::time::sleep(Duration::from_millis(1)));
            let yields = Arc::<AtomicUsize>::default();
            let sibling = {
                let yields = Arc::clone(&yields);
                tokio::spawn(async move {
                    loop {
                        yields.fetch_add(1, Ordering::Relaxed);
                        tokio::task::yield_now().await;
                    }
                })
            };
            let since = Instant::now();
            while !timer.is_finished() && since.elapsed() < PATIENCE {
                setter.set().cast_when_room().await.unwrap();
            }
            sibling.abort();
            timer.is_finished().then(|| yields.load(Ordering::Relaxed))
        });
        task.await.unwrap()
    });
    assert!(yields.is_some_and(|yields| yields > 0), "{yields:?}");
}

/// Runs a closure on a thread of its own, and fails when it does not return in time.
fn run_with_timeout(run: impl FnOnce() + Send + 'static) {
    let (done, is_done) = std::sync::mpsc::channel();
    std::thread::spawn(move || {
        run();
        let _ = done.send(());
    });
    is_done.recv_timeout(PATIENCE).expect("it ends in time");
}

/// Sends so many casts that the task exhausts its cooperative budget several times.
async fn cast_many_times(setter: &ActorRef<Setter>) {
    for _ in 0..50_000 {
        setter.set().cast_when_room().await.unwrap();
    }
}

#[test]
fn casts_to_a_runtime_that_is_not_running_do_not_block() {
    run_with_timeout(|| {
        let runtime = || Builder::new_current_thread().enable_all().build().unwrap();
        let (one, other) = (runtime(), runtime());
        let setter = one.block_on(async {
            let spec = Setter::spec(Flag::default()).mailbox(50_000);
            System::new("one").spawn(spec).await.unwrap()
        });
        other.block_on(cast_many_times(&setter));
    });
}

/// Sends casts from a handler that blocks its thread.
#[actor(inline_calls = off)]
struct BlockingSender {
    setter: ActorRef<Setter>,
}

#[actor(local)]
impl BlockingSender {
    #[init]
    fn start(setter: ActorRef<Setter>) -> Self {
        Self { setter }
    }

    pub fn block(&mut self) {
        let casts = cast_many_times(&self.setter);
        tokio::task::block_in_place(|| tokio::runtime::Handle::current().block_on(casts));
    }
}

#[test]
fn a_handler_that_blocks_the_only_worker_can_send_casts() {
    run_with_timeout(|| {
        runtime(1).block_on(async {
            let system = System::new("sender");
            let spec = Setter::spec(Flag::default()).mailbox(50_000);
            let setter = system.spawn(spec).await.unwrap();
            let sender = system.spawn(BlockingSender::spec(setter)).await.unwrap();
            sender.block().timeout(PATIENCE).await.unwrap();
        });
    });
}

/// Counts itself until it is dropped.
struct Counted(Arc<AtomicUsize>);

impl Counted {
    fn new(count: &Arc<AtomicUsize>) -> Self {
        count.fetch_add(1, Ordering::SeqCst);
        Self(Arc::clone(count))
    }
}

impl Drop for Counted {
    fn drop(&mut self) {
        self.0.fetch_sub(1, Ordering::SeqCst);
    }
}

/// Holds one counted value in its state, and another one in its waiting handler.
#[actor]
struct Holder {
    _counted: Counted,
    count: Arc<AtomicUsize>,
}

#[actor(local)]
impl Holder {
    #[init]
    fn start(count: Arc<AtomicUsize>) -> Self {
        Self {
            _counted: Counted::new(&count),
            count,
        }
    }

    pub async fn wait(&mut self) {
        let _counted = Counted::new(&self.count);
        std::future::pending::<()>().await;
    }
}

/// Supervision tree of two levels.
#[supervisor]
struct Tree {
    #[child]
    holders: DynamicSupervisor<Holder>,
}

#[test]
fn a_dropped_runtime_drops_its_actors_and_their_waiting_handlers() {
    let count = Arc::new(AtomicUsize::new(0));
    for threads in [1, 2] {
        let runtime = if threads == 1 {
            Builder::new_current_thread().enable_all().build().unwrap()
        } else {
            runtime(threads)
        };
        let refs = runtime.block_on(async {
            let system = System::new("dropped");
            let tree = system.spawn(Tree::spec()).await.unwrap();
            let mut refs = Vec::new();
            for i in 0..100 {
                let spec = Holder::spec(Arc::clone(&count));
                let holder = match i / 50 {
                    0 => system.spawn(spec).await.unwrap(),
                    _ => tree.holders.start(spec).await.unwrap(),
                };
                if i % 2 == 0 {
                    holder.wait().cast().unwrap();
                }
                if i % 3 == 0 {
                    refs.push(holder);
                }
            }
            while count.load(Ordering::SeqCst) < 150 {
                tokio::task::yield_now().await;
            }
            refs
        });
        drop(runtime);
        assert_eq!(count.load(Ordering::SeqCst), 0, "with {threads} threads");
        // A cast to an actor without a runtime may return an error or lose the message, and has no
        // other effect.
        for holder in refs {
            drop(holder.wait().cast());
        }
    }
}

#[test]
fn actors_of_two_runtimes_exchange_messages() {
    let (one, other) = (
        runtime(2),
        Builder::new_current_thread().enable_all().build().unwrap(),
    );
    let flag = Flag::default();
    let setter = one.block_on(async {
        let system = System::new("one");
        system.spawn(Setter::spec(Arc::clone(&flag))).await.unwrap()
    });
    let (there, seen) = (setter.clone(), Arc::clone(&flag));
    let done = other.block_on(async move {
        let system = System::new("other");
        let blocker = system.spawn(Blocker::spec(there, seen)).await.unwrap();
        blocker.wait().timeout(PATIENCE).await.unwrap()
    });
    assert!(done);
    flag.store(false, Ordering::SeqCst);
    // This thread belongs to no runtime.
    setter.set().cast().unwrap();
    assert!(spin_until(&flag));
}
