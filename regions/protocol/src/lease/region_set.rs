//! The configuration: the set of regions that vote, and the values that all of them must agree on.
//!
//! A region forms with a local configuration (version 0), which lists that region alone. Version 1
//! lists every region with its Raft group, and must be accepted by every region once (L21). After
//! that a majority is enough. Each later version either replaces the lost Raft group of a region
//! with a new group (L28), or adds or removes one region (L37).

use std::collections::BTreeMap;
use std::time::Duration;

use serde::{Deserialize, Serialize};

use crate::id::{Ballot, ConfigVersion, ProcessId, RaftGroupId, RegionName, ResourceId, hash};

use super::time::Drift;

/// One version of the set of regions. Two configurations are equal if their content is.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename = "Configuration")]
pub struct RegionSet {
    /// The configuration's version.
    pub version: ConfigVersion,
    /// The regions that vote, each with the id of its one Raft group.
    pub regions: BTreeMap<RegionName, RaftGroupId>,
    /// The offset, of at most 31 bits, at which the ballots of each version begin. It is the same
    /// in all versions of one cluster (L19).
    pub first_ballot: u32,
    /// `r`: the bound on the clock drift of every host.
    pub drift: Drift,
    /// `D_max`: the longest lease term that a region grants. It never falls from one version to the
    /// next.
    pub term_max: Duration,
}

impl RegionSet {
    /// Returns the local configuration of a region that has just formed.
    pub fn local(region: RegionName, group: RaftGroupId, drift: Drift, term_max: Duration) -> Self {
        let regions = BTreeMap::from([(region, group)]);
        Self {
            version: ConfigVersion::LOCAL,
            regions,
            first_ballot: 0,
            drift,
            term_max,
        }
    }

    /// Returns the first common configuration of these regions.
    ///
    /// Its `first_ballot` is derived from the ids of the Raft groups, which are random. Two
    /// separate clusters therefore use different ranges of epochs. An outside store that refuses
    /// lower epochs then accepts the writes of only one of the clusters.
    pub fn common(
        version: ConfigVersion,
        regions: BTreeMap<RegionName, RaftGroupId>,
        drift: Drift,
        term_max: Duration,
    ) -> Self {
        let groups: Vec<_> = regions.values().map(ToString::to_string).collect();
        let groups: Vec<_> = groups.iter().map(String::as_str).collect();
        Self {
            version,
            regions,
            first_ballot: (hash(&groups) >> 33) as u32,
            drift,
            term_max,
        }
    }

    /// Returns the next version, in which `group` votes for the region.
    #[must_use]
    pub fn replacing(&self, region: &RegionName, group: RaftGroupId) -> Self {
        let mut next = self.clone();
        next.version = ConfigVersion(self.version.0 + 1);
        next.regions.insert(region.clone(), group);
        next
    }

    /// Returns the next version, without this region.
    #[must_use]
    pub fn removing(&self, region: &RegionName) -> Self {
        let mut next = self.clone();
        next.version = ConfigVersion(self.version.0 + 1);
        next.regions.remove(region);
        next
    }

    /// Returns whether this set adds a region to `current` or removes one. Such a change needs data
    /// format 3.
    pub fn resizes(&self, current: &Self) -> bool {
        self.regions.len() != current.regions.len()
    }

    /// Whether the regions for which `counts` returns true are a majority of this set.
    pub fn has_majority(&self, counts: impl Fn(&RegionName) -> bool) -> bool {
        self.regions.keys().filter(|it| counts(it)).count() >= majority(self.regions.len())
    }

    /// Whether `next` may follow this configuration. It may if it adds one region, removes one
    /// region, or replaces the Raft group of one region.
    pub(super) fn may_become(&self, next: &Self) -> bool {
        let is_set = next.regions.iter().any(|(region, group)| {
            self.regions.get(region) != Some(group) && self.replacing(region, *group) == *next
        });
        let is_removed = self.regions.keys().any(|it| self.removing(it) == *next);
        is_set || (is_removed && !next.regions.is_empty())
    }

    /// Whether this is a later configuration of the same cluster as `other`.
    pub(crate) fn supersedes(&self, other: &Self) -> bool {
        self.version > other.version && self.first_ballot == other.first_ballot
    }

    /// Returns the lower limit of this version's ballots. No attempt uses this ballot itself.
    pub const fn floor(&self) -> Ballot {
        Ballot(Ballot::floor(self.version).0 + self.first_ballot as u64)
    }

    /// Returns the regions that vote about `resource`. There are none if its region is not listed.
    pub fn voters<'a>(
        &'a self,
        resource: &'a ResourceId,
    ) -> impl Iterator<Item = (&'a RegionName, RaftGroupId)> {
        let only = resource.scope.region();
        self.regions
            .iter()
            .filter(move |(name, _)| only.is_none_or(|only| only == *name))
            .map(|(name, group)| (name, *group))
    }

    /// Returns how many regions must agree about `resource`.
    pub fn quorum(&self, resource: &ResourceId) -> usize {
        if resource.scope.region().is_some() {
            1
        } else {
            majority(self.regions.len())
        }
    }
}

/// Number of a proposal for the next configuration. No two proposers use the same number.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct ConfigBallot {
    /// Grows with each attempt.
    pub round: u64,
    /// The process that proposes.
    pub proposer: ProcessId,
}

/// A region's vote about the configuration that follows its current one (L28).
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct ConfigVote {
    /// The highest promised ballot. Proposals with a lower one are ignored.
    pub promised: Option<ConfigBallot>,
    /// The configuration that the region accepted last, and its ballot.
    pub accepted: Option<(ConfigBallot, RegionSet)>,
}

/// Returns the smallest number of voters for which any two sets of that size share a voter.
pub const fn majority(voters: usize) -> usize {
    voters / 2 + 1
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn any_two_majorities_share_a_member() {
        assert_eq!([1, 2, 3, 4, 5, 6, 7].map(majority), [1, 2, 2, 3, 3, 4, 4]);
        for voters in 1..100 {
            assert!(2 * majority(voters) > voters && 2 * (majority(voters) - 1) <= voters);
        }
    }
}
