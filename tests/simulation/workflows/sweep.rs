//! Orders of seats under all faults, with cancellations, a rolling upgrade, or a restore to a
//! moment. Each order ends, and the seats, the wallets and the cards balance.

use std::cell::{Cell, RefCell};
use std::collections::BTreeMap;
use std::time::SystemTime;

use futures_util::future::{join_all, try_join, try_join_all};
use quorate::durable::{Effect, EffectAttempt, EffectError};
use quorate::testing::{Simulation, SimulationError, note, random_below};
use quorate_regions::config::ConfigBuilder;
use quorate_regions::prelude::*;
use quorate_regions::testing::TestCluster;
use quorate_regions::workflows::{self, Signal, Steps, Workflow, WorkflowRef};
use tokio::time::{sleep, timeout};

use super::script::SECOND;
use crate::backups::command;
use crate::sweeps::{REGIONS, pause, set_distances, some_faults};
use crate::{Outcome, observer, one_of};

static SECTIONS: Name<Section> = Name::new("sections");
static PURSES: Name<Purse> = Name::new("purses");
static PAY: Signal = Signal::new("pay");
static ORDERS: Workflow<Basket> = Workflow::new("orders").signals(&[&PAY]);
/// Each takes an order and one of its instalments.
static CHARGE: Effect<(String, u32)> = Effect::new("charge").timeout(Duration::from_secs(3));
static REFUND: Effect<(String, u32)> = Effect::new("refund").timeout(Duration::from_secs(3));

const KEYS: [&str; 3] = ["a", "b", "c"];
const INSTALMENTS: u32 = 2;
/// The cents of all orders together are more, so some debits fail.
const PURSE_LIMIT: u64 = 40;

thread_local! {
    /// The provider's books: the first request under each key, and whether it was a refund.
    static CARDS: RefCell<BTreeMap<String, (String, u32, bool)>> = RefCell::default();
    static MISBEHAVES: Cell<bool> = const { Cell::new(true) };
}

#[message]
#[derive(Clone, Debug)]
struct Basket {
    seats: Vec<(String, u64)>,
    purse: String,
    cents: u64,
    expiry: Duration,
}

/// The order of each seat that is taken, and whether it is sold.
type Seats = BTreeMap<u64, (String, bool)>;

#[actor]
struct Section(#[autosaved] Seats);

#[actor]
impl Section {
    pub(super) fn hold(&mut self, order: &str, seat: u64) -> Result<(), String> {
        let before = self.0.insert(seat, (order.to_owned(), false));
        assert!(
            before.as_ref().is_none_or(|it| it.0 != order),
            "{order} holds a seat twice"
        );
        before.map_or(Ok(()), |_| Err("the seat is taken".to_owned()))
    }

    pub(super) fn release(&mut self, order: &str, seat: u64) {
        assert_eq!(
            self.0.remove(&seat),
            Some((order.to_owned(), false)),
            "the seats differ"
        );
    }

    pub(super) fn sell(&mut self, order: &str, seat: u64) {
        let before = self.0.insert(seat, (order.to_owned(), true));
        assert_eq!(before, Some((order.to_owned(), false)), "the seats differ");
    }

    pub(super) fn seats(&self) -> Seats {
        self.0.clone()
    }
}

/// The cents that were taken.
#[actor]
struct Purse(#[autosaved] u64);

#[actor]
impl Purse {
    pub(super) fn take(&mut self, cents: u64) -> Result<(), HandlerError> {
        self.0 += cents;
        match self.0 {
            _ if MISBEHAVES.get() && random_below(6) == 0 => Err(HandlerError::new(503, "not now")),
            ..=PURSE_LIMIT => Ok(()),
            _ => Err(HandlerError::new(409, "not enough")),
        }
    }

    pub(super) fn give_back(&mut self, cents: u64) {
        self.0 -= cents;
    }

    pub(super) fn taken(&self) -> u64 {
        self.0
    }
}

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

async fn order(w: Steps, basket: Basket, release: u32) -> Result<(), String> {
    let (id, purse) = (w.id(), w.keyed(PURSES).get(&basket.purse));
    let section = |key| w.keyed(SECTIONS).get(key);
    let reserve = async {
        let holds = basket.seats.iter().map(|(key, seat)| {
            let hold = w.call(format!("hold {key}"), section(key).hold(id, *seat));
            hold.undo(section(key).release(id, *seat))
        });
        let take = w
            .call("take", purse.take(basket.cents))
            .undo(purse.give_back(basket.cents));
        try_join(try_join_all(holds), async {
            take.await.map_err(|it| it.to_string())
        })
        .await?;
        if release > 1 && w.changed("with audit") {
            w.call("audit", purse.taken()).await;
        }
        for part in 0..INSTALMENTS {
            w.wait(format!("payment {part}"), PAY, Duration::MAX).await;
            let input = || (id.to_owned(), part);
            let charge = w.run(format!("charge {part}"), CHARGE.with(input()));
            charge
                .undo(REFUND.with(input()))
                .await
                .map_err(|it| it.to_string())?;
        }
        Ok::<_, String>(())
    };
    tokio::select! {
        reserved = reserve => reserved?,
        () = w.sleep("expiry", basket.expiry) => return Err("it has expired".to_owned()),
    }
    w.commit();
    for (key, seat) in &basket.seats {
        w.call(format!("sell {key}"), section(key).sell(id, *seat))
            .await;
    }
    Ok(())
}

/// Honours keys, and fails at random, before or after its work. It never gives a refund up.
async fn provider(
    attempt: EffectAttempt,
    (order, part): (String, u32),
    is_refund: bool,
) -> Result<(), EffectError> {
    let fate = if MISBEHAVES.get() {
        random_below(12)
    } else {
        u64::MAX
    };
    let is_known = CARDS.with_borrow(|it| it.contains_key(attempt.key()));
    if fate == 0 && !is_refund && !is_known {
        return Err(EffectError::permanent("declined").without_effect());
    }
    CARDS.with_borrow_mut(|it| {
        it.entry(attempt.key().to_owned())
            .or_insert((order, part, is_refund));
    });
    pause(1).await;
    match fate {
        1 | 2 => Err(EffectError::transient("the answer was lost")),
        3 if !is_refund => Err(EffectError::permanent("nobody knows")),
        _ => Ok(()),
    }
}

fn program(release: u32) -> impl Fn(ClusterBuilder) -> ClusterBuilder + Copy {
    move |node| {
        command::note_runtime(&node);
        node.keyed(SECTIONS, |_| Section::spec().stop_after_idle(SECOND))
            .keyed(PURSES, |_| Purse::spec())
            .effect(CHARGE, |attempt, input| provider(attempt, input, false))
            .effect(REFUND, |attempt, input| provider(attempt, input, true))
            .workflow(ORDERS, async move |w, basket| {
                order(w, basket, release).await
            })
    }
}

struct BoxOffice {
    cluster: TestCluster,
    /// The basket of each order, and whether its start was confirmed.
    baskets: RefCell<Vec<(Basket, bool)>>,
}

pub(super) async fn orders() -> Outcome {
    let sizes = one_of(&[&[1][..], &[3], &[1, 1, 1], &[1, 1, 1], &[2, 1, 1]]);
    let office = BoxOffice::open(sizes, |it| it).await?;
    let faults = office.cluster.disturb(some_faults());
    office.during(sleep(25 * SECOND)).await;
    faults.end().await?;
    let upgrade = async {
        for node in office.cluster.nodes() {
            node.restart_with(program(2)).await?;
            pause(4).await;
        }
        Outcome::Ok(())
    };
    office.during(upgrade).await?;
    let faults = office.cluster.disturb(some_faults());
    office.during(sleep(10 * SECOND)).await;
    faults.end().await?;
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
        };
        let number = self.baskets.borrow().len();
        self.baskets.borrow_mut().push((basket.clone(), false));
        let is_started = self.order(number).await.start(basket).await == Ok(Ok(true));
        self.baskets.borrow_mut()[number].1 = is_started;
        for part in 0..=INSTALMENTS {
            pause(1).await;
            let order = self.order(number).await;
            match random_below(8) {
                0 => drop(order.cancel().await),
                _ => drop(
                    order
                        .signal(PAY, ())
                        .once(part.to_string())
                        .timeout(5 * SECOND)
                        .await,
                ),
            }
        }
    }

    async fn order(&self, number: usize) -> WorkflowRef<Basket, (), String> {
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
            let is_done = match outcome {
                Err(error) if error.status() == 404 && (is_restored || !is_started) => false,
                outcome => outcome? == workflows::WorkflowOutcome::Done(()),
            };
            check_card(&number.to_string(), is_done, is_restored);
            if is_done {
                let seats = basket.seats.iter().cloned();
                sold.extend(seats.map(|it| (it, (number.to_string(), true))));
                *taken.entry(&*basket.purse).or_insert(0) += basket.cents;
                done += 1;
            }
        }
        let (node, mut seats) = (self.cluster.any_node().await, BTreeMap::new());
        for key in KEYS {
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
