//! [`UnsentMessage`]: a message or an effect in an outbox. Also the encoding of a *mark*, the
//! highest message number that a receiver has handled from one *life* (the random id of an outbox).
//! Pure code; times are in milliseconds.
//!
//! ```text
//! key             value
//! 2 life:u128     number:u64          a mark, at the receiver
//! ```
//! These bytes are stored for ever. Numbers in keys are big-endian.

use std::collections::BTreeMap;
use std::fmt;
use std::sync::Arc;

use bytes::Bytes;

use crate::header::confined::hides_keys_of;
use crate::header::ref_name::RefName;
use crate::mutations::ActorMutation;
use crate::storage::{Callback, GaveUp, SavedMessage, StoredState};

/// The time for which an attempt stays valid after it is sent (D7).
pub(crate) const ATTEMPT_LASTS: u64 = 10 * 60_000;
/// The time for which a mark stays after its release, for attempts that are still under way (D6).
pub(crate) const RELEASED_MARK_LASTS: u64 = 60 * 60_000;
/// Operators see this text and the kind as the receiver of an effect. It cannot clash with the name
/// of an actor, which has a `/` in place of the colon.
pub const EFFECT_RECEIVER: &str = "effect:";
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
    pub(crate) to: Destination,
    pub(crate) message: SavedMessage,
    pub(crate) effect: Option<SavedEffect>,
}

/// The receiver of a message or an effect. All with the same destination share a lane (a queue).
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Destination {
    Actor(RefName),
    /// The function of a kind of effects.
    Effect {
        kind: Arc<str>,
        /// The idempotency key, unless the kind is ordered.
        key: Option<Arc<str>>,
    },
}

/// The parts that an effect has beyond a message.
#[derive(Clone)]
pub(crate) struct SavedEffect {
    /// The idempotency key of all attempts.
    pub(crate) key: String,
    /// Rises with each ordered effect of the actor, even if the outbox was empty in between (F6).
    pub(crate) sequence: u64,
    /// The name by which the actor cancels the effect.
    pub(crate) name: Option<String>,
    /// The method that gets the answer.
    pub(crate) then: Option<Callback>,
    /// The method that gets the items.
    pub(crate) items: Option<Callback>,
    /// Whether the effect ends as soon as it is sure that it has not happened (F16).
    pub(crate) is_withdrawn: bool,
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

impl Destination {
    pub(super) fn actor(&self) -> Option<&RefName> {
        match self {
            Self::Actor(name) => Some(name),
            Self::Effect { .. } => None,
        }
    }

    /// Returns the name and the key under which operators see the receiver.
    pub(in crate::storage) fn shown(&self) -> (String, String) {
        match self {
            Self::Actor(actor) => (actor.parts().0.to_owned(), actor.parts().1.to_owned()),
            Self::Effect { kind, key } => {
                let key = key.as_deref().unwrap_or_default();
                (format!("{EFFECT_RECEIVER}{kind}"), key.to_owned())
            }
        }
    }
}

impl UnsentMessage {
    /// Creates a message without a number.
    pub(crate) fn new(to: RefName, message: SavedMessage) -> Self {
        Self {
            mark: Mark::default(),
            to: Destination::Actor(to),
            message,
            effect: None,
        }
    }

    /// Creates an effect that has no number or sequence number yet. All ordered effects of a kind
    /// share one lane (a queue). An unordered effect shares its lane only with effects of the same
    /// kind and key.
    pub(crate) fn of_effect(message: SavedMessage, effect: SavedEffect, is_ordered: bool) -> Self {
        Self {
            mark: Mark::default(),
            to: Destination::Effect {
                kind: message.method.as_str().into(),
                key: (!is_ordered).then(|| effect.key.as_str().into()),
            },
            message,
            effect: Some(effect),
        }
    }

    /// Returns what remains of a message that a restore drops. That is nothing, unless it is an
    /// effect whose actor waits for an answer.
    pub(crate) fn into_dropped(mut self) -> Option<Self> {
        let effect = self.effect.as_mut().filter(|it| it.then.is_some())?;
        let gave_up = GaveUp::new(&*effect.key, "a restore has dropped it", true);
        effect.answer.get_or_insert(gave_up.into_answer());
        self.message.arguments.bytes.clear();
        Some(self)
    }

    pub(crate) fn is_ordered_effect(&self) -> bool {
        matches!(self.to, Destination::Effect { key: None, .. })
    }

    /// Returns the method that gets the answer, if this is an effect that has one.
    pub(crate) fn then(&self) -> Option<&Callback> {
        self.effect.as_ref()?.then.as_ref()
    }

    /// Returns the method that gets the items, if this is an effect that reports some.
    pub(crate) fn items(&self) -> Option<&Callback> {
        self.effect.as_ref()?.items.as_ref()
    }

    pub(crate) fn effect_name(&self) -> Option<&str> {
        self.effect.as_ref()?.name.as_deref()
    }

    /// Gives the receiver and the sender their new names, as for a restore.
    pub(crate) fn readdress(&mut self, names: &BTreeMap<String, String>) {
        let rename = |actor: &mut RefName| {
            if let Some(name) = names.get(actor.parts().0) {
                *actor = RefName::new(name, actor.parts().1);
            }
        };
        if let Destination::Actor(receiver) = &mut self.to {
            rename(receiver);
        }
        let of_items = self.effect.as_mut().and_then(|it| it.items.as_mut());
        let sender = (self.message.caller_mut()).or(of_items.map(|it| &mut it.actor));
        sender.into_iter().flatten().for_each(rename);
    }

    pub(crate) fn size(&self) -> usize {
        let (name, key) = self.to.actor().map_or(("", ""), RefName::parts);
        let effect = self.effect.as_ref().map_or(0, |it| {
            let callbacks = it.then.iter().chain(&it.items).map(Callback::size);
            it.key.len() + it.name.as_ref().map_or(0, String::len) + callbacks.sum::<usize>()
        });
        name.len() + key.len() + self.message.size() + effect
    }

    /// Says why this message stays in its outbox.
    pub(super) fn problem(&self, why: &str) -> String {
        match self.to.actor() {
            None => format!("{self} keeps failing: {why}"),
            Some(to) if hides_keys_of(to.parts().0) => {
                // Cuts off the receiver's own error text, which may reveal a key. That text follows
                // a colon, or stands in quotes.
                let why = why.split([':', '"']).next().unwrap_or_default();
                format!("{self} does not arrive: {why}; the receiver's log says more")
            }
            Some(_) => format!("{self} does not arrive: {why}"),
        }
    }
}

impl fmt::Display for UnsentMessage {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let (number, method) = (self.mark.number, &self.message.method);
        let Some(to) = self.to.actor() else {
            let key = self.effect.as_ref().map_or("", |it| &it.key);
            return write!(
                f,
                "the effect {number} of the kind `{method}` with the key {key:?}"
            );
        };
        write!(f, "the message {number} for the method `{method}` of ")?;
        match to.parts() {
            (name, key) if key.is_empty() || hides_keys_of(name) => f.write_str(name),
            (name, key) => write!(f, "{name} {key:?}"),
        }
    }
}
