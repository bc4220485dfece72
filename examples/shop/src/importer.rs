//! Imports of price lists: supervised children, which run somewhere until they are done.

use quorate_regions::prelude::*;

use crate::product::PRODUCTS;

pub static IMPORTERS: Name<ClusterSupervisor<Importer, Prices>> = Name::new("importers");

/// Products with their prices in cents.
pub type Prices = Vec<(String, u32)>;

/// The saved state of an import.
#[message]
#[derive(Default)]
pub struct Progress {
    imported: u64,
}

/// Imports one list. After a failure or on another node, it goes on where it was.
#[actor(restart = transient)]
pub struct Importer {
    prices: Prices,
    #[autosaved(from = u64)]
    progress: Progress,
}

#[actor]
impl Importer {
    #[init]
    fn open(prices: Prices, #[autosaved] progress: Progress, cx: &mut Context<Self>) -> Self {
        cx.go_on();
        Self { prices, progress }
    }

    #[continued]
    fn work(&mut self, cx: &mut Context<Self>) {
        let Some((name, cents)) = self.prices.get(self.progress.imported as usize) else {
            return cx.stop();
        };
        // The message is saved with the progress, so each price is set exactly once.
        let product = cx.keyed(PRODUCTS).get(name);
        cx.send(product.set_price(*cents)).stage();
        self.progress.imported += 1;
        cx.go_on();
    }
}

/// Reads a state that was saved as a bare number. A new service does not need this.
impl From<u64> for Progress {
    fn from(imported: u64) -> Self {
        Self { imported }
    }
}
