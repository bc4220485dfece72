//! The till: a region-scoped singleton. Each region that hosts singletons has its own.
//!
//! A majority of the region's voters grants its lease; other regions have no part in it. Only
//! `cut_regions` runs it.

use std::error::Error;

use quorate::prelude::*;

use super::billing::Receipt;

/// The name of the till, also in the configuration.
pub static TILL: Name<Till> = Name::new("till");

/// The till of a region, as one instance.
#[actor]
pub struct Till {
    node: String,
    epoch: u64,
    balance_cents: u64,
}

#[actor]
impl Till {
    #[init]
    fn open(node: String, cx: &mut Context<Self>) -> Result<Self, Box<dyn Error + Send + Sync>> {
        Ok(Self {
            node,
            epoch: cx.epoch().ok_or("a till runs as a singleton only")?,
            balance_cents: 0,
        })
    }

    /// Takes money, and returns the sum that this instance has taken so far.
    pub fn charge(&mut self, cents: u64) -> Receipt {
        self.balance_cents += cents;
        Receipt {
            epoch: self.epoch,
            node: self.node.clone(),
            balance_cents: self.balance_cents,
        }
    }
}
