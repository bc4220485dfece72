//! The cart of each customer: keyed actors with reminders, a table and durable sends.

use quorate::durable::{GaveUp, ReadError, Table};
use quorate_regions::keyed::Index;
use quorate_regions::prelude::*;

use crate::TIMEOUT;
use crate::invoices::INVOICES;
use crate::order::ORDERS;

pub static CARTS: Name<Cart> = Name::new("carts");
/// The number and the stage of each order that has not ended.
pub static OPEN_ORDERS: Index<u64, Stage> = Index::new("open-orders");

/// A cart is emptied so long after its last item.
pub const ABANDONED_AFTER: Duration = Duration::from_hours(7 * 24);

/// The state has so many orders. Older ones move to a table, which has no limit.
const RECENT_ORDERS: usize = 20;
pub static ARCHIVE: Table<u64, Order> = Table::new("archive");

/// The saved state of a cart.
#[message]
#[derive(Clone, Debug, Default)]
pub struct Contents {
    pub items: Vec<String>,
    pub orders: Vec<Order>,
    /// The number of orders that have moved to the archive.
    pub archived: Option<u64>,
}

#[message]
#[derive(Clone, Debug)]
pub struct Order {
    pub items: Vec<String>,
    /// The number of the invoice, which follows in a moment.
    pub invoice: Option<u64>,
    /// `None` in an order of an earlier version.
    pub stage: Option<Stage>,
    /// The id of the request that has made the order.
    #[message(private)]
    request: Option<String>,
}

#[message]
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Stage {
    Paying,
    Shipping,
    Refunding,
    Shipped,
    Refunded,
    Declined,
}

#[actor]
pub struct Cart(#[autosaved] Contents);

#[actor]
impl Cart {
    /// Returns the items and the recent orders.
    pub fn contents(&self) -> Contents {
        self.0.clone()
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
    pub fn add(&mut self, item: String, cx: &mut Context<Self>) -> u64 {
        self.0.items.push(item);
        cx.remind("abandon", |me| me.abandon(), ABANDONED_AFTER)
            .stage();
        self.0.items.len() as u64
    }

    /// Orders all items. Returns the number of the order, from 0; `None` for an empty cart.
    pub fn check_out(&mut self, request: Option<String>, cx: &mut Context<Self>) -> Option<u64> {
        if self.0.items.is_empty() {
            return None;
        }
        let number = self.0.archived.unwrap_or(0) + self.0.orders.len() as u64;
        let order = Order {
            items: std::mem::take(&mut self.0.items),
            invoice: None,
            stage: Some(Stage::Paying),
            request,
        };
        // Both are in the same write as the order, so no order stays unbilled or unpaid.
        order.start(number, true, cx);
        let invoices = cx.singleton(INVOICES);
        cx.send(invoices.bill(cx.me(), number)).stage();
        cx.cancel_reminder("abandon").stage();
        self.0.orders.push(order);
        Some(number)
    }

    pub(crate) fn billed(&mut self, order: u64, invoice: u64, cx: &mut Context<Self>) {
        // The cart may have been deleted since.
        if let Some(order) = self.0.order(order) {
            order.invoice = Some(invoice);
        }
        self.archive_old_orders(cx);
    }

    pub(crate) fn moved(&mut self, order: u64, stage: Stage, cx: &mut Context<Self>) {
        if let Some(order) = self.0.order(order).filter(|it| it.is_open()) {
            order.stage = Some(stage);
        }
        self.archive_old_orders(cx);
    }

    /// Hands an open order of an earlier version to a workflow. A new service does not need this.
    pub(crate) fn answered(&mut self, answer: Result<(u64, bool), GaveUp>, cx: &mut Context<Self>) {
        if let Ok((number, _)) = answer
            && let Some(order) = self.0.order(number)
        {
            order.start(number, false, cx); // The order may be paid, so stock must not refuse it.
        }
    }

    /// Serves the reminders by which an earlier version billed. A new service does not need this.
    pub(crate) async fn bill(
        &mut self,
        order: u64,
        cx: &mut Context<Self>,
    ) -> Result<(), HandlerError> {
        let (invoices, key) = (cx.singleton(INVOICES), name_of(order, cx));
        let number = invoices.number().once(key).timeout(TIMEOUT).await??;
        self.billed(order, number, cx);
        Ok(())
    }

    pub(crate) fn abandon(&mut self) {
        self.0.items.clear();
    }

    /// Moves old orders that are done to the archive, a few at a time to keep the write small.
    fn archive_old_orders(&mut self, cx: &mut Context<Self>) {
        let old = self.0.orders.len().saturating_sub(RECENT_ORDERS);
        let oldest = self.0.orders.iter().take(old.min(RECENT_ORDERS));
        let done = oldest.take_while(|it| it.invoice.is_some() && !it.is_open());
        for order in self.0.orders.drain(..done.count()) {
            let number = self.0.archived.unwrap_or(0);
            cx.put(ARCHIVE, &number, &order).stage();
            self.0.archived = Some(number + 1);
        }
    }
}

impl Contents {
    /// Returns the rows of the index. One cart may have up to 256.
    pub fn open_orders(&self) -> Vec<(u64, Stage)> {
        let orders = (self.archived.unwrap_or(0)..).zip(&self.orders);
        let open = orders.filter(|(_, it)| it.is_open()).take(256);
        open.filter_map(|(at, it)| Some((at, it.stage?))).collect()
    }

    fn order(&mut self, number: u64) -> Option<&mut Order> {
        let index = number.checked_sub(self.archived.unwrap_or(0))?;
        self.orders.get_mut(index as usize)
    }
}

impl Order {
    fn start(&self, order: u64, reserves: bool, cx: &mut Context<Cart>) {
        // After a restore, the number of an order may come again, with the same request or another.
        let request = self.request.as_deref().unwrap_or("-");
        let id = format!("{} {request}", name_of(order, cx));
        let purchase = (cx.me(), order, self.items.clone(), reserves);
        cx.send(cx.workflows(ORDERS).get(&id).start(purchase))
            .stage();
    }

    fn is_open(&self) -> bool {
        use Stage::{Paying, Refunding, Shipping};
        matches!(self.stage, Some(Paying | Shipping | Refunding))
    }
}

fn name_of(order: u64, cx: &Context<Cart>) -> String {
    // Customers of two places may have the same name.
    let place = cx.place().map(|it| format!("@{it}")).unwrap_or_default();
    format!("{}/{order}{place}", cx.key().expect("a cart has a key"))
}
