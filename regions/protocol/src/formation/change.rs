//! `RegionChange`: adds regions to a running cluster and removes them, one at a time (L37, L38,
//! L41).
//!
//! A *set* is one version of the set of regions. The regions of the present set decide on the next
//! set by Paxos. Before a region is added, it is *introduced*: the regions store the section of the
//! configuration file that says how to find its nodes.
//!
//! ```text
//!  introduce --> wait until settled --> Ready --> promises --> votes --> the new region enters
//!                       ^                                                       |
//!                       +---------------- the others adopt the set <------------+
//! ```
//!
//! The regions have *settled* when the leases under the previous set have ended, and they have
//! copied the data that they lacked. At `Ready`, the driver makes its own checks. Promises and
//! votes are the two phases of Paxos. An added region then *enters*: it adopts the new set before
//! the other regions do. The loop repeats for each further region.
//!
//! Any node can run a [`RegionChange`]. Each step is derived from the regions' reports alone, so
//! another node can continue the change at any point.

use std::collections::{BTreeMap, BTreeSet};

use crate::id::{ConfigVersion, ProcessId, RegionName};
use crate::lease::{
    ChangeOp, ConfigBallot, Introduction, RegionReport, RegionSet, RequestKind, majority,
};
use crate::mutations::Mutation;

use super::change_steps::{ChangeObstacle, ChangeSend, ChangeStep, RegionGoal};
use super::proposal::Proposal;

/// The reports of the regions that have answered.
pub type RegionReports = BTreeMap<RegionName, RegionReport>;

/// The proposer that leads the regions from one set to the next, until a goal is reached.
#[derive(Debug)]
pub struct RegionChange {
    process: ProcessId,
    proposal: Option<Proposal>,
}

/// The inputs of one step: the goal, the newest known set of regions, and the regions' reports.
struct Situation<'a> {
    goal: &'a RegionGoal,
    set: &'a RegionSet,
    reports: &'a RegionReports,
}

impl RegionChange {
    /// Creates a proposer. No other proposer may use the same `process`, which makes its ballots
    /// unique.
    pub fn new(process: ProcessId) -> Self {
        Self {
            process,
            proposal: None,
        }
    }

    /// Returns the next step towards `goal`. `known` is any set that the regions of this cluster
    /// have agreed on, even an old one. `cleared` is the set from the last [`ChangeStep::Ready`],
    /// provided that the driver has checked and approved that set. Otherwise it is `None`.
    pub fn advance(
        &mut self,
        goal: &RegionGoal,
        (known, reports): (&RegionSet, &RegionReports),
        cleared: Option<&RegionSet>,
    ) -> ChangeStep {
        let now = Situation {
            goal,
            set: newest(known, reports),
            reports,
        };
        self.step(&now, cleared).unwrap_or_else(ChangeStep::Blocked)
    }

    fn step(
        &mut self,
        now: &Situation<'_>,
        cleared: Option<&RegionSet>,
    ) -> Result<ChangeStep, ChangeObstacle> {
        let behind = now.sends_to_lagging();
        if !behind.is_empty() {
            return Ok(ChangeStep::Send(behind));
        }
        now.check_goal()?;
        let introductions = now.introductions();
        if !introductions.is_empty() {
            return Ok(ChangeStep::Send(introductions));
        }
        if let Some(decided) = now.decided() {
            return now.finish(decided);
        }
        // A set that any region has accepted may already be decided. So the vote on that set must
        // be finished before a new set is proposed.
        if now.voters().any(|(_, it)| it.vote.accepted.is_some()) {
            now.check_quorum(None)?;
            return Ok(self.vote(now, None));
        }
        let Some(next) = now.next()? else {
            return now.end();
        };
        now.check_quorum(Some(&next))?;
        Ok(if !now.has_settled_for(&next) {
            ChangeStep::Settling
        } else if cleared == Some(&next) {
            self.vote(now, Some(next))
        } else {
            ChangeStep::Ready(next)
        })
    }

    /// Takes the next step of Paxos. Proposes `fresh`, unless a region has accepted another set,
    /// which may already be decided.
    fn vote(&mut self, now: &Situation<'_>, fresh: Option<RegionSet>) -> ChangeStep {
        let highest = now.voters().filter_map(|(_, it)| it.vote.promised).max();
        let own = self.proposal.take();
        let last_round = own.as_ref().map_or(0, |it| it.ballot.round);
        let own = own.filter(|it| it.may_win(now.set.version, highest));
        // Drop a proposal for a different set than `fresh`. It is left over from an abandoned
        // command, and no region has accepted it, so it must not be voted on instead of `fresh`.
        let own = own.filter(|it| it.next().zip(fresh.as_ref()).is_none_or(|(a, b)| a == b));
        let round = highest.map_or(0, |it| it.round).max(last_round);
        let new = Proposal::after(round, now.set.version, self.process);
        let proposal = self.proposal.insert(own.unwrap_or(new));
        proposal.choose(now.voters().map(|(_, it)| &it.vote), now.quorum(), fresh);
        let kind = proposal.request();
        ChangeStep::Send(now.voters().map(|it| lease(it, kind.clone())).collect())
    }
}

/// Returns the newest set of the cluster that `known` belongs to.
pub fn newest<'a>(known: &'a RegionSet, reports: &'a RegionReports) -> &'a RegionSet {
    let sets = reports.values().map(|it| &it.current);
    let later = sets.filter(|it| it.supersedes(known));
    later.max_by_key(|it| it.version).unwrap_or(known)
}

impl<'a> Situation<'a> {
    /// Returns the regions whose votes count: those that use the newest set. A recovering region is
    /// left out unless it decides alone, because it may have forgotten its vote (L36).
    fn voters(&self) -> impl Iterator<Item = (&'a RegionName, &'a RegionReport)> + Clone {
        let (set, is_alone) = (self.set, self.is_alone());
        let all = self.reports.iter();
        all.filter(move |(name, it)| it.uses(name, set) && (is_alone || !it.is_recovering))
    }

    /// Returns whether one region decides alone. That is so if the cluster has two regions, and an
    /// operator has confirmed that one of them is lost (L41).
    fn is_alone(&self) -> bool {
        let mut regions = self.set.regions.keys();
        regions.len() == 2 && regions.any(|it| self.goal.is_lost(it))
    }

    fn quorum(&self) -> usize {
        if self.is_alone() {
            1
        } else {
            majority(self.set.regions.len())
        }
    }

    /// Returns the report of `region`, if it comes from the Raft group that the set lists for that
    /// region.
    fn listed(&self, region: &RegionName) -> Option<&'a RegionReport> {
        let report = self.reports.get(region);
        report.filter(|it| self.set.regions.get(region) == Some(&it.group))
    }

    /// Returns the requests that send the newest set to each region that still uses an older set,
    /// including regions that have been removed.
    fn sends_to_lagging(&self) -> Vec<ChangeSend> {
        let lagging = self.reports.iter().filter(|(name, it)| {
            let is_replaced = self.set.regions.contains_key(*name) && self.listed(name).is_none();
            it.current.version >= ConfigVersion::FIRST
                && self.set.supersedes(&it.current)
                && !is_replaced
        });
        let kind = RequestKind::ActivateConfig(self.set.clone());
        lagging.map(|it| lease(it, kind.clone())).collect()
    }

    fn check_goal(&self) -> Result<(), ChangeObstacle> {
        let before: BTreeSet<_> = self.set.regions.keys().collect();
        let named: BTreeSet<_> = self.goal.regions().collect();
        let after = match self.goal {
            RegionGoal::Add { .. } => &before | &named,
            RegionGoal::Remove { .. } => &before - &named,
        };
        let mut lost = named.into_iter().filter(|it| self.goal.is_lost(it));
        if let Some(region) = lost.find(|it| self.listed(it).is_some()) {
            Err(ChangeObstacle::NotLost(region.clone()))
        } else if after.is_empty() {
            Err(ChangeObstacle::NoRegionLeft)
        } else if after.len() == 2 && after != before && !self.goal.allows_two() {
            Err(ChangeObstacle::TwoRegions)
        } else {
            Ok(())
        }
    }

    /// Returns the regions that are still to be added, with their sections.
    fn newcomers(&self) -> impl Iterator<Item = &'a (RegionName, Vec<u8>)> {
        let all = match self.goal {
            RegionGoal::Add { sections, .. } => &sections[..],
            RegionGoal::Remove { .. } => &[],
        };
        let listed = &self.set.regions;
        all.iter().filter(|(name, _)| !listed.contains_key(name))
    }

    /// Returns the requests that introduce the added regions. Each region that lacks the
    /// configuration section of any added region gets all of those sections.
    fn introductions(&self) -> Vec<ChangeSend> {
        if self.newcomers().next().is_none() {
            return Vec::new();
        }
        let stored = self.voters().flat_map(|(_, it)| it.introduced.clone());
        let stored = stored.filter(|(name, _)| self.set.regions.contains_key(name));
        let mut all: BTreeMap<_, _> = stored.collect();
        for (order, (name, section)) in (self.set.version.0..).zip(self.newcomers()) {
            let section = section.clone();
            all.insert(name.clone(), Introduction { order, section });
        }
        let lacking = self.reports.iter().filter(|(name, it)| {
            let is_new = all.contains_key(*name) && !it.has_joined;
            let has_all = all
                .iter()
                .all(|(of, new)| it.introduced.get(of) == Some(new));
            (is_new || self.listed(name).is_some()) && !has_all
        });
        let op = ChangeOp::Introduce(all.clone());
        lacking.map(|it| write(it, op.clone())).collect()
    }

    /// Returns the next set, if enough regions have accepted it under one ballot.
    fn decided(&self) -> Option<&'a RegionSet> {
        let mut accepted = self.voters().filter_map(|it| it.1.vote.accepted.as_ref());
        let is_decided = |proposal: &&(ConfigBallot, RegionSet)| {
            // If the proposal replaces a region's Raft group, the vote of the replaced group does
            // not count (L28).
            let agrees = |(name, it): &(&RegionName, &RegionReport)| {
                let successor = proposal.1.regions.get(*name);
                it.vote.accepted.as_ref() == Some(*proposal)
                    && successor.is_none_or(|group| *group == it.group)
            };
            self.voters().filter(agrees).count() >= self.quorum()
        };
        accepted.find(is_decided).map(|(_, set)| set)
    }

    /// Returns the step that makes the regions adopt the decided set `next`. If the set adds a
    /// region, that region adopts it before the others do.
    fn finish(&self, next: &RegionSet) -> Result<ChangeStep, ChangeObstacle> {
        if next.regions.keys().all(|it| self.goal.is_lost(it)) {
            return Err(ChangeObstacle::OnlyLostStay);
        }
        let mut regions = next.regions.iter();
        let added = regions.find(|(name, _)| !self.set.regions.contains_key(*name));
        if let Some((name, group)) = added
            && !Mutation::OldRegionsAreFirst.is_planted()
        {
            let report = self.reports.get(name).filter(|it| it.group == *group);
            let is_given_up = matches!(self.goal, RegionGoal::Remove { .. })
                && self.goal.regions().any(|it| it == name);
            match report {
                Some(report) if Mutation::NewRegionRecovers.is_planted() => {
                    let kind = RequestKind::ActivateConfig(next.clone());
                    return Ok(ChangeStep::Send(vec![lease((name, report), kind)]));
                }
                Some(report) => {
                    let op = ChangeOp::Enter(next.clone());
                    return Ok(ChangeStep::Send(vec![write((name, report), op)]));
                }
                None if !is_given_up => return Err(ChangeObstacle::HalfAdded(name.clone())),
                None if next.regions.len() == 2 && !self.goal.is_lost(name) => {
                    return Err(ChangeObstacle::OneOfTwo(name.clone()));
                }
                None => {}
            }
        }
        let kind = RequestKind::ActivateConfig(next.clone());
        let sends = self.voters().map(|it| lease(it, kind.clone()));
        Ok(ChangeStep::Send(sends.collect()))
    }

    /// Returns the next set on the way to the goal, or `None` if the goal is reached.
    fn next(&self) -> Result<Option<RegionSet>, ChangeObstacle> {
        if let RegionGoal::Remove { regions, .. } = self.goal {
            // Remove a region that does not answer first, because it is then easier for the
            // remaining regions to form a majority.
            let listed = regions.iter();
            let listed = listed.filter(|it| self.set.regions.contains_key(*it));
            let first = listed.min_by_key(|it| self.listed(it).is_some());
            return Ok(first.map(|it| self.set.removing(it)));
        }
        // Check all new regions before adding the first. Otherwise a problem with a later region
        // could leave the cluster with two regions.
        let mut next = None;
        for (name, _) in self.newcomers() {
            let report = self.reports.get(name);
            let report = report.ok_or_else(|| ChangeObstacle::NotFormed(name.clone()))?;
            let bounds = |set: &RegionSet| (set.drift, set.term_max);
            if report.has_joined {
                return Err(ChangeObstacle::NotEmpty(name.clone()));
            } else if bounds(&report.current) != bounds(self.set) {
                return Err(ChangeObstacle::OtherBounds(name.clone()));
            }
            next.get_or_insert_with(|| self.set.replacing(name, report.group));
        }
        Ok(next)
    }

    /// Checks that a quorum of the present regions answers. If `next` removes a region, a majority
    /// of the remaining regions must answer too.
    fn check_quorum(&self, next: Option<&RegionSet>) -> Result<(), ChangeObstacle> {
        let answers = |region: &RegionName| self.voters().any(|(it, _)| it == region);
        let is_enough = match next {
            Some(next) => self.is_enough_for(next, answers),
            None => self.voters().count() >= self.quorum(),
        };
        let silent = self.set.regions.keys().filter(|it| !answers(it));
        let silent: Vec<_> = silent.cloned().collect();
        let is_removed = |it| next.is_some_and(|next| !next.regions.contains_key(it));
        let recovering = silent.iter().find(|it| self.listed(it).is_some());
        match (&silent[..], recovering) {
            _ if is_enough => Ok(()),
            (_, Some(region)) => Err(ChangeObstacle::Recovering(region.clone())),
            ([only], _) if self.set.regions.len() == 2 && is_removed(only) => {
                Err(ChangeObstacle::OneOfTwo(only.clone()))
            }
            _ => Err(ChangeObstacle::Silent(silent)),
        }
    }

    fn has_settled_for(&self, next: &RegionSet) -> bool {
        let is_settled = |region: &RegionName| {
            let mut voters = self.voters();
            voters.any(|(name, it)| name == region && it.is_settled)
        };
        Mutation::ChangesUnsettled.is_planted() || self.is_enough_for(next, is_settled)
    }

    /// Returns whether the regions that `counts` selects are a quorum of the present set. If `next`
    /// removes a region, they must also be a majority of `next`.
    fn is_enough_for(&self, next: &RegionSet, counts: impl Fn(&RegionName) -> bool) -> bool {
        let is_removal = next.regions.len() < self.set.regions.len()
            && !Mutation::OldMajorityRemoves.is_planted();
        let count = self.set.regions.keys().filter(|it| counts(it)).count();
        count >= self.quorum() && (!is_removal || next.has_majority(counts))
    }

    /// Returns the steps after the last vote. Waits until the regions have settled, and then makes
    /// them forget the sections of the removed regions.
    fn end(&self) -> Result<ChangeStep, ChangeObstacle> {
        self.check_quorum(None)?;
        if self.voters().any(|(_, it)| !it.is_settled) {
            return Ok(ChangeStep::Settling);
        }
        let RegionGoal::Remove { regions, .. } = self.goal else {
            return Ok(ChangeStep::Done);
        };
        let mut sends = Vec::new();
        for removed in regions {
            // Do not forget a removed region while it still runs. Its nodes must be able to ask the
            // other regions whether those have settled.
            if self.reports.get(removed).is_some_and(|it| it.has_joined) {
                return Ok(ChangeStep::Ending(removed.clone()));
            }
            let knowing = self.voters();
            let knowing = knowing.filter(|(_, it)| it.introduced.contains_key(removed));
            sends.extend(knowing.map(|it| write(it, ChangeOp::Forget(removed.clone()))));
        }
        Ok(if sends.is_empty() {
            ChangeStep::Done
        } else {
            ChangeStep::Send(sends)
        })
    }
}

fn lease((region, report): (&RegionName, &RegionReport), kind: RequestKind) -> ChangeSend {
    ChangeSend::Lease(region.clone(), report.binding(), kind)
}

fn write((region, report): (&RegionName, &RegionReport), op: ChangeOp) -> ChangeSend {
    ChangeSend::Write(region.clone(), report.binding(), op)
}
