//! [`EffectRun`]: one effect with its input, as a part of a save (F1).

use std::any::type_name;
use std::fmt;
use std::marker::PhantomData;
use std::ops::Deref;

use super::function::EffectTypes;
use super::{Effect, EffectSettings};
use crate::actor::Actor;
use crate::actor::context::Context;
use crate::actor::durable::Saving;
use crate::actor::durable::reminders::{ARGUMENT_BYTES_MAX, method_of};
use crate::actor::request::stored_name;
use crate::actor::system::System;
use crate::id::random;
use crate::message::schema::Schema;
use crate::message::{EncodeError, Message, Storable};
use crate::storage::{
    EntryChange, GaveUp, SaveError, SavedEffect, SavedMessage, StoredState, UnsentMessage,
};

/// The longest idempotency key. Many providers have this limit too.
const KEY_BYTES_MAX: usize = 255;

/// An effect with its input, for an actor `A`. [`Effect::with`] returns it.
#[must_use = "an effect is saved by `cx.run(effect).stage()`, or by hand with `cx.save(..).run(effect).await`"]
pub struct EffectRun<A, O>(UnsavedEffect, PhantomData<fn(A, O)>);

/// An [`EffectRun`] without its types.
struct UnsavedEffect {
    settings: EffectSettings,
    types: EffectTypes,
    input: Result<StoredState, EncodeError>,
    output: &'static Schema,
    key: Option<String>,
    /// The name of the method for the answer, or the path of a function that is no such method.
    then: Result<&'static str, &'static str>,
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
        let effect = UnsavedEffect {
            settings: self.settings,
            types: EffectTypes::of::<I, O>(),
            input: StoredState::try_of(&input),
            output: O::SCHEMA,
            key: None,
            then: Ok(""),
        };
        EffectRun(effect, PhantomData)
    }
}

impl<A: Actor, O> EffectRun<A, O> {
    /// Sets the idempotency key, of 1 to 255 bytes, in place of a random one.
    ///
    /// After a restore, an actor may save an effect a second time. A key that follows from the
    /// caller's request lets the provider recognise that. Do not use a counter of the state alone:
    /// it goes back with the restore, so a new effect would pass for an old one.
    pub fn key(mut self, key: impl Into<String>) -> Self {
        self.0.key = Some(key.into());
        self
    }

    /// Has the answer given to a message method of the actor, as in `.then(Self::paid)`.
    ///
    /// The first answer that is saved wins. The first save of the method counts as its delivery, so
    /// the answer changes the saved state once. If the method fails before that, it comes again
    /// like a [reminder](Context::remind), and the effect does not. The answer is dropped if the
    /// actor was [forgotten](Context::forget) meanwhile.
    pub fn then<F: AnswerMethod<A, O, Form>, Form>(mut self, _method: F) -> Self {
        // A function has no other way to tell its name. The save fails if this finds no method.
        let path = type_name::<F>();
        let name = stored_name(A::RENAMED, path.rsplit([':', '#']).next().unwrap_or(path));
        self.0.then = method_of::<A>(name).map(|it| it.name).ok_or(path);
        self
    }
}

impl<A: Actor> Context<A> {
    /// Saves an [`Effect`], as in `cx.run(PAY.with(cents)).stage()`, and has it run once the write
    /// is confirmed. [`Saving::run`] has the errors.
    pub fn run<O>(&mut self, effect: EffectRun<A, O>) -> Saving<'_, A> {
        Saving::new(self, Vec::new()).run(effect)
    }
}

impl<A: Actor> Saving<'_, A> {
    /// Saves an [`Effect`] in this write, and has it run once the write is confirmed.
    ///
    /// # Errors
    /// The write fails, and nothing is saved, if this node has no function for the kind, or for an
    /// input of more than 64 KiB. Effects share the limits of [unsent messages](Self::send).
    pub fn run<O>(self, effect: EffectRun<A, O>) -> Self {
        let change = effect.0.into_change(self.cx.system());
        self.with_entry(change)
    }
}

impl UnsavedEffect {
    fn into_change(self, system: &System) -> Result<EntryChange, SaveError> {
        let name = self.settings.name;
        let refused =
            |why| SaveError::Failed(format!("the effect `{name}` cannot be saved: {why}"));
        self.into_unsent(system)
            .map(EntryChange::Send)
            .map_err(refused)
    }

    fn into_unsent(self, system: &System) -> Result<UnsentMessage, String> {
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
        let then = self.then.map_err(|path| {
            format!("`{path}` is no message; `then` takes a `pub` method of an actor that is not `local`")
        })?;
        // An answer that gives up is saved without the type of the output, and needs a conversion.
        if !then.is_empty() && self.output.own().layout.has_opaque_part() {
            return Err(
                "an answer cannot contain a hand-written `Message`; give its output another type"
                    .into(),
            );
        }
        let effect = SavedEffect {
            key,
            sequence: 0,
            then: then.to_owned(),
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
