//! A simulation finds a bug that only shows when a node fails at the wrong moment.
//!
//! A shop saves each order together with a reminder to charge it. A reminder comes at least once,
//! so without an idempotency key some order is charged twice. The example runs the mended shop, and
//! then searches for a seed that breaks the other one. It needs Linux.
//!
//! `cargo run -F test-util --example simulation`

use quorate::testing::{Simulation, SimulationError, note};
use quorate_regions::prelude::*;
use quorate_regions::testing::{Faults, TestCluster};

quorate::testing::simulation_hooks!();

static SHOP: Name<Shop> = Name::new("shop");
static BANK: Name<Bank> = Name::new("bank");

/// Takes orders, and has them charged.
#[actor]
struct Shop {
    is_mended: bool,
}

#[actor]
impl Shop {
    #[init]
    fn open(is_mended: bool) -> Self {
        Self { is_mended }
    }

    pub async fn order(&mut self, order: u64, cx: &mut Context<Self>) -> Result<(), SaveError> {
        cx.remind(&order.to_string(), |me| me.bill(order), Duration::ZERO)
            .await
    }

    pub(crate) async fn bill(
        &mut self,
        order: u64,
        cx: &mut Context<Self>,
    ) -> Result<(), HandlerError> {
        let bank = cx.singleton(BANK);
        if self.is_mended {
            bank.charge(order).once(order.to_string()).await?;
        } else {
            // The bug: if this node fails right after the call, the reminder comes again.
            bank.charge(order).await?;
        }
        Ok(())
    }
}

/// Keeps the list of all charges.
#[actor]
struct Bank {
    #[autosaved]
    charges: Vec<u64>,
}

#[actor]
impl Bank {
    pub fn charge(&mut self, order: u64) {
        self.charges.push(order);
        note(format_args!("charges order {order}"));
    }

    pub fn charges(&self) -> Vec<u64> {
        self.charges.clone()
    }
}

async fn no_order_is_charged_twice(is_mended: bool) -> Result<(), SimulationError> {
    let regions = [("east", 1), ("south", 1), ("west", 1)];
    let cluster = TestCluster::start(&regions, move |node| {
        node.singleton(SHOP, Shop::spec(is_mended))
            .singleton(BANK, Bank::spec())
    })
    .await?;
    for (a, b) in [("east", "south"), ("east", "west"), ("south", "west")] {
        cluster.set_round_trip(a, b, Duration::from_millis(80));
    }

    let faults = cluster.disturb(Faults::KILLS | Faults::CUTS);
    for order in 0..25 {
        // An order may fail while there are faults.
        let _ = cluster.any_node().await.singleton(SHOP).order(order).await;
    }
    faults.end().await?;

    let mut charges = cluster.any_node().await.singleton(BANK).charges().await?;
    charges.sort_unstable();
    match charges.windows(2).find(|pair| pair[0] == pair[1]) {
        Some(pair) => Err(format!("order {} was charged twice", pair[0]).into()),
        None => Ok(()),
    }
}

fn main() {
    let simulation = Simulation::new().seeds(20);
    println!("The shop with an idempotency key:");
    simulation
        .clone()
        .run(async || no_order_is_charged_twice(true).await);

    println!("\nThe shop without one:");
    let failure = simulation
        .seeds(200)
        .find_failure(async || no_order_is_charged_twice(false).await);
    let failure = failure.expect("some seed finds the bug");
    println!("{failure}");
    assert!(failure.reason().contains("charged twice"));
}
