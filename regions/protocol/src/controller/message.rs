//! The inputs of the controller, and its commands to the driver.

use std::collections::BTreeSet;

use crate::formation::{
    ClusterProblem, Command, FormationRequest, FormationSeq, FormedGroup, NoAnswer, NodeStatus,
    RegionView, ReplyTo,
};
use crate::id::{ConfigVersion, ProcessId, RaftGroupId, RaftId, RegionName, StartId};
use crate::lease::{
    Binding, CopyCursor, Op, OpKind, PageCopy, Request, RequestKind, Seq, SettleProgress,
};
use crate::records::{ImportAnswer, ImportRequest, ImportTag};

use super::recovery::RecoveryAnswer;
use super::role::Role;

/// The status of this node's replica at one moment.
#[derive(Debug, Clone)]
pub struct ReplicaView {
    /// The replica's Raft group.
    pub raft_group: RaftGroupId,
    /// The role that the replica believes it has.
    pub role: Role,
    /// Whether the replica is the leader, or has recently heard from a leader.
    pub is_led: bool,
    /// Whether the Raft group has lost entries that the replica has applied.
    pub is_contradicted: bool,
    /// An id for each time that a replica has started from a disk that may have been rolled back.
    /// Lists only those starts for which the leader must still begin a recovery (L26).
    pub doubted: BTreeSet<StartId>,
}

impl ReplicaView {
    /// Returns the status of a leader that knows of no doubted disk.
    #[cfg(feature = "mutations")]
    pub fn of_leader(raft_group: RaftGroupId) -> Self {
        Self {
            raft_group,
            role: Role::Leader,
            is_led: true,
            is_contradicted: false,
            doubted: BTreeSet::new(),
        }
    }

    pub fn is_leader(&self) -> bool {
        self.role == Role::Leader
    }
}

/// A request of another node, or the result of a command.
pub enum ControllerEvent {
    /// A formation request from another node.
    Request(ReplyTo, FormationRequest),
    /// An operator allows this node to form its region.
    FormOrdered,
    /// The answer of a contact to a formation request.
    Answered {
        contact: String,
        seq: FormationSeq,
        status: Result<NodeStatus, NoAnswer>,
    },
    /// A contact has answered that it takes no part in forming the region, because it keeps no
    /// records. It has not joined a Raft group either.
    Abstained(String, FormationSeq),
    /// The leader of an existing Raft group gave this node a replica id.
    Joined(RaftGroupId, RaftId),
    /// The state of another region, or the reason why none of its nodes has answered.
    View(RegionName, Result<RegionView, String>),
    /// The result of `AskForProof`. `is_proved` says whether the region's leader has committed a
    /// log entry without this node's replica, which has not started yet.
    Proof {
        formed: FormedGroup,
        is_proved: bool,
    },
    /// The answer of another region to [`ControllerCommand::Ask`].
    Recovery(RegionName, RecoveryAnswer),
    /// The result of [`ControllerCommand::Import`].
    Imported(ImportPurpose, ImportTag, ImportAnswer),
    /// The `Copy` command with this number has ended. On success, it has the number of copied
    /// states and the cursor of the next page. `None` means that the copy has failed.
    Copied(u64, Option<(usize, Option<CopyCursor>)>),
}

/// The reason for an import of records. A region may run both imports at once.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum ImportPurpose {
    /// The region recovers (K5).
    Recovery,
    /// The region settles: it catches up after a change of the set of regions (L39).
    Settling,
}

/// A command to the driver, which must run commands in their order.
#[derive(Debug)]
pub enum ControllerCommand {
    /// Run this command, which forms or joins the Raft group. If it writes to disk, later commands
    /// must wait for that write.
    Formation(Command),
    /// Ask the region's leader to commit an entry before this node's replica starts (L26).
    AskForProof(FormedGroup),
    /// Note that the Raft group needs nothing which this node's disk may have lost.
    Prove,
    /// Remove the replica from the disk, and tell the controller when that is done.
    Discard,
    /// Set the damaged files aside, to make room for a new replica with this id. Then tell the
    /// controller the result.
    Repair(RaftGroupId, RaftId),
    /// Show operators this sentence about the damaged data directory, and log it.
    ShowDamage(String),
    /// Propose this operation in the region's own log. A later pass sees the outcome.
    Propose(Op),
    /// Send this request to another region, and return the [`RecoveryAnswer`], if there is one.
    Ask(RegionName, Request),
    /// Ask another region for its [`RegionView`].
    AskForView(RegionName),
    /// Ask another region how far it has settled.
    AskForReport(RegionName),
    /// Send this request of an import of records.
    Import(ImportPurpose, ImportRequest),
    /// Copy a page of singletons' saved states, or of the scopes of names, from another region into
    /// this region's log.
    Copy(PageCopy),
    /// Propose [`ChangeOp::Settle`](crate::lease::ChangeOp::Settle) under this binding, which names
    /// the region's Raft group and configuration version.
    Settle(Binding),
    /// Show operators how far the region has settled; `None` if this replica does not settle it.
    ShowProgress(Option<SettleProgress>),
    /// Stop the node for good, because this configuration version has removed its region.
    End(ConfigVersion),
    /// Write a line to the log for operators.
    Log(ControllerNote),
}

impl ControllerCommand {
    pub fn propose(process: ProcessId, binding: Binding, kind: OpKind) -> Self {
        Self::Propose(Op {
            binding,
            process,
            kind,
        })
    }

    pub fn ask(
        process: ProcessId,
        region: RegionName,
        binding: Binding,
        kind: RequestKind,
    ) -> Self {
        let request = Request {
            binding,
            process,
            seq: Seq::default(),
            kind,
        };
        Self::Ask(region, request)
    }
}

/// A fact that an operator should know.
#[derive(Debug)]
pub enum ControllerNote {
    /// The regions cannot form a cluster.
    Problem(ClusterProblem),
    /// A running cluster lacks this region, so the region may form.
    MayForm,
    /// Another Raft group has taken the place of the group with this id.
    Replaced(RaftGroupId),
    /// The Raft group has lost entries that this replica has applied.
    Contradicted,
    /// The replica has reported this damage, but a second check has found its files intact.
    HarmlessDamage(String),
    /// The damaged files are set aside.
    RepairBegins,
    /// The leader proposes to begin a recovery.
    RecoveryBegins,
    /// The leader proposes to end the recovery.
    RecoveryEnds,
    /// The region has settled.
    Settled,
}
