//! The calling end between replicas: openraft's network on top of a [`RaftTransport`].
//!
//! Every call has the group and the replica id of its target. So a replica of a second group, or a
//! node with an emptied disk at an old address, refuses the call.
//!
//! Pre-votes are implemented here, so that a replica which cannot be reached counts as an error.
//! openraft's default would count it as a granted pre-vote.

use std::future::Future;
use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use openraft::errors::{
    NetworkError, RPCError, ReplicationClosed, StreamingError, Timeout, Unreachable,
};
use openraft::network::{RPCOption, RPCTypes, RaftNetworkFactory, RaftNetworkV2};
use openraft::raft::{
    AppendEntriesRequest, AppendEntriesResponse, SnapshotResponse, TransferLeaderRequest,
    TransferLeaderResponse, VoteRequest, VoteResponse,
};
use openraft::type_config::alias::SnapshotOf;
use serde::Serialize;
use serde::de::DeserializeOwned;
use tokio::sync::watch;

use crate::format::{self, FormatVersion};
use crate::id::GroupId;
use crate::lease::{Answer, Request};

use super::super::doubts::Doubts;
use super::super::formats::Formats;
use super::super::transport::{RaftTransport, RpcKind, TransportError, transfer_time};
use super::rpc_server::{RpcAnswer, RpcRefusal, RpcRequest, SnapshotChunk};
use super::{Types, Vote};
use crate::id::{RaftId, RaftNode};

/// The most bytes of a snapshot in one call.
const SNAPSHOT_CHUNK_BYTES: usize = 256 * 1024;
/// The shortest time limit for a message with log entries. A message that has timed out is sent
/// again, so a short limit would only add to the work of a slow replica.
const ENTRIES_TIMEOUT_MIN: Duration = Duration::from_secs(1);
/// The longest time limit for a message, before the time for its bytes.
const ENTRIES_TIMEOUT_MAX: Duration = Duration::from_secs(8);

/// Creates a client for each replica of the group.
#[derive(Clone)]
pub(in super::super) struct RpcNetwork {
    pub(in super::super) group: GroupId,
    pub(in super::super) id: RaftId,
    pub(in super::super) transport: Arc<dyn RaftTransport>,
    pub(in super::super) formats: Arc<Formats>,
    pub(in super::super) doubts: Arc<Doubts>,
    /// The last entry whose purge can wait no longer; see [`compaction`](super::compaction).
    pub(in super::super) overdue: watch::Receiver<Option<u64>>,
}

impl RpcNetwork {
    pub(in super::super) fn client(&self, target: RaftId, node: &RaftNode) -> RpcClient {
        RpcClient {
            network: self.clone(),
            target,
            node: node.clone(),
            late: 0,
        }
    }
}

impl RaftNetworkFactory<Types> for RpcNetwork {
    type Network = RpcClient;

    async fn new_client(&mut self, target: RaftId, node: &RaftNode) -> RpcClient {
        self.formats.forget(target);
        self.client(target, node)
    }
}

/// Calls one replica.
pub(in super::super) struct RpcClient {
    network: RpcNetwork,
    target: RaftId,
    node: RaftNode,
    /// The number of messages with log entries that were late, since the last one that was not.
    late: u32,
}

impl RpcClient {
    /// Calls the replica. The call gets the time that the bytes of the request need on a slow link,
    /// besides `timeout`.
    async fn call<Q: Serialize, A: DeserializeOwned>(
        &self,
        kind: RpcKind,
        request: &Q,
        timeout: Duration,
    ) -> Result<A, RPCError<Types>> {
        let RpcNetwork {
            group,
            id,
            transport,
            formats,
            doubts,
            ..
        } = &self.network;
        let request = RpcRequest {
            group: *group,
            from: *id,
            to: self.target,
            body: request,
        };
        let body = format::encode(formats.written(), &request)
            .map_err(|error| NetworkError::new(&error))?;
        let timeout = timeout + transfer_time(body.len());
        let answer = transport.rpc(self.target, &self.node, kind, body, timeout);
        let answer = match tokio::time::timeout(timeout, answer)
            .await
            .unwrap_or(Err(TransportError::TimedOut))
        {
            Ok(answer) => answer,
            Err(TransportError::TimedOut) => return Err(self.timed_out(kind, timeout).into()),
            Err(error @ TransportError::Unreachable) => return Err(Unreachable::new(&error).into()),
            Err(error @ TransportError::Broken) => return Err(NetworkError::new(&error).into()),
        };
        let (_, answer) = format::decode(&answer).map_err(|error| Unreachable::new(&error))?;
        let RpcAnswer {
            newest,
            doubted,
            result,
        } = answer;
        formats.note(self.target, FormatVersion::common(newest));
        if let Some(start) = doubted.filter(|_| kind != RpcKind::PreVote) {
            doubts.hear(start);
        }
        // The same call would be refused again, so openraft should back off: report the replica as
        // unreachable.
        result.map_err(|refusal: RpcRefusal| Unreachable::new(&refusal).into())
    }

    /// Passes a lease request on to the leader.
    pub(in super::super) async fn relay(
        &self,
        request: &Request,
        timeout: Duration,
    ) -> Option<Answer> {
        let answer = self.call(RpcKind::Lease, request, timeout).await;
        answer.ok().flatten()
    }

    fn timed_out(&self, kind: RpcKind, timeout: Duration) -> Timeout<Types> {
        let action = match kind {
            RpcKind::Append | RpcKind::Lease => RPCTypes::AppendEntries,
            RpcKind::Vote | RpcKind::PreVote => RPCTypes::Vote,
            RpcKind::Snapshot => RPCTypes::InstallSnapshot,
            RpcKind::TransferLeader => RPCTypes::TransferLeader,
        };
        Timeout {
            action,
            id: self.network.id,
            target: self.target,
            timeout,
        }
    }

    async fn send_snapshot(
        &self,
        vote: Vote,
        snapshot: SnapshotOf<Types, Bytes>,
        option: &RPCOption,
    ) -> Result<SnapshotResponse<Types>, RPCError<Types>> {
        let total = snapshot.snapshot.len();
        let mut offset = 0;
        loop {
            let end = total.min(offset + SNAPSHOT_CHUNK_BYTES);
            let snapshot_chunk = SnapshotChunk {
                vote,
                meta: snapshot.meta.clone(),
                offset: offset as u64,
                bytes: snapshot.snapshot[offset..end].to_vec(),
                last: end == total,
            };
            let answer: Option<SnapshotResponse<Types>> = self
                .call(RpcKind::Snapshot, &snapshot_chunk, option.soft_ttl())
                .await?;
            match answer {
                Some(answer) => return Ok(answer),
                None if end == total => {
                    return Err(NetworkError::new(&RpcRefusal::Malformed).into());
                }
                None => offset = end,
            }
        }
    }
}

impl RaftNetworkV2<Types> for RpcClient {
    type SnapshotData = Bytes;

    async fn append_entries(
        &mut self,
        request: AppendEntriesRequest<Types>,
        option: RPCOption,
    ) -> Result<AppendEntriesResponse<Types>, RPCError<Types>> {
        if request.entries.is_empty() {
            // The next heartbeat does not wait for this one.
            let timeout = option.soft_ttl();
            return self.call(RpcKind::Append, &request, timeout).await;
        }
        // Doubled for each message that was late, so that the limit comes to fit the replica.
        let timeout = ENTRIES_TIMEOUT_MIN * 2u32.saturating_pow(self.late);
        let timeout = option.soft_ttl().max(timeout).min(ENTRIES_TIMEOUT_MAX);
        let first = request.entries.first().map(|entry| entry.log_id.index);
        let mut overdue = self.network.overdue.clone();
        let is_overdue = async { overdue.wait_for(|last| *last >= first).await.is_ok() };
        let answer = tokio::select! {
            biased;
            true = is_overdue => Err(self.timed_out(RpcKind::Append, timeout).into()),
            answer = self.call(RpcKind::Append, &request, timeout) => answer,
        };
        self.late = match &answer {
            Err(RPCError::Timeout(_)) => self.late.saturating_add(1),
            _ => 0,
        };
        answer
    }

    async fn vote(
        &mut self,
        request: VoteRequest<Types>,
        option: RPCOption,
    ) -> Result<VoteResponse<Types>, RPCError<Types>> {
        self.call(RpcKind::Vote, &request, option.soft_ttl()).await
    }

    async fn pre_vote(
        &mut self,
        request: VoteRequest<Types>,
        option: RPCOption,
    ) -> Result<VoteResponse<Types>, RPCError<Types>> {
        self.call(RpcKind::PreVote, &request, option.soft_ttl())
            .await
    }

    async fn full_snapshot(
        &mut self,
        vote: Vote,
        snapshot: SnapshotOf<Types, Bytes>,
        cancel: impl Future<Output = ReplicationClosed> + Send + 'static,
        option: RPCOption,
    ) -> Result<SnapshotResponse<Types>, StreamingError<Types>> {
        tokio::select! {
            closed = cancel => Err(closed.into()),
            sent = self.send_snapshot(vote, snapshot, &option) => Ok(sent?),
        }
    }

    async fn transfer_leader(
        &mut self,
        request: TransferLeaderRequest<Types>,
        option: RPCOption,
    ) -> Result<TransferLeaderResponse<Types>, RPCError<Types>> {
        self.call(RpcKind::TransferLeader, &request, option.soft_ttl())
            .await
    }
}
