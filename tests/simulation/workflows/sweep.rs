//! Orders of seats under all faults, with cancellations at each step, deploys and rollbacks, or a
//! restore to a moment. Each order ends or is named as stalled, and the seats, the wallets and the
//! cards balance.

use std::cell::RefCell;
use std::collections::BTreeMap;
use std::time::SystemTime;

use futures_util::future::join_all;
use quorate::testing::{Simulation, SimulationError, note, random_below};
use quorate_regions::config::ConfigBuilder;
use quorate_regions::prelude::*;
use quorate_regions::testing::TestCluster;
use quorate_regions::workflows::{Stage, WorkflowOutcome, WorkflowRef};
use tokio::time::{sleep, timeout};

use super::box_office::{
    Basket, CARDS, INSTALMENTS, KEYS, MISBEHAVES, ORDERS, PAY, PURSES, Payer, SECTIONS, TILL,
    program,
};
use super::script::SECOND;
use crate::backups::command;
use crate::one_node::problems;
use crate::sweeps::{REGIONS, pause, set_distances, some_faults};
use crate::{Outcome, observer, one_of};

#[test]
#[ignore = "slow: .ci/run sweeps"]
fn seats_wallets_and_cards_balance_under_all_faults() {
    Simulation::new().seeds(2).run(orders);
}

#[test]
#[ignore = "slow: .ci/run sweeps"]
fn seats_and_wallets_balance_after_a_restore_to_a_moment() {
    Simulation::new().seeds(1).run(restored);
}

struct BoxOffice {
    cluster: TestCluster,
    /// The basket of each order, and whether its start was confirmed.
    baskets: RefCell<Vec<(Basket, bool)>>,
    /// For the orders whose cancellation has got an answer, whether it was granted.
    cancelled: RefCell<BTreeMap<usize, bool>>,
}

pub(super) async fn orders() -> Outcome {
    let sizes = one_of(&[&[1][..], &[3], &[1, 1, 1], &[1, 1, 1], &[2, 1, 1]]);
    let office = BoxOffice::open(sizes, |it| it).await?;
    let faults = office.cluster.disturb(some_faults());
    office.during(sleep(25 * SECOND)).await;
    faults.end().await?;
    let releases = one_of(&[[2, 1], [2, 3], [3, 1], [3, 2]]);
    for release in releases {
        office.during(office.deploy(release)).await?;
        let faults = office.cluster.disturb(some_faults());
        office.during(sleep(6 * SECOND)).await;
        faults.end().await?;
    }
    office.check_stalls_are_named().await?;
    // Release 2 ends all orders but those of release 3.
    for release in [2, 3] {
        office.deploy(release).await?;
        office.check_stalls_are_named().await?;
    }
    office.check(false).await
}

async fn restored() -> Outcome {
    let folder = tempfile::TempDir::new()?;
    let key_file = folder.path().join("key");
    std::fs::write(&key_file, "k".repeat(32))?;
    let with_archive =
        |it: ConfigBuilder| it.set("archive.url", ".").set("archive.key_file", key_file);
    let office = BoxOffice::open(&[1, 1, 1], with_archive).await?;
    let node = office.cluster.node("east", 0);
    let _archiver = command::spawn(node, "archive run");
    office
        .during(async { (sleep(15 * SECOND).await, pause(5).await) })
        .await;
    let moment = humantime::format_rfc3339_seconds(SystemTime::now());
    office.during(sleep(8 * SECOND)).await;
    let undo = folder.path().join("undo.jsonl");
    let words = format!(
        "restore --at {moment} --all --replace --prune --undo {}",
        undo.display()
    );
    command::spawn(node, &words)
        .join_next()
        .await
        .ok_or("it has a task")???;
    office.during(sleep(5 * SECOND)).await;
    office.check(true).await
}

impl BoxOffice {
    async fn open(
        sizes: &[usize],
        configure: impl FnOnce(ConfigBuilder) -> ConfigBuilder,
    ) -> Result<Self, SimulationError> {
        observer::watch_panics();
        note(format_args!("starts regions of {sizes:?} nodes"));
        let regions: Vec<_> = REGIONS.into_iter().zip(sizes.iter().copied()).collect();
        let configure = |it: ConfigBuilder| configure(it.set("timings.lease_max", "3s"));
        let cluster = TestCluster::start_with(&regions, configure, program(1)).await?;
        cluster.settle().await?;
        set_distances(&cluster, &REGIONS[..sizes.len()]);
        Ok(Self {
            cluster,
            baskets: RefCell::default(),
            cancelled: RefCell::default(),
        })
    }

    /// Lets customers order until the work has ended.
    async fn during<T>(&self, work: impl Future<Output = T>) -> T {
        let customer = async |_| loop {
            self.buy().await;
        };
        tokio::select! {
            result = work => result,
            _ = join_all((0..4).map(customer)) => unreachable!("customers never end"),
        }
    }

    async fn buy(&self) {
        let sections = KEYS.into_iter().filter(|_| random_below(3) > 0);
        let basket = Basket {
            seats: sections
                .map(|it| (it.to_owned(), random_below(20)))
                .collect(),
            purse: one_of(&KEYS).to_owned(),
            cents: random_below(10),
            expiry: one_of(&[1, 3, 20, 40]) * SECOND,
            payer: one_of(&[Payer::Order, Payer::Child]),
        };
        let number = self.baskets.borrow().len();
        self.baskets.borrow_mut().push((basket.clone(), false));
        let is_started = self.order(number).await.start(basket).await == Ok(Ok(true));
        self.baskets.borrow_mut()[number].1 = is_started;
        for part in 0..=INSTALMENTS {
            // Short pauses meet the steps that are under way.
            sleep(Duration::from_millis(random_below(one_of(&[300, 1_500])))).await;
            let order = self.order(number).await;
            if random_below(if part == INSTALMENTS { 2 } else { 8 }) > 0 {
                let signal = order.signal(PAY, ()).once(part.to_string());
                drop(signal.timeout(5 * SECOND).await);
                continue;
            }
            let is_granted = match order.cancel().await {
                Ok(Ok(true)) => true,
                Ok(Err(refusal)) if refusal.status() == 409 => false,
                _ => continue,
            };
            self.cancelled.borrow_mut().insert(number, is_granted);
        }
    }

    async fn deploy(&self, release: u32) -> Outcome {
        note(format_args!("deploys release {release}"));
        for node in self.cluster.nodes() {
            node.restart_with(program(release)).await?;
            pause(4).await;
        }
        Ok(())
    }

    /// Waits until each order has ended or stalls, and checks that the status then names a stall.
    async fn check_stalls_are_named(&self) -> Outcome {
        MISBEHAVES.set(false);
        self.cluster.settle().await?;
        let count = self.baskets.borrow().len();
        for _ in 0..5 {
            // Each order expires within this time, and a stalled one tries again.
            sleep(65 * SECOND).await;
            let mut stages = Vec::new();
            for number in 0..count {
                let status = self
                    .order(number)
                    .await
                    .status()
                    .timeout(60 * SECOND)
                    .await?;
                stages.extend(status.ok().map(|it| it.stage).filter(|it| !it.has_ended()));
            }
            if stages.iter().all(|it| *it == Stage::Stalled) {
                let named = problems(self.cluster.any_node().await).await.concat();
                assert_eq!(named.contains("has stalled"), !stages.is_empty(), "{named}");
                note(format_args!("{} orders have stalled", stages.len()));
                return Ok(());
            }
        }
        observer::check()?;
        Err("an order has not ended, and has not stalled".into())
    }

    async fn order(&self, number: usize) -> WorkflowRef<Basket, u64, String> {
        self.cluster
            .any_node()
            .await
            .workflows(ORDERS)
            .get(&number.to_string())
    }

    async fn check(&self, is_restored: bool) -> Outcome {
        MISBEHAVES.set(false);
        self.cluster.settle().await?;
        let baskets = self.baskets.take();
        let (mut sold, mut taken, mut done) = (BTreeMap::new(), BTreeMap::new(), 0);
        for (number, (basket, is_started)) in baskets.iter().enumerate() {
            let order = self.order(number).await;
            let Ok(outcome) = timeout(300 * SECOND, order.outcome()).await else {
                observer::check()?;
                return Err(format!(
                    "the order {number} has not ended: {:?}",
                    order.history().await
                )
                .into());
            };
            let outcome = match outcome {
                Err(error) if error.status() == 404 && (is_restored || !is_started) => None,
                outcome => Some(outcome?),
            };
            let is_done = matches!(outcome, Some(WorkflowOutcome::Done(_)));
            if let Some(is_granted) = self
                .cancelled
                .borrow()
                .get(&number)
                .filter(|_| !is_restored)
            {
                assert_eq!(
                    is_done, !is_granted,
                    "the cancellation of {number} is not true"
                );
            }
            check_card(&number.to_string(), is_done, is_restored);
            if let Some(WorkflowOutcome::Done(cents)) = outcome {
                let seats = basket.seats.iter().cloned();
                sold.extend(seats.map(|it| (it, (number.to_string(), true))));
                for purse in [&*basket.purse, TILL] {
                    *taken.entry(purse).or_insert(0) += cents;
                }
                done += 1;
            }
        }
        let (node, mut seats) = (self.cluster.any_node().await, BTreeMap::new());
        for key in KEYS.into_iter().chain([TILL]) {
            let of_section = node
                .keyed(SECTIONS)
                .get(key)
                .seats()
                .timeout(60 * SECOND)
                .await?;
            seats.extend(
                of_section
                    .into_iter()
                    .map(|(seat, it)| ((key.to_owned(), seat), it)),
            );
            let cents = node
                .keyed(PURSES)
                .get(key)
                .taken()
                .timeout(60 * SECOND)
                .await?;
            assert_eq!(
                cents,
                taken.get(key).copied().unwrap_or(0),
                "the wallet {key} differs"
            );
        }
        assert_eq!(seats, sold, "the seats differ");
        note(format_args!("{done} of {} orders are done", baskets.len()));
        Ok(observer::check()?)
    }
}

/// A restore cannot take a charge back, but the provider must know each request again.
fn check_card(order: &str, is_done: bool, is_restored: bool) {
    for part in 0..INSTALMENTS {
        let count = |is_refund| {
            let request = (order.to_owned(), part, is_refund);
            CARDS.with_borrow(|cards| cards.values().filter(|it| **it == request).count())
        };
        let is_right = match (count(false), count(true)) {
            (charges, refunds) if is_restored => charges <= 1 && refunds <= 1,
            requests if is_done => requests == (1, 0),
            requests => matches!(requests, (0, 0 | 1) | (1, 1)),
        };
        assert!(
            is_right,
            "the card of {order} has {} charges and {} refunds",
            count(false),
            count(true)
        );
    }
}
