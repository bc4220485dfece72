//! The types that most programs with actors need: `use quorate::prelude::*;`.

#[doc(no_inline)]
pub use std::time::Duration;

#[doc(no_inline)]
pub use crate::{
    Actor, ActorRef, CallError, CastError, ChildSpec, Context, ExitReason, Name, ReplyPort, System,
    durable::SaveError,
    lifecycle::{Down, Info, LinkError, MonitorId, Restart, Shutdown, Start},
    message::{Archive, Archived, IntoArchived, Message},
    pools::Pool,
    registry::Registry,
    supervision::{DynamicSupervisor, PartitionSupervisor, TaskSupervisor},
};
// The path `crate::message` would also import the module of that name.
#[doc(no_inline)]
pub use quorate_macros::{actor, message, supervisor};
