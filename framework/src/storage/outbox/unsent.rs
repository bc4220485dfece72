//! `UnsentMessage`: a message or an effect in an outbox, and its encoding as an entry. Also the
//! encoding of a *mark*, the highest message number that a receiver has handled from one *life*
//! (the random id of an outbox). Pure code; times are in milliseconds.
//!
//! ```text
//! key               value
//! number:u64        name:bytes key:bytes method:bytes shape:u64 arguments:bytes    a message
//! number:u64        the same, followed by key:bytes sequence:u64 then:bytes        an effect
//! number:u64        the same, followed by shape:u64 answer:bytes                   an ended effect
//! number:u64 1      nothing                                       its receiver has confirmed it
//! 2 life:u128       number:u64                                    a mark, at the receiver
//! ```
//! "The same" stands for all fields of the line above. The field `then` names the method that gets
//! the effect's answer. These bytes are stored for ever. Numbers in keys are big-endian.
//!
//! The name of an effect's receiver is `effect:KIND`, and its method is the kind. A release of
//! Quorate that predates effects finds no such receiver, so it keeps the entry.
//!
//! An earlier release of Quorate ignores the answer in an entry, and runs the effect again. To
//! prevent that for an effect that a restore has dropped, the restore also deletes the effect's
//! input, and sets its method to a name that no kind can have.

use std::borrow::Cow;
use std::collections::BTreeMap;
use std::fmt;

use bytes::Bytes;

use crate::header::confined::hides_keys_of;
use crate::header::ref_name::RefName;
use crate::mutations::ActorMutation;
use crate::storage::record::{PackedInput, owned, put_bytes, put_state};
use crate::storage::{GaveUp, SavedMessage, StoredState};

/// The time for which an attempt stays valid after it is sent (D7).
pub(crate) const ATTEMPT_LASTS: u64 = 10 * 60_000;
/// The time for which a mark stays after its release, for attempts that are still under way (D6).
pub(crate) const RELEASED_MARK_LASTS: u64 = 60 * 60_000;
/// The prefix of the receiver name of every effect. It cannot clash with the name of an actor,
/// which has a `/` in place of the colon.
pub const EFFECT_RECEIVER: &str = "effect:";
/// The method of an effect that a restore has dropped.
const DROPPED: &str = "";
/// The count of message numbers per millisecond, so that a number also tells its time (D1).
const NUMBERS_PER_MILLI: u64 = 1 << 16;

/// The life (the random id) of a sender's outbox, and the number of one of its messages.
#[derive(Clone, Copy, Default)]
pub(crate) struct Mark {
    pub(crate) life: u128,
    pub(crate) number: u64,
}

/// A message in an outbox.
pub(crate) struct UnsentMessage {
    pub(crate) mark: Mark,
    pub(crate) to: RefName,
    pub(crate) message: SavedMessage,
    pub(crate) effect: Option<SavedEffect>,
}

/// The parts that an effect has beyond a message.
pub(crate) struct SavedEffect {
    /// The idempotency key of all attempts.
    pub(crate) key: String,
    /// Rises with each ordered effect of the actor, even if the outbox was empty in between (F6).
    pub(crate) sequence: u64,
    /// The method that gets the answer; empty if there is none.
    pub(crate) then: String,
    /// The answer of an effect that has already ended. It was saved in the effect's entry, because
    /// the record had no room to deliver it (F3).
    pub(crate) answer: Option<StoredState>,
}

/// Returns the number of a message that is saved at `now` (D1).
pub(crate) fn next_number(last: u64, now: u64) -> u64 {
    let step = u64::from(!ActorMutation::RepeatsNumbers.is_planted());
    last.saturating_add(step)
        .max(now.saturating_mul(NUMBERS_PER_MILLI))
}

/// Returns the time at which the message with this number was saved.
pub(crate) fn saved_at(number: u64) -> u64 {
    number / NUMBERS_PER_MILLI
}

impl Mark {
    pub(crate) fn key(self) -> Bytes {
        [&[2][..], &self.life.to_be_bytes()].concat().into()
    }

    pub(crate) fn entry(self) -> (Bytes, Bytes) {
        (self.key(), self.number.to_le_bytes().to_vec().into())
    }
}

impl UnsentMessage {
    /// Creates a message without a number.
    pub(crate) fn new(to: RefName, message: SavedMessage) -> Self {
        Self {
            mark: Mark::default(),
            to,
            message,
            effect: None,
        }
    }

    /// Creates an effect that has no number or sequence number yet. All ordered effects of a kind
    /// share one lane (a queue). An unordered effect shares its lane only with effects of the same
    /// kind and key.
    pub(crate) fn of_effect(message: SavedMessage, effect: SavedEffect, is_ordered: bool) -> Self {
        let lane = if is_ordered { "" } else { &effect.key };
        Self {
            mark: Mark::default(),
            to: RefName::new(&format!("{EFFECT_RECEIVER}{}", message.method), lane),
            message,
            effect: Some(effect),
        }
    }

    /// Returns what remains of a message that a restore drops. That is nothing, unless it is an
    /// effect whose actor waits for an answer.
    pub(crate) fn into_dropped(mut self) -> Option<Self> {
        let effect = self.effect.as_mut().filter(|it| !it.then.is_empty())?;
        let gave_up = GaveUp::new(&*effect.key, "a restore has dropped it", true);
        effect.answer.get_or_insert(gave_up.into_answer());
        DROPPED.clone_into(&mut self.message.method);
        self.message.arguments.bytes.clear();
        Some(self)
    }

    /// Returns the kind of an effect, also of one that is dropped.
    pub(crate) fn effect_kind(&self) -> &str {
        let name = self.to.parts().0;
        name.strip_prefix(EFFECT_RECEIVER).unwrap_or(name)
    }

    pub(crate) fn is_ordered_effect(&self) -> bool {
        self.effect.is_some() && self.to.parts().1.is_empty()
    }

    /// Returns the method that gets the answer, if this is an effect that has one.
    pub(crate) fn answer_method(&self) -> Option<&str> {
        Some(&*self.effect.as_ref()?.then).filter(|it| !it.is_empty())
    }

    pub(crate) fn reports_items(&self) -> bool {
        self.effect.is_some() && self.message.callback().is_some()
    }

    pub(super) fn effect_name(&self) -> Option<&str> {
        Some(&*self.message.attachment.as_ref()?.effect_name).filter(|it| !it.is_empty())
    }

    /// Gives the receiver and the sender their new names, as for a restore.
    pub(crate) fn readdress(&mut self, names: &BTreeMap<String, String>) {
        let callback = self.message.attachment.as_mut();
        let sender = callback.and_then(|it| it.callback.as_mut()?.actor.as_mut());
        for actor in sender.into_iter().chain([&mut self.to]) {
            if let Some(name) = names.get(actor.parts().0) {
                *actor = RefName::new(name, actor.parts().1);
            }
        }
    }

    /// Returns the name of the answer method as it is saved. If the method takes a value before the
    /// answer, that value is encoded in the name.
    ///
    /// This is for earlier releases of Quorate, which know no such values. They may still run this
    /// effect, because they check the name of only the first effect in a batch. They then copy this
    /// name into the saved answer, so the value is not lost.
    fn saved_then<'a>(&self, effect: &'a SavedEffect) -> Cow<'a, str> {
        let attachment = self
            .message
            .attachment
            .as_ref()
            .filter(|it| !it.is_undecoded);
        match attachment.and_then(|it| it.value.as_ref()) {
            None => Cow::Borrowed(&effect.then),
            value => {
                let answer = SavedMessage::answer(&effect.then, value, StoredState::of(&()));
                Cow::Owned(answer.saved_method().into_owned())
            }
        }
    }

    pub(crate) fn size(&self) -> usize {
        let (name, key) = self.to.parts();
        let effect =
            (self.effect.as_ref()).map_or(0, |it| it.key.len() + self.saved_then(it).len());
        name.len() + key.len() + self.message.size() + effect
    }

    /// Says why this message stays in its outbox.
    pub(super) fn problem(&self, why: &str) -> String {
        match self.effect {
            Some(_) => format!("{self} keeps failing: {why}"),
            None if hides_keys_of(self.to.parts().0) => {
                // Cuts off the receiver's own error text, which may reveal a key. That text follows
                // a colon, or stands in quotes.
                let why = why.split([':', '"']).next().unwrap_or_default();
                format!("{self} does not arrive: {why}; the receiver's log says more")
            }
            None => format!("{self} does not arrive: {why}"),
        }
    }

    pub(super) fn key(&self) -> Bytes {
        self.mark.number.to_be_bytes().to_vec().into()
    }

    pub(super) fn flag_key(&self) -> Bytes {
        [&self.key(), &[1][..]].concat().into()
    }

    pub(crate) fn entry(&self) -> (Bytes, Bytes) {
        self.entry_with(self.effect.as_ref().and_then(|it| it.answer.as_ref()))
    }

    pub(super) fn entry_with(&self, answer: Option<&StoredState>) -> (Bytes, Bytes) {
        let ((name, key), mut value) = (self.to.parts(), Vec::new());
        for text in [name, key, &self.message.saved_method()] {
            put_bytes(&mut value, text.as_bytes());
        }
        put_state(&mut value, &self.message.arguments);
        if let Some(effect) = &self.effect {
            put_bytes(&mut value, effect.key.as_bytes());
            value.extend(effect.sequence.to_le_bytes());
            put_bytes(&mut value, self.saved_then(effect).as_bytes());
        }
        if let Some(answer) = answer {
            put_state(&mut value, answer);
        }
        (self.key(), value.into())
    }

    /// Reads the entries of an outbox. Returns each message, and whether it is confirmed.
    pub(crate) fn decode_all(life: u128, entries: &[(Bytes, Bytes)]) -> Option<Vec<(Self, bool)>> {
        let mut all: Vec<(Self, bool)> = Vec::new();
        for (key, value) in entries {
            if let Ok(number) = key[..].try_into().map(u64::from_be_bytes) {
                let mut input = PackedInput(value);
                let to = RefName::new(&input.text()?, &input.text()?);
                let message = SavedMessage::from_saved(&input.text()?, owned(input.state()?));
                let mut unsent = Self {
                    mark: Mark { life, number },
                    to,
                    message,
                    effect: None,
                };
                if !input.0.is_empty() {
                    unsent.effect = Some(SavedEffect {
                        key: input.text()?,
                        sequence: input.number()?,
                        then: SavedMessage::from_saved(&input.text()?, StoredState::of(&())).method,
                        answer: match input.0 {
                            [] => None,
                            _ => Some(owned(input.state()?)),
                        },
                    });
                }
                all.push((unsent, false));
            } else if let Some((last, is_confirmed)) = all.last_mut() {
                *is_confirmed |= last.flag_key() == key;
            }
        }
        Some(all)
    }
}

impl fmt::Display for UnsentMessage {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let (number, method) = (self.mark.number, &self.message.method);
        if let Some(SavedEffect { key, .. }) = &self.effect {
            return write!(
                f,
                "the effect {number} of the kind `{method}` with the key {key:?}"
            );
        }
        write!(f, "the message {number} for the method `{method}` of ")?;
        match self.to.parts() {
            (name, key) if key.is_empty() || hides_keys_of(name) => f.write_str(name),
            (name, key) => write!(f, "{name} {key:?}"),
        }
    }
}
