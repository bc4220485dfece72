//! The steps by which a region that may have lost log entries becomes able to grant again (L26).
//!
//! The leader of the region runs a [`Recovery`]:
//!
//! 1. It proposes [`OpKind::Recover`], so that the region neither promises nor grants.
//! 2. It waits until every lease that the region may have forgotten has ended.
//! 3. Meanwhile it chooses the region's new *floor*: the ballot that will count as promised for
//!    every resource, so that no epoch is given out twice. It asks the other regions for the
//!    highest ballot that they know, chooses a ballot far above, and asks them to note it. A second
//!    recovery from the same old copy of the disks therefore chooses a higher floor. If the cluster
//!    has only one region, the floor is computed from the wall-clock time instead.
//! 4. After the wait it copies the states that singletons have saved in the other regions (L34).
//! 5. It proposes [`OpKind::EndRecovery`] with the chosen floor. The node's controller delays this
//!    step until the [`VoteRecovery`](super::VoteRecovery) and the import of keyed actors' records
//!    (K5) are complete.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use crate::id::{Ballot, RegionName, ResourceId, StartId};

use super::acceptor::Acceptor;
use super::op::{OpIndex, OpKind};
use super::region_set::{RegionSet, majority};
use super::saved::SavedState;
use super::time::Time;
use crate::mutations::Mutation;

/// The assumed limit on how far the ballots in lost log entries lie above all known ballots. A
/// recovery raises the floor by this amount, so one configuration version has enough ballots for
/// 2^21 recoveries.
pub(super) const LOST_BALLOTS_MAX: u64 = 1 << 18;
/// The starting point for computing a floor from the clock: 1 January 2025, as a duration since
/// 1970.
const TIMED_FROM: Duration = Duration::from_hours(482_136);
/// How much a floor that is computed from the clock rises each second. Real ballots rise more
/// slowly, because each attempt to win a lease needs a write to the log.
const BALLOTS_PER_SECOND: u128 = 256;
/// The number of ballots available to floors that are computed from the clock. This is half of the
/// ballots of a configuration version, and lasts for 68 years.
const TIMED_BALLOTS: u64 = 1 << 39;
/// Time between two repetitions of a step.
pub(super) const INTERVAL: Duration = Duration::from_millis(250);

/// The recovery of one region, as its leader runs it. The progress is kept in memory only, so a new
/// leader repeats the steps.
#[derive(Debug, Default)]
pub struct Recovery {
    /// The log position at which the recovery began. The other fields describe that recovery.
    began: Option<OpIndex>,
    /// The highest known ballot, or the floor once it is chosen.
    ballot: Ballot,
    is_chosen: bool,
    /// The regions that have answered about `ballot`.
    noted: BTreeSet<RegionName>,
    /// How far the states of each other region have been copied.
    copied: BTreeMap<RegionName, Copied>,
    next_step: Time,
    /// The cluster's wall-clock time, as a duration since 1970; zero if it is not known.
    wall_time: Duration,
}

/// How far the saved states of one region have been copied.
#[derive(Debug, Default)]
struct Copied {
    /// The last singleton whose state has been copied into this region's log.
    upto: Option<ResourceId>,
    /// States that the other region has sent, and that are not in this region's log yet.
    states: Vec<(ResourceId, SavedState)>,
    is_complete: bool,
}

/// A command to the driver.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum RecoveryCommand {
    /// Send [`RequestKind::NoteBallot`](super::RequestKind::NoteBallot) to this region, and pass
    /// the answer to [`Recovery::handle_noted`].
    Note(RegionName, Ballot),
    /// Send [`RequestKind::ListStates`](super::RequestKind::ListStates) to this region, and pass
    /// the answer to [`Recovery::handle_states`].
    ListStates(RegionName, Option<ResourceId>),
    /// Propose this operation in the region's own log.
    Propose(OpKind),
}

impl Recovery {
    /// Returns the next commands. `doubted` identifies the starts of replicas that may have lost
    /// log entries, and for which no recovery has begun yet. `elapsed` is the time since the
    /// current recovery began.
    pub fn advance(
        &mut self,
        now: Time,
        acceptor: &Acceptor,
        elapsed: Duration,
        doubted: BTreeSet<StartId>,
    ) -> Vec<RecoveryCommand> {
        if now < self.next_step {
            return Vec::new();
        }
        self.next_step = now.after(INTERVAL);
        if !doubted.is_empty() {
            return vec![RecoveryCommand::Propose(OpKind::Recover(doubted))];
        }
        let (Some(began), Some(config)) = (acceptor.recovery(), acceptor.config()) else {
            self.next_step = now;
            return Vec::new();
        };
        if self.began != Some(began) {
            self.began = Some(began);
            self.copied.clear();
            self.learn(acceptor.highest_ballot());
        }
        let wait = config.drift.stretch(config.term_max);
        let enough = enough(config, elapsed);
        let others = config.regions.keys();
        let others = others.filter(|region| acceptor.region() != Some(region));
        if self.noted.len() >= enough && !self.is_chosen {
            (self.ballot.0, self.is_chosen) = (self.ballot.0 + LOST_BALLOTS_MAX, true);
            self.noted.clear();
        } else if self.noted.len() >= enough && elapsed >= wait {
            let steps = others.filter_map(|region| self.copy_states(region, acceptor));
            let steps = steps.collect();
            let complete = self.copied.values().filter(|it| it.is_complete);
            if complete.count() < enough {
                return steps;
            }
            let floor = self.timed_floor(acceptor, config).unwrap_or(self.ballot);
            return vec![RecoveryCommand::Propose(OpKind::EndRecovery {
                began,
                floor,
            })];
        }
        let silent = others.filter(|region| !self.noted.contains(*region));
        silent
            .map(|region| RecoveryCommand::Note(region.clone(), self.ballot))
            .collect()
    }

    /// Notes the cluster's wall-clock time, as a duration since 1970.
    pub(crate) fn set_wall_time(&mut self, time: Duration) {
        self.wall_time = time;
    }

    /// Returns a floor computed from the current time, if the cluster has only one region and the
    /// time is plausible. Such a region has no other source of information that survives a rollback
    /// of its disks.
    ///
    /// Real ballots rise more slowly than the floors computed from the time, so the result is above
    /// every ballot that the region has lost. [`LOST_BALLOTS_MAX`] is not added, because several
    /// recoveries in quick succession would then push the ballots ahead of the time.
    fn timed_floor(&self, acceptor: &Acceptor, config: &RegionSet) -> Option<Ballot> {
        if config.regions.len() > 1 || Mutation::FloorIgnoresTime.is_planted() {
            return None;
        }
        let ballots = |time: Duration| u64::try_from(time.as_millis() * BALLOTS_PER_SECOND / 1_000);
        let timed = ballots(self.wall_time.checked_sub(TIMED_FROM)?).ok();
        let floor = config.floor().0 + timed.filter(|it| *it < TIMED_BALLOTS)?;
        // This recovery has already taken a whole `term_max`, so a correct clock gives a floor well
        // above the known ballots. A floor within this margin means that a clock is or was wrong.
        let margin = ballots(config.term_max / 2).ok()?;
        (floor > acceptor.highest_ballot().0 + margin).then_some(Ballot(floor))
    }

    /// Returns the next step of copying the states of another region.
    fn copy_states(&mut self, region: &RegionName, acceptor: &Acceptor) -> Option<RecoveryCommand> {
        let copied = self.copied.entry(region.clone()).or_default();
        let is_missing = |(resource, state): &(ResourceId, SavedState)| {
            let known = acceptor.saved(resource);
            known.is_none_or(|known| known.label < state.label)
        };
        if copied.is_complete {
            return None;
        }
        if copied.states.iter().any(is_missing) {
            let states = copied.states.clone();
            return Some(RecoveryCommand::Propose(OpKind::ImportStates(states)));
        }
        if let Some((last, _)) = copied.states.pop() {
            copied.upto = Some(last);
            copied.states.clear();
        }
        let upto = copied.upto.clone();
        Some(RecoveryCommand::ListStates(region.clone(), upto))
    }

    /// Handles a page of saved states from another region.
    pub fn handle_states(
        &mut self,
        region: &RegionName,
        after: Option<&ResourceId>,
        states: Vec<(ResourceId, SavedState)>,
    ) {
        let copied = self.copied.get_mut(region);
        if let Some(copied) = copied.filter(|it| it.upto.as_ref() == after && it.states.is_empty())
        {
            copied.is_complete = states.is_empty();
            copied.states = states;
            self.next_step = Time::default();
        }
    }

    /// Handles another region's answer to `NoteBallot`. `highest` is the highest ballot that the
    /// region knows, including the ballot that it has just noted.
    pub fn handle_noted(&mut self, region: RegionName, highest: Ballot) {
        if highest > self.ballot {
            self.learn(highest);
        }
        if highest == self.ballot {
            self.noted.insert(region);
        }
    }

    /// Returns when [`Self::advance`] must be called again while a recovery is in progress.
    pub fn next_deadline(&self) -> Time {
        self.next_step
    }

    fn learn(&mut self, highest: Ballot) {
        (self.ballot, self.is_chosen) = (highest, false);
        self.noted.clear();
    }
}

/// Returns how many other regions must answer.
///
/// Normally, so many must answer that every quorum with this region in it also contains a region
/// that has answered. Once the recovery has lasted twice its normal wait, fewer are enough: the
/// regions that answer need only form a quorum together with this region. With fewer regions, no
/// lease could be won anyway.
pub(super) fn enough(config: &RegionSet, elapsed: Duration) -> usize {
    let regions = config.regions.len();
    let is_late = elapsed > config.drift.stretch(config.term_max) * 2;
    let quorum = majority(regions);
    if is_late {
        quorum - 1
    } else {
        (regions - quorum + 1).min(regions - 1)
    }
}
