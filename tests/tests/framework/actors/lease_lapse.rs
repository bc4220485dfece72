//! Leases whose time runs out before anybody ends them, as in a process that was paused.

use std::sync::Arc;

use quorate::durable::{Lease, Validity};
use quorate::prelude::*;
use quorate::testing::{self, Log, TestLease, advance};

/// A lease that is never ended, and only runs out.
struct Lapsing(TestLease);

impl Validity for Lapsing {
    fn is_valid(&self) -> bool {
        self.0.is_valid()
    }

    fn was_ended(&self) -> bool {
        false
    }
}

#[actor]
struct Worker {
    lease: TestLease,
    log: Log,
}

#[actor(local)]
impl Worker {
    pub fn work(&mut self) {
        self.log.add("work");
    }

    /// Works until the lease has run out.
    pub fn outlast(&mut self) {
        self.lease.expire();
    }

    pub async fn outlast_after_wait(&mut self) {
        tokio::time::sleep(Duration::from_secs(1)).await;
        self.outlast();
    }

    #[tick(every = "1h")]
    fn tick(&mut self) {
        self.log.add("tick");
    }
}

/// Lets the lease of a new worker run out in `lapse`. Then the worker must end, and run no code.
fn ends_without_work(lapse: impl FnOnce(&ActorRef<Worker>, &TestLease)) {
    testing::run(async {
        let (system, lease, log) = (System::new("test"), TestLease::new(), Log::default());
        let lapsing = Lease::new("worker", 1, Arc::new(Lapsing(lease.clone())));
        let (own_lease, own_log) = (lease.clone(), log.clone());
        let spec = Worker::spec_with(move || Worker {
            lease: own_lease.clone(),
            log: own_log.clone(),
        });
        let worker = system.spawn(spec.lease(lapsing)).await.unwrap();
        worker.work().await.unwrap();
        assert_eq!(log.take(), ["work"]);
        lapse(&worker, &lease);
        advance(Duration::from_hours(2)).await;
        assert_eq!(log.take(), [""; 0]);
        assert_eq!(ActorRef::gone(&worker).await, ExitReason::LeaseExpired);
    });
}

#[test]
fn an_idle_actor_handles_no_message_after_its_lease_has_run_out() {
    ends_without_work(|worker, lease| {
        lease.expire();
        worker.work().cast().unwrap();
    });
}

#[test]
fn no_message_follows_a_handler_that_has_outlasted_the_lease() {
    ends_without_work(|worker, _| {
        worker.outlast().cast().unwrap();
        worker.work().cast().unwrap();
    });
    ends_without_work(|worker, _| {
        worker.outlast_after_wait().cast().unwrap();
        worker.work().cast().unwrap();
    });
}

#[test]
fn no_tick_runs_after_the_lease_has_run_out() {
    ends_without_work(|_, lease| lease.expire());
}
