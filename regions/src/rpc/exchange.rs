//! The kinds of messages that a node sends to a region: about leases, about records, and about
//! changes of the set of regions.

use std::time::Duration;

use quorate::{ActorRef, CallError};
use serde::Serialize;
use serde::de::DeserializeOwned;

use crate::format::FormatVersion;
use crate::lease::{
    Answer, ChangeReply, ChangeRequest, Outcome, Refusal, Reply, Request, RequestKind,
};
use crate::records::{RecordAnswer, RecordOp, RecordRequest};
use crate::replica::ProposeError;

use super::own_leader::OwnLeader;
use super::voter::{LeaseReply, Voter};

/// A message to a region's leader, which may be repeated.
pub(super) trait Exchange: Serialize + Sync {
    type Answer: DeserializeOwned + Send + 'static;

    /// Returns whether leases may expire if the answer is late. Such messages are few, so they wait
    /// neither for other requests nor for a leader that seems to be merely slow.
    fn is_urgent(&self) -> bool;

    /// Returns the size of the states that the message carries.
    fn bytes(&self) -> usize;

    /// Returns whether the answer comes from another Raft group than the message is for. A region
    /// has a second group if it has formed twice by mistake, or while the nodes of a replaced group
    /// still run (L28).
    fn is_wrong_group(answer: &Self::Answer) -> bool;

    /// Returns whether each request of the message has its answer.
    fn is_complete(answer: &Self::Answer) -> bool;

    /// Returns the answer of this node's own replica, and the format that it writes. Returns `None`
    /// if the message must take the way through the replica's [`Voter`].
    fn ask_directly(
        &self,
        _: &OwnLeader,
        _timeout: Duration,
    ) -> impl Future<Output = Option<(Result<Self::Answer, ProposeError>, FormatVersion)>> + Send
    {
        std::future::ready(None)
    }

    /// Sends the encoded message.
    fn send(
        voter: &ActorRef<Voter>,
        bytes: &[u8],
        relay: bool,
        timeout: Duration,
    ) -> impl Future<Output = Result<LeaseReply, CallError>> + Send;
}

impl Exchange for [Request] {
    type Answer = Vec<Option<Answer>>;

    fn is_urgent(&self) -> bool {
        let mut kinds = self.iter().map(|request| &request.kind);
        kinds.any(|kind| matches!(kind, RequestKind::Renew | RequestKind::List))
    }

    fn bytes(&self) -> usize {
        let bytes = |request: &Request| match &request.kind {
            RequestKind::Save {
                state: Some(state), ..
            } => state.bytes.len(),
            _ => 0,
        };
        self.iter().map(bytes).sum()
    }

    fn is_wrong_group(answers: &Self::Answer) -> bool {
        let mut replies = answers.iter().flatten().map(|answer| &answer.reply);
        replies.any(|it| matches!(it, Reply::Outcome(Outcome::Refused(Refusal::WrongGroup(_)))))
    }

    fn is_complete(answers: &Self::Answer) -> bool {
        answers.iter().all(Option::is_some)
    }

    async fn send(
        voter: &ActorRef<Voter>,
        bytes: &[u8],
        relay: bool,
        timeout: Duration,
    ) -> Result<LeaseReply, CallError> {
        voter.lease(bytes, relay).timeout(timeout).await
    }
}

impl Exchange for RecordRequest {
    /// `None` if the region writes a format that lacks the request.
    type Answer = Option<RecordAnswer>;

    fn is_urgent(&self) -> bool {
        false
    }

    fn bytes(&self) -> usize {
        self.ops.iter().map(RecordOp::size).sum()
    }

    fn is_wrong_group(answer: &Self::Answer) -> bool {
        answer
            .iter()
            .any(|it| matches!(it.replies, Err(Refusal::WrongGroup(_))))
    }

    fn is_complete(answer: &Self::Answer) -> bool {
        answer.is_some()
    }

    async fn ask_directly(
        &self,
        leader: &OwnLeader,
        timeout: Duration,
    ) -> Option<(Result<Self::Answer, ProposeError>, FormatVersion)> {
        let replica = leader.for_request(self)?;
        let answer = replica.handle_records(self.clone(), timeout).await;
        Some((answer.map(Some), replica.format_version()))
    }

    async fn send(
        voter: &ActorRef<Voter>,
        bytes: &[u8],
        relay: bool,
        timeout: Duration,
    ) -> Result<LeaseReply, CallError> {
        voter.records(bytes, relay).timeout(timeout).await
    }
}

impl Exchange for ChangeRequest {
    /// `None` if the region writes a format that lacks the request.
    type Answer = Option<ChangeReply>;

    fn is_urgent(&self) -> bool {
        false
    }

    fn bytes(&self) -> usize {
        0
    }

    fn is_wrong_group(answer: &Self::Answer) -> bool {
        matches!(answer, Some(ChangeReply::Refused(Refusal::WrongGroup(_))))
    }

    fn is_complete(answer: &Self::Answer) -> bool {
        answer.is_some()
    }

    async fn send(
        voter: &ActorRef<Voter>,
        bytes: &[u8],
        _relay: bool,
        timeout: Duration,
    ) -> Result<LeaseReply, CallError> {
        voter.change(bytes).timeout(timeout).await
    }
}
