//! Worker pools: checkout, the return of workers, and the errors when none is free.

use std::sync::{Arc, Mutex};

use quorate::__private::SpecProblem;
use quorate::StartError;
use quorate::pools::{PoolError, PoolStatus};
use quorate::prelude::*;
use quorate::testing::{self, Log, settle};
use tokio::sync::oneshot;
use tokio::time::Instant;

/// Counts its work.
#[actor(restart = temporary)]
#[derive(Default)]
struct Worker {
    done: u64,
}

#[actor(local)]
impl Worker {
    pub fn work(&mut self) -> u64 {
        self.done += 1;
        self.done
    }

    pub fn crash(&mut self) {
        panic!("on request")
    }
}

/// Checks a worker out and keeps it for ever.
#[actor(restart = temporary)]
struct Borrower {
    pool: ActorRef<Pool<Worker>>,
}

#[actor(local)]
impl Borrower {
    #[init]
    fn new(pool: ActorRef<Pool<Worker>>) -> Self {
        Self { pool }
    }

    pub async fn checkout_for_ever(&mut self, notify: oneshot::Sender<()>) {
        let worker = self.pool.checkout().await.expect("one comes");
        let _ = notify.send(());
        std::future::pending::<()>().await;
        drop(worker);
    }
}

async fn pool(system: &System, size: usize, waiting_max: usize) -> ActorRef<Pool<Worker>> {
    let spec = Pool::spec_with_queue(size, waiting_max, Worker::spec());
    system.spawn(spec).await.expect("it starts")
}

fn counts(pool: &ActorRef<Pool<Worker>>) -> (usize, usize, usize) {
    let PoolStatus {
        idle,
        busy,
        waiting,
        ..
    } = pool.status();
    (idle, busy, waiting)
}

/// A worker is free again after its `checkin` or drop.
#[test]
fn checkout_and_checkin() {
    testing::run(async {
        let system = System::new("test");
        let pool = pool(&system, 2, 9).await;
        let (a, b) = (
            pool.checkout().await.unwrap(),
            pool.checkout().await.unwrap(),
        );
        assert_ne!(a.actor(), b.actor());
        assert_eq!(counts(&pool), (0, 2, 0));
        assert_eq!(a.work().await, Ok(1));
        a.checkin();
        drop(b);
        assert_eq!(counts(&pool), (2, 0, 0));
    });
}

#[test]
fn waiting_callers_get_a_worker_in_order() {
    testing::run(async {
        let system = System::new("test");
        let pool = pool(&system, 1, 9).await;
        let first = pool.checkout().await.unwrap();
        let order = Log::<u32>::default();
        let mut callers = Vec::new();
        for number in 0..5_u32 {
            let (pool, order) = (pool.clone(), order.clone());
            callers.push(tokio::spawn(async move {
                let worker = pool.checkout().await.unwrap();
                order.add(number);
                settle().await;
                drop(worker);
            }));
            settle().await;
        }
        assert_eq!(counts(&pool), (0, 1, 5));
        drop(first);
        for caller in callers {
            caller.await.unwrap();
        }
        assert_eq!(order.all(), [0, 1, 2, 3, 4]);
        assert_eq!(counts(&pool), (1, 0, 0));
    });
}

#[test]
fn a_checkout_fails_as_busy_when_the_queue_is_full_or_the_timeout_is_zero() {
    testing::run(async {
        let system = System::new("test");
        let pool = pool(&system, 1, 1).await;
        let worker = pool.checkout().await.unwrap();
        assert_eq!(
            pool.checkout_within(Duration::ZERO).await.err(),
            Some(PoolError::Busy)
        );
        let (waited, ()) = tokio::join!(pool.checkout(), async {
            settle().await;
            assert_eq!(pool.checkout().await.err(), Some(PoolError::Busy));
            drop(worker);
        });
        assert!(waited.is_ok());
    });
}

#[test]
fn the_wait_for_a_worker_ends_after_five_seconds() {
    testing::run(async {
        let system = System::new("test");
        let pool = pool(&system, 1, 1).await;
        let _lent = pool.checkout().await.unwrap();
        let start = Instant::now();
        assert_eq!(pool.checkout().await.err(), Some(PoolError::Timeout));
        assert_eq!(start.elapsed(), Duration::from_secs(5));
        assert_eq!(counts(&pool), (0, 1, 0));
    });
}

#[test]
fn a_worker_that_crashes_while_checked_out_is_restarted() {
    testing::run(async {
        let system = System::new("test");
        let pool = pool(&system, 1, 1).await;
        let worker = pool.checkout().await.unwrap();
        assert_eq!(worker.work().await, Ok(1));
        assert!(worker.crash().await.is_err());
        assert_eq!(worker.work().await, Ok(1), "its next incarnation");
        drop(worker);
        assert_eq!(pool.checkout().await.unwrap().work().await, Ok(2));
    });
}

#[test]
fn a_killed_caller_returns_its_worker_or_its_place_in_the_queue() {
    testing::run(async {
        let system = System::new("test");
        let pool = pool(&system, 1, 9).await;
        let borrower = system.spawn(Borrower::spec(pool.clone())).await.unwrap();
        let (notify, is_checked_out) = oneshot::channel();
        borrower.checkout_for_ever(notify).cast().unwrap();
        is_checked_out.await.unwrap();
        let waiter = system.spawn(Borrower::spec(pool.clone())).await.unwrap();
        let (notify, never) = oneshot::channel();
        waiter.checkout_for_ever(notify).cast().unwrap();
        settle().await;
        assert_eq!(counts(&pool), (0, 1, 1));

        ActorRef::kill(&waiter);
        ActorRef::gone(&waiter).await;
        assert!(never.await.is_err());
        assert_eq!(counts(&pool), (0, 1, 0));

        ActorRef::kill(&borrower);
        ActorRef::gone(&borrower).await;
        assert_eq!(counts(&pool), (1, 0, 0));
    });
}

#[test]
fn a_worker_assigned_to_a_dropped_checkout_goes_to_the_next_caller() {
    testing::run(async {
        let system = System::new("test");
        let pool = pool(&system, 1, 9).await;
        let worker = pool.checkout().await.unwrap();
        let mut first = Box::pin(pool.checkout());
        let mut second = Box::pin(pool.checkout());
        let waits = |poll: std::task::Poll<_>| poll.is_pending();
        std::future::poll_fn(|cx| {
            assert!(waits(first.as_mut().poll(cx)));
            assert!(waits(second.as_mut().poll(cx)));
            std::task::Poll::Ready(())
        })
        .await;
        drop(worker);
        drop(first);
        assert!(second.await.is_ok());
        assert_eq!(counts(&pool), (1, 0, 0));
    });
}

#[test]
fn with_worker_returns_the_worker_when_the_future_ends_or_is_dropped() {
    testing::run(async {
        let system = System::new("test");
        let pool = pool(&system, 1, 9).await;
        let worked = pool
            .with_worker(|worker| async move { worker.work().await })
            .await;
        assert_eq!(worked, Ok(Ok(1)));
        assert_eq!(counts(&pool), (1, 0, 0));
        let endless = pool.with_worker(|_| std::future::pending::<()>());
        assert!(
            tokio::time::timeout(Duration::from_secs(1), endless)
                .await
                .is_err()
        );
        assert_eq!(counts(&pool), (1, 0, 0));
    });
}

#[test]
fn a_terminated_pool_fails_waiting_and_later_checkouts() {
    testing::run(async {
        let system = System::new("test");
        let pool = pool(&system, 1, 9).await;
        let _lent = pool.checkout().await.unwrap();
        let (waited, ended) = tokio::join!(pool.checkout(), async {
            settle().await;
            system.terminate(&pool).await
        });
        assert!(ended);
        assert_eq!(waited.err(), Some(PoolError::Gone));
        assert_eq!(pool.checkout().await.err(), Some(PoolError::Gone));
    });
}

#[test]
fn a_pool_without_workers_is_refused() {
    testing::run(async {
        let system = System::new("test");
        let spawned = system.spawn(Pool::spec(0, Worker::spec())).await;
        assert!(matches!(
            spawned.err(),
            Some(StartError::Spec {
                problem: SpecProblem::NoWorkers,
                ..
            })
        ));
    });
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn many_concurrent_callers_never_share_or_lose_a_worker() {
    let system = System::new("test");
    let pool = pool(&system, 3, 1000).await;
    let checked_out = Arc::new(Mutex::new(Vec::new()));
    let callers: Vec<_> = (0..200)
        .map(|number: u64| {
            let (pool, checked_out) = (pool.clone(), Arc::clone(&checked_out));
            tokio::spawn(async move {
                for _ in 0..20 {
                    if number.is_multiple_of(7) {
                        // Drops the checkout at its first poll or up to 200 µs later.
                        let _ =
                            tokio::time::timeout(Duration::from_micros(number), pool.checkout())
                                .await;
                        continue;
                    }
                    let worker = pool.checkout().await.unwrap();
                    let id = ActorRef::id(worker.actor());
                    {
                        let mut now = checked_out.lock().unwrap();
                        assert!(!now.contains(&id), "a worker was checked out twice");
                        now.push(id);
                    }
                    worker.work().await.unwrap();
                    checked_out.lock().unwrap().retain(|other| *other != id);
                }
            })
        })
        .collect();
    for caller in callers {
        caller.await.unwrap();
    }
    assert_eq!(counts(&pool), (3, 0, 0));
}
