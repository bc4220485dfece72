//! One invoice number for each order: a singleton.

use quorate_regions::prelude::*;

pub static INVOICES: Name<Invoices> = Name::new("invoices");

/// The saved state: the last number that was given out.
#[message]
#[derive(Default)]
pub struct Series {
    last: u64,
}

/// Numbers the invoices of all customers.
#[actor]
pub struct Invoices(Series);

#[actor]
impl Invoices {
    #[init]
    fn open(#[saved(from = u64)] saved: Option<Series>) -> Self {
        Self(saved.unwrap_or_default())
    }

    /// Returns the next number. Called with `once`, it returns the same one for the same key.
    /// Orders that come at the same time share a write.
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
