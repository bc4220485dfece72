//! The goal of a [`RegionChange`](super::RegionChange), its steps, and its obstacles.

use std::fmt;

use serde::{Deserialize, Serialize};

use crate::id::RegionName;
use crate::lease::{Binding, ChangeOp, RegionSet, RequestKind};

/// The change that an operator asks for.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub enum RegionGoal {
    /// Add these regions to the set of regions that vote.
    Add {
        /// The regions in the order of their addition, each with its encoded section
        /// `[regions.NAME]` of the configuration file.
        sections: Vec<(RegionName, Vec<u8>)>,
        /// Whether the cluster may end up with two regions.
        allows_two: bool,
    },
    /// Remove these regions from the set of regions that vote.
    Remove {
        /// The regions.
        regions: Vec<RegionName>,
        /// Whether the operator has confirmed that they are lost for good.
        are_lost: bool,
        /// Whether the cluster may end up with two regions.
        allows_two: bool,
    },
}

impl RegionGoal {
    /// Returns the regions that are added or removed.
    pub fn regions(&self) -> impl Iterator<Item = &RegionName> {
        let (added, removed) = match self {
            Self::Add { sections, .. } => (&sections[..], &[][..]),
            Self::Remove { regions, .. } => (&[][..], &regions[..]),
        };
        added.iter().map(|(name, _)| name).chain(removed)
    }

    /// Returns whether the operator has confirmed the loss of this region.
    pub fn is_lost(&self, region: &RegionName) -> bool {
        matches!(self, Self::Remove { regions, are_lost: true, .. } if regions.contains(region))
    }

    pub(super) fn allows_two(&self) -> bool {
        let (Self::Add { allows_two, .. } | Self::Remove { allows_two, .. }) = self;
        *allows_two
    }
}

/// The next step of a change. After each step except `Done`, the driver asks the regions for new
/// reports.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum ChangeStep {
    /// Send these requests. The next reports show whether they have succeeded.
    Send(Vec<ChangeSend>),
    /// The vote on this set can begin. Check the conditions that only the nodes know, and then pass
    /// the set to `RegionChange::advance` as `cleared`.
    Ready(RegionSet),
    /// Wait, because some regions have not *settled* yet: they still wait for old leases to end, or
    /// copy data after the last change.
    Settling,
    /// Wait: the nodes of this removed region have not stopped yet.
    Ending(RegionName),
    /// The change cannot go on at present.
    Blocked(ChangeObstacle),
    /// The goal is reached.
    Done,
}

/// A request to a region.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum ChangeSend {
    /// A request of the lease protocol: to vote on a set of regions, or to adopt a set.
    Lease(RegionName, Binding, RequestKind),
    /// An operation for the region's log, which needs format version 3.
    Write(RegionName, Binding, ChangeOp),
}

/// Reasons why a change cannot go on. The text says what to do.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum ChangeObstacle {
    /// The cluster would have two regions.
    TwoRegions,
    /// The cluster would have no region.
    NoRegionLeft,
    /// The regions have already decided on a set, but the operator has declared every region in
    /// that set lost.
    OnlyLostStay,
    /// The operator has declared this region lost, but it answers.
    NotLost(RegionName),
    /// The new region belongs to a cluster, or has belonged to one.
    NotEmpty(RegionName),
    /// The new region has a different bound on clock drift (`r`) or a different longest lease term
    /// (`D_max`) than the cluster.
    OtherBounds(RegionName),
    /// The new region does not answer.
    NotFormed(RegionName),
    /// The regions have decided to add this region, but it does not answer.
    HalfAdded(RegionName),
    /// One of two regions is to be removed, and does not answer.
    OneOfTwo(RegionName),
    /// The change needs some of these regions, which do not answer.
    Silent(Vec<RegionName>),
    /// The change needs this region, which is still recovering.
    Recovering(RegionName),
}

impl ChangeObstacle {
    /// Returns whether the obstacle may go away without any action of an operator.
    pub fn may_pass(&self) -> bool {
        matches!(
            self,
            Self::NotFormed(_)
                | Self::HalfAdded(_)
                | Self::OneOfTwo(_)
                | Self::Silent(_)
                | Self::Recovering(_)
        )
    }
}

impl fmt::Display for ChangeObstacle {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::TwoRegions => f.write_str(
                "a cluster of two regions stops when either is away. Keep or add a third one (a witness with one voter is enough), or accept this with --two",
            ),
            Self::NoRegionLeft => f.write_str("the cluster would have no region left"),
            Self::OnlyLostStay => f.write_str(
                "the regions have already voted to keep only the lost region, which may have gone on alone. Start its nodes with their data, and finish that removal",
            ),
            Self::NotLost(region) => write!(
                f,
                "{region} answers, so it is not lost. Remove it without --lost, or stop its nodes"
            ),
            Self::NotEmpty(region) => write!(
                f,
                "{region} has the data of a cluster, or of an earlier time in this one. Empty the data directories of its nodes, and start them again"
            ),
            Self::OtherBounds(region) => write!(
                f,
                "{region} has formed with another lease_max or clock_drift_ppm. Give it the timings of the cluster, empty its data directories, and start its nodes again"
            ),
            Self::NotFormed(region) => write!(
                f,
                "{region} has not formed, or cannot be reached. Start its nodes; their logs say what is missing, and `quorate discover` tries them"
            ),
            Self::HalfAdded(region) => write!(
                f,
                "the regions have voted to add {region}, which does not answer. Start its nodes, or give it up with `quorate remove-region {region}`"
            ),
            Self::OneOfTwo(region) => write!(
                f,
                "{region} is one of two regions, and does not answer. Start its nodes, or confirm with --lost that it is gone for good"
            ),
            Self::Silent(regions) => {
                let names: Vec<_> = regions.iter().map(RegionName::as_str).collect();
                write!(
                    f,
                    "the change needs more regions, and there is no answer from {}. Start the nodes there, or remove a lost region first",
                    names.join(", ")
                )
            }
            Self::Recovering(region) => write!(
                f,
                "{region} recovers, because too many of its voters were started at once. Wait for that, and check that it reaches the other regions"
            ),
        }
    }
}
