//! Settles a turn after the user's code: stages the changed field (G11), or undoes the turn (G12).
//!
//! The field is compared with its own earlier encoding, and never with the bytes of the store.
//! Those bytes can differ for an unchanged value: a loaded `HashMap` encodes its entries in another
//! order, and `#[autosaved(from = ..)]` converts the value to another type.

use std::mem::take;

use crate::actor::context::AnyContext;
use crate::actor::outputs;
use crate::actor::request::CallError;
use crate::durable::any_actor::AnyActor;
use crate::durable::field::AnyField;
use crate::durable::turn::LastSave;
use crate::header::exit::{ExitReason, log_failure};
use crate::mutations::ActorMutation;
use crate::storage::{Change, EntryChange, SaveError, StoredState};

/// Settles the turn of an actor. Returns an error if the method has succeeded, but the turn is
/// undone because it cannot be saved.
pub(super) fn settle(actor: &mut dyn AnyActor) -> Option<SaveError> {
    let (field, mut cx) = actor.parts();
    cx.settle(field).unwrap_or_else(|reason| {
        actor.cx().end_saves();
        actor.stop_with(reason);
        None
    })
}

impl AnyContext<'_> {
    /// Settles the turn. An `Err` means that the field could not be reset, after an undo or a
    /// `forget`.
    fn settle(
        &mut self,
        field: Option<&mut dyn AnyField>,
    ) -> Result<Option<SaveError>, ExitReason> {
        let (system, failure) = (self.system(), self.exit().filter(|it| !it.is_expected()));
        let (is_in_doubt, is_stopping) = (self.must_reinitialise(), self.exit().is_some());
        if is_stopping {
            self.refuse_stop_without_sends();
        }
        let Some(autosave) = self.autosave() else {
            return Ok(None);
        };
        if is_in_doubt {
            drop(take(&mut autosave.staged));
            return Ok(None);
        }
        // If the method has done something that a durable call forbids, the method's `Err` may only
        // be a result of that. So the refusal takes priority, and the `Err` does not become the
        // call's reply.
        let unanswered = autosave.call.as_ref().and_then(|it| it.get().err());
        // The same holds before a stop, which would otherwise count as orderly.
        let is_refused = unanswered.is_some() || (is_stopping && autosave.staged.refusal.is_some());
        let has_error = autosave.turn.has_error && !is_refused;
        let (refusal, mut refused) = (unanswered.or(autosave.staged.refusal.clone()), None);
        let error = match (failure, refusal) {
            (Some(reason), _) => CallError::Exited(reason.clone()),
            _ if has_error => {
                let why = "the method that gave this answer has then returned an error";
                CallError::NotSaved(outputs::for_callers(SaveError::Refused(why.to_owned())))
            }
            (None, Some(refusal)) => self.refuse_turn(refused.insert(refusal)),
            (None, None) => match self.stage_end(field.as_deref()) {
                Ok(()) => {
                    let forgets = self.autosave().is_some_and(|it| it.staged.forgets)
                        && !ActorMutation::ForgetKeepsField.is_planted();
                    let forgotten = field.filter(|_| forgets);
                    return forgotten
                        .map_or(Ok(()), |it| it.load(system, None))
                        .map(|()| None);
                }
                Err(refusal) => self.refuse_turn(refused.insert(refusal)),
            },
        };
        self.undo(field, error).map(|()| refused)
    }

    /// Makes a stop a failure if the method's `Err` drops a durable message or an effect. After an
    /// orderly end, a supervisor would delete the only actor that can still send them. A keyed
    /// actor keeps its state, so its stop stays orderly.
    #[cold]
    fn refuse_stop_without_sends(&mut self) {
        let durable = self.durable();
        let Some(durable) = durable.filter(|it| !it.record().store().wakes_actor()) else {
            return;
        };
        let autosave = durable.autosave();
        let is_send = |it: &Change| matches!(it, Change::Entry(EntryChange::Send(_)));
        if autosave.turn.has_error && autosave.staged.changes.iter().any(is_send) {
            let why = "the method has called `stop`, but its `Err` drops a durable message or an \
                       effect; return `Ok` to send that and to stop";
            autosave.staged.refuse(SaveError::Refused(why.to_owned()));
        }
    }

    /// Stages the field if it must be saved. If the turn handles a reminder, also stages its
    /// completion.
    fn stage_end(&mut self, field: Option<&dyn AnyField>) -> Result<(), SaveError> {
        let state = self.state_to_save(field)?;
        let Some(durable) = self.durable() else {
            return Ok(());
        };
        state.as_ref().map_or(Ok(()), |it| durable.check_size(it))?;
        if state.is_some() || !durable.staged().is_empty() {
            durable.check_not_replaced()?;
            (durable.turn_mut().facts.save).get_or_insert(LastSave::InFlight);
        }
        let done =
            (durable.end_of_reminder()).filter(|_| !ActorMutation::TurnKeepsReminder.is_planted());
        let changes = state.map(Change::State).into_iter().chain(done);
        durable.autosave().staged.changes.extend(changes);
        Ok(())
    }

    /// Returns the field's value if it must be saved, or the reason why the turn must be undone.
    fn state_to_save(
        &mut self,
        field: Option<&dyn AnyField>,
    ) -> Result<Option<StoredState>, SaveError> {
        let method = self.header().handling();
        let Some(durable) = self.durable() else {
            return Ok(None);
        };
        let turn = &durable.autosave().turn;
        let (is_request, has_left_early) = (turn.request.is_some(), turn.has_left_early);
        let field = field.filter(|_| turn.is_mut);
        let now = field.map(|it| it.encode(durable.record().state()).ok_or_else(unencodable));
        let now = now.transpose()?;
        let is_changed = field
            .zip(now.as_ref())
            .is_some_and(|it| !durable.is_unchanged(it.0, it.1));
        if has_left_early && durable.is_absent() {
            return Err(SaveError::Refused(format!(
                "`{method}` has left by `?` on an `Option`, so its actor is not created; return a \
                 `Result`"
            )));
        }
        if has_left_early
            && (is_changed || !durable.staged().is_empty())
            && !ActorMutation::SavesAfterEarlyExit.is_planted()
        {
            return Err(SaveError::Refused(format!(
                "`{method}` has left by `?` on an `Option` after a change, so its turn is undone; \
                 return a `Result`, or keep the change with `let .. else {{ return None }}`"
            )));
        }
        // A caller relies on the value even if it equals the default, which a deploy may change.
        let is_first = (is_request || durable.autosave().has_create)
            && durable.record().state().is_none()
            && !ActorMutation::OmitsDefault.is_planted();
        self.check_after_checkpoint(now.as_ref())?;
        if !self.autosave().is_some_and(|it| it.staged.forgets) {
            return Ok(now.filter(|_| is_changed || is_first));
        }
        // We cannot tell whether a change came before the `forget` or is meant to outlast it.
        if is_changed && now != field.and_then(AnyField::encode_default) {
            let why = "the turn has both changed the `#[autosaved]` field and called `forget`; set \
                       the field to its default, or keep its new value with `cx.save(..).await`";
            return Err(SaveError::Refused(why.to_owned()));
        }
        Ok(None)
    }

    /// Notes that a turn is undone although its method has returned a value.
    fn refuse_turn(&mut self, error: &SaveError) -> CallError {
        let method = self.header().handling();
        log_failure!(
            self.header(),
            WARN,
            "a turn is undone, because a part of it cannot be saved",
            method,
            error = error.to_string()
        );
        let error = outputs::for_callers(error.clone());
        self.note_refused_turn(error.clone());
        CallError::NotSaved(error)
    }

    /// Undoes all changes and outputs since the last checkpoint, or since the start of the turn.
    /// Callers whose replies of this turn wait in the gate get `error`.
    fn undo(
        &mut self,
        field: Option<&mut dyn AnyField>,
        error: CallError,
    ) -> Result<(), ExitReason> {
        if let Some(pipeline) = outputs::running() {
            pipeline.undo(error);
        }
        let system = self.system();
        let Some(durable) = self.durable() else {
            return Ok(());
        };
        let autosave = durable.autosave();
        let (is_mut, mut has_undone) = (autosave.turn.is_mut, !autosave.staged.is_empty());
        if !ActorMutation::UndoKeepsStaged.is_planted() {
            drop(take(&mut autosave.staged));
        }
        if let Some(field) = field.filter(|_| is_mut && !ActorMutation::UndoKeepsField.is_planted())
        {
            let now = field.encode(durable.record().state());
            if !now.is_some_and(|it| durable.is_unchanged(field, &it)) {
                field.load(system, durable.state_before_turn().cloned())?;
                durable.remember(field);
                has_undone = true;
            }
        }
        if durable.is_absent() {
            // The creation is undone, and with it the `#[init]`.
            durable.autosave().is_stale = true;
        } else if has_undone {
            self.renew_derived_fields();
        }
        Ok(())
    }

    /// Has the `#[init]` run again before the next message, if a failed method may have left the
    /// actor's other fields at odds with its saved data (G17).
    pub(in crate::durable) fn renew_derived_fields(&mut self) {
        const TEXT: &str = "a method has failed, so `#[init]` runs again, because it may have \
                            derived other fields from the saved data; this ends the actor's tasks \
                            and streams, so let the method check before it changes anything";
        if !self
            .autosave()
            .is_some_and(|it| it.may_have_changed_derived())
            || ActorMutation::KeepsDerivedFields.is_planted()
        {
            return;
        }
        self.renew();
        let (actor, method) = (self.header().type_name(), self.header().handling());
        if self.is_first_warning(TEXT, method) {
            tracing::warn!(target: "quorate::exit", actor, method, "{TEXT}");
        }
    }
}

pub(super) fn unencodable() -> SaveError {
    SaveError::Refused("the `#[autosaved]` field cannot be encoded".to_owned())
}
