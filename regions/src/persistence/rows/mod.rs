//! The data that actors keep outside of their records. It is stored as the records of a second
//! shard, which is written under the same lease as the actors' own records.
//!
//! - `encoding`: the keys and records of that shard.
//! - `layout`: reads and writes rows while they are in one store or two, and moves them.
//! - `lease_rows`: the state that all users of the rows under one lease share.
//! - `host`: requests under a lease, for the keys of a `shard` or for a `singleton`.
//! - `actor_rows`: the rows as the framework sees them; `cache` has those that were read lately.
//! - `cleaner`: deletes the spaces that their owners no longer use (T8).
//! - `last_record`: compares each save of an actor with the one before.
//!
//! # Terms
//!
//! - An *entry* is a key with a value, such as an item of a table or an unsent message.
//! - A save puts the changed entries into the *tail*, a part of the actor's record. Later each
//!   entry is written as a *row*, a record of its own, and leaves the tail.
//! - A *space* is a random number that prefixes the keys of a group of entries. Its *owner* is the
//!   actor whose record *names* (lists) the space. A *space row* stores the owner of a space.
//! - In a *review*, the cleaner compares the space rows of an owner with the owner's record. It
//!   *drops* each unused space, by replacing the space row with a *dropped row*.
//!
//! The rules T1 to T15 are in `docs/internals/tables.md`.

mod actor_rows;
mod cache;
mod cleaner;
mod encoding;
mod host;
mod last_record;
mod layout;
mod lease_rows;
mod shard;
mod singleton;

pub(super) use cache::EntryCache;
pub(super) use cleaner::RowCleaner;
#[cfg(feature = "admin")]
pub(crate) use encoding::restored_space;
pub(super) use encoding::{row_record, shard_of_rows};
pub(super) use host::RowHost;
pub(crate) use last_record::{LastRecord, SaveFacts};
pub(super) use layout::{RowChanges, RowLayout};
pub(crate) use lease_rows::LeaseRows;
pub(crate) use singleton::SingletonRows;
