//! Imports of price lists: supervised children, which run somewhere until they are done.

use quorate_regions::prelude::*;

use crate::TIMEOUT;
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
    #[saved(from = u64)]
    progress: Progress,
}

#[actor]
impl Importer {
    #[init]
    fn open(prices: Prices, #[saved] progress: Progress, cx: &mut Context<Self>) -> Self {
        cx.go_on();
        Self { prices, progress }
    }

    #[continued]
    async fn work(&mut self, cx: &mut Context<Self>) {
        if let Err(error) = self.import_next(cx).await {
            cx.fail(error);
        }
    }

    async fn import_next(&mut self, cx: &mut Context<Self>) -> Result<(), HandlerError> {
        let Some((name, cents)) = self.prices.get(self.progress.imported as usize) else {
            cx.stop();
            return Ok(());
        };
        // Setting a price twice does no harm, so this call needs no key.
        let product = cx.keyed(PRODUCTS).get(name);
        product.set_price(*cents).timeout(TIMEOUT).await??;
        self.progress.imported += 1;
        cx.save(&self.progress).await?;
        cx.go_on();
        Ok(())
    }
}

/// Reads a state that was saved as a bare number. A new service does not need this.
impl From<u64> for Progress {
    fn from(imported: u64) -> Self {
        Self { imported }
    }
}
