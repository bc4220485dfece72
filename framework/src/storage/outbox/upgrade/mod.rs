//! The entries and attempts of formats 1 to 6. The reader of entries stays for ever, because an
//! entry keeps its form until it is delivered. The next release deletes the rest.
//!
//! ```text
//! name:bytes key:bytes method:bytes shape:u64 arguments:bytes       a message
//! the same, followed by key:bytes sequence:u64 then:bytes           an effect
//! the same, followed by shape:u64 answer:bytes                      an ended effect
//! ```
//! "The same" stands for all fields of the line above. The `name` of an effect is `effect:KIND`,
//! and its first `key` is empty if the kind is ordered. `then` is the method for its answer.

#[cfg(test)]
mod tests;

use super::unsent::{EFFECT_RECEIVER, SavedEffect, UnsentMessage};
use crate::header::ref_name::RefName;
use crate::storage::record::{
    Attachment, NamedMessage, PackedInput, RecordFormat, owned, put_bytes, put_state,
};
use crate::storage::{AnswerForm, Callback, SavedMessage, StoredState};

impl RecordFormat {
    /// Returns the value of the entry for a message, or for an effect with these parts.
    pub(super) fn entry(self, unsent: &UnsentMessage, effect: Option<&SavedEffect>) -> Vec<u8> {
        if self == Self::Typed {
            return unsent.encode(effect);
        }
        let NamedMessage { method, arguments } = match effect {
            None => NamedMessage::of(&unsent.message),
            Some(effect) => NamedMessage::with(&unsent.message, attachment(effect).as_ref()),
        };
        let ((name, key), mut out) = (unsent.to.shown(), Vec::new());
        for text in [name, key, method] {
            put_bytes(&mut out, text.as_bytes());
        }
        put_state(&mut out, &arguments);
        if let Some(effect) = effect {
            put_bytes(&mut out, effect.key.as_bytes());
            out.extend(effect.sequence.to_le_bytes());
            let then = effect.then.as_ref().map_or("", |it| &it.method);
            put_bytes(&mut out, then.as_bytes());
            effect.answer.iter().for_each(|it| put_state(&mut out, it));
        }
        out
    }

    /// Returns the format of the value of an entry.
    pub(in crate::storage) fn of_entry(value: &[u8]) -> Self {
        if value.starts_with(super::entry::START) {
            Self::Typed
        } else {
            Self::Previous
        }
    }

    /// Returns the method and the arguments with which an attempt carries this message.
    pub(super) fn sent(self, message: &SavedMessage) -> (String, StoredState) {
        if self == Self::Typed {
            return (String::new(), super::attempt::whole(message));
        }
        let NamedMessage { method, arguments } = NamedMessage::of(message);
        (method, arguments)
    }
}

/// Reads the message in an attempt of 0.1.4.
pub(super) fn received(method: String, arguments: StoredState) -> SavedMessage {
    NamedMessage { method, arguments }.into_message()
}

fn attachment(effect: &SavedEffect) -> Option<Attachment> {
    let then = effect.then.as_ref();
    let attachment = Attachment {
        value: then.and_then(|it| it.value.clone()),
        is_undecoded: then.is_some_and(|it| it.form != AnswerForm::Typed),
        attempt: 0,
        effect_name: effect.name.clone().unwrap_or_default(),
        callback: effect.items.clone(),
    };
    (attachment != Attachment::default()).then_some(attachment)
}

pub(super) fn decode_entry(value: &[u8]) -> Option<UnsentMessage> {
    let mut input = PackedInput(value);
    let (name, lane) = (input.text()?, input.text()?);
    let (method, arguments) = (input.text()?, owned(input.state()?));
    let message = NamedMessage { method, arguments };
    if input.0.is_empty() {
        let to = RefName::new(&name, &lane);
        return Some(UnsentMessage::new(to, message.into_message()));
    }
    let (mut message, attachment) = message.into_parts();
    // A restore that dropped an effect has left it without a method.
    name.strip_prefix(EFFECT_RECEIVER)?
        .clone_into(&mut message.method);
    let attachment = attachment.unwrap_or_default();
    let (key, sequence, then) = (input.text()?, input.number()?, input.text()?);
    // This name may repeat the attachment.
    let method = then.split('+').next().filter(|it| !it.is_empty());
    let effect = SavedEffect {
        key,
        sequence,
        then: method.map(|method| Callback {
            method: method.to_owned(),
            form: attachment.form(),
            actor: None,
            value: attachment.value.clone(),
        }),
        name: Some(attachment.effect_name).filter(|it| !it.is_empty()),
        items: attachment.callback,
        is_withdrawn: false,
        answer: match input.0 {
            [] => None,
            _ => Some(owned(input.state()?)),
        },
    };
    Some(UnsentMessage::of_effect(message, effect, lane.is_empty()))
}
