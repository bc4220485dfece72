//! Messages between nodes and regions.
//!
//! A [`Request`] goes from one process to one region, and its [`Answer`] repeats the sequence
//! number. Both carry a [`Binding`]. The transport is not part of this module, nor is the choice of
//! the replica that answers.

use std::fmt;
use std::time::Duration;

use serde::{Deserialize, Serialize};

use crate::id::{
    Ballot, Epoch, NodeName, ProcessId, ResourceId, ResourceName, SingletonScope, StoreGeneration,
};

use super::op::{Binding, GrantTerms, MemberRecord, NameScope, Outcome};
use super::region_set::{ConfigBallot, RegionSet};
use super::saved::{SaveLabel, SavedState, State};

/// Maximum number of resources in one probe.
pub const PROBED_MAX: usize = 1_024;

/// Sequence number of a request, by which its answer is recognised. Each sender, such as a
/// [`Candidate`](super::Candidate) or a [`Holder`](super::Holder), has its own counter.
#[derive(
    Debug, Clone, Copy, Default, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize,
)]
pub struct Seq(pub u64);

impl fmt::Display for Seq {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "#{}", self.0)
    }
}

/// A request to a region.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Request {
    /// Group and configuration version that the request is for.
    pub binding: Binding,
    /// The requesting process.
    pub process: ProcessId,
    /// Sequence number, which the answer repeats.
    pub seq: Seq,
    /// The question or the change that the process asks for.
    pub kind: RequestKind,
}

/// Kind of a request, with its arguments.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub enum RequestKind {
    /// Asks for the state of up to [`PROBED_MAX`] resources. Changes nothing.
    Probe(Vec<ResourceId>),
    /// Asks for the promise of a ballot. The answer is [`Reply::Busy`] while another process has a
    /// live grant (L5).
    Prepare {
        /// The resource.
        resource: ResourceId,
        /// The ballot.
        ballot: Ballot,
    },
    /// Asks for a grant (L6).
    Accept {
        /// The resource.
        resource: ResourceId,
        /// Terms of the grant.
        terms: GrantTerms,
    },
    /// Asks for promise and grant at once, where one region decides alone. The answer is
    /// [`Reply::Busy`] while another process has a live grant.
    Claim {
        /// The resource; never a global one.
        resource: ResourceId,
        /// The ballot, which becomes the epoch.
        ballot: Ballot,
        /// How long the grant lasts from each renewal on.
        term: Duration,
        /// How much longer the region waits after the grant has expired.
        lock_delay: Duration,
    },
    /// Extends all grants of the process in this region, and asks for their digest (L7).
    Renew,
    /// Extends all grants of the process in this region, and asks which they are.
    List,
    /// Releases a grant (L8).
    Release {
        /// The resource.
        resource: ResourceId,
        /// The newest epoch to release; older ones are released too.
        epoch: Epoch,
        /// The highest ballot that the process ever used for the resource.
        highest_ballot: Ballot,
    },
    /// Releases all grants of an earlier process of the same node, which is known to be dead (L27).
    ReleaseDead(ProcessId),
    /// Stores the node's description of itself in the member table.
    Announce(MemberRecord),
    /// Asks for the member table and the voters. Changes nothing. If the request's sequence number
    /// is the [digest](super::members_digest()) of the current table, the answer is
    /// [`Reply::SameMembers`].
    Members,
    /// Asks for all grants of the region. Changes nothing.
    Holders,
    /// Asks the region to vote about the next configuration (L28).
    ProposeConfig {
        /// Number of the proposal.
        ballot: ConfigBallot,
        /// The proposed configuration; `None` asks for the promise only.
        config: Option<RegionSet>,
    },
    /// Tells the region to adopt a configuration on which a majority of the regions has agreed.
    ActivateConfig(RegionSet),
    /// Removes a resource. An existing grant stays until it is released or expires.
    Remove(ResourceId),
    /// Records this scope for the name, unless the name already has a scope. The answer contains
    /// the recorded scope (L20).
    DeclareScope(ResourceName, SingletonScope),
    /// Records the scope that a majority of regions has for the name.
    LearnScope(ResourceName, SingletonScope),
    /// Saves a state of a singleton (L29).
    Save {
        /// The resource.
        resource: ResourceId,
        /// The new label.
        label: SaveLabel,
        /// The state; `None` deletes it.
        state: Option<State>,
    },
    /// Gives the saved state a new label, if its current label is `of` (L31).
    Relabel {
        /// The resource.
        resource: ResourceId,
        /// The new label.
        label: SaveLabel,
        /// The label that the state must have.
        of: SaveLabel,
    },
    /// Asks for the saved state of a singleton. Changes nothing.
    Load(ResourceId),
    /// Asks for one page of saved states, starting after this resource, or at the beginning for
    /// `None`. Changes nothing.
    ListStates(Option<ResourceId>),
    /// Asks the region to note that ballots up to this one are in use, and to answer with the
    /// highest ballot that it knows. Sent by the leader of a recovering region (L26).
    NoteBallot(Ballot),
}

impl RequestKind {
    /// Whether the request asks for a promise or a grant that the region must not forget, and that
    /// a recovery must therefore account for. Requests about memberships do not count.
    pub fn is_vote(&self) -> bool {
        let (Self::Prepare { resource, .. }
        | Self::Accept { resource, .. }
        | Self::Claim { resource, .. }) = self
        else {
            return matches!(self, Self::ProposeConfig { .. });
        };
        resource.node().is_none()
    }
}

/// A region's answer.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Answer {
    /// Group and current configuration version of the answering region.
    pub binding: Binding,
    /// The region's store generation, a random id that changes when the region starts afresh
    /// without its old data; `None` before the region has formed.
    pub generation: Option<StoreGeneration>,
    /// Sequence number of the request.
    pub seq: Seq,
    /// The answer itself.
    pub reply: Reply,
}

/// Kind of an answer, with its data.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub enum Reply {
    /// The result of applying the requested operation, or a refusal that needed no log entry.
    Outcome(Outcome),
    /// Another process has a live grant. Nothing was recorded.
    Busy(LiveGrant),
    /// Answer to [`RequestKind::Probe`], in the order of the request.
    ProbeResults(Vec<ProbeResult>),
    /// Answer to [`RequestKind::Members`].
    Members {
        /// The members of the region.
        members: Vec<MemberRow>,
        /// The voters of the region's group.
        voters: Vec<VoterRow>,
        /// The size of all saved states, in bytes.
        saved_bytes: u64,
    },
    /// Answer to [`RequestKind::Holders`].
    Holders(Vec<HolderRow>),
    /// Answer to [`RequestKind::Load`].
    State(Option<SavedState>),
    /// Answer to [`RequestKind::ListStates`], in order; empty after the last singleton.
    States(Vec<(ResourceId, SavedState)>),
    /// Answer to [`RequestKind::Members`] for a node that has the present table.
    SameMembers {
        /// The voters of the region's group.
        voters: Vec<VoterRow>,
        /// The size of all saved states, in bytes.
        saved_bytes: u64,
    },
}

/// A grant that has not expired by the clock of the answering replica.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct LiveGrant {
    /// The process that has the grant.
    pub process: ProcessId,
    /// Epoch of the grant.
    pub epoch: Epoch,
    /// Time until the grant expires if it is not renewed, by the region's clock. It is only a hint.
    pub remaining: Duration,
}

/// State of a resource on the answering replica, which may lag behind.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct ProbeResult {
    /// The highest promised ballot. For an unknown resource, this is the region's floor: the ballot
    /// that it treats as promised for all such resources.
    pub promised: Ballot,
    /// A live grant that belongs to a process other than the requester.
    pub live: Option<LiveGrant>,
    /// The age of the last promise, if it was made to a process other than the requester. `None`
    /// otherwise, or if this replica has applied no promise since it started.
    pub promise_age: Option<Duration>,
    /// Recorded scope of the name, if there is one.
    pub name_scope: Option<NameScope>,
}

/// A row of a region's member table.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct MemberRow {
    /// The process that holds the membership.
    pub process: ProcessId,
    /// Resource id of the membership. Its name is the node's name.
    pub membership: ResourceId,
    /// Epoch of the membership.
    pub epoch: Epoch,
    /// The node's description of itself, if it has sent one.
    pub record: Option<MemberRecord>,
    /// Whether the membership is live by the clock of the answering replica.
    pub live: bool,
}

/// A voter of a region, as its leader sees it.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct VoterRow {
    /// Name of the voter's node.
    pub node: NodeName,
    /// Whether it leads the region.
    pub leads: bool,
    /// Whether it has answered the leader lately.
    pub answers: bool,
}

/// A row of the list of grants.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct HolderRow {
    /// The resource.
    pub resource: ResourceId,
    /// The process that has the grant.
    pub process: ProcessId,
    /// Epoch of the grant.
    pub epoch: Epoch,
    /// Whether the grant is live by the clock of the answering replica.
    pub live: bool,
}
