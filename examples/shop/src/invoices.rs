//! One invoice number for each order: a singleton.

use quorate_regions::prelude::*;

use crate::cart::Cart;

pub static INVOICES: Name<Invoices> = Name::new("invoices");

/// The saved state: the last number that was given out.
#[message]
#[derive(Default)]
pub struct Series {
    last: u64,
}

/// Numbers the invoices of all customers.
#[actor]
pub struct Invoices(#[saved(from = u64)] Series);

#[actor]
impl Invoices {
    /// Sends a cart the number for one of its orders. Orders that come together share a write.
    #[pipelined]
    pub async fn bill(
        &mut self,
        cart: ActorRef<Cart>,
        order: u64,
        cx: &mut Context<Self>,
    ) -> Result<(), SaveError> {
        self.0.last += 1;
        cx.save(&self.0).send(cart.billed(order, self.0.last)).await
    }

    /// Returns the next number to a cart of an earlier version. A new service does not need this.
    #[pipelined]
    pub async fn number(&mut self, cx: &mut Context<Self>) -> Result<u64, SaveError> {
        self.0.last += 1;
        cx.save(&self.0).await?;
        Ok(self.0.last)
    }
}

/// Reads a state that was saved as a bare number. A new service does not need this.
impl From<u64> for Series {
    fn from(last: u64) -> Self {
        Self { last }
    }
}
