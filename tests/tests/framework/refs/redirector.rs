//! Redirector: a ref that follows a singleton from one actor to the next. A planned hand-off fails
//! no call.

use std::time::Duration;

use quorate::prelude::*;
use quorate::testing::{self, TestLease};
use tokio::time::Instant;

/// Singleton that holds a lease.
#[actor]
#[derive(Default)]
pub struct Holder {
    handled: u64,
}

#[actor(local)]
impl Holder {
    /// Counts its calls.
    pub fn count(&mut self) -> u64 {
        self.handled += 1;
        self.handled
    }

    /// Returns the epoch of its own lease.
    pub fn epoch(&mut self, cx: &mut Context<Self>) -> Option<u64> {
        cx.epoch()
    }

    /// Sleeps, then counts the call.
    pub async fn slow(&mut self, time: Duration) -> u64 {
        tokio::time::sleep(time).await;
        self.count()
    }

    /// Ends for this reason, a second later.
    pub async fn close(&mut self, reason: ExitReason, cx: &mut Context<Self>) {
        tokio::time::sleep(Duration::from_secs(1)).await;
        cx.stop_with(reason);
    }
}

async fn holder(system: &System, epoch: u64) -> (ActorRef<Holder>, TestLease) {
    let lease = TestLease::new();
    let spec = Holder::spec().lease(lease.lease("billing", epoch));
    (system.spawn(spec).await.unwrap(), lease)
}

#[test]
fn a_call_waits_for_a_target_until_its_deadline() {
    testing::run(async {
        let system = System::new("test");
        let (redirector, singleton) = ActorRef::<Holder>::redirected();
        let start = Instant::now();
        assert_eq!(
            singleton.count().timeout(Duration::from_secs(1)).await,
            Err(CallError::Timeout)
        );
        assert!(matches!(singleton.count().cast(), Err(CastError::Gone(_))));
        let (counted, ()) = tokio::join!(singleton.count(), async {
            testing::advance(Duration::from_secs(2)).await;
            redirector.set(&system.spawn(Holder::spec()).await.unwrap(), 1);
        });
        assert_eq!(counted, Ok(1));
        assert_eq!(start.elapsed(), Duration::from_secs(3));
        assert!(singleton.count().cast().is_ok());
    });
}

#[test]
fn no_call_fails_during_a_planned_hand_off() {
    testing::run(async {
        let system = System::new("test");
        let (redirector, singleton) = ActorRef::<Holder>::redirected();
        let (old, _lease) = holder(&system, 1).await;
        redirector.set(&old, 1);
        // One call is being handled when the stop comes, one is queued, and one is made after the
        // stop.
        let in_hand = singleton.slow(Duration::from_secs(1));
        let queued = singleton.epoch();
        let after = async {
            testing::advance(Duration::from_millis(1500)).await;
            singleton.epoch().await
        };
        let handed_over = async {
            testing::advance(Duration::from_millis(500)).await;
            system.terminate(&old).await;
            testing::advance(Duration::from_secs(1)).await;
            let (new, lease) = holder(&system, 2).await;
            redirector.set(&new, 2);
            lease
        };
        let (in_hand, queued, after, _lease) = tokio::join!(in_hand, queued, after, handed_over);
        assert_eq!((in_hand, queued, after), (Ok(1), Ok(Some(2)), Ok(Some(2))));
    });
}

#[test]
fn a_hand_off_that_kills_a_slow_handler_fails_no_waiting_call() {
    for shutdown in [Shutdown::After(Duration::from_secs(2)), Shutdown::Kill] {
        testing::run(async move {
            let system = System::new("test");
            let (redirector, singleton) = ActorRef::<Holder>::redirected();
            let lease = TestLease::new();
            let spec = Holder::spec().lease(lease.lease("billing", 1));
            let old = system.spawn(spec.shutdown(shutdown)).await.unwrap();
            redirector.set(&old, 1);
            let in_hand = singleton.slow(Duration::from_secs(4));
            let queued = singleton.epoch();
            let handed_over = async {
                testing::advance(Duration::from_millis(500)).await;
                system.terminate(&old).await;
                let (new, lease) = holder(&system, 2).await;
                redirector.set(&new, 2);
                lease
            };
            let (in_hand, queued, _lease) = tokio::join!(in_hand, queued, handed_over);
            assert_eq!(in_hand, Err(CallError::Exited(ExitReason::Killed)));
            assert_eq!(queued, Ok(Some(2)));
        });
    }
}

#[test]
fn a_call_that_may_have_been_handled_is_not_sent_to_the_new_target() {
    testing::run(async {
        let system = System::new("test");
        let (redirector, singleton) = ActorRef::<Holder>::redirected();
        let (old, _lease) = holder(&system, 1).await;
        redirector.set(&old, 1);
        let (slow, _new) = tokio::join!(singleton.slow(Duration::from_secs(4)), async {
            testing::advance(Duration::from_secs(1)).await;
            ActorRef::kill(&old);
            let (new, lease) = holder(&system, 2).await;
            redirector.set(&new, 2);
            (new, lease)
        });
        assert_eq!(slow, Err(CallError::Exited(ExitReason::Killed)));
        assert_eq!(
            singleton.count().await,
            Ok(1),
            "the call was not sent to the new actor"
        );
    });
}

#[test]
fn a_call_behind_a_stop_goes_to_the_next_incarnation_or_else_to_the_next_target() {
    for reason in [ExitReason::Normal, ExitReason::shutdown_with("it is done")] {
        for (restart, epoch) in [(Restart::Permanent, None), (Restart::Transient, Some(2))] {
            testing::run(async {
                let system = System::new("test");
                let (redirector, singleton) = ActorRef::<Holder>::redirected();
                let old = system.spawn(Holder::spec().restart(restart)).await.unwrap();
                redirector.set(&old, 1);
                singleton.close(reason.clone()).cast().unwrap();
                let (behind, direct, _new) = tokio::join!(singleton.epoch(), old.epoch(), async {
                    testing::advance(Duration::from_secs(2)).await;
                    let (new, lease) = holder(&system, 2).await;
                    redirector.set(&new, 2);
                    lease
                });
                assert_eq!(behind, Ok(epoch), "{reason:?}, {restart:?}");
                assert_eq!(direct, Err(CallError::Exited(reason.clone())));
            });
        }
    }
}

#[test]
fn a_target_of_a_lower_epoch_is_ignored() {
    testing::run(async {
        let system = System::new("test");
        let (redirector, singleton) = ActorRef::<Holder>::redirected();
        let ((old, _a), (new, _b)) = (holder(&system, 1).await, holder(&system, 2).await);
        redirector.set(&new, 2);
        redirector.set(&old, 1);
        assert_eq!(singleton.epoch().await, Ok(Some(2)));
        redirector.clear();
        redirector.set(&old, 1);
        assert_eq!(
            singleton.epoch().timeout(Duration::from_secs(1)).await,
            Err(CallError::Timeout)
        );
    });
}
