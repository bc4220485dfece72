//! A shop that loses no item and bills no order twice, whichever node or region dies.

pub mod cart;
mod http;
pub mod importer;
pub mod invoices;
pub mod order;
pub mod product;
pub mod provider;

use quorate_regions::prelude::*;

use cart::{CARTS, Cart, Contents, OPEN_ORDERS};
pub use http::{document, routes};
use importer::{IMPORTERS, Importer};
use invoices::{INVOICES, Invoices};
use product::{PRODUCTS, Product, STOCK, Stock};
use provider::{Provider, STEP};

/// The time limit of a call. It is longer than a fail-over, so that a lost node only delays it.
pub const TIMEOUT: Duration = Duration::from_secs(20);

/// Registers the actors, for `main` and for the tests.
pub fn actors(node: ClusterBuilder, provider: Provider) -> ClusterBuilder {
    node.schemas(include_str!("../quorate.schema"))
        .keyed(CARTS, |_customer| Cart::spec())
        .index(CARTS, OPEN_ORDERS, Contents::open_orders)
        .workflow(order::ORDERS, order::fulfil)
        .effect(STEP, async move |attempt, step| {
            provider.ask(attempt, step).await
        })
        .keyed(PRODUCTS, |_name| Product::spec())
        .keyed(STOCK, |_name| Stock::spec())
        .singleton(INVOICES, Invoices::spec())
        .supervisor(IMPORTERS, |_id, prices| Importer::spec(prices))
}
