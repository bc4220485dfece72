//! The saved data of shards: one record for each key, in whichever store.
//!
//! - `shard_records`: loads, saves and lists under one lease; `key_locks` orders the work on a key.
//! - `lifetime`: the times at which a record ends; `expiry` deletes it then, before it is read.
//! - `interface`: the promises of every store; `stores` and `backend` have the stores of a node.
//! - `quorum`: records in a majority of the regions. `postgres`: records in a database of the user.
//! - `migration`: takes the records of a shard from one store to another.
//! - `rows`: the entries of actors that lie outside of their records.
//! - `indexes`: rows that follow the states of a shard.
//! - `backup`: reads and writes many records, and keeps old ones for backup snapshots.
//! - `slots`: keeps a silent database from holding the other shards of a name up.
//! - `convert`: the forms of a saved state.

mod backend;
mod backup;
mod convert;
mod expiry;
mod indexes;
mod interface;
mod key_locks;
mod lifetime;
mod migration;
#[cfg(feature = "postgres")]
mod postgres;
mod quorum;
mod rows;
mod shard_records;
mod slots;
mod stores;

pub(crate) use backend::ShardBackend;
pub(crate) use convert::{ShapedBytes, record_of, stored};
pub(crate) use expiry::RunningKey;
pub(crate) use indexes::{
    IndexFunction, IndexId, IndexRange, IndexedPage, KeyIndexes, key_start, push_value,
    split_position, split_values,
};
pub(crate) use interface::{KeyPage, LoadedRecord, RecordStore, ShardStore};
pub(crate) use key_locks::KeyLocks;
pub(crate) use lifetime::first_end;
pub(crate) use migration::{
    DatabaseId, Marker, MoveOrder, MoveStage, ShardPresence, ShardStorage, check_distinct, is_blank,
};
#[cfg(all(feature = "cli", feature = "postgres"))]
pub(crate) use postgres::DatabaseTrial;
pub(crate) use quorum::QuorumStore;
#[cfg(feature = "admin")]
pub(crate) use rows::restored_space;
pub(crate) use rows::{LastRecord, LeaseRows, SingletonRows};
pub(crate) use shard_records::{ShardRecords, ViewedRecord};
pub(crate) use stores::{DatabaseMaker, StoreIdentity, Stores};
#[cfg(feature = "test-util")]
pub(crate) use stores::{ExternalStore, View};
