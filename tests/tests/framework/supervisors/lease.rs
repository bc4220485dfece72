//! Supervisors and leases: an actor whose lease has expired can neither start children nor be
//! restarted.

use std::time::Duration;

use quorate::StartError;
use quorate::prelude::*;
use quorate::supervision::RestartError;
use quorate::testing::{self, Log, TestLease};
use tests::workers::{OneForAllTrio, Plan, Trio, plans, settle_restarts, take_starts, trio};

/// Requests starts from a supervisor.
#[actor]
pub struct Holder {
    lease: TestLease,
}

#[actor(local)]
impl Holder {
    #[init]
    fn new(lease: TestLease) -> Self {
        Self { lease }
    }

    /// Ends its lease, then tries to start `d` and to restart `b`. Adds the errors to `errors`.
    pub async fn start_after_expiry(
        &mut self,
        trio: ActorRef<Trio>,
        log: Log,
        errors: Log<RestartError>,
    ) {
        self.lease.expire();
        let added = ActorRef::start_child(&trio, "d", Plan::new("d", &log).spec()).await;
        let again = ActorRef::restart_child(&trio, "b").await;
        let results = [added.err().map(RestartError::Start), again.err()];
        for error in results.into_iter().flatten() {
            errors.add(error);
        }
    }
}

#[test]
fn a_holder_with_an_expired_lease_can_neither_start_nor_restart_a_child() {
    testing::run(async {
        let (system, log) = (System::new("test"), Log::default());
        let (trio, _) = trio(&system, &log).await;
        ActorRef::terminate_child(&trio, "b").await.unwrap();
        let (lease, errors) = (TestLease::new(), Log::default());
        let holder = system
            .spawn(Holder::spec(lease.clone()).lease(lease.lease("singleton", 1)))
            .await
            .unwrap();
        let late = holder
            .start_after_expiry(trio.clone(), log.clone(), errors.clone())
            .await;
        assert_eq!(late, Err(CallError::LeaseExpired));
        let expired = RestartError::Start(StartError::LeaseExpired);
        assert_eq!(errors.all(), [expired.clone(), expired]);
        settle_restarts().await;
        assert_eq!(trio.b.ping().await, Err(CallError::Gone));
    });
}

#[test]
fn a_child_with_an_expired_lease_is_skipped_when_its_supervisor_starts() {
    testing::run(async {
        let (system, log) = (System::new("test"), Log::default());
        let [a, b, c] = plans(&log);
        let lease = TestLease::new();
        lease.expire();
        let expired = a.spec().lease(lease.lease("singleton", 1));
        let trio = system
            .spawn(Trio::spec(expired, b.spec(), c.spec()))
            .await
            .unwrap();
        assert_eq!(trio.a.ping().await, Err(CallError::Gone));
        assert_eq!(trio.c.ping().await, Ok(()));
    });
}

#[test]
fn a_group_restarts_without_a_child_whose_lease_expires_during_its_back_off() {
    testing::run(async {
        let (system, log) = (System::new("test"), Log::default());
        let [a, b, c] = plans(&log);
        let lease = TestLease::new();
        let minute = Duration::from_mins(1);
        let waits = b
            .spec()
            .lease(lease.lease("singleton", 1))
            .backoff(quorate::lifecycle::Backoff::new(minute, minute));
        let all = system
            .spawn(OneForAllTrio::spec(a.spec(), waits, c.spec()))
            .await
            .unwrap();
        all.b.fail().await.unwrap();
        settle_restarts().await;
        log.take();
        lease.expire();
        ActorRef::expire_lease(&all.b);
        settle_restarts().await;
        assert_eq!(take_starts(&log), ["a started", "c started"], "at once");
        assert_eq!(all.b.ping().await, Err(CallError::Gone));
        assert_eq!((all.a.ping().await, all.c.ping().await), (Ok(()), Ok(())));
    });
}
