//! Answers lease requests on the region's leader. Also passes lease and record requests on from a
//! follower to the leader.

use std::slice;
use std::time::Duration;

use crate::format::FormatVersion;
use crate::id::{ResourceId, Scope};
use crate::lease::{Acceptor, Answer, Decision, Reply, Request, RequestKind, Seq};
use crate::records::{MARKER_SHAPE, RecordAnswer, RecordRequest};
use crate::replica::error::ProposeError;
use crate::replica::handle::Replica;
use crate::replica::raft::remote_replica::RemoteReplica;
use crate::replica::raft::rpc_server::Relayed;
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
            .handle_requests(FormatVersion::newest(), slice::from_ref(request), timeout)
            .await?;
        answers.pop().unwrap_or(Err(ProposeError::Unknown))
    }

    /// Answers like [`handle_request`](Self::handle_request), for all requests of one message in
    /// the format `version`. They share a log entry. The outer error says that this replica does
    /// not lead.
    pub(crate) async fn handle_requests(
        &self,
        version: FormatVersion,
        requests: &[Request],
        timeout: Duration,
    ) -> Result<Vec<Result<Answer, ProposeError>>, ProposeError> {
        self.check_leads()?;
        // A node that knows only format 1 must not get the lease of a shard whose keys have
        // records. It could not run that shard, and would keep other nodes from running it (K14).
        let is_old = version < FormatVersion::RECORDS && version < self.format_version();
        // Before format 3, refuse votes about adding or removing a region. A replica of an earlier
        // release would refuse such a vote when it applies the entry, while this replica counts it.
        let has_old_replicas = self.format_version() < FormatVersion::CHANGES;
        // Refuse the leases of actors to nodes that could not handle the actors' data (K18). A node
        // older than format 4 does not know the rows of tables, and would lose them when it moves
        // records to another store. A node older than format 6 does not know durable calls. For a
        // regional name, the ban begins as soon as this region writes the format. For a global
        // name, it begins only when this region has stored the proof that all regions write it.
        let is_global = |it: &ResourceId| it.scope == Scope::Global;
        let (mut bars_regional, mut bars_global) = (false, false);
        for format in FormatVersion::BARRING {
            if version < format && self.format_version() >= format {
                bars_regional = true;
                bars_global |= requests.iter().filter_map(wanted).any(is_global)
                    && !self.lacks_format_proof(format).await;
            }
        }
        let needs_format = |it: &ResourceId| {
            it.scope.kind().is_some()
                && if is_global(it) {
                    bars_global
                } else {
                    bars_regional
                }
        };
        let is_barred = |acceptor: &Acceptor, request: &Request| {
            (is_old && wants_marked_shard(acceptor, request))
                || wanted(request).is_some_and(needs_format)
                || (has_old_replicas && proposes_other_regions(acceptor, request))
        };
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
                if is_barred(&region_state.acceptor, request) {
                    return Some(Err(ProposeError::OldFormat));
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
            self.read(|acceptor, _, _| {
                // Check again: an earlier log entry, which was not applied at the first check, may
                // have saved the marker that says that the shard has records.
                if is_barred(acceptor, request) {
                    return Err(ProposeError::OldFormat);
                }
                Ok(Answer::new(acceptor, request, reply))
            })
        };
        Ok(requests.iter().zip(replies).map(answer).collect())
    }

    /// Passes a request on to the leader of the region, for a node that cannot reach the leader.
    /// Returns `None` if there is no answer within `timeout`, in which case the region may still
    /// have handled the request.
    pub async fn relay(&self, request: &Request, timeout: Duration) -> Option<Answer> {
        self.relay_in(FormatVersion::newest(), request, timeout)
            .await
    }

    /// As [`relay`](Self::relay), for a request that has arrived in this version.
    pub(crate) async fn relay_in(
        &self,
        version: FormatVersion,
        request: &Request,
        timeout: Duration,
    ) -> Option<Answer> {
        let version = version.min(self.format_version());
        let request = Relayed::Lease(request.clone());
        self.leader()?.relay(version, &request, timeout).await
    }

    /// As [`relay`](Self::relay), for a record request.
    ///
    /// # Errors
    ///
    /// [`ProposeError::OldFormat`], or [`ProposeError::Unknown`] without an answer.
    pub async fn relay_records(
        &self,
        request: RecordRequest,
        timeout: Duration,
    ) -> Result<RecordAnswer, ProposeError> {
        let (leader, version) = (
            self.leader().ok_or(ProposeError::Unknown)?,
            self.format_version(),
        );
        if version < request.format() {
            return Err(ProposeError::OldFormat);
        }
        let answer = leader
            .relay(version, &Relayed::Records(request), timeout)
            .await;
        answer.ok_or(ProposeError::Unknown)
    }

    /// Answers a request that another replica has passed on.
    pub(in crate::replica) async fn handle_relayed(&self, bytes: &[u8]) -> Vec<u8> {
        let server = &self.inner.rpc_server;
        match server.open_relayed(bytes) {
            (version, Ok(Relayed::Lease(mut request))) => {
                let seq = request.seq;
                // The relaying replica decodes the answer, and may not know `Reply::SameMembers`.
                // In this request, `seq` holds the digest of the member table that the sender has.
                // Clear it, so that the answer lists all members.
                if request.kind == RequestKind::Members {
                    request.seq = Seq::default();
                }
                let answers = self
                    .handle_requests(version, &[request], RELAY_TIMEOUT)
                    .await;
                let answer = answers.ok().and_then(|mut it| it.pop()?.ok());
                server.encode(version, Ok(answer.map(|it| Answer { seq, ..it })))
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
    fn leader(&self) -> Option<RemoteReplica> {
        let status = self.status();
        let (Role::Follower { leader } | Role::Learner { leader }) = status.role else {
            return None;
        };
        let leader = leader?;
        let (id, _) = status.voters.iter().find(|(_, node)| **node == leader)?;
        Some(self.inner.network.remote(*id, &leader))
    }
}

/// Returns the resource of a request that asks for a lease, and `None` for any other request.
fn wanted(request: &Request) -> Option<&ResourceId> {
    match &request.kind {
        RequestKind::Prepare { resource, .. }
        | RequestKind::Accept { resource, .. }
        | RequestKind::Claim { resource, .. } => Some(resource),
        _ => None,
    }
}

/// Returns whether the request asks for the lease of a shard whose keys have records.
fn wants_marked_shard(acceptor: &Acceptor, request: &Request) -> bool {
    let state = wanted(request).and_then(|it| acceptor.saved(it)?.state.as_ref());
    state.is_some_and(|state| state.shape == MARKER_SHAPE)
}

/// Returns whether the request asks for a vote about the addition or the removal of a region.
fn proposes_other_regions(acceptor: &Acceptor, request: &Request) -> bool {
    let RequestKind::ProposeConfig { config, .. } = &request.kind else {
        return false;
    };
    let sets = config.as_ref().zip(acceptor.config());
    sets.is_some_and(|(next, current)| next.resizes(current))
}
