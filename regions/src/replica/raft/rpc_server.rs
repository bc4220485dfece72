//! The server side of calls between replicas. Its input comes from another node, so it checks
//! everything before openraft sees it.

use std::collections::BTreeSet;
use std::sync::{Arc, Once};
use std::time::{Duration, Instant};

use openraft::async_runtime::WatchReceiver as _;
use openraft::errors::RaftError;
use openraft::raft::AppendEntriesRequest;
use quorate::host::{Mutex, spawn_disk_work};
use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};

use super::super::doubts::Doubts;
use super::super::formats::Formats;
use super::super::transport::{RPC_BYTES_MAX, RpcKind};
use super::followers::{DiskLoad, Followers};
use super::incoming::{IncomingSnapshot, SnapshotPart};
use super::log::Log;
use super::messages::{
    self, AppendEntriesResponse, SnapshotResponse, TransferLeaderError, TransferLeaderRequest,
    VoteRequest, VoteResponse,
};
use super::remote_replica::RpcNetwork;
use super::state::StateMachine;
use super::{LogId, Raft, Types, Vote};
use crate::format;
use crate::format::{DecodeError, FormatVersion};
use crate::id::{RaftGroupId, RaftId, StartId};
use crate::lease::Request;
use crate::mutations::Mutation;
use crate::records::RecordRequest;
use crate::replica::disk::RecordsFile;

/// A replica reports that it is behind when more than this many bytes of committed entries wait to
/// be applied.
const UNAPPLIED_BYTES_BEHIND: u64 = 8 << 20;
/// A replica refuses further entries when more than this many bytes wait to be applied, because it
/// would have to apply them all before it could serve as the next leader. This also bounds memory,
/// because openraft decodes all waiting entries before it applies the first.
const UNAPPLIED_BYTES_MAX: u64 = 32 << 20;
/// The limit for terms and indexes. No correct replica reaches it, and openraft can increment any
/// number below it without an overflow.
const NUMBER_MAX: u64 = 1 << 60;
/// The most foreign groups that are remembered, so that each is reported only once.
const OTHER_GROUPS_MAX: usize = 16;

/// A call with its group, its sender and its target.
#[derive(Serialize, Deserialize)]
pub(super) struct RpcRequest<T> {
    pub(super) group: RaftGroupId,
    pub(super) from: RaftId,
    pub(super) to: RaftId,
    pub(super) body: T,
}

/// An answer, with the newest format version that the answering replica knows.
#[derive(Serialize, Deserialize)]
pub(super) struct RpcAnswer<T> {
    pub(super) newest: u16,
    /// The id of the answering replica's start, if that replica may have lost log entries.
    pub(super) doubted: Option<StartId>,
    pub(super) result: Result<T, RpcRefusal>,
}

/// A request that a follower passes on to the leader.
#[derive(Serialize, Deserialize)]
pub(in super::super) enum Relayed {
    Lease(Request),
    Records(RecordRequest),
}

/// Reasons why a call was refused.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, thiserror::Error)]
pub(in super::super) enum RpcRefusal {
    /// The call is for another group. The value is the group of the answering replica.
    #[error("the replica belongs to the group {0}")]
    WrongGroup(RaftGroupId),
    /// The call is for another replica. The value is the id of the answering replica.
    #[error("the replica at this address has the id {0}")]
    OtherReplica(RaftId),
    /// The call cannot be decoded, or its contents are not valid.
    #[error("the call is not valid")]
    Malformed,
    /// A part of a snapshot is missing. The sender must start again.
    #[error("a part of the snapshot is missing")]
    OutOfOrder,
    /// This replica has stopped, or its disk cannot take the call now.
    #[error("the replica has stopped")]
    Stopped,
    /// The call has a format version with this number, which this replica does not know.
    #[error("the replica does not know format version {0}; update it")]
    OtherVersion(u16),
}

impl<E> From<RaftError<Types, E>> for RpcRefusal {
    fn from(_: RaftError<Types, E>) -> Self {
        Self::Stopped
    }
}

/// Answers calls from the other replicas.
pub(in super::super) struct RpcServer {
    group: RaftGroupId,
    id: RaftId,
    raft: Raft,
    incoming: Arc<tokio::sync::Mutex<IncomingSnapshot>>,
    records: Arc<RecordsFile>,
    followers: Arc<Followers>,
    other_groups: Mutex<BTreeSet<RaftGroupId>>,
    formats: Arc<Formats>,
    reported_version: Once,
    /// When the leader was last heard.
    heard_at: Mutex<Option<Instant>>,
    log: Log,
    state: StateMachine,
    doubts: Arc<Doubts>,
}

impl RpcServer {
    pub(in super::super) fn new(
        network: &RpcNetwork,
        raft: Raft,
        log: Log,
        records: Arc<RecordsFile>,
    ) -> Self {
        Self {
            group: network.group,
            id: network.id,
            raft,
            incoming: Arc::new(IncomingSnapshot::new(Arc::clone(&records)).into()),
            records,
            followers: Arc::clone(&network.followers),
            other_groups: Mutex::default(),
            formats: Arc::clone(&network.formats),
            reported_version: Once::new(),
            heard_at: Mutex::default(),
            log,
            state: network.state.clone(),
            doubts: Arc::clone(&network.doubts),
        }
    }

    /// Returns the load of the region's disks, as its leader knows it.
    pub(in super::super) fn region_load(&self) -> DiskLoad {
        let members = Arc::clone(
            &self
                .raft
                .server_metrics()
                .borrow_watched()
                .membership_config,
        );
        let others: Vec<_> = members.voter_ids().filter(|id| *id != self.id).collect();
        self.followers.region_load(self.load(), &others)
    }

    fn load(&self) -> DiskLoad {
        DiskLoad {
            fullness: self.records.room().fullness(),
            is_behind: self.state.is_behind() || self.unapplied_bytes() > UNAPPLIED_BYTES_BEHIND,
        }
    }

    fn unapplied_bytes(&self) -> u64 {
        self.log.unapplied_bytes(self.state.last_applied())
    }

    /// Answers a call. Invalid bytes cause no panic; the answer is then a refusal.
    pub(in super::super) async fn handle(&self, kind: RpcKind, bytes: &[u8]) -> Vec<u8> {
        // Answer in the format version of the call, which the caller can decode. If this replica
        // does not know that version, use the newest version that it knows: the caller is then
        // newer, and can decode all older versions.
        let version = format::version(bytes).unwrap_or_else(|_| FormatVersion::newest());
        if let Some(answer) = self.handle_format_1(version, kind, bytes).await {
            return answer;
        }
        match kind {
            RpcKind::Append => {
                let answer = self.append(bytes).await;
                self.encode(version, answer.map(|answer| (answer, self.load())))
            }
            RpcKind::Vote | RpcKind::PreVote => self.encode(version, self.vote(kind, bytes).await),
            RpcKind::Snapshot => self.encode(version, self.snapshot_part(self.open(bytes)).await),
            RpcKind::TransferLeader => self.encode(version, self.take_over(bytes).await),
            RpcKind::Lease => self.encode::<()>(version, Err(RpcRefusal::Malformed)),
        }
    }

    /// Decodes a request that another replica has passed on. Returns the version for its answer.
    pub(in super::super) fn open_relayed(
        &self,
        bytes: &[u8],
    ) -> (FormatVersion, Result<Relayed, RpcRefusal>) {
        let version = format::version(bytes).unwrap_or_else(|_| FormatVersion::newest());
        let request = self.open_bare_request(version, bytes);
        (version, request.unwrap_or_else(|| self.open(bytes)))
    }

    /// Encodes the answer to a call.
    pub(in super::super) fn encode<T: Serialize>(
        &self,
        version: FormatVersion,
        result: Result<T, RpcRefusal>,
    ) -> Vec<u8> {
        let answer = RpcAnswer {
            newest: FormatVersion::newest().number(),
            doubted: self.doubts.own(),
            result,
        };
        // If encoding fails, the answer is empty. The caller cannot decode it, and repeats the
        // call.
        format::encode(version, &answer).unwrap_or_default()
    }

    pub(in super::super) fn open<T: DeserializeOwned>(
        &self,
        bytes: &[u8],
    ) -> Result<T, RpcRefusal> {
        if bytes.len() > RPC_BYTES_MAX {
            return Err(RpcRefusal::Malformed);
        }
        let (version, request) =
            format::decode::<RpcRequest<T>>(bytes).map_err(|error| self.refusal(error))?;
        let RpcRequest {
            group,
            from,
            to,
            body,
        } = request;
        if group != self.group {
            self.report(group, from);
            return Err(RpcRefusal::WrongGroup(self.group));
        }
        if to != self.id && !(to.is_thin() && Mutation::TakesThinMessages.is_planted()) {
            return Err(RpcRefusal::OtherReplica(self.id));
        }
        // Refuse here if openraft has stopped, or it would log an error for each call, many times a
        // second.
        if self.raft.metrics().borrow_watched().running_state.is_err() {
            return Err(RpcRefusal::Stopped);
        }
        self.formats.follow(version);
        Ok(body)
    }

    fn refusal(&self, error: DecodeError) -> RpcRefusal {
        match error {
            DecodeError::Malformed => RpcRefusal::Malformed,
            DecodeError::OtherVersion(number) => {
                self.reported_version.call_once(|| {
                    tracing::error!("this node cannot follow its region, because {error}; install the release that the other nodes have");
                });
                RpcRefusal::OtherVersion(number)
            }
        }
    }

    /// Logs an error, once for each foreign group. A region with two groups is a mistake in the
    /// deployment.
    fn report(&self, group: RaftGroupId, from: RaftId) {
        let mut other_groups = self.other_groups.lock();
        if other_groups.len() < OTHER_GROUPS_MAX && other_groups.insert(group) {
            tracing::error!(ours = %self.group, theirs = %group, %from, "a replica of another Raft group calls this one; the region has formed twice, or an address is wrong");
        }
    }

    async fn vote(&self, kind: RpcKind, bytes: &[u8]) -> Result<VoteResponse, RpcRefusal> {
        let request = self.open::<VoteRequest>(bytes)?.for_voter(self.log.vote());
        if !is_plausible(&request.vote) {
            return Err(RpcRefusal::Malformed);
        }
        let answer = match kind {
            RpcKind::PreVote => self.raft.pre_vote(request).await,
            _ => self.raft.vote(request).await,
        };
        Ok(answer?.into())
    }

    async fn take_over(&self, bytes: &[u8]) -> Result<Result<(), TransferLeaderError>, RpcRefusal> {
        let request: TransferLeaderRequest = self.open(bytes)?;
        let answer = self.raft.handle_transfer_leader(request.into()).await;
        Ok(answer.map_err(|_| RpcRefusal::Stopped)?.map_err(Into::into))
    }

    pub(in super::super) async fn append(
        &self,
        bytes: &[u8],
    ) -> Result<AppendEntriesResponse, RpcRefusal> {
        let request: messages::AppendEntriesRequest = self.open(bytes)?;
        let request = AppendEntriesRequest::<Types>::from(request);
        let first = request.entries.first().map(|entry| entry.log_id.index);
        let follows = match (&request.prev_log_id, first) {
            (_, None) => true,
            (None, Some(first)) => first == 0,
            (Some(previous), Some(first)) => previous.index.checked_add(1) == Some(first),
        };
        let far = request
            .entries
            .iter()
            .any(|entry| entry.log_id.index >= NUMBER_MAX);
        let indexes = request.entries.iter().map(|entry| entry.log_id.index);
        if !follows
            || far
            || !is_plausible(&request.vote)
            || !indexes.eq(first
                .into_iter()
                .flat_map(|first| first..)
                .take(request.entries.len()))
        {
            return Err(RpcRefusal::Malformed);
        }
        if self.contradicts(&request) {
            self.doubts.contradict();
            return Err(RpcRefusal::Stopped);
        }
        if first.is_some() && self.unapplied_bytes() > UNAPPLIED_BYTES_MAX {
            return Err(RpcRefusal::Stopped);
        }
        if let Ok(mut incoming) = self.incoming.try_lock()
            && let Some(file) = incoming.take_abandoned(&request.vote)
        {
            spawn_disk_work(move || drop(file));
        }
        let answer = self.raft.append_entries(request).await?;
        *self.heard_at.lock() = Some(Instant::now());
        Ok(answer.into())
    }

    /// Returns whether a leader was heard within this time.
    pub(in super::super) fn has_heard_within(&self, time: Duration) -> bool {
        self.heard_at.lock().is_some_and(|at| at.elapsed() <= time)
    }

    /// Returns whether the log of the present leader lacks an entry that this replica has applied,
    /// which would mean that the group has lost committed entries.
    fn contradicts(&self, request: &AppendEntriesRequest<Types>) -> bool {
        let theirs = request.entries.iter().map(|entry| &entry.log_id);
        let Some(applied) = self.state.last_applied() else {
            return false;
        };
        let is_other = |theirs: &LogId| {
            // A purged entry cannot be compared directly. The leader's entry still differs from it
            // if it comes from a later leader than the last applied entry does.
            let ours = self.log.id_at(theirs.index);
            theirs.index <= applied.index && ours.map_or(*theirs > applied, |ours| ours != *theirs)
        };
        self.log.vote() <= Some(request.vote)
            && request.prev_log_id.iter().chain(theirs).any(is_other)
    }

    pub(in super::super) async fn snapshot_part(
        &self,
        part: Result<SnapshotPart, RpcRefusal>,
    ) -> Result<Option<SnapshotResponse>, RpcRefusal> {
        let part = part?;
        let (vote, last) = (Vote::from(part.chunk.vote), part.chunk.meta.last_log_id());
        // Refuse a part from a former leader, so that it cannot abort the present leader's
        // transfer.
        if let Some(newer) = self.log.vote().filter(|own| *own > vote) {
            return Ok(Some(SnapshotResponse { vote: newer.into() }));
        }
        if !is_plausible(&vote) || last.is_some_and(|last| last.leader_id > vote.leader_id) {
            return Err(RpcRefusal::Malformed);
        }
        let mut incoming = Arc::clone(&self.incoming).lock_owned().await;
        let added = spawn_disk_work(move || incoming.add(part)).await;
        let Some(snapshot) = added.map_err(|_| RpcRefusal::Stopped)?? else {
            return Ok(None);
        };
        let installed = self.raft.install_full_snapshot(vote, snapshot).await;
        let vote = installed.map_err(|_| RpcRefusal::Stopped)?.vote.into();
        Ok(Some(SnapshotResponse { vote }))
    }
}

/// Returns whether the term of this vote is low enough for openraft to increment it safely.
fn is_plausible(vote: &Vote) -> bool {
    vote.leader_id.term < NUMBER_MAX
}
