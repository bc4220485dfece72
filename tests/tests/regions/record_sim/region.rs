//! One region: the real acceptor and table, the replicas that lag behind, and its recovery.

use std::collections::BTreeSet;
use std::time::Duration;

use quorate_regions::id::{Ballot, ProcessId, RaftGroupId, RegionName, StartId, StoreGeneration};
use quorate_regions::lease::{Acceptor, Binding, ChangeOp, Mutations, Op, OpKind, RegionSet, Time};
use quorate_regions::records::{
    ImportRequest, MemoryTable, RecordAnswer, RecordImport, RecordRegion, RecordRequest,
};

/// The state of a region at one position of its log.
#[derive(Clone, Default)]
pub(super) struct Replica {
    acceptor: Acceptor,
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
    pub(super) import: RecordImport,
    pub(super) settling: RecordImport,
    /// Whether the region has lost its memory, and has not recovered yet.
    pub(super) is_lost: bool,
    pub(super) lacks_room: bool,
    recovery_began: Time,
}

impl Region {
    /// Forms the group that `config` lists. Unless it is the first one, it begins to recover.
    pub(super) fn new(
        now: Time,
        name: &RegionName,
        config: &RegionSet,
        is_first: bool,
        mutations: Mutations,
    ) -> Self {
        let mut region = Self::formed(name, config, mutations);
        (region.is_lost, region.recovery_began) = (!is_first, now);
        if is_first {
            region.apply(OpKind::AcceptConfig(config.clone()));
        }
        region.activate(config);
        region.empty = region.leader.clone();
        region
    }

    /// Forms the group that `config` adds, and lets it enter.
    pub(super) fn entering(name: &RegionName, config: &RegionSet, mutations: Mutations) -> Self {
        let mut region = Self::formed(name, config, mutations);
        region.apply_change(&ChangeOp::Enter(config.clone()));
        region
    }

    fn formed(name: &RegionName, config: &RegionSet, mutations: Mutations) -> Self {
        let group = config.regions[name];
        let mut region = Self {
            name: name.clone(),
            group,
            leader: Replica {
                acceptor: Acceptor::default().with_mutations(mutations),
                ..Replica::default()
            },
            empty: Replica::default(),
            lagging: None,
            import: RecordImport::default(),
            settling: RecordImport::for_settling(),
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
        self.import.reset();
        self.begin_recovery(now);
    }

    pub(super) fn begin_recovery(&mut self, now: Time) {
        self.recovery_began = now;
        self.apply(OpKind::Recover(BTreeSet::from([StartId(now.0)])));
    }

    pub(super) fn is_recovering(&self) -> bool {
        self.leader.acceptor.recovery().is_some()
    }

    pub(super) fn import_requests(&mut self, now: Time) -> Vec<ImportRequest> {
        let elapsed = now.since(self.recovery_began);
        self.import.advance(now, &self.leader.acceptor, elapsed)
    }

    pub(super) fn has_imported(&self) -> bool {
        self.import.is_complete(&self.leader.acceptor)
    }

    pub(super) fn end_recovery(&mut self, floor: Ballot) {
        if let Some(began) = self.leader.acceptor.recovery() {
            self.apply(OpKind::EndRecovery { began, floor });
        }
        self.is_lost = false;
    }

    /// Returns the next requests of the settling, and ends it when the region has all records.
    pub(super) fn settle(&mut self, now: Time) -> Vec<ImportRequest> {
        let acceptor = &self.leader.acceptor;
        let requests = self.settling.advance(now, acceptor, Duration::ZERO);
        if self.settling.is_complete(acceptor) {
            self.apply_change(&ChangeOp::Settle);
        }
        requests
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
            config: quorate_regions::ConfigVersion::LOCAL,
            group: self.group,
        })
    }

    fn apply(&mut self, kind: OpKind) {
        let op = Op {
            binding: self.binding(),
            process: ProcessId(1),
            kind,
        };
        self.leader.index += 1;
        self.leader.acceptor.apply(self.leader.index, &[op]);
    }
}
