//! [`HandlerError`]: any error as a reply.

use std::any::Any;
use std::error::Error;
use std::fmt;
#[cfg(feature = "axum")]
use std::hash::{BuildHasher as _, RandomState};

use crate::durable::ReadError;
use crate::runtime::private_text::PrivateText;
use crate::storage::SaveError;
use crate::upgrade::{is_busy_text, quotes_panic};

/// The pause that a refused client is asked to make.
#[cfg(feature = "axum")]
const RETRY_AFTER_SECONDS: u16 = 1;
/// An invisible character that is put before a private text, which must not appear in an HTTP
/// response. A separate field is not used, because it would change how this type is encoded between
/// nodes.
const PRIVATE: char = '\u{2063}';
/// The mark of an error that was made of `CallError::Busy`. It is invisible too.
const BUSY: char = '\u{2064}';
/// The text that stands for an error of an unknown type.
pub(crate) const NOT_SHOWN: &str = "not shown; return a `HandlerError` to see it here";

/// Any error, reduced to its text and an HTTP status code. It can be a reply, also to another node.
///
/// `?` converts any error into a `HandlerError`. So a method that both saves and calls needs no
/// error type of its own. With the feature `axum`, a route can return it too. Like `anyhow::Error`,
/// it does not implement [`Error`] itself.
///
/// An HTTP response has the text of [`new`](Self::new), or that of a refused call, save, read or
/// subscription. It has no other text that came by `?`, and none of a panic, a failed actor or a
/// store. The response has an id instead, under which the text is logged.
///
/// | Error | Status |
/// | --- | --- |
/// | [`CallError::KeyTooLong`], [`InvalidPosition`] | 400 |
/// | [`SubscriptionError::Refused`] | 403 |
/// | [`CallError::NotFound`], [`NotFound`] | 404 |
/// | [`CallError::AlreadyHandled`], [`CallError::TooOld`] | 409 |
/// | [`SubscriptionError::Pruned`], [`SubscriptionError::Replaced`] | 410 |
/// | [`CallError::TooLong`], [`SaveError::TooLarge`] | 413 |
/// | [`CallError::KeyReused`] | 422 |
/// | [`CallError::TooManyKeys`] | 429 |
/// | a panic, [`ReadError::Unreadable`], [`CallError::UnsavedTurn`], `AnyMember` | 500 |
/// | [`SaveError::Refused`], [`SaveError::Incomplete`] | 500 |
/// | [`CallError::SelfCall`], `NoStore`, `ReplyTooLong` | 500 |
/// | [`CallError::Busy`] | 503, with `Retry-After: 1` |
/// | any other | 503 |
///
/// [`CallError::AlreadyHandled`]: crate::CallError::AlreadyHandled
/// [`CallError::Busy`]: crate::CallError::Busy
/// [`CallError::KeyReused`]: crate::CallError::KeyReused
/// [`CallError::KeyTooLong`]: crate::CallError::KeyTooLong
/// [`CallError::NotFound`]: crate::CallError::NotFound
/// [`CallError::SelfCall`]: crate::CallError::SelfCall
/// [`CallError::TooLong`]: crate::CallError::TooLong
/// [`CallError::TooManyKeys`]: crate::CallError::TooManyKeys
/// [`CallError::TooOld`]: crate::CallError::TooOld
/// [`CallError::UnsavedTurn`]: crate::CallError::UnsavedTurn
/// [`InvalidPosition`]: crate::streams::InvalidPosition
/// [`NotFound`]: crate::durable::NotFound
/// [`SubscriptionError::Pruned`]: crate::streams::SubscriptionError::Pruned
/// [`SubscriptionError::Refused`]: crate::streams::SubscriptionError::Refused
/// [`SubscriptionError::Replaced`]: crate::streams::SubscriptionError::Replaced
///
/// ```
/// use quorate::{CallError, HandlerError};
///
/// fn check(cents: u64) -> Result<(), HandlerError> {
///     match cents {
///         0 => Err(HandlerError::new(400, "a payment of nothing")),
///         _ => Err(CallError::KeyReused)?,
///     }
/// }
/// assert_eq!([0, 5].map(|cents| check(cents).unwrap_err().status()), [400, 422]);
/// ```
#[quorate::message]
#[derive(Clone, Eq)]
pub struct HandlerError {
    status: u16,
    #[message(private)]
    text: String,
}

impl HandlerError {
    /// Creates an error of the program.
    pub fn new(status: u16, text: impl Into<String>) -> Self {
        let text = text.into();
        Self { status, text }
    }

    /// Returns the status code.
    pub fn status(&self) -> u16 {
        self.status
    }

    /// Creates an error whose text is only for operators.
    #[doc(hidden)]
    pub fn private(status: u16, text: &str) -> Self {
        Self::new(status, format!("{PRIVATE}{text}"))
    }

    pub(crate) fn busy(status: u16, text: &str) -> Self {
        Self::new(status, format!("{BUSY}{text}"))
    }

    /// Returns whether an overloaded node has refused a call, so that a client should try again.
    #[doc(hidden)]
    pub fn is_busy(&self) -> bool {
        self.text.starts_with(BUSY) || is_busy_text(&self.text)
    }

    /// Returns whether the text is only for operators.
    #[doc(hidden)]
    pub fn is_private(&self) -> bool {
        self.text.starts_with(PRIVATE) || quotes_panic(&self.text)
    }

    fn unmarked_text(&self) -> &str {
        self.text.trim_start_matches([PRIVATE, BUSY])
    }
}

impl PartialEq for HandlerError {
    fn eq(&self, other: &Self) -> bool {
        (self.status, self.unmarked_text()) == (other.status, other.unmarked_text())
    }
}

impl fmt::Debug for HandlerError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        (f.debug_struct("HandlerError"))
            .field("status", &self.status)
            .field("text", &self.unmarked_text())
            .finish()
    }
}

impl From<HandlerError> for Box<dyn Error + Send + Sync> {
    fn from(error: HandlerError) -> Self {
        error.to_string().into()
    }
}

impl From<HandlerError> for Box<dyn Error> {
    fn from(error: HandlerError) -> Self {
        error.to_string().into()
    }
}

#[cfg(feature = "axum")]
impl axum_core::response::IntoResponse for HandlerError {
    fn into_response(self) -> axum_core::response::Response {
        let status = http::StatusCode::from_u16(self.status);
        let status = status.unwrap_or(http::StatusCode::INTERNAL_SERVER_ERROR);
        if self.is_private() {
            let id = format!("{:016x}", RandomState::new().hash_one(()));
            let error = self.to_string();
            tracing::warn!(id, error, "a request of HTTP has failed");
            let text =
                format!("the request has failed; the server's log has the reason under {id}");
            return (status, text).into_response();
        }
        let mut response = (status, self.to_string()).into_response();
        if self.is_busy() {
            (response.headers_mut()).insert(http::header::RETRY_AFTER, RETRY_AFTER_SECONDS.into());
        }
        response
    }
}

impl fmt::Display for HandlerError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self.text.strip_prefix(PRIVATE) {
            Some(text) => write!(f, "{}", PrivateText(text)),
            None => f.write_str(self.unmarked_text()),
        }
    }
}

/// Returns the text of a method's error, if its type is one whose text may leave the node.
pub(crate) fn known_text(error: &dyn Any) -> Option<String> {
    fn text<E: fmt::Display + 'static>(error: &dyn Any) -> Option<String> {
        error.downcast_ref::<E>().map(E::to_string)
    }
    let texts = [
        text::<HandlerError>,
        text::<SaveError>,
        text::<ReadError>,
        text::<String>,
    ];
    texts.iter().find_map(|text| text(error))
}

#[cfg(all(test, feature = "axum"))]
mod tests {
    use axum_core::response::IntoResponse as _;

    use super::*;
    use crate::actor::request::CallError;

    #[test]
    fn a_route_answers_with_the_status_of_its_error() {
        let errors = [
            CallError::TooManyKeys.into(),
            SaveError::TooLarge(1).into(),
            CallError::Timeout.into(),
            HandlerError::new(7, "no status of HTTP"),
        ];
        let statuses = errors.map(|error| error.into_response().status().as_u16());
        assert_eq!(statuses, [429, 413, 503, 500]);
    }

    #[test]
    fn only_a_refused_call_asks_its_client_to_retry() {
        let answer = |error: CallError| HandlerError::from(error).into_response();
        let [busy, timeout] = [CallError::Busy, CallError::Timeout].map(answer);
        assert_eq!(busy.status(), 503);
        assert_eq!(busy.headers()["retry-after"], "1");
        assert!(!timeout.headers().contains_key("retry-after"));
        let wrapped = HandlerError::from(std::io::Error::other(CallError::Busy));
        assert!(wrapped.is_busy());
    }
}
