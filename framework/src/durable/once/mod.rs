//! Calls that may be repeated, because the actor saves their idempotency keys with its state (rule
//! W44).
//!
//! ```text
//! call             the caller's side: sends the call again until it has an answer
//! durable          the sender's side of durable messages, which have numbers in place of keys
//! encoded          calls whose arguments are encoded already, to a typed or an untyped ref
//! kept_errors      finds the errors that ask for a retry, but that each repetition would get
//! sending          sends the call once, to an actor in this process or on another node
//! delivery         the actor's side: holds the reply back until the key is saved
//! return_address   saves the reply to a durable call in the write of the receiver's turn
//! unnamed          delivers the items of effects to an actor that has no name in a cluster
//! ```
//! An *attempt* is one sending of such a call. It is a special message that wraps the real message.
//! So a node of an older release refuses it, rather than running the method without its key.
//! Attempts are encoded even within one process, because the encoding costs far less than the save
//! that follows.

mod call;
mod delivery;
mod durable;
mod encoded;
mod kept_errors;
mod return_address;
mod sending;
mod unnamed;

use std::time::Duration;

pub use self::call::{DEFAULT_ONCE_TIMEOUT, OnceCall};
pub(super) use self::delivery::serve;
pub(crate) use self::delivery::{OnceDelivery, expect_attempts};
pub(crate) use self::durable::DURABLE_ID;
pub(crate) use self::encoded::AnyRef;
pub use self::encoded::EncodedCall;
pub use self::kept_errors::with_kept_errors;
use self::sending::AnyAttempt;
pub(crate) use self::unnamed::courier_of;
use crate::actor::request::CallError;
use crate::message::{Body, decode_reply, shape};
use crate::storage::{AttemptAnswer, DurableAttempt, SuppliedArguments};

/// The message id of every attempt of a `once` call. It cannot clash with a method's id, because no
/// method can have this name.
const ID: u64 = shape::message_id("quorate", "once-only call");

/// The message id of a [`SuppliedAttempt`].
const SUPPLIED_ID: u64 = shape::message_id("quorate", "once-only call with supplied arguments");

/// Returns whether a request with this id is an attempt.
#[inline]
pub(crate) fn is_attempt(id: u64) -> bool {
    id == ID || id == DURABLE_ID || id == SUPPLIED_ID
}

/// Returns the id of the method that an attempt would run on an actor with this wire name. `None`
/// if the request is no attempt, or is malformed and so runs nothing.
pub(crate) fn carried_method(actor: &str, id: u64, body: &Body) -> Option<u64> {
    match id {
        ID => Some(decode_reply::<Attempt>(body).ok()?.id),
        SUPPLIED_ID => Some(decode_reply::<SuppliedAttempt>(body).ok()?.attempt.id),
        DURABLE_ID => {
            let message = decode_reply::<DurableAttempt>(body).ok()?.take_message()?;
            Some(shape::message_id(actor, &message.method))
        }
        _ => None,
    }
}

/// One attempt of a call.
#[quorate::message]
#[derive(Clone)]
pub(crate) struct Attempt {
    key: String,
    /// The time since the first attempt. An instant would depend on the caller's clock.
    age: Duration,
    /// The hash of the method's name and of the arguments.
    digest: u64,
    pub(crate) id: u64,
    pub(crate) shape: u64,
    arguments: Vec<u8>,
}

/// An attempt with its supplied arguments. If it has none and no origin, only the attempt is sent.
#[quorate::message]
#[derive(Clone)]
pub(crate) struct SuppliedAttempt {
    pub(crate) attempt: Attempt,
    supplied: SuppliedArguments,
}

impl SuppliedAttempt {
    /// Makes the attempt so old that the actor refuses it with [`CallError::TooOld`], unless it
    /// keeps a reply for the key.
    fn only_for_kept_reply(mut self) -> Self {
        self.attempt.age = Duration::MAX;
        self
    }

    /// Returns the id and the content of the request.
    fn request(&self) -> (u64, &dyn AnyAttempt) {
        if self.supplied.indexes.is_empty() && self.supplied.origin.is_empty() {
            (ID, &self.attempt)
        } else {
            (SUPPLIED_ID, self)
        }
    }
}

impl AttemptAnswer {
    fn into_reply(self) -> Result<Vec<u8>, CallError> {
        Err(match self {
            Self::Reply(reply) => return Ok(reply),
            Self::AlreadyHandled => CallError::AlreadyHandled,
            Self::KeyReused => CallError::KeyReused,
            Self::TooOld => CallError::TooOld,
            Self::TooManyKeys => CallError::TooManyKeys,
            Self::NoStore => CallError::NoStore,
            Self::NotSaved(error) => CallError::NotSaved(error),
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::actor::request::node_link::archived;
    use crate::message::{Message, encode};
    use crate::storage::SaveError;

    /// The values must not change, because nodes of all earlier releases that have `once` send
    /// them.
    #[test]
    fn an_attempt_keeps_its_shape() {
        let pinned = [682_212_027_106_406_058, 1_267_697_400_098_526_451];
        assert_eq!([ID, Attempt::SHAPE], pinned);
    }

    #[test]
    fn an_answer_is_read_with_the_types_of_the_wire_format() {
        #[quorate::message]
        #[derive(Debug)]
        enum WireAnswer {
            Reply(Vec<u8>),
            AlreadyHandled,
            KeyReused,
            TooOld,
            TooManyKeys,
            NoStore,
            NotSaved(WireError),
        }

        #[quorate::message]
        #[derive(Debug)]
        enum WireError {
            InDoubt,
            TooLarge(u64),
            Full,
            Failed(String),
        }

        assert_eq!(WireAnswer::SHAPE, 962_421_558_487_647_644);
        let errors = [
            SaveError::InDoubt,
            SaveError::TooLarge(7),
            SaveError::Full,
            SaveError::Failed("the disk has no room".to_owned()),
        ];
        let others = [AttemptAnswer::Reply(vec![1, 2]), AttemptAnswer::NoStore];
        for answer in errors
            .map(AttemptAnswer::NotSaved)
            .into_iter()
            .chain(others)
        {
            let body = Body::from_buf(archived(|buf| encode(&answer, buf)).unwrap());
            let read = decode_reply::<WireAnswer>(&body).unwrap();
            assert_eq!(format!("{read:?}"), format!("{answer:?}"));
        }
    }

    #[test]
    fn an_attempt_of_a_durable_message_keeps_its_shape() {
        let pinned = [9_297_253_094_844_602_962, 13_700_148_353_441_761_808];
        assert_eq!([DURABLE_ID, DurableAttempt::SHAPE], pinned);
    }
}
