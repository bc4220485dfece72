//! [`CallReply`]: keeps the reply to a durable call until it is saved with the receiver's turn
//! (D11).

use crate::message::Body;
use crate::runtime::lock::Mutex;
use crate::storage::SaveError;

/// The method's reply, or the reason why the turn must be undone. It is empty until either is
/// known, and is shared with the method's reply port.
#[derive(Default)]
pub(crate) struct CallReply(Mutex<Option<Result<Body, SaveError>>>);

impl CallReply {
    /// Stores the method's reply, unless the turn is refused already.
    pub(crate) fn set(&self, reply: Body) {
        self.0.lock().get_or_insert(Ok(reply));
    }

    /// Marks the turn to be undone. `deed` says what the method has done that a durable call does
    /// not allow.
    pub(crate) fn refuse(&self, deed: &str) {
        *self.0.lock() = Some(Err(refusal(deed)));
    }

    /// Returns the reply of a method that has ended. A later answer of its port is ignored.
    pub(crate) fn get(&self) -> Result<Body, SaveError> {
        let unanswered = || Err(refusal("has not answered its reply port in its turn"));
        self.0.lock().get_or_insert_with(unanswered).clone()
    }
}

fn refusal(deed: &str) -> SaveError {
    SaveError::Failed(format!(
        "its method {deed}, but a durable call saves its turn and its reply in one write"
    ))
}
