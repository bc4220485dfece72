//! The actor that answers for this node's region: lease and record requests of all nodes, Raft
//! messages of the other replicas, and formation requests.
//!
//! Each request goes to the replica in a task of its own, so that a slow disk does not delay the
//! next request. If too many requests are under way, further requests are refused at once.

use std::sync::Arc;
use std::time::Duration;

use futures_util::future::join_all;
use quorate::host::erased;
use quorate::prelude::*;
use tokio::sync::{OwnedSemaphorePermit, Semaphore, mpsc, watch};

use crate::format::{self, FormatVersion};
use crate::formation::{FormationRequest, RegionView};
use crate::id::{MemberName, NodeName, ProcessId, RaftId, RaftNode, ResourceId};
use crate::lease::{
    Answer, ChangeReply, ConfigVote, OPS_MAX, Request, RequestKind, SettleProgress,
};
use crate::os::wall_clock;
use crate::records::{RecordOp, RecordRequest, WallTime};
use crate::replica::{Admission, ProposeError, RaftGroupError, Replica, RpcKind};
use crate::upgrade;

use super::{HeardClock, HeardClocks};

/// The most requests under way. Leases, records and Raft messages each have this limit.
const IN_FLIGHT_MAX: usize = 1_024;

/// The most formation requests that wait for the *controller*, the task that forms this node's
/// region.
pub(crate) const FORMATION_CALLS_MAX: usize = 256;
/// Time limit for the log entries that add a node to the group.
const ADMIT_TIMEOUT: Duration = Duration::from_secs(2);

/// The name under which each node registers its voter.
pub(crate) static VOTER: Name<Voter> = Name::new("quorate.voter");

/// This node's replica; `None` until it has started.
pub(crate) type OwnReplica = watch::Receiver<Option<Replica>>;

/// The answer to lease requests, or to a record request.
#[message]
pub(crate) enum LeaseReply {
    /// The region's answers.
    Answer {
        /// The encoded answers, in the order and the format version of the requests. A request
        /// without an answer may have been handled.
        bytes: Vec<u8>,
        /// The newest format version that all voters of the region read.
        reads: u16,
    },
    /// This replica is not the leader. The address is the leader's, if it is known.
    NotLeader(Option<String>),
    /// The region cannot answer now. The caller may try again.
    Unavailable,
    /// The requests cannot be decoded, or they are too many.
    Malformed,
    /// The caller has used another node's process id, or wants regional data of another region.
    Denied,
}

/// The answer to a Raft message.
#[message]
pub(crate) enum RaftReply {
    /// The replica's answer.
    Answer(Vec<u8>),
    /// This node has no replica yet, or too many requests are under way.
    Unavailable,
    /// The kind of the message is not known.
    Malformed,
    /// The caller belongs to another region.
    Denied,
}

/// The leader's answer to a node that wants to join the group.
#[message]
pub(crate) enum JoinReply {
    /// The id for the node's new replica.
    Assigned(u64),
    /// The replica is a voter.
    Voter,
    /// The replica is a learner. It becomes a voter when the group has a vacancy.
    Learner,
    /// The node cannot join, for this reason.
    Refused(String),
    /// This node cannot answer now. The caller may ask again, or ask another node.
    Unavailable,
}

/// The wall clock of a node.
#[message]
pub(crate) struct TimeReply {
    /// Milliseconds since 1970.
    pub(crate) millis: u64,
    pub(crate) node: String,
    /// The names and addresses of the voters of the node's region.
    pub(crate) voters: Vec<(String, String)>,
}

/// A formation request from another node, for the controller.
pub(crate) struct FormationCall {
    pub(crate) request: FormationRequest,
    pub(crate) reply: ReplyPort<Vec<u8>>,
}

/// The arguments of the actor, which are the same after each restart.
#[derive(Clone)]
pub(crate) struct VoterConfig {
    /// This node.
    pub(crate) own: MemberName,
    pub(crate) replica: OwnReplica,
    /// Time limit for a request to the region.
    pub(crate) timeout: Duration,
    /// The number of voters that the region should have.
    pub(crate) voters_max: usize,
    pub(crate) formation: mpsc::Sender<FormationCall>,
    /// The region's progress in settling after a change of the regions, while this node leads.
    pub(crate) progress: watch::Receiver<Option<SettleProgress>>,
    pub(crate) clocks: HeardClocks,
}

/// Answers for this node's region.
#[actor(mailbox = 1024)]
pub(crate) struct Voter {
    config: VoterConfig,
    lease_permits: Arc<Semaphore>,
    record_permits: Arc<Semaphore>,
    /// A separate limit for Raft messages. Otherwise lease requests that wait for a leader could
    /// use up all permits, and so prevent that leader's election.
    raft_permits: Arc<Semaphore>,
}

#[actor(name = "quorate-regions::Voter")]
impl Voter {
    #[init]
    fn new(config: VoterConfig) -> Self {
        Self {
            config,
            lease_permits: Arc::new(Semaphore::new(IN_FLIGHT_MAX)),
            record_permits: Arc::new(Semaphore::new(IN_FLIGHT_MAX)),
            raft_permits: Arc::new(Semaphore::new(IN_FLIGHT_MAX)),
        }
    }

    /// Handles an encoded list of lease requests. A node can act for its own processes only.
    ///
    /// With `relay`, a replica that does not lead passes the requests on to the leader, which the
    /// caller cannot reach.
    pub(crate) fn lease(&mut self, requests: &[u8], relay: bool, reply: ReplyPort<LeaseReply>) {
        let requests = format::decode::<Vec<Request>>(requests).ok();
        let Some((version, requests)) = requests.filter(|(_, all)| all.len() <= OPS_MAX) else {
            return reply.send(LeaseReply::Malformed);
        };
        if !self.caller(&reply).is_some_and(|caller| {
            let own = ProcessId::new(&caller, 0);
            requests.iter().all(|it| {
                it.process.is_of_the_node_of(own) && may_access(&caller, saved_state_of(&it.kind))
            })
        }) {
            return reply.send(LeaseReply::Denied);
        }
        let Some((replica, permit)) = self.acquire(&self.lease_permits) else {
            return reply.send(LeaseReply::Unavailable);
        };
        let timeout = self.config.timeout;
        tokio::spawn(erased(async move {
            reply.send(answer(&replica, version, &requests, relay, timeout).await);
            drop(permit);
        }));
    }

    /// Handles an encoded record request of a member, with `relay` as for leases. The answer is an
    /// `Option<RecordAnswer>`.
    pub(crate) fn records(&mut self, request: &[u8], relay: bool, reply: ReplyPort<LeaseReply>) {
        let Some(caller) = self.caller(&reply) else {
            return reply.send(LeaseReply::Denied);
        };
        let Ok((version, request)) = format::decode::<RecordRequest>(request) else {
            return reply.send(LeaseReply::Malformed);
        };
        let mut shards = request.ops.iter().map(records_of);
        if !shards.all(|shard| may_access(&caller, shard)) {
            return reply.send(LeaseReply::Denied);
        }
        let Some((replica, permit)) = self.acquire(&self.record_permits) else {
            return reply.send(LeaseReply::Unavailable);
        };
        let timeout = self.config.timeout;
        tokio::spawn(erased(async move {
            reply.send(answer_records(&replica, version, request, relay, timeout).await);
            drop(permit);
        }));
    }

    /// Handles a Raft message from another replica of the group.
    pub(crate) fn raft(&mut self, kind: u8, body: Vec<u8>, reply: ReplyPort<RaftReply>) {
        if !self.is_from_own_region(&reply) {
            return reply.send(RaftReply::Denied);
        }
        let Some(kind) = RpcKind::from_code(kind) else {
            return reply.send(RaftReply::Malformed);
        };
        let Some((replica, permit)) = self.acquire(&self.raft_permits) else {
            return reply.send(RaftReply::Unavailable);
        };
        tokio::spawn(erased(async move {
            reply.send(RaftReply::Answer(replica.handle_rpc(kind, &body).await));
            drop(permit);
        }));
    }

    /// Handles a formation request from a node of the same region. Request and answer are encoded.
    pub(crate) fn formation(&mut self, request: Vec<u8>, reply: ReplyPort<Vec<u8>>) {
        if self.is_from_own_region(&reply)
            && let Ok((_, request)) = format::decode::<FormationRequest>(&request)
        {
            // If the controller is overloaded, the request is dropped. The dropped reply port
            // reports that to the caller.
            drop(
                self.config
                    .formation
                    .try_send(FormationCall { request, reply }),
            );
        }
    }

    /// Handles a node that wants to join this group. Without an `id` it asks for one; with an `id`
    /// it asks for that replica to become a voter.
    pub(crate) fn join(
        &mut self,
        group: String,
        name: String,
        address: String,
        id: Option<u64>,
        reply: ReplyPort<JoinReply>,
    ) {
        let (Some((replica, permit)), Ok(name)) =
            (self.acquire_for(&group, &reply), NodeName::new(&name))
        else {
            return self.refuse_join(reply);
        };
        let (node, voters_max) = (RaftNode { name, address }, self.config.voters_max);
        tokio::spawn(erased(async move {
            reply.send(join(&replica, node, id.map(RaftId), voters_max).await);
            drop(permit);
        }));
    }

    /// Handles a node that asks for the id of a thin replica (one without records) in this group.
    pub(crate) fn thin_id(&mut self, group: String, reply: ReplyPort<JoinReply>) {
        let Some((replica, permit)) = self.acquire_for(&group, &reply) else {
            return self.refuse_join(reply);
        };
        tokio::spawn(erased(async move {
            let id = replica.assign_id(ADMIT_TIMEOUT).await.map(RaftId::thin);
            reply.send(id.map_or(JoinReply::Unavailable, |id| JoinReply::Assigned(id.0)));
            drop(permit);
        }));
    }

    /// Returns the region's encoded state; empty before the region has formed, and while this
    /// replica has no leader.
    pub(crate) fn view(&mut self) -> Vec<u8> {
        let replica = self.config.replica.borrow();
        let view = replica
            .as_ref()
            .filter(|replica| replica.is_led())
            .and_then(view);
        view.and_then(|view| format::encode(FormatVersion::OLDEST, &view).ok())
            .unwrap_or_default()
    }

    /// Returns this node's time and voters; `None` without a leader, as the voters may be outdated.
    pub(crate) fn time(&mut self) -> Option<TimeReply> {
        let replica = self.config.replica.borrow();
        let status = replica.as_ref().filter(|it| it.is_led())?.status();
        let voters = status.voters.into_values();
        Some(TimeReply {
            millis: WallTime::from(wall_clock::now()).0,
            node: self.config.own.node.to_string(),
            voters: voters.map(|it| (it.name.to_string(), it.address)).collect(),
        })
    }

    /// Returns this node's readings of the voters' clocks, for a node that cannot reach all voters.
    pub(crate) fn heard_clocks(&mut self) -> Vec<HeardClock> {
        (self.config.clocks)()
    }

    /// Handles an encoded request of a member about a change of the regions. The answer is an
    /// `Option<ChangeReply>`.
    pub(crate) fn change(&mut self, request: &[u8], reply: ReplyPort<LeaseReply>) {
        if self.caller(&reply).is_none() {
            return reply.send(LeaseReply::Denied);
        }
        let Ok((version, request)) = format::decode(request) else {
            return reply.send(LeaseReply::Malformed);
        };
        let Some((replica, permit)) = self.acquire(&self.record_permits) else {
            return reply.send(LeaseReply::Unavailable);
        };
        let (timeout, progress) = (self.config.timeout, *self.config.progress.borrow());
        tokio::spawn(erased(async move {
            let mut answer = replica.handle_change(request, timeout).await;
            if let Ok(ChangeReply::Report(report)) = &mut answer {
                report.progress = progress;
            }
            reply.send(optional(&replica, version, answer));
            drop(permit);
        }));
    }

    /// Returns the node that calls. `None` for a cast, which does not say who sent it.
    fn caller<T>(&self, reply: &ReplyPort<T>) -> Option<MemberName> {
        if !reply.is_call() {
            return None;
        }
        match reply.peer() {
            None => Some(self.config.own.clone()),
            Some(node) => node.name.parse().ok(),
        }
    }

    fn is_from_own_region<T>(&self, reply: &ReplyPort<T>) -> bool {
        let caller = self.caller(reply);
        caller.is_some_and(|caller| caller.region == self.config.own.region)
    }

    fn acquire(&self, to: &Arc<Semaphore>) -> Option<(Replica, OwnedSemaphorePermit)> {
        let replica = self.config.replica.borrow().clone()?;
        Some((replica, Arc::clone(to).try_acquire_owned().ok()?))
    }

    /// Returns the replica and a permit for a node of this region that wants to join `group`.
    /// Returns `None` if this replica is in another group, because it cannot answer for `group`.
    fn acquire_for(
        &self,
        group: &str,
        reply: &ReplyPort<JoinReply>,
    ) -> Option<(Replica, OwnedSemaphorePermit)> {
        let replica = self.acquire(&self.lease_permits);
        replica.filter(|(it, _)| it.group().to_string() == group && self.is_from_own_region(reply))
    }

    fn refuse_join(&self, reply: ReplyPort<JoinReply>) {
        let refusal = if self.is_from_own_region(&reply) {
            JoinReply::Unavailable
        } else {
            JoinReply::Refused("it belongs to another region".to_owned())
        };
        reply.send(refusal);
    }
}

/// Returns whether a node may read and write the data of a resource. The data of a regional name is
/// for the nodes of its own region only.
pub(super) fn may_access(caller: &MemberName, resource: Option<&ResourceId>) -> bool {
    let region = resource.and_then(|it| it.scope.region());
    region.is_none_or(|region| *region == caller.region)
}

/// Returns the singleton whose saved state a request reads or writes.
fn saved_state_of(request: &RequestKind) -> Option<&ResourceId> {
    match request {
        RequestKind::Load(resource)
        | RequestKind::Save { resource, .. }
        | RequestKind::Relabel { resource, .. } => Some(resource),
        _ => None,
    }
}

/// Returns the shard whose records an operation reads or writes.
pub(super) fn records_of(op: &RecordOp) -> Option<&ResourceId> {
    match op {
        RecordOp::Read(shard, ..) | RecordOp::Write(shard, ..) => Some(shard),
        RecordOp::Shards(_) | RecordOp::Barrier | RecordOp::OrderEntries => None,
    }
}

/// Returns the region's state. After a change of the regions, each region must *settle*, by
/// importing the data of the others. Until then, its vote on the next configuration is hidden, so
/// that no region's Raft group is replaced meanwhile (L37).
fn view(replica: &Replica) -> Option<RegionView> {
    replica.read(|acceptor, _, _| {
        let mut view = RegionView::of(acceptor)?;
        if acceptor.settling().is_some() {
            view.vote = ConfigVote::default();
        }
        Some(view)
    })
}

async fn answer(
    replica: &Replica,
    version: FormatVersion,
    requests: &[Request],
    relay: bool,
    timeout: Duration,
) -> LeaseReply {
    let answers_itself = relay || replica.check_leads().is_ok();
    if answers_itself && upgrade::bars(version, replica.format_version(), requests) {
        // Only an `Answer` tells the sender the newer format version (K14).
        return encoded(replica, version, &vec![None::<Answer>; requests.len()]);
    }
    // An operation without an answer may have been applied. The caller repeats the request, which
    // is always safe.
    let answers: Vec<_> = match replica.handle_requests(requests, timeout).await {
        Ok(answers) => answers.into_iter().map(Result::ok).collect(),
        Err(ProposeError::NotLeader(_)) if relay => {
            join_all(requests.iter().map(|it| replica.relay(it, timeout))).await
        }
        Err(ProposeError::NotLeader(leader)) => {
            return LeaseReply::NotLeader(leader.map(|node| node.address));
        }
        Err(_) => return LeaseReply::Unavailable,
    };
    if answers.iter().all(Option::is_none) {
        return LeaseReply::Unavailable;
    }
    encoded(replica, version, &answers)
}

async fn answer_records(
    replica: &Replica,
    version: FormatVersion,
    request: RecordRequest,
    relay: bool,
    timeout: Duration,
) -> LeaseReply {
    let answer = if relay && replica.check_leads().is_err() {
        replica.relay_records(request, timeout).await
    } else {
        replica.handle_records(request, timeout).await
    };
    optional(replica, version, answer)
}

/// Encodes an answer as `Some`. A `None` would make the previous release believe that the region
/// has no records.
fn optional(
    replica: &Replica,
    version: FormatVersion,
    answer: Result<impl serde::Serialize, ProposeError>,
) -> LeaseReply {
    match answer {
        Ok(answer) => encoded(replica, version, &Some(answer)),
        Err(ProposeError::NotLeader(leader)) => LeaseReply::NotLeader(leader.map(|it| it.address)),
        Err(_) => LeaseReply::Unavailable,
    }
}

fn encoded(
    replica: &Replica,
    version: FormatVersion,
    answer: &impl serde::Serialize,
) -> LeaseReply {
    let reads = replica.format_version().number();
    format::encode(version, answer).map_or(LeaseReply::Unavailable, |bytes| LeaseReply::Answer {
        bytes,
        reads,
    })
}

/// Gives the node a replica id, or adds the replica `id` to the group. Only the leader can do so.
async fn join(
    replica: &Replica,
    node: RaftNode,
    id: Option<RaftId>,
    voters_max: usize,
) -> JoinReply {
    let answer = match id {
        None => replica
            .assign_id(ADMIT_TIMEOUT)
            .await
            .map(|id| JoinReply::Assigned(id.0)),
        Some(id) => replica
            .admit(id, node, voters_max, ADMIT_TIMEOUT)
            .await
            .map(|role| match role {
                Admission::Voter => JoinReply::Voter,
                Admission::Learner => JoinReply::Learner,
            }),
    };
    match answer {
        Ok(reply) => reply,
        Err(error @ RaftGroupError::NameInUse { .. }) => JoinReply::Refused(error.to_string()),
        Err(_) => JoinReply::Unavailable,
    }
}
