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
pub struct Invoices(#[autosaved(from = u64)] Series);

#[actor]
impl Invoices {
    /// Sends a cart the number for one of its orders. Orders that come together share a write.
    pub fn bill(&mut self, cart: ActorRef<Cart>, order: u64, cx: &mut Context<Self>) {
        self.0.last += 1;
        cx.send(cart.billed(order, self.0.last)).stage();
    }

    /// Returns the next number to a cart of an earlier version. A new service does not need this.
    /// The reply keeps its type, because a repeated call must be able to read its saved reply.
    pub fn number(&mut self) -> Result<u64, SaveError> {
        self.0.last += 1;
        Ok(self.0.last)
    }
}

/// Reads a state that was saved as a bare number. A new service does not need this.
impl From<u64> for Series {
    fn from(last: u64) -> Self {
        Self { last }
    }
}
