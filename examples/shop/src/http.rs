//! The HTTP API. Each change is a `PUT` with an id of the client's choice, and may be repeated.

use std::collections::BTreeMap;

use axum::extract::{Path, State};
use axum::http::StatusCode;
use axum::routing::{get, put};
use axum::{Json, Router};
use quorate_regions::prelude::*;

use crate::TIMEOUT;
use crate::cart::{CARTS, Cart, Contents, OPEN_ORDERS, Order, Stage};
use crate::importer::IMPORTERS;
use crate::product::{PRODUCTS, STOCK};

/// After the status 503, a client repeats its request with the same id.
type Answer<T> = Result<Json<T>, HandlerError>;

#[derive(serde::Deserialize)]
struct CartPath {
    place: Option<String>,
    customer: String,
    /// The id of a change, or the number of an order.
    #[serde(default)]
    id: String,
}

/// Returns the routes. Any node answers any request.
pub fn routes(cluster: &Cluster) -> Router {
    let cart = Router::new()
        .route("/", get(show))
        .route("/items/{id}", put(add))
        .route("/orders/{id}", put(check_out))
        .route("/archive/{id}", get(archived));
    Router::new()
        .nest("/carts/{place}/{customer}", cart.clone())
        .nest("/carts/{customer}", cart)
        .route("/open-orders", get(open_orders))
        .route("/stock/{item}/{id}", put(count_stock))
        .route("/imports/{id}", put(import))
        .with_state(cluster.system().clone())
        .route("/ready", get(ready).with_state(cluster.readiness()))
}

async fn show(shop: State<System>, path: Path<CartPath>) -> Answer<Contents> {
    let cart = cart_of(&shop, &path)?;
    Ok(Json(cart.contents().timeout(TIMEOUT).await?))
}

async fn archived(shop: State<System>, path: Path<CartPath>) -> Answer<Order> {
    let missing = || HandlerError::new(404, "no such order");
    let cart = cart_of(&shop, &path)?;
    let order = path.id.parse().map_err(|_| missing())?;
    let order = cart.archived(order).timeout(TIMEOUT).await??;
    Ok(Json(order.ok_or_else(missing)?))
}

async fn add(shop: State<System>, path: Path<CartPath>, Json(item): Json<String>) -> Answer<u64> {
    let product = shop.keyed(PRODUCTS).get(&item);
    let price = product.price().timeout(TIMEOUT).await?;
    price.ok_or(HandlerError::new(404, "no such product"))?;
    let cart = cart_of(&shop, &path)?;
    let count = cart.add(item).once(format!("item {}", path.id));
    Ok(Json(count.timeout(TIMEOUT).await?))
}

async fn check_out(shop: State<System>, path: Path<CartPath>) -> Answer<u64> {
    let cart = cart_of(&shop, &path)?;
    // Both are a part of idempotency keys, which the provider gets in a header.
    let names = format!("{}{}", path.customer, path.id);
    if names.len() > 170 || names.contains(char::is_control) {
        let advice = "choose a shorter and plainer id or name";
        return Err(HandlerError::new(400, advice));
    }
    let key = format!("order {}", path.id);
    let order = cart.check_out(Some(path.0.id)).once(key);
    let order = order.timeout(TIMEOUT).await?;
    let order = order.ok_or(HandlerError::new(409, "the cart is empty"))?;
    Ok(Json(order))
}

/// Returns the customer, the number and the stage of the first open orders of each place.
async fn open_orders(shop: State<System>) -> Answer<Vec<(String, u64, Stage)>> {
    let (carts, mut orders) = (shop.keyed(CARTS), Vec::new());
    let mut places: Vec<_> = carts.places().map(|it| carts.at(it)).collect();
    places.extend(places.is_empty().then_some(carts));
    for carts in places {
        let rows = carts.index(OPEN_ORDERS).limit(100).await?;
        orders.extend(rows.into_iter().map(|it| (it.actor, it.key, it.value)));
    }
    Ok(Json(orders))
}

async fn count_stock(shop: State<System>, path: Path<[String; 2]>, count: Json<u32>) -> Answer<()> {
    let Path([item, id]) = path;
    let stock = shop.keyed(STOCK).get(&item);
    Ok(Json(stock.set(*count).once(id).timeout(TIMEOUT).await?))
}

async fn import(
    shop: State<System>,
    Path(id): Path<String>,
    Json(prices): Json<BTreeMap<String, u32>>,
) -> Result<StatusCode, HandlerError> {
    let importers = shop.supervisor(IMPORTERS);
    importers.start_or_get(&id, Vec::from_iter(prices)).await?;
    Ok(StatusCode::ACCEPTED)
}

async fn ready(node: State<Readiness>) -> Result<(), HandlerError> {
    node.check()
}

fn cart_of(shop: &System, path: &CartPath) -> Result<ActorRef<Cart>, HandlerError> {
    let carts = shop.keyed(CARTS);
    // A path without a place must mean the same cart on each node.
    let placed = match path.place.as_deref().or(carts.places().next()) {
        Some(place) if carts.places().any(|it| it == place) => carts.at(place),
        Some(_) => return Err(HandlerError::new(404, "no such place")),
        None => carts.clone(),
    };
    if path.customer.len() > 200 {
        return Err(HandlerError::new(404, "no such customer"));
    }
    Ok(placed.get(&path.customer))
}
