//! The price of each product: keyed actors with a saved state.

use quorate_regions::prelude::*;

pub static PRODUCTS: Name<Product> = Name::new("products");

/// The saved state of a product.
#[message]
pub struct Price {
    cents: u32,
}

/// One product, with its price in cents.
#[actor]
pub struct Product(Option<u32>);

#[actor]
impl Product {
    /// A price has no default, which an `#[autosaved]` field needs, so it is saved by hand.
    #[init]
    fn open(#[saved(from = u32)] saved: Option<Price>) -> Self {
        Self(saved.map(|it| it.cents))
    }

    pub async fn set_price(&mut self, cents: u32, cx: &mut Context<Self>) -> Result<(), SaveError> {
        self.0 = Some(cents);
        cx.save(&Price { cents }).await
    }

    /// Returns the price; `None` if no list has had this product.
    pub fn price(&self) -> Option<u32> {
        self.0
    }
}

/// Reads a state that was saved as a bare number. A new service does not need this.
impl From<u32> for Price {
    fn from(cents: u32) -> Self {
        Self { cents }
    }
}
