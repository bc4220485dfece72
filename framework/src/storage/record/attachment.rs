//! [`MessageAttachment`]: the parts that a saved message may have beside its method and its
//! arguments.
//!
//! ```text
//! method       name [+ attachment in hexadecimal]
//! attachment   value undecoded:u8 attempt:u64 effect_name:bytes [callback]
//! callback     method:bytes actor:bytes key:bytes value
//! value        schema:bytes archive:bytes                       an empty schema means no value
//! ```
//! These bytes are stored for ever. Like a [period](super::period), they are appended to the name
//! of the method. An earlier release finds no method or effect with that longer name, so it keeps
//! the message unchanged.

use std::borrow::Cow;

use super::SavedMessage;
use super::encoding::{PackedInput, put_bytes};
use crate::header::ref_name::RefName;
use crate::message::schema::{Layout, Mismatch};
use crate::storage::{AnyValue, StoredState};

/// No name of a method or of an effect has this character.
const SEPARATOR: char = '+';

/// The further parts of a durable call, of an effect, or of an answer to one of them.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(crate) struct MessageAttachment {
    /// A value that the answer method receives as an argument, before the answer.
    pub(crate) value: Option<AnyValue>,
    /// Whether the answer is wanted as an [`AnyAnswer`](crate::storage::AnyAnswer).
    pub(crate) is_undecoded: bool,
    /// The attempt that has sent this batch of items, or 0.
    pub(crate) attempt: u64,
    /// The name by which an effect is cancelled; empty if it has none.
    pub(crate) effect_name: String,
    /// The method for the reply of a call, or for the items of an effect. An answer has none.
    pub(crate) callback: Option<Callback>,
}

/// A method of the actor that has saved a call or an effect.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Callback {
    pub(crate) method: String,
    /// `None` for an actor outside of a cluster.
    pub(crate) actor: Option<RefName>,
    pub(crate) value: Option<AnyValue>,
}

impl SavedMessage {
    pub(crate) fn new(method: &str, arguments: StoredState) -> Self {
        Self {
            method: method.to_owned(),
            arguments,
            attachment: None,
        }
    }

    /// Creates a message that calls `method` with `value`, if there is one, followed by `answer`.
    pub(crate) fn answer(method: &str, value: Option<&AnyValue>, answer: StoredState) -> Self {
        let mut message = Self::new(method, answer);
        message.attach().value = value.cloned();
        message
    }

    /// Undoes [`saved_method`](Self::saved_method). A damaged attachment stays a part of the name.
    pub(crate) fn from_saved(method: &str, arguments: StoredState) -> Self {
        let parts = method.split_once(SEPARATOR);
        match parts.and_then(|(name, digits)| Some((name, MessageAttachment::decode(digits)?))) {
            Some((name, attachment)) => Self {
                attachment: Some(Box::new(attachment)),
                ..Self::new(name, arguments)
            },
            None => Self::new(method, arguments),
        }
    }

    /// Returns the name of the method with the attachment.
    pub(crate) fn saved_method(&self) -> Cow<'_, str> {
        self.method_with(self.attachment.as_deref())
    }

    /// As [`saved_method`](Self::saved_method), with another key in the return address of a call.
    pub(crate) fn saved_method_from(&self, key: &str) -> String {
        let mut attachment = self.attachment.as_deref().cloned();
        let callback = attachment.as_mut().and_then(|it| it.callback.as_mut());
        if let Some(actor) = callback.and_then(|it| it.actor.as_mut()) {
            *actor = RefName::new(actor.parts().0, key);
        }
        self.method_with(attachment.as_ref()).into_owned()
    }

    fn method_with(&self, attachment: Option<&MessageAttachment>) -> Cow<'_, str> {
        let Some(attachment) = attachment else {
            return Cow::Borrowed(&self.method);
        };
        let digits = hex::encode(attachment.encode());
        Cow::Owned(format!("{}{SEPARATOR}{digits}", self.method))
    }

    pub(crate) fn size(&self) -> usize {
        let attached = self.attachment.as_ref().map_or(0, |it| it.encode().len());
        self.method.len() + 2 * attached + self.arguments.bytes.len()
    }

    /// Returns the attachment, after adding an empty one if there is none.
    pub(crate) fn attach(&mut self) -> &mut MessageAttachment {
        self.attachment.get_or_insert_default()
    }

    pub(crate) fn callback(&self) -> Option<&Callback> {
        self.attachment.as_ref()?.callback.as_ref()
    }

    /// Returns the arguments as the method takes them.
    pub(crate) fn all_arguments(&self) -> Result<Cow<'_, StoredState>, Mismatch> {
        let Some(attachment) = self.attachment.as_ref().filter(|it| it.callback.is_none()) else {
            return Ok(Cow::Borrowed(&self.arguments));
        };
        let mut values = Vec::new();
        if let Some(value) = &attachment.value {
            values.push((value.layout()?, &value.any_archive[..]));
        }
        values.push(self.arguments.sole_value()?);
        let (layout, body) = Layout::join(values)?;
        Ok(Cow::Owned(StoredState::with_layout(
            &layout,
            body.as_bytes(),
        )))
    }
}

impl MessageAttachment {
    fn encode(&self) -> Vec<u8> {
        let mut out = Vec::new();
        put_value(&mut out, self.value.as_ref());
        out.push(self.is_undecoded.into());
        out.extend(self.attempt.to_le_bytes());
        put_bytes(&mut out, self.effect_name.as_bytes());
        if let Some(callback) = &self.callback {
            let (actor, key) = callback.actor.as_ref().map_or(("", ""), RefName::parts);
            for text in [&callback.method, actor, key] {
                put_bytes(&mut out, text.as_bytes());
            }
            put_value(&mut out, callback.value.as_ref());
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
                actor: (!actor.is_empty()).then(|| RefName::new(&actor, &key)),
                value: unless_empty(take_value(&mut input)?),
            });
        }
        input.0.is_empty().then_some(attachment)
    }
}

fn put_value(out: &mut Vec<u8>, value: Option<&AnyValue>) {
    put_bytes(out, value.map_or(&[], |it| it.any_schema.as_bytes()));
    put_bytes(out, value.map_or(&[], |it| &it.any_archive));
}

fn take_value(input: &mut PackedInput<'_>) -> Option<AnyValue> {
    Some(AnyValue::new(&input.text()?, input.bytes()?))
}

fn unless_empty(value: AnyValue) -> Option<AnyValue> {
    (!value.any_schema.is_empty()).then_some(value)
}
