//! The methods by which an actor saves, and all that follows from a save.
//!
//! ```text
//! parts       the data that an incarnation has only if its actor has a store
//! saving      collects changes, and writes them in one save
//! field       the saved state as a field of the actor's struct
//! autosave/   saves an `#[autosaved]` field at the end of each turn
//! reminders/  messages that an actor saves for itself, and their delivery
//! tables/     typed and ordered entries that an actor saves beside its state
//! events/     a table as a history that others subscribe to
//! sends       durable messages, which are saved with their sender and must arrive
//! callbacks   the methods that take the replies of durable calls and the answers of effects
//! effects/    work outside of the program that must happen, and its answer
//! once/       calls with an idempotency key, and the delivery of durable messages
//! pipeline/   methods whose replies and casts wait for their saves
//! types       the types into which an actor can decode its stored data
//! view        a state as JSON text
//! ```
//! The saved data itself, with its bytes and its stores, is in [`storage`](crate::storage).

pub(crate) mod autosave;
pub(crate) mod callbacks;
mod effects;
mod events;
mod field;
pub(crate) mod once;
mod parts;
pub(crate) mod pipeline;
pub(crate) mod reminders;
mod saving;
mod sends;
mod tables;
mod types;
mod view;

pub use self::callbacks::MethodTaking;
pub(crate) use self::effects::EffectRunners;
pub use self::effects::MovingEffects;
pub use self::effects::{
    Effect, EffectAttempt, EffectError, EffectFunction, EffectRun, Progress, StreamingEffect,
    StreamingRun, UnsavedEffect,
};
pub(crate) use self::events::{EventPage, LiveEvent, NoEvents};
pub use self::events::{Events, InvalidPosition, Position};
pub use self::field::{HasSavedField, SavedField, encode_field, load_field};
pub(crate) use self::field::{check_ever_saved, check_forgotten, reset_field};
pub(crate) use self::parts::Durable;
pub(crate) use self::reminders::{Alarm, ErasedReader};
pub use self::saving::Saving;
pub(crate) use self::saving::log_not_saved;
pub use self::sends::{DurableMessage, EncodedMessage};
pub use self::tables::{ReadError, Table, TableCursor};
pub use self::view::StateView;
use crate::actor::Actor;
use crate::actor::context::Context;
use crate::actor::system::System;
use crate::header::exit::ExitReason;
use crate::message::schema::Mismatch;
use crate::message::{DecodeError, Storable, shape};
use crate::storage::{Change, SaveError, StoredState, StoredTypes, format};

/// An actor that saves a part of its state, of the type `S`. `#[actor]` implements this when a
/// field of the struct, or a parameter of `#[init]`, has `#[autosaved]` or `#[saved]`.
#[diagnostic::on_unimplemented(
    message = "`{Self}` saves no state of this type",
    label = "this actor does not save that",
    note = "give its struct the field `#[autosaved] state: State` or `#[saved] state: State`, and save a `&State`"
)]
pub trait Stateful<S: Storable>: Actor {
    /// Reads a state that was saved with an earlier type. `None` if its type is not known.
    #[doc(hidden)]
    fn read_older(saved: &StoredState) -> Option<Result<S, DecodeError>> {
        let _ = saved;
        None
    }
}

impl<A: Actor> Context<A> {
    /// Saves the state of this actor. When this returns `Ok`, the state outlives the actor: later
    /// instances start from this state or a later one.
    ///
    /// # With an `#[autosaved]` field
    ///
    /// Such a field [saves itself](crate::durable) at the end of each turn, so most methods never
    /// call this. `cx.save(&self.field).await` is a *checkpoint*: it writes the turn so far, waits
    /// for the confirmation, and is never undone. Make one before a call or outside work that must
    /// not act on an unsaved change. A checkpoint also marks the message as handled, so after a
    /// crash or an `Err` the rest of the method never runs.
    ///
    /// # Saving by hand
    ///
    /// An actor with a `#[saved]` field calls this after each change:
    ///
    /// ```
    /// # use quorate::prelude::*;
    /// #[actor]
    /// pub struct Tickets(#[saved] u64);
    ///
    /// #[actor]
    /// impl Tickets {
    ///     pub async fn draw(&mut self, cx: &mut Context<Self>) -> Result<u64, SaveError> {
    ///         self.0 += 1;
    ///         cx.save(&self.0).await?;
    ///         Ok(self.0)
    ///     }
    /// }
    /// ```
    ///
    /// Save before you answer: then a caller never hears of a change that is lost later.
    /// Reminders stay as they are, unless the methods of [`Saving`] change them.
    ///
    /// In a method with [`#[pipelined]`](macro@crate::actor#pipelined-methods), `Ok` comes at once
    /// and means that the save is accepted. The method's reply and messages wait for it instead.
    ///
    /// # Guarantees
    ///
    /// A singleton of `quorate-regions` saves in a majority of the regions, within a lease term.
    ///
    /// A saved [ref](crate::ActorRef) to a singleton, a keyed actor or a child of a cluster
    /// supervisor works again in later instances. A ref to any other actor is `Gone` there.
    ///
    /// # Errors
    /// The state may or may not be saved. Return the error to the caller. Before its next message,
    /// the actor is reinitialised by its `#[init]`, from the last saved state. Its supervisor does
    /// not count this as a restart, and the messages in its mailbox, its links and its delayed
    /// casts stay. Its tasks, monitors and registrations end. Actors that [monitor](Self::monitor)
    /// it get a `Down`.
    ///
    /// # Cancel safety
    /// A save that is dropped before its first poll, as by a `?` in an argument, writes nothing,
    /// and the changes in memory are discarded after the method. Do not drop a save after its first
    /// poll. If you do, an actor with a lease loses the lease, so that it cannot answer, and any
    /// other actor is reinitialised.
    pub fn save<S: Storable>(&mut self, state: &S) -> Saving<'_, A>
    where
        A: Stateful<S>,
    {
        let state = StoredState::try_of(state)
            .map_err(|error| SaveError::Failed(format!("the state cannot be encoded: {error}")));
        Saving::new(self, Vec::new()).with(state.map(Change::State))
    }

    /// Saves the state in the same write as the reply, so that a repeated call gets that reply.
    /// This is for saving by hand: the turn of an `#[autosaved]` actor saves its reply by itself.
    ///
    /// In a call with a [key](crate::Request::once), this returns at once. The write begins when
    /// the method has returned, and the reply leaves after it. So the method must not tell others
    /// that the state is saved. For any other message, this is [`save`](Self::save).
    ///
    /// # Errors
    /// As for [`save`](Self::save). If the later write fails, the caller gets
    /// [`CallError::NotSaved`](crate::CallError::NotSaved) in place of the reply.
    ///
    /// # Cancel safety
    /// As for [`save`](Self::save).
    pub fn save_with_reply<S: Storable>(&mut self, state: &S) -> Saving<'_, A>
    where
        A: Stateful<S>,
    {
        self.save(state).with_reply()
    }

    /// Deletes the saved state, all tables and all reminders. Otherwise like [`save`](Self::save).
    /// [Idempotency keys](crate::Request::once) stay for their time, and [durable
    /// messages](Saving::send) are still delivered.
    ///
    /// An actor with an `#[autosaved]` field writes `cx.forget().stage()`.
    ///
    /// # Errors
    /// As for [`save`](Self::save).
    ///
    /// # Cancel safety
    /// As for [`save`](Self::save).
    pub fn forget(&mut self) -> Saving<'_, A> {
        Saving::new(self, vec![Change::Forget])
    }
}

/// Reads a state of the actor `A`, whichever version of the program has saved it.
///
/// # Errors
/// The outer error is for a type that cannot be read, and the inner one for damaged bytes.
pub fn read_state<A: Stateful<S>, S: Storable>(
    system: &System,
    saved: &StoredState,
) -> Result<Result<S, DecodeError>, Mismatch> {
    let read =
        |saved: &StoredState| system.read_saved(|| saved.read().or_else(|| A::read_older(saved)));
    if let Some(state) = read(saved) {
        return Ok(state);
    }
    let adapted = StoredTypes::of_state::<A>()
        .in_system(system)
        .adapt(saved.clone())?;
    read(&adapted).ok_or_else(|| Mismatch::new("is missing"))
}

/// Decodes a state that was loaded for an instance that starts.
pub(crate) fn decode<A: Stateful<S>, S: Storable>(
    system: &System,
    saved: Option<StoredState>,
) -> Result<Option<S>, ExitReason> {
    let Some(saved) = saved else {
        return Ok(None);
    };
    let in_other_order = || shape::number(S::STORED_SCHEMA.own().layout.shape, format::other());
    match read_state::<A, S>(system, &saved) {
        Ok(Ok(state)) => Ok(Some(state)),
        Ok(Err(error)) => Err(ExitReason::error(format_args!(
            "its saved state is damaged, or a serde or time type in it refuses its value: {error}"
        ))),
        Err(_) if saved.shape == in_other_order() => Err(ExitReason::error(
            "its saved state was written by a build with another byte order; the saved state was \
             not changed; `cargo tree -e features -i rkyv` shows which crate turns on `big_endian`",
        )),
        Err(mismatch) => Err(ExitReason::error(format_args!(
            "its saved state has another structure ({:016x}) than the type that it is read as: \
             {mismatch}; the saved state was not changed; run the program that saved it, or keep its \
             type and add `from = OldState` to the attribute of the state",
            saved.shape
        ))),
    }
}
