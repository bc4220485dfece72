//! Scripted schedules: three regions with perfect clocks. The test decides which messages arrive,
//! and when.

use std::collections::BTreeSet;
use std::time::Duration;

use quorate::host::{PlantedFault, plant};
use quorate_protocol::controller::{ControllerCommand, RecoveryAnswer, RegionRecovery};
use quorate_protocol::id::{
    ConfigVersion, ProcessId, RaftGroupId, RegionName, ResourceId, ResourceName, StartId,
    StoreGeneration,
};
use quorate_protocol::lease::{
    Acceptor, Answer, ApplyTimes, AttemptResult, Binding, Candidate, CandidateCommand, Decision,
    Drift, Holder, HolderCommand, Op, OpKind, Outcome, RegionSet, Reply, Request, RequestKind, Seq,
    Time, Timing, WonAttempt,
};
use quorate_protocol::mutations::Mutation;

use super::controller::{leader_of, recover};

pub(crate) const TERM: Duration = Duration::from_secs(4);
pub(crate) const TIMING: Timing = Timing {
    term: TERM,
    stop_budget: Duration::from_millis(400),
};

/// Fate of a process's messages to one region.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Link {
    /// The message arrives and is answered at once.
    Open,
    /// The message is lost.
    Cut,
    /// The message is stored, and the test decides when to deliver it.
    HeldBack,
}

pub(crate) struct Scenario {
    pub(crate) now: Time,
    pub(crate) config: RegionSet,
    regions: Vec<(RegionName, Acceptor, ApplyTimes)>,
    _fault: PlantedFault,
}

/// A process with its links to the three regions.
pub(crate) struct ScriptedProcess {
    pub(crate) holder: Holder,
    pub(crate) links: [Link; 3],
    /// Requests on links that are held back.
    pub(crate) held_back: Vec<(usize, Request)>,
    /// The holder's commands other than `Send`.
    pub(crate) events: Vec<HolderCommand>,
    /// Lock-delay of the leases that the process tries to win.
    pub(crate) lock_delay: Duration,
    /// Whether all Accepts of the holder are lost.
    pub(crate) loses_accepts: bool,
    /// Whether the process still reaches the old group of a region whose group was replaced.
    pub(crate) sees_old_group: bool,
    /// Every request that the holder sent, including lost ones.
    pub(crate) sent: Vec<(usize, Request)>,
}

impl Scenario {
    pub(crate) fn new(mutation: Option<Mutation>) -> Self {
        let fault = plant(mutation);
        let drift = Drift::from_ppm(0).unwrap();
        let names = ["a", "b", "c"].map(|name| RegionName::new(name).unwrap());
        let groups = names
            .iter()
            .cloned()
            .zip([RaftGroupId(1), RaftGroupId(2), RaftGroupId(3)]);
        let config = RegionSet {
            version: ConfigVersion::FIRST,
            regions: groups.collect(),
            first_ballot: 0,
            drift,
            term_max: TERM,
        };
        let mut regions = Vec::new();
        for (name, group) in &config.regions {
            let acceptor = active(&config, name, StoreGeneration(group.0));
            regions.push((name.clone(), acceptor, ApplyTimes::default()));
        }
        Self {
            now: Time(1_000_000_000),
            config,
            regions,
            _fault: fault,
        }
    }

    pub(crate) fn process(&self, process: u128, links: [Link; 3]) -> ScriptedProcess {
        let holder = Holder::new(ProcessId(process), TIMING, self.config.clone(), self.now);
        let (held_back, events, sent) = (Vec::new(), Vec::new(), Vec::new());
        ScriptedProcess {
            holder,
            links,
            held_back,
            events,
            lock_delay: Duration::ZERO,
            loses_accepts: false,
            sees_old_group: false,
            sent,
        }
    }

    /// Returns the decision of the region's replica about a request. Commits nothing.
    pub(crate) fn decide(&mut self, region: usize, request: &Request) -> Decision {
        let (_, acceptor, apply_times) = &mut self.regions[region];
        apply_times.decide(acceptor, self.now, request)
    }

    /// Commits and applies one operation, and returns the answer to its request.
    pub(crate) fn commit(&mut self, region: usize, request: &Request, op: Op) -> Answer {
        let (_, acceptor, apply_times) = &mut self.regions[region];
        let log_index = self.now.0;
        self.now = self.now.after(Duration::from_nanos(1));
        let ops = [op];
        let mut outcomes = acceptor.apply(log_index, &ops);
        apply_times.record(self.now, acceptor, log_index, &ops, &outcomes);
        Answer::new(acceptor, request, Reply::Outcome(outcomes.remove(0)))
    }

    pub(crate) fn exchange(&mut self, region: usize, request: &Request) -> Answer {
        match self.decide(region, request) {
            Decision::Answer(reply) => Answer::new(&self.regions[region].1, request, reply),
            Decision::Propose(op) => self.commit(region, request, op),
        }
    }

    /// Gives a region an empty state with another store generation.
    pub(crate) fn restore(&mut self, region: usize, generation: u128) {
        let (name, acceptor, apply_times) = &mut self.regions[region];
        (*acceptor, *apply_times) = (
            active(&self.config, name, StoreGeneration(generation)),
            ApplyTimes::default(),
        );
    }

    /// Replaces the state of a region, as a restored disk does.
    pub(crate) fn replace_state(&mut self, region: usize, state: Acceptor) {
        let (_, acceptor, apply_times) = &mut self.regions[region];
        apply_times.reset(self.now, &state);
        *acceptor = state;
    }

    /// Replaces the state of a region by an older copy, and lets the region recover. Meanwhile time
    /// passes for the process.
    pub(crate) fn go_back(
        &mut self,
        region: usize,
        copy: &Acceptor,
        process: &mut ScriptedProcess,
    ) {
        self.replace_state(region, copy.clone());
        self.recover(region, BTreeSet::from([StartId(1)]), process);
    }

    /// Gives the place of region c to a new group. The old one still answers processes that
    /// [see it](ScriptedProcess::sees_old_group). The new group votes after its recovery.
    pub(crate) fn replace_group(&mut self) {
        let (name, group) = (self.name(2), RaftGroupId(4));
        let own = RegionSet::local(name.clone(), group, self.config.drift, TERM);
        let form = OpKind::Form {
            region: name.clone(),
            config: own,
            generation: StoreGeneration(4),
        };
        let new = Acceptor::default();
        self.config = self.config.replacing(&name, group);
        self.regions.push((name, new, ApplyTimes::default()));
        self.apply_in(group, 3, form);
        for region in [0, 1, 3] {
            let outcome = self.apply(region, OpKind::ActivateConfig(self.config.clone()));
            assert_eq!(outcome, Outcome::ConfigActive);
        }
    }

    /// Lets a region take the steps of its recovery. Meanwhile time passes for the process.
    pub(crate) fn recover(
        &mut self,
        region: usize,
        doubted: BTreeSet<StartId>,
        process: &mut ScriptedProcess,
    ) {
        let mut recovery = RegionRecovery::new(self.name(region), ProcessId(0));
        let mut view = leader_of(self.acceptor(region));
        view.doubted = doubted;
        while !view.doubted.is_empty() || self.acceptor(region).recovery().is_some() {
            let (_, acceptor, apply_times) = &mut self.regions[region];
            let elapsed = apply_times.recovery_elapsed(acceptor, self.now);
            for command in recover(&mut recovery, self.now, &view, acceptor, elapsed) {
                match command {
                    ControllerCommand::Ask(other, request) => {
                        let reply = self.exchange(self.index_of(&other), &request).reply;
                        let answer = RecoveryAnswer::of(request, reply).expect("no refusal");
                        recovery.handle_answer(other, answer);
                    }
                    ControllerCommand::Propose(op) => {
                        view.doubted.clear();
                        let outcome = self.apply_bound(region, op);
                        assert!(!matches!(outcome, Outcome::Refused(_)), "{outcome:?}");
                    }
                    other => panic!("{other:?}"),
                }
            }
            self.pass(1, &mut [process]);
        }
    }

    fn apply(&mut self, region: usize, kind: OpKind) -> Outcome {
        let binding = self.regions[region].1.binding().expect("it has formed");
        self.apply_in(binding.group, region, kind)
    }

    fn apply_in(&mut self, group: RaftGroupId, region: usize, kind: OpKind) -> Outcome {
        let config = ConfigVersion::LOCAL;
        let binding = Binding { config, group };
        let process = ProcessId(0);
        let op = Op {
            binding,
            process,
            kind,
        };
        self.apply_bound(region, op)
    }

    fn apply_bound(&mut self, region: usize, op: Op) -> Outcome {
        let request = Request {
            binding: op.binding,
            process: op.process,
            seq: Seq(0),
            kind: RequestKind::Members,
        };
        let Reply::Outcome(outcome) = self.commit(region, &request, op).reply else {
            panic!("an operation has an outcome")
        };
        outcome
    }

    /// Returns the group that the process reaches under this name.
    fn find_group(&self, process: &ScriptedProcess, region: &RegionName) -> usize {
        let first = self.index_of(region);
        let is_replaced = first == 2 && self.regions.len() > 3;
        if is_replaced && !process.sees_old_group {
            3
        } else {
            first
        }
    }

    pub(crate) fn index_of(&self, region: &RegionName) -> usize {
        let found = self.regions.iter().position(|(name, ..)| name == region);
        found.expect("a region of the scenario")
    }

    pub(crate) fn acceptor(&self, region: usize) -> &Acceptor {
        &self.regions[region].1
    }

    pub(crate) fn name(&self, region: usize) -> RegionName {
        self.regions[region].0.clone()
    }

    /// Runs the commands of one process.
    pub(crate) fn settle(&mut self, process: &mut ScriptedProcess) {
        process.holder.handle_timeout(self.now);
        while let Some(command) = process.holder.poll_command() {
            let HolderCommand::Send { region, request } = command else {
                process.events.push(command);
                continue;
            };
            let at = self.find_group(process, &region);
            process.sent.push((at, request.clone()));
            let lost = process.loses_accepts && matches!(request.kind, RequestKind::Accept { .. });
            match process.links[at.min(2)] {
                _ if lost => {}
                Link::Cut => {}
                Link::HeldBack => process.held_back.push((at, request)),
                Link::Open => {
                    let answer = self.exchange(at, &request);
                    process.holder.handle_answer(self.now, &region, answer);
                    // The driver does this after the answers of each pass.
                    process.holder.handle_timeout(self.now);
                }
            }
        }
    }

    /// Lets time pass for these processes, in steps of a tenth of a second.
    pub(crate) fn pass(&mut self, tenths: u32, processes: &mut [&mut ScriptedProcess]) {
        for _ in 0..tenths {
            self.now = self.now.after(Duration::from_millis(100));
            for process in processes.iter_mut() {
                self.settle(process);
            }
        }
    }

    /// Runs one attempt of a process to win `resource` over its open links. Returns whether it won.
    pub(crate) fn attempt(&mut self, process: &mut ScriptedProcess, resource: &ResourceId) -> bool {
        self.win(process, resource).is_some()
    }

    /// As [`attempt`](Self::attempt), and returns the attempt if it won.
    pub(crate) fn win(
        &mut self,
        process: &mut ScriptedProcess,
        resource: &ResourceId,
    ) -> Option<WonAttempt> {
        let used = process.holder.begin_attempt(self.now, resource).ok()?;
        let mut candidate = Candidate::new(
            process.holder.process(),
            resource.clone(),
            TIMING,
            process.lock_delay,
        );
        candidate.start(self.now, &self.config, used, 0);
        loop {
            match candidate.poll_command() {
                None => {
                    self.now = candidate
                        .next_deadline()
                        .map_or(self.now, |next| next.max(self.now));
                    candidate.handle_timeout(self.now);
                }
                Some(CandidateCommand::Finished(ended)) => {
                    let won = if let AttemptResult::Won(won) = &ended {
                        Some(WonAttempt::clone(won))
                    } else {
                        None
                    };
                    process.holder.attempt_ended(self.now, ended);
                    self.settle(process);
                    return won;
                }
                Some(CandidateCommand::Send { region, request }) => {
                    let at = self.find_group(process, &region);
                    if process.links[at.min(2)] == Link::Open {
                        let answer = self.exchange(at, &request);
                        candidate.handle_answer(self.now, &region, answer);
                    }
                }
            }
        }
    }

    /// Whether both processes hold a valid lease on `resource` now, which breaks I1.
    pub(crate) fn is_held_twice(
        &self,
        processes: [&ScriptedProcess; 2],
        resource: &ResourceId,
    ) -> bool {
        let valid = |process: &ScriptedProcess| {
            process
                .holder
                .validity(resource)
                .is_some_and(|it| it.is_valid(self.now))
        };
        processes.into_iter().all(valid)
    }
}

impl ScriptedProcess {
    /// Returns the newest held-back request of this kind.
    pub(crate) fn last_held_back(&self, kind: fn(&RequestKind) -> bool) -> (usize, Request) {
        let last = self
            .held_back
            .iter()
            .rev()
            .find(|(_, request)| kind(&request.kind));
        last.cloned().expect("the holder sent one")
    }
}

pub(crate) fn global(name: &str) -> ResourceId {
    ResourceId::global(ResourceName::new(name).unwrap())
}

/// Returns the state of a region that has formed and uses the common configuration.
pub(crate) fn active(
    config: &RegionSet,
    region: &RegionName,
    generation: StoreGeneration,
) -> Acceptor {
    let group = config.regions[region];
    let own = RegionSet::local(region.clone(), group, config.drift, config.term_max);
    let binding = Binding {
        config: own.version,
        group,
    };
    let kinds = [
        OpKind::Form {
            region: region.clone(),
            config: own,
            generation,
        },
        OpKind::AcceptConfig(config.clone()),
        OpKind::ActivateConfig(config.clone()),
    ];
    let mut acceptor = Acceptor::default();
    acceptor.apply(
        1,
        &kinds.map(|kind| Op {
            binding,
            process: ProcessId(0),
            kind,
        }),
    );
    acceptor
}
