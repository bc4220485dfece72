//! HTTP routes that call actors with JSON, for browsers and other languages (feature `gateway`).
//!
//! A [`Gateway`] is an axum router that exposes only the methods that you list, and it also
//! produces their OpenAPI document. Your types need not derive serde's traits. Your own extractor
//! authenticates each request, and a [`Target`] says which actor that user reaches, so a client
//! cannot choose another actor.
//!
//! ```
//! use axum::extract::FromRequestParts;
//! use axum::http::{StatusCode, request::Parts};
//! use quorate_regions::gateway::{Gateway, Routes, Target};
//! use quorate_regions::prelude::*;
//!
//! static CARTS: Name<Cart> = Name::new("carts");
//!
//! #[actor]
//! pub struct Cart(#[autosaved] Vec<String>);
//!
//! #[actor]
//! impl Cart {
//!     /// Adds an item.
//!     pub fn add(&mut self, item: String) {
//!         self.0.push(item);
//!     }
//!
//!     pub fn items(&self) -> Vec<String> {
//!         self.0.clone()
//!     }
//! }
//!
//! struct Customer(String);
//!
//! impl<S: Sync> FromRequestParts<S> for Customer {
//!     type Rejection = StatusCode;
//!
//!     async fn from_request_parts(request: &mut Parts, _: &S) -> Result<Self, StatusCode> {
//!         let token = request.headers.get("authorization").ok_or(StatusCode::UNAUTHORIZED)?;
//!         verify(token.as_bytes()).map(Self).ok_or(StatusCode::UNAUTHORIZED)
//!     }
//! }
//! # fn verify(_: &[u8]) -> Option<String> { None }
//!
//! fn gateway() -> Gateway {
//!     let cart = Routes::keyed(CARTS, "/cart", |it: &Customer| Target::new(&it.0, [&it.0]))
//!         .get(|cart| cart.items) // GET /cart/items
//!         .post_once(|cart| cart.add); // POST /cart/add {"item": "tea"}
//!     Gateway::new().routes(cart)
//! }
//!
//! # fn main() -> Result<(), MainError> {
//! let document = gateway().openapi("shop", "1")?;
//! assert_eq!(document["paths"]["/cart/add"]["post"]["description"], "Adds an item.");
//! # Ok(())
//! # }
//! # fn serve(cluster: &Cluster) -> Result<axum::Router, MainError> {
//! let router: axum::Router = gateway().router(cluster)?;
//! # Ok(router)
//! # }
//! ```
//!
//! The manual shows [clients in curl, TypeScript and Python][manual], and has
//! [the rules of requests and errors][rules].
//!
//! [manual]: https://docs.rs/crate/quorate/latest/source/docs/how-to/gateway.md
//! [rules]: https://docs.rs/crate/quorate/latest/source/docs/reference/gateway.md

// - `builder`: `Gateway`; `routes` and `workflows` list methods, and `functions` adds functions.
// - `operation`: one route as the program has listed it, and its mistakes.
// - `target`: the user and the actor of a request.
// - `route`: takes a request to its handler. `problem` has the error responses.
// - `body` reads a POST, and `memory` bounds the large ones; `metrics` counts the answers.
// - `events`: streams and subscriptions as server-sent events; `write_timeout` drops their client
//   if it stops reading.
// - `upgrade`: the requests beside nodes of the previous release.
// - `openapi`: the document; `components` has the JSON Schemas of its types.
mod body;
mod builder;
mod components;
mod events;
mod functions;
mod memory;
mod metrics;
mod openapi;
mod operation;
mod problem;
mod route;
mod routes;
mod target;
mod upgrade;
#[cfg(feature = "workflows")]
mod workflows;
mod write_timeout;

pub use self::builder::{Gateway, GatewayError};
pub use self::routes::Routes;
pub use self::target::Target;
