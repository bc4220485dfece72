//! Answers lease requests on the region's leader. Also passes lease and record requests on from a
//! follower to the leader.

use std::slice;
use std::time::Duration;

use crate::lease::{Answer, Decision, Reply, Request};
use crate::records::{RecordAnswer, RecordRequest};
use crate::replica::error::ProposeError;
use crate::replica::handle::Replica;
use crate::replica::raft::remote_replica::RemoteReplica;
use crate::replica::raft::rpc_server::Relayed;
use crate::upgrade;
use quorate_protocol::controller::Role;

/// Time limit for a lease request that another replica has passed on.
const RELAY_TIMEOUT: Duration = Duration::from_secs(1);
/// Time limit for a record request that was passed on. Such a request may wait for a checkpoint.
const RELAY_RECORDS_TIMEOUT: Duration = Duration::from_secs(5);

impl Replica {
    /// Answers `request` as the region's leader. Decides by this replica's clock, and proposes a
    /// log entry if the answer needs one.
    ///
    /// # Errors
    ///
    /// [`ProposeError`] says whether the request may still be applied.
    ///
    /// # Cancel safety
    ///
    /// If this future is dropped, the operation may have reached the log or not.
    pub async fn handle_request(
        &self,
        request: &Request,
        timeout: Duration,
    ) -> Result<Answer, ProposeError> {
        let mut answers = self
            .handle_requests(slice::from_ref(request), timeout)
            .await?;
        answers.pop().unwrap_or(Err(ProposeError::Unknown))
    }

    /// Answers like [`handle_request`](Self::handle_request), for all requests of one message. They
    /// share a log entry. The outer error says that this replica does not lead.
    pub(crate) async fn handle_requests(
        &self,
        requests: &[Request],
        timeout: Duration,
    ) -> Result<Vec<Result<Answer, ProposeError>>, ProposeError> {
        self.check_leads()?;
        // Refuse promises and grants while a replica may have lost log entries. Otherwise the
        // leader could promise what a lost entry had promised to another process.
        let was_doubted = !self.doubted_starts().is_empty();
        let mut ops = Vec::new();
        // `None` marks a request whose reply is the outcome of its operation in `ops`.
        let replies: Vec<_> = self.inner.state.with(|region_state, now| {
            let decide = |request: &Request| {
                if was_doubted && request.kind.is_vote() {
                    return Some(Err(ProposeError::Doubtful));
                }
                match region_state.decide(request, now) {
                    Decision::Answer(reply) => Some(Ok(reply)),
                    Decision::Propose(op) => {
                        ops.push(op);
                        None
                    }
                }
            };
            requests.iter().map(decide).collect()
        });
        let mut outcomes = match self.propose(ops, timeout).await {
            Err(error @ ProposeError::NotLeader(_)) => return Err(error),
            outcomes => outcomes.map(Vec::into_iter),
        };
        let is_doubted = !self.doubted_starts().is_empty();
        let answer = |(request, reply): (&Request, Option<Result<_, _>>)| {
            let mut reply = reply.unwrap_or_else(|| {
                let outcome = outcomes.as_mut().map_err(|error| error.clone())?.next();
                let outcome = outcome.filter(|_| !(is_doubted && request.kind.is_vote()));
                outcome.map(Reply::Outcome).ok_or(ProposeError::Unknown)
            })?;
            if let Reply::Members { voters, .. } | Reply::SameMembers { voters, .. } = &mut reply {
                *voters = self.voters();
            }
            Ok(self.read(|acceptor, _, _| Answer::new(acceptor, request, reply)))
        };
        Ok(requests.iter().zip(replies).map(answer).collect())
    }

    /// Passes a request on to the leader of the region, for a node that cannot reach the leader.
    /// Returns `None` if there is no answer within `timeout`, in which case the region may still
    /// have handled the request.
    pub async fn relay(&self, request: &Request, timeout: Duration) -> Option<Answer> {
        let request = Relayed::Lease(request.clone());
        self.leader()?.relay(&request, timeout).await
    }

    /// As [`relay`](Self::relay), for a record request.
    ///
    /// # Errors
    ///
    /// [`ProposeError::Unknown`] without an answer.
    pub async fn relay_records(
        &self,
        request: RecordRequest,
        timeout: Duration,
    ) -> Result<RecordAnswer, ProposeError> {
        let leader = self.leader().ok_or(ProposeError::Unknown)?;
        let answer = leader.relay(&Relayed::Records(request), timeout).await;
        answer.ok_or(ProposeError::Unknown)
    }

    /// Answers a request that another replica has passed on.
    pub(in crate::replica) async fn handle_relayed(&self, bytes: &[u8]) -> Vec<u8> {
        let server = &self.inner.rpc_server;
        match server.open_relayed(bytes) {
            (version, Ok(Relayed::Lease(request))) => {
                let mut answer = None;
                if !upgrade::bars(version, self.format_version(), slice::from_ref(&request)) {
                    answer = self.handle_request(&request, RELAY_TIMEOUT).await.ok();
                }
                server.encode(version, Ok(answer))
            }
            (version, Ok(Relayed::Records(request))) => {
                let answer = self.handle_records(request, RELAY_RECORDS_TIMEOUT).await;
                server.encode(version, Ok(answer.ok()))
            }
            (version, Err(refusal)) => server.encode::<()>(version, Err(refusal)),
        }
    }

    /// Fails unless this replica believes that it leads.
    pub(crate) fn check_leads(&self) -> Result<(), ProposeError> {
        match self.role() {
            Role::Leader => Ok(()),
            Role::Follower { leader } | Role::Learner { leader } => {
                Err(ProposeError::NotLeader(leader))
            }
            Role::Stopped(cause) => Err(ProposeError::Stopped(cause)),
        }
    }

    /// Returns a client for the leader that this replica follows.
    pub(in crate::replica) fn leader(&self) -> Option<RemoteReplica> {
        let status = self.status();
        let (Role::Follower { leader } | Role::Learner { leader }) = status.role else {
            return None;
        };
        let leader = leader?;
        let (id, _) = status.voters.iter().find(|(_, node)| **node == leader)?;
        Some(self.inner.network.remote(*id, &leader))
    }
}
