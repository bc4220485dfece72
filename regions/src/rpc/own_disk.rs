//! [`OwnDisk`]: the problems of this node's disk. They are available even while the node has no
//! running replica.

use std::sync::Weak;

use quorate::prelude::*;
use tokio::sync::watch;

use crate::replica::Replica;
use quorate_protocol::controller::{Role, StopCause};

use super::voter::OwnReplica;

/// The name under which each node registers its [`DiskReporter`], before it has joined.
pub(crate) static DISK_REPORTER: Name<DiskReporter> = Name::new("quorate.disk");

/// The state of this node's replica, and of its data directory.
#[derive(Clone)]
pub(crate) struct OwnDisk {
    pub(crate) replica: OwnReplica,
    /// The damage that keeps the node from having a replica. Its text says how to repair it.
    pub(crate) damage: watch::Receiver<Option<StopCause>>,
}

impl OwnDisk {
    /// Returns the role of the replica; `None` until it has started.
    pub(crate) fn role(&self) -> Option<Role> {
        let damage = self.damage.borrow().clone().map(Role::Stopped);
        damage.or_else(|| Some(self.replica()?.status().role))
    }

    /// Returns the warning about a disk that is full, or will be soon.
    pub(crate) fn room_warning(&self) -> Option<&'static str> {
        self.replica()?.room().warning()
    }

    /// Returns a sentence for each problem, the worst first.
    pub(crate) fn problems(&self) -> Vec<String> {
        let mut problems = Vec::new();
        if let Some(Role::Stopped(cause)) = self.role() {
            problems.push(cause.to_string());
        }
        problems.extend(self.room_warning().map(str::to_owned));
        problems.extend(self.replica().iter().flat_map(Replica::file_problems));
        problems
    }

    fn replica(&self) -> Option<Replica> {
        self.replica.borrow().clone()
    }
}

/// Reports this node's disk problems to the `quorate` command, for when the node cannot publish
/// them itself.
///
/// The reference is weak, because the program's actor system may outlive the node. A strong
/// reference would then keep the replica alive, and the data directory locked.
#[actor]
pub(crate) struct DiskReporter(Weak<OwnDisk>);

#[actor(name = "quorate-regions::DiskReporter")]
impl DiskReporter {
    #[init]
    fn new(disk: Weak<OwnDisk>) -> Self {
        Self(disk)
    }

    /// Returns a sentence for each problem, the worst first.
    pub(crate) fn problems(&self) -> Vec<String> {
        self.0.upgrade().map_or_else(Vec::new, |it| it.problems())
    }
}
