//! Forming a region and a cluster, each of which happens once (L21, L22 of
//! `docs/internals/lease-protocol.md`).
//!
//! [`Formation`] runs on every node and forms the region's Raft group. [`ClusterFormation`] runs on
//! each region's leader and joins the regions to one cluster. Both are pure state machines.
//!
//! The driver of [`Formation`] must run its commands *in order*. Commands after a
//! [`Command::Persist`] wait until that state is on disk.
//!
//! ```text
//!  watching --+--> candidate -- all voters have promised -------> formed
//!             +--> promised --- the candidate has committed ----> formed
//!             `--> joining ---- the leader has assigned an id --> formed
//! ```
//!
//! A node begins by *watching*: it asks the *contacts*, the addresses that discovery has found, for
//! their status. It leaves that state in one of three ways:
//!
//! - It becomes a candidate if every contact answers, none knows a Raft group, and this node has
//!   the lowest name. If a node refuses or the time is up, the candidate aborts its attempt and
//!   watches again. The group of that attempt never forms.
//! - It promises if another candidate asks it to. If that candidate aborts, the node watches again.
//! - It joins if the contacts know exactly one group.
//!
//! A node stays formed for ever: after a restart, it only starts its replica.
//!
//! Forming a region is a two-phase commit. The *candidate* is the node that makes an attempt, and
//! it asks the other voters for a *promise* to take part. A node promises only one attempt at a
//! time, and keeps the promise on disk. An attempt needs the promise of *every* one of its voters,
//! so no two groups share an initial voter.
//!
//! A node withdraws its promise when the candidate answers that it has aborted the attempt or lost
//! its disk. Only an answer to a request that the node sent after its promise counts.
//!
//! If the group of a region is lost for good, a new one can take its place (L28).
//! [`RegionChange`] adds and removes regions (L37).
//!
//! Automatic formation cannot prevent one failure. If DNS gives disjoint answers to two sets of
//! nodes, they do not see each other, and form two groups. [`ClusterFormation`] then refuses the
//! second group.
//!
//! - `region`, `attempt`, `contacts`: `Formation`, a candidate's attempt, and the contacts'
//!   answers.
//! - `message`, `state`: the messages and commands of `Formation`, and its state on disk.
//! - `cluster`, `replacement`: `ClusterFormation`, and how a new group replaces a lost one.
//! - `change`, `change_steps`: `RegionChange` and its steps.
//! - `proposal`: one Paxos ballot on the next set of regions.
//! - `waiting`: the texts that say what a node still waits for.

mod attempt;
mod change;
mod change_steps;
mod cluster;
mod contacts;
mod message;
mod proposal;
mod region;
mod replacement;
mod state;
mod waiting;

pub use change::{RegionChange, RegionReports, newest};
pub use change_steps::{ChangeObstacle, ChangeSend, ChangeStep, RegionGoal};
pub use cluster::{ClusterCommand, ClusterFormation, ClusterProblem, ClusterSettings, RegionView};
pub use message::{
    Command, FormationProblem, FormationRequest, FormationSeq, FormationSettings, NoAnswer,
    NodeStatus, ReplyTo,
};
pub use region::Formation;
pub use state::{DiskId, FormationState, FormedGroup, Identity, InitialVoter, Promise};
