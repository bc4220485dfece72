//! [`DurableAttempt`]: one attempt of a durable message, as it travels to its receiver.

use crate::storage::{Mark, MarkQuery, SavedMessage, StoredState};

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
    pub(crate) method: String,
    /// The stored shape and the bytes of the arguments, which begin with their schema.
    pub(crate) shape: u64,
    pub(crate) arguments: Vec<u8>,
}

impl DurableAttempt {
    /// Returns the question that stands for this release.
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

    pub(crate) fn take_message(&mut self) -> SavedMessage {
        let (shape, bytes) = (self.shape, std::mem::take(&mut self.arguments));
        let method = std::mem::take(&mut self.method);
        SavedMessage::from_saved(&method, StoredState { shape, bytes })
    }
}
