//! The driver's requests to the other nodes of its region, with which this node enters the region's
//! Raft group. Each request runs in a separate task, which sends the answer back as an event.

use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Duration;

use quorate::host::erased;

use crate::format::{self, FormatVersion};
use crate::formation::{FormationRequest, FormationSeq, FormedGroup, NoAnswer};
use crate::id::{HostPort, RaftGroupId, RaftId, RaftNode, RegionName};
use crate::mutations::Mutation;
use crate::replica::Replica;
use crate::rpc::{JoinReply, RemoteActors, Voter};
use quorate_protocol::controller::{ControllerEvent, Role};

use super::{ControllerDriver, REQUEST_TIMEOUT, deliver};

/// Time between two rounds of requests in `ask_for_proof`, while no leader answers.
const ASK_INTERVAL: Duration = Duration::from_millis(100);
/// Time limit for the leader to add this node to the Raft group.
const JOIN_TIMEOUT: Duration = Duration::from_secs(2);
/// Time between two requests with which a replica asks to become a voter.
const JOIN_INTERVAL: Duration = Duration::from_secs(2);
/// The maximum number of a region's learners (replicas that do not vote) that ask to become a voter
/// in each [`JOIN_INTERVAL`]. If there are more learners, each asks less often, because one learner
/// is enough to fill a free *seat*, which is a position as a voter.
const ASKS_MAX: usize = 4;

impl ControllerDriver {
    pub(super) fn send(&self, contact: String, seq: FormationSeq, request: FormationRequest) {
        let (actors, sender) = (Arc::clone(&self.actors), self.sender.clone());
        let region = self.region.clone();
        tokio::spawn(erased(async move {
            let status = async {
                let silent = |error: &dyn std::fmt::Display| NoAnswer::Silent(error.to_string());
                let node = HostPort::parse(&contact).ok_or_else(|| silent(&"it is no address"))?;
                let voter = actors.get_in(&region, &node, REQUEST_TIMEOUT).await;
                let voter = voter.map_err(|error| {
                    if error.is_stranger() {
                        NoAnswer::Stranger(error.to_string())
                    } else {
                        silent(&error)
                    }
                })?;
                let request = format::encode(FormatVersion::OLDEST, &request)
                    .map_err(|error| silent(&error))?;
                let status = voter.formation(request).timeout(REQUEST_TIMEOUT).await;
                let status = status.map_err(|error| silent(&error))?;
                if status.is_empty() {
                    return Ok(None);
                }
                let status = format::decode(&status).map(|(_, status)| Some(status));
                status.map_err(|error| silent(&error))
            };
            let event = match status.await.transpose() {
                None => ControllerEvent::Abstained(contact, seq),
                Some(status) => ControllerEvent::Answered {
                    contact,
                    seq,
                    status,
                },
            };
            deliver(&sender, event).await;
        }));
    }

    /// Asks one contact after another for a replica id in the existing Raft group.
    pub(super) fn request_id(&self, raft_group: RaftGroupId, contacts: &BTreeSet<String>) {
        let (actors, sender, node) = (
            Arc::clone(&self.actors),
            self.sender.clone(),
            self.node.clone(),
        );
        let (region, is_thin) = (self.region.clone(), !self.keeps_records);
        let nodes: Vec<_> = contacts
            .iter()
            .filter_map(|contact| HostPort::parse(contact))
            .collect();
        tokio::spawn(erased(async move {
            if let Some(id) = new_id(&actors, &region, raft_group, &node, is_thin, nodes).await {
                deliver(&sender, ControllerEvent::Joined(raft_group, id)).await;
            }
        }));
    }

    /// Starts a task that keeps asking the leader to make this replica a voter. The task asks while
    /// the replica is not a voter. It also asks while the replica hears from no leader, because
    /// another node may then have taken its seat. A thin replica, which keeps no records, only asks
    /// to be a learner.
    pub(super) fn keep_vote(&self, replica: Replica, id: RaftId) {
        let (actors, node) = (Arc::clone(&self.actors), self.node.clone());
        let (region, contacts) = (self.region.clone(), self.contacts.clone());
        tokio::spawn(erased(async move {
            loop {
                let status = replica.status();
                if matches!(status.role, Role::Stopped(_)) {
                    return;
                }
                let mut pause = JOIN_INTERVAL;
                let is_thin = id.is_thin() && !Mutation::ThinReplicaVotes.is_planted();
                let wanted = if is_thin {
                    &status.learners
                } else {
                    &status.voters
                };
                if !replica.is_led() || !wanted.contains_key(&id) {
                    let targets = contacts.borrow().targets();
                    let ids = (replica.group(), id);
                    if ask_for_vote(&actors, &region, &node, ids, targets).await {
                        let spares = status.learners.keys().filter(|it| !it.is_thin());
                        pause *= spares.count().div_ceil(ASKS_MAX).max(1) as u32;
                    }
                }
                tokio::time::sleep(pause).await;
            }
        }));
    }

    /// Asks the region's leader to commit a log entry before this node's replica starts from a disk
    /// that may have been rolled back. A commit without this replica proves that the Raft group
    /// needs nothing that the disk may have lost (L26).
    ///
    /// If no leader answers within two election timeouts, the replica starts without the proof.
    pub(super) fn ask_for_proof(&self, formed: FormedGroup) {
        let (actors, sender, node) = (
            Arc::clone(&self.actors),
            self.sender.clone(),
            self.node.clone(),
        );
        let (region, contacts) = (self.region.clone(), self.contacts.clone());
        let timeout = 2 * self.raft.election_max;
        tokio::spawn(erased(async move {
            let asking = async {
                loop {
                    let targets = contacts.borrow().targets();
                    let id = new_id(&actors, &region, formed.group, &node, false, targets);
                    if id.await.is_some() {
                        return;
                    }
                    tokio::time::sleep(ASK_INTERVAL).await;
                }
            };
            let is_proved = tokio::time::timeout(timeout, asking).await.is_ok();
            deliver(&sender, ControllerEvent::Proof { formed, is_proved }).await;
        }));
    }
}

/// Asks one node after another for a new replica id in the Raft group. Only the leader assigns an
/// id, and only after a majority of the voters has confirmed the log entry for it.
async fn new_id(
    actors: &RemoteActors<Voter>,
    region: &RegionName,
    raft_group: RaftGroupId,
    node: &RaftNode,
    is_thin: bool,
    nodes: Vec<HostPort>,
) -> Option<RaftId> {
    for contact in nodes {
        let Ok(voter) = actors.get_in(region, &contact, REQUEST_TIMEOUT).await else {
            continue;
        };
        let (name, address) = (node.name.to_string(), node.address.clone());
        let group = raft_group.to_string();
        let reply = if is_thin {
            voter.thin_id(group).timeout(JOIN_TIMEOUT).await
        } else {
            voter
                .join(group, name, address, None)
                .timeout(JOIN_TIMEOUT)
                .await
        };
        if let Ok(JoinReply::Assigned(id)) = reply {
            return Some(RaftId(id));
        }
    }
    None
}

/// Asks one node after another to make the replica `id` a voter, until the leader answers. Returns
/// true if the leader has answered that the replica stays a learner, because no seat is free.
async fn ask_for_vote(
    actors: &RemoteActors<Voter>,
    region: &RegionName,
    node: &RaftNode,
    (raft_group, id): (RaftGroupId, RaftId),
    nodes: Vec<HostPort>,
) -> bool {
    for contact in nodes {
        let Ok(voter) = actors.get_in(region, &contact, REQUEST_TIMEOUT).await else {
            continue;
        };
        let (name, address) = (node.name.to_string(), node.address.clone());
        let join = voter.join(raft_group.to_string(), name, address, Some(id.0));
        match join.timeout(JOIN_TIMEOUT).await {
            Ok(JoinReply::Refused(why)) => {
                tracing::error!("the region does not admit this node, which asks again: {why}");
            }
            Ok(JoinReply::Voter) => return false,
            Ok(JoinReply::Learner) => return true,
            _ => {}
        }
    }
    false
}
