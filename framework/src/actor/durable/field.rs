//! [`SavedField`]: the state of an actor as a field of its struct, which the framework sets.

use std::fmt;

use super::{Stateful, decode};
use crate::actor::Actor;
use crate::actor::context::Context;
use crate::actor::start::spec::{ChildSpec, Start, StartFuture};
use crate::actor::start::start_fn::StartFn;
use crate::actor::system::System;
use crate::actor::turn::FieldForm;
use crate::header::exit::ExitReason;
use crate::message::Storable;
use crate::message::schema::Schema;
use crate::storage::StoredState;

/// The `#[saved]` field of the struct `A`. `#[actor]` on the struct describes it.
pub struct SavedField<A> {
    /// The types of the states that the actor reads. It saves the first.
    pub schemas: &'static [&'static Schema],
    /// Calls [`load_field`] for the field.
    pub load: fn(&mut A, &System, Option<StoredState>) -> Result<(), ExitReason>,
}

/// An actor whose `#[saved]` field has the type `S`.
#[diagnostic::on_unimplemented(
    message = "`{Self}` has no `#[saved]` field of this type",
    label = "there is no saved state at the first start",
    note = "write `#[saved]` at the field of the struct, or take an `Option<{S}>`"
)]
pub trait HasSavedField<S: Storable>: Stateful<S> {
    /// Returns the default of `S`.
    fn first_state() -> S;
}

/// Returns the value of a field for a stored state.
///
/// # Errors
/// This program cannot read the state.
pub fn load_field<A: HasSavedField<S>, S: Storable>(
    system: &System,
    saved: Option<StoredState>,
) -> Result<S, ExitReason> {
    Ok(decode::<A, S>(system, saved)?.unwrap_or_else(A::first_state))
}

/// Gives the field the value that a restart would load after all saves so far.
pub(crate) fn reset_field<A: Actor>(actor: &mut A, cx: &mut Context<A>) {
    if const { A::SAVED_FIELD.is_some() }
        && let Err(reason) = set_field(actor, cx)
    {
        cx.any().end_saves();
        cx.stop_with(reason);
    }
}

fn set_field<A: Actor>(actor: &mut A, cx: &Context<A>) -> Result<(), ExitReason> {
    let Some((field, durable)) = A::SAVED_FIELD.zip(cx.durable_ref()) else {
        return Ok(());
    };
    (field.load)(actor, cx.system(), durable.record().state().cloned())
}

impl<A: Actor> ChildSpec<A> {
    /// Makes the spec of an actor whose `#[init]` takes the value of its `#[saved]` field.
    #[doc(hidden)]
    pub fn with_saved_field<S, F>(start: F) -> Self
    where
        S: Storable,
        A: HasSavedField<S>,
        F: for<'c> Fn(&'c mut Context<A>, S) -> StartFuture<'c, A> + Send + Sync + 'static,
    {
        Self::with_saved_state(move |cx, saved| start(cx, saved.unwrap_or_else(A::first_state)))
    }
}

impl<A: Actor> StartFn<A> {
    /// Returns the start that sets the field afterwards, unless this one takes the state itself.
    pub(crate) fn loading_field(self) -> Self {
        if let Self::Saved(..) = self {
            return self;
        }
        Self::saved(move |cx, _| {
            let start = self.clone();
            Box::pin(async move {
                await_field(cx, true);
                let mut started = start.run(cx).await?;
                if let Start::Ready(actor) = &mut started {
                    set_field(actor, cx)?;
                }
                await_field(cx, false);
                Ok(started)
            })
        })
    }
}

fn await_field<A: Actor>(cx: &mut Context<A>, awaits: bool) {
    if let Some(durable) = cx.durable() {
        durable.await_field(awaits);
    }
}

impl FieldForm {
    pub(crate) const fn of<A: Actor>() -> Self {
        match (A::SAVED_FIELD, A::SAVED_SCHEMAS) {
            (Some(_), _) => Self::Saved,
            (None, []) => Self::Stateless,
            (None, _) => Self::Kept,
        }
    }
}

impl<A> fmt::Debug for SavedField<A> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("SavedField")
    }
}
