//! Re-exports for the code that the annotations generate. Not public API.

mod fields;
mod macro_support;
mod structure;
mod values;

pub use quorate_macros::discard;
pub use rkyv;

pub use self::fields::{
    BY_CODEC, Describes, Field, FieldProbe, FieldType, NATIVE, ProbeFallback, SerdeProbe, SerdeType,
};
pub use self::macro_support::{
    ActorMovesBetweenThreads, Checked, ChildOf, DefaultProbe, DefaultSpec, LacksDefault,
    NeedsArguments, StartsAsDefault, Visible, expect_actor, expect_send, with_intensity,
};
pub use self::structure::{FieldShape, NoShape, VariantTags, has_empty_value, shape_of};
pub use self::values::{
    ArgumentOf, HasArgument, HasArguments, HasReply, OlderArgument, ValueProbe, ValueType,
    decode_reply_of, encode_reply_of,
};
pub use crate::actor::context::Context;
pub use crate::actor::durable::{
    HasSavedField, SavedField, StateView, deliver_unsent, load_field, read_state, retry_unsent,
};
pub use crate::actor::handler::Handler;
pub use crate::actor::refs::actor_ref::ActorRef;
pub use crate::actor::refs::held_casts::CastLimits;
pub use crate::actor::refs::raw_ref::RawRef;
use crate::actor::refs::raw_ref::To;
pub use crate::actor::refs::redirect::EarlyRedirector;
pub use crate::actor::request::reply::{Port, RemotePort, ReplyPort};
pub use crate::actor::request::{
    ActorWire, IncomingMethod, Method, MethodWire, OlderArguments, Request,
};
pub use crate::actor::start::spec::{ChildSpec, IntoStart, Spec, Start, StartFuture};
pub use crate::actor::start::start_error::StartError;
pub use crate::actor::start::watch::StartWatch;
pub use crate::actor::turn::{LAST_WRITE_FAILED, PlainReply, end_port_method};
pub use crate::actor::{Actor, ActorHandle, ActorPolicy};
pub use crate::checked_file::{CheckedFile, DamagedPage};
pub use crate::header::exit::ExitReason;
pub use crate::header::link::Info;
pub use crate::header::monitor::Down;
pub use crate::header::policy::{Backoff, Policy, Restart, Shutdown};
pub use crate::lease::hold::Hold;
pub use crate::lease::shared_log::SharedLog;
pub use crate::message::codec::Native;
pub use crate::message::schema::*;
pub use crate::message::{
    Archive, Archived, Argument, Arguments, Body, Bytes, DecodeError, EncodeError, FrameBuf,
    IntoArchived, Message, Text, decode, decode_reply, encode, encode_reply, shape,
};
pub use crate::remote::by_key::{EarlyCalls, KeyAnswer};
pub use crate::runtime::erased::erased;
pub use crate::runtime::machine::{is_simulated, parallelism, spawn_disk_work};
#[cfg(feature = "test-util")]
pub use crate::storage::EntryFault;
pub use crate::storage::{
    DurableAttempt, EntryContent, EntryFacts, EntryReader, MarkHolder, MarkQuery,
    ROW_KEY_BYTES_MAX, Readability, Released, ReminderFacts, RestoreHold, RestoredRecord, RowKey,
    RowPage, RowRange, RowSpace, RowStore, SavedEntries, SpaceId, StoredTypes, UnsentFacts,
    drop_unsent, pause_after_death, read_mark, release_mark,
};
pub use crate::subscription::NO_SUCH_CHILD;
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

/// Returns whether a handler or a hook of an actor with a lease waits at present.
pub fn is_busy<A: Actor>(actor: &ActorRef<A>) -> bool {
    ActorRef::raw(actor).header().is_some_and(|it| it.is_busy())
}

/// Returns whether an actor was told to shut down, and still handles messages for its open work.
pub fn waits_for_open_work<A: Actor>(actor: &ActorRef<A>) -> bool {
    ActorRef::raw(actor)
        .header()
        .is_some_and(|it| it.waits_for_open_work())
}

/// Sets whether a local actor with `stop_after_idle` ends as soon as it has nothing to do.
pub fn set_evicted<A: Actor>(actor: &ActorRef<A>, is_evicted: bool) {
    if let To::Local(cell) = &ActorRef::raw(actor).to {
        cell.header.set_evicted(is_evicted);
        if is_evicted {
            cell.notify();
        }
    }
}

/// The simulated machines, for crates that build nodes on them.
#[cfg(feature = "test-util")]
pub mod world {
    pub use crate::world::*;
}

/// Lets a [`Simulation`](crate::testing::Simulation) control the clocks and the random numbers of
/// this program. Write it once in a test binary, outside of any function.
///
/// It replaces libc's `clock_gettime` and `getrandom`. Tests without a simulation still get the
/// real time and real random numbers. Do not use it in a program that you deploy.
#[cfg(feature = "test-util")]
#[doc(hidden)]
#[macro_export]
macro_rules! __simulation_hooks {
    () => {
        #[cfg(target_os = "linux")]
        const _: () = {
            use ::std::ffi::{c_int, c_uint, c_void};
            use $crate::__private::world::hooks;

            #[unsafe(no_mangle)]
            unsafe extern "C" fn clock_gettime(clock: c_int, time: *mut c_void) -> c_int {
                // SAFETY: the callers of libc's function pass a writable `timespec`.
                unsafe { hooks::clock_gettime(clock, time.cast()) }
            }

            #[unsafe(no_mangle)]
            unsafe extern "C" fn getrandom(bytes: *mut u8, count: usize, flags: c_uint) -> isize {
                // SAFETY: the callers of libc's function pass `count` writable bytes.
                unsafe { hooks::getrandom(bytes, count, flags) }
            }
        };
    };
}
