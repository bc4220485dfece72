//! The messages and log operations by which regions are added and removed (L37 to L42).
//!
//! These operations were added in data format 3, and have log entries of their own. The regions
//! vote on the next set of regions, and adopt it, with the same operations that replace a lost Raft
//! group (L28).
//!
//! To *introduce* a region is to store its section of the configuration file in the other regions.
//! After a change, each region *settles*: it waits until the old leases have ended, and copies the
//! data that it lacks from the other regions, page by page.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use serde::{Deserialize, Serialize};

use crate::id::{RaftGroupId, RegionName, ResourceId, ResourceName, SingletonScope};

use super::op::{Binding, ExpiryEvidence, NameScope, Refusal};
use super::region_set::{ConfigVote, RegionSet};
use super::saved::SavedState;

/// The maximum number of introductions that one region stores.
pub const INTRODUCED_MAX: usize = 64;
/// The largest section of an introduction, in bytes.
pub const SECTION_BYTES_MAX: usize = 4_096;

/// The regions that an operator has added, or is about to add.
pub type Introductions = BTreeMap<RegionName, Introduction>;

/// A region's section of the configuration file, stored for the nodes whose own files lack that
/// section.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Introduction {
    /// The position of the region in the default `home` list. The cluster's original regions all
    /// have 0.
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
    /// Lets a new region adopt the first set of regions that includes it (L38).
    Enter(RegionSet),
    /// Imports a page of another region's data, while this region settles (L39).
    Import(CopyPage),
    /// Marks the region as settled in the configuration version that the operation's binding names
    /// (L39).
    Settle,
    /// Closes a name, so that the region refuses all its leases until `OpenName` gives the name
    /// another scope, global or regional (L42).
    CloseName {
        /// The name of a singleton, or of all its shards.
        name: ResourceName,
        /// The scope that the name will have when it is opened again.
        scope: SingletonScope,
        /// The evidence that each grant of the name has expired. The proposer adds it.
        expired: BTreeMap<ResourceId, ExpiryEvidence>,
    },
    /// Opens a name again with its new scope, after all regions have closed it for that scope
    /// (L42).
    OpenName(ResourceName, SingletonScope),
}

/// A request to a region's leader. Every request is safe to repeat.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub enum ChangeRequest {
    /// Asks for a [`RegionReport`].
    Report,
    /// Asks for a [`NameReport`].
    Name(ResourceName),
    /// Asks for a [`CopyPage`]. The region refuses unless its Raft group and its configuration
    /// version are those of the binding.
    Copy(Binding, CopyCursor),
    /// Asks the leader to append this operation to the region's log.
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

/// The parts of a region's state that matter for a change of the set of regions.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct RegionReport {
    /// The region's Raft group.
    pub group: RaftGroupId,
    /// The set of regions that the region currently uses.
    pub current: RegionSet,
    /// Whether the region's Raft group has ever accepted a configuration that it shares with the
    /// cluster, as opposed to its initial local one.
    pub has_joined: bool,
    /// The region's vote on the next set of regions.
    pub vote: ConfigVote,
    /// Whether the region has settled in its current set.
    pub is_settled: bool,
    /// Whether the region is recovering from a possible loss of log entries (L26).
    pub is_recovering: bool,
    /// The sections that the region has stored.
    pub introduced: Introductions,
    /// The names with regional scope that have a grant or a saved state in this region. A long list
    /// is cut short.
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

    /// Returns whether the reporting region uses `set`, and is the Raft group that `set` lists for
    /// `region`.
    pub fn uses(&self, region: &RegionName, set: &RegionSet) -> bool {
        self.current == *set && set.regions.get(region) == Some(&self.group)
    }
}

/// The progress of a region that is settling.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct SettleProgress {
    /// The number of saved states of singletons and shards that were compared with the region's
    /// own.
    pub states: u64,
    /// The number of shards whose records have been copied.
    pub shards_copied: u64,
    /// The number of shards that are known to have records.
    pub shards: u64,
    /// An estimate of the remaining time. `None` while a region that must be copied does not
    /// answer.
    pub remaining: Option<Duration>,
}

/// The state of a name in one region.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct NameReport {
    /// The recorded scopes of the name, or of its shards.
    pub scopes: BTreeSet<SingletonScope>,
    /// The scope that the name will get, if the name is closed for a change of scope.
    pub closed_for: Option<SingletonScope>,
    /// Whether the name has a live grant.
    pub is_held: bool,
}

/// The position at which a [`CopyPage`] starts: after the given resource or name, or at the
/// beginning for `None`.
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
