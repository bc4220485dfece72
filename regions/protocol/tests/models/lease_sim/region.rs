//! A region of the simulated world: one log, three replicas with their own clocks, and a leader
//! that may be outdated.

use quorate_protocol::controller::{RegionRecovery, RegionSettling};
use quorate_protocol::id::RegionName;
use quorate_protocol::lease::{Acceptor, ApplyTimes, Binding, ChangeOp, Op, Request};

use super::dice::HostClock;
use super::world::Caller;

pub(crate) const REPLICAS: usize = 3;

pub(crate) struct Region {
    pub(crate) name: RegionName,
    pub(crate) log: Vec<Entry>,
    /// State after the whole log, which every replica must reach.
    pub(crate) truth: Acceptor,
    pub(crate) replicas: Vec<Replica>,
    pub(crate) leader: usize,
    /// Proposals that will be committed together.
    pub(crate) batch: Vec<Proposal>,
    /// Whether the region is lost for good, or has ended after its removal.
    pub(crate) is_gone: bool,
}

pub(crate) struct Replica {
    pub(crate) clock: HostClock,
    pub(crate) acceptor: Acceptor,
    pub(crate) apply_times: ApplyTimes,
    pub(crate) recovery: RegionRecovery,
    pub(crate) settling: RegionSettling,
    /// Number of applied entries.
    pub(crate) applied: usize,
    pub(crate) up: bool,
    /// Number of restarts. Events of an earlier run are ignored.
    pub(crate) restarts: u64,
}

pub(crate) struct Entry {
    pub(crate) ops: Vec<Op>,
    pub(crate) proposals: Vec<Proposal>,
    pub(crate) change: Option<(Binding, ChangeOp)>,
}

#[derive(Clone)]
pub(crate) struct Proposal {
    pub(crate) op: Op,
    pub(crate) request: Request,
    pub(crate) caller: Caller,
    pub(crate) replica: usize,
    pub(crate) restarts: u64,
}

impl Region {
    pub(crate) fn has_quorum(&self) -> bool {
        self.replicas.iter().filter(|replica| replica.up).count() > REPLICAS / 2
    }

    /// Makes another replica the leader. The old one may go on proposing.
    pub(crate) fn elect(&mut self, preferred: usize) {
        let order = (0..REPLICAS).map(|step| (preferred + step) % REPLICAS);
        self.leader = order
            .into_iter()
            .find(|at| self.replicas[*at].up)
            .unwrap_or(self.leader);
    }
}
