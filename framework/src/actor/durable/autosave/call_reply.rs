//! [`CallReply`]: the reply of a turn that handles a durable call, on its way into the write (D11).

use crate::message::Body;
use crate::runtime::lock::Mutex;
use crate::storage::SaveError;

/// The reply so far, or else the reason why the turn must be undone. The method's port shares it.
#[derive(Default)]
pub(crate) struct CallReply(Mutex<Option<Result<Body, SaveError>>>);

impl CallReply {
    /// Takes the method's reply, unless the turn is refused already.
    pub(crate) fn set(&self, reply: Body) {
        self.0.lock().get_or_insert(Ok(reply));
    }

    /// Refuses the turn for something that its method has done, and returns the error.
    pub(crate) fn refuse(&self, deed: &str) -> SaveError {
        let error = refusal(deed);
        *self.0.lock() = Some(Err(error.clone()));
        error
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
