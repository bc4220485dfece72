//! The stores that keep one record for each key, as the holder of a shard uses them.
//!
//! - `interface`: the promises of every store.
//! - `postgres`: records in a database of the user.
//! - `stores`: the stores of a node, by name.

#![allow(dead_code, unused_imports)]

mod interface;
#[cfg(feature = "postgres")]
mod postgres;
mod stores;

pub(crate) use interface::{KeyPage, LoadedRecord, RecordStore, SavedShapes, ShardStore};
pub(crate) use stores::{StoreIdentity, Stores, View};
