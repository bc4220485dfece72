//! The price of each product: keyed actors with a saved state.

use quorate_regions::prelude::*;

pub static PRODUCTS: Name<Product> = Name::new("products");

/// One product, with its price in cents.
#[actor]
pub struct Product(#[autosaved(from = Price, from = u32)] Option<u32>);

#[actor]
impl Product {
    pub fn set_price(&mut self, cents: u32) {
        self.0 = Some(cents);
    }

    /// Returns the price; `None` if no list has had this product.
    pub fn price(&self) -> Option<u32> {
        self.0
    }
}

/// The state of an earlier version. A new service does not need this.
#[message]
pub struct Price {
    cents: u32,
}

impl From<Price> for Option<u32> {
    fn from(price: Price) -> Self {
        Some(price.cents)
    }
}
