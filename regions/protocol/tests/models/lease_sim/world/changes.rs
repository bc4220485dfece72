//! Operators add and remove regions, with the real proposer, while leases and states are in use.
//!
//! Two operators compete. Their reports come from any replica, their requests are late or lost, and
//! they give goals up half-way. A region may be lost for good.

use std::collections::BTreeMap;

use quorate_protocol::formation::{
    ChangeSend, ChangeStep, RegionChange, RegionGoal, RegionReports, newest,
};
use quorate_protocol::id::{ConfigVersion, ProcessId, RaftGroupId, RegionName};
use quorate_protocol::lease::{CopyCursor, CopyPage, Decision, PageCopy, RegionSet, Request, Seq};

use super::super::region::{REPLICAS, Replica};
use super::{Event, MS, Step, World, form};

/// The most regions of a set.
const REGIONS_MAX: usize = 5;
const OPERATORS: usize = 2;

#[derive(Clone, Copy)]
pub(crate) struct ChangePlan {
    /// Whether nothing fails, so that no lease may end.
    pub(crate) is_quiet: bool,
    /// Whether a region is lost for good.
    pub(crate) loses_a_region: bool,
}

#[derive(Default)]
pub(crate) struct Changes {
    operators: Vec<(RegionChange, Option<RegionGoal>)>,
    /// The content of each version that a region has used.
    pub(crate) sets: BTreeMap<ConfigVersion, RegionSet>,
    pub(crate) lost: Option<RegionName>,
}

pub(super) enum ChangeEvent {
    Operate(usize),
    Deliver(usize, ChangeSend),
    Lose,
    /// The leader of a region takes its next steps.
    Lead(usize),
    /// A region asks another one for its set.
    Poll(usize),
    /// A node hears of the set of some region, as it does from its own replica.
    Inform(usize),
    Import {
        region: usize,
        /// The replica that has asked, and its number of restarts.
        leader: (usize, u64),
        copy: PageCopy,
        page: Option<(CopyPage, Option<CopyCursor>)>,
    },
}

impl World {
    pub(super) fn plan_changes(&mut self) {
        let Some(plan) = self.plan.changes else {
            return;
        };
        for operator in 0..OPERATORS {
            let proposer = RegionChange::new(ProcessId(operator as u128));
            self.changes.operators.push((proposer, None));
            self.change_after(2_500, ChangeEvent::Operate(operator));
        }
        (0..self.regions.len()).for_each(|region| self.run_region(region));
        (0..self.nodes.len()).for_each(|node| self.change_after(1, ChangeEvent::Inform(node)));
        if plan.loses_a_region {
            let delay = self.dice.within(2_500, 12_000);
            self.change_after(delay, ChangeEvent::Lose);
        }
    }

    pub(super) fn change(&mut self, event: ChangeEvent) -> Step {
        match event {
            ChangeEvent::Operate(operator) => self.operate(operator),
            ChangeEvent::Deliver(region, send) => return self.deliver(region, send),
            ChangeEvent::Lose => self.lose(),
            ChangeEvent::Lead(region) => return self.lead(region),
            ChangeEvent::Poll(region) => return self.poll(region),
            ChangeEvent::Inform(node) => return self.inform(node),
            ChangeEvent::Import {
                region,
                leader,
                copy,
                page,
            } => return self.import(region, leader, &copy, page),
        }
        Ok(())
    }

    pub(super) fn change_after(&mut self, millis: u64, event: ChangeEvent) {
        self.after(millis * MS, Event::Change(Box::new(event)));
    }

    /// Returns the milliseconds that a message takes.
    pub(super) fn delay(&mut self) -> u64 {
        let is_slow = self.has_faults && self.dice.percent(10);
        self.dice.within(1, if is_slow { 3_000 } else { 30 })
    }

    /// Returns the replica that answers for a region now. It may be behind.
    pub(super) fn answering(&mut self, region: usize) -> Option<&mut Replica> {
        let is_lost = self.has_faults && self.dice.percent(8);
        let at = if self.has_faults && self.dice.percent(10) {
            self.dice.below(REPLICAS)
        } else {
            self.regions[region].leader
        };
        Some(&mut self.regions[region].replicas[at]).filter(|it| it.up && !is_lost)
    }

    /// Checks I9, that a version has one content, and notes the newest set.
    pub(super) fn note_set(&mut self, region: usize) -> Step {
        let set = self.regions[region].truth.config();
        let Some(set) = set.filter(|it| it.version >= ConfigVersion::FIRST) else {
            return Ok(());
        };
        let known = self.changes.sets.entry(set.version);
        let known = known.or_insert_with(|| set.clone());
        if known != set {
            let detail = format!("{known:?} and {set:?}");
            return self.fail("I9", detail);
        }
        if set.version > self.config.version {
            self.config = set.clone();
        }
        Ok(())
    }

    fn run_region(&mut self, region: usize) {
        self.change_after(1, ChangeEvent::Lead(region));
        self.change_after(1, ChangeEvent::Poll(region));
    }

    fn operate(&mut self, operator: usize) {
        let pause = self.dice.within(20, 120);
        self.change_after(pause, ChangeEvent::Operate(operator));
        let mut reports = RegionReports::new();
        for region in 0..self.regions.len() {
            let report = self.answering(region).and_then(|it| it.acceptor.report());
            let name = self.regions[region].name.clone();
            reports.extend(report.map(|it| (name, it)));
        }
        let first = self.first.clone().expect("the set changes in this run");
        let is_active = self.regions[..self.plan.regions]
            .iter()
            .all(|it| it.truth.config().map(|it| it.version) >= Some(ConfigVersion::FIRST));
        let Some(goal) = self.goal(operator).filter(|_| is_active) else {
            return;
        };
        let (proposer, kept) = &mut self.changes.operators[operator];
        let known = newest(&first, &reports);
        let mut step = proposer.advance(&goal, (known, &reports), None);
        if let ChangeStep::Ready(next) = &step {
            step = proposer.advance(&goal, (known, &reports), Some(next));
        }
        let is_over = match &step {
            ChangeStep::Blocked(obstacle) => !obstacle.may_pass(),
            step => *step == ChangeStep::Done,
        };
        *kept = Some(goal).filter(|_| !is_over && !self.dice.percent(2));
        let ChangeStep::Send(sends) = step else {
            return;
        };
        for send in sends {
            let (ChangeSend::Lease(name, ..) | ChangeSend::Write(name, ..)) = &send;
            let is_lost = self.has_faults && self.dice.percent(8);
            if let Some(region) = self.live_group(name).filter(|_| !is_lost) {
                let delay = self.delay();
                self.change_after(delay, ChangeEvent::Deliver(region, send));
            }
        }
    }

    /// Returns what an operator wants now. A lost region goes before all else.
    fn goal(&mut self, operator: usize) -> Option<RegionGoal> {
        let remove = |regions, are_lost| RegionGoal::Remove {
            regions,
            are_lost,
            allows_two: true,
        };
        let lost = self.changes.lost.clone();
        if let Some(lost) = lost.filter(|it| self.config.regions.contains_key(it)) {
            return Some(remove(vec![lost], true));
        }
        if self.now > self.plan.faults.as_nanos() as u64 {
            // Finishes a vote that is under way, and begins none.
            return Some(remove(self.changes.lost.iter().cloned().collect(), true));
        }
        if let Some(goal) = self.changes.operators[operator].1.clone() {
            return Some(goal);
        }
        let mut names: Vec<_> = self.config.regions.keys().cloned().collect();
        let count = self.dice.within(1, 2) as usize;
        let grows = names.len() == 1 || self.plan.scopes_differ || self.dice.percent(50);
        if grows && names.len() + count <= REGIONS_MAX {
            let sections = (0..count).map(|_| (self.form_region(), Vec::new()));
            return Some(RegionGoal::Add {
                sections: sections.collect(),
                allows_two: true,
            });
        }
        let count = count.min(names.len() - 1);
        let regions = (0..count).map(|_| names.swap_remove(self.dice.below(names.len())));
        Some(remove(regions.collect(), false)).filter(|_| !self.plan.scopes_differ)
    }

    /// Forms a group with a new name, or with that of a removed region that has ended.
    fn form_region(&mut self) -> RegionName {
        let is_free = |name: &RegionName| {
            self.live_group(name).is_none() && self.changes.lost.as_ref() != Some(name)
        };
        let mut names = (0..).map(|at| RegionName::new(&format!("region-{at}")).unwrap());
        let name = names.find(is_free).unwrap();
        let group = RaftGroupId(200 + self.regions.len() as u128);
        let bounds = (self.config.drift, None);
        let new = form(&mut self.dice, &name, group, bounds);
        self.regions.push(new);
        self.run_region(self.regions.len() - 1);
        name
    }

    fn deliver(&mut self, region: usize, send: ChangeSend) -> Step {
        if !self.regions[region].has_quorum() {
            return Ok(());
        }
        let (binding, kind) = match send {
            ChangeSend::Lease(_, binding, kind) => (binding, kind),
            ChangeSend::Write(_, binding, op) => {
                return self.append_change(region, binding, op).map(drop);
            }
        };
        let request = Request {
            binding,
            process: ProcessId(0),
            seq: Seq(0),
            kind,
        };
        let now = self.now;
        let decision = self.answering(region).map(|it| {
            let now = it.clock.shows(now);
            it.apply_times.decide(&it.acceptor, now, &request)
        });
        match decision {
            Some(Decision::Propose(op)) => self.append(region, vec![op], Vec::new()),
            _ => Ok(()),
        }
    }

    /// Loses a region whose loss the cluster must survive: any of three or more, one of two that
    /// have settled, or the second one while it is added.
    fn lose(&mut self) {
        let names: Vec<_> = self.config.regions.keys().cloned().collect();
        let before = ConfigVersion(self.config.version.0 - 1);
        let before = self.changes.sets.get(&before);
        let before = before.filter(|it| it.regions.len() == 1);
        let lost = if names.len() > 2 || (names.len() == 2 && self.have_all_settled()) {
            Some(names[self.dice.below(names.len())].clone())
        } else {
            let mut names = names.into_iter();
            before.and_then(|before| names.find(|it| !before.regions.contains_key(it)))
        };
        match lost.and_then(|it| self.live_group(&it)) {
            Some(region) => {
                self.changes.lost = Some(self.regions[region].name.clone());
                self.end_region(region);
            }
            None if self.has_faults => self.change_after(20, ChangeEvent::Lose),
            None => {}
        }
    }

    pub(super) fn end_region(&mut self, region: usize) {
        let region = &mut self.regions[region];
        region.is_gone = true;
        region.replicas.iter_mut().for_each(|it| it.up = false);
    }

    fn have_all_settled(&self) -> bool {
        self.config.regions.keys().all(|name| {
            let report = self.live_group(name);
            let report = report.and_then(|at| self.regions[at].truth.report());
            report
                .is_some_and(|it| it.uses(name, &self.config) && it.is_settled && !it.is_recovering)
        })
    }

    /// Whether the only region that stays was lost while the other one was being removed.
    pub(crate) fn is_beyond_help(&self) -> bool {
        let is_lost = |set: &RegionSet| {
            let mut names = set.regions.keys();
            names.all(|name| self.changes.lost.as_ref() == Some(name))
        };
        let reports = self.regions.iter().filter(|it| !it.is_gone);
        let mut accepted = reports.filter_map(|it| it.truth.report()?.vote.accepted);
        is_lost(&self.config) || accepted.any(|(_, set)| is_lost(&set))
    }

    /// Checks I19: after the faults have ended, all regions use the newest set and have settled.
    pub(super) fn check_every_region_has_settled(&self) -> Step {
        if self.plan.changes.is_none() || self.have_all_settled() {
            return Ok(());
        }
        let live = self.regions.iter().filter(|it| !it.is_gone);
        let reports: Vec<_> = live.map(|it| (&it.name, it.truth.report())).collect();
        let lost = &self.changes.lost;
        self.fail("I19", format!("lost: {lost:?}; {reports:?}"))
    }
}
