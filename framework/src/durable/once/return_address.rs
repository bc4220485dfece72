//! [`ReturnAddress`]: saves the reply of a durable call as a durable message (D11). A *durable
//! call* is a saved message whose reply goes to a method of its sender.

use std::sync::Arc;

use crate::actor::context::AnyContext;
use crate::actor::request::node_link::archived;
use crate::durable::autosave::CallReply;
use crate::durable::callbacks::ARGUMENT_BYTES_MAX;
use crate::durable::creation::{NotFound, NotFoundReply};
use crate::header::ref_name::RefName;
use crate::message::form::Form;
use crate::message::schema::{OwnSchema, Schema};
use crate::message::{Body, EncodeError};
use crate::mutations::ActorMutation;
use crate::storage::{
    AnswerForm, AnyAnswer, AnyValue, Callback, Change, EntryChange, SaveError, SavedMessage,
    StoredState, UnsentMessage,
};

/// The schema of a method's reply, and the reply that says "not found" if the method has one.
pub(crate) type ReplyKind = (&'static Schema, Option<NotFoundReply>);

/// The destination of the reply to one attempt of a durable call, and that reply once it is known.
pub(super) struct ReturnAddress {
    to: RefName,
    callback: Callback,
    schema: &'static OwnSchema,
    not_found: Option<NotFoundReply>,
    reply: Arc<CallReply>,
}

impl ReturnAddress {
    /// Returns the return address of a message, or `None` if the message is no durable call.
    pub(super) fn of(message: &SavedMessage, (schema, not_found): ReplyKind) -> Option<Self> {
        let callback = message.callback()?.clone();
        let to = callback.actor.clone()?;
        Some(Self {
            reply: Arc::new(CallReply::new(to.clone(), callback.value.clone())),
            to,
            callback,
            schema: schema.own(),
            not_found,
        })
    }

    /// Refuses the call unless this actor can save the reply with its turn (D12).
    pub(super) fn check_receiver(cx: &mut AnyContext<'_>) -> Result<(), SaveError> {
        if cx.autosave().is_none_or(|it| !it.has_field) {
            let why = "it is a durable call, and its receiver has no `#[autosaved]` field";
            return Err(SaveError::Failed(why.to_owned()));
        }
        Ok(())
    }

    /// Notes that the method of the call begins.
    pub(super) fn begin(&self, cx: &mut AnyContext<'_>) {
        if let Some(autosave) = cx.autosave() {
            autosave.call = Some(Arc::clone(&self.reply));
        }
    }

    /// Stores the reply that the method sends to its port, or refuses the turn if it cannot be
    /// saved.
    pub(super) fn take_reply(&self, reply: Result<Body, EncodeError>) {
        match reply {
            Ok(reply) if reply.as_bytes().len() <= ARGUMENT_BYTES_MAX => self.reply.set(reply),
            Ok(_) => self.reply.refuse("replies with more than 64 KiB"),
            Err(error) => {
                let deed = format!("has a reply that cannot be encoded ({error})");
                self.reply.refuse(&deed);
            }
        }
    }

    pub(super) fn can_say_not_found(&self) -> bool {
        self.not_found.is_some()
    }

    /// Ends the turn as if its method had returned the error [`NotFound`].
    pub(super) fn say_not_found(&self, cx: &mut AnyContext<'_>) {
        if let Some((encode, turn)) = self.not_found.zip(cx.turn()) {
            self.take_reply(Form::Saved.scope(|| archived(encode)).map(Body::from_buf));
            turn.note_error(NotFound.to_string());
        }
    }

    /// Stages the reply of a method that has returned, unless the call has to be delivered again.
    /// `has_acted` says that the method may have changed something outside of its actor.
    pub(super) fn stage_reply(&self, cx: &mut AnyContext<'_>, has_acted: bool) -> Option<()> {
        let autosave = cx.autosave()?;
        autosave.call = None;
        let has_changed = has_acted
            || !autosave.staged.is_empty()
            || autosave.turn.checkpoint.is_some()
            || ActorMutation::EachTurnChanges.is_planted();
        let turn = cx.turn()?;
        (turn.facts.is_durable_call, turn.facts.may_be_retried) = (true, turn.asks_for_retry);
        let is_undecoded = self.callback.form != AnswerForm::Typed;
        let refusal = is_undecoded.then(|| turn.take_refusal()).flatten();
        let has_error = turn.facts.has_error();
        cx.verdict(false)?.write?;
        let answer = match (refusal, self.reply.get()) {
            (Some(error), _) => StoredState::of(&AnyAnswer::Refusal(error.into_reason())),
            (None, reply) => self.answer(reply.ok()?.as_bytes(), has_error, has_changed),
        };
        let message = self.callback.message(answer, 0).traced();
        let send = EntryChange::Send(Box::new(UnsentMessage::new(self.to.clone(), message)));
        cx.autosave()?.staged.changes.push(Change::Entry(send));
        Some(())
    }

    fn answer(&self, reply: &[u8], is_error: bool, has_changed: bool) -> StoredState {
        let any = || AnyValue::new(&self.schema.text, reply);
        match (self.callback.form, is_error) {
            (AnswerForm::Typed, _) => StoredState::with_schema(self.schema, reply),
            (AnswerForm::WithChange, false) if !has_changed => {
                StoredState::of(&AnyAnswer::Unchanged(any()))
            }
            (_, false) => StoredState::of(&AnyAnswer::Value(any())),
            (_, true) => StoredState::of(&AnyAnswer::Error(any())),
        }
    }
}
