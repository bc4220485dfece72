//! A pool lends no worker that has ended for good, or is about to.

use quorate::pools::PoolError;
use quorate::prelude::*;
use quorate::testing;

/// A worker that takes a second to stop.
#[actor]
#[derive(Default)]
struct Worker;

#[actor(local)]
impl Worker {
    pub fn work(&mut self) {}

    #[stopped]
    async fn stopped(&mut self) {
        tokio::time::sleep(Duration::from_secs(1)).await;
    }
}

async fn pool(system: &System, size: usize) -> ActorRef<Pool<Worker>> {
    system
        .spawn(Pool::spec(size, Worker::spec()))
        .await
        .expect("the pool starts")
}

#[test]
fn a_pool_that_is_shut_down_lends_no_worker_while_the_others_stop() {
    testing::run(async {
        let system = System::new("test");
        let pool = pool(&system, 3).await;
        let lent = pool.checkout().await.unwrap();
        let (is_stopped, ()) = tokio::join!(system.terminate(&pool), async {
            // The workers stop one after another, for 3 s together.
            for _ in 0..5 {
                testing::advance(Duration::from_millis(500)).await;
                assert_eq!(pool.checkout().await.err(), Some(PoolError::Gone));
            }
            drop(lent);
            assert_eq!(pool.checkout().await.err(), Some(PoolError::Gone));
        });
        assert!(is_stopped);
    });
}

#[test]
fn a_caller_that_waits_while_the_pool_is_shut_down_gets_no_dead_worker() {
    testing::run(async {
        let system = System::new("test");
        let pool = pool(&system, 1).await;
        let lent = pool.checkout().await.unwrap();
        let (waited, is_stopped, ()) =
            tokio::join!(pool.checkout(), system.terminate(&pool), async {
                testing::advance(Duration::from_millis(500)).await;
                drop(lent);
            });
        assert_eq!(waited.err(), Some(PoolError::Gone));
        assert!(is_stopped);
    });
}

#[test]
fn a_terminated_worker_is_not_lent_until_it_is_started_again() {
    testing::run(async {
        let system = System::new("test");
        let pool = pool(&system, 2).await;
        ActorRef::terminate_child(&pool, "0").await.unwrap();
        let lent = pool.checkout().await.unwrap();
        assert_eq!(lent.work().await, Ok(()));
        let busy = pool.checkout_within(Duration::ZERO).await;
        assert_eq!(busy.err(), Some(PoolError::Busy));
        ActorRef::restart_child(&pool, "0").await.unwrap();
        let restarted = pool.checkout().await.unwrap();
        assert_eq!(restarted.work().await, Ok(()));
    });
}
