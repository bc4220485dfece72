//! Typed actors with OTP's supervision, and typed messages between nodes.
//!
//! An annotation turns a struct and its methods into an actor. The methods of its [`ActorRef`] are
//! its messages. All actors of a [`System`] are supervised: when one fails, it is restarted.
//!
//! ```
//! use quorate::prelude::*;
//!
//! /// A running total.
//! #[actor(restart = transient, mailbox = 1024)]
//! #[derive(Default)]
//! pub struct Counter {
//!     total: u64,
//! }
//!
//! #[actor]
//! impl Counter {
//!     /// Adds `n` and returns the new total.
//!     pub fn add(&mut self, n: u64) -> u64 {
//!         self.total += n;
//!         self.total
//!     }
//!
//!     /// Sets the total to 0.
//!     pub async fn reset(&mut self, cx: &mut Context<Self>) {
//!         self.total = 0;
//!     }
//! }
//!
//! # #[tokio::main(flavor = "current_thread")]
//! # async fn main() -> Result<(), quorate::Error> {
//! let system = System::new("demo");
//! let counter = system.spawn(Counter::spec()).await?;
//! counter.add(2).await?; // a call: waits for the reply, 5 s at most
//! counter.add(3).timeout(Duration::from_millis(50)).await?;
//! counter.reset().cast()?; // a cast: no reply, and an error when the mailbox is full
//! system.shutdown().await
//! # }
//! ```
//!
//! A timeout does not interrupt a method that blocks its thread: a caller that runs the method
//! [inline](InlineCalls) waits for the reply. Declare such an actor `#[actor(inline_calls = off)]`.
//!
//! [The manual](https://docs.rs/crate/quorate/latest/source/docs/README.md) has a tutorial and
//! explains the concepts. These pages are the reference of the API:
//!
//! - [`supervision`]: how actors are restarted and stopped, with [the rules](supervision::rules) of
//!   OTP that are kept
//! - [`remote`]: actors on other nodes, with the [wire format](remote::wire_format)
//! - [`registry`]: names and keys of actors
//! - [`message`](mod@message): the types that can travel between nodes
//! - [`glossary`]: the words of this project
//!
//! # Guarantees
//!
//! - **Delivery:** each message arrives at most once, and in order for each pair of sender and
//!   receiver. A call ends in a reply or an error by its deadline, unless an inline handler
//!   blocks. Each [`CallError`] says whether the message may have been handled. A call with
//!   [`once`](Request::once) may be repeated.
//! - **Refs:** an [`ActorRef`] names an actor, and not one incarnation, so it stays valid across
//!   restarts. A caller that learns of an end and sends again reaches the next incarnation.
//! - **Restarts:** two incarnations of an actor never overlap. The next one starts after the state
//!   of the last one was dropped. It handles the messages that were sent since the last one began
//!   to end.
//! - **Ends:** messages that an actor has sent before its end arrive before its [`Down`] or its
//!   exit signal.
//! - **Bounds:** every queue has a limit. A full queue is an error or a wait, and never grows.
//!   A [`Down`] for a full mailbox waits in a task, one for each monitor.
//! - **Deadlocks:** a call in a circle of waiting actors ends at its deadline.
//!   [`CallError::Deadlock`] lists the circle, also one through several nodes.
//! - **Handlers that do not yield** cannot be killed in Rust. Such an actor is given up: it is
//!   reported as [`ExitReason::Stuck`], its refs fail with `Gone`, and a shutdown goes on without
//!   it.
//!
//! An actor is not a tokio task: it runs from queues of its own, in the worker threads of tokio.
//! Its handlers may use tokio's timers, sockets and tasks. `tokio::task::id()` returns the id of
//! the task that happens to run the actor. When a handler blocks its thread for about a
//! millisecond, another worker takes over the actors that wait there. A caller may even run an idle
//! actor on its own thread: [`InlineCalls`] says what that changes, and how to turn it off.
//!
//! # Source map
//!
//! Each module uses only those below it.
//!
//! ```text
//! host/           all that `quorate-regions` uses beyond the public API, with its contract
//! testing/        tools for tests (feature `test-util`)
//! system, error   the start and the shutdown of a system; the error that holds any other
//! remote/         sessions between nodes
//! supervision/    supervisors, pools, the tree of a system
//! registry/       keys of actors
//! subscription/   the events of an actor, for a subscriber
//! actor/          one actor with its type: Actor, ActorRef, Context, ChildSpec
//!   request/        the sender's side: calls, casts, reply ports
//!   cell/           the receiver's side: state, message loop, incarnations
//! storage/        the saved data of one actor: records, entries, outbox, stores; knows no actor
//! header/         one actor without its type: life, signals, monitors, links, deadlocks
//! lease/          leases and fencing tokens of singletons
//! metrics, trace/ numbers for the program's recorder; traces through actors and nodes
//! message/, id    archives and shapes of messages; ids
//! checked_file    files of redb whose pages are checked at each read
//! mutations       the list of deliberate faults, which only the tests of the repository plant
//! runtime/        mailboxes, run queues, pooled memory: knows nothing of actors
//! world/          simulated machines, clocks and sockets (feature `test-util`)
//! ```
//!
//! The `mod.rs` of each folder says what is in it.
//!
//! The manual follows [a call, a restart and a shutdown][ways] through these files.
//!
//! [ways]: https://docs.rs/crate/quorate/latest/source/docs/internals/way-of-a-call.md
//!
//! # Architecture invariants
//!
//! Tests in `tests/tests/tidy.rs` of the repository check them:
//!
//! - This crate names nothing of the crates that are built on it.
//! - A module uses only those below it in the source map.
//! - No two files export types of the same name.
//! - Code that decides is pure: it takes `now`, reads no clock and no socket, and returns commands.
//!   This holds for `supervision/state/`, for the frames, the handshake and the session in
//!   `remote/`, and for the queue of a pool. The drivers beside it decide nothing.
//! - No queue is unbounded.
//! - Each use of `unsafe` says why it is sound.
//!
//! Sources: OTP's `supervisor` and `gen_server`, Elixir's `Supervisor` for the defaults, and rkyv
//! for archives.

extern crate self as quorate;

#[doc(hidden)]
pub mod __private;
mod actor;
mod admission;
mod checked_file;
mod error;
mod subscription;
/// [Glossary][page], in the manual.
///
/// [page]: https://docs.rs/crate/quorate/latest/source/docs/reference/glossary.md
pub mod glossary {}
mod header;
#[doc(hidden)]
pub mod host;
mod id;
mod lease;
pub mod message;
mod metrics;
mod mutations;
pub mod prelude;
pub mod registry;
pub mod remote;
mod runtime;
mod storage;
pub mod supervision;
mod system;
#[cfg(feature = "test-util")]
pub mod testing;
pub mod trace;
#[cfg(feature = "test-util")]
mod world;

pub use quorate_macros::{actor, message, supervisor};

pub use crate::actor::context::{Attachment, Context, OnThread, TASKS_MAX, TooManyTasks};
pub use crate::actor::durable::once::{DEFAULT_ONCE_TIMEOUT, OnceCall};
pub use crate::actor::durable::{
    AnswerMethod, Effect, EffectAttempt, EffectError, EffectRun, Events, InvalidPosition, Position,
    ReadError, Saving, Stateful, Table, TableCursor,
};
pub use crate::actor::refs::actor_ref::ActorRef;
pub use crate::actor::refs::names::Name;
pub use crate::actor::refs::raw_ref::RawRef;
pub use crate::actor::refs::recipient::Recipient;
pub use crate::actor::refs::redirect::Redirector;
pub use crate::actor::request::reply::ReplyPort;
pub use crate::actor::request::{
    Call, CallError, CastError, CastWhenRoom, DEFAULT_CALL_TIMEOUT, Delayed, HandlerError, Method,
    Request,
};
pub use crate::actor::start::spec::{ChildSpec, IntoStart, Spec, Start};
pub use crate::actor::start::start_error::StartError;
pub use crate::actor::stream::{
    ReplyStream, STREAMS_MAX, StreamError, StreamSendError, StreamSender,
};
pub use crate::actor::system::{Starting, System};
pub use crate::actor::{Actor, ActorHandle, ActorPolicy, Addressable};
pub use crate::error::Error;
pub use crate::header::deadlock::WaitStep;
pub use crate::header::exit::ExitReason;
pub use crate::header::link::{ExitError, Info, LinkError};
pub use crate::header::monitor::{Down, MonitorId};
pub use crate::header::policy::{Backoff, Policy, Restart, Shutdown};
pub use crate::id::{ActorId, NodeId};
pub use crate::lease::{Lease, Validity};
pub use crate::message::{Archive, Archived, Encodable, IntoArchived, Message};
pub use crate::registry::Registry;
pub use crate::runtime::inline::{InlineCalls, InlinePolicy};
pub use crate::runtime::mailbox::MAILBOX_MAX;
pub use crate::storage::{
    ClockFuture, FileStore, GaveUp, MemoryStore, REMINDERS_MAX, SaveError, StateStore, StoredState,
    Storing, TableKey, WallClock,
};
pub use crate::subscription::{Subscription, SubscriptionError};
pub use crate::supervision::pool::{
    POOL_WAITING_MAX, Pool, PoolError, PoolHandle, PoolStatus, PooledWorker,
};
pub use crate::supervision::tree::{MailboxLevel, Tree, TreeNode};
pub use crate::system::SystemBuilder;
