//! Root supervisor of a system under concurrent use: many threads start, stop and restart its
//! children.

use std::future::poll_fn;
use std::pin::pin;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::sync::{Arc, Mutex};
use std::task::Poll;

use quorate::StartError;
use quorate::prelude::*;
use quorate::supervision::{ChildStatus, DynamicSupervisor};
use quorate::testing::{self, ActorWatch};

/// Number of threads that use the root supervisor at the same time.
const THREADS: usize = 4;
/// Number of actors that each thread starts.
const EACH: usize = 200;

/// Child of the root that can fail.
#[actor(restart = transient)]
#[derive(Default)]
pub struct Child;

#[actor]
impl Child {
    /// Answers, which shows that the actor runs.
    pub fn ping(&mut self) {}

    /// Ends this incarnation as failed.
    pub fn fail(&mut self, cx: &mut Context<Self>) {
        cx.fail("on purpose");
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 4)]
async fn many_threads_start_stop_and_restart_at_once() {
    let system = System::new("test");
    let tasks = (0..THREADS).map(|_| {
        let system = system.clone();
        tokio::spawn(async move {
            for number in 0..EACH {
                let child = system.spawn(Child::spec()).await.unwrap();
                match number % 4 {
                    // The actor keeps running.
                    0 => child.ping().await.unwrap(),
                    1 => {
                        ActorRef::stop(&child);
                        ActorRef::gone(&child).await;
                    }
                    2 => {
                        let mut watch = ActorWatch::of(&child);
                        child.fail().cast().unwrap();
                        watch.restarted().await;
                        assert!(system.terminate(&child).await);
                        assert!(!ActorRef::is_alive(&child));
                    }
                    _ => assert!(system.terminate(&child).await),
                }
            }
        })
    });
    for task in tasks.collect::<Vec<_>>() {
        task.await.unwrap();
    }
    let tree = system.tree().await;
    assert_eq!(tree.children.len(), THREADS * EACH / 4);
    let runs = |status: &ChildStatus| matches!(status, ChildStatus::Running(_));
    assert!(tree.children.iter().all(|child| runs(&child.info.status)));
    assert!(system.shutdown_report().await.is_clean());
    assert!(system.tree().await.children.is_empty());
}

#[tokio::test(flavor = "multi_thread", worker_threads = 4)]
async fn a_spawn_during_a_shutdown_is_answered_and_leaves_no_actor() {
    let system = System::new("test");
    let tasks = (0..THREADS).map(|_| {
        let system = system.clone();
        tokio::spawn(async move {
            let mut started = Vec::new();
            loop {
                match system.spawn(Child::spec()).await {
                    Ok(child) => started.push(child),
                    // The shutdown came during the start, or before it.
                    Err(StartError::SystemDown | StartError::Failed(_)) => return started,
                    Err(error) => panic!("{error}"),
                }
            }
        })
    });
    let tasks: Vec<_> = tasks.collect();
    while system.tree().await.children.len() < THREADS * 10 {
        tokio::task::yield_now().await;
    }
    assert!(system.shutdown_report().await.is_clean());
    for task in tasks {
        for child in task.await.unwrap() {
            assert!(!ActorRef::is_alive(&child));
        }
    }
    assert_eq!(
        system.spawn(Child::spec()).await.unwrap_err(),
        StartError::SystemDown
    );
}

#[test]
fn a_spawn_that_is_dropped_while_it_yields_leaves_no_actor() {
    /// More spawns than the task's cooperative budget covers, so that some of them yield.
    const SPAWNED: usize = 32;
    testing::run(async {
        let system = System::new("test");
        let name = |n: usize| Name::<Child>::new(format!("child {n}").leak());
        while tokio::task::coop::has_budget_remaining() {
            tokio::task::coop::consume_budget().await;
        }
        let seen: Vec<_> = poll_fn(|cx| {
            let polled = (0..SPAWNED).map(|n| {
                let mut spawn = Box::pin(system.spawn(Child::spec().name(name(n))));
                let is_pending = spawn.as_mut().poll(cx).is_pending();
                (is_pending, system.whereis(name(n)))
            });
            Poll::Ready(polled.collect())
        })
        .await;
        let is_nothing = |(is_pending, seen): &(bool, Option<_>)| *is_pending && seen.is_none();
        assert!(
            seen.iter().any(is_nothing),
            "a spawn has yielded before it started an actor"
        );
        for (n, (_, seen)) in seen.into_iter().enumerate() {
            // The other spawns have started an actor, which is an actor like any other.
            if let Some(child) = seen {
                assert!(system.terminate(&child).await, "{n}");
                ActorRef::gone(&child).await;
            }
            system.spawn(Child::spec().name(name(n))).await.unwrap();
        }
    });
}

/// Keeps its start argument.
#[actor]
pub struct Holder {
    /// Counted by the test.
    _argument: Arc<()>,
}

#[actor(local)]
impl Holder {
    #[init]
    fn new(argument: Arc<()>) -> Self {
        Self {
            _argument: argument,
        }
    }
}

#[test]
fn a_ref_keeps_no_start_arguments_after_the_runtime_was_dropped() {
    let argument = Arc::new(());
    let runtime = tokio::runtime::Builder::new_multi_thread()
        .worker_threads(2)
        .enable_all()
        .build()
        .unwrap();
    let refs = runtime.block_on(async {
        let system = System::new("test");
        let one = system
            .spawn(Holder::spec(Arc::clone(&argument)))
            .await
            .unwrap();
        let supervisor = system
            .spawn(DynamicSupervisor::<Holder>::spec())
            .await
            .unwrap();
        let two = supervisor
            .start(Holder::spec(Arc::clone(&argument)))
            .await
            .unwrap();
        [one, two]
    });
    assert_eq!(
        Arc::strong_count(&argument),
        5,
        "the test, two specs and two states have one each"
    );
    drop(runtime);
    assert_eq!(Arc::strong_count(&argument), 1);
    drop(refs);
}

static SYSTEM: Mutex<Option<System>> = Mutex::new(None);
static DROPPED: AtomicUsize = AtomicUsize::new(0);

/// Spawns an actor when it is dropped.
pub struct SpawnsOnDrop;

impl Drop for SpawnsOnDrop {
    fn drop(&mut self) {
        let Some(system) = SYSTEM.lock().unwrap().clone() else {
            return;
        };
        DROPPED.fetch_add(1, Ordering::Relaxed);
        // A spawn that is polled once starts the actor, although the future is dropped then.
        let mut spawning = pin!(system.spawn(Child::spec()));
        let task = &mut std::task::Context::from_waker(std::task::Waker::noop());
        let started = spawning.as_mut().poll(task);
        assert!(!matches!(started, Poll::Ready(Err(_))), "{started:?}");
    }
}

/// Ends with a message in its mailbox.
#[actor(restart = temporary)]
#[derive(Default)]
pub struct Waiter;

#[actor(local)]
impl Waiter {
    /// Never returns.
    pub async fn wait(&mut self) {
        poll_fn(|_| Poll::<()>::Pending).await;
    }

    /// Drops the message's argument.
    pub fn take(&mut self, argument: SpawnsOnDrop) {
        drop(argument);
    }
}

#[tokio::test]
async fn a_message_that_is_dropped_with_its_actor_may_spawn_an_actor() {
    let system = System::new("test");
    let waiter = system.spawn(Waiter::spec()).await.unwrap();
    waiter.wait().cast().unwrap();
    waiter.take(SpawnsOnDrop).cast().unwrap();
    *SYSTEM.lock().unwrap() = Some(system.clone());
    ActorRef::kill(&waiter);
    ActorRef::gone(&waiter).await;
    // One was in the mailbox when the actor ended, and one is sent after the end.
    drop(waiter.take(SpawnsOnDrop).cast());
    *SYSTEM.lock().unwrap() = None;
    assert_eq!(DROPPED.load(Ordering::Relaxed), 2);
    while system.tree().await.children.len() < 2 {
        tokio::task::yield_now().await;
    }
    system.shutdown().await.unwrap();
}
