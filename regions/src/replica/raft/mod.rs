//! The region's Raft group, built on openraft, which the comments also call the *engine*. Only this
//! folder and the replica's own types use that crate.
//!
//! - `batch`, `log`, `compaction`: the entries, their storage, and the bounds of the log.
//! - `encoded`, `messages`: the forms in which the engine's values are stored and sent.
//! - `erasure`: removes the bytes of deleted keys from the files.
//! - `scrub`: looks for damage in the files.
//! - `state`: applies the entries, and writes checkpoints.
//! - `remote_replica`, `rpc_server`: the two ends of a call between replicas.
//! - `incoming`, `followers`: receives a snapshot, and tracks the disks and progress of followers.
//! - `learners`: fewer messages for the replicas without a vote; `gathering`: fewer about records.
//! - `quiet`, `runtime`: keep the engine and its tasks out of the program's log.

mod batch;
pub(super) mod compaction;
pub(super) mod encoded;
pub(super) mod erasure;
mod followers;
#[cfg(test)]
mod format_tests;
mod gathering;
pub(super) mod incoming;
pub(super) mod learners;
pub(super) mod log;
mod messages;
mod quiet;
pub(super) mod remote_replica;
pub(super) mod rpc_server;
mod runtime;
pub(super) mod scrub;
pub(super) mod state;
#[cfg(test)]
mod suite;

use openraft::type_config::alias::{
    CommittedLeaderIdOf, EntryPayloadOf, LeaderIdOf, LogIdOf, SnapshotMetaOf, StoredMembershipOf,
};

use crate::id::{RaftId, RaftNode};

openraft::declare_raft_types!(
    /// The type parameters for openraft.
    pub(super) Types:
        D = Batch,
        R = Outcomes,
        NodeId = RaftId,
        Node = RaftNode,
        AsyncRuntime = runtime::QuietRuntime,
);

pub(super) use self::batch::{Batch, Outcomes};
pub(super) use self::quiet::quietly;
pub(crate) use self::state::Freed;

// `LogEntry` and `Vote` name concrete types instead of openraft's associated types. A `From`
// conversion into an associated type would conflict with each `impl<T> From<T> for Own<T>` in a
// program that uses this crate.
pub(super) type LogEntry =
    openraft::impls::Entry<CommittedLeaderIdOf<Types>, EntryPayloadOf<Types>>;
pub(super) type Vote = openraft::impls::Vote<LeaderIdOf<Types>>;
pub(super) type LogId = LogIdOf<Types>;
pub(super) type StoredMembership = StoredMembershipOf<Types>;
pub(super) type SnapshotMeta = SnapshotMetaOf<Types>;
pub(super) type Raft = openraft::Raft<Types, state::StateMachine>;
