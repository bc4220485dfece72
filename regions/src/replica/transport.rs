//! The interface through which the replicas of a group call each other.
//!
//! The replica encodes and decodes the calls; a transport only carries the bytes. Lost, late and
//! repeated calls are harmless. The transport must protect the bytes against corruption, by TLS or
//! a checksum.

use std::future::Future;
use std::pin::Pin;
use std::time::Duration;

use crate::id::{RaftId, RaftNode};

/// The most bytes in one call. A transport must carry calls of this size; larger snapshots are sent
/// in parts.
pub const RPC_BYTES_MAX: usize = 8 * 1024 * 1024;

/// The kind of a call between replicas. A transport may send each kind over its own connection.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
#[non_exhaustive]
pub enum RpcKind {
    /// New log entries, or a heartbeat.
    Append,
    /// A request for a vote.
    Vote,
    /// A request that asks whether a vote would be granted.
    PreVote,
    /// A part of a snapshot.
    Snapshot,
    /// The leader's request that the target take over as leader.
    TransferLeader,
    /// A lease or record request that a follower passes on to the leader.
    Lease,
}

impl RpcKind {
    /// All kinds, in the order of their [`Self::code`].
    pub const ALL: [Self; 6] = [
        Self::Append,
        Self::Vote,
        Self::PreVote,
        Self::Snapshot,
        Self::TransferLeader,
        Self::Lease,
    ];

    /// Returns the number of this kind in the wire format.
    pub const fn code(self) -> u8 {
        match self {
            Self::Append => 0,
            Self::Vote => 1,
            Self::PreVote => 2,
            Self::Snapshot => 3,
            Self::TransferLeader => 4,
            Self::Lease => 5,
        }
    }

    /// Returns the kind with this number, if there is one.
    pub fn from_code(code: u8) -> Option<Self> {
        Self::ALL.get(usize::from(code)).copied()
    }
}

/// Reasons why a call has no answer. In each case the target may have handled it or not.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[non_exhaustive]
pub enum TransportError {
    /// The target cannot be reached now. The caller backs off.
    #[error("the replica cannot be reached")]
    Unreachable,
    /// There was no answer within the time limit.
    #[error("the replica did not answer in time")]
    TimedOut,
    /// The connection broke. The next call may succeed.
    #[error("the connection to the replica broke")]
    Broken,
}

/// The future of a [`RaftTransport`]'s answer.
pub type RpcFuture = Pin<Box<dyn Future<Output = Result<Vec<u8>, TransportError>> + Send>>;

/// Carries calls to the other replicas of the group.
///
/// At the target, the bytes go to [`Replica::handle_rpc`](super::Replica::handle_rpc), and
/// its answer comes back.
///
/// # Cancel safety
///
/// A returned future may be dropped at any time. The call may then have been handled or not.
pub trait RaftTransport: Send + Sync + 'static {
    /// Calls the replica `id` on `node`, and returns its answer within `timeout`.
    fn rpc(
        &self,
        id: RaftId,
        node: &RaftNode,
        kind: RpcKind,
        body: Vec<u8>,
        timeout: Duration,
    ) -> RpcFuture;
}

/// Returns the time that `bytes` take on the slowest link that nodes may have: 8 Mbit/s.
pub(crate) fn transfer_time(bytes: usize) -> Duration {
    Duration::from_micros(bytes as u64)
}
