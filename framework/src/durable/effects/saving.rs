//! [`EffectRun`]: one effect with its input, as a part of a save (F1).

use std::fmt;
use std::marker::PhantomData;
use std::ops::Deref;

use super::function::EffectTypes;
use super::{Effect, EffectSettings};
use crate::actor::Actor;
use crate::actor::context::Context;
use crate::actor::system::System;
use crate::durable::Saving;
use crate::durable::callbacks::{ARGUMENT_BYTES_MAX, MethodTaking};
use crate::header::Header;
use crate::id::random;
use crate::message::schema::Schema;
use crate::message::{EncodeError, Message, Storable};
use crate::storage::{
    AnswerForm, AnyValue, Callback, EntryChange, GaveUp, SaveError, SavedEffect, SavedMessage,
    StoredState, UnsentMessage,
};

/// The longest idempotency key. Many providers have this limit too.
const KEY_BYTES_MAX: usize = 255;

/// An effect with its input, for an actor `A`. [`Effect::with`] returns it.
#[must_use = "an effect is saved by `cx.run(effect).stage()`"]
pub struct EffectRun<A, O>(UnsavedEffect, PhantomData<fn(A, O)>);

/// An [`EffectRun`] without its types.
#[derive(Debug)]
pub struct UnsavedEffect {
    settings: EffectSettings,
    pub(super) types: EffectTypes,
    input: Result<StoredState, EncodeError>,
    input_schema: &'static Schema,
    output: &'static Schema,
    key: Option<String>,
    name: Option<String>,
    /// The methods for the answer and for the items, or the reasons why they cannot be saved.
    then: Option<Result<Callback, String>>,
    items: Option<Result<Callback, String>>,
}

/// A method of `A` that takes the answer of an effect with the output `O`. `Form` tells the methods
/// with a context from those without.
#[diagnostic::on_unimplemented(
    message = "this is no method of `{A}` for the answer of this effect",
    label = "must take a `Result<{O}, GaveUp>`",
    note = "write `pub fn name(&mut self, answer: Result<{O}, GaveUp>)`"
)]
pub trait AnswerMethod<A, O, Form> {}

#[diagnostic::do_not_recommend]
impl<A, O, F, This, Reply> AnswerMethod<A, O, (This, Reply)> for F
where
    F: FnOnce(This, Result<O, GaveUp>) -> Reply,
    This: Deref<Target = A>,
{
}

#[diagnostic::do_not_recommend]
impl<A: Actor, O, F, This, Cx, Reply> AnswerMethod<A, O, (This, Cx, Reply)> for F
where
    F: FnOnce(This, Result<O, GaveUp>, Cx) -> Reply,
    This: Deref<Target = A>,
    Cx: Deref<Target = Context<A>>,
{
}

impl<I: Storable, O: Message> Effect<I, O> {
    /// Returns one effect of this kind, for [`Context::run`].
    #[allow(
        clippy::needless_pass_by_value,
        reason = "an input is passed like an argument"
    )]
    pub fn with<A: Actor>(self, input: I) -> EffectRun<A, O> {
        EffectRun(UnsavedEffect::new::<I, O>(self, &input), PhantomData)
    }
}

impl<A: Actor, O> EffectRun<A, O> {
    /// Sets the idempotency key, of 1 to 255 bytes, in place of a random one.
    ///
    /// After a restore, an actor may save an effect a second time. A key that is derived from the
    /// caller's request lets the outside service recognise the repetition. Do not use only a
    /// counter in the state: a restore sets it back, so a new effect would be mistaken for an old
    /// one.
    pub fn key(mut self, key: impl Into<String>) -> Self {
        self.0.key = Some(key.into());
        self
    }

    /// Names the message method of the actor that gets the answer, as in `.then(Self::paid)`.
    ///
    /// If several attempts answer, the first answer that is saved wins. The write of the method's
    /// turn counts as the delivery of the answer, so the answer changes the saved state once. If
    /// the turn is undone, the answer is delivered again like a
    /// [reminder](Context::remind), but the effect is not repeated. The answer is dropped if the
    /// actor was [forgotten](Context::forget) meanwhile.
    pub fn then<F: AnswerMethod<A, O, Form>, Form>(mut self, _method: F) -> Self {
        self.0.then = Some(Callback::of::<A, F>(self.0.output));
        self
    }

    /// As [`then`](Self::then), for a method that takes `value` in front of the answer. The value
    /// has at most 4 KiB, and tells the answers of several effects apart.
    pub fn then_with<V: Message, F, Form>(mut self, value: V, _method: F) -> Self
    where
        F: MethodTaking<A, (V, Result<O, GaveUp>), Form>,
    {
        let callback = Callback::of::<A, F>(self.0.output);
        self.0.then = Some(callback.and_then(move |it| it.passing(&value)));
        self
    }

    /// Sets the name, of 1 to 255 bytes, by which the actor can [cancel](Context::cancel_effect)
    /// this effect. Several effects may have the same name.
    pub fn named(mut self, name: impl Into<String>) -> Self {
        self.0.name = Some(name.into());
        self
    }

    /// Returns the effect without its types.
    #[doc(hidden)]
    pub fn into_unsaved(self) -> UnsavedEffect {
        self.0
    }
}

impl<A: Actor> Context<A> {
    /// Saves an [`Effect`], as in `cx.run(PAY.with(cents)).stage()`, and has it run once the write
    /// is confirmed. [`Saving::run`] has the errors.
    pub fn run<O>(&mut self, effect: EffectRun<A, O>) -> Saving<'_, A> {
        Saving::new(self, Vec::new()).run(effect)
    }

    /// Gives up the effects with this [name](EffectRun::named) that have not ended, as in
    /// `cx.cancel_effect("answer").stage()`. Their attempts are dropped, and no further item comes.
    ///
    /// For each such effect, the method that takes its answer gets a [`GaveUp`] that [is
    /// cancelled](GaveUp::is_cancelled). A cancellation undoes nothing: an attempt may already have
    /// done its work, and an attempt that is shared with other effects goes on.
    pub fn cancel_effect(&mut self, name: &str) -> Saving<'_, A> {
        Saving::new(self, Vec::new()).cancel_effect(name)
    }
}

impl<A: Actor> Saving<'_, A> {
    /// Saves an [`Effect`] in this write, and has it run once the write is confirmed.
    ///
    /// # Errors
    /// The write fails, and nothing is saved, if this node has no function for the kind, or for an
    /// input of more than 64 KiB. Effects share the limits of [unsent messages](Self::send).
    pub fn run<O>(self, effect: EffectRun<A, O>) -> Self {
        self.run_unsaved(effect.0)
    }

    /// As [`run`](Self::run), for an effect without its types.
    #[doc(hidden)]
    pub fn run_unsaved(self, effect: UnsavedEffect) -> Self {
        let change = effect.into_change(self.cx.system(), self.cx.header());
        self.with_entry(change)
    }

    /// Cancels effects in this write, as [`Context::cancel_effect`] does.
    pub fn cancel_effect(self, name: &str) -> Self {
        self.with_entry(Ok(EntryChange::CancelEffect(name.to_owned())))
    }

    /// Ends the effect whose answer comes with this value, as soon as it is sure that the effect
    /// has not happened. An effect in doubt goes on.
    #[doc(hidden)]
    pub fn withdraw_effect(self, value: AnyValue) -> Self {
        self.with_entry(Ok(EntryChange::WithdrawEffect(value)))
    }
}

impl UnsavedEffect {
    pub(super) fn new<I: Storable, O: Message>(kind: Effect<I, O>, input: &I) -> Self {
        Self {
            settings: kind.settings,
            types: EffectTypes::of::<I, O>(),
            input: StoredState::try_of(input),
            input_schema: I::STORED_SCHEMA,
            output: O::SCHEMA,
            key: None,
            name: None,
            then: None,
            items: None,
        }
    }

    pub(super) fn with_items<A, O>(mut self, method: Result<Callback, String>) -> EffectRun<A, O> {
        self.items = Some(method);
        EffectRun(self, PhantomData)
    }

    /// Returns the name of the kind.
    pub fn kind(&self) -> &'static str {
        self.settings.name
    }

    /// Returns the input with its schema, unless it cannot be encoded.
    pub fn input(&self) -> Option<(&'static Schema, &StoredState)> {
        Some((self.input_schema, self.input.as_ref().ok()?))
    }

    /// Returns the input, unless it cannot be encoded.
    pub fn input_mut(&mut self) -> Option<&mut StoredState> {
        self.input.as_mut().ok()
    }

    /// Names the method of the actor that gets the answer. Its arguments are `value` and then an
    /// `AnyAnswer`. `key` becomes the idempotency key, unless the effect already has one.
    #[must_use]
    pub fn then_undecoded(mut self, method: &str, value: AnyValue, key: String) -> Self {
        let callback = Callback::new(Ok(method), self.output);
        let (form, value) = (AnswerForm::Undecoded, Some(value));
        self.then = Some(callback.map(|it| Callback { form, value, ..it }));
        self.key.get_or_insert(key);
        self
    }

    fn into_change(self, system: &System, actor: &Header) -> Result<EntryChange, SaveError> {
        let name = self.settings.name;
        let refused =
            |why| SaveError::Refused(format!("the effect `{name}` cannot be saved: {why}"));
        self.into_unsent(system, actor)
            .map(|it| EntryChange::Send(Box::new(it)))
            .map_err(refused)
    }

    fn into_unsent(self, system: &System, actor: &Header) -> Result<UnsentMessage, String> {
        let EffectSettings {
            name, is_ordered, ..
        } = self.settings;
        match system.effects().types_of(name) {
            Some(types) if types == self.types => {}
            Some(_) => return Err("the function under its name has other types".into()),
            None => return Err("this node has no function for it; add one by `.effect(..)`".into()),
        }
        let arguments = self.input.map_err(|it| it.to_string())?;
        if arguments.bytes.len() > ARGUMENT_BYTES_MAX {
            return Err("its input has more than 64 KiB".into());
        }
        let key = self.key.unwrap_or_else(random_uuid);
        if !(1..=KEY_BYTES_MAX).contains(&key.len()) {
            return Err(format!("its key must have 1 to {KEY_BYTES_MAX} bytes"));
        }
        if (self.name.as_ref()).is_some_and(|it| !(1..=KEY_BYTES_MAX).contains(&it.len())) {
            return Err(format!("its name must have 1 to {KEY_BYTES_MAX} bytes"));
        }
        let items = self.items.transpose()?.map(|items| Callback {
            actor: actor.named().map(|it| it.name.clone()),
            ..items
        });
        let effect = SavedEffect {
            key,
            sequence: 0,
            name: self.name,
            then: self.then.transpose()?,
            items,
            is_withdrawn: false,
            answer: None,
        };
        let message = SavedMessage::new(name, arguments).traced();
        Ok(UnsentMessage::of_effect(message, effect, is_ordered))
    }
}

/// Returns a UUID of version 4 (RFC 9562).
fn random_uuid() -> String {
    let (high, low) = (random() & !0xf000 | 0x4000, random() >> 2 | 1 << 63);
    let mut text = format!("{high:016x}{low:016x}");
    for at in [20, 16, 12, 8] {
        text.insert(at, '-');
    }
    text
}

impl<A, O> fmt::Debug for EffectRun<A, O> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "EffectRun({:?})", self.0.settings.name)
    }
}
