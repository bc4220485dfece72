//! [`CallReply`]: keeps the reply to a durable call until it is saved with the receiver's turn
//! (D11).

use crate::header::ref_name::RefName;
use crate::message::Body;
use crate::runtime::lock::Mutex;
use crate::storage::{AnyValue, SaveError};

/// The method's reply, or the reason why the turn must be undone. It is empty until either is
/// known, and is shared with the method's reply port.
pub(crate) struct CallReply {
    reply: Mutex<Option<Result<Body, SaveError>>>,
    /// The actor that gets the reply, and the value that it gets with it.
    pub(crate) caller: (RefName, Option<AnyValue>),
}

impl CallReply {
    pub(crate) fn new(caller: RefName, value: Option<AnyValue>) -> Self {
        Self {
            reply: Mutex::default(),
            caller: (caller, value),
        }
    }

    /// Stores the method's reply, unless the turn is refused already.
    pub(crate) fn set(&self, reply: Body) {
        self.reply.lock().get_or_insert(Ok(reply));
    }

    /// Marks the turn to be undone. `deed` says what the method has done that a durable call does
    /// not allow.
    pub(crate) fn refuse(&self, deed: &str) {
        *self.reply.lock() = Some(Err(refusal(deed)));
    }

    /// Returns the reply of a method that has ended. A later answer of its port is ignored.
    pub(crate) fn get(&self) -> Result<Body, SaveError> {
        let unanswered = || Err(refusal("has not answered its reply port in its turn"));
        self.reply.lock().get_or_insert_with(unanswered).clone()
    }
}

fn refusal(deed: &str) -> SaveError {
    SaveError::Refused(format!(
        "its method {deed}, but a durable call saves its turn and its reply in one write"
    ))
}
