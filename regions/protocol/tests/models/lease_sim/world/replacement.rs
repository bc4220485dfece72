//! A new group takes the place of a region's group, which goes on answering.

use quorate_protocol::controller::{ControllerCommand, RecoveryAnswer};
use quorate_protocol::id::{ProcessId, RaftGroupId, RegionName};
use quorate_protocol::lease::{ApplyTimes, Decision, Op, OpKind, Reply, Request, Time, majority};

use super::super::check::Violation;
use super::super::controller::{leader_of, recover};
use super::{Event, MS, Step, World, form};

/// Time between two steps of the new group.
const STEP: u64 = 50 * MS;

impl World {
    /// The regions have decided the next configuration. Each of the others adopts it at a time of
    /// its own.
    pub(super) fn replace(&mut self) {
        let Some(lost) = self.plan.replaced else {
            return;
        };
        let (name, group) = (self.regions[lost].name.clone(), RaftGroupId(900));
        let bounds = (self.config.drift, None);
        let new = form(&mut self.dice, &name, group, bounds);
        self.regions.push(new);
        self.config = self.config.replacing(&name, group);
        for region in (0..self.plan.regions).filter(|region| *region != lost) {
            let delay = self.dice.within(0, 1_500) * MS;
            self.after(delay, Event::Activate { region });
        }
        self.after(STEP, Event::TakePlace);
    }

    /// Whether the new group votes.
    pub(crate) fn has_taken_place(&self) -> bool {
        self.regions.get(self.plan.regions).is_some_and(|new| {
            new.truth.config() == Some(&self.config) && new.truth.recovery().is_none()
        })
    }

    pub(super) fn take_place(&mut self) -> Step {
        if self.has_taken_place() {
            return Ok(());
        }
        self.after(STEP, Event::TakePlace);
        let new = self.plan.regions;
        let using = self.regions[..new].iter();
        let using = using.filter(|region| region.truth.config() == Some(&self.config));
        if self.regions[new].truth.config() != Some(&self.config) {
            let is_ready = using.count() >= majority(new);
            return if is_ready { self.activate(new) } else { Ok(()) };
        }
        self.recover(new)
    }

    /// Takes the next step of a region's recovery.
    pub(super) fn recover(&mut self, new: usize) -> Step {
        let leader = self.regions[new].leader;
        let replica = &mut self.regions[new].replicas[leader];
        if !replica.up {
            return Ok(());
        }
        let now = replica.clock.shows(self.now);
        let elapsed = replica.apply_times.recovery_elapsed(&replica.acceptor, now);
        let (acceptor, view) = (&replica.acceptor, leader_of(&replica.acceptor));
        for command in recover(&mut replica.recovery, now, &view, acceptor, elapsed) {
            match command {
                ControllerCommand::Propose(op) => self.append(new, vec![op], Vec::new())?,
                ControllerCommand::Ask(name, request) => {
                    let Some(other) = self.live_group(&name) else {
                        continue;
                    };
                    let reply = self.reply_at_once(other, &request)?;
                    if let Some(answer) = RecoveryAnswer::of(request, reply) {
                        let replica = &mut self.regions[new].replicas[leader];
                        replica.recovery.handle_answer(name, answer);
                    }
                }
                other => panic!("{other:?}"),
            }
        }
        Ok(())
    }

    /// Returns the reply of a region's whole log to a request that depends on no clock.
    fn reply_at_once(&mut self, region: usize, request: &Request) -> Result<Reply, Violation> {
        let (truth, log) = (&self.regions[region].truth, &self.regions[region].log);
        let ops = match ApplyTimes::default().decide(truth, Time(0), request) {
            Decision::Answer(reply) => return Ok(reply),
            Decision::Propose(op) => vec![op],
        };
        let outcome = truth.clone().apply(log.len() as u64 + 1, &ops).remove(0);
        self.append(region, ops, Vec::new())?;
        Ok(Reply::Outcome(outcome))
    }

    /// Returns the group that a node reaches under this name: one of the two while both answer.
    pub(super) fn find_group(&mut self, name: &RegionName) -> Option<usize> {
        if self.plan.changes.is_some() {
            return self.live_group(name);
        }
        let first = self
            .regions
            .iter()
            .position(|region| region.name == *name)?;
        let is_replaced =
            self.plan.replaced == Some(first) && self.regions.len() > self.plan.regions;
        let is_new = is_replaced && (!self.has_faults || self.dice.percent(50));
        Some(if is_new { self.plan.regions } else { first })
    }

    /// Returns the newest group with this name, unless it is gone.
    pub(super) fn live_group(&self, name: &RegionName) -> Option<usize> {
        let found = self.regions.iter().rposition(|it| it.name == *name);
        found.filter(|at| !self.regions[*at].is_gone)
    }

    pub(super) fn append_op(&mut self, region: usize, kind: OpKind) -> Step {
        let binding = self.regions[region].truth.binding().expect("it has formed");
        let op = Op {
            binding,
            process: ProcessId(0),
            kind,
        };
        self.append(region, vec![op], Vec::new())
    }
}
