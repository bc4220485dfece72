//! The price and the stock of each product: keyed actors with a saved state.

use quorate_regions::prelude::*;

pub static PRODUCTS: Name<Product> = Name::new("products");
pub static STOCK: Name<Stock> = Name::new("stock");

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

/// The pieces of a product that are not reserved. They do not run out until somebody counts them.
#[actor]
pub struct Stock(#[autosaved] Option<u32>);

#[actor]
impl Stock {
    /// Sets the number of pieces, after somebody has counted them.
    pub fn set(&mut self, pieces: u32) {
        self.0 = Some(pieces);
    }

    pub fn add(&mut self, pieces: i32) -> Result<(), String> {
        if let Some(left) = &mut self.0 {
            *left = left.checked_add_signed(pieces).ok_or("sold out")?;
        }
        Ok(())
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
