//! A node of the simulated world: a host with a clock, and the state of its driver.

use std::collections::BTreeMap;

use quorate_protocol::id::{Epoch, NodeName, ProcessId, RegionName, ResourceId};
use quorate_protocol::lease::{Answer, Candidate, Holder, Saver, Time, WonAttempt};

use super::dice::HostClock;

pub(crate) struct Node {
    pub(crate) clock: HostClock,
    pub(crate) name: NodeName,
    pub(crate) region: usize,
    pub(crate) running: Option<Process>,
    pub(crate) paused: bool,
    /// Answers that arrived while the node was paused.
    pub(crate) inbox: Vec<(ProcessId, RegionName, Machine, Answer)>,
}

/// One run of the node's process.
pub(crate) struct Process {
    pub(crate) id: ProcessId,
    pub(crate) holder: Holder,
    pub(crate) candidates: BTreeMap<ResourceId, Candidate>,
    pub(crate) actors: BTreeMap<ResourceId, Actor>,
    /// The won attempts whose leases the holder has not confirmed yet.
    pub(crate) won: BTreeMap<ResourceId, WonAttempt>,
    pub(crate) savers: BTreeMap<ResourceId, StatefulActor>,
    /// Number of the newest timer; older ones are ignored.
    pub(crate) timer: u64,
}

/// An instance of a singleton. It has effects until it has stopped, or until its validity and the
/// stop budget have ended.
#[derive(Debug, Clone, Copy)]
pub(crate) struct Actor {
    pub(crate) epoch: Epoch,
    /// Copy of the validity cell.
    pub(crate) until: Time,
    pub(crate) stopping: bool,
}

/// A singleton that saves its state.
pub(crate) struct StatefulActor {
    pub(crate) saver: Saver,
    /// The running instance; `None` while its state is being loaded.
    pub(crate) instance: Option<Instance>,
}

/// An instance that has a state.
#[derive(Debug)]
pub(crate) struct Instance {
    pub(crate) number: u64,
    pub(crate) state: u32,
    /// The saves under way, oldest first: the version and the new state of each.
    pub(crate) saving: Vec<(u64, u32)>,
}

/// The state machine that an answer belongs to.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) enum Machine {
    Candidate(ResourceId),
    Holder,
    Saver(ResourceId),
}
