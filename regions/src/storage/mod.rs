//! The stores that keep one record for each key, as the holder of a shard uses them.
//!
//! - `interface`: the promises of every store.

#![allow(dead_code, unused_imports)]

mod interface;

pub(crate) use interface::{KeyPage, LoadedRecord, RecordStore, SavedShapes, ShardStore};
