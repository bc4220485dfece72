//! Transfers among 100 accounts keep their sum and their order under random faults. Each table
//! agrees with a plain map, and no row of a forgotten account stays.
//!
//! - `account`: the actor, which checks each message and each read.
//! - `planted`: deliberate faults, which these scenarios must find.

mod account;
mod planted;

use std::cell::{Cell, RefCell};

use futures_util::future::{join_all, try_join_all};
use quorate::testing::{Simulation, SimulationError, note, random_below};
use quorate_regions::config::ConfigBuilder;
use quorate_regions::prelude::*;
use quorate_regions::testing::{TestCluster, TestNode};
use tokio::time::sleep;

use self::account::{Account, Books, Transfer};
use crate::sweeps::{REGIONS, pause, set_distances, some_faults};
use crate::{Outcome, observer, one_of};

/// The account 0 is a singleton. The others are all keys, or all children.
static FIRST: Name<Account> = Name::new("first");
static KEYS: Name<Account> = Name::new("accounts");
static CHILDREN: Name<ClusterSupervisor<Account, u32>> = Name::new("accounts");
const ACCOUNTS: u32 = 100;
/// The accounts that most transfers are between.
const BUSY_ACCOUNTS: u32 = 4;
/// A step of the regions' clock, after which released marks have expired.
const LEAP: Duration = Duration::from_mins(65);

#[test]
#[ignore = "slow: .ci/run sweeps"]
fn transfers_keep_their_sum() {
    Simulation::new().seeds(4).run(transfers);
}

struct Bank {
    cluster: TestCluster,
    regions: usize,
    has_children: bool,
    last_id: Cell<u32>,
    /// The payments that were confirmed, with their accounts.
    confirmed: RefCell<Vec<(u32, u32)>>,
}

async fn transfers() -> Outcome {
    let sizes = one_of(&[
        &[1][..],
        &[3],
        &[1, 1, 1],
        &[1, 1, 1],
        &[1, 1, 1],
        &[3, 1, 1],
    ]);
    let bank = Bank::start(sizes, random_below(4) == 0).await?;
    set_distances(&bank.cluster, &REGIONS[..sizes.len()]);
    let (faults, leaps) = (bank.cluster.disturb(some_faults()), random_below(3) == 0);
    let customer = async |_| loop {
        bank.step().await;
        pause(1).await;
    };
    let time = async {
        for _ in 0..15 {
            sleep(Duration::from_secs(3)).await;
            observer::check()?;
            if leaps {
                bank.cluster.pass(LEAP).await;
            }
        }
        Outcome::Ok(())
    };
    tokio::select! {
        _ = join_all((0..6).map(customer)) => {}
        passed = time => passed?,
    }
    faults.end().await?;
    bank.check_books().await?;
    bank.check_erasure().await
}

impl Bank {
    async fn start(sizes: &[usize], has_children: bool) -> Result<Self, SimulationError> {
        Self::start_with(sizes, has_children, |it| it).await
    }

    async fn start_with(
        sizes: &[usize],
        has_children: bool,
        configure: fn(ConfigBuilder) -> ConfigBuilder,
    ) -> Result<Self, SimulationError> {
        observer::watch_panics();
        note(format_args!(
            "starts regions of {sizes:?} nodes; children: {has_children}"
        ));
        let program = move |node: ClusterBuilder| {
            let node = node.singleton(FIRST, Account::spec());
            if has_children {
                return node
                    .supervisor(CHILDREN, |_, _| Account::spec().restart(Restart::Permanent));
            }
            node.keyed(KEYS, |_| {
                Account::spec().stop_after_idle(Duration::from_secs(1))
            })
        };
        let regions: Vec<_> = REGIONS.into_iter().zip(sizes.iter().copied()).collect();
        let cluster = TestCluster::start_with(
            &regions,
            |it| configure(it).set("timings.lease_max", "3s"),
            program,
        )
        .await?;
        cluster.settle().await?;
        if has_children {
            let children = cluster.node("east", 0).supervisor(CHILDREN);
            try_join_all((1..ACCOUNTS).map(async |it| children.start(&it.to_string(), it).await))
                .await?;
        }
        Ok(Self {
            cluster,
            regions: sizes.len(),
            has_children,
            last_id: Cell::new(0),
            confirmed: RefCell::default(),
        })
    }

    async fn step(&self) {
        let any = || random_below(one_of(&[BUSY_ACCOUNTS, BUSY_ACCOUNTS, ACCOUNTS]).into()) as u32;
        let (a, b, node) = (any(), any(), self.cluster.any_node().await);
        match random_below(16) {
            0 => drop(self.account(node, a).clear().await),
            1..5 => drop(self.account(node, a).audit().await),
            5..8 => {
                let both_ways = (0..6).flat_map(|_| [self.pay(a, b), self.pay(b, a)]);
                let audit = async { drop(self.account(node, a).audit().await) };
                tokio::join!(join_all(both_ways), audit);
            }
            _ => self.pay(a, b).await,
        }
    }

    /// Orders one payment through two nodes at once, and once more afterwards.
    async fn pay(&self, from: u32, to: u32) {
        let transfer = self.transfer(from, to);
        let id = transfer.id;
        let order = async || {
            let node = self.cluster.any_node().await;
            let (payer, payee) = (self.account(node, from), self.account(node, to));
            let transfer = transfer.clone();
            let (key, limit) = (format!("{id:0200}"), Duration::from_secs(4));
            let paid = payer.pay(payee, transfer).timeout(limit).once(key).await;
            self.confirmed
                .borrow_mut()
                .extend((paid == Ok(())).then_some((from, id)));
        };
        tokio::join!(order(), order());
        order().await;
    }

    fn transfer(&self, from: u32, to: u32) -> Transfer {
        self.last_id.update(|it| it + 1);
        Transfer {
            id: self.last_id.get(),
            from,
            to,
            place: 0,
            padding: vec![0; 500],
        }
    }

    async fn check_books(&self) -> Outcome {
        let mut books = Vec::new();
        self.eventually("the transfers do not all arrive", async |node| {
            let audits =
                join_all((0..ACCOUNTS).map(async |it| self.account(node, it).audit().await));
            books = audits.await.into_iter().flatten().flatten().collect();
            let total = |count: fn(&Books) -> u32| books.iter().map(count).sum::<u32>();
            books.len() == ACCOUNTS as usize
                && total(|it| it.sent.values().sum()) == total(|it| it.received.values().sum())
        })
        .await?;
        assert_eq!(
            books.iter().map(|it| it.cents).sum::<i64>(),
            0,
            "the sum of the transfers has changed"
        );
        let confirmed = self.confirmed.take();
        note(format_args!(
            "checks {} confirmations of {} payments",
            confirmed.len(),
            self.last_id.get()
        ));
        assert!(!confirmed.is_empty(), "no payment was confirmed");
        for (account, id) in confirmed {
            assert!(
                books[account as usize].paid.contains(&id),
                "the payment {id} was lost"
            );
        }
        Ok(())
    }

    async fn check_erasure(&self) -> Outcome {
        self.eventually("the accounts cannot be closed", async |node| {
            let closed = join_all(
                (0..ACCOUNTS).map(async |it| self.account(node, it).close().await == Ok(Ok(()))),
            );
            closed.await.into_iter().all(|it| it)
        })
        .await?;
        self.eventually("rows of forgotten accounts stay", async |_| {
            // Idempotency keys outlive their state, and a crash may put a cleaning off for a day.
            self.cluster.pass(Duration::from_hours(48)).await;
            let (first, others) = (
                self.cluster.row_counts("first").await,
                self.cluster.row_counts("accounts").await,
            );
            let empty = first.values().chain(others.values()).filter(|it| **it == 0);
            empty.count() == 2 * self.regions
        })
        .await
    }

    /// Waits for up to five minutes, in which a message has had several attempts.
    async fn eventually(
        &self,
        failure: &str,
        mut holds: impl AsyncFnMut(&TestNode) -> bool,
    ) -> Outcome {
        for _ in 0..60 {
            sleep(Duration::from_secs(5)).await;
            let holds = holds(self.cluster.any_node().await).await;
            observer::check()?;
            if holds {
                return Ok(());
            }
        }
        Err(failure.into())
    }

    fn account(&self, node: &TestNode, number: u32) -> ActorRef<Account> {
        match number {
            0 => node.singleton(FIRST),
            _ if self.has_children => node.supervisor(CHILDREN).get(&number.to_string()),
            _ => node.keyed(KEYS).get(&number.to_string()),
        }
    }
}
