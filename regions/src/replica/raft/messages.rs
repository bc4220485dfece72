//! The requests and answers of the engine (openraft), in the form in which replicas of all releases
//! exchange them.
//!
//! Like the [values](super::encoded) in them, these types are part of the format.

use openraft::raft::{self, AppendError, AppendResult};
use serde::{Deserialize, Serialize};

use crate::id::RaftId;

use super::Types;
use super::encoded::{Entry, LogId, Vote};

/// Entries for a follower. A heartbeat has none.
#[derive(Serialize, Deserialize)]
pub(super) struct AppendEntriesRequest {
    vote: Vote,
    prev_log_id: Option<LogId>,
    entries: Vec<Entry>,
    leader_commit: Option<LogId>,
}

impl From<&raft::AppendEntriesRequest<Types>> for AppendEntriesRequest {
    fn from(request: &raft::AppendEntriesRequest<Types>) -> Self {
        Self {
            vote: request.vote.into(),
            prev_log_id: request.prev_log_id.map(Into::into),
            entries: request.entries.iter().map(Into::into).collect(),
            leader_commit: request.leader_commit.map(Into::into),
        }
    }
}

impl AppendEntriesRequest {
    /// Replaces each entry that changes records by a blank entry. This is for a thin replica, which
    /// keeps no records.
    pub(super) fn drop_records(&mut self) {
        self.entries.iter_mut().for_each(Entry::drop_records);
    }
}

impl From<AppendEntriesRequest> for raft::AppendEntriesRequest<Types> {
    fn from(request: AppendEntriesRequest) -> Self {
        Self {
            vote: request.vote.into(),
            prev_log_id: request.prev_log_id.map(Into::into),
            entries: request.entries.into_iter().map(Into::into).collect(),
            leader_commit: request.leader_commit.map(Into::into),
        }
    }
}

#[derive(Serialize, Deserialize)]
pub(in crate::replica) enum AppendEntriesResponse {
    /// All entries of the request are on the follower's disk.
    Success,
    /// No release sends this variant. It remains so that the later variants keep their numbers.
    PartialSuccess(Option<LogId>),
    /// The follower lacks the entry before those of the request.
    Conflict,
    HigherVote(Vote),
}

impl From<AppendResult<Types>> for AppendEntriesResponse {
    fn from(result: AppendResult<Types>) -> Self {
        match result {
            Ok(_) => Self::Success,
            // The hint is not sent. Without it, the leader finds the last common entry by a binary
            // search.
            Err(AppendError::Conflict { log_id: _, hint: _ }) => Self::Conflict,
            Err(AppendError::HigherVote(vote)) => Self::HigherVote(vote.into()),
        }
    }
}

impl AppendEntriesResponse {
    /// Converts this answer into openraft's result for `request`. Returns `None` if no correct
    /// replica would give this answer.
    pub(super) fn answer_to(
        self,
        request: &raft::AppendEntriesRequest<Types>,
    ) -> Option<AppendResult<Types>> {
        Some(match self {
            Self::Success => Ok(request.last_log_id()),
            Self::PartialSuccess(_) => return None,
            Self::Conflict => Err(AppendError::Conflict {
                log_id: request.prev_log_id?,
                hint: None,
            }),
            Self::HigherVote(vote) => Err(AppendError::HigherVote(vote.into())),
        })
    }
}

/// A request for a vote, or for a pre-vote.
#[derive(Serialize, Deserialize)]
pub(super) struct VoteRequest {
    vote: Vote,
    last_log_id: Option<LogId>,
    /// Whether the leader of the previous term has asked the candidate to take over.
    leadership_transfer: bool,
}

impl From<raft::VoteRequest<Types>> for VoteRequest {
    fn from(request: raft::VoteRequest<Types>) -> Self {
        Self {
            vote: request.vote.into(),
            last_log_id: request.last_log_id.map(Into::into),
            leadership_transfer: request.leadership_transfer_from.is_some(),
        }
    }
}

impl VoteRequest {
    /// Converts this request for openraft, on a voter whose present vote is `own`.
    ///
    /// A transfer of leadership lets the voter vote although its leader's lease has not ended. The
    /// request does not name the leader that asked for the transfer. So the transfer counts only if
    /// the candidate's term directly follows the voter's term. Otherwise a delayed request could
    /// unseat a later leader.
    pub(super) fn for_voter(self, own: Option<super::Vote>) -> raft::VoteRequest<Types> {
        let vote = super::Vote::from(self.vote);
        let has_asked = |own: &super::Vote| {
            self.leadership_transfer
                && vote.leader_id.term.checked_sub(1) == Some(own.leader_id.term)
        };
        raft::VoteRequest {
            vote,
            last_log_id: self.last_log_id.map(Into::into),
            leadership_transfer_from: own.filter(has_asked),
        }
    }
}

#[derive(Serialize, Deserialize)]
pub(super) struct VoteResponse {
    vote: Vote,
    vote_granted: bool,
    last_log_id: Option<LogId>,
}

impl From<raft::VoteResponse<Types>> for VoteResponse {
    fn from(answer: raft::VoteResponse<Types>) -> Self {
        Self {
            vote: answer.vote.into(),
            vote_granted: answer.vote_granted,
            last_log_id: answer.last_log_id.map(Into::into),
        }
    }
}

impl From<VoteResponse> for raft::VoteResponse<Types> {
    fn from(answer: VoteResponse) -> Self {
        Self {
            vote: answer.vote.into(),
            vote_granted: answer.vote_granted,
            last_log_id: answer.last_log_id.map(Into::into),
        }
    }
}

/// The answer to the last part of a snapshot.
#[derive(Serialize, Deserialize)]
pub(in crate::replica) struct SnapshotResponse {
    /// The leader's vote, or a higher one if the snapshot was refused.
    pub(super) vote: Vote,
}

/// A leader's request that the voter `to_node_id` takes over.
#[derive(Serialize, Deserialize)]
pub(super) struct TransferLeaderRequest {
    from_leader: Vote,
    to_node_id: RaftId,
    last_log_id: Option<LogId>,
}

impl From<raft::TransferLeaderRequest<Types>> for TransferLeaderRequest {
    fn from(request: raft::TransferLeaderRequest<Types>) -> Self {
        Self {
            from_leader: (*request.from_leader()).into(),
            to_node_id: *request.to_node_id(),
            last_log_id: request.last_log_id().map(|id| (*id).into()),
        }
    }
}

impl From<TransferLeaderRequest> for raft::TransferLeaderRequest<Types> {
    fn from(request: TransferLeaderRequest) -> Self {
        let last_log_id = request.last_log_id.map(Into::into);
        Self::new(request.from_leader.into(), request.to_node_id, last_log_id)
    }
}

/// Reasons why a voter does not take over.
#[derive(Serialize, Deserialize)]
pub(super) enum TransferLeaderError {
    VoteChanged {
        expected: Vote,
        actual: Vote,
    },
    LogNotFlushed {
        expected: Option<LogId>,
        actual: Option<LogId>,
    },
}

impl From<raft::TransferLeaderError<Types>> for TransferLeaderError {
    fn from(error: raft::TransferLeaderError<Types>) -> Self {
        match error {
            raft::TransferLeaderError::VoteChanged { expected, actual } => Self::VoteChanged {
                expected: expected.into(),
                actual: actual.into(),
            },
            raft::TransferLeaderError::LogNotFlushed { expected, actual } => Self::LogNotFlushed {
                expected: expected.map(Into::into),
                actual: actual.map(Into::into),
            },
        }
    }
}

impl From<TransferLeaderError> for raft::TransferLeaderError<Types> {
    fn from(error: TransferLeaderError) -> Self {
        match error {
            TransferLeaderError::VoteChanged { expected, actual } => Self::VoteChanged {
                expected: expected.into(),
                actual: actual.into(),
            },
            TransferLeaderError::LogNotFlushed { expected, actual } => Self::LogNotFlushed {
                expected: expected.map(Into::into),
                actual: actual.map(Into::into),
            },
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::replica::raft::Vote as EngineVote;

    #[test]
    fn only_a_transfer_from_the_voters_own_term_overrides_the_lease_of_its_leader() {
        let overrides = |own_term, leadership_transfer| {
            let request = VoteRequest {
                vote: EngineVote::new(5, RaftId(2)).into(),
                last_log_id: None,
                leadership_transfer,
            };
            let own = EngineVote::new_committed(own_term, RaftId(1));
            request.for_voter(Some(own)).leadership_transfer_from == Some(own)
        };
        assert!(overrides(4, true));
        assert!(!overrides(4, false) && !overrides(5, true));
    }
}
