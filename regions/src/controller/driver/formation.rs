//! Requests to the other nodes of the region, by which this node enters the Raft group. Each runs
//! in a task of its own, and its answer returns as an event.

use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Duration;

use quorate::host::erased;

use crate::config::HostPort;
use crate::controller::message::ControllerEvent;
use crate::format::{self, FormatVersion};
use crate::formation::{FormationRequest, FormationSeq, FormedGroup, NoAnswer};
use crate::id::{RaftGroupId, RaftId, RaftNode, RegionName};
use crate::mutations::Mutation;
use crate::replica::{Replica, Role};
use crate::rpc::{JoinReply, RemoteActors, Voter};

use super::{ControllerDriver, REQUEST_TIMEOUT, deliver};

/// Time between two requests for a proof, while no leader answers.
const ASK_INTERVAL: Duration = Duration::from_millis(100);
/// Time limit for the leader to admit this node to the Raft group.
const JOIN_TIMEOUT: Duration = Duration::from_secs(2);
/// Time between two requests of a replica for a vote.
const JOIN_INTERVAL: Duration = Duration::from_secs(2);
/// How many learners of a region ask for a vote in each [`JOIN_INTERVAL`]. With more learners each
/// asks less often, as any one can fill a vacancy.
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

    /// Asks the contacts in turn for a replica id in the existing Raft group.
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

    /// Asks the leader for a vote while this replica has none, or while it hears of no leader: then
    /// another node may have taken its place as a voter. A thin replica only asks to be a learner.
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

    /// Asks the region's leader to commit an entry before this node's replica starts. If it does,
    /// the Raft group needs nothing that this disk may have lost (L26).
    ///
    /// After two election timeouts without a leader the replica starts nevertheless.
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

/// Asks these nodes in turn for a new replica id in the Raft group. Only its leader assigns one,
/// when a majority of the voters has confirmed it.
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

/// Asks these nodes in turn for a vote, until the leader answers. Returns whether the leader has
/// answered that there is no vacancy.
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
