//! The reasons why a node cannot join its cluster.
//!
//! [`ClusterBuilder::join`](crate::ClusterBuilder::join) waits for other nodes without a time
//! limit, but fails with a [`JoinError`] for a problem that waiting cannot solve. Most programs
//! only return that error from `main`, as a [`MainError`](crate::MainError).

pub use crate::node::JoinError;
