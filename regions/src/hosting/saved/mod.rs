//! The saved data of one shard under one lease: a record for each key, in whichever store.
//!
//! - `records`: loads, saves and lists; `key_store` does that for one actor.
//! - `lifetime`: the times at which a record ends; `expiry` deletes it then, before it is read.
//! - `marker`: the shard's own saved state, which names the store.
//! - `map`: the form of that state in format 1, which has the data of all keys.
//! - `layout`: finds a record while the shard has one store or two.
//! - `mover`: opens the stores, and takes the records from one to the other (K14).
//! - `backend`: the stores and the clock of the node; `key_locks` orders the work on one key.

mod backend;
mod convert;
mod expiry;
mod key_locks;
mod layout;
mod lifetime;
mod map;
mod marker;
mod mover;
mod records;
#[cfg(test)]
mod tests;

pub(crate) use backend::ShardBackend;
pub(crate) use convert::{ShapedBytes, record_of, stored};
pub(crate) use key_locks::KeyLocks;
pub(crate) use lifetime::first_end;

pub(crate) use expiry::RunningKey;
pub(crate) use marker::{Marker, MoveStage};
pub(crate) use records::{ShardRecords, ShardStorage, ViewedRecord};
