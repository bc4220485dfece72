//! Five regions with perfect clocks, and an operator. The test decides which regions are reached.

use std::time::Duration;

use quorate::host::{PlantedFault, plant};
use quorate_protocol::controller::{ControllerCommand, RegionSettling};
use quorate_protocol::formation::{
    ChangeSend, ChangeStep, RegionChange, RegionGoal, RegionReports,
};
use quorate_protocol::id::{
    ConfigVersion, Epoch, ProcessId, RaftGroupId, RegionName, ResourceId, StoreGeneration,
};
use quorate_protocol::lease::{
    Acceptor, Answer, ApplyTimes, AttemptResult, Binding, Candidate, CandidateCommand,
    ChangeDecision, ChangeOp, ChangeReply, ChangeRequest, Decision, Drift, Holder, HolderCommand,
    Op, OpKind, Outcome, RegionSet, Reply, Request, RequestKind, SaveLabel, Seq, State, Time,
};
use quorate_protocol::mutations::Mutation;

use super::controller::{leader_of, settle};
use super::scenario::{TERM, TIMING, active, global};

pub(crate) const A: usize = 0;
pub(crate) const B: usize = 1;
pub(crate) const C: usize = 2;
pub(crate) const D: usize = 3;
pub(crate) const E: usize = 4;
pub(crate) const ALL: &[usize] = &[A, B, C, D, E];

pub(crate) struct Stage {
    pub(crate) now: Time,
    pub(crate) first: RegionSet,
    pub(crate) regions: Vec<(Acceptor, ApplyTimes, RegionSettling)>,
    pub(crate) operator: RegionChange,
    _fault: PlantedFault,
    log: u64,
}

/// A process, and the regions that it reaches.
pub(crate) struct StageProcess {
    pub(crate) holder: Holder,
    pub(crate) reaches: Vec<usize>,
}

pub(crate) fn name(region: usize) -> RegionName {
    RegionName::new(["a", "b", "c", "d", "e"][region]).unwrap()
}

pub(crate) fn group(region: usize) -> RaftGroupId {
    RaftGroupId(region as u128 + 1)
}

pub(crate) fn till() -> ResourceId {
    global("till")
}

pub(crate) fn add(region: usize) -> RegionGoal {
    RegionGoal::Add {
        sections: vec![(name(region), Vec::new())],
        allows_two: true,
    }
}

pub(crate) fn remove(region: usize, are_lost: bool) -> RegionGoal {
    RegionGoal::Remove {
        regions: vec![name(region)],
        are_lost,
        allows_two: true,
    }
}

fn index_of(region: &RegionName) -> usize {
    ALL.iter().position(|at| name(*at) == *region).unwrap()
}

impl Stage {
    /// Returns five regions that have formed, of which these are a cluster.
    pub(crate) fn new(cluster: &[usize], mutation: Option<Mutation>) -> Self {
        let fault = plant(mutation);
        let drift = Drift::from_ppm(0).unwrap();
        let groups = cluster.iter().map(|at| (name(*at), group(*at))).collect();
        let first = RegionSet::common(ConfigVersion::FIRST, groups, drift, TERM);
        let regions = ALL.iter().map(|at| {
            let acceptor = if cluster.contains(at) {
                active(&first, &name(*at), StoreGeneration(1))
            } else {
                formed(*at, drift)
            };
            (acceptor, ApplyTimes::default(), RegionSettling::default())
        });
        Self {
            now: Time(1_000_000_000),
            regions: regions.collect(),
            first,
            operator: RegionChange::new(ProcessId(9)),
            _fault: fault,
            log: 1,
        }
    }

    pub(crate) fn acceptor(&self, region: usize) -> &Acceptor {
        &self.regions[region].0
    }

    pub(crate) fn set_of(&self, region: usize) -> RegionSet {
        self.acceptor(region).config().unwrap().clone()
    }

    /// Lets the operator take one step with the reports of `heard`. Its requests reach `reached`.
    pub(crate) fn step(
        &mut self,
        goal: &RegionGoal,
        heard: &[usize],
        reached: &[usize],
    ) -> ChangeStep {
        let reports = heard.iter();
        let reports = reports.map(|at| (name(*at), self.acceptor(*at).report().unwrap()));
        let reports: RegionReports = reports.collect();
        let mut step = self.operator.advance(goal, (&self.first, &reports), None);
        if let ChangeStep::Ready(next) = &step {
            step = (self.operator).advance(goal, (&self.first, &reports), Some(next));
        }
        let ChangeStep::Send(sends) = &step else {
            return step;
        };
        for send in sends.clone() {
            let (ChangeSend::Lease(region, ..) | ChangeSend::Write(region, ..)) = &send;
            let at = index_of(region);
            match send {
                _ if !reached.contains(&at) => {}
                ChangeSend::Lease(_, binding, kind) => drop(self.ask(at, 9, binding, kind)),
                ChangeSend::Write(_, binding, op) => {
                    self.ask_change(at, ChangeRequest::Write(binding, op));
                }
            }
        }
        step
    }

    /// Lets the operator go on until it must wait.
    pub(crate) fn operate(&mut self, goal: &RegionGoal, reached: &[usize]) -> ChangeStep {
        let mut steps = (0..20).map(|_| self.step(goal, reached, reached));
        let last = steps.find(|it| !matches!(it, ChangeStep::Send(_)));
        last.expect("the operator comes to an end")
    }

    /// Lets regions take the steps of their settling that are due, with these sources.
    pub(crate) fn settle(&mut self, regions: &[usize], sources: &[usize]) {
        for at in regions.iter().flat_map(|at| [*at; 8]) {
            // Lets the next step become due.
            self.now = self.now.after(Duration::from_millis(50));
            let (acceptor, _, settling) = &mut self.regions[at];
            for command in settle(settling, self.now, &leader_of(acceptor), acceptor) {
                self.run_settling(at, command, sources);
            }
        }
    }

    /// As [`settle`](Self::settle), until the leases of earlier sets have ended.
    pub(crate) fn settle_fully(&mut self, regions: &[usize], sources: &[usize]) {
        self.settle(regions, sources);
        self.now = self.now.after(TERM);
        self.settle(regions, sources);
    }

    fn run_settling(&mut self, at: usize, command: ControllerCommand, sources: &[usize]) {
        let copy = match command {
            ControllerCommand::Copy(copy) => copy,
            ControllerCommand::Settle(binding) => {
                self.ask_change(at, ChangeRequest::Write(binding, ChangeOp::Settle));
                return;
            }
            other => panic!("{other:?}"),
        };
        let source = Some(index_of(&copy.source)).filter(|it| sources.contains(it));
        let request = ChangeRequest::Copy(copy.source_binding, copy.from);
        let mut copied = None;
        if let Some(ChangeReply::Page(page, next)) = source.map(|it| self.ask_change(it, request)) {
            let import = ChangeRequest::Write(copy.own_binding, ChangeOp::Import(page));
            assert_eq!(self.ask_change(at, import), ChangeReply::Done);
            copied = Some((0, next));
        }
        let (_, _, settling) = &mut self.regions[at];
        settling.handle_copied(self.now, copy.number, copied);
    }

    pub(crate) fn ask_change(&mut self, at: usize, request: ChangeRequest) -> ChangeReply {
        let (acceptor, apply_times, _) = &mut self.regions[at];
        match apply_times.decide_change(acceptor, self.now, request) {
            ChangeDecision::Answer(reply) => reply,
            ChangeDecision::Propose(binding, op) => {
                let applied = acceptor.apply_change(&binding, &op);
                applied.map_or_else(ChangeReply::Refused, |()| ChangeReply::Done)
            }
        }
    }

    pub(crate) fn ask(
        &mut self,
        at: usize,
        process: u128,
        binding: Binding,
        kind: RequestKind,
    ) -> Reply {
        let request = Request {
            binding,
            process: ProcessId(process),
            seq: Seq(0),
            kind,
        };
        self.exchange(at, &request).reply
    }

    fn exchange(&mut self, at: usize, request: &Request) -> Answer {
        let (acceptor, apply_times, _) = &mut self.regions[at];
        let reply = match apply_times.decide(acceptor, self.now, request) {
            Decision::Answer(reply) => reply,
            Decision::Propose(op) => {
                self.log += 1;
                let ops = [op];
                let mut outcomes = acceptor.apply(self.log, &ops);
                apply_times.record(self.now, acceptor, self.log, &ops, &outcomes);
                Reply::Outcome(outcomes.remove(0))
            }
        };
        Answer::new(acceptor, request, reply)
    }

    /// Returns a new process, which knows the set of the first region that it reaches.
    pub(crate) fn process(&self, id: u128, reaches: &[usize]) -> StageProcess {
        let holder = Holder::new(ProcessId(id), TIMING, self.set_of(reaches[0]), self.now);
        StageProcess {
            holder,
            reaches: reaches.to_vec(),
        }
    }

    /// Runs one attempt of a process. Returns its epoch, and the newest state, if it has won.
    pub(crate) fn win(
        &mut self,
        process: &mut StageProcess,
        resource: &ResourceId,
    ) -> Option<(Epoch, u64)> {
        let holder = &mut process.holder;
        let used = holder.begin_attempt(self.now, resource).ok()?;
        let mut candidate =
            Candidate::new(holder.process(), resource.clone(), TIMING, Duration::ZERO);
        candidate.start(self.now, holder.config(), used, 0);
        let ended = loop {
            match candidate.poll_command() {
                None => {
                    self.now = candidate.next_deadline().unwrap_or_default().max(self.now);
                    candidate.handle_timeout(self.now);
                }
                Some(CandidateCommand::Send { region, request }) => {
                    if process.reaches.contains(&index_of(&region)) {
                        let answer = self.exchange(index_of(&region), &request);
                        candidate.handle_answer(self.now, &region, answer);
                    }
                }
                Some(CandidateCommand::Finished(ended)) => break ended,
            }
        };
        process.holder.attempt_ended(self.now, ended.clone());
        self.run(process);
        let AttemptResult::Won(won) = ended else {
            return None;
        };
        let newest = won.saved.values().flatten().max();
        Some((won.terms.epoch, newest.map_or(0, |it| it.version)))
    }

    /// Lets a process save the state with this version in the regions that it reaches.
    pub(crate) fn save(&mut self, process: &mut StageProcess, epoch: Epoch, version: u64) {
        for at in process.reaches.clone() {
            let save = RequestKind::Save {
                resource: till(),
                label: SaveLabel { epoch, version },
                state: Some(State {
                    shape: 0,
                    bytes: vec![7].into(),
                }),
            };
            let request = process.holder.request(&name(at), save).unwrap();
            let reply = self.exchange(at, &request).reply;
            assert!(
                matches!(reply, Reply::Outcome(Outcome::Saved(_))),
                "{reply:?}"
            );
        }
    }

    /// Lets time pass for a process, in steps of a tenth of a second.
    pub(crate) fn pass(&mut self, tenths: u32, process: &mut StageProcess) {
        for _ in 0..tenths {
            self.now = self.now.after(Duration::from_millis(100));
            self.run(process);
        }
    }

    pub(crate) fn holds(&self, process: &StageProcess, resource: &ResourceId) -> bool {
        let validity = process.holder.validity(resource);
        validity.is_some_and(|it| it.is_valid(self.now))
    }

    fn run(&mut self, process: &mut StageProcess) {
        process.holder.handle_timeout(self.now);
        while let Some(command) = process.holder.poll_command() {
            if let HolderCommand::Send { region, request } = command
                && process.reaches.contains(&index_of(&region))
            {
                let answer = self.exchange(index_of(&region), &request);
                process.holder.handle_answer(self.now, &region, answer);
                process.holder.handle_timeout(self.now);
            }
        }
    }
}

fn formed(region: usize, drift: Drift) -> Acceptor {
    let config = RegionSet::local(name(region), group(region), drift, TERM);
    let op = Op {
        binding: Binding {
            config: config.version,
            group: group(region),
        },
        process: ProcessId(0),
        kind: OpKind::Form {
            region: name(region),
            config,
            generation: StoreGeneration(1),
        },
    };
    let mut acceptor = Acceptor::default();
    acceptor.apply(1, &[op]);
    acceptor
}
