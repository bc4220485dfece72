//! One actor for each key, and the ways to read their saved states without starting them.
//!
//! [`ClusterBuilder::keyed`](crate::ClusterBuilder::keyed) registers a name, and
//! [`Cluster::keyed`](crate::Cluster::keyed) returns its [`KeyedActors`]. A message starts the
//! actor of its key from the saved state, on some node. An idle actor ends again, so the number of
//! keys is not bounded by memory.
//!
//! ```
//! use quorate_regions::prelude::*;
//!
//! static CARTS: Name<Cart> = Name::new("carts");
//!
//! #[actor]
//! pub struct Cart(#[autosaved] Vec<String>);
//!
//! #[actor]
//! impl Cart {
//!     pub fn add(&mut self, item: String) {
//!         self.0.push(item);
//!     }
//! }
//!
//! fn program(node: ClusterBuilder) -> ClusterBuilder {
//!     node.keyed(CARTS, |_customer| Cart::spec())
//! }
//!
//! async fn buy_tea(cluster: &Cluster, customer: &str) -> Result<(), CallError> {
//!     cluster.keyed(CARTS).get(customer).add("tea".to_owned()).await
//! }
//! ```
//!
//! | To | Use |
//! | --- | --- |
//! | read the state of one key | [`KeyedActors::saved`], or [`saved_nearby`](KeyedActors::saved_nearby) for the nearest copy |
//! | list the keys | [`KeyedActors::keys_after`], which returns a [`KeyCursor`] |
//! | find keys by their states | an [`Index`], which an [`IndexQuery`] reads |
//! | delete the data of a key | [`KeyedActors::forget`] |
//!
//! The manual has guides to [keyed actors][keyed] and to [indexes].
//!
//! [keyed]: https://docs.rs/crate/quorate/latest/source/docs/how-to/keyed-actors.md
//! [indexes]: https://docs.rs/crate/quorate/latest/source/docs/how-to/indexes.md

pub use crate::sharding::{
    ForgetError, Index, IndexError, IndexQuery, IndexRow, KeyCursor, KeyedActors, Nearby, ReadError,
};
