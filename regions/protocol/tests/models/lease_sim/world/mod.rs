//! The simulated world. Every message, commit, applied entry, timer and fault is an event at a true
//! time. The invariants are checked after each event.
//!
//! The world is as hostile as the protocol allows. Any replica may propose, by its own clock and
//! from an outdated state, and its proposal may be committed seconds later. The world knows no rule
//! of the protocol: nodes and regions run the state machines under test.

mod changes;
mod faults;
mod invariants;
mod links;
mod nodes;
mod regions;
mod replacement;
mod saves;
mod settling;

pub(crate) use changes::ChangePlan;

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use quorate::host::{PlantedFault, plant};
use quorate_protocol::controller::{RegionRecovery, RegionSettling};
use quorate_protocol::id::{
    ConfigVersion, Epoch, NodeName, ProcessId, RaftGroupId, RegionName, ResourceId, StoreGeneration,
};
use quorate_protocol::lease::{
    Acceptor, Answer, ApplyTimes, Binding, Drift, Op, OpKind, RegionSet, Request, Time, Timing,
};
use quorate_protocol::mutations::Mutation;

use self::changes::{ChangeEvent, Changes};
use super::check::{Checker, Violation};
use super::dice::{Dice, HostClock};
use super::node::{Machine, Node, Process};
use super::region::{Entry, Proposal, REPLICAS, Region, Replica};

pub(crate) const MS: u64 = 1_000_000;
pub(crate) const TERM: Duration = Duration::from_secs(1);
pub(crate) const TIMING: Timing = Timing {
    term: TERM,
    stop_budget: Duration::from_millis(100),
};
/// Bound on the clock drift: 5 percent.
pub(crate) const DRIFT_PPM: u64 = 50_000;

#[derive(Clone)]
pub(crate) struct Caller {
    pub(crate) node: usize,
    pub(crate) process: ProcessId,
    pub(crate) machine: Machine,
    /// The requester's clock when this copy was sent.
    pub(crate) sent: Time,
}

enum Event {
    ToRegion {
        region: usize,
        caller: Caller,
        request: Request,
    },
    ToNode {
        node: usize,
        region: usize,
        caller: Caller,
        answer: Answer,
    },
    Flush {
        region: usize,
    },
    Late {
        region: usize,
        proposal: Box<Proposal>,
    },
    Apply {
        region: usize,
        replica: usize,
        upto: usize,
    },
    Timer {
        node: usize,
        process: ProcessId,
        token: u64,
    },
    Try {
        node: usize,
        process: ProcessId,
        resource: ResourceId,
    },
    Stopped {
        node: usize,
        process: ProcessId,
        resource: ResourceId,
        epoch: Epoch,
    },
    /// The instance with this number saves its next state, or crashes.
    Save {
        node: usize,
        process: ProcessId,
        resource: ResourceId,
        number: u64,
    },
    Crash {
        node: usize,
        process: ProcessId,
        resource: ResourceId,
        number: u64,
    },
    Activate {
        region: usize,
    },
    /// A new group takes the place of a region's group, which is not as lost as it seems.
    Replace,
    /// Next step of the new group.
    TakePlace,
    Change(Box<ChangeEvent>),
    Restart {
        node: usize,
    },
    Resume {
        node: usize,
    },
    Revive {
        region: usize,
        replica: usize,
    },
    Mend {
        node: usize,
        region: usize,
    },
    Fault,
    Heal,
}

/// Parameters of a run.
pub(crate) struct Plan {
    pub(crate) seed: u64,
    pub(crate) mutation: Option<Mutation>,
    pub(crate) regions: usize,
    pub(crate) nodes: usize,
    /// Whether the nodes' files disagree about the scope of one name.
    pub(crate) scopes_differ: bool,
    /// Region whose group is replaced.
    pub(crate) replaced: Option<usize>,
    /// How operators add and remove regions.
    pub(crate) changes: Option<ChangePlan>,
    /// Length of the part with faults, then of the part without them.
    pub(crate) faults: Duration,
    pub(crate) calm: Duration,
}

pub(crate) struct World {
    plan: Plan,
    dice: Dice,
    now: u64,
    events: BTreeMap<(u64, u64), Event>,
    scheduled: u64,
    pub(crate) steps: u64,
    /// The newest set of regions.
    config: RegionSet,
    /// The first set, in a run in which operators change it.
    first: Option<RegionSet>,
    pub(crate) changes: Changes,
    regions: Vec<Region>,
    nodes: Vec<Node>,
    to_cut: BTreeSet<(usize, usize)>,
    from_cut: BTreeSet<(usize, usize)>,
    has_faults: bool,
    processes: u128,
    /// Whether an instance has begun, or got more time, since I1 was checked last.
    has_longer_instance: bool,
    pub(crate) checker: Checker,
    _fault: PlantedFault,
}

type Step = Result<(), Violation>;

impl World {
    pub(crate) fn new(plan: Plan) -> Self {
        let mut dice = Dice::new(plan.seed);
        let drift = Drift::from_ppm(DRIFT_PPM as u32).unwrap();
        let names: Vec<RegionName> = (0..plan.regions)
            .map(|at| RegionName::new(&format!("region-{at}")).unwrap())
            .collect();
        let group = |at: usize| RaftGroupId(100 + at as u128);
        let groups = names.iter().cloned().enumerate();
        let groups = groups.map(|(at, name)| (name, group(at))).collect();
        let config = RegionSet::common(ConfigVersion::FIRST, groups, drift, TERM);

        let fault = plant(plan.mutation);
        let regions = names.iter().enumerate().map(|(at, name)| {
            let accepted = Some(&config);
            form(&mut dice, name, group(at), (drift, accepted))
        });
        let regions = regions.collect();
        let nodes = (0..plan.nodes).map(|at| Node {
            clock: clock(&mut dice),
            name: NodeName::new(&format!("node-{at}")).unwrap(),
            region: at % plan.regions,
            running: None,
            paused: false,
            inbox: Vec::new(),
        });
        let nodes = nodes.collect();
        let mut world = Self {
            dice,
            now: 0,
            events: BTreeMap::new(),
            scheduled: 0,
            steps: 0,
            first: plan.changes.map(|_| config.clone()),
            changes: Changes::default(),
            config,
            regions,
            nodes,
            to_cut: BTreeSet::new(),
            from_cut: BTreeSet::new(),
            has_faults: !plan.changes.is_some_and(|it| it.is_quiet),
            has_longer_instance: false,
            processes: 0,
            checker: Checker::default(),
            plan,
            _fault: fault,
        };
        for region in 0..world.plan.regions {
            let at = world.dice.within(0, 2_000) * MS;
            world.at(at, Event::Activate { region });
        }
        for node in 0..world.plan.nodes {
            let at = world.dice.within(0, 300) * MS;
            world.at(at, Event::Restart { node });
        }
        if world.plan.replaced.is_some() {
            let at = world.dice.within(2_000, 8_000) * MS;
            world.at(at, Event::Replace);
        }
        world.plan_changes();
        world.at(500 * MS, Event::Fault);
        let calm = world.plan.faults.as_nanos() as u64;
        world.at(calm, Event::Heal);
        world
    }

    /// Runs all events until the end.
    pub(crate) fn run(&mut self) -> Step {
        let end = (self.plan.faults + self.plan.calm).as_nanos() as u64;
        while let Some(((at, _), event)) = self.events.pop_first().filter(|((at, _), _)| *at <= end)
        {
            self.now = at;
            self.steps += 1;
            self.happen(event)?;
            // Clocks only advance, so instances can begin to overlap in no other step.
            if std::mem::take(&mut self.has_longer_instance) {
                self.check_one_holder()?;
            }
        }
        if !self.is_beyond_help() {
            self.check_every_singleton_has_a_holder()?;
            self.check_every_state_is_loaded()?;
            self.check_every_region_has_settled()?;
        }
        self.check_replicas()
    }

    fn happen(&mut self, event: Event) -> Step {
        match event {
            Event::ToRegion {
                region,
                caller,
                request,
            } => self.decide(region, caller, request),
            Event::ToNode {
                node,
                region,
                caller,
                answer,
            } => return self.answered(node, region, caller, answer),
            Event::Flush { region } => return self.flush(region),
            Event::Late { region, proposal } => self.propose(region, *proposal),
            Event::Apply {
                region,
                replica,
                upto,
            } => self.apply(region, replica, upto),
            Event::Timer {
                node,
                process,
                token,
            } => {
                let current = self
                    .running(node)
                    .is_some_and(|running| running.id == process && running.timer == token);
                if current && !self.nodes[node].paused {
                    return self.wake(node);
                }
            }
            Event::Try {
                node,
                process,
                resource,
            } => return self.attempt(node, process, &resource),
            Event::Stopped {
                node,
                process,
                resource,
                epoch,
            } => return self.stopped(node, process, &resource, epoch),
            Event::Save {
                node,
                process,
                resource,
                number,
            } => return self.save(node, process, &resource, number),
            Event::Crash {
                node,
                process,
                resource,
                number,
            } => return self.crash(node, process, &resource, number),
            Event::Activate { region } => return self.activate(region),
            Event::Replace => self.replace(),
            Event::TakePlace => return self.take_place(),
            Event::Change(event) => return self.change(*event),
            Event::Restart { node } => self.restart(node),
            Event::Resume { node } => return self.resume(node),
            Event::Revive { region, replica } => self.revive(region, replica),
            Event::Mend { node, region } => {
                self.to_cut.remove(&(node, region));
                self.from_cut.remove(&(node, region));
            }
            Event::Fault => self.fault(),
            Event::Heal => return self.heal(),
        }
        Ok(())
    }

    fn running(&mut self, node: usize) -> Option<&mut Process> {
        self.nodes[node].running.as_mut()
    }

    /// Returns the node of a process. The process id contains its index.
    fn host(&self, process: ProcessId) -> Option<usize> {
        Some((process.0 % 1_000) as usize).filter(|at| *at < self.nodes.len())
    }

    fn fail(&self, invariant: &'static str, detail: String) -> Step {
        Err(Violation {
            invariant,
            at: self.now,
            detail,
        })
    }

    fn at(&mut self, at: u64, event: Event) {
        self.scheduled += 1;
        self.events
            .insert((at.max(self.now), self.scheduled), event);
    }

    fn after(&mut self, delay: u64, event: Event) {
        self.at(self.now + delay, event);
    }
}

/// Returns a region that has just formed, and has accepted a first common configuration if there is
/// one.
fn form(
    dice: &mut Dice,
    name: &RegionName,
    group: RaftGroupId,
    (drift, accepted): (Drift, Option<&RegionSet>),
) -> Region {
    let config = RegionSet::local(name.clone(), group, drift, TERM);
    let binding = Binding {
        config: config.version,
        group,
    };
    let form = OpKind::Form {
        region: name.clone(),
        config,
        generation: StoreGeneration(group.0),
    };
    let accept = accepted.cloned().map(OpKind::AcceptConfig);
    let op = |kind| Op {
        binding,
        process: ProcessId(0),
        kind,
    };
    let ops: Vec<_> = [form].into_iter().chain(accept).map(op).collect();
    let mut truth = Acceptor::default();
    truth.apply(1, &ops);
    let replicas = (0..REPLICAS).map(|at| Replica {
        clock: clock(dice),
        acceptor: truth.clone(),
        apply_times: ApplyTimes::default(),
        recovery: new_recovery(&truth, at),
        settling: RegionSettling::default(),
        applied: 1,
        up: true,
        restarts: 0,
    });
    Region {
        name: name.clone(),
        replicas: replicas.collect(),
        log: vec![Entry {
            ops,
            proposals: Vec::new(),
            change: None,
        }],
        truth,
        leader: 0,
        batch: Vec::new(),
        is_gone: false,
    }
}

/// Returns the recovery with which the replica `at` of this region starts.
fn new_recovery(region: &Acceptor, at: usize) -> RegionRecovery {
    let (name, binding) = region
        .region()
        .zip(region.binding())
        .expect("it has formed");
    let process = ProcessId((binding.group.0 << 32) + at as u128);
    RegionRecovery::new(name.clone(), process)
}

fn clock(dice: &mut Dice) -> HostClock {
    // Often choose a rate at the bound itself, where a rule has no margin left.
    let per_million = match dice.below(4) {
        0 => 1_000_000 - DRIFT_PPM,
        1 => 1_000_000 + DRIFT_PPM,
        _ => dice.within(1_000_000 - DRIFT_PPM, 1_000_000 + DRIFT_PPM),
    };
    HostClock {
        offset: dice.within(0, 1_000_000) * MS,
        per_million,
    }
}
