//! One region: the real acceptor and table, the replicas that lag behind, and its recovery.
//!
//! The controller decides when a recovery or a settling ends. Leases are left out, so its requests
//! about them are answered at once, and after an import its clock skips the remaining waits.

use std::collections::BTreeSet;
use std::time::Duration;

use quorate_protocol::controller::{
    ControllerCommand, RecoveryAnswer, RegionRecovery, RegionSettling,
};
use quorate_protocol::id::{Ballot, ProcessId, RaftGroupId, RegionName, StartId, StoreGeneration};
use quorate_protocol::lease::{Acceptor, Binding, ChangeOp, Op, OpKind, RegionSet, Time};
use quorate_protocol::records::{
    ImportAnswer, ImportRequest, ImportTag, MemoryTable, RecordAnswer, RecordRegion, RecordRequest,
};

use super::world::TICK;
use crate::lease_sim::controller::{empty_answer, leader_of};

const LEADER: ProcessId = ProcessId(1);
/// The most ticks in which the controller must end its work after an import.
const SKIPS_MAX: usize = 100;

/// The state of a region at one position of its log.
#[derive(Clone, Default)]
pub(super) struct Replica {
    pub(super) acceptor: Acceptor,
    table: MemoryTable,
    index: u64,
}

pub(super) struct Region {
    pub(super) name: RegionName,
    pub(super) group: RaftGroupId,
    pub(super) leader: Replica,
    /// The state in which the region had no records.
    pub(super) empty: Replica,
    /// A replica that believes that it leads, and answers all reads.
    pub(super) lagging: Option<Replica>,
    pub(super) recovery: RegionRecovery,
    pub(super) settling: RegionSettling,
    /// The end of the recovery, which the controller has proposed and the log does not have yet.
    proposed_end: Option<OpKind>,
    /// The highest ballot that the other regions have noted for this region.
    noted: Ballot,
    /// The time by which the controller's clock is ahead of the world's.
    skipped: Duration,
    /// Whether the region has lost its memory, and has not recovered yet.
    pub(super) is_lost: bool,
    pub(super) lacks_room: bool,
    recovery_began: Time,
}

impl Region {
    /// Forms the group that `config` lists. Unless it is the first one, it begins to recover.
    pub(super) fn new(now: Time, name: &RegionName, config: &RegionSet, is_first: bool) -> Self {
        let mut region = Self::formed(name, config);
        (region.is_lost, region.recovery_began) = (!is_first, now);
        if is_first {
            region.apply(OpKind::AcceptConfig(config.clone()));
        }
        region.activate(config);
        region.empty = region.leader.clone();
        region
    }

    /// Forms the group that `config` adds, and lets it enter.
    pub(super) fn entering(name: &RegionName, config: &RegionSet) -> Self {
        let mut region = Self::formed(name, config);
        region.apply_change(&ChangeOp::Enter(config.clone()));
        region
    }

    fn formed(name: &RegionName, config: &RegionSet) -> Self {
        let group = config.regions[name];
        let mut region = Self {
            name: name.clone(),
            group,
            leader: Replica {
                acceptor: Acceptor::default(),
                ..Replica::default()
            },
            empty: Replica::default(),
            lagging: None,
            recovery: RegionRecovery::new(name.clone(), LEADER),
            settling: RegionSettling::default(),
            proposed_end: None,
            noted: Ballot::default(),
            skipped: Duration::ZERO,
            is_lost: false,
            lacks_room: false,
            recovery_began: Time(0),
        };
        region.apply(OpKind::Form {
            region: name.clone(),
            config: RegionSet::local(name.clone(), group, config.drift, config.term_max),
            generation: StoreGeneration(1),
        });
        region
    }

    pub(super) fn activate(&mut self, config: &RegionSet) {
        if self.leader.acceptor.config() != Some(config) {
            self.apply(OpKind::ActivateConfig(config.clone()));
        }
    }

    pub(super) fn answer(&mut self, request: &RecordRequest) -> RecordAnswer {
        let answer = if request.is_write() {
            let leader = &mut self.leader;
            leader.index += 1;
            RecordRegion::new(&leader.acceptor, leader.index, request).apply(&mut leader.table)
        } else {
            let replica = self.lagging.as_ref().unwrap_or(&self.leader);
            RecordRegion::new(&replica.acceptor, replica.index, request).read(&replica.table)
        };
        RecordAnswer {
            lacks_room: self.lacks_room,
            ..answer.expect("memory does not fail")
        }
    }

    /// Goes back to an earlier state, and notices it.
    pub(super) fn restore(&mut self, now: Time, backup: Replica) {
        (self.leader, self.is_lost) = (backup, true);
        self.recovery = RegionRecovery::new(self.name.clone(), LEADER);
        self.begin_recovery(now);
    }

    pub(super) fn begin_recovery(&mut self, now: Time) {
        self.recovery_began = now.after(self.skipped);
        self.apply(OpKind::Recover(BTreeSet::from([StartId(now.0)])));
    }

    pub(super) fn is_recovering(&self) -> bool {
        self.leader.acceptor.recovery().is_some()
    }

    /// Takes the next steps of the recovery, and returns the requests of its import.
    pub(super) fn import_requests(&mut self, now: Time) -> Vec<ImportRequest> {
        self.proposed_end = None;
        for _ in 0..SKIPS_MAX {
            let requests = self.advance_recovery(now.after(self.skipped));
            if self.has_proposed_end() || !self.recovery.has_imported(&self.leader.acceptor) {
                return requests;
            }
            self.skipped += TICK;
        }
        panic!("the recovery does not end after its import");
    }

    fn advance_recovery(&mut self, now: Time) -> Vec<ImportRequest> {
        let (acceptor, elapsed) = (&self.leader.acceptor, now.since(self.recovery_began));
        let (view, mut requests) = (leader_of(acceptor), Vec::new());
        for command in self.recovery.advance(now, &view, acceptor, elapsed) {
            match command {
                ControllerCommand::Import(_, request) => requests.push(request),
                ControllerCommand::Propose(op) => match op.kind {
                    end @ OpKind::EndRecovery { .. } => self.proposed_end = Some(end),
                    kind => self.apply(kind),
                },
                ControllerCommand::Ask(region, request) => {
                    let mut answer = empty_answer(request);
                    if let RecoveryAnswer::Noted(highest) = &mut answer {
                        self.noted = self.noted.max(*highest);
                        *highest = self.noted;
                    }
                    self.recovery.handle_answer(region, answer);
                }
                ControllerCommand::Log(_) => {}
                other => panic!("{other:?}"),
            }
        }
        requests
    }

    pub(super) fn answer_recovery(&mut self, now: Time, tag: ImportTag, answer: ImportAnswer) {
        let now = now.after(self.skipped);
        self.recovery.handle_imported(now, tag, answer);
    }

    pub(super) fn has_proposed_end(&self) -> bool {
        self.proposed_end.is_some()
    }

    /// Commits the end of the recovery, if the controller has proposed it.
    pub(super) fn end_recovery(&mut self) {
        if let Some(end) = self.proposed_end.take() {
            self.apply(end);
        }
        self.is_lost &= self.is_recovering();
    }

    /// Takes the next steps of the settling, and returns the requests of its import.
    pub(super) fn settle(&mut self, now: Time) -> Vec<ImportRequest> {
        for _ in 0..SKIPS_MAX {
            let requests = self.advance_settling(now.after(self.skipped));
            if self.has_settled() || !self.settling.has_imported(&self.leader.acceptor) {
                return requests;
            }
            self.skipped += TICK;
        }
        panic!("the region does not settle after its import");
    }

    fn advance_settling(&mut self, now: Time) -> Vec<ImportRequest> {
        let (acceptor, mut requests) = (&self.leader.acceptor, Vec::new());
        for command in self.settling.advance(now, &leader_of(acceptor), acceptor) {
            match command {
                ControllerCommand::Import(_, request) => requests.push(request),
                ControllerCommand::Copy(copy) => {
                    let no_states = Some((0, None));
                    self.settling.handle_copied(now, copy.number, no_states);
                }
                ControllerCommand::Settle(_) => self.apply_change(&ChangeOp::Settle),
                ControllerCommand::Log(_) | ControllerCommand::ShowProgress(_) => {}
                other => panic!("{other:?}"),
            }
        }
        requests
    }

    pub(super) fn answer_settling(&mut self, now: Time, tag: ImportTag, answer: ImportAnswer) {
        let now = now.after(self.skipped);
        self.settling.handle_imported(now, tag, answer);
    }

    pub(super) fn has_settled(&self) -> bool {
        self.leader.acceptor.settling().is_none()
    }

    fn apply_change(&mut self, op: &ChangeOp) {
        let binding = self.binding();
        let applied = self.leader.acceptor.apply_change(&binding, op);
        applied.expect("the region takes it");
    }

    pub(super) fn binding(&self) -> Binding {
        self.leader.acceptor.binding().unwrap_or(Binding {
            config: quorate_protocol::id::ConfigVersion::LOCAL,
            group: self.group,
        })
    }

    fn apply(&mut self, kind: OpKind) {
        let op = Op {
            binding: self.binding(),
            process: LEADER,
            kind,
        };
        self.leader.index += 1;
        self.leader.acceptor.apply(self.leader.index, &[op]);
    }
}
