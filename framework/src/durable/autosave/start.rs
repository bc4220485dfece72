//! The start of an actor with a store: loads its field, and saves what its `#[init]` has staged.

use std::sync::Arc;

use super::settle::unencodable;
use super::{Autosave, FieldOrigin};
use crate::actor::Actor;
use crate::actor::context::{AnyContext, Context};
use crate::actor::outputs::GateWriter;
use crate::actor::start::spec::{ChildSpec, Start, StartFuture};
use crate::actor::start::start_fn::{SavedFn, StartFn};
use crate::durable::any_actor::ReadMessage;
use crate::durable::field::{
    AnyField, Stateful, encode_field, field_of, has_other_fields, load_field,
};
use crate::durable::reminders::attempts;
use crate::header::exit::ExitReason;
use crate::message::Storable;
use crate::storage::{SaveError, SavedMessage, StateStore, StoredState, StoredTypes};

/// A store, with a pointer to the code that loads from it. Because of the pointer, that code is
/// compiled only for actor types that get a store.
pub(crate) struct Loader<A: Actor> {
    pub(crate) store: Arc<dyn StateStore>,
    pub(crate) run: for<'c> fn(&'c Self, &'c SavedFn<A>, &'c mut Context<A>) -> StartFuture<'c, A>,
}

impl<A: Actor> Loader<A> {
    pub(crate) fn new(store: Arc<dyn StateStore>) -> Self {
        let run = Self::load_and_start;
        Self { store, run }
    }

    fn load_and_start<'c>(
        &'c self,
        start: &'c SavedFn<A>,
        cx: &'c mut Context<A>,
    ) -> StartFuture<'c, A> {
        Box::pin(async move {
            if const { A::SAVED_SCHEMAS.len() > 1 } {
                (StoredTypes::of_state::<A>().check_from_runs()).map_err(ExitReason::error)?;
            }
            let reader = const { &(SavedMessage::read::<A> as ReadMessage<A>) };
            let autosave = Autosave {
                has_field: A::IS_AUTOSAVED,
                has_create: A::HAS_CREATE,
                has_other_fields: const { has_other_fields::<A>() },
                is_loaded_later: true,
                ..Autosave::default()
            };
            let saved = cx
                .durable_in(&self.store, reader)
                .begin_start(autosave)
                .await?;
            cx.reset_alarm();
            cx.start_writer();
            let _starting = cx.cell().header_ref().begin_init();
            let mut started = if attempts::is_woken_at_risk(cx.durable_ref()) {
                Box::pin(attempts::count_and_start(cx, |cx| start(cx, saved))).await
            } else {
                start(cx, saved).await
            };
            if let Ok(Start::Ready(actor)) = &mut started {
                cx.any().settle_start(field_of(actor))?;
                if let Some(refusal) = cx.durable().and_then(|it| it.staged().refusal.clone()) {
                    return Err(not_saved(refusal));
                }
                cx.any().write_turn().await.map_err(not_saved)?;
            }
            if let Some(durable) = cx.durable() {
                durable.is_starting = false;
            }
            started
        })
    }
}

impl<A: Actor> Context<A> {
    /// Gives the actor a new gate.
    pub(super) fn start_writer(&mut self) {
        let (header, cell) = (self.cell().header_ref(), Arc::clone(&self.cell().arc()));
        if let Some(durable) = self.durable() {
            let store = Arc::clone(durable.record().store());
            let writer = GateWriter::start(header.clone(), store, Box::new(move || cell.notify()));
            if A::IS_AUTOSAVED {
                writer.show_to_freezes(&header);
            }
            durable.replace_writer(Some(writer));
        }
    }
}

impl<A: Actor> ChildSpec<A> {
    /// Makes the spec of an actor whose `#[init]` takes the value of its `#[autosaved]` field.
    #[doc(hidden)]
    pub fn with_field<S, F>(start: F) -> Self
    where
        S: Storable,
        A: Stateful<S>,
        F: for<'c> Fn(&'c mut Context<A>, S) -> StartFuture<'c, A> + Send + Sync + 'static,
    {
        Self::with_start(StartFn::saved(move |cx, saved| {
            match load_field::<A, S>(cx.system(), saved) {
                Ok(state) => {
                    let saved = cx.durable_ref().and_then(|it| it.record().state());
                    let given = encode_field::<A, S>(Some(&state), saved);
                    cx.any().give_state_to_init(given);
                    start(cx, state)
                }
                Err(reason) => Box::pin(std::future::ready(Err(reason))),
            }
        }))
    }
}

impl AnyContext<'_> {
    /// Notes that the `#[init]` is given the field's value, which has this encoding.
    fn give_state_to_init(&mut self, given: Option<StoredState>) {
        if let Some(autosave) = self.autosave() {
            (autosave.init_sees_state, autosave.is_loaded_later) = (true, false);
            autosave.origin = given.map_or(FieldOrigin::Record, FieldOrigin::Init);
        }
    }

    /// Loads the field unless the `#[init]` has taken it, and makes its value the one to which an
    /// undo returns. A refused change stays staged, so that it undoes the turn of a `#[create]`.
    pub(in crate::durable) fn settle_start(
        &mut self,
        field: Option<&mut dyn AnyField>,
    ) -> Result<(), ExitReason> {
        let system = self.system();
        let Some(durable) = self.durable() else {
            return Ok(());
        };
        let has_read = durable.turn().has_read();
        durable.autosave().init_sees_state |= has_read;
        if let Some(field) = field {
            let now = field.encode(durable.record().state());
            let now = now.ok_or_else(|| not_saved(unencodable()))?;
            let mut is_unsaved = durable.state_before_turn() != Some(&now);
            if durable.autosave().is_loaded_later {
                // The value from the `#[init]` counts only while no state is saved.
                let is_set = Some(now) != field.encode_default();
                durable.autosave().init_sets_field = is_set;
                is_unsaved = is_set && durable.record().state().is_none();
                if let Some(saved) = durable.record().state() {
                    field.load(system, Some(saved.clone()))?;
                }
            }
            durable.autosave().has_unsaved_start = is_unsaved;
            durable.remember(field);
        }
        let staged = &mut durable.autosave().staged;
        if staged.forgets {
            let why = "an `#[init]` cannot `forget`; do that in a method";
            staged.refuse(SaveError::Refused(why.to_owned()));
        }
        Ok(())
    }
}

#[allow(clippy::needless_pass_by_value, reason = "it is passed to `map_err`")]
fn not_saved(error: SaveError) -> ExitReason {
    ExitReason::error(format_args!(
        "its `#[init]` could not save its state: {error}"
    ))
}
