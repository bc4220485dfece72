//! Re-exports for the code that the annotations generate. Not public API.

mod macro_support;

pub use rkyv;

pub use self::macro_support::{
    ActorMovesBetweenThreads, ArgumentOf, ChildOf, DefaultSpec, Field, FieldShape, FinishResult,
    HasArgument, HasArguments, HasReply, NeedsArguments, NoShape, RefusedField, RemoteArgument,
    RemoteReply, StartsAsDefault, Visible, decode_reply_of, encode_reply_of, expect_actor,
    with_intensity,
};
pub use crate::actor::actor_ref::ActorRef;
pub use crate::actor::context::Context;
pub use crate::actor::handler::Handler;
pub use crate::actor::raw_ref::RawRef;
pub use crate::actor::request::held_casts::CastLimits;
pub use crate::actor::request::reply::{Port, RemotePort, ReplyPort};
pub use crate::actor::request::{
    ActorWire, IncomingMethod, Method, MethodWire, OlderArguments, Request,
};
pub use crate::actor::saved::{ReminderFacts, StartWatch, StateView, pause_after_death};
pub use crate::actor::spec::{ChildSpec, IntoStart, Spec, Start, StartFuture};
pub use crate::actor::start_error::StartError;
pub use crate::actor::{Actor, ActorHandle, ActorPolicy};
pub use crate::header::exit::ExitReason;
pub use crate::header::link::Info;
pub use crate::header::monitor::Down;
pub use crate::header::policy::{Backoff, Policy, Restart, Shutdown};
pub use crate::lease::shared_log::SharedLog;
pub use crate::message::collections::{Collected, Collection};
pub use crate::message::{
    Archive, Archived, Argument, Arguments, Body, Bytes, DecodeError, EncodeError, FrameBuf,
    IntoArchived, Message, Text, decode, decode_reply, encode, encode_reply, shape,
};
pub use crate::remote::by_key::{EarlyCalls, KeyAnswer};
pub use crate::runtime::machine::{is_simulated, parallelism, spawn_disk_work};
pub use crate::supervision::{
    Children, Flags, Strategy, Supervisor, SupervisorMessage, SupervisorSpec,
};

/// Returns whether the caller is a handler, a hook or a task of an actor.
pub fn is_in_actor() -> bool {
    crate::header::current::is_set()
}

/// As [`is_in_actor`], for an actor that was told to end.
pub fn is_in_stopping_actor() -> bool {
    crate::header::current::is_stopping()
}

/// The simulated machines, for crates that build nodes on them.
#[cfg(feature = "test-util")]
pub mod world {
    pub use crate::world::*;
}
