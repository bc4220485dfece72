//! The price of each product: keyed actors with a saved state.

use quorate_regions::prelude::*;

pub static PRODUCTS: Name<Product> = Name::new("products");

/// One product, with its price in cents.
#[actor]
pub struct Product(Option<u32>);

#[actor]
impl Product {
    #[init]
    fn open(#[saved] cents: Option<u32>) -> Self {
        Self(cents)
    }

    pub async fn set_price(&mut self, cents: u32, cx: &mut Context<Self>) -> Result<(), SaveError> {
        self.0 = Some(cents);
        cx.save(&cents).await
    }

    /// Returns the price; `None` if no list has had this product.
    pub fn price(&self) -> Option<u32> {
        self.0
    }
}
