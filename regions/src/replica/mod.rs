//! A node's replica of its region: the lease acceptor and the records, replicated by Raft.
//!
//! [`DataDir`] is a node's data directory, and [`Replica`] is its running replica. The *engine*
//! (openraft, with its log and its snapshots) is private to this module, so that it can be
//! replaced. The *acceptor* is the replicated state that decides about leases. A *thin* replica is
//! a learner that keeps no records.
//!
//! - `handle`, `voter_changes`, `voters`, `status`: the replica, and its place in the Raft group.
//! - `departures`: the removal of learners that have left.
//! - `requests`: how the leader answers a request, and puts it into the log.
//! - `raft`: the log, the applied state, and calls between replicas.
//! - `disk`: the files `quorate.redb`, `raft.log` and `records.redb`.
//! - `region_state`: the state to which entries apply; `formats` chooses the version to write.
//! - `doubts`: the replicas that may have lost entries.
//! - `transport`, `memory_network`: the interface for calls, and its implementation for tests.
//! - `settings`, `error`: the timing of the Raft group, and the errors.
//! - `upgrade`: old snapshots, and the messages of a leader that writes an old format.
//!
//! A replica keeps these rules of the lease protocol:
//!
//! * L1: an answer is the result of *applying* a committed entry. An entry has at most
//!   [`OPS_MAX`](crate::lease::OPS_MAX) operations.
//! * L2, L4: apply times come from this replica's own [`ReplicaClock`]. After a restart or a
//!   snapshot, all grants count as applied now.
//! * L22: a replica id is never reused. A replica refuses calls for another group or another
//!   replica.
//! * L25: a vote and an entry are on disk before they count, and the state is on disk before its
//!   log is purged. After a failed write the replica stops, and does not vote until it is started
//!   again.
//!
//! A replica also stops when it finds damage in its files, before it uses a wrong byte.
//!
//! [`formation`](crate::formation) decides which nodes form a Raft group. A replica opens no
//! connection; a [`RaftTransport`] carries its bytes.

mod departures;
mod disk;
mod doubts;
mod error;
mod formats;
mod handle;
#[cfg(feature = "mutations")]
mod memory_network;
mod raft;
mod region_state;
mod requests;
mod settings;
mod status;
mod transport;
mod upgrade;
mod voter_changes;
mod voters;

#[cfg(test)]
mod tests;

pub(crate) use self::disk::{
    CheckedDir, Damage, DamagedDir, DirPlace, FILE as DATA_FILE, private_file,
};
pub use self::disk::{DataDir, DataDirOwner};
pub(crate) use self::doubts::KnownDoubts;
pub use self::error::{OpenError, ProposeError, RaftGroupError, StartError};
pub(crate) use self::raft::Freed;
pub use self::settings::RaftTiming;
pub use self::status::ReplicaStatus;
pub use self::transport::{RaftTransport, RpcFuture, RpcKind, TransportError};
#[cfg(feature = "admin")]
pub use disk::DiskRoom;
pub use handle::Replica;
pub use requests::{ENTRY_BYTES_MAX, PROPOSALS_MAX};
pub(crate) use transport::transfer_time;
pub use voter_changes::Admission;
// Only the tests of the repository name these.
#[cfg(feature = "mutations")]
pub use {
    handle::ReplicaClock,
    memory_network::MemoryNetwork,
    settings::{RaftTimingError, SNAPSHOT_EVERY},
    transport::RPC_BYTES_MAX,
};
