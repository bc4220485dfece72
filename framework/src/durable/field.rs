//! [`SavedField`]: the state of an actor as a field of its struct, which the framework loads.

use std::fmt;

use crate::actor::Actor;
use crate::actor::system::System;
use crate::header::exit::ExitReason;
use crate::message::schema::{Mismatch, Schema};
use crate::message::{DecodeError, EncodeError, Storable, shape};
use crate::storage::{StoredState, StoredTypes, format};

/// The `#[autosaved]` field of the struct `A`. `#[actor]` on the struct describes it.
pub struct SavedField<A> {
    /// The types of the saved states that the actor can decode. It saves with the first type.
    pub schemas: &'static [&'static Schema],
    /// Calls [`load_field`] for the field.
    pub load: fn(&mut A, &System, Option<StoredState>) -> Result<(), ExitReason>,
    /// Calls [`encode_field`] for the field of the given actor, or for the field's default if
    /// `None`.
    pub encode: fn(Option<&A>, Option<&StoredState>) -> Option<StoredState>,
    /// Returns the address of the field, by which a checkpoint tells it from a copy.
    pub address: fn(&A) -> usize,
    /// The size of the field in memory.
    pub size: usize,
}

/// An actor whose `#[autosaved]` field has the type `S`. `#[actor]` on the struct implements this.
#[diagnostic::on_unimplemented(
    message = "`{Self}` has no `#[autosaved]` field of this type",
    label = "this is not the type of the saved state",
    note = "mark one field of the struct with `#[autosaved]`, and use exactly its type here"
)]
pub trait Stateful<S: Storable>: Actor {
    /// Returns the default of `S`.
    #[doc(hidden)]
    fn first_state() -> S;

    /// Reads a state that was saved with an earlier type. `None` if its type is not known.
    #[doc(hidden)]
    fn read_older(saved: &StoredState) -> Option<Result<S, DecodeError>> {
        let _ = saved;
        None
    }

    /// Encodes a state that replaces `saved`.
    #[doc(hidden)]
    fn encode(state: &S, saved: Option<&StoredState>) -> Result<StoredState, EncodeError> {
        StoredState::replacing(saved, state)
    }
}

/// The `#[autosaved]` field of an actor, without its type.
pub(crate) trait AnyField {
    /// Encodes the value, which replaces `saved`. Returns `None` if that fails.
    fn encode(&self, saved: Option<&StoredState>) -> Option<StoredState>;

    fn encode_default(&self) -> Option<StoredState>;

    /// Sets the field to the value in `state`, or to its default for `None`.
    fn load(&mut self, system: &System, state: Option<StoredState>) -> Result<(), ExitReason>;

    fn address(&self) -> usize;
}

impl<A: Actor> AnyField for A {
    fn encode(&self, saved: Option<&StoredState>) -> Option<StoredState> {
        (A::SAVED_FIELD?.encode)(Some(self), saved)
    }

    fn encode_default(&self) -> Option<StoredState> {
        (A::SAVED_FIELD?.encode)(None, None)
    }

    fn load(&mut self, system: &System, state: Option<StoredState>) -> Result<(), ExitReason> {
        A::SAVED_FIELD.map_or(Ok(()), |it| (it.load)(self, system, state))
    }

    fn address(&self) -> usize {
        A::SAVED_FIELD.map_or(0, |it| (it.address)(self))
    }
}

/// Returns the `#[autosaved]` field of an actor, if it has one.
#[inline]
pub(crate) fn field_of<A: Actor>(actor: &mut A) -> Option<&mut dyn AnyField> {
    if A::IS_AUTOSAVED { Some(actor) } else { None }
}

/// Returns whether an actor has data in memory besides its `#[autosaved]` field.
pub(crate) const fn has_other_fields<A: Actor>() -> bool {
    match A::SAVED_FIELD {
        Some(field) => size_of::<A>() > field.size,
        None => size_of::<A>() > 0,
    }
}

/// Returns the value of a field for a stored state.
///
/// # Errors
/// This program cannot read the state.
pub fn load_field<A: Stateful<S>, S: Storable>(
    system: &System,
    saved: Option<StoredState>,
) -> Result<S, ExitReason> {
    let Some(saved) = saved else {
        return Ok(A::first_state());
    };
    let in_other_order = || shape::number(S::STORED_SCHEMA.own().layout.shape, format::other());
    match read_state::<A, S>(system, &saved) {
        Ok(Ok(state)) => Ok(state),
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

/// Returns the stored form of a field's value, or of its default for `None`.
pub fn encode_field<A: Stateful<S>, S: Storable>(
    value: Option<&S>,
    saved: Option<&StoredState>,
) -> Option<StoredState> {
    match value {
        Some(value) => A::encode(value, saved).ok(),
        None => A::encode(&A::first_state(), saved).ok(),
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

impl<A> fmt::Debug for SavedField<A> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("SavedField")
    }
}
