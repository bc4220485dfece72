//! The rows of actors: records in a second shard, under the lease of their owners.
//!
//! - `encoding`: the keys and records of that shard.
//! - `layout`: reads and writes rows while they are in one store or two, and moves them.
//! - `lease_rows`: the state that all users of the rows under one lease share.
//! - `host`: requests under a lease, for the keys of a `shard` or for a `singleton`.
//! - `actor_rows`: the rows as the framework sees them.
//! - `cleaner`: deletes the spaces that their owners have dropped (T8).
//! - `last_record`: compares each save of an actor with the one before.
//!
//! The rules T1 to T10 are in `docs/internals/tables.md`.

mod actor_rows;
mod cleaner;
mod encoding;
mod host;
mod last_record;
mod layout;
mod lease_rows;
mod shard;
mod singleton;

pub(super) use cleaner::RowCleaner;
#[cfg(feature = "admin")]
pub(crate) use encoding::restored_space;
pub(super) use encoding::{row_record, shard_of_rows};
pub(super) use host::RowHost;
pub(crate) use last_record::{LastRecord, SaveFacts};
pub(super) use layout::{RowChanges, RowLayout};
pub(crate) use lease_rows::LeaseRows;
pub(crate) use singleton::SingletonRows;
