//! Finds the errors that ask for a retry, although an actor keeps them as the reply for a key.
//!
//! A method that has saved or sent something does not run again, even after a 429 or a 503. Code
//! that passes such an error on must not invite its own client to repeat the request for ever.

use std::cell::RefCell;

use crate::actor::request::HandlerError;

tokio::task_local! {
    static KEPT: RefCell<Vec<HandlerError>>;
}

/// Runs `code`, and also returns the final errors with the status 429 or 503 among the replies to
/// its `once` calls. An error is final if the actor keeps it for the idempotency key. To learn
/// that, each call that gets such a status sends a second request.
pub async fn with_kept_errors<F: Future>(code: F) -> (F::Output, Vec<HandlerError>) {
    let collecting = async { (code.await, KEPT.with(RefCell::take)) };
    KEPT.scope(RefCell::default(), collecting).await
}

/// Returns whether the caller runs within [`with_kept_errors`].
pub(super) fn are_wanted() -> bool {
    KEPT.try_with(|_| ()).is_ok()
}

pub(super) fn note(error: Option<&HandlerError>) {
    KEPT.with(|it| it.borrow_mut().extend(error.cloned()));
}
