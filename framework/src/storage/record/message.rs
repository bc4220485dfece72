//! [`SavedMessage`]: a method with its arguments, as a reminder or an outbox keeps it.
//!
//! ```text
//! message    method:bytes shape:u64 arguments:bytes trace? kind
//! kind       0                                       a plain message
//!            1 callback                              a durable call
//!            2 value? attempt:u64                    an answer, or a batch of items
//! callback   method:bytes form:u8 (name:bytes key:bytes)? value?
//! value      schema:bytes archive:bytes
//! x?         0, or 1 followed by x
//! ```
//! These bytes are stored for ever. A reader refuses a kind or a form that it does not know.

use std::borrow::Cow;

use tracing::Span;

use super::encoding::{PackedInput, owned, put_bytes, put_option, put_state};
use super::saved_trace::SavedTrace;
use crate::header::ref_name::RefName;
use crate::message::schema::{Layout, Mismatch};
use crate::storage::{AnyValue, StoredState};

/// A reminder, a durable message or an effect. It does not name the actor's type, which may be
/// renamed.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct SavedMessage {
    /// The stored name of the method, or the kind of an effect.
    pub(crate) method: String,
    pub(crate) arguments: StoredState,
    pub(crate) kind: MessageKind,
    pub(crate) trace: Option<Box<SavedTrace>>,
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum MessageKind {
    Plain,
    /// A durable call, with its return address.
    Call(Box<Callback>),
    /// The answer to a call or an effect, or a batch of an effect's items.
    Answer {
        /// The argument that the method gets in front of the answer.
        value: Option<Box<AnyValue>>,
        /// The attempt that has sent this batch of items, or 0.
        attempt: u64,
    },
}

/// A method of the actor that has saved a call or an effect.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Callback {
    pub(crate) method: String,
    pub(crate) form: AnswerForm,
    /// `None` for an actor outside of a cluster, and for the answer of an effect, which stays in
    /// its record.
    pub(crate) actor: Option<RefName>,
    pub(crate) value: Option<AnyValue>,
}

/// The type in which a callback takes its answer.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum AnswerForm {
    /// The type of the reply or of the output.
    Typed = 0,
    /// An [`AnyAnswer`](crate::storage::AnyAnswer).
    Undecoded = 1,
    /// The same, and it says whether the turn of a call has changed anything.
    WithChange = 2,
}

impl SavedMessage {
    pub(crate) fn new(method: &str, arguments: StoredState) -> Self {
        Self {
            method: method.to_owned(),
            arguments,
            kind: MessageKind::Plain,
            trace: None,
        }
    }

    /// Adds the current span, if that is in a trace.
    pub(crate) fn traced(mut self) -> Self {
        self.trace = SavedTrace::current().map(Box::new);
        self
    }

    /// Returns the span for an attempt of a reminder or an effect.
    pub(crate) fn span(&self, actor: &str) -> Span {
        (self.trace.as_ref()).map_or_else(Span::none, |it| it.span(actor, &self.method))
    }

    /// Returns the return address of a durable call.
    pub(crate) fn callback(&self) -> Option<&Callback> {
        match &self.kind {
            MessageKind::Call(callback) => Some(callback),
            MessageKind::Plain | MessageKind::Answer { .. } => None,
        }
    }

    /// Returns the actor that gets the reply of a durable call.
    pub(crate) fn caller_mut(&mut self) -> Option<&mut Option<RefName>> {
        match &mut self.kind {
            MessageKind::Call(callback) => Some(&mut callback.actor),
            MessageKind::Plain | MessageKind::Answer { .. } => None,
        }
    }

    /// Returns the bytes that count towards the limits of an outbox.
    pub(crate) fn size(&self) -> usize {
        let of_kind = match &self.kind {
            MessageKind::Plain => 0,
            MessageKind::Call(callback) => callback.size(),
            MessageKind::Answer { value, .. } => value.as_deref().map_or(0, value_size),
        };
        let trace = self.trace.as_deref().map_or(0, SavedTrace::size);
        self.method.len() + self.arguments.bytes.len() + of_kind + trace
    }

    /// Returns the arguments as the method takes them.
    pub(crate) fn all_arguments(&self) -> Result<Cow<'_, StoredState>, Mismatch> {
        let MessageKind::Answer { value, .. } = &self.kind else {
            return Ok(Cow::Borrowed(&self.arguments));
        };
        let mut values = Vec::new();
        if let Some(value) = value {
            values.push((value.layout()?, &value.any_archive[..]));
        }
        values.push(self.arguments.sole_value()?);
        let (layout, body) = Layout::join(values)?;
        Ok(Cow::Owned(StoredState::with_layout(
            &layout,
            body.as_bytes(),
        )))
    }

    pub(in crate::storage) fn put(&self, out: &mut Vec<u8>) {
        put_bytes(out, self.method.as_bytes());
        put_state(out, &self.arguments);
        put_option(out, self.trace.as_deref(), SavedTrace::put);
        match &self.kind {
            MessageKind::Plain => out.push(0),
            MessageKind::Call(callback) => {
                out.push(1);
                callback.put(out);
            }
            MessageKind::Answer { value, attempt } => {
                out.push(2);
                put_option(out, value.as_deref(), put_value);
                out.extend(attempt.to_le_bytes());
            }
        }
    }

    pub(in crate::storage) fn take(input: &mut PackedInput<'_>) -> Option<Self> {
        Some(Self {
            method: input.text()?,
            arguments: owned(input.state()?),
            trace: input.option(SavedTrace::take)?.map(Box::new),
            kind: match input.array()? {
                [0] => MessageKind::Plain,
                [1] => MessageKind::Call(Box::new(Callback::take(input)?)),
                [2] => MessageKind::Answer {
                    value: input.option(take_value)?.map(Box::new),
                    attempt: input.number()?,
                },
                _ => return None,
            },
        })
    }
}

impl Callback {
    /// Returns the message that gives this method an answer, or a batch of items from an `attempt`.
    pub(crate) fn message(&self, answer: StoredState, attempt: u64) -> SavedMessage {
        let value = self.value.clone().map(Box::new);
        SavedMessage {
            kind: MessageKind::Answer { value, attempt },
            ..SavedMessage::new(&self.method, answer)
        }
    }

    pub(in crate::storage) fn size(&self) -> usize {
        let (name, key) = self.actor.as_ref().map_or(("", ""), RefName::parts);
        self.method.len() + name.len() + key.len() + self.value.as_ref().map_or(0, value_size)
    }

    pub(in crate::storage) fn put(&self, out: &mut Vec<u8>) {
        put_bytes(out, self.method.as_bytes());
        out.push(self.form as u8);
        put_option(out, self.actor.as_ref(), put_name);
        put_option(out, self.value.as_ref(), put_value);
    }

    pub(in crate::storage) fn take(input: &mut PackedInput<'_>) -> Option<Self> {
        Some(Self {
            method: input.text()?,
            form: match input.array()? {
                [0] => AnswerForm::Typed,
                [1] => AnswerForm::Undecoded,
                [2] => AnswerForm::WithChange,
                _ => return None,
            },
            actor: input.option(take_name)?,
            value: input.option(take_value)?,
        })
    }
}

pub(in crate::storage) fn put_name(actor: &RefName, out: &mut Vec<u8>) {
    let (name, key) = actor.parts();
    put_bytes(out, name.as_bytes());
    put_bytes(out, key.as_bytes());
}

pub(in crate::storage) fn take_name(input: &mut PackedInput<'_>) -> Option<RefName> {
    Some(RefName::new(&input.text()?, &input.text()?))
}

pub(super) fn put_value(value: &AnyValue, out: &mut Vec<u8>) {
    put_bytes(out, value.any_schema.as_bytes());
    put_bytes(out, &value.any_archive);
}

pub(super) fn take_value(input: &mut PackedInput<'_>) -> Option<AnyValue> {
    Some(AnyValue::new(&input.text()?, input.bytes()?))
}

fn value_size(value: &AnyValue) -> usize {
    value.any_schema.len() + value.size()
}
