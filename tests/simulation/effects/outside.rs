//! The systems outside of the cluster: a provider that honours keys, and the consumer of a feed.

use std::cell::{Cell, RefCell};
use std::collections::{BTreeMap, BTreeSet};

use quorate::durable::{EffectAttempt, EffectError};
use quorate::testing::random_below;
use tokio::time::Instant;

use super::customer::Purchase;
use crate::observer::violate;
use crate::sweeps::pause;

thread_local! {
    /// Whether the provider, the consumer and the methods for answers fail at random.
    pub(super) static MISBEHAVES: Cell<bool> = const { Cell::new(false) };
    /// Whether the methods for answers always fail.
    pub(super) static FAILS_ANSWERS: Cell<bool> = const { Cell::new(false) };
    /// Whether the provider refuses all connections.
    pub(super) static IS_AWAY: Cell<bool> = const { Cell::new(false) };
    pub(super) static OUTSIDE: RefCell<Outside> = RefCell::default();
}

#[derive(Default)]
pub(super) struct Outside {
    /// The purchase of each key that has had an attempt, and the key of each purchase.
    purchases: BTreeMap<String, u32>,
    keys: BTreeMap<u32, String>,
    pub(super) attempts: Vec<Instant>,
    pub(super) charged: BTreeSet<u32>,
    /// The highest number of each customer, and the purchases that the consumer has taken.
    pub(super) feeds: BTreeMap<u32, (u64, Vec<u32>)>,
}

pub(super) fn purchase_of(key: &str) -> u32 {
    OUTSIDE.with_borrow(|it| it.purchases[key])
}

pub(super) async fn pay(attempt: EffectAttempt, it: Purchase) -> Result<u32, EffectError> {
    OUTSIDE.with_borrow_mut(|outside| {
        outside.attempts.push(Instant::now());
        outside.purchases.insert(attempt.key().to_owned(), it.id);
        if outside
            .keys
            .entry(it.id)
            .or_insert(attempt.key().to_owned())
            != attempt.key()
        {
            violate(format!("the purchase {} is charged under two keys", it.id));
        }
    });
    if IS_AWAY.get() {
        return Err(EffectError::transient("the provider is away").without_effect());
    }
    // Like an expired credential, this refusal does not say what earlier attempts have done.
    if MISBEHAVES.get() && random_below(6) == 0 {
        return Err(EffectError::permanent("access denied").without_effect());
    }
    unreliably(|outside| outside.charged.extend([it.id])).await?;
    Ok(it.id)
}

pub(super) async fn consume(batch: Vec<(EffectAttempt, Purchase)>) -> Result<(), EffectError> {
    unreliably(move |outside| {
        for (attempt, purchase) in batch {
            let (highest, taken) = outside.feeds.entry(purchase.customer).or_default();
            if attempt.number() > *highest {
                *highest = attempt.number();
                taken.push(purchase.id);
            }
        }
    })
    .await
}

/// Does the work of a request, which may be slow or lost, as may its reply.
async fn unreliably(work: impl FnOnce(&mut Outside)) -> Result<(), EffectError> {
    let fate = if MISBEHAVES.get() { random_below(8) } else { 7 };
    match fate {
        0 => return Err(EffectError::transient("no connection").without_effect()),
        1 => pause(5).await,
        _ => {}
    }
    OUTSIDE.with_borrow_mut(work);
    match fate {
        2 => return Err("the connection was reset".into()),
        3 => pause(5).await,
        _ => {}
    }
    Ok(())
}
