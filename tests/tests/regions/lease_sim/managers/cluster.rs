//! The nodes of the simulated cluster, the requests of its operator, and its faults.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::LazyLock;
use std::time::Duration;

use quorate::host::{PlantedFault, plant};
use quorate_regions::HandOffTarget;
use quorate_regions::config::{HostPort, Overrun};
use quorate_regions::id::{Epoch, ProcessId, ResourceId};
use quorate_regions::lease::Time;
use quorate_regions::mutations::Mutation;
use quorate_regions::singleton::{
    LeaseEvent, ManagerCommand, NodeFacts, Shapes, SingletonFacts, SingletonManager,
};

use super::super::check::Violation;
use super::super::dice::Dice;
use super::super::scenario::{Scenario, TIMING};
use super::actors::{Instance, KEYS};
use super::network::{Step, Waiter};

/// Node `n` is in region `n % 3`. The program of the last node only calls.
const NODES: usize = 5;
const SHARDS: usize = 10;
/// The shapes that two versions of the program read. Each saves its first one.
const OLD: &[u64] = &[1];
const NEW: &[u64] = &[2, 1];

/// The singleton, and then the shards.
static RESOURCES: LazyLock<Vec<ResourceId>> = LazyLock::new(|| {
    let shards = (0..SHARDS).map(|it| format!("global/carts.shard-{it}").parse().unwrap());
    [billing()].into_iter().chain(shards).collect()
});
/// The node of each shard in a cluster that never had a fault.
static BEST_NODES: LazyLock<Vec<Option<usize>>> = LazyLock::new(|| Cluster::calm().shard_nodes());

pub(super) fn billing() -> ResourceId {
    "global/billing".parse().unwrap()
}

pub(super) fn shard() -> ResourceId {
    RESOURCES[1].clone()
}

pub(super) struct Cluster {
    pub(super) regions: Scenario,
    /// All processes that ever ran.
    pub(super) processes: Vec<Process>,
    _fault: PlantedFault,
    pub(super) dice: Dice,
    pub(super) has_faults: bool,
    /// The region that is cut off.
    pub(super) cut: Option<usize>,
    /// Whether all requests about saved states are lost.
    pub(super) loses_states: bool,
    pub(super) steps: BTreeMap<(Time, u64), Step>,
    pub(super) planned: u64,
    pub(super) waiters: Vec<Waiter>,
    /// The process of each instance that has started.
    pub(super) started: BTreeMap<(ResourceId, Epoch), usize>,
    /// The node for which each instance was stopped, and the time of that stop.
    pub(super) targets: BTreeMap<(ResourceId, Epoch), (HostPort, Time)>,
    /// The counts of the last confirmed save.
    pub(super) confirmed: BTreeMap<ResourceId, Vec<u8>>,
    pub(super) seen: BTreeMap<&'static str, u64>,
    pub(super) violation: Option<Violation>,
}

#[derive(Default)]
pub(super) struct Process {
    node: usize,
    pub(super) shapes: &'static [u64],
    /// `None` when the process has ended.
    pub(super) manager: Option<SingletonManager>,
    pub(super) wake_at: Option<Time>,
    /// The commands that wait for the end of the next pass.
    pub(super) commands: Vec<ManagerCommand>,
    /// The number of passes in a row after which the next one was due at once.
    pub(super) rushed: u32,
    /// The time at which its last instance has ended.
    pub(super) ended_at: Time,
    pub(super) is_draining: bool,
    /// The number of its moves, from the search to the response of the target.
    pub(super) moves: usize,
    pub(super) instances: BTreeMap<ResourceId, Instance>,
    /// The instances for which the manager has applied `overrun`.
    pub(super) checked: BTreeSet<(ResourceId, Epoch)>,
    /// The epoch and the process to which each ref leads.
    pub(super) refs: BTreeMap<ResourceId, (Epoch, usize)>,
    /// The epoch of the last redirection of each ref.
    pub(super) redirects: BTreeMap<ResourceId, Epoch>,
}

impl Cluster {
    /// Runs 30 s with faults, and then without faults until the cluster has settled.
    pub(super) fn run(seed: u64, mutation: Option<Mutation>) -> Self {
        let mut cluster = Self::new(seed, mutation, true);
        for _ in 0..300 {
            cluster.disturb();
            cluster.pass(100);
        }
        cluster.settle();
        cluster
    }

    pub(super) fn calm() -> Self {
        Self::calm_with(None)
    }

    pub(super) fn calm_with(mutation: Option<Mutation>) -> Self {
        let mut cluster = Self::new(0, mutation, false);
        cluster.pass(30_000);
        cluster
    }

    fn new(seed: u64, mutation: Option<Mutation>, has_faults: bool) -> Self {
        let mut cluster = Self {
            regions: Scenario::new(None),
            processes: Vec::new(),
            _fault: plant(mutation),
            dice: Dice::new(seed),
            has_faults,
            cut: None,
            loses_states: false,
            steps: BTreeMap::new(),
            planned: 0,
            waiters: Vec::new(),
            started: BTreeMap::new(),
            targets: BTreeMap::new(),
            confirmed: BTreeMap::new(),
            seen: BTreeMap::new(),
            violation: None,
        };
        (0..NODES).for_each(|node| cluster.start_process(node));
        cluster
    }

    fn start_process(&mut self, node: usize) {
        let shapes = match node {
            _ if node == NODES - 1 => &[],
            _ if self.fault(30) => OLD,
            _ => NEW,
        };
        let (me, now, set) = (self.processes.len(), self.now(), &self.regions.config);
        let regions: Vec<_> = set.regions.keys().cloned().collect();
        let facts = |resource: &ResourceId| SingletonFacts {
            homes: regions.clone(),
            filed_homes: None,
            failback: None,
            lock_delay: Duration::ZERO,
            overrun: Overrun::Alarm,
            can_host: !shapes.is_empty(),
            needs_store: true,
            is_shard: *resource != billing(),
            has_place: false,
            readable: Shapes::of_states(shapes.iter().copied()),
        };
        let own = NodeFacts {
            process: ProcessId(me as u128 + 1),
            name: format!("{}/n{node}", regions[node % 3]).parse().unwrap(),
            address: address(node),
            weight: 1,
            timing: TIMING,
            settings: [0; 4],
            singletons: RESOURCES.iter().map(|it| (it.clone(), facts(it))).collect(),
            regions,
        };
        let manager = SingletonManager::new(now, own, set.clone(), self.dice.any());
        self.processes.push(Process {
            node,
            shapes,
            manager: Some(manager),
            ..Process::default()
        });
        self.wake(me, now);
    }

    /// Ends a process, closes the sessions to it, and starts the next one a second later.
    pub(super) fn crash(&mut self, me: usize) {
        let process = &mut self.processes[me];
        if process.manager.take().is_none() {
            return;
        }
        process.instances.clear();
        process.refs.clear();
        process.commands.clear();
        let node = process.node;
        self.after(1_000, move |cluster| cluster.start_process(node));
        for other in 0..self.processes.len() {
            for (of, (epoch, to)) in self.processes[other].refs.clone() {
                if to == me {
                    self.event(other, &of, epoch, LeaseEvent::SessionClosed);
                }
            }
        }
    }

    fn disturb(&mut self) {
        let node = self.dice.below(NODES);
        let (me, region) = (self.process_at(&address(node)), self.dice.below(3));
        let (resource, key) = (
            &RESOURCES[self.dice.below(SHARDS + 1)],
            self.dice.below(KEYS),
        );
        let target = HandOffTarget::Region(self.regions.name(region));
        self.call_key(me, resource.clone(), key);
        match self.dice.below(400) {
            0 => self.crash(me),
            1 => self.drain(me, false),
            2 => self.drain(me, true),
            3 => self.cut = Some(region),
            4..12 => self.cut = None,
            12..16 => {
                if let Some(epoch) = self.epoch(resource) {
                    self.end(me, resource, epoch);
                }
            }
            16..100 => self.hand_off(me, &billing(), &target, None),
            100..108 => self.block(resource, 9_000),
            _ => {}
        }
    }

    /// Ends the faults, upgrades the old programs, and waits until everything is in its place.
    pub(super) fn settle(&mut self) {
        (self.has_faults, self.cut) = (false, None);
        for me in 0..self.processes.len() {
            if self.processes[me].shapes == OLD {
                self.drain(me, true);
            }
        }
        for _ in 0..90 {
            self.pass(1_000);
            if self.unsettled().is_none() {
                return;
            }
        }
        let (rule, detail) = self.unsettled().expect("it has not settled");
        self.check(rule, false, detail);
    }

    fn unsettled(&self) -> Option<(&'static str, &'static str)> {
        let live = || self.processes.iter().filter(|it| it.manager.is_some());
        let is_reached = |resource| {
            let holder = self.epoch(resource).zip(self.holder(resource));
            holder.is_some() && live().all(|it| it.refs.get(resource) == holder.as_ref())
        };
        if live().filter(|it| !it.is_draining).count() < NODES || !self.waiters.is_empty() {
            Some(("M6", "a request has no response"))
        } else if !RESOURCES.iter().all(is_reached) {
            Some(("M7", "a ref does not lead to a holder"))
        } else {
            (self.shard_nodes() != *BEST_NODES).then_some(("M9", "a shard is not on its best node"))
        }
    }

    fn shard_nodes(&self) -> Vec<Option<usize>> {
        let node = |shard| Some(self.processes[self.holder(shard)?].node);
        RESOURCES[1..].iter().map(node).collect()
    }

    /// Returns the newest process with this address.
    pub(super) fn process_at(&self, at: &HostPort) -> usize {
        let mut all = self.processes.iter();
        all.rposition(|it| address(it.node) == *at).expect("a node")
    }

    /// Returns the regions of two processes.
    pub(super) fn link(&self, from: usize, to: usize) -> (usize, usize) {
        (self.processes[from].node % 3, self.processes[to].node % 3)
    }

    pub(super) fn count(&mut self, event: &'static str) {
        *self.seen.entry(event).or_default() += 1;
    }

    pub(super) fn check(&mut self, invariant: &'static str, holds: bool, detail: &str) {
        if !holds && self.violation.is_none() {
            let (at, detail) = (self.now().0, detail.to_owned());
            self.violation = Some(Violation {
                invariant,
                at,
                detail,
            });
        }
    }
}

fn address(node: usize) -> HostPort {
    HostPort::parse(&format!("n{node}:7000")).unwrap()
}
