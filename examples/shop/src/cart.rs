//! The cart of each customer: keyed actors with reminders, a table, durable sends and effects.

use quorate::{EffectRun, GaveUp, ReadError, Saving, Table};
use quorate_regions::Index;
use quorate_regions::prelude::*;
use serde::Serialize;

use crate::TIMEOUT;
use crate::invoices::{INVOICES, Invoices};
use crate::provider::{STEP, Step};

pub static CARTS: Name<Cart> = Name::new("carts");
/// The number and the stage of each order that waits for the provider.
pub static OPEN_ORDERS: Index<u64, Stage> = Index::new("open-orders");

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
    /// `None` in an order of an earlier version.
    pub stage: Option<Stage>,
    /// The id of the request that has made the order.
    #[serde(skip)]
    request: Option<String>,
}

#[message]
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize)]
pub enum Stage {
    Paying,
    Shipping,
    Refunding,
    Shipped,
    Refunded,
    Declined,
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
    pub async fn check_out(
        &mut self,
        request: Option<String>,
        cx: &mut Context<Self>,
    ) -> Result<Option<u64>, SaveError> {
        if self.contents.items.is_empty() {
            return Ok(None);
        }
        let order = self.contents.archived.unwrap_or(0) + self.contents.orders.len() as u64;
        let items = std::mem::take(&mut self.contents.items);
        self.contents.orders.push(Order {
            items,
            invoice: None,
            stage: Some(Stage::Paying),
            request,
        });
        // Both are in the same write as the order, so no order stays unbilled or unpaid.
        let payment = self.next_step(order, cx);
        let bill = self.invoices.bill(cx.me(), order);
        payment
            .into_iter()
            .fold(cx.save_with_reply(&self.contents), Saving::run)
            .send(bill)
            .cancel_reminder("abandon")
            .await?;
        Ok(Some(order))
    }

    pub(crate) async fn billed(
        &mut self,
        order: u64,
        invoice: u64,
        cx: &mut Context<Self>,
    ) -> Result<(), SaveError> {
        // The cart may have been deleted since.
        if let Some(order) = self.contents.order(order) {
            order.invoice = Some(invoice);
        }
        self.save(cx).await
    }

    /// Takes the provider's answer, and asks for the next step.
    pub(crate) async fn answered(
        &mut self,
        answer: Result<(u64, bool), GaveUp>,
        cx: &mut Context<Self>,
    ) -> Result<(), SaveError> {
        // Only an operator gives a step up. Its order then stays among the open ones.
        let Ok((number, has_agreed)) = answer else {
            return Ok(());
        };
        let Some(order) = self.contents.order(number) else {
            return Ok(());
        };
        order.stage = Some(match (order.stage, has_agreed) {
            (Some(Stage::Paying), true) => Stage::Shipping,
            (Some(Stage::Paying), false) => Stage::Declined,
            (Some(Stage::Shipping), true) => Stage::Shipped,
            (Some(Stage::Shipping), false) => Stage::Refunding,
            (Some(Stage::Refunding), true) => Stage::Refunded,
            _ => return Ok(()),
        });
        let next = self.next_step(number, cx);
        next.into_iter().fold(self.save(cx), Saving::run).await
    }

    /// Serves the reminders by which an earlier version billed. A new service does not need this.
    pub(crate) async fn bill(
        &mut self,
        order: u64,
        cx: &mut Context<Self>,
    ) -> Result<(), HandlerError> {
        let key = self.name_of(order, cx);
        let number = self.invoices.number().once(key).timeout(TIMEOUT).await??;
        Ok(self.billed(order, number, cx).await?)
    }

    pub(crate) async fn abandon(&mut self, cx: &mut Context<Self>) -> Result<(), SaveError> {
        self.contents.items.clear();
        cx.save(&self.contents).done().await
    }
}

impl Cart {
    /// Saves the cart, and moves old orders that are done to the archive.
    fn save<'c>(&mut self, cx: &'c mut Context<Self>) -> Saving<'c, Self> {
        let (first, orders) = (
            self.contents.archived.unwrap_or(0),
            &mut self.contents.orders,
        );
        let old = orders
            .iter()
            .rev()
            .skip(RECENT_ORDERS)
            .rev()
            .take(RECENT_ORDERS);
        let count = old
            .take_while(|it| it.invoice.is_some() && it.step().is_none())
            .count();
        let done: Vec<_> = (first..).zip(orders.drain(..count)).collect();
        self.contents.archived = Some(first + count as u64).filter(|it| *it > 0);
        let saving = cx.save(&self.contents);
        done.iter().fold(saving, |all, (number, order)| {
            all.put(ARCHIVE, number, order)
        })
    }

    fn next_step(
        &mut self,
        order: u64,
        cx: &Context<Self>,
    ) -> Option<EffectRun<Self, (u64, bool)>> {
        let (name, it) = (self.name_of(order, cx), self.contents.order(order)?);
        let (path, items) = (it.step()?.to_owned(), it.items.clone());
        // After a restore, the number of an order may come again, with the same request or another.
        let key = format!("{path} {name} {}", it.request.as_deref().unwrap_or("-"));
        Some(
            STEP.with(Step { order, path, items })
                .key(key)
                .then(Self::answered),
        )
    }

    fn name_of(&self, order: u64, cx: &Context<Self>) -> String {
        // Customers of two places may have the same name.
        let place = cx.place().map(|it| format!("@{it}")).unwrap_or_default();
        format!("{}/{order}{place}", self.customer)
    }
}

impl Contents {
    /// Returns the rows of the index. One cart may have up to 256.
    pub fn open_orders(&self) -> Vec<(u64, Stage)> {
        let orders = (self.archived.unwrap_or(0)..).zip(&self.orders);
        let open = orders.filter_map(|(number, it)| Some((number, it.step().and(it.stage)?)));
        open.take(256).collect()
    }

    fn order(&mut self, number: u64) -> Option<&mut Order> {
        let index = number.checked_sub(self.archived.unwrap_or(0))?;
        self.orders.get_mut(index as usize)
    }
}

impl Order {
    /// Returns the provider's path for the step that an open order waits for.
    fn step(&self) -> Option<&'static str> {
        match self.stage? {
            Stage::Paying => Some("payments"),
            Stage::Shipping => Some("shipments"),
            Stage::Refunding => Some("refunds"),
            Stage::Shipped | Stage::Refunded | Stage::Declined => None,
        }
    }
}
