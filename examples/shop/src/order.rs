//! The way of an order: a workflow that reserves stock, takes the money and ships.

use quorate_regions::prelude::*;
use quorate_regions::workflows::{Steps, Workflow};

use crate::cart::{Cart, Stage::*};
use crate::product::STOCK;
use crate::provider::{STEP, Step};

pub static ORDERS: Workflow<Purchase, (), String> = Workflow::new("orders");

/// The cart, the number of the order, its items, and whether they must be reserved.
type Purchase = (ActorRef<Cart>, u64, Vec<String>, bool);

/// After an `Err` or a cancellation, the steps so far are undone, the latest first.
pub async fn fulfil(w: Steps, (cart, order, items, reserves): Purchase) -> Result<(), String> {
    let ask = |path: &str| {
        let (key, path, items) = (format!("{path} {}", w.id()), path.to_owned(), items.clone());
        let step = STEP.with(Step { order, path, items });
        // The provider may already know an order of the shop's earlier version by this key.
        if reserves { step } else { step.key(key) }
    };
    let tell = |stage| w.send(format!("{stage:?}"), cart.moved(order, stage));
    tell(Paying).undo(cart.moved(order, Declined)).await;
    for (index, item) in items.iter().enumerate().filter(|_| reserves) {
        let stock = w.keyed(STOCK).get(item);
        let reserve = w.call(format!("reserve {index}"), stock.add(-1));
        reserve.undo(stock.add(1)).await?;
    }
    let (refund, refunded) = (w.run("refund", ask("refunds")), tell(Refunded));
    let pay = w.run("pay", ask("payments"));
    let pay = pay.undo_with(async |_, paid| {
        if !matches!(paid, Ok((_, false))) && refund.await.is_ok() {
            refunded.await;
        }
    });
    pay.await.ok().filter(|it| it.1).ok_or("not paid")?;
    tell(Shipping).await;
    let recall = w.run("recall", ask("recalls"));
    let ship = w.run("ship", ask("shipments"));
    let ship = ship.undo_with(async |_, sent| {
        if !matches!(sent, Ok((_, false))) {
            drop(recall.await);
        }
    });
    ship.await.ok().filter(|it| it.1).ok_or("not shipped")?;
    tell(Shipped).await;
    Ok(())
}
