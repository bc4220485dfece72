//! Actors that end or move while two threads call them: every call is answered.

use std::time::Duration;

use quorate::prelude::*;

/// Counts its calls.
#[actor(restart = temporary, mailbox = 4)]
#[derive(Default)]
pub struct Counter {
    total: u64,
}

#[actor(local)]
impl Counter {
    /// Adds 1.
    pub fn add(&mut self) -> u64 {
        self.total += 1;
        self.total
    }

    /// Adds 1 after it has yielded once.
    pub async fn add_later(&mut self) -> u64 {
        tokio::task::yield_now().await;
        self.add()
    }
}

const ROUNDS: u32 = 200;
const CALLERS: u32 = 8;
/// Timeout of each call. Handlers here take microseconds, so a call that reaches it was lost.
const TIMEOUT: Duration = Duration::from_mins(1);

/// Calls until the actor is gone. Returns the number of replies.
async fn call_until_gone(counter: ActorRef<Counter>) -> u64 {
    let mut answered = 0;
    loop {
        let called = if answered % 2 == 0 {
            counter.add().timeout(TIMEOUT).await
        } else {
            counter.add_later().timeout(TIMEOUT).await
        };
        match called {
            Ok(_) => answered += 1,
            Err(CallError::Exited(ExitReason::Normal | ExitReason::Killed)) => {}
            Err(CallError::Gone) => return answered,
            Err(other) => panic!("unexpected: {other:?}"),
        }
        if answered % 8 == 7 {
            tokio::task::yield_now().await;
        }
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn every_call_is_answered_when_the_actor_ends_under_load() {
    let system = System::new("test");
    for round in 0..ROUNDS {
        let counter = system.spawn(Counter::spec()).await.unwrap();
        let callers: Vec<_> = (0..CALLERS)
            .map(|_| tokio::spawn(call_until_gone(counter.clone())))
            .collect();
        for _ in 0..round % 16 {
            tokio::task::yield_now().await;
        }
        if round % 2 == 0 {
            ActorRef::stop(&counter);
        } else {
            ActorRef::kill(&counter);
        }
        for caller in callers {
            caller.await.expect("each call is answered");
        }
    }
    system.shutdown().await.unwrap();
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn no_call_fails_while_a_redirector_moves_its_ref_between_actors() {
    let system = System::new("test");
    let (redirector, redirected) = ActorRef::<Counter>::redirected();
    let mut current = system.spawn(Counter::spec()).await.unwrap();
    redirector.set(&current, 1);
    let callers: Vec<_> = (0..CALLERS)
        .map(|_| {
            let redirected = redirected.clone();
            tokio::spawn(async move {
                for _ in 0..500 {
                    redirected
                        .add()
                        .timeout(TIMEOUT)
                        .await
                        .expect("a planned hand-off fails no call");
                }
            })
        })
        .collect();
    for epoch in 2..50 {
        tokio::task::yield_now().await;
        system.terminate(&current).await;
        current = system.spawn(Counter::spec()).await.unwrap();
        redirector.set(&current, epoch);
    }
    for caller in callers {
        caller.await.expect("each call is answered");
    }
    system.shutdown().await.unwrap();
}

/// Panics on request, and is restarted.
#[actor(mailbox = 4)]
#[derive(Default)]
pub struct Crasher;

#[actor(local)]
impl Crasher {
    /// Answers.
    pub fn ping(&mut self) {}

    /// Panics.
    pub fn crash(&mut self) {
        panic!("on request");
    }
}

#[supervisor(intensity = 1_000_000, period = "1h")]
struct Supervisor {
    #[child]
    crasher: Crasher,
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_call_right_after_a_crash_is_answered_by_the_next_incarnation() {
    let system = System::new("test");
    let supervisor = system
        .spawn(Supervisor::spec(Crasher::spec()))
        .await
        .unwrap();
    let crash_and_call = |crasher: ActorRef<Crasher>| async move {
        for _ in 0..2_000 {
            let crashed = crasher.crash().timeout(TIMEOUT).await;
            assert!(
                matches!(crashed, Err(CallError::Exited(ExitReason::Panic { .. }))),
                "{crashed:?}"
            );
            let answered = crasher.ping().timeout(TIMEOUT).await;
            assert_eq!(answered, Ok(()));
        }
    };
    tokio::spawn(crash_and_call(supervisor.crasher.clone()))
        .await
        .unwrap();
}

const NAME: Name<Counter> = Name::new("counter");

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn the_name_of_an_actor_is_free_when_it_is_gone() {
    // In a task, so that actors run on this thread and on the other one.
    let spawns = tokio::spawn(async {
        let system = System::new("test");
        for round in 0..5_000 {
            let counter = system.spawn(Counter::spec().name(NAME)).await;
            let counter = counter.unwrap_or_else(|error| panic!("round {round}: {error}"));
            counter.add_later().cast().unwrap();
            ActorRef::stop(&counter);
            ActorRef::gone(&counter).await;
        }
    });
    spawns.await.unwrap();
}
