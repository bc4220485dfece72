//! The singleton: it charges orders, one after the other, and writes each charge to the ledger.
//!
//! It records each effect in a file. These records alone decide at the end of the run whether two
//! instances ever acted at once.

use std::error::Error;
use std::future::poll_fn;
use std::net::SocketAddr;
use std::pin::pin;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::task::Poll;
use std::time::Instant;

use quorate::prelude::*;
use rigs::testbed::clock::now_ns;
use rigs::three_regions::ledger::{self, Ledger, Refusal};
use rigs::three_regions::record::{InstanceRecorder, PendingEffect, Recorder};
use rigs::three_regions::report::End;

/// The name of the singleton.
pub static BILLING: Name<Billing> = Name::new("billing");

/// The time between two saves of the total.
const SAVE_EVERY: Duration = Duration::from_millis(500);

/// The arguments of every instance on a node.
#[derive(Clone, Debug)]
pub struct Setup {
    /// The name of the node.
    pub node: String,
    /// The address of the ledger.
    pub ledger: SocketAddr,
    /// Records what the instances do.
    pub recorder: Recorder,
    /// Whether to save the total in the regions.
    pub saves: bool,
    /// Whether the node is about to leave. An instance that is stopped on a node that stays is
    /// handed off.
    pub leaving: Arc<AtomicBool>,
}

/// An instance of the singleton.
///
/// A hand-off kills a handler that outlasts `shutdown`, and its call fails. A charge waits for the
/// ledger and for a save, which a busy machine makes slow, so it gets as long as its caller waits.
#[actor(shutdown = "1m")]
pub struct Billing {
    setup: Setup,
    epoch: u64,
    ledger: ActorRef<Ledger>,
    instance: InstanceRecorder,
    /// The sum of all charges, by all instances.
    total_cents: u64,
    /// The total at its last save. A charge that leaves this field alone waits for no write.
    #[autosaved]
    saved_cents: u64,
    saved_at: Instant,
}

#[actor]
impl Billing {
    #[init]
    async fn open(
        setup: Setup,
        #[autosaved] total_cents: u64,
        cx: &mut Context<Self>,
    ) -> Result<Self, Box<dyn Error + Send + Sync>> {
        let epoch = cx.epoch().ok_or("billing runs as a singleton only")?;
        let ledger = ledger::find(cx.system(), setup.ledger).await?;
        if setup.saves {
            ledger
                .goes_on(total_cents)
                .await?
                .map_err(|it| format!("{it:?}"))?;
        }
        // Recorded last, so that no message is handled before it.
        let instance = setup.recorder.begin(epoch);
        Ok(Self {
            setup,
            epoch,
            ledger,
            instance,
            total_cents,
            saved_cents: total_cents,
            saved_at: Instant::now(),
        })
    }

    /// Charges an order, and replies when the ledger has entered it.
    pub async fn charge(
        &mut self,
        order: u64,
        cents: u64,
        reply: ReplyPort<Result<Receipt, Declined>>,
        cx: &mut Context<Self>,
    ) {
        let outcome = match self.enter(order, cents, cx).await {
            Ok(Ok(balance_cents)) => match self.save(cents, cx).await {
                Ok(()) => Ok(Receipt {
                    epoch: self.epoch,
                    node: self.setup.node.clone(),
                    balance_cents,
                }),
                Err(error) => Err(error),
            },
            Ok(Err(refusal)) => Err(Declined::Refused(refusal)),
            Err(error) => Err(Declined::NoLedger(error.to_string())),
        };
        self.answer(reply, outcome, cx);
    }

    /// Adds a charge to the total, and saves that now and then.
    async fn save(&mut self, cents: u64, cx: &mut Context<Self>) -> Result<(), Declined> {
        self.total_cents += cents;
        if self.setup.saves && self.saved_at.elapsed() >= SAVE_EVERY {
            self.saved_cents = self.total_cents;
            let saved = cx.save(&self.saved_cents).await;
            saved.map_err(|error| Declined::NotSaved(error.to_string()))?;
            self.saved_at = Instant::now();
            let noted = self.ledger.saved(self.total_cents).await;
            noted
                .map_err(|error| Declined::NoLedger(error.to_string()))?
                .map_err(Declined::Refused)?;
        }
        Ok(())
    }

    /// Writes to the ledger. The message is sent by the first poll of the call, so the effect is
    /// recorded around that poll.
    async fn enter(
        &self,
        order: u64,
        cents: u64,
        cx: &Context<Self>,
    ) -> Result<Result<u64, Refusal>, CallError> {
        let mut call = pin!(self.ledger.enter(order, cents).into_future());
        let mut effect = Some(self.instance.effect());
        poll_fn(|task| {
            let polled = call.as_mut().poll(task);
            if let Some(effect) = effect.take() {
                match &polled {
                    Poll::Ready(Err(CallError::LeaseExpired)) => effect.refused(),
                    _ => Self::passed(effect, cx),
                }
            }
            polled
        })
        .await
    }

    /// Replies to the caller, unless the lease has expired.
    fn answer(
        &self,
        reply: ReplyPort<Result<Receipt, Declined>>,
        outcome: Result<Receipt, Declined>,
        cx: &Context<Self>,
    ) {
        let at_ns = now_ns();
        if !cx.may_act() {
            // The runtime refuses this reply, and the caller gets an error.
            return reply.send(outcome);
        }
        let effect = self.instance.effect_at(at_ns);
        reply.send(outcome);
        Self::passed(effect, cx);
    }

    /// Records an effect that the runtime let pass. When the lease has expired since, the process
    /// was paused in the middle, and the time before the effect counts.
    fn passed(effect: PendingEffect, cx: &Context<Self>) {
        if cx.may_act() {
            effect.sent();
        }
    }

    #[stopped]
    fn stopped(&mut self) {
        let leaving = self.setup.leaving.load(Ordering::Acquire);
        self.instance.ends(if leaving {
            End::Stopped
        } else {
            End::HandedOff
        });
    }
}

/// The reply to a charge.
#[message]
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Receipt {
    /// The epoch of the instance that charged.
    pub epoch: u64,
    /// The node of that instance.
    pub node: String,
    /// The balance of the ledger.
    pub balance_cents: u64,
}

/// Why an order was not charged.
#[message]
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Declined {
    /// The ledger refused the charge.
    Refused(Refusal),
    /// The ledger did not answer.
    NoLedger(String),
    /// The total was not saved.
    NotSaved(String),
}

#[cfg(test)]
mod tests {
    use std::path::Path;

    use quorate::durable::{Lease, MemoryStore, Validity};
    use quorate::remote::Listener;
    use rigs::three_regions::record;

    use super::*;

    /// A lease that expires when the test says so.
    struct TestLease(AtomicBool);

    impl Validity for TestLease {
        fn is_valid(&self) -> bool {
            self.0.load(Ordering::Acquire)
        }
    }

    struct Fixture {
        dir: tempfile::TempDir,
        validity: Arc<TestLease>,
        system: System,
        billing: ActorRef<Billing>,
        _ledger: (System, Listener),
    }

    impl Fixture {
        async fn start() -> Self {
            let dir = tempfile::tempdir().unwrap();
            let ledger = ledger::open(([127, 0, 0, 1], 0).into()).await.unwrap();
            let validity = Arc::new(TestLease(AtomicBool::new(true)));
            let setup = Setup {
                node: "us-east-1".to_owned(),
                ledger: ledger.1.local_addr(),
                recorder: Recorder::create(&Self::record(dir.path())).unwrap(),
                saves: true,
                leaving: Arc::new(AtomicBool::new(false)),
            };
            let system = System::new("shop");
            let lease = Lease::new("billing", 7, Arc::clone(&validity) as Arc<dyn Validity>);
            let billing = system
                .spawn(
                    Billing::spec(setup)
                        .lease(lease)
                        .store(MemoryStore::default()),
                )
                .await
                .unwrap();
            Self {
                dir,
                validity,
                system,
                billing,
                _ledger: ledger,
            }
        }

        fn record(dir: &Path) -> std::path::PathBuf {
            dir.join("billing.record")
        }

        fn recorded(&self) -> record::InstanceRecord {
            let text = std::fs::read_to_string(Self::record(self.dir.path())).unwrap();
            let instances = record::read(&text).unwrap();
            assert_eq!(instances.len(), 1, "{text}");
            instances[0]
        }
    }

    #[tokio::test]
    async fn a_charge_records_its_two_effects() {
        let fixture = Fixture::start().await;
        let before = now_ns();
        let receipt = fixture.billing.charge(1, 100).await.unwrap().unwrap();
        assert_eq!(
            (receipt.epoch, &*receipt.node, receipt.balance_cents),
            (7, "us-east-1", 100)
        );
        fixture.system.shutdown().await.unwrap();
        let recorded = fixture.recorded();
        assert_eq!(
            (recorded.epoch, recorded.effects, recorded.end),
            (7, 2, Some(End::HandedOff))
        );
        assert!(recorded.from_ns < before && recorded.to_ns > before);
    }

    #[tokio::test]
    async fn after_its_lease_it_has_no_effect() {
        let fixture = Fixture::start().await;
        fixture.billing.charge(1, 100).await.unwrap().unwrap();
        fixture.validity.0.store(false, Ordering::Release);
        let over = now_ns();
        assert!(fixture.billing.charge(2, 100).await.is_err());
        fixture.system.shutdown().await.unwrap();
        let recorded = fixture.recorded();
        assert_eq!(
            (recorded.effects, recorded.end),
            (2, Some(End::LeaseExpired))
        );
        assert!(recorded.to_ns < over);
    }
}
