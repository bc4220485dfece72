//! Refs and requests to the holders of shards, from any node that knows the name.
//!
//! - `keyed`, `keyed_records`, `supervisor`: the types that a user holds.
//! - `key_lookup`: finds the actor of one key; `known_keys` remembers the result. Both use
//!   `key_redirector`, which hides the actor's type.
//! - `places`: the places of a name, such as `eu` in `carts@eu`; `ref_names` has the names with
//!   which refs are sent and saved.
//! - `records`: reads, deletes and moves the records of a name, without their type.
//! - `index_reads`: sends the read of an index to the nodes that hold its shards.
//! - `cursor`: merges the keys of all shards; `usage` adds up the numbers and sizes of their
//!   records.
//! - `retry`: repeats a request while its shard moves; `error` has the reasons why one fails.
//! - `upgrade`: compares the databases and reads indexes with holders of the previous release.

mod cursor;
mod error;
mod index_reads;
mod key_lookup;
mod key_redirector;
mod keyed;
mod keyed_records;
mod known_keys;
mod places;
mod records;
mod ref_names;
mod retry;
mod supervisor;
mod upgrade;
mod usage;

pub use cursor::KeyCursor;
pub use error::{ForgetError, ReadError};
pub use keyed::KeyedActors;
pub(crate) use keyed::{KeyedName, failing};
pub use keyed_records::Nearby;
pub(crate) use places::{InvalidName, PlacedName, Places, intern};
pub(crate) use records::NamedRecords;
pub(crate) use ref_names::RefNames;
pub use supervisor::{ClusterChild, ClusterSupervisor, StartChildError, StopChildError};
pub(crate) use usage::NameUsage;
