//! A region with one replica, its own log and its own clock, for the tests of the rules.

use std::time::Duration;

use quorate_protocol::id::{
    Ballot, ConfigVersion, ProcessId, RaftGroupId, RegionName, ResourceId, ResourceName,
    StoreGeneration,
};
use quorate_protocol::lease::{
    Acceptor, ApplyTimes, Binding, Decision, Drift, GrantTerms, Op, OpKind, Outcome, Refusal,
    RegionSet, Reply, Request, RequestKind, Seq, Time,
};

pub(super) const TERM: Duration = Duration::from_secs(2);
pub(super) const TERM_MAX: Duration = Duration::from_secs(4);
pub(super) const GROUP: RaftGroupId = RaftGroupId(7);
pub(super) const A: ProcessId = ProcessId(1);
pub(super) const B: ProcessId = ProcessId(2);

/// A region with one replica and its own log.
pub(super) struct Region {
    pub(super) acceptor: Acceptor,
    pub(super) apply_times: ApplyTimes,
    pub(super) now: Time,
    pub(super) log_index: u64,
    pub(super) config: ConfigVersion,
}

impl Region {
    pub(super) fn formed() -> Self {
        let (acceptor, apply_times) = (Acceptor::default(), ApplyTimes::default());
        let mut region = Self {
            acceptor,
            apply_times,
            now: Time(0),
            log_index: 0,
            config: ConfigVersion::LOCAL,
        };
        let (name, config) = (east(), formed_config());
        let kind = OpKind::Form {
            region: name,
            config,
            generation: StoreGeneration(9),
        };
        assert_eq!(region.apply_op(A, kind), Outcome::Formed);
        region
    }

    pub(super) fn active() -> Self {
        let mut region = Self::formed();
        assert_eq!(
            region.apply_op(A, OpKind::AcceptConfig(common_config())),
            Outcome::ConfigAccepted
        );
        assert_eq!(
            region.apply_op(A, OpKind::ActivateConfig(common_config())),
            Outcome::ConfigActive
        );
        region.config = ConfigVersion::FIRST;
        region
    }

    pub(super) fn binding(&self) -> Binding {
        Binding {
            config: self.config,
            group: GROUP,
        }
    }

    pub(super) fn op(&self, process: ProcessId, kind: OpKind) -> Op {
        Op {
            binding: self.binding(),
            process,
            kind,
        }
    }

    pub(super) fn apply(&mut self, ops: &[Op]) -> Vec<Outcome> {
        self.log_index += 1;
        let outcomes = self.acceptor.apply(self.log_index, ops);
        self.apply_times
            .record(self.now, &self.acceptor, self.log_index, ops, &outcomes);
        outcomes
    }

    pub(super) fn apply_op(&mut self, process: ProcessId, kind: OpKind) -> Outcome {
        let op = self.op(process, kind);
        self.apply(&[op]).remove(0)
    }

    pub(super) fn decide(&mut self, process: ProcessId, kind: RequestKind) -> Decision {
        let request = Request {
            binding: self.binding(),
            process,
            seq: Seq(1),
            kind,
        };
        self.apply_times.decide(&self.acceptor, self.now, &request)
    }

    /// Decides about a request, and applies the operation if there is one.
    pub(super) fn request(&mut self, process: ProcessId, kind: RequestKind) -> Reply {
        match self.decide(process, kind) {
            Decision::Answer(reply) => reply,
            Decision::Propose(op) => Reply::Outcome(self.apply(&[op]).remove(0)),
        }
    }

    pub(super) fn prepare(&mut self, process: ProcessId, ballot: u64) -> Reply {
        self.request(process, prepare_request(ballot))
    }

    pub(super) fn accept(&mut self, process: ProcessId, ballot: u64, epoch: u64) -> Outcome {
        self.apply_op(
            process,
            OpKind::Accept {
                resource: billing(),
                terms: terms(ballot, epoch),
            },
        )
    }

    pub(super) fn release(
        &mut self,
        process: ProcessId,
        epoch: u64,
        highest_ballot: u64,
    ) -> Outcome {
        self.apply_op(
            process,
            OpKind::Release {
                resource: billing(),
                epoch: at(epoch).into(),
                highest_ballot: at(highest_ballot),
            },
        )
    }

    pub(super) fn pass(&mut self, span: Duration) {
        self.now = self.now.after(span);
    }
}

pub(super) fn east() -> RegionName {
    RegionName::new("east").unwrap()
}

pub(super) fn drift() -> Drift {
    Drift::from_ppm(50_000).unwrap()
}

pub(super) fn formed_config() -> RegionSet {
    RegionSet::local(east(), GROUP, drift(), TERM_MAX)
}

pub(super) fn common_config() -> RegionSet {
    let mut config = formed_config();
    config.version = ConfigVersion::FIRST;
    config
        .regions
        .insert(RegionName::new("west").unwrap(), RaftGroupId(8));
    config
}

pub(super) fn billing() -> ResourceId {
    ResourceId::global(ResourceName::new("billing").unwrap())
}

/// Returns a ballot of the first common configuration.
pub(super) fn at(ballot: u64) -> Ballot {
    Ballot(Ballot::floor(ConfigVersion::FIRST).0 + ballot)
}

pub(super) fn terms(ballot: u64, epoch: u64) -> GrantTerms {
    GrantTerms {
        ballot: at(ballot),
        epoch: at(epoch).into(),
        term: TERM,
        lock_delay: Duration::ZERO,
    }
}

pub(super) fn prepare_request(ballot: u64) -> RequestKind {
    RequestKind::Prepare {
        resource: billing(),
        ballot: at(ballot),
    }
}

pub(super) fn promise_op(ballot: u64) -> OpKind {
    OpKind::Promise {
        resource: billing(),
        ballot: at(ballot),
        evidence: None,
    }
}

pub(super) fn promised(reply: &Reply) -> bool {
    matches!(reply, Reply::Outcome(Outcome::Promised { .. }))
}

pub(super) fn refused(refusal: Refusal) -> Outcome {
    Outcome::Refused(refusal)
}

/// Returns the outcome of an Accept that cleared nothing, where nothing is saved.
pub(super) fn accepted() -> Outcome {
    let (cleared, saved) = (None, None);
    Outcome::Accepted { cleared, saved }
}
