//! The status and the events of a running cluster, and planned moves of its singletons.
//!
//! - [`Cluster::status`](crate::Cluster::status) returns this node's view as a [`Status`], with a
//!   [`RegionStatus`] and a [`SingletonStatus`] for the regions and the singletons.
//!   [`Cluster::members`](crate::Cluster::members) returns a [`MemberStatus`] for each member.
//! - [`Cluster::events`](crate::Cluster::events) reports each change as a [`ClusterEvent`].
//! - [`Cluster::hand_off`](crate::Cluster::hand_off) moves a singleton to a [`HandOffTarget`].
//!
//! The other types are the names and numbers in these reports. Operators need no code for this:
//! they [inspect a cluster][manual] with the command `quorate`, the live page or HTTP.
//!
//! [manual]: https://docs.rs/crate/quorate/latest/source/docs/operate/status.md

#[doc(inline)]
pub use quorate_protocol::controller::Role;

#[doc(inline)]
pub use crate::id::MemberName;
pub use crate::node::ClusterEvents;
pub use crate::report::{
    ClusterEvent, HandOffError, HandOffTarget, HandedOff, HolderStatus, MOVES_MAX, MemberStatus,
    Move, MoveCause, RegionStatus, SingletonStatus, Status,
};
