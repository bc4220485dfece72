//! The program of the sweep: orders of seats, in three releases.

use std::cell::{Cell, RefCell};
use std::collections::BTreeMap;

use futures_util::future::{try_join, try_join_all};
use quorate::durable::{Effect, EffectAttempt, EffectError};
use quorate::testing::random_below;
use quorate_regions::prelude::*;
use quorate_regions::workflows::{Signal, Steps, Workflow, WorkflowOutcome};

use super::script::SECOND;
use crate::backups::command;
use crate::sweeps::pause;

pub(super) static SECTIONS: Name<Section> = Name::new("sections");
pub(super) static PURSES: Name<Purse> = Name::new("purses");
pub(super) static PAY: Signal = Signal::new("pay");
/// Returns the cents that the order has cost.
pub(super) static ORDERS: Workflow<Basket, u64> = Workflow::new("orders").signals(&[&PAY]);
/// Each takes an order and one of its instalments.
static CHARGE: Effect<(String, u32)> = Effect::new("charge").timeout(Duration::from_secs(3));
static REFUND: Effect<(String, u32)> = Effect::new("refund").timeout(Duration::from_secs(3));

pub(super) const KEYS: [&str; 3] = ["a", "b", "c"];
/// The purse that gets the money of all orders.
pub(super) const TILL: &str = "till";
pub(super) const INSTALMENTS: u32 = 2;
/// The cents of all orders together are more, so some debits fail.
const PURSE_LIMIT: u64 = 40;

thread_local! {
    /// The provider's books: the first request under each key, and whether it was a refund.
    pub(super) static CARDS: RefCell<BTreeMap<String, (String, u32, bool)>> = RefCell::default();
    pub(super) static MISBEHAVES: Cell<bool> = const { Cell::new(true) };
}

#[message]
#[derive(Clone, Debug)]
pub(super) struct Basket {
    pub(super) seats: Vec<(String, u64)>,
    pub(super) purse: String,
    pub(super) cents: u64,
    pub(super) expiry: Duration,
    pub(super) payer: Payer,
}

/// The workflow that pays the till. A child is of the same kind, which spares the sweep its shards.
#[message]
#[derive(Clone, Copy, Debug, PartialEq)]
pub(super) enum Payer {
    Order,
    Child,
    /// The workflow is such a child, and does nothing else.
    OnlyPays,
}

/// The order of each seat that is taken, and whether it is sold.
pub(super) type Seats = BTreeMap<u64, (String, bool)>;

#[actor]
pub(super) struct Section(#[autosaved] Seats);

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
pub(super) struct Purse(#[autosaved] u64);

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

    pub(super) fn receive(&mut self, cents: u64) -> Result<(), String> {
        self.0 += cents;
        let is_closed = MISBEHAVES.get() && random_below(4) == 0;
        (!is_closed).then_some(()).ok_or("it is closed".to_owned())
    }

    pub(super) fn give_back(&mut self, cents: u64) {
        self.0 -= cents;
    }

    pub(super) fn taken(&self) -> u64 {
        self.0
    }
}

/// Release 2 adds a guarded step. Release 3 also adds a fee and reverses a list, without a guard.
async fn order(w: Steps, mut basket: Basket, release: u32) -> Result<u64, String> {
    if basket.payer == Payer::OnlyPays {
        return pay_till(&w, basket.cents).await;
    }
    if release == 3 {
        basket.cents += 1;
        basket.seats.reverse();
    }
    let (id, purse) = (w.id(), w.keyed(PURSES).get(&basket.purse));
    let section = |key| w.keyed(SECTIONS).get(key);
    let reserve = async {
        let holds = basket
            .seats
            .iter()
            .enumerate()
            .map(|(number, (key, seat))| {
                let hold = w.call(format!("hold {number}"), section(key).hold(id, *seat));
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
    if basket.payer == Payer::Child {
        let child = w.workflows(ORDERS).get(&format!("payment {id}"));
        let input = Basket {
            payer: Payer::OnlyPays,
            ..basket.clone()
        };
        if w.child("payment", &child, input).await != WorkflowOutcome::Done(basket.cents) {
            return Err("the till is not paid".to_owned());
        }
    } else {
        pay_till(&w, basket.cents).await?;
    }
    w.commit();
    for (key, seat) in &basket.seats {
        w.call(format!("sell {key}"), section(key).sell(id, *seat))
            .await;
    }
    Ok(basket.cents)
}

/// The first step may fail, and cannot be undone.
async fn pay_till(w: &Steps, cents: u64) -> Result<u64, String> {
    let till = w.keyed(PURSES).get(TILL);
    w.call("receive", till.receive(cents)).await?;
    w.sleep("printing", SECOND / 2).await;
    Ok(cents)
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

pub(super) fn program(release: u32) -> impl Fn(ClusterBuilder) -> ClusterBuilder + Copy {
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
