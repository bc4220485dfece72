//! One attempt to win a resource: its steps and its result (L10).

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use crate::id::{Ballot, Epoch, RegionName, ResourceId};

use super::message::Request;
use super::op::GrantTerms;
use super::region_set::RegionSet;
use super::saved::SaveLabel;
use super::time::Time;

/// Result of an attempt.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum AttemptResult {
    /// A quorum accepted.
    Won(WonAttempt),
    /// The attempt failed.
    Lost(LostAttempt),
}

/// A lease that was won.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct WonAttempt {
    /// The resource.
    pub resource: ResourceId,
    /// Terms that the regions granted.
    pub terms: GrantTerms,
    /// Configuration under which the regions voted.
    pub config: RegionSet,
    /// The regions that accepted, each with the candidate's clock reading from just before it sent
    /// the Accept.
    pub accepted: BTreeMap<RegionName, Time>,
    /// The regions that were sent an Accept.
    pub asked: BTreeSet<RegionName>,
    /// The label (epoch and version) of the saved state that each region in `accepted` had when it
    /// accepted (L30).
    pub saved: BTreeMap<RegionName, Option<SaveLabel>>,
}

/// An attempt that was lost.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct LostAttempt {
    /// The resource.
    pub resource: ResourceId,
    /// The ballot that the attempt used; `None` if the attempt ended before it chose a ballot.
    pub ballot: Option<Ballot>,
    /// The regions that were sent an Accept. They may have made a grant, which must be released.
    pub asked: BTreeSet<RegionName>,
    /// Configuration under which the attempt ran.
    pub config: RegionSet,
    /// A newer configuration that a region answered with.
    pub newer_config: Option<RegionSet>,
    /// Regions that have recorded the name as global while the candidate treats it as regional, or
    /// the reverse (L20).
    pub scope_conflicts: BTreeSet<RegionName>,
    /// How long to wait before the next attempt.
    pub retry_after: Duration,
}

#[derive(Debug)]
pub(super) struct Attempt {
    pub(super) config: RegionSet,
    pub(super) step: AttemptStep,
    /// The requests of the current step, each with the clock reading from just before it was first
    /// sent.
    pub(super) sent: BTreeMap<RegionName, (Request, Time)>,
    /// Regions that have not answered in the current step.
    pub(super) pending: BTreeSet<RegionName>,
    /// Regions that agreed in the current step, with the time of the request.
    pub(super) agreed: BTreeMap<RegionName, Time>,
    /// The label of the saved state that each region had when it accepted.
    pub(super) saved: BTreeMap<RegionName, Option<SaveLabel>>,
    /// For each busy region, its estimate of how long the resource will stay unavailable there.
    pub(super) waits: Vec<Duration>,
    pub(super) newer_config: Option<RegionSet>,
    /// Regions that reported in the current step that the name has a different scope.
    pub(super) scope_conflicts: BTreeSet<RegionName>,
    /// Whether the scope needs no further step. A regional singleton's own region grants nothing
    /// until it has learned that a majority of regions records the name as regional. Always true
    /// for a global singleton and a membership.
    pub(super) scope_chosen: bool,
    /// The highest ballot that the attempt has heard of or used.
    pub(super) highest_ballot: Ballot,
    pub(super) ballot: Option<Ballot>,
    /// The epoch of the previous lease, if its Release is on its way to the regions. The attempt
    /// then skips the Probe and the Prepare (L43).
    pub(super) follows: Option<Epoch>,
    pub(super) asked: BTreeSet<RegionName>,
    pub(super) resend_at: Time,
    pub(super) ends_at: Time,
    pub(super) entropy: u64,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum AttemptStep {
    Probing,
    DeclaringScope,
    LearningScope,
    Preparing,
    Accepting,
}

impl Attempt {
    /// Returns how long it should take until the resource is free in a quorum of regions, by the
    /// regions' own estimates. In the regions that agreed, it counts as free now.
    pub(super) fn expected_wait(&self, quorum: usize) -> Duration {
        let mut waits = self.waits.clone();
        waits.sort_unstable();
        let missing = quorum.saturating_sub(self.agreed.len());
        missing
            .checked_sub(1)
            .and_then(|last| waits.get(last))
            .copied()
            .unwrap_or_default()
    }
}
