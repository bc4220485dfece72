//! The stores that keep one record for each key, as the holder of a shard uses them.
//!
//! - `clock`, `clock_table`: the time that a majority of the regions has passed.
//! - `interface`: the promises of every store.
//! - `postgres`: records in a database of the user.
//! - `regions`: records in the regions.
//! - `stores`: the stores of a node, by name.

mod interface;
#[cfg(feature = "postgres")]
mod postgres;
mod regions;
mod stores;

pub(crate) use interface::{KeyPage, LoadedRecord, RecordStore, ShardStore};
pub(crate) use regions::RegionsStore;
pub(crate) use stores::{StoreIdentity, Stores};
