//! The saved data of shards: one record for each key, in the regions or in a database.
//!
//! - `shard_records`: loads, saves and lists under one lease; `key_locks` orders the work on a key.
//! - `lifetime`: computes when a record expires; `expiry` deletes it before it can be read.
//! - `interface`: the promises of every store; `stores` and `backend` have the stores of a node.
//! - `quorum`: records in a majority of the regions. `postgres`: records in a database of the user.
//! - `migration`: takes the records of a shard from one store to another.
//! - `rows`: data that actors keep outside of their records, such as the entries of tables.
//! - `indexes`: rows that are computed from the states of a shard's actors.
//! - `backup`: reads and writes many records, and keeps old ones for backup snapshots.
//! - `slots`: keeps a database that does not answer from delaying the shards in other databases.
//! - `convert`: the forms of a saved state.
//!
//! # Terms
//!
//! - The keyed actors under one *name*, such as `carts`, are divided into *shards*. Only the
//!   *holder*, the node with a shard's lease, writes the shard's records.
//! - A *record* is the saved data of one key. A *shape* is a number that identifies a saved type.
//! - A record is *confirmed* once its save has succeeded or `load` has returned it. A save is *in
//!   doubt* if its outcome is unknown, so that its record may still appear later.
//! - The *marker* is the shard's own saved state. It names the store that has the records.
//! - In a *move*, a task called the *mover* copies the records from the old store, the *source*, to
//!   the new one. Meanwhile a delete saves a *blank* record, which hides the record in the source.
//! - An *agenda* lists, in order of time, the keys for which the holder must act without a message,
//!   for example because a reminder is due or a lifetime ends.
//! - The *outbox* of a record is its unfinished work, such as unsent messages or a change of an
//!   index. A *courier* is a task that does this work.
//! - A *format* is a version of the stored data. Format 1 keeps all keys of a shard in one *map*.
//!   Format 2 adds records, format 4 adds rows and requests for a *page* of many keys, and format 6
//!   adds durable calls and named databases.
//! - `rows/mod.rs` defines *entry*, *tail*, *row* and *space*.
//!
//! Comments cite the rules in `docs/internals` by number: K is `record-protocol.md`, T `tables.md`,
//! X `indexes.md`, B `backup.md`, P and J `databases.md`, D `durable-sends.md`, H `archive.md`, and
//! A `admission.md`.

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
mod sealed_keys;
mod shard_records;
mod slots;
mod stores;

pub(crate) use backend::ShardBackend;
pub(crate) use convert::{ShapedBytes, record_of, stored};
pub(crate) use expiry::RunningKey;
pub(crate) use indexes::{
    IndexAnswer, IndexFunction, IndexId, IndexRange, IndexRead, IndexedPage, Interruption,
    KeyIndexes, Merge, key_start, push_value, split_position, split_values,
};
pub(crate) use interface::{KeyPage, LoadedRecord, RecordStore, ShardStore};
pub(crate) use key_locks::KeyLocks;
pub(crate) use lifetime::first_end;
pub(crate) use migration::{
    DatabaseId, Marker, MoveOrder, MoveStage, ShardPresence, ShardStorage, check_distinct, is_blank,
};
#[cfg(all(feature = "cli", feature = "postgres"))]
pub(crate) use postgres::DatabaseTrial;
pub(crate) use quorum::{Gate, QuorumStore};
#[cfg(feature = "admin")]
pub(crate) use rows::restored_space;
pub(crate) use rows::{LastRecord, LeaseRows, SingletonRows};
pub(crate) use sealed_keys::is_sealed;
pub(crate) use shard_records::{ShardRecords, ViewedRecord};
pub(crate) use stores::{
    ClaimedShard, DatabaseMaker, StoreClaim, StoreIdentity, Stores, WriteCounter,
};
#[cfg(feature = "test-util")]
pub(crate) use stores::{ExternalStore, View};
