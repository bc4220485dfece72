//! Records in the regions: the drivers of the pure code in [`records`](crate::records).
//!
//! - `store`: the regions as one store, for all shards of a node.
//! - `shard`: drives the state machine that reads and writes the records of one shard.
//! - `search`: asks whether a shard exists.
//! - `link`: carries the operations of all shards to one region, in batches.
//! - `spare`: finds the regions whose saves may wait for a larger batch.
//! - `upgrade`: the gate that a node passes before it runs actors with saved data.

mod link;
mod search;
mod shard;
mod spare;
mod store;
mod upgrade;

pub(crate) use store::QuorumStore;
pub(crate) use upgrade::Gate;
