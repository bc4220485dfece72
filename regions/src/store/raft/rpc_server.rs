//! The answering end between replicas. Its input comes from another node, so it checks everything
//! before the engine sees it.

use std::collections::BTreeSet;
use std::fmt;
use std::sync::{Arc, Mutex, Once, PoisonError};
use std::time::{Duration, Instant};

use openraft::async_runtime::WatchReceiver as _;
use openraft::errors::RaftError;
use openraft::raft::{AppendEntriesRequest, AppendEntriesResponse, SnapshotResponse, VoteRequest};
use openraft::storage::Snapshot;
use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};
use tokio::sync::watch;

use crate::format::{self, DecodeError, FormatVersion};
use crate::id::{GroupId, RaftId, StartId};
use crate::lease::{Answer, Request};

use super::super::doubts::Doubts;
use super::super::formats::Formats;
use super::super::transport::{RPC_BYTES_MAX, RpcKind};
use super::log::Log;
use super::state::StateMachine;
use super::{LogId, Raft, SnapshotMeta, Types, Vote};

/// The largest snapshot that a replica accepts.
const SNAPSHOT_BYTES_MAX: usize = 256 * 1024 * 1024;
/// The limit for terms and indexes. No correct replica reaches it, and the engine can still count
/// on from below it.
const NUMBER_MAX: u64 = 1 << 60;
/// The most foreign groups that are remembered, so that each is reported only once.
const OTHER_GROUPS_MAX: usize = 16;

/// A call with its group, its sender and its target.
#[derive(Serialize, Deserialize)]
pub(super) struct RpcRequest<T> {
    pub(super) group: GroupId,
    pub(super) from: RaftId,
    pub(super) to: RaftId,
    pub(super) body: T,
}

/// An answer, with the newest format version that the answering replica knows.
#[derive(Serialize, Deserialize)]
pub(super) struct RpcAnswer<T> {
    pub(super) newest: u16,
    /// The start of the answering replica, if it may have lost entries.
    pub(super) doubted: Option<StartId>,
    pub(super) result: Result<T, RpcRefusal>,
}

/// A part of a snapshot. The answer to the last part is the result of installing the snapshot; the
/// other parts have an empty answer.
#[derive(Serialize, Deserialize)]
pub(super) struct SnapshotChunk {
    pub(super) vote: Vote,
    pub(super) meta: SnapshotMeta,
    pub(super) offset: u64,
    pub(super) bytes: Vec<u8>,
    pub(super) last: bool,
}

/// Reasons why a call was refused.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(super) enum RpcRefusal {
    /// The call is for another group. This is the group of the replica.
    WrongGroup(GroupId),
    /// The call is for another replica. This is the id of the replica.
    OtherReplica(RaftId),
    /// The call cannot be decoded, or its contents are not valid.
    Malformed,
    /// A part of a snapshot is missing. The sender must start again.
    OutOfOrder,
    /// This replica has stopped.
    Stopped,
    /// The call has a format version with this number, which this replica does not know.
    OtherVersion(u16),
}

impl fmt::Display for RpcRefusal {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::WrongGroup(group) => write!(f, "the replica belongs to the group {group}"),
            Self::OtherReplica(id) => write!(f, "the replica at this address has the id {id}"),
            Self::Malformed => f.write_str("the call is not valid"),
            Self::OutOfOrder => f.write_str("a part of the snapshot is missing"),
            Self::Stopped => f.write_str("the replica has stopped"),
            Self::OtherVersion(number) => {
                write!(
                    f,
                    "the replica does not know format version {number}; update it"
                )
            }
        }
    }
}

impl std::error::Error for RpcRefusal {}

impl<E> From<RaftError<Types, E>> for RpcRefusal {
    fn from(_: RaftError<Types, E>) -> Self {
        Self::Stopped
    }
}

/// Answers calls from the other replicas.
pub(in super::super) struct RpcServer {
    group: GroupId,
    id: RaftId,
    raft: Raft,
    /// The snapshot that is being received: the leader's vote, the description, and the bytes so
    /// far.
    partial: Mutex<Option<(Vote, SnapshotMeta, Vec<u8>)>>,
    other_groups: Mutex<BTreeSet<GroupId>>,
    formats: Arc<Formats>,
    reported_version: Once,
    /// When the leader was last heard.
    heard_at: watch::Sender<Option<Instant>>,
    log: Log,
    state: StateMachine,
    doubts: Arc<Doubts>,
}

impl RpcServer {
    pub(in super::super) fn new(
        (group, id): (GroupId, RaftId),
        raft: Raft,
        formats: Arc<Formats>,
        (log, state): (Log, StateMachine),
        doubts: Arc<Doubts>,
    ) -> Self {
        Self {
            group,
            id,
            raft,
            partial: Mutex::default(),
            other_groups: Mutex::default(),
            formats,
            reported_version: Once::new(),
            heard_at: watch::Sender::default(),
            log,
            state,
            doubts,
        }
    }

    /// Answers a call. Invalid bytes cause no panic; the answer is then a refusal.
    pub(in super::super) async fn handle(&self, kind: RpcKind, bytes: &[u8]) -> Vec<u8> {
        // The caller can read the version of its call. A caller that wrote a newer version than
        // this replica knows can read all older ones.
        let version = format::version(bytes).unwrap_or_else(|_| FormatVersion::newest());
        match kind {
            RpcKind::Append => self.encode(version, self.append(bytes).await),
            RpcKind::Vote => self.encode(
                version,
                match self.vote_request(bytes) {
                    Ok(request) => self.raft.vote(request).await.map_err(RpcRefusal::from),
                    Err(refusal) => Err(refusal),
                },
            ),
            RpcKind::PreVote => self.encode(
                version,
                match self.vote_request(bytes) {
                    Ok(request) => self.raft.pre_vote(request).await.map_err(RpcRefusal::from),
                    Err(refusal) => Err(refusal),
                },
            ),
            RpcKind::Snapshot => self.encode(version, self.snapshot_chunk(bytes).await),
            RpcKind::TransferLeader => self.encode(
                version,
                match self.open(bytes) {
                    Ok(request) => self
                        .raft
                        .handle_transfer_leader(request)
                        .await
                        .map_err(|_| RpcRefusal::Stopped),
                    Err(refusal) => Err(refusal),
                },
            ),
            RpcKind::Lease => self.encode::<()>(version, Err(RpcRefusal::Malformed)),
        }
    }

    /// Answers a lease request that another replica has passed on.
    pub(in super::super) async fn handle_lease(
        &self,
        bytes: &[u8],
        handle: impl AsyncFnOnce(Request) -> Option<Answer>,
    ) -> Vec<u8> {
        let version = format::version(bytes).unwrap_or_else(|_| FormatVersion::newest());
        let answer = match self.open(bytes) {
            Ok(request) => Ok(handle(request).await),
            Err(refusal) => Err(refusal),
        };
        self.encode(version, answer)
    }

    fn encode<T: Serialize>(
        &self,
        version: FormatVersion,
        result: Result<T, RpcRefusal>,
    ) -> Vec<u8> {
        let answer = RpcAnswer {
            newest: FormatVersion::newest().number(),
            doubted: self.doubts.own(),
            result,
        };
        // The caller cannot decode an empty answer, and so repeats the call.
        format::encode(version, &answer).unwrap_or_default()
    }

    fn open<T: DeserializeOwned>(&self, bytes: &[u8]) -> Result<T, RpcRefusal> {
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
        if to != self.id {
            return Err(RpcRefusal::OtherReplica(self.id));
        }
        // The engine would log an error for each call, many times a second.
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
    fn report(&self, group: GroupId, from: RaftId) {
        let mut other_groups = self
            .other_groups
            .lock()
            .unwrap_or_else(PoisonError::into_inner);
        if other_groups.len() < OTHER_GROUPS_MAX && other_groups.insert(group) {
            tracing::error!(ours = %self.group, theirs = %group, %from, "a replica of another Raft group calls this one; the region has formed twice, or an address is wrong");
        }
    }

    fn vote_request(&self, bytes: &[u8]) -> Result<VoteRequest<Types>, RpcRefusal> {
        let request: VoteRequest<Types> = self.open(bytes)?;
        if is_plausible(&request.vote) {
            Ok(request)
        } else {
            Err(RpcRefusal::Malformed)
        }
    }

    async fn append(&self, bytes: &[u8]) -> Result<AppendEntriesResponse<Types>, RpcRefusal> {
        let request: AppendEntriesRequest<Types> = self.open(bytes)?;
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
        let answer = self.raft.append_entries(request).await?;
        self.heard_at.send_replace(Some(Instant::now()));
        Ok(answer)
    }

    /// Returns whether a leader was heard within this time.
    pub(in super::super) fn has_heard_within(&self, time: Duration) -> bool {
        self.heard_at
            .borrow()
            .is_some_and(|at| at.elapsed() <= time)
    }

    /// Returns a receiver that is notified when a leader is heard.
    pub(in super::super) fn watch_heard(&self) -> watch::Receiver<Option<Instant>> {
        self.heard_at.subscribe()
    }

    /// Returns whether the log of the present leader lacks an entry that this replica has applied.
    /// So the group has lost committed entries.
    fn contradicts(&self, request: &AppendEntriesRequest<Types>) -> bool {
        let theirs = request.entries.iter().map(|entry| &entry.log_id);
        let Some(applied) = self.state.last_applied() else {
            return false;
        };
        let is_other = |theirs: &LogId| {
            // An entry that was purged here is another one if its leader is newer than the last.
            let ours = self.log.id_at(theirs.index);
            theirs.index <= applied.index && ours.map_or(*theirs > applied, |ours| ours != *theirs)
        };
        self.log.vote() <= Some(request.vote)
            && request.prev_log_id.iter().chain(theirs).any(is_other)
    }

    async fn snapshot_chunk(
        &self,
        bytes: &[u8],
    ) -> Result<Option<SnapshotResponse<Types>>, RpcRefusal> {
        let SnapshotChunk {
            vote,
            meta,
            offset,
            bytes,
            last,
        } = self.open(bytes)?;
        if !is_plausible(&vote) {
            return Err(RpcRefusal::Malformed);
        }
        let whole = {
            let mut partial = self.partial.lock().unwrap_or_else(PoisonError::into_inner);
            let mut so_far = match partial.take() {
                _ if offset == 0 => Vec::new(),
                Some((of, same, so_far))
                    if of == vote && same == meta && so_far.len() as u64 == offset =>
                {
                    so_far
                }
                _ => return Err(RpcRefusal::OutOfOrder),
            };
            if so_far.len() + bytes.len() > SNAPSHOT_BYTES_MAX {
                return Err(RpcRefusal::Malformed);
            }
            so_far.extend_from_slice(&bytes);
            if !last {
                *partial = Some((vote, meta, so_far));
                return Ok(None);
            }
            so_far
        };
        // Installing bytes that cannot be decoded would stop this replica, so they are refused
        // here.
        if super::super::region_state::RegionState::restore(&whole, crate::lease::Time::default())
            .is_err()
        {
            return Err(RpcRefusal::Malformed);
        }
        let snapshot = Snapshot {
            meta,
            snapshot: whole.into(),
        };
        Ok(Some(
            self.raft
                .install_full_snapshot(vote, snapshot)
                .await
                .map_err(|_| RpcRefusal::Stopped)?,
        ))
    }
}

/// Returns whether the term of this vote is low enough for the engine to count on from it.
fn is_plausible(vote: &Vote) -> bool {
    vote.leader_id.term < NUMBER_MAX
}
