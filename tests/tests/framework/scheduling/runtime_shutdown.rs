//! Runtime that shuts down with its systems: each message and spec is dropped once, and callers on
//! other runtimes get an answer.

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicUsize, Ordering};
use std::time::Instant;

use quorate::prelude::*;
use quorate::{CallError, StartError};
use tests::PATIENCE;
use tokio::runtime::{Builder, Runtime};
use tokio::task::yield_now;

fn runtime(workers: usize) -> Runtime {
    let mut builder = match workers {
        0 => Builder::new_current_thread(),
        _ => Builder::new_multi_thread(),
    };
    builder
        .worker_threads(workers.max(1))
        .enable_all()
        .build()
        .unwrap()
}

/// Message argument whose clones are counted, and whose drop may panic.
struct Argument {
    _count: Arc<()>,
    panics: bool,
}

impl Argument {
    fn new(count: &Arc<()>, panics: bool) -> Self {
        Self {
            _count: Arc::clone(count),
            panics,
        }
    }
}

impl Drop for Argument {
    fn drop(&mut self) {
        assert!(!self.panics, "on request");
    }
}

/// Waits for ever on request.
#[actor]
struct Waiter {
    _argument: Arc<()>,
    is_waiting: Arc<AtomicBool>,
}

#[actor(local)]
impl Waiter {
    #[init]
    fn start(argument: Arc<()>, is_waiting: Arc<AtomicBool>) -> Self {
        Self {
            _argument: argument,
            is_waiting,
        }
    }

    pub async fn wait(&mut self) {
        self.is_waiting.store(true, Ordering::SeqCst);
        std::future::pending::<()>().await;
    }

    pub fn take(&mut self, argument: Argument) {
        drop(argument);
    }

    pub fn take_ref(&mut self, other: ActorRef<Self>) {
        drop(other);
    }

    pub fn ping(&mut self) {}
}

/// Starts a waiter whose handler waits for ever, with the messages of `send` queued behind it.
async fn waiter(argument: &Arc<()>, send: impl FnOnce(&ActorRef<Waiter>)) -> ActorRef<Waiter> {
    let is_waiting = Arc::<AtomicBool>::default();
    let spec = Waiter::spec(Arc::clone(argument), Arc::clone(&is_waiting));
    let waiter = System::new("test").spawn(spec).await.unwrap();
    waiter.wait().cast().unwrap();
    send(&waiter);
    while !is_waiting.load(Ordering::SeqCst) {
        yield_now().await;
    }
    waiter
}

#[test]
fn queued_messages_and_the_spec_are_dropped_once_even_if_a_drop_panics() {
    for workers in [0, 2] {
        let (spec, message) = (Arc::new(()), Arc::new(()));
        let runtime = runtime(workers);
        let waiter = runtime.block_on(waiter(&spec, |waiter| {
            for panics in [false, true, false] {
                waiter.take(Argument::new(&message, panics)).cast().unwrap();
            }
        }));
        drop(runtime);
        let left = (Arc::strong_count(&spec), Arc::strong_count(&message));
        assert_eq!(left, (1, 1), "with {workers} workers");
        drop(waiter);
    }
}

#[test]
fn a_queued_message_with_a_ref_to_its_own_actor_does_not_leak() {
    let argument = Arc::new(());
    let runtime = runtime(0);
    runtime.block_on(async {
        let waiter = waiter(&argument, |waiter| {
            waiter.take_ref(waiter.clone()).cast().unwrap();
            waiter.take(Argument::new(&argument, false)).cast().unwrap();
        });
        drop(waiter.await);
    });
    drop(runtime);
    assert_eq!(Arc::strong_count(&argument), 1);
}

#[test]
fn the_shutdown_of_a_system_whose_runtime_was_dropped_returns() {
    let system = runtime(0).block_on(async { System::new("test") });
    let shutdown = async { tokio::time::timeout(PATIENCE, system.shutdown()).await };
    assert_eq!(runtime(0).block_on(shutdown), Ok(Ok(())));
}

#[test]
fn a_call_from_another_runtime_fails_when_the_actors_runtime_shuts_down() {
    let argument = Arc::new(());
    let (one, other) = (runtime(2), runtime(0));
    let waiter = one.block_on(waiter(&argument, |_| ()));
    let called = other.block_on(async {
        let call = waiter.ping().timeout(PATIENCE);
        let gone = ActorRef::gone(&waiter);
        let (called, _, ()) = tokio::join!(call, gone, async {
            // Both futures are polled before the runtime shuts down.
            yield_now().await;
            one.shutdown_background();
        });
        called
    });
    // The actor may still run when the runtime drops its supervisor, and then refuses the call.
    let refusals = [CallError::Gone, CallError::Exited(ExitReason::Shutdown)];
    assert!(refusals.map(Err).contains(&called), "{called:?}");
    assert!(!ActorRef::is_alive(&waiter));
    assert_eq!(
        other.block_on(async { waiter.ping().await }),
        Err(CallError::Gone)
    );
}

#[test]
fn a_spawn_from_another_runtime_fails_when_the_systems_runtime_shuts_down() {
    for round in 0..30 {
        let (argument, spawned) = (Arc::new(()), Arc::<AtomicUsize>::default());
        let one = runtime(2);
        let system = one.block_on(async { System::new("test") });
        let spawner = {
            let (argument, spawned) = (Arc::clone(&argument), Arc::clone(&spawned));
            std::thread::spawn(move || {
                runtime(0).block_on(async {
                    loop {
                        let spec = Waiter::spec(Arc::clone(&argument), Arc::default());
                        match system.spawn(spec).await {
                            Ok(waiter) if spawned.fetch_add(1, Ordering::SeqCst) % 2 == 0 => {
                                ActorRef::kill(&waiter);
                            }
                            Ok(waiter) => drop(waiter.wait().cast()),
                            Err(error) => return error,
                        }
                    }
                })
            })
        };
        while spawned.load(Ordering::SeqCst) < 20 + 7 * round {
            std::thread::yield_now();
        }
        drop(one);
        let since = Instant::now();
        while !spawner.is_finished() {
            assert!(
                since.elapsed() < PATIENCE,
                "no answer comes in round {round}"
            );
            std::thread::yield_now();
        }
        assert_eq!(
            spawner.join().unwrap(),
            StartError::SystemDown,
            "round {round}"
        );
        assert_eq!(Arc::strong_count(&argument), 1, "round {round}");
    }
}
