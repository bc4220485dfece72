//! The region's Raft group on openraft. Only this folder and the store's own types know that crate.
//!
//! `log` stores the entries, `state` applies them, and `rpc_client` and `rpc_server` are the two
//! ends of a call between replicas. `compaction` bounds the size of the log. `quiet` keeps the
//! engine out of the program's log, and `runtime` applies that to the engine's tasks.

pub(super) mod compaction;
#[cfg(test)]
mod format_tests;
pub(super) mod log;
mod quiet;
pub(super) mod rpc_client;
pub(super) mod rpc_server;
mod runtime;
pub(super) mod state;
#[cfg(test)]
mod suite;

use std::fmt;

use openraft::type_config::alias::{LogIdOf, SnapshotMetaOf, StoredMembershipOf, VoteOf};
use serde::{Deserialize, Serialize};

use crate::lease::{Op, Outcome};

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

pub(super) use self::quiet::quietly;
pub(crate) use self::state::Freed;

pub(super) type LogEntry = openraft::type_config::alias::EntryOf<Types>;
pub(super) type LogId = LogIdOf<Types>;
pub(super) type Vote = VoteOf<Types>;
pub(super) type StoredMembership = StoredMembershipOf<Types>;
pub(super) type SnapshotMeta = SnapshotMetaOf<Types>;
pub(super) type Raft = openraft::Raft<Types, state::StateMachine>;

/// The operations of one log entry.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Batch(pub(super) Vec<Op>);

impl fmt::Display for Batch {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{} operations", self.0.len())
    }
}

/// The results of applying one log entry, in the order of its operations.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Outcomes(pub(super) Vec<Outcome>);
