//! Supervised importers and keyed carts, which move with their saved state when their node dies.
//!
//! They record each confirmed save, so that the run can check that no state was lost.

use quorate::prelude::*;
use quorate_regions::keyed::KeyedActors;
use quorate_regions::{ClusterSupervisor, StartChildError};
use rigs::three_regions::work::{KEYS, WorkLog, WorkRecorder};

/// The name of the importers' supervisor.
pub static IMPORTERS: Name<ClusterSupervisor<Importer, ()>> = Name::new("importers");
/// The name of the carts.
pub static CARTS: Name<Cart> = Name::new("carts");
/// The pause between two changes of carts.
const CART_EVERY: Duration = Duration::from_millis(250);
/// The deadline of a change. The cart may have to start first.
const CART_DEADLINE: Duration = Duration::from_secs(2);

/// Imports items without being called.
#[actor]
pub struct Importer {
    #[autosaved]
    items: u64,
    recorder: WorkRecorder,
}

#[actor]
impl Importer {
    #[init]
    fn open(log: WorkLog, key: String, #[autosaved] items: u64) -> Self {
        Self {
            items,
            recorder: WorkRecorder::begin(log, key),
        }
    }

    #[tick(every = "1s")]
    async fn import(&mut self, cx: &mut Context<Self>) {
        self.items += 1;
        // After an error, this actor is reinitialised from its last saved state.
        if cx.save(&self.items).await.is_ok() {
            self.recorder.saved(self.items, cx);
        }
    }
}

/// The cart of one customer.
#[actor]
pub struct Cart {
    #[autosaved]
    items: u64,
    recorder: WorkRecorder,
}

#[actor]
impl Cart {
    #[init]
    fn open(log: WorkLog, key: String, #[autosaved] items: u64) -> Self {
        Self {
            items,
            recorder: WorkRecorder::begin(log, key),
        }
    }

    /// Adds an item and returns the number of items.
    pub async fn add(&mut self, cx: &mut Context<Self>) -> Result<u64, SaveError> {
        self.items += 1;
        cx.save(&self.items).await?;
        self.recorder.saved(self.items, cx);
        Ok(self.items)
    }
}

/// Starts all importers, and adds items to the carts until the process ends.
pub async fn keep_busy(importers: ClusterSupervisor<Importer, ()>, carts: KeyedActors<Cart>) {
    for number in 0..KEYS {
        let id = format!("feed-{number}");
        while let Err(error) = importers.start(&id, ()).await {
            if let StartChildError::AlreadyStarted(_) = error {
                break;
            }
            tracing::warn!(id, %error, "an importer did not start; trying again");
        }
    }
    for number in (0..KEYS).cycle() {
        let cart = carts.get(&format!("customer-{number}"));
        let _in_doubt = cart.add().timeout(CART_DEADLINE).await;
        tokio::time::sleep(CART_EVERY).await;
    }
}
