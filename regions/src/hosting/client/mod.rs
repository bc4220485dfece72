//! Requests to the holders of shards, from any node that knows the name.
//!
//! - `records`: reads, deletes and moves the records of a name, without their type.
//! - `cursor`: merges the keys of all shards; `usage` adds up their amounts.
//! - `retry`: repeats a request while its shard moves; `error` has the reasons why one fails.

mod cursor;
mod error;
mod records;
mod retry;
mod usage;

pub use cursor::KeyCursor;
pub use error::{ForgetError, ReadError};
pub(crate) use records::NamedRecords;
pub(crate) use retry::ask;
pub(crate) use usage::NameUsage;
