//! Requests from the group's task to other nodes. Each runs in a task of its own, and its answer
//! returns as a [`RaftGroupEvent`].

use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Duration;

use crate::config::HostPort;
use crate::format::{self, FormatVersion};
use crate::formation::{FormationRequest, FormationSeq, NoAnswer};
use crate::id::{RaftGroupId, RaftId, RaftNode, RegionName};
use crate::replica::{Replica, Role};
use crate::rpc::{JoinReply, RemoteActors, Voter};

use super::driver::{RaftGroup, RaftGroupEvent};

/// Time limit for a formation request.
pub(super) const REQUEST_TIMEOUT: Duration = Duration::from_millis(800);
/// Time limit for the leader to admit this node to the group.
const JOIN_TIMEOUT: Duration = Duration::from_secs(2);
/// Time between two requests of a replica for a seat.
const JOIN_INTERVAL: Duration = Duration::from_secs(2);
/// How many learners of a region ask for a vote in each [`JOIN_INTERVAL`]. With more learners each
/// asks less often, as any one can fill a vacancy.
const ASKS_MAX: usize = 4;

impl RaftGroup {
    pub(crate) fn send(&self, contact: String, seq: FormationSeq, request: FormationRequest) {
        let (actors, sender) = (Arc::clone(&self.actors), self.sender.clone());
        let region = self.settings.cluster.region.clone();
        tokio::spawn(async move {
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
                let status = format::decode(&status).map(|(_, status)| status);
                status.map_err(|error| silent(&error))
            };
            let status = status.await;
            // The receiver is dropped only when the node stops.
            drop(
                sender
                    .send(RaftGroupEvent::Answered {
                        contact,
                        seq,
                        status,
                    })
                    .await,
            );
        });
    }

    /// Asks the contacts in turn for a replica id in the existing group.
    pub(super) fn request_id(&self, group: RaftGroupId, contacts: &BTreeSet<String>) {
        let (actors, sender, node) = (
            Arc::clone(&self.actors),
            self.sender.clone(),
            self.settings.node.clone(),
        );
        let region = self.settings.cluster.region.clone();
        let nodes: Vec<_> = contacts
            .iter()
            .filter_map(|contact| HostPort::parse(contact))
            .collect();
        tokio::spawn(async move {
            if let Some(id) = new_id(&actors, &region, group, &node, nodes).await {
                drop(sender.send(RaftGroupEvent::Joined { group, id }).await);
            }
        });
    }

    /// Asks the leader for a vote while this replica has none, or while it hears of no leader: then
    /// another node may have taken its seat.
    pub(super) fn keep_seat(&self, replica: Replica, id: RaftId) {
        let (actors, node) = (Arc::clone(&self.actors), self.settings.node.clone());
        let (region, contacts) = (self.settings.cluster.region.clone(), self.contacts.clone());
        tokio::spawn(async move {
            loop {
                let status = replica.status();
                if matches!(status.role, Role::Stopped(_)) {
                    return;
                }
                let mut pause = JOIN_INTERVAL;
                if !replica.is_led() || !status.voters.contains_key(&id) {
                    let targets = contacts.borrow().targets();
                    let seat = (replica.group(), id);
                    if ask_for_seat(&actors, &region, &node, seat, targets).await {
                        pause *= status.learners.len().div_ceil(ASKS_MAX).max(1) as u32;
                    }
                }
                tokio::time::sleep(pause).await;
            }
        });
    }

    pub(super) fn query_region(&self, region: &RegionName) {
        let Some(remote) = self.regions.get(region) else {
            return;
        };
        let (sender, region) = (self.sender.clone(), region.clone());
        tokio::spawn(async move {
            let view = remote.view(REQUEST_TIMEOUT).await;
            drop(sender.send(RaftGroupEvent::View(region, view)).await);
        });
    }
}

/// Asks these nodes in turn for a new replica id in the group. Only its leader assigns one, when a
/// majority of the voters has confirmed it.
pub(super) async fn new_id(
    actors: &RemoteActors<Voter>,
    region: &RegionName,
    group: RaftGroupId,
    node: &RaftNode,
    nodes: Vec<HostPort>,
) -> Option<RaftId> {
    for contact in nodes {
        let Ok(voter) = actors.get_in(region, &contact, REQUEST_TIMEOUT).await else {
            continue;
        };
        let (name, address) = (node.name.to_string(), node.address.clone());
        let join = voter.join(group.to_string(), name, address, None);
        if let Ok(JoinReply::Assigned(id)) = join.timeout(JOIN_TIMEOUT).await {
            return Some(RaftId(id));
        }
    }
    None
}

/// Asks these nodes in turn for a vote, until the leader answers. Returns whether the leader has
/// answered that there is no vacancy.
async fn ask_for_seat(
    actors: &RemoteActors<Voter>,
    region: &RegionName,
    node: &RaftNode,
    (group, id): (RaftGroupId, RaftId),
    nodes: Vec<HostPort>,
) -> bool {
    for contact in nodes {
        let Ok(voter) = actors.get_in(region, &contact, REQUEST_TIMEOUT).await else {
            continue;
        };
        let (name, address) = (node.name.to_string(), node.address.clone());
        let join = voter.join(group.to_string(), name, address, Some(id.0));
        match join.timeout(JOIN_TIMEOUT).await {
            Ok(JoinReply::Refused(why)) => {
                tracing::error!("the region does not accept this node as a voter: {why}");
            }
            Ok(JoinReply::Voter) => return false,
            Ok(JoinReply::Learner) => return true,
            _ => {}
        }
    }
    false
}
