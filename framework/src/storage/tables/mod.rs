//! The keys and values of users' tables as entries.
//!
//! ```text
//! key      the types of keys, and their bytes
//! layout   the entries in which tables keep their values and schemas
//! ```

mod key;
mod layout;

pub use self::key::TableKey;
pub(crate) use self::key::sealed;
pub(crate) use self::layout::{EncodedEntry, StoredTable, value_head};
