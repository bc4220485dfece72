//! A pool lends a free worker before one that still works for an earlier borrower, or restarts.

use std::sync::{Arc, Barrier};

use quorate::prelude::*;
use quorate::testing::{self, WAIT_TIMEOUT, advance, settle};
use tokio::task::JoinSet;
use tokio::time::{Instant, timeout};

const SECOND: Duration = Duration::from_secs(1);
const HOUR: Duration = Duration::from_hours(1);

#[actor(backoff = "60s..60s", inline_calls = off)]
#[derive(Default)]
struct Connection;

#[actor(local)]
impl Connection {
    pub async fn query(&mut self, time: Duration) {
        advance(time).await;
    }

    /// Blocks its thread between two meetings with the test.
    pub fn compute(&mut self, test: Arc<Barrier>) {
        tokio::task::block_in_place(|| (test.wait(), test.wait()));
    }

    pub fn lose(&mut self, cx: &mut Context<Self>) {
        cx.fail("the database has closed the connection");
    }
}

type Connections = ActorRef<Pool<Connection>>;

async fn pool(size: usize) -> Connections {
    let spec = Pool::spec(size, Connection::spec());
    System::new("test").spawn(spec).await.unwrap()
}

/// Asserts that short queries are answered, also when they outnumber the workers.
async fn assert_serves(pool: &Connections) {
    for callers in [1, 1, 1, 1, 20] {
        let mut queries = JoinSet::new();
        for pool in vec![pool.clone(); callers] {
            queries.spawn(async move { pool.checkout().await.unwrap().query(SECOND / 10).await });
        }
        assert_eq!(queries.join_all().await, vec![Ok(()); callers]);
    }
}

#[test]
fn a_worker_that_still_runs_a_call_is_passed_over_until_it_is_done() {
    testing::run(async {
        let pool = pool(3).await;
        let slow = pool.checkout().await.unwrap().query(HOUR).await;
        assert_eq!(slow, Err(CallError::Timeout));
        assert_eq!((pool.status().idle, pool.status().busy), (2, 1));
        assert_serves(&pool).await;
        advance(HOUR).await;
        assert_eq!((pool.status().idle, pool.status().busy), (3, 0));
    });
}

#[test]
fn a_worker_that_has_a_cast_to_handle_is_passed_over() {
    testing::run(async {
        let pool = pool(3).await;
        pool.checkout().await.unwrap().query(HOUR).cast().unwrap();
        assert_eq!((pool.status().idle, pool.status().busy), (2, 1));
        assert_serves(&pool).await;
    });
}

#[test]
fn a_worker_that_waits_for_its_restart_is_passed_over() {
    testing::run(async {
        let pool = pool(3).await;
        pool.checkout().await.unwrap().lose().await.unwrap();
        settle().await;
        assert_eq!((pool.status().idle, pool.status().busy), (2, 1));
        assert_serves(&pool).await;
        advance(HOUR).await;
        assert_eq!(pool.status().idle, 3);
    });
}

#[test]
fn a_waiting_caller_gets_a_busy_worker_when_that_is_done_or_the_timeout_is_over() {
    testing::run(async {
        let pool = pool(2).await;
        let _kept = pool.checkout().await.unwrap();
        for (work, seconds) in [(SECOND * 2, 2), (HOUR, 5)] {
            pool.checkout().await.unwrap().query(work).cast().unwrap();
            let began = Instant::now();
            drop(pool.checkout().await.unwrap());
            assert_eq!(began.elapsed().as_secs(), seconds);
        }
        assert!(pool.checkout_within(Duration::ZERO).await.is_ok());
    });
}

#[test]
fn borrowers_that_only_cast_do_not_wait_and_take_the_workers_in_turn() {
    testing::run(async {
        let (pool, began) = (pool(2).await, Instant::now());
        let mut lent = Vec::new();
        for _ in 0..6 {
            let worker = pool.checkout().await.unwrap();
            worker.query(HOUR).cast().unwrap();
            lent.push(worker.actor().clone());
        }
        assert_eq!(began.elapsed(), Duration::ZERO);
        assert!(lent.windows(2).all(|pair| pair[0] != pair[1]), "{lent:?}");
    });
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_worker_that_blocks_its_thread_is_passed_over() {
    let (pool, test) = (pool(2).await, Arc::new(Barrier::new(2)));
    let blocked = pool.checkout().await.unwrap().actor().clone();
    blocked.compute(Arc::clone(&test)).cast().unwrap();
    test.wait();
    let noticed = async {
        while pool.status().idle != 1 {
            settle().await;
        }
    };
    let noticed = timeout(WAIT_TIMEOUT, noticed).await;
    let mut lent = Vec::new();
    for _ in 0..4 {
        lent.push(pool.checkout().await.unwrap().actor().clone());
    }
    test.wait();
    assert!(noticed.is_ok() && !lent.contains(&blocked));
}
