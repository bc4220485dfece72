//! Wallets that pay each other by durable messages, and their customers.

use std::sync::{Arc, Mutex};
use std::time::SystemTime;

use quorate::durable::{ReadError, Table};
use quorate_regions::prelude::*;
use tokio::task::JoinSet;
use tokio::time::{Instant, sleep};

use crate::Outcome;
use crate::saves::cluster::{PATIENCE, RunningCluster};

pub(super) static WALLETS: Name<Wallet> = Name::new("wallets");
static RECEIPTS: Table<u64, String> = Table::new("receipts");

pub(super) const WALLET_COUNT: u64 = 100;
const CUSTOMERS: u64 = 4;

#[message]
#[derive(Default)]
pub(super) struct Books {
    cents: i64,
    payments: u64,
}

#[actor]
pub(super) struct Wallet(#[autosaved] Books);

#[actor]
impl Wallet {
    /// Returns the number of its payments so far.
    pub fn pay(&mut self, to: ActorRef<Wallet>, cents: i64, cx: &mut Context<Self>) -> u64 {
        self.0.cents -= cents;
        self.0.payments += 1;
        // A few receipts of this length need rows.
        cx.put(RECEIPTS, &self.0.payments, &format!("{cents:1000}"))
            .stage();
        cx.send(to.credit(cents)).stage();
        self.0.payments
    }

    pub fn credit(&mut self, cents: i64) {
        self.0.cents += cents;
    }

    /// Returns the cents, the payments, and the receipts.
    pub async fn books(&self, cx: &mut Context<Self>) -> Result<(i64, u64, u64), ReadError> {
        let receipts = cx.range(RECEIPTS, ..).collect().await?.len() as u64;
        Ok((self.0.cents, self.0.payments, receipts))
    }
}

/// Customers that keep paying, and each payment that they have had confirmed.
pub(super) struct Customers {
    tasks: JoinSet<()>,
    confirmed: Arc<Mutex<Vec<Payment>>>,
}

/// The time of its confirmation, its wallet, and its number there.
pub(super) type Payment = (SystemTime, u64, u64);

pub(in crate::saves) fn register(node: ClusterBuilder) -> ClusterBuilder {
    node.keyed(WALLETS, |_| Wallet::spec())
}

impl Customers {
    pub(super) fn start(cluster: &RunningCluster) -> Self {
        let (mut tasks, confirmed) = (JoinSet::new(), Arc::<Mutex<Vec<_>>>::default());
        for customer in 0..CUSTOMERS {
            let (wallets, confirmed) = (cluster.client.keyed(WALLETS), Arc::clone(&confirmed));
            tasks.spawn(async move {
                for step in (customer..).step_by(CUSTOMERS as usize) {
                    let (from, to) = (step % WALLET_COUNT, step * step / 7 % WALLET_COUNT);
                    let (payer, payee) =
                        (wallets.get(&from.to_string()), wallets.get(&to.to_string()));
                    if let Ok(number) = payer.pay(payee, 1 + (step % 9_973).cast_signed()).await {
                        let mut all = confirmed.lock().expect("no customer panics");
                        all.push((SystemTime::now(), from, number));
                    }
                    sleep(Duration::from_millis(20)).await;
                }
            });
        }
        Self { tasks, confirmed }
    }

    pub(super) async fn stop(mut self) -> Vec<Payment> {
        self.tasks.shutdown().await;
        std::mem::take(&mut self.confirmed.lock().expect("no customer panics"))
    }
}

/// Waits until the money balances, and returns the number of payments of each wallet.
pub(super) async fn settled_payments(cluster: &RunningCluster) -> Outcome<Vec<u64>> {
    let (wallets, deadline) = (cluster.client.keyed(WALLETS), Instant::now() + PATIENCE);
    loop {
        let (mut sum, mut all) = (0, Vec::new());
        for number in 0..WALLET_COUNT {
            let wallet = wallets.get(&number.to_string());
            let (cents, payments, receipts) = wallet.books().timeout(PATIENCE).await??;
            if receipts != payments {
                return Err(format!(
                    "the wallet {number} has {receipts} receipts for {payments} payments"
                )
                .into());
            }
            sum += cents;
            all.push(payments);
        }
        match sum {
            0 => return Ok(all),
            _ if Instant::now() > deadline => {
                return Err(format!("the money is off by {sum}").into());
            }
            _ => sleep(Duration::from_secs(1)).await,
        }
    }
}
