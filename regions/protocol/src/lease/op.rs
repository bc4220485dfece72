//! Operations in a region's log, and their outcomes (L1).
//!
//! The result of an operation depends on the replicated state alone. Time enters only as
//! [`ExpiryEvidence`], which the proposer adds. The rules are in
//! `docs/internals/lease-protocol.md`.

use std::collections::BTreeSet;
use std::fmt;
use std::time::Duration;

use serde::{Deserialize, Serialize};

use crate::id::{
    Ballot, ConfigVersion, Epoch, NodeName, ProcessId, RaftGroupId, RegionName, ResourceId,
    ResourceName, SingletonScope, StartId, StoreGeneration,
};

use super::digest::GrantsDigest;
use super::region_set::{ConfigBallot, ConfigVote, RegionSet};
use super::saved::{SaveLabel, SavedState, State};

/// Maximum number of operations in one log entry. Further operations are refused.
pub const OPS_MAX: usize = 256;
/// Maximum number of resources that one region keeps.
pub const RESOURCES_MAX: usize = 1 << 20;
/// Maximum number of singleton names whose scope one region keeps.
pub const NAMES_MAX: usize = if cfg!(test) { 1 << 6 } else { 1 << 20 };
/// Maximum size of a [`MemberRecord`]: bytes of its addresses and its opaque part together.
pub const RECORD_BYTES_MAX: usize = 4_096;
/// Maximum lock-delay: the additional time for which a region waits after a grant has expired,
/// before it grants the resource to another process.
pub const LOCK_DELAY_MAX: Duration = Duration::from_mins(1);
/// How far a ballot may lie above every ballot that the region knows. A larger one is refused, so
/// that one faulty node cannot use up the numbers (L9).
pub const BALLOT_GAP_MAX: u64 = 1 << 32;

/// Log position of an operation. The index of the entry alone would not do, because one entry has
/// several operations.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct OpIndex {
    /// Index of the log entry.
    pub log: u64,
    /// Position of the operation in the entry, from 0.
    pub position: u32,
}

impl fmt::Display for OpIndex {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}.{}", self.log, self.position)
    }
}

/// The destination that a message is meant for: a region's Raft group, and the configuration
/// version that the sender uses. Both are compared when the operation is applied (L19).
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct Binding {
    /// Configuration version that the sender uses.
    pub config: ConfigVersion,
    /// The Raft group that the sender expects the region to have.
    pub group: RaftGroupId,
}

/// Log positions that the proposer saw when it found a grant expired. Applying a Promise clears the
/// grant only if both are unchanged (L5).
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct ExpiryEvidence {
    /// Log position where the grant was made, or accepted again.
    pub granted: OpIndex,
    /// Log position of its holder's last renewal.
    pub renewed: Option<OpIndex>,
}

/// Terms of a grant, as an Accept names them.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct GrantTerms {
    /// Ballot of the Accept. A holder may raise its ballot and still keep its epoch (L12).
    pub ballot: Ballot,
    /// Epoch of the lease that the grant belongs to.
    pub epoch: Epoch,
    /// How long the grant lasts from each renewal on. The first Accept of an epoch fixes it.
    pub term: Duration,
    /// How much longer the region waits after the grant has expired. The first Accept of an epoch
    /// fixes it.
    pub lock_delay: Duration,
}

/// Scope of a singleton's name, as one region has recorded it (L20).
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct NameScope {
    /// The recorded scope. It stays until the name is removed, or until the region learns that a
    /// majority of regions has the other scope.
    pub kind: SingletonScope,
    /// Whether a majority of regions is known to have this scope. Then no majority can ever choose
    /// the other one.
    pub chosen: bool,
}

/// A node's description of itself in its region's member table.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct MemberRecord {
    /// Name of the node. The sender must hold this node's membership.
    pub node: NodeName,
    /// Addresses where the node listens, as `host:port`, in order of preference.
    pub addresses: Vec<String>,
    /// The node's share of the singletons, relative to other nodes. A node with weight 0 runs none.
    pub weight: u32,
    /// Whether the node takes no new singletons, because it was drained or is leaving.
    pub draining: bool,
    /// Data of the layers above; the lease protocol does not read it.
    pub opaque: Vec<u8>,
}

impl MemberRecord {
    /// Whether the record is within [`RECORD_BYTES_MAX`].
    pub fn fits(&self) -> bool {
        let bytes = self.addresses.iter().map(String::len).sum::<usize>() + self.opaque.len();
        bytes <= RECORD_BYTES_MAX
    }
}

/// An operation in the log.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Op {
    /// Group and configuration version that the operation is for.
    pub binding: Binding,
    /// The requesting process.
    pub process: ProcessId,
    /// The change that the process asks for.
    pub kind: OpKind,
}

/// Kind of an operation, with its arguments.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub enum OpKind {
    /// Creates the region's state. It is the first operation of a group.
    Form {
        /// Name of the region.
        region: RegionName,
        /// The local configuration (version 0), which lists this region alone.
        config: RegionSet,
        /// The new store generation: a random id of the region's data, by which holders notice that
        /// the region has started afresh.
        generation: StoreGeneration,
    },
    /// Accepts the first configuration that all regions share. A region never accepts a different
    /// first configuration afterwards (L21).
    AcceptConfig(RegionSet),
    /// Makes a configuration the current one. The first common configuration is activated only
    /// after every region has accepted it, and a later one only after a majority has.
    ActivateConfig(RegionSet),
    /// Promises to refuse lower ballots for `resource` (L5).
    Promise {
        /// The resource.
        resource: ResourceId,
        /// The ballot to promise.
        ballot: Ballot,
        /// Evidence that another process's grant has expired; `None` if there is no such grant.
        evidence: Option<ExpiryEvidence>,
    },
    /// Grants `resource` (L6).
    Accept {
        /// The resource.
        resource: ResourceId,
        /// Terms of the grant.
        terms: GrantTerms,
    },
    /// Promises and grants in one step. This is enough where one region decides alone.
    Claim {
        /// The resource; never a global one.
        resource: ResourceId,
        /// The ballot, which becomes the epoch.
        ballot: Ballot,
        /// Term of the grant, as in [`GrantTerms`].
        term: Duration,
        /// Lock-delay of the grant, as in [`GrantTerms`].
        lock_delay: Duration,
        /// Evidence that another process's grant has expired; `None` if there is no such grant.
        evidence: Option<ExpiryEvidence>,
    },
    /// Extends every grant that the process has in this region, and returns their digest (L7).
    Renew,
    /// Extends every grant that the process has in this region, and returns all of them.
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
    /// Stores a member's description of itself.
    Announce(MemberRecord),
    /// Removes a resource and the recorded scope of its name. An existing grant stays until it is
    /// released or expires.
    Remove(ResourceId),
    /// Records the scope of a name, unless the name has one already (L20).
    DeclareScope(ResourceName, SingletonScope),
    /// Records the scope that a majority of regions has for a name. Sent only by a process that
    /// heard it from a majority.
    LearnScope(ResourceName, SingletonScope),
    /// Begins a recovery, because a majority of the region's voters may have lost log entries. The
    /// ids identify the starts of the replicas whose disks may have been rolled back (L26).
    Recover(BTreeSet<StartId>),
    /// Ends the recovery that began at this log position.
    EndRecovery {
        /// Log position of the [`Self::Recover`].
        began: OpIndex,
        /// The region's new floor: a ballot above every ballot that the region may have promised.
        floor: Ballot,
    },
    /// Notes, on behalf of a recovering region, that ballots up to this one are in use.
    NoteBallot(Ballot),
    /// Promises to ignore lower ballots in the vote on the next configuration. If `config` is
    /// given, also accepts that configuration (L28).
    ProposeConfig {
        /// Number of the proposal.
        ballot: ConfigBallot,
        /// The proposed configuration; `None` asks for the promise only.
        config: Option<RegionSet>,
    },
    /// Saves a state of a singleton (L29).
    Save {
        /// The resource.
        resource: ResourceId,
        /// The new label.
        label: SaveLabel,
        /// The state; `None` deletes it.
        state: Option<State>,
    },
    /// Imports saved states from another region, while this region recovers (L34).
    ImportStates(Vec<(ResourceId, SavedState)>),
    /// Gives the saved state a new label, if its current label is `of` (L31).
    Relabel {
        /// The resource.
        resource: ResourceId,
        /// The new label.
        label: SaveLabel,
        /// The label that the state must have.
        of: SaveLabel,
    },
}

/// Result of applying an operation.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub enum Outcome {
    /// The region's state is created.
    Formed,
    /// The first common configuration is accepted, now or earlier.
    ConfigAccepted,
    /// The region now uses the configuration or a later one. It may have done so already.
    ConfigActive,
    /// The ballot is promised, now or earlier.
    Promised {
        /// Process whose expired grant was cleared.
        cleared: Option<ProcessId>,
    },
    /// The process has the grant.
    Accepted {
        /// Process whose expired grant a Claim cleared.
        cleared: Option<ProcessId>,
        /// Label of the state that the region has, if it has one.
        saved: Option<SaveLabel>,
    },
    /// The grants with this digest are extended. They are all that the process has in this region.
    Renewed(GrantsDigest),
    /// These grants are extended. They are all that the process has in this region.
    Listed(Vec<(ResourceId, Epoch)>),
    /// The process has no grant of that epoch or a lower one any more.
    Released {
        /// Whether there was such a grant.
        cleared: bool,
    },
    /// The member's record is stored.
    Announced,
    /// The resource is removed, or will be when its grant ends.
    Removed,
    /// The scope that this region has recorded for the name, which may differ from the requested
    /// scope.
    NameScope(NameScope),
    /// The log position at which the current recovery began; `None` if the region is not
    /// recovering.
    Recovery(Option<OpIndex>),
    /// The highest ballot that the region knows.
    HighestBallot(Ballot),
    /// The region's vote about the next configuration, after the proposal.
    ConfigVote(ConfigVote),
    /// The label that the region's state has now.
    Saved(Option<SaveLabel>),
    /// Nothing changed.
    Refused(Refusal),
}

/// Reason why an operation changed nothing.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub enum Refusal {
    /// The region has not formed yet.
    NotFormed,
    /// The region has formed before. It never forms again (L21).
    AlreadyFormed,
    /// The message is for another group of this region, or for another cluster. Do not retry.
    WrongGroup(RaftGroupId),
    /// The sender uses an older configuration. The current one is enclosed.
    OutdatedConfig(Box<RegionSet>),
    /// The sender uses a newer configuration than this region.
    UnknownConfig(ConfigVersion),
    /// The first common configuration is not active yet. Until then regions cannot vote together.
    NoCommonConfig,
    /// The region has accepted another first configuration, or the offered one does not list this
    /// group. An operator must decide which cluster the region belongs to.
    ConfigConflict(Box<RegionSet>),
    /// The region has not accepted this configuration.
    ConfigNotAccepted,
    /// The resource belongs to another region, or the request is a Claim for a global resource.
    WrongScope,
    /// This region has recorded the other scope for the name.
    ScopeConflict(SingletonScope),
    /// The region does not know yet that a majority of regions records the name as regional, or the
    /// name is closed while its scope changes. The region grants no lease for the name meanwhile.
    ScopeNotChosen,
    /// The region has promised a higher ballot, or has promised the same ballot to another process.
    BallotTooLow {
        /// The promised ballot.
        promised: Ballot,
    },
    /// The ballot is more than [`BALLOT_GAP_MAX`] above every known one, or belongs to another
    /// configuration version.
    BallotTooHigh,
    /// The epoch is above the ballot.
    EpochTooHigh,
    /// Another process has a grant, and the evidence of its expiry is missing or outdated: the
    /// grant was renewed or replaced in the meantime.
    StaleEvidence,
    /// Another process has the grant.
    Held {
        /// The process that has it.
        process: ProcessId,
        /// Epoch of its grant.
        epoch: Epoch,
    },
    /// The same process already has a grant with this other epoch.
    OtherEpoch(Epoch),
    /// Term or lock-delay differ from those of the epoch's first Accept.
    TermsChanged,
    /// The term is above the configuration's maximum, or the lock-delay above [`LOCK_DELAY_MAX`].
    TermTooLong,
    /// The process that is said to be dead belongs to another node.
    NotOwnNode,
    /// The sender does not hold the membership of the node that it describes.
    NotMember,
    /// A maximum is reached, such as [`RESOURCES_MAX`].
    LimitReached,
    /// The process has no grant of this epoch, so it cannot save.
    NoGrant,
    /// The state is larger than [`STATE_BYTES_MAX`](super::STATE_BYTES_MAX).
    StateTooLarge,
    /// The states of all singletons would be larger than
    /// [`STATES_BYTES_MAX`](super::STATES_BYTES_MAX).
    StatesFull,
    /// The region may have lost log entries. It neither promises nor grants until it has recovered
    /// (L26).
    Recovering {
        /// An estimate of how long the recovery will still take. It is only a hint.
        remaining: Duration,
    },
}
