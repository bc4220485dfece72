//! Forming a region and a cluster, each of which happens once (L21, L22 of
//! [`lease_protocol`](crate::docs::lease_protocol)).
//!
//! [`Formation`] runs on every node and forms the region's Raft group. [`ClusterFormation`] runs on
//! each region's leader and joins the regions to one cluster. Both are pure state machines.
//!
//! The driver of [`Formation`] must run its commands *in order*. Commands after a
//! [`Command::Persist`] wait until that state is on disk.
//!
//! ```text
//!             every contact answers, none knows a group,
//!             this node has the lowest name
//!  watching ------------------------------------------> candidate: asks the others
//!    ^  |  \  another candidate asks                      |        |
//!    |  |   `-------------------> promised to it          |        | a node refuses, or the time is up:
//!    |  |                          |       |              |        | the attempt's group never forms
//!    |  | one group is known       |       | it aborted   |        |
//!    |  v                          |       `--------------|--------`---> watching
//!    | joining                     | committed            | all promised
//!    |  |  id assigned             v                      v
//!    |  `---------------------> formed <------------------'       for ever: a restart starts the replica
//! ```
//!
//! Forming is a two-phase commit. A node promises to take part in one attempt at a time, and keeps
//! the promise on disk. An attempt needs the promise of *every* one of its voters, so no two groups
//! share an initial voter.
//!
//! A promise ends when its candidate has aborted the attempt or lost its disk. The candidate's
//! answer must belong to a request sent after the promise was made.
//!
//! If the group of a region is lost for good, a new one can take its place (L28).
//! [`RegionChange`] adds and removes regions (L37).
//!
//! Automatic formation cannot exclude one case. Two sets of nodes that get disjoint answers from
//! DNS do not see each other and form two groups. [`ClusterFormation`] then refuses the second one.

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

/// Deprecated: the former name. A type alias would lack the constructor.
pub use message::FormationSeq as Seq;
