//! Groups: all actors of a name on all nodes. Each node has a view of its own, without any lock
//! between nodes.
//!
//! - `table`: the members that a node knows, by their nodes. Pure code.
//! - `node_groups`: shares the table, and tells listeners of its changes.
//! - `exchange`: sends this node's members to the others, and receives theirs.
//! - `group`, `events`: the types that a user holds.

mod events;
mod exchange;
mod group;
mod node_groups;
mod table;

pub use events::{GroupEvent, GroupEvents};
pub(crate) use exchange::GroupExchange;
pub use group::{Group, GroupName};
pub(crate) use node_groups::NodeGroups;
