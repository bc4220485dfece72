//! The cart of each customer: keyed actors with reminders, a table and durable sends.

use quorate::{ReadError, Table};
use quorate_regions::prelude::*;
use serde::Serialize;

use crate::TIMEOUT;
use crate::invoices::{INVOICES, Invoices};

pub static CARTS: Name<Cart> = Name::new("carts");

/// A cart is emptied so long after its last item.
pub const ABANDONED_AFTER: Duration = Duration::from_hours(7 * 24);

/// The state has so many orders. Older ones move to a table, which has no limit.
const RECENT_ORDERS: usize = 20;
pub static ARCHIVE: Table<u64, Order> = Table::new("archive");

/// The saved state of a cart.
#[message]
#[derive(Clone, Debug, Default, Serialize)]
pub struct Contents {
    pub items: Vec<String>,
    pub orders: Vec<Order>,
    /// The number of orders that have moved to the archive.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub archived: Option<u64>,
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
    #[saved]
    contents: Contents,
    invoices: ActorRef<Invoices>,
}

#[actor]
impl Cart {
    #[init]
    fn open(customer: String, #[saved] contents: Contents, cx: &mut Context<Self>) -> Self {
        Self {
            customer,
            contents,
            invoices: cx.singleton(INVOICES),
        }
    }

    pub fn contents(&self) -> Contents {
        self.contents.clone()
    }

    /// Returns an order that has moved to the archive.
    pub async fn archived(
        &self,
        order: u64,
        cx: &mut Context<Self>,
    ) -> Result<Option<Order>, ReadError> {
        cx.get(ARCHIVE, &order).await
    }

    /// Adds an item, and returns the number of items.
    pub async fn add(&mut self, item: String, cx: &mut Context<Self>) -> Result<u64, SaveError> {
        self.contents.items.push(item);
        cx.save_with_reply(&self.contents)
            .remind("abandon", |me| me.abandon(), ABANDONED_AFTER)
            .await?;
        Ok(self.contents.items.len() as u64)
    }

    /// Orders all items. Returns the number of the order, from 0; `None` for an empty cart.
    pub async fn check_out(&mut self, cx: &mut Context<Self>) -> Result<Option<u64>, SaveError> {
        if self.contents.items.is_empty() {
            return Ok(None);
        }
        let order = self.contents.archived.unwrap_or(0) + self.contents.orders.len() as u64;
        let items = std::mem::take(&mut self.contents.items);
        self.contents.orders.push(Order {
            items,
            invoice: None,
        });
        // The message is in the same write as the order, so no order stays without its invoice.
        let bill = self.invoices.bill(cx.me(), order);
        cx.save_with_reply(&self.contents)
            .send(bill)
            .cancel_reminder("abandon")
            .await?;
        Ok(Some(order))
    }

    /// Gives an order its invoice, and moves the oldest order to the archive.
    pub(crate) async fn billed(
        &mut self,
        order: u64,
        invoice: u64,
        cx: &mut Context<Self>,
    ) -> Result<(), SaveError> {
        let (first, orders) = (
            self.contents.archived.unwrap_or(0),
            &mut self.contents.orders,
        );
        // The cart may have been deleted since.
        if let Some(order) = order
            .checked_sub(first)
            .and_then(|it| orders.get_mut(it as usize))
        {
            order.invoice = Some(invoice);
        }
        if orders.len() <= RECENT_ORDERS || orders[0].invoice.is_none() {
            return cx.save(&self.contents).await;
        }
        let oldest = orders.remove(0);
        self.contents.archived = Some(first + 1);
        cx.save(&self.contents).put(ARCHIVE, &first, &oldest).await
    }

    /// Serves the reminders by which an earlier version billed. A new service does not need this.
    pub(crate) async fn bill(
        &mut self,
        order: u64,
        cx: &mut Context<Self>,
    ) -> Result<(), HandlerError> {
        // Customers of two places may have the same name.
        let place = cx.place().map(|it| format!("@{it}")).unwrap_or_default();
        let key = format!("{}/{order}{place}", self.customer);
        let number = self.invoices.number().once(key).timeout(TIMEOUT).await??;
        Ok(self.billed(order, number, cx).await?)
    }

    pub(crate) async fn abandon(&mut self, cx: &mut Context<Self>) -> Result<(), SaveError> {
        self.contents.items.clear();
        cx.save(&self.contents).done().await
    }
}
