//! Re-exports for the code that the annotations generate. Not public API.
//!
//! Only generated code uses this module. Other code outside this crate uses [`host`](crate::host).

mod context_probes;
mod error_probes;
mod fields;
mod macro_support;
mod not_found;
mod structure;
mod values;

pub use quorate_macros::discard;
pub use rkyv;

pub use self::context_probes::{ContextProbe, ForeignName, UnsizedContext, expect_context_name};
pub use self::error_probes::{InitProbe, LacksFormat, LogSources, ReplyProbe, first_format};
pub use self::fields::{
    BY_CODEC, Describes, Field, FieldProbe, FieldType, NATIVE, ProbeFallback, SerdeProbe, SerdeType,
};
pub use self::macro_support::{
    ActorMovesBetweenThreads, BorrowedReason, Checked, ChildOf, DefaultProbe, DefaultSpec,
    InitArgument, LacksDefault, NeedsArguments, OneActorImplOnly_WriteAPlainImplForTheRest,
    StartsAsDefault, Visible, expect_actor, expect_send, with_intensity,
};
pub use self::not_found::{LacksNotFound, NotFoundProbe};
pub use self::structure::{FieldShape, NoShape, VariantTags, has_empty_value, shape_of};
pub use self::values::{
    ArgumentOf, HasArgument, HasArguments, HasMethods, HasReply, OlderArgument, ValueProbe,
    ValueType, decode_reply_of, encode_reply_of,
};
pub use crate::actor::context::Context;
pub use crate::actor::error_text::ErrorFormats;
pub use crate::actor::handler::Handler;
pub use crate::actor::refs::actor_ref::ActorRef;
pub use crate::actor::refs::raw_ref::RawRef;
pub use crate::actor::request::reply::{Port, RemotePort, ReplyPort};
pub use crate::actor::request::{
    ActorWire, IncomingMethod, Method, MethodKind, MethodVisibility, MethodWire, OlderArguments,
    Request,
};
pub use crate::actor::start::spec::{ChildSpec, IntoStart, Spec, Start, StartFuture};
pub use crate::actor::start::start_error::{SpecProblem, StartError};
pub use crate::actor::{Actor, ActorHandle, ActorPolicy, Addressable};
pub use crate::durable::field::{SavedField, Stateful, encode_field, load_field};
pub use crate::durable::turn::{
    ErrorFinder, HasErrorFinder, PlainReply, ReplyError, ReplyType, end_port_method, no_error,
    watch_port,
};
pub use crate::header::exit::ExitReason;
pub use crate::header::link::Info;
pub use crate::header::monitor::Down;
pub use crate::header::policy::{Backoff, Policy, Restart, Shutdown};
pub use crate::message::arguments::{
    Argument, Arguments, decode, decode_reply, encode, encode_reply,
};
pub use crate::message::body::{Body, DecodeError, EncodeError, FrameBuf};
pub use crate::message::codec::Native;
pub use crate::message::schema::*;
pub use crate::message::slices::{Bytes, Text};
pub use crate::message::{Archive, Archived, IntoArchived, Message};
pub use crate::supervision::flags::{AutoShutdown, Flags, Strategy};
pub use crate::supervision::spec::{Children, Supervisor, SupervisorMessage, SupervisorSpec};
#[cfg(feature = "test-util")]
pub use crate::world::hooks;

/// The hashes that identify the structure of a type.
pub mod shape {
    pub use crate::message::shape::*;
}

/// Lets a [`Simulation`](crate::testing::Simulation) control the clocks and the random numbers of
/// this program. Write it once in a test binary, outside of any function.
///
/// It replaces libc's `clock_gettime`, `getrandom`, `epoll_wait` and `epoll_ctl`. Tests without a
/// simulation still get the answers of the kernel. Do not use it in a program that you deploy.
#[cfg(feature = "test-util")]
#[doc(hidden)]
#[macro_export]
macro_rules! __simulation_hooks {
    () => {
        #[cfg(target_os = "linux")]
        const _: () = {
            use ::std::ffi::{c_int, c_uint, c_void};
            use $crate::__private::hooks;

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

            #[unsafe(no_mangle)]
            unsafe extern "C" fn epoll_wait(
                poller: c_int,
                events: *mut c_void,
                count: c_int,
                timeout: c_int,
            ) -> c_int {
                // SAFETY: the callers of libc's function pass `count` writable events.
                unsafe { hooks::epoll_wait(poller, events.cast(), count, timeout) }
            }

            #[unsafe(no_mangle)]
            unsafe extern "C" fn epoll_ctl(
                poller: c_int,
                operation: c_int,
                file: c_int,
                event: *mut c_void,
            ) -> c_int {
                // SAFETY: the callers of libc's function pass a readable event, or null.
                unsafe { hooks::epoll_ctl(poller, operation, file, event.cast()) }
            }
        };
    };
}
pub use crate::durable::autosave::early_exit::EarlyExit;
pub use crate::durable::autosave::{Autosaved, note_shared_hook};
pub use crate::durable::creation::{NotFoundReply, expect_autosaved};
pub use crate::durable::upgrade::encode_optional;
