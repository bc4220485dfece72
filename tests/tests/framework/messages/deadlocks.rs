//! Detection of deadlocks: a call that ends at its deadline reports the cycle of calls that it is
//! part of.
//!
//! A slow reply, and a call that has been given up, are no deadlock.

use std::future::poll_fn;
use std::pin::Pin;
use std::task::Poll;
use std::time::Duration;

use quorate::prelude::*;
use quorate::testing;
use tokio::time::Instant;

/// Calls other actors.
///
/// Inline calls are off because they change the order in which the calls of a cycle begin. In
/// virtual time all deadlines of a cycle are one instant, and the call that began first gets the
/// report.
#[actor(inline_calls = off)]
#[derive(Default)]
pub struct Caller {
    total: u64,
    /// Calls that were begun by an earlier handler and are not polled.
    unfinished: Vec<Pin<Box<dyn Future<Output = ()> + Send>>>,
}

/// Actors along which a call is passed on. Each hop removes the first.
type Route = Vec<ActorRef<Caller>>;

#[actor(local)]
impl Caller {
    /// Counts its calls.
    pub fn get(&mut self) -> u64 {
        self.total += 1;
        self.total
    }

    /// Keeps the handler waiting for this long.
    pub async fn sleep(&mut self, time: Duration) {
        tokio::time::sleep(time).await;
    }

    /// Passes the call along the route. The last actor of the route is asked for its total.
    pub async fn pass_on(&mut self, mut route: Route, timeout: Duration) -> Result<u64, CallError> {
        let next = route.remove(0);
        if route.is_empty() {
            next.get().timeout(timeout).await
        } else {
            next.pass_on(route, timeout).timeout(timeout).await?
        }
    }

    /// Passes a call along a route and calls another actor at the same time.
    pub async fn pass_on_and_sleep(
        &mut self,
        one: Route,
        other: ActorRef<Caller>,
    ) -> (
        Result<Result<u64, CallError>, CallError>,
        Result<(), CallError>,
    ) {
        let (first, rest) = (one[0].clone(), one[1..].to_vec());
        tokio::join!(
            first
                .pass_on(rest, Duration::from_mins(1))
                .timeout(Duration::from_secs(2)),
            other
                .sleep(Duration::from_mins(1))
                .timeout(Duration::from_secs(2)),
        )
    }

    /// Makes this many calls at the same time. Returns the number of replies.
    pub async fn call_many_times(&mut self, other: ActorRef<Caller>, times: usize) -> usize {
        let mut calls: Vec<_> = (0..times)
            .map(|_| Box::pin(other.get().into_future()))
            .collect();
        let mut answered = 0;
        poll_fn(|task| {
            calls.retain_mut(|call| match call.as_mut().poll(task) {
                Poll::Pending => true,
                Poll::Ready(answer) => {
                    answered += usize::from(answer.is_ok());
                    false
                }
            });
            if calls.is_empty() {
                Poll::Ready(answered)
            } else {
                Poll::Pending
            }
        })
        .await
    }

    /// Begins a call and keeps it unfinished after the handler has returned.
    pub async fn begin_call(&mut self, other: ActorRef<Caller>) {
        let mut call = Box::pin(async move {
            let _ = other
                .sleep(Duration::from_mins(1))
                .timeout(LONG_TIMEOUT)
                .await;
        });
        poll_fn(|task| {
            assert!(call.as_mut().poll(task).is_pending());
            Poll::Ready(())
        })
        .await;
        self.unfinished.push(call);
    }

    /// Begins a call, drops it, and then calls another actor.
    pub async fn call_and_drop(
        &mut self,
        dropped: ActorRef<Caller>,
        other: ActorRef<Caller>,
    ) -> Result<u64, CallError> {
        tokio::select! {
            biased;
            _ = dropped.get().timeout(Duration::from_mins(1)) => {}
            () = tokio::time::sleep(Duration::from_secs(1)) => {}
        }
        tokio::time::sleep(Duration::from_secs(9)).await;
        other.get().await
    }

    /// Spawns a task that calls this actor, while the handler waits.
    pub async fn call_from_task(
        &mut self,
        cx: &mut Context<Self>,
        reply: ReplyPort<Result<u64, CallError>>,
    ) {
        let me = cx.me();
        let call = async move { reply.send(me.get().timeout(Duration::from_secs(1)).await) };
        cx.spawn(call).unwrap();
        tokio::time::sleep(Duration::from_secs(5)).await;
    }
}

const LONG_TIMEOUT: Duration = Duration::from_mins(2);
static A: Name<Caller> = Name::new("a");
static B: Name<Caller> = Name::new("b");
static C: Name<Caller> = Name::new("c");

async fn callers() -> [ActorRef<Caller>; 3] {
    let system = System::new("test");
    let spawn = async |name| system.spawn(Caller::spec().name(name)).await.unwrap();
    [spawn(A).await, spawn(B).await, spawn(C).await]
}

/// Returns `name.method` for each step of the reported cycle.
fn chain<T: std::fmt::Debug>(result: Result<T, CallError>) -> Vec<String> {
    match result {
        Err(CallError::Deadlock { chain }) => {
            let step = |step: &quorate::sending::WaitStep| format!("{}.{}", step.name, step.method);
            chain.iter().map(step).collect()
        }
        other => panic!("expected a deadlock, not {other:?}"),
    }
}

#[test]
fn two_actors_that_call_each_other_get_the_cycle_at_the_deadline() {
    testing::run(async {
        let [a, b, _] = callers().await;
        let start = Instant::now();
        let five = Duration::from_secs(5);
        let result = a
            .pass_on(vec![b.clone(), a.clone()], five)
            .timeout(LONG_TIMEOUT)
            .await
            .unwrap();
        assert_eq!(start.elapsed(), five);
        let text = result.clone().unwrap_err().to_string();
        assert_eq!(chain(result), ["b.pass_on", "a.get"]);
        let ids = (ActorRef::id(&b), ActorRef::id(&a));
        let expected = format!(
            "no reply within the deadline, by a deadlock: the caller waits for `b{}.pass_on`, which waits for `a{}.get`, which is the caller",
            ids.0, ids.1
        );
        assert_eq!(text, expected);
        assert!(a.get().await.is_ok(), "both continue");
        assert!(b.get().await.is_ok(), "both continue");
    });
}

#[test]
fn a_longer_cycle_is_reported_in_full() {
    testing::run(async {
        let [a, b, c] = callers().await;
        let route = vec![b, c, a.clone()];
        let result = a
            .pass_on(route, Duration::from_secs(1))
            .timeout(LONG_TIMEOUT)
            .await
            .unwrap();
        assert_eq!(chain(result), ["b.pass_on", "c.pass_on", "a.get"]);
    });
}

#[test]
fn a_caller_that_waits_for_a_cycle_but_is_not_part_of_it_gets_a_timeout() {
    testing::run(async {
        let [a, b, c] = callers().await;
        let cycle = b
            .pass_on(vec![c.clone(), b.clone()], Duration::from_mins(1))
            .timeout(LONG_TIMEOUT);
        let outside = a
            .pass_on(vec![b.clone()], Duration::from_secs(1))
            .timeout(LONG_TIMEOUT);
        let (cycle, outside) = tokio::join!(cycle, outside);
        assert_eq!(outside, Ok(Err(CallError::Timeout)));
        assert_eq!(chain(cycle.unwrap()), ["c.pass_on", "b.get"]);
    });
}

#[test]
fn a_slow_actor_at_the_end_of_a_chain_is_a_timeout() {
    testing::run(async {
        let [a, b, c] = callers().await;
        c.sleep(Duration::from_mins(1)).cast().unwrap();
        let result = a
            .pass_on(vec![b, c], Duration::from_secs(1))
            .timeout(LONG_TIMEOUT)
            .await;
        assert_eq!(result, Ok(Err(CallError::Timeout)));
    });
}

#[test]
fn of_several_concurrent_calls_only_the_one_in_the_cycle_reports_a_deadlock() {
    testing::run(async {
        let [a, b, c] = callers().await;
        let (cycle, slow) = a
            .pass_on_and_sleep(vec![b, a.clone()], c)
            .timeout(LONG_TIMEOUT)
            .await
            .unwrap();
        assert_eq!(chain(cycle), ["b.pass_on", "a.get"]);
        assert_eq!(slow, Err(CallError::Timeout));
    });
}

#[test]
fn a_dropped_call_is_no_part_of_a_cycle() {
    testing::run(async {
        let [a, b, c] = callers().await;
        b.sleep(Duration::from_secs(3)).cast().unwrap();
        // First `a` waits for `b`, then for nothing, then for `c`, while `b` calls `a`.
        let dropping = a.call_and_drop(b.clone(), c.clone()).timeout(LONG_TIMEOUT);
        let calls = b
            .pass_on(vec![a.clone()], Duration::from_secs(4))
            .timeout(LONG_TIMEOUT);
        let (dropping, called) = tokio::join!(dropping, calls);
        assert_eq!((dropping, called), (Ok(Ok(1)), Ok(Err(CallError::Timeout))));
    });
}

#[test]
fn a_call_that_waits_for_room_in_a_mailbox_is_part_of_a_cycle() {
    testing::run(async {
        let system = System::new("test");
        let small = |name| system.spawn(Caller::spec().name(name).mailbox(1));
        let (a, b) = (small(A).await.unwrap(), small(B).await.unwrap());
        b.sleep(Duration::from_millis(100)).await.unwrap();
        b.sleep(Duration::from_millis(100)).cast().unwrap();
        let route = vec![b.clone(), a.clone()];
        let cycle = a
            .pass_on(route, Duration::from_secs(1))
            .timeout(LONG_TIMEOUT);
        // The mailbox of `a` is filled before `b` begins its call.
        let fill = async {
            testing::advance(Duration::from_millis(50)).await;
            a.sleep(Duration::ZERO).cast().unwrap();
        };
        let (result, ()) = tokio::join!(cycle, fill);
        assert_eq!(chain(result.unwrap()), ["b.pass_on", "a.get"]);
    });
}

#[test]
fn a_call_from_a_spawned_task_to_its_own_actor_is_a_timeout() {
    testing::run(async {
        let [a, ..] = callers().await;
        assert_eq!(
            a.call_from_task().timeout(LONG_TIMEOUT).await,
            Ok(Err(CallError::Timeout))
        );
    });
}

#[test]
fn answered_calls_are_no_part_of_a_later_cycle() {
    testing::run(async {
        let [a, b, c] = callers().await;
        for _ in 0..200 {
            let route = vec![b.clone(), c.clone()];
            assert!(
                a.pass_on(route, Duration::from_secs(1))
                    .await
                    .unwrap()
                    .is_ok()
            );
            let route = vec![c.clone(), b.clone()];
            let result = a.pass_on(route, Duration::from_secs(1)).await;
            assert!(result.unwrap().is_ok());
        }
        b.sleep(Duration::from_mins(1)).cast().unwrap();
        let result = a
            .pass_on(vec![b], Duration::from_secs(1))
            .timeout(LONG_TIMEOUT)
            .await;
        assert_eq!(result, Ok(Err(CallError::Timeout)));
    });
}

#[test]
fn one_of_two_simultaneous_calls_reports_the_deadlock_and_both_actors_continue() {
    testing::run(async {
        let [a, b, _] = callers().await;
        let five = Duration::from_secs(5);
        let one = a.pass_on(vec![b.clone()], five).timeout(LONG_TIMEOUT);
        let other = b.pass_on(vec![a.clone()], five).timeout(LONG_TIMEOUT);
        let (one, other) = tokio::join!(one, other);
        let results = [one.unwrap(), other.unwrap()];
        let deadlocks = results
            .iter()
            .filter(|result| matches!(result, Err(CallError::Deadlock { .. })));
        assert_eq!(deadlocks.count(), 1, "{results:?}");
        assert!(results.iter().all(Result::is_err), "{results:?}");
        assert!(a.get().await.is_ok() && b.get().await.is_ok());
    });
}

#[test]
fn a_handler_may_wait_for_more_calls_than_the_detection_records() {
    testing::run(async {
        let [a, b, _] = callers().await;
        assert_eq!(a.call_many_times(b, 1000).await, Ok(1000));
    });
}

#[test]
fn an_unfinished_call_of_an_earlier_handler_is_no_part_of_a_cycle() {
    testing::run(async {
        let [a, b, _] = callers().await;
        // Between its handlers, `a` waits for nothing, although it keeps an unfinished call.
        a.begin_call(b.clone()).await.unwrap();
        a.sleep(Duration::from_mins(1)).cast().unwrap();
        testing::advance(Duration::from_mins(2)).await;
        a.sleep(Duration::from_mins(1)).cast().unwrap();
        let result = b
            .pass_on(vec![a], Duration::from_secs(1))
            .timeout(LONG_TIMEOUT)
            .await;
        assert_eq!(result, Ok(Err(CallError::Timeout)));
    });
}
