//! Messages between forming nodes, and the settings, commands and problems of
//! [`Formation`](super::Formation).

use std::collections::BTreeSet;
use std::time::Duration;

use serde::{Deserialize, Serialize};

use crate::id::{NodeName, RaftGroupId};

use super::state::{FormationState, FormedGroup, Identity, Promise};

/// Settings for the formation of a region.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct FormationSettings {
    /// Whether the region may form. If not, the node only joins a region that exists.
    pub may_form: bool,
    /// Number of initial voters.
    pub voters: usize,
    /// Names of the initial voters, all of which must answer. If `None`, any nodes may vote, and
    /// discovery must show exactly [`Self::voters`] contacts.
    pub initial_voters: Option<BTreeSet<NodeName>>,
    /// How long discovery must have shown the same contacts. Not used with `initial_voters`. The
    /// default is 5 s.
    pub stable_margin: Duration,
    /// Time between two requests to each contact. The default is 500 ms.
    pub poll_interval: Duration,
    /// How long an attempt waits for promises. The default is 5 s.
    pub attempt_timeout: Duration,
}

impl FormationSettings {
    /// Returns settings for automatic formation with this number of voters and the default times.
    pub fn automatic(voters: usize) -> Self {
        Self {
            may_form: true,
            voters,
            initial_voters: None,
            stable_margin: Duration::from_secs(5),
            poll_interval: Duration::from_millis(500),
            attempt_timeout: Duration::from_secs(5),
        }
    }

    /// Returns settings for formation by exactly these nodes, with the default times.
    pub fn literal(names: impl IntoIterator<Item = NodeName>) -> Self {
        let names: BTreeSet<_> = names.into_iter().collect();
        Self {
            initial_voters: Some(names.clone()),
            ..Self::automatic(names.len())
        }
    }
}

/// Number of a request, counted by its sender. The driver reports it with the answer.
#[derive(
    Debug, Clone, Copy, Default, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize,
)]
pub struct FormationSeq(pub u64);

/// Number that the driver gives to another node's request, so that the answer can be matched to it.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct ReplyTo(pub u64);

/// A request to another node. Each is answered with the node's [`NodeStatus`] after handling it.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub enum FormationRequest {
    /// Asks for the node's status.
    Status,
    /// Asks the node for a promise to an attempt in which it would vote.
    Promise {
        /// The attempt.
        attempt: Promise,
        /// Its voters.
        voters: BTreeSet<Identity>,
    },
    /// Reports that the attempt has succeeded: the node is a voter of this group.
    Commit(FormedGroup),
}

/// A node's formation state. The node has written it to disk before it answers.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct NodeStatus {
    /// The answering node.
    pub identity: Identity,
    /// The attempt that the node has promised to take part in.
    pub promised: Option<Promise>,
    /// The group that the node belongs to.
    pub formed: Option<RaftGroupId>,
}

/// Reasons why a contact gave no answer.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum NoAnswer {
    /// The program at the contact is not a node of this region, and the string says why. It is not
    /// counted among the contacts.
    Stranger(String),
    /// The contact did not answer, and the string says why. It may still be a node of this region.
    Silent(String),
}

/// A command to the driver, which must run them in this order.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Command {
    /// Send a request to the node at this contact. Report its answer, or the lack of one, with
    /// `seq`.
    Send {
        /// The contact address.
        contact: String,
        /// The number of the request.
        seq: FormationSeq,
        /// The request.
        request: FormationRequest,
    },
    /// Answer another node's request.
    Reply {
        /// The request to answer.
        to: ReplyTo,
        /// The answer.
        status: NodeStatus,
    },
    /// Write this state to disk before running any later command. The node must stop if writing
    /// fails.
    Persist(FormationState),
    /// Start the Raft replica. Also initialise the group if [`FormedGroup::bootstrap_voters`]
    /// returns voters.
    Start(FormedGroup),
    /// Ask the leader of this group once for a replica id, and report the id with
    /// [`Formation::handle_joined`](super::Formation::handle_joined).
    Join {
        /// The group.
        group: RaftGroupId,
        /// Contacts that reported the group.
        contacts: BTreeSet<String>,
    },
    /// Report this problem to an operator.
    Report(FormationProblem),
}

/// Problem that prevents the region from forming, or that an operator must solve.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, thiserror::Error)]
pub enum FormationProblem {
    /// The region has two groups.
    #[error(
        "the region has two Raft groups, {one} and {other} (known at {contact}); stop the nodes \
         of the wrong one, empty their data directories and start them again: they join the other"
    )]
    TwoGroups {
        /// This node's group, or the one with the lower id.
        one: RaftGroupId,
        /// The other group.
        other: RaftGroupId,
        /// A contact that reported the other group.
        contact: String,
    },
    /// Two nodes have the same name.
    #[error(
        "the nodes at {one} and {other} are both called {name}; give each node its own node.name"
    )]
    DuplicateName {
        /// The name.
        name: NodeName,
        /// Contact address of one node.
        one: String,
        /// Contact address of the other.
        other: String,
    },
    /// Discovery shows more contacts than the region has voters, so the choice of voters is
    /// ambiguous.
    #[error(
        "discovery shows {found} contacts and the region has {voters} voters; name them in \
         initial_voters, or start exactly {voters} nodes first"
    )]
    TooManyContacts {
        /// Number of contacts.
        found: usize,
        /// Number of voters.
        voters: usize,
    },
    /// Discovery shows a program that is no node of this region.
    #[error(
        "discovery shows {contact} as a node of this region, and that is wrong: {reason}; it is \
         not counted; correct the region's discovery, or the settings of that node"
    )]
    Stranger {
        /// The contact.
        contact: String,
        /// The reason why the program is not a node of this region.
        reason: String,
    },
    /// A candidate is configured with different voters than this node is.
    #[error(
        "the node {candidate} wants to form the region with other voters than this node is \
         configured for; give both the same voters and initial_voters"
    )]
    VotersDiffer {
        /// The candidate.
        candidate: NodeName,
    },
    /// This node has made a promise to a candidate that does not answer.
    #[error(
        "this node has promised to form the region with the node {candidate}, which does not \
         answer; start it, with its data directory or with an empty one"
    )]
    CandidateSilent {
        /// The candidate.
        candidate: NodeName,
    },
}
