//! The role of a replica in its region's Raft group.

use std::sync::Arc;

use crate::id::RaftNode;

/// The role of a replica in its group.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Role {
    /// The replica believes that it is the leader. Only committing an entry proves it.
    Leader,
    /// The replica is a voter that follows a leader or takes part in an election.
    Follower {
        /// The leader, if it is known.
        leader: Option<RaftNode>,
    },
    /// The replica follows without a vote.
    Learner {
        /// The leader, if it is known.
        leader: Option<RaftNode>,
    },
    /// The replica has stopped, for this reason.
    Stopped(StopCause),
}

/// Reasons why a replica has stopped. It does not recover by itself; start it again from its disk.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[non_exhaustive]
pub enum StopCause {
    /// The replica was shut down.
    #[error("the store was shut down")]
    ShutDown,
    /// The disk or a write to it failed. It is not certain what is on disk, so the replica must not
    /// vote any more.
    #[error(
        "the store stopped because its disk failed ({0}); repair the disk and start the node again"
    )]
    Disk(Arc<str>),
    /// The replica panicked, which is a bug.
    #[error("the store stopped because of a bug; start the node again and report it")]
    Panicked,
    /// A file of the replica is damaged, and the text says how. No wrong data was read from it.
    #[error("{0}")]
    Damaged(Arc<str>),
}
