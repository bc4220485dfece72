//! The calls by which the run measures how long a singleton is unavailable.

use quorate::prelude::*;
use rigs::three_regions::calls::Outcome;

use super::billing::{Billing, Receipt};
use super::till::Till;

/// The sum that each call charges.
const CENTS: u64 = 100;

/// Charges an order. The ref follows `billing` from node to node.
pub async fn charge(billing: ActorRef<Billing>, order: u64, timeout: Duration) -> Outcome {
    match billing.charge(order, CENTS).timeout(timeout).await {
        Ok(Ok(receipt)) => answered(receipt),
        Ok(Err(declined)) => Outcome::Failed(format!("{declined:?}")),
        Err(error) => Outcome::Failed(error.to_string()),
    }
}

/// Pays at the till of the caller's region.
pub async fn pay(till: ActorRef<Till>, timeout: Duration) -> Outcome {
    let answer = till.charge(CENTS).timeout(timeout).await;
    answer.map_or_else(|error| Outcome::Failed(error.to_string()), answered)
}

fn answered(receipt: Receipt) -> Outcome {
    Outcome::Answered {
        epoch: receipt.epoch,
        node: receipt.node,
    }
}
