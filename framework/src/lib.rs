//! Typed actors with OTP's supervision, state that saves itself, and messages between nodes.
//!
//! These pages are the reference of the API. [The manual][manual] has a tutorial, the concepts and
//! a [glossary]. The crate `quorate-regions` runs the same actors in a cluster that survives the
//! loss of a region.
//!
//! [manual]: https://docs.rs/crate/quorate/latest/source/docs/README.md
//! [glossary]: https://docs.rs/crate/quorate/latest/source/docs/reference/glossary.md
//!
//! # Actors
//!
//! [`#[actor]`](macro@actor) turns a struct and its methods into an actor, which handles one
//! message at a time. A [`System`] runs it, and the methods of its [`ActorRef`] are its messages.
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
//! A method reaches its own actor through the [`Context`]. The module [`sending`] compares the ways
//! to send a message, and [`background`] has the work that goes on beside an actor's methods.
//!
//! A timeout does not interrupt a method that blocks its thread: a caller that runs the method
//! [inline](sending::InlineCalls) waits for the reply. Declare such an actor
//! `#[actor(inline_calls = off)]`.
//!
//! # Supervision
//!
//! Every actor is supervised: when it fails, it is restarted, and its refs stay valid.
//! [`#[supervisor]`](macro@supervisor) declares a tree of actors that start, restart and stop in
//! order, by the rules of OTP. See [`supervision`] for the trees, and [`lifecycle`] for the start
//! and the end of one actor.
//!
//! # State that saves itself
//!
//! Mark one field with `#[autosaved]`. It is loaded at each start, and each change to it is saved
//! before the reply leaves:
//!
//! ```
//! use quorate::durable::MemoryStore;
//! use quorate::prelude::*;
//!
//! #[message]
//! #[derive(Default)]
//! pub struct Series {
//!     last: u64,
//! }
//!
//! #[actor]
//! pub struct Tickets(#[autosaved] Series);
//!
//! #[actor]
//! impl Tickets {
//!     pub fn draw(&mut self) -> u64 {
//!         self.0.last += 1;
//!         self.0.last // is sent once the store has it
//!     }
//! }
//!
//! # #[tokio::main(flavor = "current_thread")]
//! # async fn main() -> Result<(), quorate::Error> {
//! let system = System::new("demo");
//! let tickets = system.spawn(Tickets::spec().store(MemoryStore::default())).await?;
//! assert_eq!(tickets.draw().await?, 1);
//! # system.shutdown().await
//! # }
//! ```
//!
//! A [`FileStore`](durable::FileStore) keeps the state on this machine, and a cluster in a majority
//! of its regions. Each run of a method is a transaction, which an `Err` or a panic undoes. The
//! module [`durable`] introduces all that a method can add to this transaction:
//!
//! - **[Tables](durable::Table)** hold ordered entries, for data that grows.
//! - **[Durable messages](Context::send)** reach another actor of a cluster, also after a crash.
//! - **[Effects](durable::Effect)** do work outside of the program, such as a payment, at least
//!   once.
//! - **[Reminders](Context::remind)** are messages to the actor itself that outlive its process.
//! - **[Idempotent calls](Request::once)** change the state once, however often they are repeated.
//!
//! # Streams, pools and other nodes
//!
//! - [`streams`]: replies of many items, and subscriptions to the saved events of an actor
//! - [`pools`]: a fixed number of workers, each lent to one caller at a time
//! - [`registry`]: the names and keys by which actors find each other on one node
//! - [`remote`]: actors on other nodes, without a cluster
//! - [`message`](mod@message): the types that can travel between nodes and be saved
//! - [`trace`]: traces that follow a request through actors and nodes
//! - `testing`, with the feature `test-util`: tests in virtual time, and simulations
//!
//! # Guarantees
//!
//! - **Delivery:** each plain call or cast arrives at most once, and in order for each pair of
//!   sender and receiver. A call ends in a reply or an error by its deadline, unless an inline
//!   handler blocks. Each [`CallError`] says whether the message may have been handled.
//! - **Repetition:** a call with [`once`](Request::once) repeats itself until its deadline. Durable
//!   messages, reminders and effects are repeated until their outcome is saved. So their code may
//!   run more than once.
//! - **Refs:** an [`ActorRef`] names an actor, and not one incarnation, so it stays valid across
//!   restarts. A caller that learns of an end and sends again reaches the next incarnation.
//! - **Restarts:** two incarnations of an actor never overlap. The next one starts after the state
//!   of the last one was dropped. It handles the messages that were sent since the last one began
//!   to end.
//! - **Ends:** messages that an actor has sent before its end arrive before its `Down` or its
//!   exit signal.
//! - **Bounds:** every queue has a limit. A full queue is an error or a wait, and never grows.
//!   A [`Down`](lifecycle::Down) for a full mailbox waits in a task, one for each monitor.
//! - **Deadlocks:** a call in a circle of waiting actors ends at its deadline.
//!   [`CallError::Deadlock`] lists the circle, also one through several nodes.
//! - **Handlers that do not yield** cannot be killed in Rust. The framework gives such an actor up:
//!   it is reported as [`ExitReason::Stuck`], its refs fail with `Gone`, and a shutdown goes on
//!   without it.
//!
//! An actor is not a tokio task: it runs from queues of its own, in the worker threads of tokio.
//! Its handlers may use tokio's timers, sockets and tasks. `tokio::task::id()` returns the id of
//! the task that happens to run the actor. When a handler blocks its thread for about a
//! millisecond, another worker takes over the actors that wait there. A caller may even run an idle
//! actor on its own thread: [`sending::InlineCalls`] says what that changes, and how to turn it
//! off.
//!
//! # Source map
//!
//! Each module uses only those below it.
//!
//! ```text
//! prelude, background, durable, lifecycle, pools, sending, streams
//!                 public modules that only introduce and re-export the items of the others
//! __private/      the support of the code that the macros generate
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
//!   durable/        its saved state, tables, durable messages, effects and reminders
//! storage/        the saved data of one actor: records, entries, outbox, stores; knows no actor
//! header/         one actor without its type: life, signals, monitors, links, deadlocks
//! lease/          leases and fencing tokens of singletons
//! admission/      which calls an overloaded node refuses, and the order of the others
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
pub mod background;
mod checked_file;
pub mod durable;
mod error;
mod header;
#[doc(hidden)]
pub mod host;
mod id;
mod lease;
pub mod lifecycle;
pub mod message;
mod metrics;
mod mutations;
pub mod pools;
pub mod prelude;
pub mod registry;
pub mod remote;
mod runtime;
pub mod sending;
mod storage;
pub mod streams;
mod subscription;
pub mod supervision;
mod system;
#[cfg(feature = "test-util")]
pub mod testing;
pub mod trace;
mod upgrade;
#[cfg(feature = "test-util")]
mod world;

pub use quorate_macros::{actor, message, supervisor};

pub use crate::actor::Actor;
pub use crate::actor::context::Context;
pub use crate::actor::refs::actor_ref::ActorRef;
pub use crate::actor::refs::names::Name;
pub use crate::actor::refs::recipient::Recipient;
pub use crate::actor::request::reply::ReplyPort;
pub use crate::actor::request::{CallError, CastError, HandlerError, Request};
pub use crate::actor::start::spec::{ChildSpec, Spec};
pub use crate::actor::start::start_error::StartError;
pub use crate::actor::system::System;
pub use crate::error::Error;
pub use crate::header::exit::ExitReason;
pub use crate::id::{ActorId, NodeId};
pub use crate::system::SystemBuilder;
