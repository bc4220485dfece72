//! [`NamedMessage`]: a message of formats 1 to 6, which has only a method and arguments.
//!
//! ```text
//! method       name [+ attachment in hexadecimal]
//! attachment   value undecoded:u8 attempt:u64 effect_name:bytes [callback]
//! callback     method:bytes actor:bytes key:bytes value
//! value        schema:bytes archive:bytes                       an empty schema means no value
//! arguments    prefix [magic trace zeros] archive
//! ```
//! The `prefix` has the schema of the arguments. rkyv reads an archive from its end, so it ignores
//! the trace.

use crate::header::ref_name::RefName;
use crate::storage::record::encoding::{PackedInput, put_bytes};
use crate::storage::record::message::{put_value, take_value};
use crate::storage::{
    AnswerForm, AnyValue, Callback, MessageKind, SavedMessage, SavedTrace, StoredState,
};

/// No name of a method or of an effect has this character.
const SEPARATOR: char = '+';
/// Marks a trace. Its first byte never occurs in UTF-8, with which an archive often begins.
const MAGIC: &[u8] = b"\xffQtrace";

pub(in crate::storage) struct NamedMessage {
    pub(in crate::storage) method: String,
    pub(in crate::storage) arguments: StoredState,
}

/// The further parts of a durable call, of an effect, or of an answer to one of them.
#[derive(Default, PartialEq)]
pub(in crate::storage) struct Attachment {
    /// The value for the method that takes the answer of an effect, or this answer.
    pub(in crate::storage) value: Option<AnyValue>,
    pub(in crate::storage) is_undecoded: bool,
    pub(in crate::storage) attempt: u64,
    pub(in crate::storage) effect_name: String,
    /// The method for the reply of a call, or for the items of an effect. It has no form.
    pub(in crate::storage) callback: Option<Callback>,
}

impl NamedMessage {
    /// Converts a message that is no effect.
    pub(in crate::storage) fn of(message: &SavedMessage) -> Self {
        let attachment = match &message.kind {
            MessageKind::Plain => None,
            MessageKind::Call(callback) => Some(Attachment {
                is_undecoded: callback.form != AnswerForm::Typed,
                callback: Some(Callback::clone(callback)),
                ..Attachment::default()
            }),
            MessageKind::Answer { value, attempt } => Some(Attachment {
                value: value.as_deref().cloned(),
                attempt: *attempt,
                ..Attachment::default()
            }),
        };
        Self::with(message, attachment.as_ref())
    }

    pub(in crate::storage) fn with(
        message: &SavedMessage,
        attachment: Option<&Attachment>,
    ) -> Self {
        let (mut method, mut arguments) = (message.method.clone(), message.arguments.clone());
        if let Some(attachment) = attachment {
            method.push(SEPARATOR);
            method += &hex::encode(attachment.encode());
        }
        if let Some((trace, at)) = message.trace.as_ref().zip(arguments.prefix_bytes())
            && !arguments.archive().starts_with(MAGIC)
        {
            let mut block = MAGIC.to_vec();
            trace.put(&mut block);
            block.resize(block.len().next_multiple_of(16), 0);
            arguments.bytes.splice(at..at, block);
        }
        Self { method, arguments }
    }

    /// Undoes [`of`](Self::of).
    pub(in crate::storage) fn into_message(self) -> SavedMessage {
        let (mut message, attachment) = self.into_parts();
        let Some(attachment) = attachment else {
            return message;
        };
        let form = attachment.form();
        message.kind = match attachment.callback {
            Some(callback) => MessageKind::Call(Box::new(Callback { form, ..callback })),
            None => MessageKind::Answer {
                value: attachment.value.map(Box::new),
                attempt: attachment.attempt,
            },
        };
        message
    }

    /// Undoes [`with`](Self::with). A damaged attachment stays a part of the name.
    pub(in crate::storage) fn into_parts(self) -> (SavedMessage, Option<Attachment>) {
        let trace = self.trace().map(Box::new);
        let parts = self.method.split_once(SEPARATOR);
        let parts = parts.and_then(|(name, digits)| Some((name, Attachment::decode(digits)?)));
        let (name, attachment) = parts.unzip();
        let message = SavedMessage::new(name.unwrap_or(&self.method), self.arguments);
        (SavedMessage { trace, ..message }, attachment)
    }

    /// The bytes stay in the arguments, because they may be a user's, which only look like a trace.
    fn trace(&self) -> Option<SavedTrace> {
        SavedTrace::take(&mut PackedInput(
            self.arguments.archive().strip_prefix(MAGIC)?,
        ))
    }
}

impl Attachment {
    pub(in crate::storage) fn form(&self) -> AnswerForm {
        if self.is_undecoded {
            AnswerForm::Undecoded
        } else {
            AnswerForm::Typed
        }
    }

    fn encode(&self) -> Vec<u8> {
        let (mut out, none) = (Vec::new(), AnyValue::new("", &[]));
        put_value(self.value.as_ref().unwrap_or(&none), &mut out);
        out.push(self.is_undecoded.into());
        out.extend(self.attempt.to_le_bytes());
        put_bytes(&mut out, self.effect_name.as_bytes());
        if let Some(callback) = &self.callback {
            let (actor, key) = callback.actor.as_ref().map_or(("", ""), RefName::parts);
            for text in [&callback.method, actor, key] {
                put_bytes(&mut out, text.as_bytes());
            }
            put_value(callback.value.as_ref().unwrap_or(&none), &mut out);
        }
        out
    }

    fn decode(digits: &str) -> Option<Self> {
        let bytes = hex::decode(digits).ok()?;
        let mut input = PackedInput(&bytes);
        let mut attachment = Self {
            value: unless_empty(take_value(&mut input)?),
            is_undecoded: input.flag()?,
            attempt: input.number()?,
            effect_name: input.text()?,
            callback: None,
        };
        if !input.0.is_empty() {
            let (method, actor, key) = (input.text()?, input.text()?, input.text()?);
            attachment.callback = Some(Callback {
                method,
                form: AnswerForm::Typed,
                actor: (!actor.is_empty()).then(|| RefName::new(&actor, &key)),
                value: unless_empty(take_value(&mut input)?),
            });
        }
        input.0.is_empty().then_some(attachment)
    }
}

fn unless_empty(value: AnyValue) -> Option<AnyValue> {
    (!value.any_schema.is_empty()).then_some(value)
}
