//! [`DurableAttempt`]: one attempt of a durable message, as it travels to its receiver.
//!
//! A message is identified by the random id of its outbox (the *life*) and by its number. A
//! *release* is an attempt that runs no method: it tells the receiver that no message up to this
//! number will be repeated.

use super::upgrade;
use crate::message::shape;
use crate::storage::record::PackedInput;
use crate::storage::{Mark, MarkQuery, SavedMessage, StoredState};

/// The shape of a message that is encoded as in a record.
const MESSAGE_SHAPE: u64 = shape::start("saved message");

/// One attempt of a durable message, or its release (rule W58).
#[quorate::message]
#[derive(Clone, Debug)]
pub struct DurableAttempt {
    pub(crate) life: u128,
    pub(crate) number: u64,
    /// The number of the message before this one in its batch, or 0 (D4).
    pub(crate) previous: u64,
    /// The time after which this attempt must not run, in milliseconds since 1970 (D7).
    pub(crate) valid_until: u64,
    pub(crate) is_release: bool,
    /// Empty, except in the attempts of the previous release.
    pub(crate) method: String,
    /// The shape and the bytes of the [`whole`] message.
    pub(crate) shape: u64,
    pub(crate) arguments: Vec<u8>,
}

impl DurableAttempt {
    /// Creates an attempt that carries a batch of an effect's items to the actor (F12). `index` is
    /// the number of earlier batches.
    pub(crate) fn of_items(effect: Mark, index: u64, items: &SavedMessage) -> Self {
        let StoredState { shape, bytes } = whole(items);
        Self {
            life: effect.life,
            number: effect.number,
            previous: index,
            // Needs no deadline, because the batch is valid only while the effect's attempt is.
            valid_until: u64::MAX,
            is_release: false,
            method: String::new(),
            shape,
            arguments: bytes,
        }
    }

    /// Returns this release as a query for the node that holds the receiver.
    pub fn query(&self) -> MarkQuery {
        MarkQuery {
            life: self.life,
            released: Some(self.number),
        }
    }

    pub(crate) fn mark(&self) -> Mark {
        Mark {
            life: self.life,
            number: self.number,
        }
    }

    /// Takes the message out. Returns `None` if it is malformed.
    pub(crate) fn take_message(&mut self) -> Option<SavedMessage> {
        let (shape, bytes) = (self.shape, std::mem::take(&mut self.arguments));
        if shape == MESSAGE_SHAPE {
            return SavedMessage::take(&mut PackedInput(&bytes));
        }
        let method = std::mem::take(&mut self.method);
        Some(upgrade::received(method, StoredState { shape, bytes }))
    }
}

/// Encodes a message for an attempt.
pub(super) fn whole(message: &SavedMessage) -> StoredState {
    let (shape, mut bytes) = (MESSAGE_SHAPE, Vec::new());
    message.put(&mut bytes);
    StoredState { shape, bytes }
}
