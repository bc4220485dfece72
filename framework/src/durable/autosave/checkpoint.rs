//! Checkpoints: saves in the middle of a turn (G14).

use std::mem::take;

use super::Staged;
use crate::actor::Actor;
use crate::actor::context::{AnyContext, Context};
use crate::durable::Saving;
use crate::durable::field::{Stateful, encode_field};
use crate::durable::saving::no_store;
use crate::message::Storable;
use crate::mutations::ActorMutation;
use crate::storage::{Change, SaveError, StoredState};

/// The error for a reminder or a durable message that changes something after its checkpoint.
const CHANGED_LATER: &str = "its method changes something after a checkpoint, but a reminder or a \
    durable message is saved in one write; remove `cx.save`, or stage an effect or a reminder for \
    the rest of the method";

/// The checkpoint that the running turn has made.
pub(crate) enum Checkpoint {
    Written,
    /// The turn handles a message that must come again unless the whole method succeeds. So the
    /// checkpoint is written only with the end of the turn, and nothing may change until then.
    Deferred {
        state: StoredState,
        /// The number of changes that were staged before it.
        changes: usize,
    },
}

impl<A: Actor> Context<A> {
    /// Makes a *checkpoint*: writes the turn so far, and waits for the confirmation. Pass the
    /// `#[autosaved]` field itself.
    ///
    /// The field [saves itself](crate::durable) at the end of each turn, so most methods never call
    /// this. Make a checkpoint before outside work that must not act on an unsaved change, or
    /// before a plain call that changes another saved actor.
    ///
    /// - A checkpoint is never undone, and the replies and casts that the turn has made before it
    ///   leave with it.
    /// - It marks a [`once`](crate::Request::once) call as handled. So after a crash or an `Err`,
    ///   the rest of the method never runs.
    /// - A reminder, a durable message and the answer of an effect are always saved in one write.
    ///   There, a checkpoint returns at once, and is written with the end of the turn. If the
    ///   method changes anything after it, the turn is undone and the message is kept.
    ///
    /// # Errors
    /// The turn is undone if `state` is not the field, if a change cannot be saved, or if the
    /// checkpoint would bring back the state that the turn has [forgotten](Self::forget).
    ///
    /// If the write fails, the state may or may not be saved. Return the error to the caller.
    /// Before its next message, the actor is reinitialised by its `#[init]`, from the last saved
    /// state.
    ///
    /// # Cancel safety
    /// A save that is dropped before its first poll, as by a `?` in an argument, writes nothing,
    /// and the turn is undone. Do not drop a save after its first poll. If you do, an actor with a
    /// lease loses the lease, so that it cannot answer, and any other actor is reinitialised.
    pub fn save<S: Storable>(&mut self, state: &S) -> Saving<'_, A>
    where
        A: Stateful<S>,
    {
        let saved = self.durable_ref().and_then(|it| it.record().state());
        let encoded = A::encode(state, saved)
            .map_err(|error| SaveError::Refused(format!("the state cannot be encoded: {error}")));
        let is_field = self.any().check_field(std::ptr::from_ref(state).addr());
        let change = self
            .any()
            .unless_forgotten(is_field.and(encoded), encode_default::<A, S>);
        Saving::new(self, Vec::new()).with(change)
    }
}

fn encode_default<A: Stateful<S>, S: Storable>() -> Option<StoredState> {
    encode_field::<A, S>(None, None)
}

impl AnyContext<'_> {
    /// Refuses a checkpoint that would cancel the `forget` before it.
    fn unless_forgotten(
        &mut self,
        state: Result<StoredState, SaveError>,
        default: fn() -> Option<StoredState>,
    ) -> Result<Change, SaveError> {
        let (state, durable) = (state?, self.durable().ok_or_else(no_store)?);
        let has_create = durable.autosave().has_create;
        let is_old =
            || durable.state_before_turn() == Some(&state) && default().as_ref() != Some(&state);
        if durable.staged().forgets && (has_create || is_old()) {
            let why = "a checkpoint after `forget` would save the deleted state again; remove \
                       `cx.save`, and tell other actors by durable messages";
            return Err(SaveError::Refused(why.to_owned()));
        }
        Ok(Change::State(state))
    }

    /// Refuses a checkpoint of a value that the field would replace afterwards.
    fn check_field(&mut self, address: usize) -> Result<(), SaveError> {
        let durable = self.durable().ok_or_else(no_store)?;
        let autosave = durable.autosave();
        let why = match autosave.turn.field_address {
            _ if autosave.is_creating => {
                "a checkpoint before the `#[create]` method would create the actor even if that \
                 method fails; remove `cx.save` from the `#[init]`"
            }
            Some(field) if field != address => {
                "`cx.save` was given a value other than the `#[autosaved]` field; assign the value \
                 to the field, and pass the field itself"
            }
            None if autosave.is_loaded_later => {
                "its `#[init]` would replace a state that it has not seen; let it take the \
                 parameter `#[autosaved] state: State`"
            }
            _ => return Ok(()),
        };
        Err(SaveError::Refused(why.to_owned()))
    }

    /// Begins a checkpoint, whose other changes are staged already. Returns all that must be
    /// written now, or `None` if the checkpoint is deferred.
    pub(in crate::durable) fn take_checkpoint(
        &mut self,
        state: StoredState,
    ) -> Result<Option<Staged>, SaveError> {
        let durable = self.durable().ok_or_else(no_store)?;
        let allowed = (durable.check_size(&state)).and(durable.check_not_replaced());
        let defers = durable.turn().facts.delivery.is_saved_message()
            && !ActorMutation::WritesCheckpointOfMessage.is_planted();
        let autosave = durable.autosave();
        allowed.map_err(|error| autosave.staged.refuse(error))?;
        if !defers {
            autosave.turn.checkpoint = Some(Checkpoint::Written);
            let mut staged = take(&mut autosave.staged);
            staged.changes.push(Change::State(state));
            return Ok(Some(staged));
        }
        let changes = autosave.staged.added;
        (autosave.turn.checkpoint).get_or_insert(Checkpoint::Deferred { state, changes });
        // If an earlier attempt has shown that the turn is going to be undone, refuse it now, so
        // that each attempt does not repeat the outside work that follows the checkpoint.
        if durable.turn().is_repetition()
            && self.has_warned(CHANGED_LATER, self.header().handling())
        {
            return self.stage(Err(changed_later())).map(|()| None);
        }
        Ok(None)
    }

    /// Refuses a turn that has changed something after a deferred checkpoint. `now` is the encoded
    /// field, unless the method takes `&self`.
    pub(super) fn check_after_checkpoint(
        &mut self,
        now: Option<&StoredState>,
    ) -> Result<(), SaveError> {
        let Some(autosave) = self.autosave() else {
            return Ok(());
        };
        let Some(Checkpoint::Deferred { state, changes }) = autosave.turn.checkpoint.take() else {
            return Ok(());
        };
        if now.is_some_and(|it| *it != state) || autosave.staged.added != changes {
            self.is_first_warning(CHANGED_LATER, self.header().handling());
            return Err(changed_later());
        }
        // A checkpoint after `forget` keeps the field's value.
        if take(&mut autosave.staged.forgets) {
            autosave.staged.changes.push(Change::State(state));
        }
        Ok(())
    }
}

fn changed_later() -> SaveError {
    SaveError::Refused(CHANGED_LATER.to_owned())
}
