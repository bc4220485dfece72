//! The client side of calls between replicas: openraft's network on top of a [`RaftTransport`].
//!
//! Every call names the group and the replica id of its target. So a replica of another group
//! refuses the call, and so does a node with an emptied disk at an old address. The id also shows
//! whether the target is *thin*, which means that it keeps no records. Calls to a thin replica
//! leave the records out, and a replica that needs records never accepts such a call, because its
//! id differs (K19).
//!
//! Pre-votes are implemented here, so that a replica which cannot be reached counts as an error.
//! openraft's default would count it as a granted pre-vote.

use std::future::Future;
use std::sync::Arc;
use std::time::Duration;

use futures_util::{Stream, StreamExt as _, stream};
use openraft::base::{BoxFuture, BoxStream};
use openraft::errors::{
    NetworkError, RPCError, ReplicationClosed, StreamingError, Timeout, Unreachable,
};
use openraft::network::{
    RPCOption, RPCTypes, RaftNetworkFactory, RaftNetworkV2, stream_append_sequential,
};
use openraft::raft::{
    AppendEntriesRequest, AppendResult, SnapshotResponse, TransferLeaderRequest,
    TransferLeaderResponse, VoteRequest, VoteResponse,
};
use openraft::type_config::alias::SnapshotOf;
use serde::Serialize;
use serde::de::DeserializeOwned;
use tokio::sync::watch;

use crate::format::{self, FormatVersion};
use crate::id::{RaftGroupId, RaftId, RaftNode};

use super::super::doubts::Doubts;
use super::super::formats::Formats;
use super::super::transport::{RaftTransport, RpcKind, TransportError, transfer_time};
use super::followers::Followers;
use super::gathering::{Gathering, SentEntries};
use super::incoming::{SnapshotChunk, SnapshotPart};
use super::learners::{Delivery, LearnerPace};
use super::rpc_server::{Relayed, RpcAnswer, RpcRefusal, RpcRequest};
use super::state::{SnapshotRows, SnapshotState, StateMachine};
use super::{Types, Vote, messages};

/// The size at which a page of a snapshot's rows is full.
const SNAPSHOT_PAGE_BYTES: usize = 1 << 20;
/// How often a page is sent again, before a transfer that has begun is given up.
const PAGE_RETRIES_MAX: usize = 5;
/// The pause before a page is sent again.
const PAGE_RETRY_PAUSE: Duration = Duration::from_millis(400);
/// The most bytes of a snapshot's acceptor in one call.
const SNAPSHOT_CHUNK_BYTES: usize = 256 * 1024;
/// The shortest time limit for a message with log entries. A message that has timed out is sent
/// again, so a short limit would only add to the work of a slow replica.
const ENTRIES_TIMEOUT_MIN: Duration = Duration::from_secs(1);
/// The longest time limit for a message, not counting the time to transfer its bytes.
const ENTRIES_TIMEOUT_MAX: Duration = Duration::from_secs(8);

/// Creates a [`RemoteReplica`] for each replica of the Raft group.
#[derive(Clone)]
pub(in super::super) struct RpcNetwork {
    pub(in super::super) group: RaftGroupId,
    pub(in super::super) id: RaftId,
    pub(in super::super) transport: Arc<dyn RaftTransport>,
    pub(in super::super) formats: Arc<Formats>,
    pub(in super::super) doubts: Arc<Doubts>,
    pub(in super::super) followers: Arc<Followers>,
    pub(in super::super) pace: Arc<LearnerPace>,
    pub(in super::super) gathering: Gathering,
    pub(in super::super) state: StateMachine,
    /// The last index of a purge that can wait no longer. A call that sends entries up to this
    /// index is cancelled; see [`compaction`](super::compaction).
    pub(in super::super) overdue: watch::Receiver<Option<u64>>,
}

impl RpcNetwork {
    pub(in super::super) fn remote(&self, target: RaftId, node: &RaftNode) -> RemoteReplica {
        RemoteReplica {
            network: self.clone(),
            target,
            node: node.clone(),
            late: 0,
            delivered: None,
        }
    }

    /// Returns whether a majority of the voters, with this leader, is ahead of `target`.
    fn is_spare(&self, target: RaftId) -> bool {
        self.pace.status().is_some_and(|status| {
            let voters = &status.borrow().voters;
            let is_ahead = |id: &&RaftId| **id == self.id || self.followers.is_ahead(**id, target);
            voters.keys().filter(is_ahead).count() > voters.len() / 2
        })
    }
}

impl RaftNetworkFactory<Types> for RpcNetwork {
    type Network = RemoteReplica;

    async fn new_client(&mut self, target: RaftId, node: &RaftNode) -> RemoteReplica {
        self.formats.forget(target);
        self.remote(target, node)
    }
}

/// Calls one replica.
pub(in super::super) struct RemoteReplica {
    network: RpcNetwork,
    target: RaftId,
    node: RaftNode,
    /// The number of consecutive messages with log entries that have timed out.
    late: u32,
    /// The last message with entries or a heartbeat; `None` if the replica did not accept it.
    delivered: Option<Delivery>,
}

impl RemoteReplica {
    /// Calls the replica. The time limit is `timeout` plus the time that the bytes of the request
    /// need on a slow link.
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
        let body = format::encode(formats.written(), &request);
        let body = body.map_err(|error| NetworkError::new(&error))?;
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

    /// Passes a request on to the leader.
    pub(in super::super) async fn relay<A: DeserializeOwned>(
        &self,
        request: &Relayed,
        timeout: Duration,
    ) -> Option<A> {
        self.call(RpcKind::Lease, request, timeout).await.ok()?
    }

    async fn append_in_time(
        &mut self,
        request: &AppendEntriesRequest<Types>,
        option: &RPCOption,
    ) -> Result<AppendResult<Types>, RPCError<Types>> {
        if request.entries.is_empty() {
            // A heartbeat keeps the short time limit, because the next heartbeat waits for it.
            let timeout = option.soft_ttl();
            return self.append(request, timeout).await;
        }
        // The limit doubles after each timeout, until it is long enough for this replica.
        let timeout = ENTRIES_TIMEOUT_MIN * 2u32.saturating_pow(self.late);
        let timeout = option.soft_ttl().max(timeout).min(ENTRIES_TIMEOUT_MAX);
        let first = request.entries.first().map(|entry| entry.log_id.index);
        let mut overdue = self.network.overdue.clone();
        let is_overdue = async { overdue.wait_for(|last| *last >= first).await.is_ok() };
        let answer = tokio::select! {
            biased;
            true = is_overdue => Err(self.timed_out(RpcKind::Append, timeout).into()),
            answer = self.append(request, timeout) => answer,
        };
        self.late = match &answer {
            Err(RPCError::Timeout(_)) => self.late.saturating_add(1),
            _ => 0,
        };
        answer
    }

    async fn append(
        &self,
        request: &AppendEntriesRequest<Types>,
        timeout: Duration,
    ) -> Result<AppendResult<Types>, RPCError<Types>> {
        let mut message = messages::AppendEntriesRequest::from(request);
        if self.target.is_thin() {
            message.drop_records();
        }
        let followers = &self.network.followers;
        let (answer, load) = self.call(RpcKind::Append, &message, timeout).await?;
        followers.note_load(self.target, load);
        if let (messages::AppendEntriesResponse::Success, Some(last)) =
            (&answer, request.entries.last())
        {
            followers.note_progress(self.target, last.log_id.index);
        }
        let result = answer.answer_to(request);
        result.ok_or_else(|| Unreachable::new(&RpcRefusal::Malformed).into())
    }

    async fn ask_for_vote(
        &self,
        kind: RpcKind,
        request: VoteRequest<Types>,
        option: &RPCOption,
    ) -> Result<VoteResponse<Types>, RPCError<Types>> {
        let request = messages::VoteRequest::from(request);
        let answer: messages::VoteResponse = self.call(kind, &request, option.soft_ttl()).await?;
        Ok(answer.into())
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
        snapshot: SnapshotOf<Types, SnapshotState>,
        option: &RPCOption,
    ) -> Result<messages::SnapshotResponse, RPCError<Types>> {
        let SnapshotState { acceptor, rows } = snapshot.snapshot;
        let rows = rows.filter(|_| !self.target.is_thin());
        let mut part = SnapshotPart::from(SnapshotChunk {
            vote: vote.into(),
            meta: (&snapshot.meta).into(),
            offset: 0,
            bytes: Vec::new(),
            last: false,
        });
        while let Some(SnapshotRows::Own(rows)) = &rows {
            part.rows_before += part.rows.len() as u64;
            let (rows, after) = (rows.clone(), part.rows.pop().map(|(key, _)| key));
            let page = move || rows.page(after.as_deref(), SNAPSHOT_PAGE_BYTES);
            let page = self.network.state.read_rows(page).await;
            part.rows = page.map_err(|error| Unreachable::new(&error))?;
            if part.rows.is_empty() {
                break;
            }
            if let Some(answer) = self.send_page(&part, option.soft_ttl()).await? {
                return Ok(answer);
            }
        }
        for bytes in acceptor.chunks(SNAPSHOT_CHUNK_BYTES) {
            let end = part.chunk.offset + bytes.len() as u64;
            (part.chunk.bytes, part.chunk.last) = (bytes.to_vec(), end == acceptor.len() as u64);
            if let Some(answer) = self.send_part(&part, option.soft_ttl()).await? {
                return Ok(answer);
            }
            part.chunk.offset = end;
        }
        Err(NetworkError::new(&RpcRefusal::Malformed).into())
    }

    /// Sends a part with rows. Retries every part but the first, so that one lost message does not
    /// abort a transfer that takes minutes.
    async fn send_page(&self, part: &SnapshotPart, timeout: Duration) -> PartResult {
        let mut sent = self.send_part(part, timeout).await;
        for _ in 0..PAGE_RETRIES_MAX {
            if sent.is_ok() || part.rows_before == 0 {
                break;
            }
            tokio::time::sleep(PAGE_RETRY_PAUSE).await;
            sent = self.send_part(part, timeout).await;
        }
        sent
    }

    async fn send_part(&self, part: &SnapshotPart, timeout: Duration) -> PartResult {
        let answer = self.call(RpcKind::Snapshot, part, timeout).await?;
        let last = part.chunk.meta.last_log_id().map_or(0, |last| last.index);
        self.network.followers.note_progress(self.target, last);
        Ok(answer)
    }
}

/// The answer to a part of a snapshot; `None` asks for the next part.
type PartResult = Result<Option<messages::SnapshotResponse>, RPCError<Types>>;

type AppendResults<'s> = BoxStream<'s, Result<AppendResult<Types>, RPCError<Types>>>;

impl RaftNetworkV2<Types> for RemoteReplica {
    type SnapshotData = SnapshotState;

    async fn append_entries(
        &mut self,
        request: AppendEntriesRequest<Types>,
        option: RPCOption,
    ) -> Result<AppendResult<Types>, RPCError<Types>> {
        if let Some(last) = self.delivered {
            self.network.pace.wait(self.target, last, &request).await;
        }
        self.delivered = None;
        let delivery = Delivery::of(&request);
        let answer = self.append_in_time(&request, &option).await;
        self.delivered = matches!(answer, Ok(Ok(_))).then_some(delivery);
        answer
    }

    /// Waits before taking the next request, so that openraft fills that request with more entries.
    fn stream_append<S>(
        &mut self,
        input: S,
        option: RPCOption,
    ) -> BoxFuture<'_, Result<AppendResults<'_>, RPCError<Types>>>
    where
        S: Stream<Item = AppendEntriesRequest<Types>> + Send + Unpin + 'static,
    {
        let (network, target) = (self.network.clone(), self.target);
        let next = move |(mut input, network, sent): (S, RpcNetwork, Option<SentEntries>)| async move {
            if let Some(sent) = sent {
                network.gathering.wait(sent, network.is_spare(target)).await;
            }
            let request = input.next().await?;
            let sent = SentEntries::of(&request);
            Some((request, (input, network, sent)))
        };
        let requests = stream::unfold((input, network, None), next).boxed();
        stream_append_sequential(self, requests, option)
    }

    async fn vote(
        &mut self,
        request: VoteRequest<Types>,
        option: RPCOption,
    ) -> Result<VoteResponse<Types>, RPCError<Types>> {
        self.ask_for_vote(RpcKind::Vote, request, &option).await
    }

    async fn pre_vote(
        &mut self,
        request: VoteRequest<Types>,
        option: RPCOption,
    ) -> Result<VoteResponse<Types>, RPCError<Types>> {
        self.ask_for_vote(RpcKind::PreVote, request, &option).await
    }

    async fn full_snapshot(
        &mut self,
        vote: Vote,
        snapshot: SnapshotOf<Types, SnapshotState>,
        cancel: impl Future<Output = ReplicationClosed> + Send + 'static,
        option: RPCOption,
    ) -> Result<SnapshotResponse<Types>, StreamingError<Types>> {
        tokio::select! {
            closed = cancel => Err(closed.into()),
            sent = self.send_snapshot(vote, snapshot, &option) => {
                Ok(SnapshotResponse::new(sent?.vote.into()))
            }
        }
    }

    async fn transfer_leader(
        &mut self,
        request: TransferLeaderRequest<Types>,
        option: RPCOption,
    ) -> Result<TransferLeaderResponse<Types>, RPCError<Types>> {
        let request = messages::TransferLeaderRequest::from(request);
        let answer: Result<(), messages::TransferLeaderError> = self
            .call(RpcKind::TransferLeader, &request, option.soft_ttl())
            .await?;
        Ok(answer.map_err(Into::into))
    }
}
