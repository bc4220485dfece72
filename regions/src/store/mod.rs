//! A region's store: the acceptor of the lease protocol and the records, replicated by Raft.
//!
//! [`DataDir`] is a node's data directory, and [`RegionStore`] is its running replica. The engine
//! (openraft, with its log and snapshots in redb) is private to this module, so that it can be
//! replaced.
//!
//! - `region_store`, `seats`, `voters`, `status`: the replica, and its place in the group.
//! - `lease_requests`, `proposals`, `record_requests`, `change_requests`: the way of a request into
//!   the log.
//! - `raft`: the log, the applied state, and calls between replicas.
//! - `disk`, `rows`: the files `quorate.redb` and `records.redb`.
//!
//! The store keeps these rules of the [lease protocol](crate::docs::lease_protocol):
//!
//! * L1: an answer is the result of *applying* a committed entry. An entry has at most
//!   [`OPS_MAX`](crate::lease::OPS_MAX) operations.
//! * L2, L4: apply times come from this replica's own [`RegionClock`]. After a restart or a
//!   snapshot, all grants count as applied now.
//! * L22: a replica id is never reused. A replica refuses calls for another group or another
//!   replica.
//! * L25: a vote and an entry are on disk before they count, and the state is on disk before its
//!   log is purged. After a failed write the replica stops, and does not vote until it is started
//!   again.
//!
//! The store does not decide which nodes form a group; [`formation`](crate::formation) does. It
//! opens no connection; a [`RaftTransport`] carries its bytes.

mod change_requests;
mod disk;
mod doubts;
mod error;
mod formats;
mod heartbeats;
mod lease_requests;
mod memory_network;
mod proposals;
mod raft;
mod record_requests;
mod region_state;
mod region_store;
mod rows;
mod seats;
mod settings;
mod status;
mod transport;
mod voters;

#[cfg(test)]
mod tests;

pub(crate) use self::disk::private_file;
pub use self::disk::{DataDir, DataDirOwner};
pub(crate) use self::doubts::KnownDoubts;
pub use self::error::{GroupError, OpenError, ProposeError, StartError, StopCause};
pub use self::memory_network::MemoryNetwork;
pub use self::proposals::{ENTRY_BYTES_MAX, PROPOSALS_MAX};
pub(crate) use self::raft::Freed;
pub use self::region_store::{RegionClock, RegionStore};
pub use self::rows::DiskRoom;
pub use self::seats::Admission;
pub use self::settings::{RaftTiming, RaftTimingError, SNAPSHOT_EVERY};
pub use self::status::{ReplicaStatus, Role};
pub use self::transport::{RPC_BYTES_MAX, RaftTransport, RpcFuture, RpcKind, TransportError};
pub use crate::id::{RaftId, RaftNode};
pub(crate) use transport::transfer_time;
