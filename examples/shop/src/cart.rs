//! The cart of each customer: keyed actors with reminders.

use quorate_regions::prelude::*;
use serde::Serialize;

use crate::TIMEOUT;
use crate::invoices::{INVOICES, Invoices};

pub static CARTS: Name<Cart> = Name::new("carts");

/// A cart is emptied so long after its last item.
pub const ABANDONED_AFTER: Duration = Duration::from_hours(7 * 24);

/// The saved state of a cart.
#[message]
#[derive(Clone, Debug, Default, Serialize)]
pub struct Contents {
    pub items: Vec<String>,
    pub orders: Vec<Order>,
}

#[message]
#[derive(Clone, Debug, Serialize)]
pub struct Order {
    pub items: Vec<String>,
    /// The number of the invoice, which follows in a moment.
    pub invoice: Option<u64>,
}

#[actor]
pub struct Cart {
    customer: String,
    contents: Contents,
    invoices: ActorRef<Invoices>,
}

#[actor]
impl Cart {
    #[init]
    fn open(customer: String, #[saved] saved: Option<Contents>, cx: &mut Context<Self>) -> Self {
        Self {
            customer,
            contents: saved.unwrap_or_default(),
            invoices: cx.singleton(INVOICES),
        }
    }

    pub fn contents(&self) -> Contents {
        self.contents.clone()
    }

    /// Adds an item, and returns the number of items.
    pub async fn add(&mut self, item: String, cx: &mut Context<Self>) -> Result<u64, SaveError> {
        self.contents.items.push(item);
        cx.save_with_reply(&self.contents)
            .remind("abandon", |me| me.abandon(), ABANDONED_AFTER)
            .await?;
        Ok(self.contents.items.len() as u64)
    }

    /// Orders all items. Returns the place of the order in the list; `None` for an empty cart.
    pub async fn check_out(&mut self, cx: &mut Context<Self>) -> Result<Option<u64>, SaveError> {
        if self.contents.items.is_empty() {
            return Ok(None);
        }
        let order = self.contents.orders.len() as u64;
        let items = std::mem::take(&mut self.contents.items);
        self.contents.orders.push(Order {
            items,
            invoice: None,
        });
        // The reminder is in the same write as the order, so no order stays without its invoice.
        let name = format!("bill {order}");
        cx.save_with_reply(&self.contents)
            .remind(&name, |me| me.bill(order), Duration::ZERO)
            .cancel_reminder("abandon")
            .await?;
        Ok(Some(order))
    }

    /// Gives an order its invoice. After an error, the reminder comes again.
    pub(crate) async fn bill(
        &mut self,
        order: u64,
        cx: &mut Context<Self>,
    ) -> Result<(), HandlerError> {
        // Customers of two places may have the same name.
        let place = cx.place().map(|it| format!("@{it}")).unwrap_or_default();
        let key = format!("{}/{order}{place}", self.customer);
        let number = self.invoices.number().once(key).timeout(TIMEOUT).await??;
        self.contents.orders[order as usize].invoice = Some(number);
        Ok(cx.save(&self.contents).done().await?)
    }

    pub(crate) async fn abandon(&mut self, cx: &mut Context<Self>) -> Result<(), SaveError> {
        self.contents.items.clear();
        cx.save(&self.contents).done().await
    }
}
