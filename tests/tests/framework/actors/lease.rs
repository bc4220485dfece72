//! Actors that hold a lease: after it has expired, nothing that they do has an effect.

use std::sync::atomic::{AtomicBool, AtomicU32, Ordering};
use std::sync::{Arc, Mutex};
use std::time::Duration;

use quorate::StartError;
use quorate::lifecycle::Backoff;
use quorate::prelude::*;
use quorate::testing::{self, Log, Probe, TestLease};
use tokio::sync::oneshot;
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

    /// Runs `before`, then writes to the ledger. Returns the epoch that the ledger saw.
    pub async fn write(
        &mut self,
        ledger: ActorRef<Ledger>,
        before: Hook,
    ) -> Result<Option<u64>, CallError> {
        (before.0)();
        ledger.write().await
    }

    /// Runs `before`, then casts to the ledger. Returns whether the expired lease refused the cast.
    pub fn cast_to_ledger(&mut self, ledger: ActorRef<Ledger>, before: Hook) -> bool {
        (before.0)();
        matches!(ledger.write().cast(), Err(CastError::LeaseExpired(_)))
    }

    /// Replies from a plain tokio task, once the test sends the signal.
    pub fn reply_from_task(&mut self, signal: Signal, reply: ReplyPort<u64>) {
        let answer = self.count();
        tokio::spawn(async move {
            if let Some(signal) = signal.take() {
                let _ = signal.await;
            }
            reply.send(answer);
        });
    }

    /// Spawns a task of this actor. After the signal, the task calls the actor and writes to the
    /// ledger.
    pub fn call_from_task(
        &mut self,
        ledger: ActorRef<Ledger>,
        signal: Signal,
        reply: ReplyPort<(u64, Option<u64>)>,
        cx: &mut Context<Self>,
    ) {
        let me = cx.me();
        let task = async move {
            if let Some(signal) = signal.take() {
                let _ = signal.await;
            }
            if let (Ok(count), Ok(epoch)) = (me.count().await, ledger.write().await) {
                reply.send((count, epoch));
            }
        };
        cx.spawn(task).expect("it is the first task");
    }

    /// Runs `before`, then tries to start a ledger and adds the result to `results`.
    pub async fn start_ledger(
        &mut self,
        before: Hook,
        results: Log<Result<(), StartError>>,
        cx: &mut Context<Self>,
    ) {
        (before.0)();
        let started = cx.system().spawn(Ledger::spec().name(LEDGER)).await;
        results.add(started.map(drop));
    }
}

static LEDGER: Name<Ledger> = Name::new("ledger");

/// Signal that the test sends once.
#[derive(Clone)]
pub struct Signal(Arc<Mutex<Option<oneshot::Receiver<()>>>>);

impl Signal {
    fn new() -> (oneshot::Sender<()>, Self) {
        let (sender, receiver) = oneshot::channel();
        (sender, Self(Arc::new(Mutex::new(Some(receiver)))))
    }

    fn take(&self) -> Option<oneshot::Receiver<()>> {
        self.0.lock().unwrap().take()
    }
}

/// Code that a test runs in the middle of a handler.
#[derive(Clone)]
pub struct Hook(Arc<dyn Fn() + Send + Sync>);

impl Hook {
    fn new(hook: impl Fn() + Send + Sync + 'static) -> Self {
        Self(Arc::new(hook))
    }
}

/// Actor to which the singleton writes.
#[actor]
#[derive(Default)]
pub struct Ledger;

#[actor(local)]
impl Ledger {
    /// Returns the epoch of the writer's lease.
    pub fn write(&mut self, cx: &mut Context<Self>) -> Option<u64> {
        cx.caller_epoch()
    }
}

async fn holder(system: &System, epoch: u64) -> (ActorRef<Holder>, TestLease) {
    let lease = TestLease::new();
    let spec = Holder::spec().lease(lease.lease("billing", epoch));
    (system.spawn(spec).await.unwrap(), lease)
}

/// Time that a holder waits before it is restarted.
const BACKOFF: Duration = Duration::from_mins(1);

/// Starts a holder that waits for [`BACKOFF`] before a restart. The counter has its starts.
async fn holder_with_backoff(system: &System) -> (ActorRef<Holder>, TestLease, Arc<AtomicU32>) {
    let (lease, starts) = (TestLease::new(), Arc::new(AtomicU32::new(0)));
    let counted = Arc::clone(&starts);
    let spec = Holder::spec_with(move || {
        counted.fetch_add(1, Ordering::SeqCst);
        Holder::default()
    });
    let backoff = Backoff::new(BACKOFF, BACKOFF);
    let holder = system
        .spawn(spec.lease(lease.lease("holder", 1)).backoff(backoff))
        .await
        .unwrap();
    (holder, lease, starts)
}

/// Starts a holder and kills it, so that it waits for its restart.
async fn holder_waiting_for_restart(
    system: &System,
) -> (ActorRef<Holder>, TestLease, Arc<AtomicU32>) {
    let (holder, lease, starts) = holder_with_backoff(system).await;
    ActorRef::kill(&holder);
    assert_eq!(ActorRef::exited(&holder).await, ExitReason::Killed);
    (holder, lease, starts)
}

/// Returns the time until the actor is gone, or `None` when it is still there after ten restarts.
async fn time_until_gone(actor: &ActorRef<Holder>) -> Option<Duration> {
    let start = Instant::now();
    let gone = tokio::time::timeout(10 * BACKOFF, ActorRef::gone(actor)).await;
    gone.is_ok().then(|| start.elapsed())
}

#[test]
fn the_epoch_of_the_lease_is_known_to_the_actor_and_to_its_receivers() {
    testing::run(async {
        let system = System::new("test");
        let ledger = system.spawn(Ledger::spec()).await.unwrap();
        let (holder, _lease) = holder(&system, 7).await;
        assert_eq!(holder.epoch().await, Ok(Some(7)));
        assert_eq!(
            holder.write(ledger.clone(), Hook::new(|| ())).await,
            Ok(Ok(Some(7)))
        );
        assert_eq!(ledger.write().await, Ok(None), "a test has no epoch");
    });
}

#[test]
fn a_task_of_an_actor_sends_with_the_actors_epoch() {
    testing::run(async {
        let system = System::new("test");
        let ledger = system.spawn(Ledger::spec()).await.unwrap();
        let (holder, _lease) = holder(&system, 7).await;
        let (signal, receiver) = Signal::new();
        signal.send(()).unwrap();
        assert_eq!(
            holder.call_from_task(ledger, receiver).await,
            Ok((1, Some(7)))
        );
    });
}

#[test]
fn a_task_of_an_actor_is_cancelled_when_the_lease_expires() {
    testing::run(async {
        let system = System::new("test");
        let mut ledger = Probe::<Ledger>::spawn(&system).await;
        let (holder, lease) = holder(&system, 7).await;
        let (signal, receiver) = Signal::new();
        let (answer, ()) = tokio::join!(holder.call_from_task(ledger.actor(), receiver), async {
            assert_eq!(holder.count().await, Ok(1), "the task waits for the signal");
            lease.expire();
            // The send fails when the task has been dropped already.
            let _ = signal.send(());
        });
        assert!(answer.is_err(), "{answer:?}");
        ledger.expect_none(Duration::from_secs(1)).await;
    });
}

#[test]
fn a_task_of_an_actor_is_dropped_before_the_actor_is_gone() {
    testing::run(async {
        let system = System::new("test");
        let mut ledger = Probe::<Ledger>::spawn(&system).await;
        let (holder, _lease) = holder(&system, 7).await;
        let (signal, receiver) = Signal::new();
        let (answer, ()) = tokio::join!(holder.call_from_task(ledger.actor(), receiver), async {
            assert_eq!(holder.count().await, Ok(1), "the task waits for the signal");
            system.terminate(&holder).await;
            assert!(
                signal.send(()).is_err(),
                "the task and what it waits for are dropped"
            );
        });
        assert!(answer.is_err(), "{answer:?}");
        ledger.expect_none(Duration::from_secs(1)).await;
    });
}

#[test]
fn no_message_is_handled_after_the_lease_has_expired() {
    testing::run(async {
        let system = System::new("test");
        let (holder, lease) = holder(&system, 1).await;
        assert_eq!(holder.count().await, Ok(1));
        lease.expire();
        assert_eq!(
            holder.count().await,
            Err(CallError::Exited(ExitReason::LeaseExpired))
        );
        assert_eq!(
            holder.count().await,
            Err(CallError::Gone),
            "it is not restarted"
        );
    });
}

#[test]
fn calls_casts_and_replies_fail_after_the_lease_has_expired() {
    testing::run(async {
        let system = System::new("test");
        let mut ledger = Probe::<Ledger>::spawn(&system).await;

        let (one, lease) = holder(&system, 1).await;
        let end = Hook::new(move || lease.expire());
        assert_eq!(
            one.write(ledger.actor(), end).await,
            Err(CallError::LeaseExpired),
            "the reply fails as well"
        );

        let (two, lease) = holder(&system, 2).await;
        let end = Hook::new(move || lease.expire());
        assert_eq!(
            two.cast_to_ledger(ledger.actor(), end).await,
            Err(CallError::LeaseExpired)
        );

        ledger.expect_none(Duration::from_secs(1)).await;
    });
}

#[test]
fn an_actor_with_an_expired_lease_is_not_started() {
    testing::run(async {
        let system = System::new("test");
        let (lease, started) = (TestLease::new(), Arc::new(AtomicBool::new(false)));
        let start = Arc::clone(&started);
        let spec = Holder::spec_with(move || {
            start.store(true, Ordering::SeqCst);
            Holder::default()
        });
        lease.expire();
        assert_eq!(
            system
                .spawn(spec.lease(lease.lease("holder", 1)))
                .await
                .err(),
            Some(StartError::Failed(ExitReason::LeaseExpired))
        );
        assert!(
            !started.load(Ordering::SeqCst),
            "the start function did not run"
        );
    });
}

#[test]
fn a_reply_from_another_task_fails_after_the_lease_has_expired() {
    testing::run(async {
        let system = System::new("test");
        for (expires, answer) in [(false, Ok(1)), (true, Err(CallError::LeaseExpired))] {
            let (holder, lease) = holder(&system, 1).await;
            let (signal, receiver) = Signal::new();
            let (reply, ()) = tokio::join!(holder.reply_from_task(receiver), async {
                assert_eq!(
                    holder.count().await,
                    Ok(2),
                    "the handler before has returned"
                );
                if expires {
                    lease.expire();
                }
                signal.send(()).unwrap();
            });
            assert_eq!(reply, answer);
        }
    });
}

#[test]
fn no_actor_is_started_by_a_holder_whose_lease_has_expired() {
    testing::run(async {
        let system = System::new("test");
        let (holder, lease) = holder(&system, 1).await;
        let (results, end) = (Log::default(), Hook::new(move || lease.expire()));
        assert_eq!(
            holder.start_ledger(end, results.clone()).await,
            Err(CallError::LeaseExpired)
        );
        assert_eq!(results.all(), [Err(StartError::LeaseExpired)]);
        assert!(system.whereis(LEDGER).is_none());
    });
}

#[test]
fn an_expired_lease_ends_the_wait_for_a_restart() {
    testing::run(async {
        let system = System::new("test");
        for wait in [Duration::ZERO, Duration::from_secs(1)] {
            let (holder, _valid, starts) = holder_waiting_for_restart(&system).await;
            testing::advance(wait).await;
            let (called, gone) = tokio::join!(holder.count().timeout(2 * BACKOFF), async {
                ActorRef::expire_lease(&holder);
                time_until_gone(&holder).await
            });
            assert_eq!(gone, Some(Duration::ZERO), "after {wait:?}");
            assert_eq!(called, Err(CallError::Gone));
            testing::advance(2 * BACKOFF).await;
            assert_eq!(starts.load(Ordering::SeqCst), 1);
        }
    });
}

#[test]
fn expire_lease_ends_the_wait_for_a_restart_of_an_actor_without_a_lease_too() {
    testing::run(async {
        let system = System::new("test");
        let spec = Holder::spec().backoff(Backoff::new(BACKOFF, BACKOFF));
        let holder = system.spawn(spec).await.unwrap();
        ActorRef::kill(&holder);
        assert_eq!(ActorRef::exited(&holder).await, ExitReason::Killed);
        ActorRef::expire_lease(&holder);
        assert_eq!(time_until_gone(&holder).await, Some(Duration::ZERO));
    });
}

#[test]
fn an_expired_lease_is_not_hidden_by_a_later_kill_while_no_incarnation_runs() {
    testing::run(async {
        let system = System::new("test");
        let (holder, _valid, starts) = holder_waiting_for_restart(&system).await;
        ActorRef::expire_lease(&holder);
        ActorRef::kill(&holder);
        assert_eq!(time_until_gone(&holder).await, Some(Duration::ZERO));
        assert_eq!(starts.load(Ordering::SeqCst), 1);
    });
}

#[test]
fn a_lease_that_expires_unnoticed_during_the_back_off_prevents_the_restart() {
    testing::run(async {
        let system = System::new("test");
        let (holder, lease, starts) = holder_waiting_for_restart(&system).await;
        testing::advance(Duration::from_secs(1)).await;
        lease.expire();
        let gone = time_until_gone(&holder).await;
        assert!(
            gone.is_some_and(|time| time <= BACKOFF),
            "one wait, not two: {gone:?}"
        );
        assert_eq!(starts.load(Ordering::SeqCst), 1);
    });
}

#[test]
fn an_actor_that_panics_after_its_lease_has_expired_is_not_restarted() {
    testing::run(async {
        let system = System::new("test");
        let ledger = system.spawn(Ledger::spec()).await.unwrap();
        let (holder, lease, starts) = holder_with_backoff(&system).await;
        let end = Hook::new(move || {
            lease.expire();
            panic!("after the lease has expired");
        });
        let result = holder.cast_to_ledger(ledger, end).await;
        assert!(matches!(
            result,
            Err(CallError::Exited(ExitReason::Panic { .. }))
        ));
        assert_eq!(time_until_gone(&holder).await, Some(Duration::ZERO));
        assert_eq!(starts.load(Ordering::SeqCst), 1);
    });
}

#[test]
fn an_expired_lease_cancels_the_handler_at_its_await() {
    testing::run(async {
        let system = System::new("test");
        let (holder, lease) = holder(&system, 1).await;
        let start = Instant::now();
        let (slow, ()) = tokio::join!(holder.slow(Duration::from_secs(4)), async {
            testing::advance(Duration::from_secs(1)).await;
            lease.expire();
            ActorRef::expire_lease(&holder);
        });
        assert_eq!(slow, Err(CallError::Exited(ExitReason::LeaseExpired)));
        assert_eq!(start.elapsed(), Duration::from_secs(1));
    });
}
