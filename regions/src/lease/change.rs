//! The messages and log operations by which regions are added and removed (L37 to L42).
//!
//! They exist since format 3, and have log entries of their own. The vote about the next set, and
//! its adoption, are the operations of L28.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use serde::{Deserialize, Serialize};

use crate::id::{RaftGroupId, RegionName, ResourceId, ResourceName, SingletonScope};

use super::op::{Binding, ExpiryEvidence, NameScope, Refusal};
use super::region_set::{ConfigVote, RegionSet};
use super::saved::SavedState;

/// The most regions that one region keeps an introduction of.
pub const INTRODUCED_MAX: usize = 64;
/// The largest section of an introduction, in bytes.
pub const SECTION_BYTES_MAX: usize = 4_096;

/// The regions that an operator has added, or is about to add.
pub type Introductions = BTreeMap<RegionName, Introduction>;

/// A region's section of the configuration file, for the nodes whose files lack it.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Introduction {
    /// The place of the region in a default `home`. The first regions have 0.
    pub order: u32,
    /// The encoded section. The lease protocol does not read it.
    pub section: Vec<u8>,
}

/// An operation in the log.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub enum ChangeOp {
    /// Stores the sections of new regions.
    Introduce(Introductions),
    /// Deletes the section of a region that does not vote.
    Forget(RegionName),
    /// Makes the first set current that lists this new region (L38).
    Enter(RegionSet),
    /// Adds what another region has, while this one settles (L39).
    Import(CopyPage),
    /// Ends the settling in the version of the binding (L39).
    Settle,
    /// Refuses all leases of a name until it is opened with another scope (L42).
    CloseName {
        /// The name of a singleton, or of all its shards.
        name: ResourceName,
        /// The next scope.
        scope: SingletonScope,
        /// The evidence that each grant of the name has expired. The proposer adds it.
        expired: BTreeMap<ResourceId, ExpiryEvidence>,
    },
    /// Gives a name the scope for which all regions have closed it (L42).
    OpenName(ResourceName, SingletonScope),
}

/// A request to a region's leader. Each may be repeated.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub enum ChangeRequest {
    /// Asks for a [`RegionReport`].
    Report,
    /// Asks for a [`NameReport`].
    Name(ResourceName),
    /// Asks a region with exactly this binding for a [`CopyPage`].
    Copy(Binding, CopyCursor),
    /// Asks for a log entry.
    Write(Binding, ChangeOp),
}

/// The answer to a [`ChangeRequest`].
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub enum ChangeReply {
    /// The answer to [`ChangeRequest::Report`].
    Report(Box<RegionReport>),
    /// The answer to [`ChangeRequest::Name`].
    Name(NameReport),
    /// The answer to [`ChangeRequest::Copy`], with the start of the next page.
    Page(CopyPage, Option<CopyCursor>),
    /// The operation is applied.
    Done,
    /// Nothing changed.
    Refused(Refusal),
}

/// The state of a region, as far as a change of the set needs it.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct RegionReport {
    /// The region's Raft group.
    pub group: RaftGroupId,
    /// The set that the region uses.
    pub current: RegionSet,
    /// Whether the group has accepted a common set, now or earlier.
    pub has_joined: bool,
    /// The vote about the next set.
    pub vote: ConfigVote,
    /// Whether the region has settled in its current set.
    pub is_settled: bool,
    /// Whether the region recovers (L26).
    pub is_recovering: bool,
    /// The sections that the region has stored.
    pub introduced: Introductions,
    /// Some of the regional names that run or have a state in this region.
    pub regional: BTreeSet<String>,
    /// The progress of the settling. The leader's driver adds it.
    pub progress: Option<SettleProgress>,
}

impl RegionReport {
    /// Returns the binding of a request to this region.
    pub fn binding(&self) -> Binding {
        Binding {
            config: self.current.version,
            group: self.group,
        }
    }

    /// Returns whether this is the group that `set` has for `region`, and whether it uses `set`.
    pub fn uses(&self, region: &RegionName, set: &RegionSet) -> bool {
        self.current == *set && set.regions.get(region) == Some(&self.group)
    }
}

/// How far a region has settled.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct SettleProgress {
    /// The saved states of singletons and shards that were compared.
    pub states: u64,
    /// The shards whose records are copied.
    pub shards_copied: u64,
    /// The shards that are known to have records.
    pub shards: u64,
    /// An estimate of the remaining time. `None` while a needed region is silent.
    pub remaining: Option<Duration>,
}

/// The state of a name in one region.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct NameReport {
    /// The recorded scopes of the name, or of its shards.
    pub scopes: BTreeSet<SingletonScope>,
    /// The scope for which the name is closed.
    pub closed_for: Option<SingletonScope>,
    /// Whether the name has a live grant.
    pub is_held: bool,
}

/// The start of a [`CopyPage`]: after this state, or after this scope.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub enum CopyCursor {
    /// The saved states come first.
    States(Option<ResourceId>),
    /// The scopes of names follow.
    Scopes(Option<ResourceName>),
}

/// A part of what a region copies when it settles. It fits into a log entry.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub enum CopyPage {
    /// The states of global singletons.
    States(Vec<(ResourceId, SavedState)>),
    /// The scopes of names, and the sections of the regions that vote.
    Scopes(Vec<(ResourceName, NameScope)>, Introductions),
}
