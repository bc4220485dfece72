//! Actors on other nodes. The protocol below them is tested in `wire`.
//!
//! - `messages`, `refs`, `by_key`, `lease`, `deadlocks`: calls and casts between nodes.
//! - `flow`, `refusals`, `log`: full mailboxes, and casts that are refused or lost.
//! - `nodes`, `flush`, `goodbye`: nodes that differ, stop and return.

pub mod by_key;
mod deadlocks;
mod flow;
mod flush;
pub mod goodbye;
pub mod lease;
pub mod log;
pub mod messages;
pub mod nodes;
mod refs;
mod refusals;
