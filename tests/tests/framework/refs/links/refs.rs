//! Links through redirected and pinned refs, and links of lease holders.

use quorate::lifecycle::ExitError;
use quorate::prelude::*;
use quorate::testing::{self, Log, TestLease, settle};

use super::side::{Side, side};

/// Ends its own lease, and then tries to link.
#[actor(restart = temporary)]
pub(crate) struct Holder {
    lease: TestLease,
    log: Log,
}

#[actor(local)]
impl Holder {
    #[init]
    fn new(lease: TestLease, log: Log) -> Self {
        Self { lease, log }
    }

    /// Ends its lease, which the framework does not notice yet, then links and sends an exit
    /// signal.
    pub fn link_after_expiry(&mut self, other: ActorRef<Side>, cx: &mut Context<Self>) {
        self.lease.expire();
        self.log.add(format!("{:?}", cx.link(&other)));
        self.log.add(format!(
            "{:?}",
            ActorRef::exit(&other, ExitReason::Shutdown)
        ));
    }
}

#[test]
fn a_holder_with_an_expired_lease_can_neither_link_nor_send_exit_signals() {
    testing::run(async {
        let (system, log) = (System::new("test"), Log::default());
        let lease = TestLease::new();
        let spec = Holder::spec(lease.clone(), log.clone()).lease(lease.lease("one", 1));
        let (holder, (other, other_log)) =
            (system.spawn(spec).await.unwrap(), side(&system, true).await);
        holder.link_after_expiry(other.clone()).cast().unwrap();
        ActorRef::gone(&holder).await;
        assert_eq!(log.all(), ["Err(LeaseExpired)", "Err(LeaseExpired)"]);
        assert_eq!(other.note(1).await, Ok(()));
        assert_eq!(other_log.all(), ["note 1"]);
    });
}

#[test]
fn a_link_through_a_redirected_ref_is_to_the_current_target() {
    testing::run(async {
        let system = System::new("test");
        let (redirector, redirected) = ActorRef::<Side>::redirected();
        let ((one, log), (target, _)) = (side(&system, true).await, side(&system, false).await);
        assert_eq!(one.link(redirected.clone()).await, Ok(Ok(())));
        settle().await;
        let not_there = format!("{} was not there", ActorRef::id(&redirected));
        assert_eq!(log.all(), std::slice::from_ref(&not_there));
        assert_eq!(
            ActorRef::exit(&redirected, ExitReason::Shutdown),
            Err(ExitError::Gone)
        );

        redirector.set(&target, 1);
        assert_eq!(one.link(redirected.clone()).await, Ok(Ok(())));
        assert_eq!(
            ActorRef::exit(&redirected, ExitReason::error("by exit")),
            Ok(())
        );
        ActorRef::gone(&target).await;
        settle().await;
        let signal = format!("{} failed: by exit", ActorRef::id(&target));
        assert_eq!(log.all(), [not_there, signal]);
    });
}

#[test]
fn a_link_through_a_pinned_ref_is_to_that_incarnation_only() {
    testing::run(async {
        let system = System::new("test");
        let lasting = Side::spec(Log::default(), false).restart(Restart::Permanent);
        let lasting = system.spawn(lasting).await.unwrap();
        let pinned = ActorRef::pin(&lasting);
        lasting.end(ExitReason::error("once")).await.unwrap();
        assert_eq!(lasting.note(1).await, Ok(()), "it has been restarted");
        let (one, log) = side(&system, true).await;
        assert_eq!(one.link(pinned.clone()).await, Ok(Ok(())));
        settle().await;
        assert_eq!(
            log.all(),
            [format!("{} was not there", ActorRef::id(&pinned))]
        );
        assert_eq!(
            ActorRef::exit(&pinned, ExitReason::Shutdown),
            Err(ExitError::Gone)
        );
        assert!(ActorRef::is_alive(&lasting));
    });
}
