//! One invoice number for each order: a singleton.

use quorate_regions::prelude::*;

pub static INVOICES: Name<Invoices> = Name::new("invoices");

/// The last number that was given out.
#[actor]
pub struct Invoices(u64);

#[actor]
impl Invoices {
    #[init]
    fn open(#[saved] last: Option<u64>) -> Self {
        Self(last.unwrap_or(0))
    }

    /// Returns the next number. Called with `once`, it returns the same one for the same key.
    /// Orders that come at the same time share a write.
    #[pipelined]
    pub async fn number(&mut self, cx: &mut Context<Self>) -> Result<u64, SaveError> {
        self.0 += 1;
        cx.save(&self.0).await?;
        Ok(self.0)
    }
}
