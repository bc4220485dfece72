//! Formation state that a node keeps on disk.

use std::collections::BTreeMap;
use std::fmt;

use serde::{Deserialize, Serialize};

use crate::id::{NodeName, RaftGroupId};
use crate::id::{RaftId, RaftNode};

/// Random id of a data directory. A node whose disk was wiped gets a new one.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct DiskId(pub u128);

impl fmt::Display for DiskId {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{:032x}", self.0)
    }
}

/// A node's name together with its data directory. Promises are made between identities, so a node
/// whose disk was wiped counts as a different participant.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct Identity {
    /// The node.
    pub name: NodeName,
    /// Its data directory.
    pub disk: DiskId,
}

/// A node's promise to take part in this attempt and no other.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Promise {
    /// The group that the attempt would form. Each attempt has its own group id.
    pub group: RaftGroupId,
    /// The node that makes the attempt.
    pub candidate: Identity,
}

/// An initial voter.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct InitialVoter {
    /// Name and address of the node, as the Raft group keeps them.
    pub node: RaftNode,
    /// The data directory that made the promise.
    pub disk: DiskId,
}

impl InitialVoter {
    /// Returns the voter's name and data directory.
    pub fn identity(&self) -> Identity {
        Identity {
            name: self.node.name.clone(),
            disk: self.disk,
        }
    }
}

/// The group that a node belongs to, until its replica is discarded (L26, L28).
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct FormedGroup {
    /// The group's id.
    pub group: RaftGroupId,
    /// Id of the node's replica.
    pub id: RaftId,
    /// The initial voters. Empty on a node that joined later.
    pub voters: BTreeMap<RaftId, InitialVoter>,
}

impl FormedGroup {
    /// Returns the voters with which this replica must initialise the Raft group. Only the first
    /// initial voter does that, so all other replicas get `None`.
    pub fn bootstrap_voters(&self) -> Option<BTreeMap<RaftId, RaftNode>> {
        let (first, _) = self.voters.first_key_value()?;
        let voters = self
            .voters
            .iter()
            .map(|(id, voter)| (*id, voter.node.clone()));
        (*first == self.id).then(|| voters.collect())
    }

    /// Returns the replica id of `identity`, if it is an initial voter.
    pub fn id_of(&self, identity: &Identity) -> Option<RaftId> {
        self.voters
            .iter()
            .find(|(_, voter)| voter.identity() == *identity)
            .map(|(id, _)| *id)
    }
}

/// Formation state that survives restarts.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct FormationState {
    /// The attempt that the node has promised to take part in.
    pub promised: Option<Promise>,
    /// The group that the node belongs to.
    pub formed: Option<FormedGroup>,
}
