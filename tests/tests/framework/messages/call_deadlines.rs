//! Timeouts of calls: each call ends at its own deadline, on any runtime, and leaves nothing
//! behind.

use std::future::poll_fn;
use std::pin::Pin;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::task::Poll;
use std::thread;
use std::time::Duration;

use quorate::prelude::*;
use quorate::testing;
use tokio::runtime::{Builder, Runtime};
use tokio::time::Instant;

/// Keeps all reply ports until the test releases them.
#[actor]
#[derive(Default)]
pub struct LateReplier {
    replies: Vec<ReplyPort<u64>>,
}

#[actor(local)]
impl LateReplier {
    /// Is answered by the next `answer_all`.
    pub fn request(&mut self, reply: ReplyPort<u64>) {
        self.replies.push(reply);
    }

    /// Answers all kept calls with 7. Returns how many of their callers still waited.
    pub fn answer_all(&mut self) -> usize {
        let waiting = self
            .replies
            .iter()
            .filter(|reply| !reply.is_abandoned())
            .count();
        self.replies.drain(..).for_each(|reply| reply.send(7));
        waiting
    }

    /// Returns `n` at once.
    pub async fn echo(&mut self, n: u64) -> u64 {
        std::future::ready(n).await
    }
}

fn new_runtime(number: usize) -> Runtime {
    let mut builder = match number {
        0 => Builder::new_current_thread(),
        _ => Builder::new_multi_thread(),
    };
    builder
        .worker_threads(number.max(1))
        .enable_all()
        .build()
        .unwrap()
}

#[test]
fn each_of_a_thousand_calls_ends_at_its_own_deadline() {
    testing::run(async {
        let replier = System::new("test")
            .spawn(LateReplier::spec())
            .await
            .unwrap();
        let calls: Vec<_> = (0..1_000_u64)
            .map(|n| {
                let (replier, timeout) =
                    (replier.clone(), Duration::from_millis(1 + n * 7919 % 1_000));
                tokio::spawn(async move {
                    let since = Instant::now();
                    let answer = replier.request().timeout(timeout).await;
                    (
                        answer,
                        since.elapsed().checked_sub(timeout).expect("never early"),
                    )
                })
            })
            .collect();
        for call in calls {
            let (answer, late) = call.await.unwrap();
            assert_eq!(answer, Err(CallError::Timeout));
            assert!(late <= Duration::from_millis(1), "{late:?} late");
        }
        assert_eq!(replier.answer_all().await, Ok(0));
    });
}

#[test]
fn an_earlier_deadline_is_kept_when_a_later_one_was_set_first() {
    testing::run(async {
        let replier = System::new("test")
            .spawn(LateReplier::spec())
            .await
            .unwrap();
        let since = Instant::now();
        let (late, early) = tokio::join!(
            replier.request().timeout(Duration::from_hours(1)),
            replier.request().timeout(Duration::from_millis(10)),
        );
        assert_eq!(
            (late, early),
            (Err(CallError::Timeout), Err(CallError::Timeout))
        );
        assert!(since.elapsed() >= Duration::from_hours(1));
        let since = Instant::now();
        let early = replier.request().timeout(Duration::from_millis(10)).await;
        assert_eq!(early, Err(CallError::Timeout));
        assert!(since.elapsed() <= Duration::from_millis(11));
    });
}

#[test]
fn a_call_from_another_runtime_ends_at_its_deadline() {
    let actors = new_runtime(1);
    let replier = actors.block_on(async {
        System::new("test")
            .spawn(LateReplier::spec())
            .await
            .unwrap()
    });
    for number in [0, 2] {
        let callers = new_runtime(number);
        let result =
            callers.block_on(async { replier.request().timeout(Duration::from_millis(5)).await });
        assert_eq!(result, Err(CallError::Timeout));
        assert_eq!(callers.block_on(async { replier.echo(3).await }), Ok(3));
    }
}

#[test]
fn a_reply_that_races_with_the_deadline_or_a_dropped_call_yields_one_of_both_results() {
    const ROUNDS: u64 = 300;
    let runtime = new_runtime(2);
    let replier = runtime.block_on(async {
        System::new("test")
            .spawn(LateReplier::spec())
            .await
            .unwrap()
    });
    let is_over = Arc::new(AtomicBool::new(false));
    let (stop, answering) = (Arc::clone(&is_over), replier.clone());
    let answering = thread::spawn(move || {
        let own = new_runtime(0);
        while !stop.load(Ordering::Relaxed) {
            own.block_on(async { answering.answer_all().await.unwrap() });
        }
    });
    let callers: Vec<_> = (0..8)
        .map(|caller| {
            let replier = replier.clone();
            runtime.spawn(async move {
                for round in 0..ROUNDS {
                    let timeout = Duration::from_micros((caller * 131 + round * 17) % 1_500);
                    let result = if round % 3 == 0 {
                        tokio::time::timeout(timeout, replier.request().into_future())
                            .await
                            .unwrap_or(Err(CallError::Timeout))
                    } else {
                        replier.request().timeout(timeout).await
                    };
                    assert!(
                        matches!(result, Ok(7) | Err(CallError::Timeout)),
                        "{result:?}"
                    );
                }
            })
        })
        .collect();
    runtime.block_on(async {
        for caller in callers {
            caller.await.unwrap();
        }
    });
    is_over.store(true, Ordering::Relaxed);
    answering.join().unwrap();
}

#[test]
fn a_reply_that_is_there_is_given_after_the_deadline_to_a_task_without_budget() {
    testing::run(async {
        let system = System::new("test");
        let replier = system.spawn(LateReplier::spec()).await.unwrap();
        // More calls than tokio lets a task complete in one poll.
        let mut calls: Vec<_> = (0..300).map(|_| replier.request().into_future()).collect();
        for call in &mut calls {
            let polled = poll_fn(|cx| Poll::Ready(Pin::new(&mut *call).poll(cx))).await;
            assert!(polled.is_pending());
        }
        assert_eq!(replier.answer_all().await, Ok(300));
        testing::advance(quorate::sending::DEFAULT_CALL_TIMEOUT * 2).await;
        for call in calls {
            assert_eq!(call.await, Ok(7));
        }
    });
}
