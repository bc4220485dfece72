//! The HTTP API, of which `openapi.json` is the document. Any node answers any request.

use std::collections::BTreeMap;

use axum::extract::{FromRequestParts, Path};
use axum::http::request::Parts;
use axum::routing::get;
use axum::{Json, Router};
use quorate_regions::gateway::{Gateway, GatewayError, Routes, Target};
use quorate_regions::prelude::*;
use serde_json::{Value, json};

use crate::TIMEOUT;
use crate::cart::{CARTS, OPEN_ORDERS, Stage};
use crate::importer::IMPORTERS;
use crate::product::{PRODUCTS, STOCK};

type Answer<T> = Result<T, HandlerError>;
/// An employee, and the name in the path.
type StaffAt = (Staff, Path<String>);

/// A customer, from a token such as `ann@east`.
struct Customer {
    name: String,
    place: String,
    /// The `Idempotency-Key`, which becomes a part of an order's id.
    request: Option<String>,
}

/// An employee, from the token `staff`.
struct Staff;

/// An item for the cart.
#[message]
struct NewItem {
    item: String,
}

/// An order that has not ended.
#[message]
struct OpenOrder {
    customer: String,
    order: u64,
    stage: Stage,
}

/// Returns the routes.
pub fn routes(cluster: &Cluster) -> Result<Router, GatewayError> {
    let (document, readiness) = (Json(document()?), cluster.readiness());
    Ok((gateway().router(cluster)?)
        .route("/openapi.json", get(|| async { document }))
        .route("/ready", get(|| async move { readiness.check() })))
}

/// Returns the OpenAPI document.
pub fn document() -> Result<Value, GatewayError> {
    let mut document = gateway().openapi("shop", "1")?;
    let token = json!({ "token": { "type": "http", "scheme": "bearer" } });
    document["components"]["securitySchemes"] = token;
    document["security"] = json!([{ "token": [] }]);
    Ok(document)
}

fn gateway() -> Gateway {
    let own_cart = |it: &Customer| Target::new(&it.name, [&it.name]).at(&it.place);
    let cart = Routes::keyed(CARTS, "/cart", own_cart)
        .get(|cart| cart.contents)
        .get(|cart| cart.archived)
        .post_once(|cart| cart.check_out)
        .set("request", |it| it.request.clone());
    let any_stock = |(_, Path(item)): &StaffAt| Target::new("staff", [item]);
    let stock = Routes::keyed(STOCK, "/stock/{item}", any_stock).post_once(|stock| stock.set);
    Gateway::new()
        .routes(cart)
        .write_once("/cart/add", |it: &Customer| it.name.clone(), add)
        .routes(stock)
        .read("/open-orders", open_orders)
        .write("/imports/{id}", import)
}

async fn add(shop: System, customer: Customer, key: String, new: NewItem) -> Answer<u64> {
    let missing = || HandlerError::new(404, "no such product");
    if new.item.len() > 200 {
        return Err(missing());
    }
    let product = shop.keyed(PRODUCTS).get(&new.item);
    let price = product.price().timeout(TIMEOUT).await?;
    price.ok_or_else(missing)?;
    let carts = shop.keyed(CARTS);
    if !carts.places().any(|it| it == customer.place) {
        return Err(HandlerError::new(404, "no such place"));
    }
    let cart = carts.at(&customer.place).get(&customer.name);
    Ok(cart.add(new.item).once(key).await?)
}

/// Returns the first open orders of each place.
async fn open_orders(shop: System, _: Staff) -> Answer<Vec<OpenOrder>> {
    let (carts, mut orders) = (shop.keyed(CARTS), Vec::new());
    for place in carts.places() {
        let rows = carts.at(place).index(OPEN_ORDERS).limit(100).await?;
        orders.extend(rows.into_iter().map(|it| OpenOrder {
            customer: it.actor,
            order: it.key,
            stage: it.value,
        }));
    }
    Ok(orders)
}

/// Begins an import, unless one with this id runs.
async fn import(shop: System, (_, id): StaffAt, prices: BTreeMap<String, u32>) -> Answer<()> {
    let importers = shop.supervisor(IMPORTERS);
    importers.start_or_get(&id, Vec::from_iter(prices)).await?;
    Ok(())
}

/// Returns the user behind the bearer token. This stand-in believes each token: replace it with the
/// check of a session or of a signature before you deploy the shop.
fn authenticate(request: &Parts) -> Answer<&str> {
    let token = header(request, "authorization").and_then(|it| it.strip_prefix("Bearer "));
    token.ok_or(HandlerError::new(401, "sign in first"))
}

fn header<'a>(request: &'a Parts, name: &str) -> Option<&'a str> {
    request.headers.get(name)?.to_str().ok()
}

impl FromRequestParts<()> for Customer {
    type Rejection = HandlerError;

    async fn from_request_parts(request: &mut Parts, (): &()) -> Answer<Self> {
        let user = authenticate(request)?.split_once('@');
        let (name, place) = user.ok_or(HandlerError::new(403, "only customers have a cart"))?;
        let key = header(request, "idempotency-key").map(|it| it.trim_matches('"'));
        // Both are a part of the keys that the provider gets in a header.
        if name.is_empty() || name.len() + key.map_or(0, str::len) > 170 {
            return Err(HandlerError::new(400, "choose a shorter name or key"));
        }
        Ok(Self {
            name: name.to_owned(),
            place: place.to_owned(),
            request: key.map(str::to_owned),
        })
    }
}

impl FromRequestParts<()> for Staff {
    type Rejection = HandlerError;

    async fn from_request_parts(request: &mut Parts, (): &()) -> Answer<Self> {
        let staff = (authenticate(request)? == "staff").then_some(Self);
        staff.ok_or(HandlerError::new(403, "only the staff may do that"))
    }
}
