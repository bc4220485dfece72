//! Effects keep the rules of `docs/internals/effects.md`.
//!
//! - `customer`: the actor, which pays and feeds; `outside`: the provider and the feed's consumer.
//! - `sweep`: random purchases under all faults, and planted faults that it must find.
//! - `directed`: distance, restarts, restores, and the status and commands for a stuck effect.
//! - `items`: effects that report items, and their cancellation.
//! - `shop`: an actor with jobs of any length, for `answers`, `moves`, `sharing` and `waiting`, and
//!   for the sweeps of `open_work`.

mod answers;
mod customer;
mod directed;
mod items;
mod moves;
#[cfg(feature = "slow")]
mod open_work;
mod outside;
mod sharing;
mod shop;
#[cfg(feature = "slow")]
mod sweep;
mod waiting;

use quorate::durable::Effect;
use quorate_regions::prelude::*;

use self::customer::{Customer, Purchase};

static PAY: Effect<Purchase, u32> = Effect::new("pay").timeout(Duration::from_secs(3));
static FEED: Effect<Purchase> = Effect::new("feed")
    .in_order()
    .timeout(Duration::from_secs(3));

static CUSTOMERS: Name<Customer> = Name::new("customers");

fn with_effects(node: ClusterBuilder) -> ClusterBuilder {
    node.effect(PAY, outside::pay)
        .effect_batches(FEED, 20, outside::consume)
}

fn with_keys(node: ClusterBuilder) -> ClusterBuilder {
    with_effects(node).keyed(CUSTOMERS, |_| {
        Customer::spec().stop_after_idle(Duration::from_secs(1))
    })
}
