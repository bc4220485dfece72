//! An account with deposits, reminders and durable payments.

use std::time::SystemTime;

use quorate::durable::{ReadError, Table};
use quorate::testing::SimulationError;
use quorate_regions::prelude::*;
use tokio::time::{Instant, sleep};

use super::SECOND;
use crate::Outcome;

pub(super) static ACCOUNT: Name<Account> = Name::new("account");
pub(super) static CUSTOMERS: Name<Account> = Name::new("customers");

const DELAY: Duration = Duration::from_secs(5);

static BRIEF: Table<u8, ()> = Table::new("brief").keep_for(DELAY);
static LASTING: Table<u8, ()> = Table::new("lasting").keep_for(Duration::from_hours(8));

#[actor]
pub(super) struct Account {
    #[autosaved]
    balance: u32,
    rings: u32,
}

#[actor]
impl Account {
    #[init]
    pub(super) fn open(#[autosaved] balance: u32) -> Self {
        Self { balance, rings: 0 }
    }

    pub(super) fn deposit(&mut self) -> u32 {
        self.balance += 1;
        self.balance
    }

    pub(super) fn pay(&mut self, to: ActorRef<Account>, cx: &mut Context<Self>) {
        cx.send(to.deposit()).stage();
    }

    pub(super) async fn put_tokens(&mut self, cx: &mut Context<Self>) -> Result<(), SaveError> {
        cx.put(BRIEF, &0, &()).put(LASTING, &0, &()).await
    }

    /// Returns whether the brief token and the lasting one are valid.
    pub(super) async fn tokens(&self, cx: &mut Context<Self>) -> Result<[bool; 2], ReadError> {
        Ok([cx.get(BRIEF, &0).await?, cx.get(LASTING, &0).await?].map(|it| it.is_some()))
    }

    pub(super) async fn ring_once(&mut self, cx: &mut Context<Self>) -> Result<(), SaveError> {
        cx.remind("once", |me| me.ring(), DELAY).await
    }

    pub(super) async fn keep_ringing(&mut self, cx: &mut Context<Self>) -> Result<(), SaveError> {
        cx.remind_every("again", DELAY, |me| me.ring()).await
    }

    pub(super) fn ring(&mut self) {
        self.rings += 1;
    }

    /// Returns the number of reminders that this instance has handled.
    pub(super) fn rings(&self) -> u32 {
        self.rings
    }

    pub(super) fn balance(&self) -> u32 {
        self.balance
    }

    pub(super) fn epoch(&mut self, cx: &mut Context<Self>) -> u64 {
        cx.epoch().expect("it has a lease")
    }

    pub(super) fn cluster_time(&mut self, cx: &mut Context<Self>) -> SystemTime {
        cx.now()
    }

    pub(super) fn machine_time(&mut self) -> SystemTime {
        SystemTime::now()
    }
}

pub(super) fn singleton(node: ClusterBuilder) -> ClusterBuilder {
    node.singleton(ACCOUNT, Account::spec())
}

pub(super) fn with_customers(node: ClusterBuilder) -> ClusterBuilder {
    singleton(node).keyed(CUSTOMERS, |_| Account::spec())
}

/// Makes a deposit with an idempotency key, and returns the balance in its reply.
pub(super) async fn deposit(account: &ActorRef<Account>, key: u32) -> Result<u32, SimulationError> {
    Ok(account.deposit().once(key.to_string()).await?)
}

/// Sets a reminder, and checks that it comes on time.
pub(super) async fn check_reminder(account: &ActorRef<Account>) -> Outcome {
    let (before, began) = (account.rings().await?, Instant::now());
    account.ring_once().await??;
    while account.rings().await? == before {
        assert!(began.elapsed() < 2 * DELAY, "the reminder is late");
        sleep(SECOND / 10).await;
    }
    assert!(began.elapsed() >= DELAY, "the reminder is early");
    Ok(())
}
