//! [`GaveUp`]: the answer of an effect that has ended without success.

use std::fmt;

use super::unsent::UnsentMessage;
use crate::message::schema::Schema;
use crate::message::{Message, Storable};
use crate::storage::{AnyValue, StoredState, archive_of};

/// The longest reason. The answer is saved with its actor.
const REASON_BYTES_MAX: usize = 1_024;

/// The schema of the arguments for the answer method: a `Result` whose `Ok` type is an enum without
/// variants. Such an enum converts to any type, so a node can give up an effect without knowing its
/// output type. The enum has the layout of a `u8`.
static ARGUMENTS: Schema = Schema::Arguments(
    &["answer"],
    &[&Schema::Of("result", &[&Schema::Enum(&[]), GaveUp::SCHEMA])],
);

/// The answer of an [`Effect`](crate::durable::Effect) that has not succeeded, and is not tried
/// again.
#[quorate::message]
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[error(
    "the effect {key:?} was given up, and {}: {reason}",
    if *.may_have_happened { "may have happened" } else { "has not happened" }
)]
pub struct GaveUp {
    key: String,
    #[message(private)]
    reason: String,
    may_have_happened: bool,
}

impl GaveUp {
    /// Creates a `GaveUp`, for example to test the method that receives an effect's answer.
    pub fn new(key: impl Into<String>, reason: impl fmt::Display, may_have_happened: bool) -> Self {
        let mut reason = reason.to_string();
        reason.truncate(reason.floor_char_boundary(REASON_BYTES_MAX));
        Self {
            key: key.into(),
            reason,
            may_have_happened,
        }
    }

    /// Returns the idempotency key of the effect.
    pub fn key(&self) -> &str {
        &self.key
    }

    /// Returns the error of the last attempt, or says that an operator has dropped the effect.
    pub fn reason(&self) -> &str {
        &self.reason
    }

    /// Returns false only if each attempt is known to have changed nothing. Otherwise, ask the
    /// outside system about the [key](Self::key) before you undo anything.
    pub fn may_have_happened(&self) -> bool {
        self.may_have_happened
    }

    /// Returns whether the actor has [cancelled](crate::Context::cancel_effect) the effect.
    pub fn is_cancelled(&self) -> bool {
        self.reason == crate::upgrade::CANCELLED
    }

    /// Returns the arguments for the method that takes this answer.
    pub(crate) fn into_answer(self) -> StoredState {
        let archive = archive_of(&Err::<u8, _>(self)).expect("texts can be encoded");
        StoredState::with_schema(ARGUMENTS.own(), &archive)
    }

    /// Reads the result of [`into_answer`](Self::into_answer). Returns `None` for the answer of an
    /// effect that has succeeded.
    pub(in crate::storage) fn of_answer(answer: &StoredState) -> Option<Self> {
        let data = (answer.data()).filter(|it| it.has_shape_of(&ARGUMENTS.own().layout))?;
        Result::<u8, Self>::decode_stored(&data.body()).ok()?.err()
    }

    /// Reads the answer of an effect for a method that takes all types. Returns `None` unless the
    /// effect was given up.
    #[doc(hidden)]
    pub fn of_any(answer: &AnyValue) -> Option<Self> {
        let layout = answer.layout().ok()?.into_arguments("answer");
        Self::of_answer(&StoredState::with_layout(&layout, answer.archive()))
    }

    pub(in crate::storage) fn answer_for_dropped(unsent: &UnsentMessage) -> Option<StoredState> {
        Self::answer_for(unsent, "an operator has dropped it", true)
    }

    /// Returns the answer of an effect that is ended on purpose, if a method takes that answer.
    pub(super) fn answer_for(
        unsent: &UnsentMessage,
        reason: &str,
        may_have_happened: bool,
    ) -> Option<StoredState> {
        unsent.then()?;
        let key = &unsent.effect.as_ref()?.key;
        Some(Self::new(key, reason, may_have_happened).into_answer())
    }
}
