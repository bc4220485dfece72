//! Data and work that outlive an actor: its state, tables, durable messages, effects and reminders.
//!
//! Mark one field of an actor with `#[autosaved]`. Each *turn*, which is one run of a method, is
//! then a transaction. The transaction contains the change of that field, and everything that the
//! method has [staged](Saving::stage):
//!
//! ```
//! use quorate::HandlerError;
//! use quorate::durable::{MemoryStore, Table};
//! use quorate::prelude::*;
//!
//! static PAYMENTS: Table<String, u64> = Table::new("payments");
//!
//! #[actor]
//! pub struct Wallet(#[autosaved] u64);
//!
//! #[actor]
//! impl Wallet {
//!     pub fn credit(&mut self, cents: u64) {
//!         self.0 += cents;
//!     }
//!
//!     pub fn pay(
//!         &mut self,
//!         order: String,
//!         cents: u64,
//!         cx: &mut Context<Self>,
//!     ) -> Result<u64, HandlerError> {
//!         cx.put(PAYMENTS, &order, &cents).stage();
//!         self.0 = self.0.checked_sub(cents).ok_or(HandlerError::new(409, "not enough money"))?;
//!         Ok(self.0)
//!     }
//! }
//!
//! # #[tokio::main(flavor = "current_thread")]
//! # async fn main() -> Result<(), quorate::Error> {
//! let system = System::new("bank");
//! let wallet = system.spawn(Wallet::spec().store(MemoryStore::default())).await?;
//! wallet.credit(100).await?;
//! assert!(wallet.pay("piano".to_owned(), 900).await?.is_err()); // saves no entry
//! assert_eq!(wallet.pay("book".to_owned(), 30).await?.ok(), Some(70));
//! # system.shutdown().await
//! # }
//! ```
//!
//! A turn that succeeds ends with one write, and its reply and casts leave only when that write is
//! confirmed. An `Err` or a panic undoes the turn. The manual has [all the rules][manual].
//!
//! [manual]: https://docs.rs/crate/quorate/latest/source/docs/how-to/saved-state.md
//!
//! # The parts of a write
//!
//! | To | Use | See also |
//! | --- | --- | --- |
//! | keep data that grows | a [`Table`], with [`cx.put`](crate::Context::put), [`get`](crate::Context::get) and [`range`](crate::Context::range) | [`TableKey`], [`TableCursor`], [`ReadError`] |
//! | send a message that must arrive | [`cx.send`](crate::Context::send) | [`Saving::send`], [`Request::then`](crate::Request::then) |
//! | do work outside of the program | an [`Effect`], with [`cx.run`](crate::Context::run) | [`EffectAttempt`], [`EffectError`], [`GaveUp`], [`StreamingEffect`] |
//! | get a message later, also after a restart | [`cx.remind`](crate::Context::remind) and [`remind_every`](crate::Context::remind_every) | [`REMINDERS_MAX`] |
//! | make a call safe to repeat | [`once`](crate::Request::once), at the caller | [`OnceCall`] |
//! | refuse calls until a key is created | `#[create]` on a method | [`NotFound`] |
//! | delete the state, the tables and the reminders | [`cx.forget`](crate::Context::forget) | |
//!
//! An actor with a store but no state can stage the same parts.
//!
//! # Stores
//!
//! The actors of `quorate-regions` are stored by their cluster. Give any other actor a
//! [`store`](crate::ChildSpec::store): a [`FileStore`] on one machine, or a [`MemoryStore`] in
//! tests. A store of your own implements [`StateStore`].
//!
//! Two instances must never act on one state at a time. In a cluster, a [`Lease`] ensures that.

// parts        the data that an incarnation has only if its actor has a store
// field        the saved state as a field of the actor's struct
// saving       collects changes, and stages or writes them
// autosave/    runs each turn as a transaction
// creation     actors that exist only after a `#[create]` method
// turn/        decides what is saved, answered and repeated when a method ends
// any_actor    an actor without its type, for code that is compiled only once
// reminders/   messages that an actor saves for itself, and their delivery
// tables/      typed and ordered entries that an actor saves beside its state
// events/      a table as a history that others subscribe to
// sends        durable messages, which are saved with their sender and must arrive
// callbacks    the methods that take the replies of durable calls and the answers of effects
// effects/     work outside of the program that must happen, and its answer
// once/        calls with an idempotency key, and the delivery of durable messages
// types, view  the types into which an actor can decode its stored data, and a state as JSON
//
// The saved data itself, with its bytes and its stores, is in `storage`.

pub(crate) mod any_actor;
pub(crate) mod autosave;
pub(crate) mod callbacks;
pub(crate) mod creation;
pub(crate) mod effects;
pub(crate) mod events;
pub(crate) mod field;
pub(crate) mod once;
mod parts;
pub(crate) mod reminders;
mod saving;
pub(crate) mod sends;
mod tables;
pub(crate) mod turn;
mod types;
pub(crate) mod upgrade;
pub(crate) mod view;

pub use self::creation::NotFound;
pub use self::effects::{
    Effect, EffectAttempt, EffectError, EffectRun, Progress, StreamingEffect, StreamingRun,
};
pub use self::once::{DEFAULT_ONCE_TIMEOUT, OnceCall};
pub(crate) use self::parts::Durable;
pub use self::saving::Saving;
pub use self::tables::{ReadError, Table, TableCursor};
pub use crate::lease::{Lease, Validity};
pub use crate::storage::{
    FileStore, GaveUp, MemoryStore, REMINDERS_MAX, SaveError, StateStore, StoredState, Storing,
    TableKey,
};
