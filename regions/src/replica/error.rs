//! The errors of a region's replica. Each says what happened to the state.

use std::fmt;
use std::io;
use std::path::PathBuf;
use std::time::Duration;

use quorate_protocol::controller::StopCause;

use crate::format::FormatVersion;
use crate::id::{RaftId, RaftNode};

use super::settings::RaftTimingError;

/// Reasons why a data directory cannot be opened. An existing data file was not changed.
#[derive(Debug, thiserror::Error)]
#[non_exhaustive]
pub enum OpenError {
    /// The directory or its file cannot be created, read or written.
    #[error(
        "the data directory {} cannot be used: {source}; let the user that runs this node create \
         and write it, or set node.data_dir to another place",
        .path.display()
    )]
    NotUsable {
        /// The path of the directory.
        path: PathBuf,
        /// The error of the operating system.
        source: io::Error,
    },
    /// Another process has opened the directory, or this process has opened it already.
    #[error(
        "the data directory {} is in use by another process; stop that one, or give each node its \
         own node.data_dir",
        .path.display()
    )]
    InUse {
        /// The path of the directory.
        path: PathBuf,
    },
    /// The directory belongs to another node.
    #[error(
        "the data directory {} belongs to the {what} {found:?}, but this node is configured with \
         the {what} {expected:?}; set node.data_dir to this node's own directory, or start with \
         an empty one as a new node",
        .path.display()
    )]
    Foreign {
        /// The path of the directory.
        path: PathBuf,
        /// The part of the identity that differs: `cluster`, `region` or `node`.
        what: &'static str,
        /// The name in the directory.
        found: String,
        /// The name of this node, or of its region or cluster.
        expected: String,
    },
    /// The directory has values in a format version that this release cannot read.
    #[error(
        "the data directory {} has values of format version {found}, and this release reads {} to \
         {newest}; run the release that wrote it, or move it away and start with an empty one: \
         the node joins as a new one",
        .path.display(),
        FormatVersion::OLDEST
    )]
    OtherFormat {
        /// The path of the directory.
        path: PathBuf,
        /// The number of that version.
        found: u16,
        /// The newest version that this release reads.
        newest: FormatVersion,
    },
    /// The contents of the directory are not valid.
    #[error(
        "the data directory {} is damaged ({what}); move it away and start with an empty one, and \
         confirm the loss by `lost_group` if its region has no majority of voters without this \
         node",
        .path.display()
    )]
    Damaged {
        /// The path of the directory.
        path: PathBuf,
        /// The part that is not valid.
        what: String,
    },
}

/// Reasons why a replica cannot start.
#[derive(Debug, Clone, thiserror::Error)]
#[non_exhaustive]
pub enum StartError {
    /// The region has not formed yet, as far as this data directory shows.
    #[error("the replica cannot start because its region has not formed yet")]
    NotFormed,
    /// The Raft timing is not valid.
    #[error("{0}")]
    Timing(RaftTimingError),
    /// The replica stopped while it started, most likely because its disk failed.
    #[error("{0}")]
    Stopped(StopCause),
}

/// Reasons why a proposal has failed, or why its result is not known.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[non_exhaustive]
pub enum ProposeError {
    /// This replica is not the leader; nothing was proposed. Ask the leader, if it is known.
    NotLeader(Option<RaftNode>),
    /// [`PROPOSALS_MAX`](super::PROPOSALS_MAX) proposals are waiting already; nothing was proposed.
    Overloaded,
    /// The proposal has this many operations, more than [`OPS_MAX`](crate::lease::OPS_MAX); nothing
    /// was proposed.
    TooMany(usize),
    /// The proposal has this many bytes, more than [`ENTRY_BYTES_MAX`](super::ENTRY_BYTES_MAX);
    /// nothing was proposed.
    TooLong(usize),
    /// The time limit passed before the proposal reached the log; nothing was proposed.
    TimedOut,
    /// The group may have lost entries, and its region has not begun to recover; nothing was
    /// proposed. Try again later.
    Doubtful,
    /// The proposal reached the log, but its outcome is not known. It has been applied, will be
    /// applied later, or never.
    Unknown,
    /// This replica has stopped. A proposal that it had accepted may still be applied.
    Stopped(StopCause),
}

impl fmt::Display for ProposeError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::NotLeader(Some(leader)) => {
                write!(f, "this replica is not the leader; ask {leader}")
            }
            Self::NotLeader(None) => f.write_str(
                "this replica is not the leader, and the leader is not known; try again later",
            ),
            Self::Overloaded => write!(
                f,
                "{} proposals are waiting already; try again later",
                super::PROPOSALS_MAX
            ),
            Self::TooMany(ops) => write!(
                f,
                "{ops} operations in one proposal; the limit is {}",
                crate::lease::OPS_MAX
            ),
            Self::TooLong(bytes) => write!(
                f,
                "a proposal of {bytes} bytes; the limit is {}",
                super::ENTRY_BYTES_MAX
            ),
            Self::TimedOut => f.write_str(
                "the time limit passed before the proposal reached the log; nothing was proposed",
            ),
            Self::Doubtful => f.write_str(
                "the region may have lost log entries and is about to recover; try again later",
            ),
            Self::Unknown => {
                f.write_str("the outcome of the proposal is not known: it may be applied later")
            }
            Self::Stopped(cause) => cause.fmt(f),
        }
    }
}

/// Reasons why a change of the group's replicas, or a linearizable read, failed. Every such request
/// may be repeated as it was.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[non_exhaustive]
pub enum RaftGroupError {
    /// This replica is not the leader; nothing changed. Ask the leader, if it is known.
    NotLeader(Option<RaftNode>),
    /// A live replica has the same node name under another id, so two nodes are configured with one
    /// name. Nothing changed.
    NameInUse {
        /// The id of the live replica.
        id: RaftId,
        /// The node that asked to join.
        node: RaftNode,
    },
    /// Another change is under way, or the new replica has not caught up. The change may be done in
    /// part; repeat the request.
    Busy,
    /// There was no answer within this time. The change may still happen; repeat the request.
    Unknown(Duration),
    /// This replica has stopped.
    Stopped(StopCause),
}

impl fmt::Display for RaftGroupError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::NotLeader(leader) => ProposeError::NotLeader(leader.clone()).fmt(f),
            Self::NameInUse { id, node } => {
                write!(
                    f,
                    "the node name {} of {node} is already in use by the live replica {id}; give each node its own name",
                    node.name
                )
            }
            Self::Busy => {
                f.write_str("another change of the group's replicas is under way; try again later")
            }
            Self::Unknown(after) => {
                write!(f, "no answer within {after:?}; the change may still happen")
            }
            Self::Stopped(cause) => cause.fmt(f),
        }
    }
}
