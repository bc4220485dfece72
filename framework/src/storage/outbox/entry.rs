//! The entries of an outbox. Pure code.
//!
//! ```text
//! key             value
//! number:u64      start 0 name:bytes key:bytes message              a message or a call
//! number:u64      start 1 ordered:u8 message effect                 an effect
//! number:u64 1    nothing                                           its receiver has confirmed it
//!
//! start           255 255 255 255
//! effect          key:bytes sequence:u64 name:bytes? then:callback? items:callback?
//!                 withdrawn:u8 (shape:u64 answer:bytes)?
//! ```
//! These bytes are stored for ever, and numbers in keys are big-endian. `record/message.rs` defines
//! `message`, `callback` and `?`. Another kind of work gets another number after `start`, and a
//! reader refuses a kind that it does not know.

use bytes::Bytes;

use super::unsent::{Destination, Mark, SavedEffect, UnsentMessage};
use super::upgrade;
use crate::storage::record::{
    PackedInput, RecordFormat, owned, put_bytes, put_name, put_option, put_state, put_text,
    take_name,
};
use crate::storage::{Callback, SavedMessage, StoredState};

/// No entry of an earlier format begins like this.
pub(super) const START: &[u8] = &[0xff; 4];
const MESSAGE: u8 = 0;
const EFFECT: u8 = 1;

impl UnsentMessage {
    pub(super) fn key(&self) -> Bytes {
        self.mark.number.to_be_bytes().to_vec().into()
    }

    pub(super) fn flag_key(&self) -> Bytes {
        [&self.key(), &[1][..]].concat().into()
    }

    pub(crate) fn entry(&self, format: RecordFormat) -> (Bytes, Bytes) {
        (self.key(), format.entry(self, self.effect.as_ref()).into())
    }

    /// Returns the entry of an effect that has ended with this answer.
    pub(super) fn ended_entry(&self, answer: &StoredState, format: RecordFormat) -> (Bytes, Bytes) {
        self.changed_entry(format, |effect| effect.answer = Some(answer.clone()))
    }

    /// Returns the entry of an effect that is withdrawn.
    pub(crate) fn withdrawn_entry(&self, format: RecordFormat) -> (Bytes, Bytes) {
        self.changed_entry(format, |effect| effect.is_withdrawn = true)
    }

    fn changed_entry(
        &self,
        format: RecordFormat,
        change: impl FnMut(&mut SavedEffect),
    ) -> (Bytes, Bytes) {
        let mut effect = self.effect.clone();
        effect.iter_mut().for_each(change);
        (self.key(), format.entry(self, effect.as_ref()).into())
    }

    /// Reads the entries of an outbox. Returns each message, and whether it is confirmed.
    pub(crate) fn decode_all(life: u128, entries: &[(Bytes, Bytes)]) -> Option<Vec<(Self, bool)>> {
        let mut all: Vec<(Self, bool)> = Vec::new();
        for (key, value) in entries {
            if let Ok(number) = key[..].try_into().map(u64::from_be_bytes) {
                all.push((Self::decode(Mark { life, number }, value)?, false));
            } else if let Some((last, is_confirmed)) = all.last_mut() {
                *is_confirmed |= last.flag_key() == key;
            }
        }
        Some(all)
    }

    /// Reads one entry, if it is a message or an effect.
    pub(crate) fn of_entry(key: &[u8], value: &[u8]) -> Option<Self> {
        let number = u64::from_be_bytes(key.try_into().ok()?);
        Self::decode(Mark { life: 0, number }, value)
    }

    pub(super) fn encode(&self, effect: Option<&SavedEffect>) -> Vec<u8> {
        let mut out = START.to_vec();
        match &self.to {
            Destination::Actor(to) => {
                out.push(MESSAGE);
                put_name(to, &mut out);
            }
            Destination::Effect { key, .. } => out.extend([EFFECT, key.is_none().into()]),
        }
        self.message.put(&mut out);
        if let Some(effect) = effect {
            put_bytes(&mut out, effect.key.as_bytes());
            out.extend(effect.sequence.to_le_bytes());
            put_option(&mut out, effect.name.as_deref(), put_text);
            put_option(&mut out, effect.then.as_ref(), Callback::put);
            put_option(&mut out, effect.items.as_ref(), Callback::put);
            out.push(effect.is_withdrawn.into());
            put_option(&mut out, effect.answer.as_ref(), |it, out| {
                put_state(out, it);
            });
        }
        out
    }

    fn decode(mark: Mark, value: &[u8]) -> Option<Self> {
        let unsent = match value.strip_prefix(START) {
            Some(typed) => Self::decode_typed(typed),
            None => upgrade::decode_entry(value),
        };
        Some(Self { mark, ..unsent? })
    }

    fn decode_typed(value: &[u8]) -> Option<Self> {
        let input = &mut PackedInput(value);
        let unsent = match input.array()? {
            [MESSAGE] => Self::new(take_name(input)?, SavedMessage::take(input)?),
            [EFFECT] => {
                let (is_ordered, message) = (input.flag()?, SavedMessage::take(input)?);
                let effect = SavedEffect {
                    key: input.text()?,
                    sequence: input.number()?,
                    name: input.option(PackedInput::text)?,
                    then: input.option(Callback::take)?,
                    items: input.option(Callback::take)?,
                    is_withdrawn: input.flag()?,
                    answer: input.option(PackedInput::state)?.map(owned),
                };
                Self::of_effect(message, effect, is_ordered)
            }
            _ => return None,
        };
        input.0.is_empty().then_some(unsent)
    }
}
