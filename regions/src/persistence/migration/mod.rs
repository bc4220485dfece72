//! Takes the records of a shard from one store to another, while the shard runs (K14).
//!
//! - `marker`: the shard's own saved state, which names the store.
//! - `format_1`: the form of that state in format 1, which has the data of all keys.
//! - `layout`: finds a record while the shard has one store or two.
//! - `mover`: opens the stores, and copies the records; `progress` answers operators.
//! - `spread`: chooses among several databases.

mod format_1;
mod layout;
mod marker;
mod mover;
mod progress;
mod spread;
#[cfg(test)]
mod tests;

pub(crate) use layout::is_blank;
pub(super) use layout::{BLANK_EXPIRY, StoreLayout, blank};
pub(crate) use marker::{Marker, MoveStage};
pub(super) use mover::{MoveRequest, Mover};
pub(crate) use progress::ShardStorage;
pub(super) use spread::first_database;
pub(crate) use spread::{DatabaseId, MoveOrder, ShardPresence, check_distinct};
