//! The role of a replica in its region's Raft group.

use std::fmt;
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
#[derive(Debug, Clone, PartialEq, Eq)]
#[non_exhaustive]
pub enum StopCause {
    /// The replica was shut down.
    ShutDown,
    /// The disk or a write to it failed. It is not certain what is on disk, so the replica must not
    /// vote any more.
    Disk(Arc<str>),
    /// The replica panicked, which is a bug.
    Panicked,
    /// A file of the replica is damaged, and the text says how. No wrong data was read from it.
    Damaged(Arc<str>),
}

impl fmt::Display for StopCause {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::ShutDown => f.write_str("the store was shut down"),
            Self::Disk(what) => {
                write!(
                    f,
                    "the store stopped because its disk failed ({what}); repair the disk and start the node again"
                )
            }
            Self::Damaged(text) => f.write_str(text),
            Self::Panicked => f.write_str(
                "the store stopped because of a bug; start the node again and report it",
            ),
        }
    }
}

impl std::error::Error for StopCause {}
