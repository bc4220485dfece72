//! Stress test of assistance: tasks that wait run actors, while other threads run, end and call
//! them.
//!
//! On one to four threads no message is lost, reordered or handled twice, and no wait lasts for
//! ever.

use std::collections::HashMap;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::sync::{Arc, Mutex};
use std::task::Poll;

use quorate::prelude::*;
use quorate::sending::InlinePolicy;
use quorate::testing;
use tests::PATIENCE;
use tokio::task;

/// Sender and number of each message, in the order of arrival.
type Seen = Arc<Mutex<Vec<(u64, u64)>>>;

/// Records its messages. Its mailbox is small, so that senders wait for room.
#[actor(mailbox = 4, restart = temporary)]
pub struct Sink {
    seen: Seen,
    is_busy: AtomicBool,
}

#[actor(local)]
impl Sink {
    #[init]
    fn new(seen: Seen) -> Self {
        Self {
            seen,
            is_busy: AtomicBool::new(false),
        }
    }

    /// Records the message.
    pub fn put(&mut self, from: u64, n: u64) -> u64 {
        assert!(!self.is_busy.swap(true, Ordering::SeqCst));
        self.seen.lock().unwrap().push((from, n));
        assert!(self.is_busy.swap(false, Ordering::SeqCst));
        n
    }

    /// Records the message; every third one after a yield.
    pub async fn put_later(&mut self, from: u64, n: u64) -> u64 {
        assert!(!self.is_busy.swap(true, Ordering::SeqCst));
        if n.is_multiple_of(3) {
            task::yield_now().await;
        }
        self.seen.lock().unwrap().push((from, n));
        assert!(self.is_busy.swap(false, Ordering::SeqCst));
        n
    }

    /// Returns the number of recorded messages.
    pub fn count(&mut self) -> usize {
        self.seen.lock().unwrap().len()
    }
}

/// Flag in the sender's id that separates the calls of a relay from its casts.
const CALLS: u64 = 1 << 32;

/// Passes its messages on to sinks and to the next relay, and waits for room where there is none.
#[actor(mailbox = 2, restart = temporary)]
pub struct Relay {
    to: Vec<ActorRef<Sink>>,
    next: Option<ActorRef<Relay>>,
    stopped: Arc<AtomicU64>,
    id: u64,
    n: u64,
}

#[actor(local)]
impl Relay {
    #[init]
    fn new(
        to: Vec<ActorRef<Sink>>,
        next: Option<ActorRef<Relay>>,
        stopped: Arc<AtomicU64>,
        id: u64,
    ) -> Self {
        Self {
            to,
            next,
            stopped,
            id,
            n: 0,
        }
    }

    /// Sends to one of the sinks, and passes the message on to the next relay for this many hops.
    pub async fn forward(&mut self, hops: u64) -> u64 {
        self.n += 1;
        let at = (self.n % self.to.len() as u64) as usize;
        let n = self.n;
        // A send fails only when the runtime shuts down: sinks live longer than relays.
        let _ = if n.is_multiple_of(2) {
            self.to[at].put(self.id, n).cast_when_room().await.is_ok()
        } else {
            self.to[at]
                .put_later(self.id, n)
                .cast_when_room()
                .await
                .is_ok()
        };
        if n.is_multiple_of(7) {
            let _ = self.to[at].put(self.id | CALLS, n).await;
        }
        if hops > 0
            && let Some(next) = &self.next
        {
            let _ = next.forward(hops - 1).cast_when_room().await;
        }
        n
    }

    /// Panics, at its first poll or after a yield.
    pub async fn crash_async(&mut self, at_first_poll: bool) {
        if !at_first_poll {
            task::yield_now().await;
        }
        panic!("crashed");
    }

    /// Panics.
    pub fn crash(&mut self) {
        panic!("crashed");
    }

    #[stopped]
    fn end(&mut self, _: &ExitReason) {
        self.stopped.fetch_add(1, Ordering::SeqCst);
    }
}

/// Asserts that the messages of each sender arrived in the order of sending.
fn check_order(seen: &[(u64, u64)]) {
    let mut last = HashMap::new();
    for (from, n) in seen {
        let before = last.insert(*from, *n).unwrap_or(0);
        assert!(before < *n, "of {from}: {n} after {before}");
    }
}

fn runtime_with(workers: usize) -> tokio::runtime::Runtime {
    tokio::runtime::Builder::new_multi_thread()
        .worker_threads(workers)
        .enable_all()
        .build()
        .unwrap()
}

/// Runs a test in a task of its own, with each policy on one, two and four worker threads.
fn on_all_runtimes<F: Future<Output = ()> + Send + 'static>(test: impl Fn(InlinePolicy) -> F) {
    for workers in [1, 2, 4] {
        for policy in POLICIES {
            runtime_with(workers).block_on(async { tokio::spawn(test(policy)).await.unwrap() });
        }
    }
}

const POLICIES: [InlinePolicy; 4] = [
    InlinePolicy::Always,
    InlinePolicy::Measured,
    InlinePolicy::Seeded(1),
    InlinePolicy::Never,
];

#[test]
fn messages_stay_in_order_along_a_chain_of_actors_that_wait_for_room() {
    on_all_runtimes(|policy| async move {
        let system = System::builder("test").inline_calls(policy).start();
        let seens: Vec<Seen> = (0..3).map(|_| Seen::default()).collect();
        let mut sinks = Vec::new();
        for s in &seens {
            sinks.push(system.spawn(Sink::spec(s.clone())).await.unwrap());
        }
        let stopped = Arc::new(AtomicU64::new(0));
        let mut next = None;
        let mut relays = Vec::new();
        for id in 0..12 {
            let relay = system
                .spawn(Relay::spec(
                    sinks.clone(),
                    next.clone(),
                    stopped.clone(),
                    id,
                ))
                .await
                .unwrap();
            relays.push(relay.clone());
            next = Some(relay);
        }
        let tasks: Vec<_> = (0..6_u64)
            .map(|t| {
                let relays = relays.clone();
                let sinks = sinks.clone();
                tokio::spawn(async move {
                    for n in 1..tests::round_count(400) {
                        let relay = &relays[((n * 7 + t) % 12) as usize];
                        if n.is_multiple_of(3) {
                            let got = tokio::time::timeout(
                                PATIENCE,
                                relay.forward(11).timeout(PATIENCE).into_future(),
                            )
                            .await;
                            assert!(matches!(got, Ok(Ok(_))), "{got:?}");
                        } else {
                            relay.forward(11).cast_when_room().await.unwrap();
                        }
                        sinks[0].put(100 + t, 2 * n).cast_when_room().await.unwrap();
                        let back = sinks[0].put(100 + t, 2 * n + 1).await.unwrap();
                        assert_eq!(back, 2 * n + 1);
                    }
                })
            })
            .collect();
        for t in tasks {
            t.await.unwrap();
        }
        // The relay at the head of the chain stops first, so that no relay loses its successor.
        for relay in relays.iter().rev() {
            ActorRef::stop(relay);
            ActorRef::gone(relay).await;
        }
        for s in &sinks {
            s.count().await.unwrap();
        }
        assert_eq!(stopped.load(Ordering::SeqCst), 12);
        for s in &seens {
            check_order(&s.lock().unwrap());
        }
    });
}

#[test]
fn every_waiting_sender_learns_of_an_end_and_the_stopped_hook_runs_once_unless_killed() {
    on_all_runtimes(|policy| async move {
        let system = System::builder("test").inline_calls(policy).start();
        let seen = Seen::default();
        let sink = system.spawn(Sink::spec(seen.clone())).await.unwrap();
        let stopped = Arc::new(AtomicU64::new(0));
        let mut expected = 0;
        for round in 0..tests::round_count(400) {
            let relay = system
                .spawn(Relay::spec(
                    vec![sink.clone()],
                    None,
                    stopped.clone(),
                    round << 34,
                ))
                .await
                .unwrap();
            let tasks: Vec<_> = (0..3_u64)
                .map(|t| {
                    let relay = relay.clone();
                    tokio::spawn(async move {
                        for n in 0..10 {
                            if (n + t) % 3 == 0 {
                                let _ =
                                    tokio::time::timeout(PATIENCE, relay.forward(0).into_future())
                                        .await
                                        .expect("the wait ends");
                            } else {
                                let _ = tokio::time::timeout(
                                    PATIENCE,
                                    relay.forward(0).cast_when_room(),
                                )
                                .await
                                .expect("the wait ends");
                            }
                        }
                    })
                })
                .collect();
            if round % 2 == 0 {
                task::yield_now().await;
            }
            match round % 6 {
                0 => {
                    ActorRef::stop(&relay);
                    expected += 1;
                }
                1 => ActorRef::kill(&relay),
                2 => {
                    let _ = relay.crash_async(true).cast_when_room().await;
                    expected += 1;
                }
                3 => {
                    let _ = relay.crash_async(false).cast_when_room().await;
                    expected += 1;
                }
                4 => {
                    let _ = relay.crash().cast_when_room().await;
                    expected += 1;
                }
                _ => ActorRef::expire_lease(&relay),
            }
            tokio::time::timeout(PATIENCE, ActorRef::gone(&relay))
                .await
                .expect("the actor ends");
            for t in tasks {
                t.await.unwrap();
            }
        }
        assert_eq!(stopped.load(Ordering::SeqCst), expected);
        sink.count().await.unwrap();
        check_order(&seen.lock().unwrap());
    });
}

#[test]
fn a_runtime_can_shut_down_while_waiting_senders_run_actors() {
    for round in 0..300 {
        let runtime = runtime_with(2);
        runtime.block_on(async move {
            tokio::spawn(async move {
                let system = System::builder("test")
                    .inline_calls(InlinePolicy::Always)
                    .start();
                let mut sinks = Vec::new();
                for _ in 0..3 {
                    sinks.push(system.spawn(Sink::spec(Seen::default())).await.unwrap());
                }
                let stopped = Arc::new(AtomicU64::new(0));
                let mut relays: Vec<ActorRef<Relay>> = Vec::new();
                for id in 0..4 {
                    let relay = system
                        .spawn(Relay::spec(
                            sinks.clone(),
                            relays.last().cloned(),
                            stopped.clone(),
                            id,
                        ))
                        .await
                        .unwrap();
                    relays.push(relay);
                }
                for t in 0..4_usize {
                    let relays = relays.clone();
                    tokio::spawn(async move {
                        for n in 0.. {
                            if relays[(n + t) % 4]
                                .forward(3)
                                .cast_when_room()
                                .await
                                .is_err()
                            {
                                return;
                            }
                            if n % 64 == 63 {
                                task::yield_now().await;
                            }
                        }
                    });
                }
            })
            .await
            .unwrap();
        });
        std::thread::sleep(Duration::from_micros(200 + 37 * (round % 40)));
        if round % 2 == 0 {
            runtime.shutdown_background();
        } else {
            drop(runtime);
        }
    }
}

#[test]
fn a_panic_fails_the_calls_queued_behind_it_and_not_those_before_it() {
    for at_first_poll in [None, Some(true), Some(false)] {
        for policy in POLICIES {
            testing::run(async move {
                tokio::spawn(async move {
                    let system = System::builder("test").inline_calls(policy).start();
                    let stopped = Arc::new(AtomicU64::new(0));
                    let sink = system.spawn(Sink::spec(Seen::default())).await.unwrap();
                    let relay = system
                        .spawn(Relay::spec(vec![sink], None, stopped.clone(), 0).mailbox(64))
                        .await
                        .unwrap();
                    task::yield_now().await;
                    let mut calls: Vec<_> = Vec::new();
                    relay.forward(0).cast().unwrap();
                    for n in 0..9_u64 {
                        if n == 4 {
                            match at_first_poll {
                                None => relay.crash().cast().unwrap(),
                                Some(s) => relay.crash_async(s).cast().unwrap(),
                            }
                        } else {
                            let mut c = Box::pin(relay.forward(0).into_future());
                            let first =
                                std::future::poll_fn(|cx| Poll::Ready(c.as_mut().poll(cx))).await;
                            calls.push((n, c, first));
                        }
                    }
                    for (n, c, first) in calls {
                        let got = match first {
                            Poll::Ready(g) => g,
                            Poll::Pending => c.await,
                        };
                        if n < 4 {
                            assert!(got.is_ok());
                        } else {
                            assert!(
                                matches!(got, Err(CallError::Exited(_) | CallError::Gone)),
                                "{got:?}"
                            );
                        }
                    }
                    ActorRef::gone(&relay).await;
                    assert_eq!(stopped.load(Ordering::SeqCst), 1);
                })
                .await
                .unwrap();
            });
        }
    }
}
