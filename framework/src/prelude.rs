//! The types that most programs with actors need: `use quorate::prelude::*;`.

pub use std::time::Duration;

pub use quorate_macros::{actor, message, supervisor};

pub use crate::actor::Actor;
pub use crate::actor::context::Context;
pub use crate::actor::refs::actor_ref::ActorRef;
pub use crate::actor::refs::names::Name;
pub use crate::actor::request::reply::ReplyPort;
pub use crate::actor::request::{CallError, CastError};
pub use crate::actor::start::spec::{ChildSpec, Start};
pub use crate::actor::system::System;
pub use crate::header::exit::ExitReason;
pub use crate::header::link::{Info, LinkError};
pub use crate::header::monitor::{Down, MonitorId};
pub use crate::header::policy::{Restart, Shutdown};
pub use crate::message::{Archive, Archived, IntoArchived, Message};
pub use crate::registry::Registry;
pub use crate::storage::SaveError;
pub use crate::supervision::pool::Pool;
pub use crate::supervision::{DynamicSupervisor, PartitionSupervisor, TaskSupervisor};
