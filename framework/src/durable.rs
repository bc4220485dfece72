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
//! | delete the state, the tables and the reminders | [`cx.forget`](crate::Context::forget) | |
//!
//! An actor with a `#[saved]` field saves by hand instead. It awaits
//! [`cx.save`](crate::Context::save), to which the methods of [`Saving`] add the same parts.
//!
//! # Stores
//!
//! The actors of `quorate-regions` are stored by their cluster. Give any other actor a
//! [`store`](crate::ChildSpec::store): a [`FileStore`] on one machine, or a [`MemoryStore`] in
//! tests. A store of your own implements [`StateStore`], and may have its own [`WallClock`].
//!
//! Two instances must never act on one state at a time. In a cluster, a [`Lease`] ensures that.

pub use crate::actor::durable::once::{DEFAULT_ONCE_TIMEOUT, OnceCall};
pub use crate::actor::durable::{
    Effect, EffectAttempt, EffectError, EffectRun, Progress, ReadError, Saving, StreamingEffect,
    StreamingRun, Table, TableCursor,
};
pub use crate::lease::{Lease, Validity};
pub use crate::storage::{
    FileStore, GaveUp, MemoryStore, REMINDERS_MAX, SaveError, StateStore, StoredState, Storing,
    TableKey,
};
