//! [`HttpProblem`]: problem details by RFC 9457, which say whether the call was handled.
//!
//! The text of an internal failure may contain paths, addresses or a panic message, so it goes only
//! to the log.

use axum::body::{Body, to_bytes};
use axum::http::{HeaderValue, StatusCode, header};
use axum::response::Response;
use quorate::durable::SaveError;
use quorate::host::{FailedCall, JsonError, LogLimiter};
use quorate::streams::SubscriptionError;
use quorate::{CallError, ExitReason, HandlerError};
use serde::Serialize;
use serde_json::value::RawValue;

use crate::json_reply::{CallEnd, REFUSED_ARGUMENTS, StorageFault};
use crate::os::random;

pub(super) const MEDIA_TYPE: &str = "application/problem+json";
/// The longest text of an extractor's rejection that becomes the `detail` of a problem.
const REJECTION_BYTES_MAX: usize = 4 << 10;
/// The failures of one route in each 10 s that are all logged.
const LOGGED_IN_FULL: u64 = 8;

/// Whether the actor has handled the request. With an idempotency key, `Yes` says that this answer
/// is final.
#[derive(Clone, Copy, PartialEq, Eq, Serialize)]
#[serde(rename_all = "lowercase")]
pub(super) enum Handled {
    No,
    Maybe,
    Yes,
}

/// An error response. It is boxed to keep the `Result`s in the handling of a request small.
pub(super) struct HttpProblem(Box<Details>);

#[derive(Serialize)]
struct Details {
    title: &'static str,
    status: u16,
    code: &'static str,
    handled: Handled,
    detail: String,
    #[serde(skip_serializing_if = "Option::is_none")]
    instance: Option<String>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pointer: Option<String>,
    #[serde(skip_serializing_if = "Option::is_none")]
    error: Option<Box<RawValue>>,
    /// Whether `detail` is only for the log.
    #[serde(skip)]
    is_private: bool,
    /// Whether a method may have run, and put its data into `detail`.
    #[serde(skip)]
    may_have_data: bool,
}

/// The facts about a route that are needed to log its failures.
pub(super) struct LoggedRoute {
    path: String,
    /// Whether some actors of the route's name must keep their data in certain regions. The text of
    /// a failure may then contain data that must stay out of this node's log (J4).
    is_confined: bool,
    /// These count apart, so that a flood of temporary failures hides no fault of the program.
    temporary: LogLimiter,
    others: LogLimiter,
}

impl LoggedRoute {
    pub(super) fn new(path: String, is_confined: bool) -> Self {
        Self {
            path,
            is_confined,
            temporary: LogLimiter::in_full(LOGGED_IN_FULL),
            others: LogLimiter::in_full(LOGGED_IN_FULL),
        }
    }

    /// Logs a failure and returns its id, unless it is one of a flood.
    fn log(&self, failure: &Details) -> Option<String> {
        let last_10s = match failure.status {
            503 | 504 => self.temporary.count(),
            _ => self.others.count(),
        }?;
        let id = format!("{:016x}", random::u64());
        let is_shown = !(self.is_confined && failure.may_have_data);
        tracing::warn!(
            target: "quorate::gateway",
            id,
            route = self.path,
            status = failure.status,
            last_10s,
            error = if is_shown { &failure.detail } else { "(confined)" },
            "a request of HTTP has failed"
        );
        Some(id)
    }
}

impl HttpProblem {
    pub(super) fn new(
        status: u16,
        code: &'static str,
        handled: Handled,
        detail: impl Into<String>,
    ) -> Self {
        Self(Box::new(Details {
            title: status_code(status).canonical_reason().unwrap_or("Error"),
            status,
            code,
            handled,
            detail: detail.into(),
            instance: None,
            pointer: None,
            error: None,
            is_private: false,
            may_have_data: handled != Handled::No,
        }))
    }

    fn private(status: u16, code: &'static str, handled: Handled, why: impl Into<String>) -> Self {
        let mut problem = Self::new(status, code, handled, why);
        problem.0.is_private = true;
        problem
    }

    pub(super) fn internal(handled: Handled, why: impl Into<String>) -> Self {
        Self::private(500, "internal", handled, why)
    }

    /// Describes a mistake of the program that shows only in a request.
    pub(super) fn mistake(why: impl Into<String>) -> Self {
        Self::internal(Handled::No, why)
    }

    pub(super) fn invalid_input(why: impl Into<String>) -> Self {
        Self::new(400, "invalid_input", Handled::No, why)
    }

    pub(super) fn in_doubt(why: impl Into<String>) -> Self {
        Self::private(504, "in_doubt", Handled::Maybe, why)
    }

    /// Describes a turn with a change that can never be saved.
    fn not_saved(handled: Handled, why: String) -> Self {
        Self::private(500, "not_saved", handled, why).with_data()
    }

    /// Notes that the method has run, although the request may count as not handled.
    fn with_data(mut self) -> Self {
        self.0.may_have_data = true;
        self
    }

    /// Describes an error that a method or a function has returned. Only 4xx and 503 keep their
    /// status. All others become 500, because a 504 would tell the client to repeat the call, as
    /// 429 and 503 do.
    pub(super) fn returned(error: &HandlerError, handled: Handled) -> Self {
        let text = error.to_string();
        match error.status() {
            status @ 400..500 if !error.is_private() => Self::new(status, "refused", handled, text),
            status @ 400..500 => Self::private(status, "refused", handled, text),
            // Do not make this text private. Private texts are logged, and logging each of these
            // refusals would add to the overload.
            503 if error.is_busy() => Self::new(503, "unavailable", handled, text),
            503 => Self::private(503, "unavailable", handled, text),
            _ => Self::internal(handled, text),
        }
    }

    pub(super) fn with_handled(mut self, handled: Handled) -> Self {
        self.0.handled = handled;
        self
    }

    /// Returns the JSON for a client. A private `detail` is logged under a random id, and the
    /// client gets only that id.
    pub(super) fn into_json(self, route: &LoggedRoute) -> String {
        let mut details = self.0;
        if details.is_private {
            let id = route.log(&details);
            details.detail = match &id {
                Some(id) => {
                    format!("the request has failed; the server's log has the reason under {id}")
                }
                None => {
                    "the request has failed like many others; the server's log has some of them"
                        .to_owned()
                }
            };
            details.instance = id.map(|id| format!("urn:quorate:problem:{id}"));
        }
        serde_json::to_string(&details).expect("texts and numbers have JSON")
    }

    pub(super) fn into_response(self, route: &LoggedRoute) -> Response {
        let (status, handled) = (self.0.status, self.0.handled);
        let mut response = with_media_type(self.into_json(route), MEDIA_TYPE);
        *response.status_mut() = status_code(status);
        if status == 503 && handled == Handled::No {
            response.headers_mut().insert(header::RETRY_AFTER, 1.into());
        }
        response
    }

    /// Converts an extractor's rejection into problem details, and keeps its headers. A
    /// redirection, or a response that is not plain text, is returned unchanged.
    pub(super) async fn of_rejection(rejection: Response, route: &LoggedRoute) -> Response {
        let (status, media_type) = (
            rejection.status().as_u16(),
            rejection.headers().get(header::CONTENT_TYPE),
        );
        if status < 400 || media_type.is_some_and(|it| !it.as_bytes().starts_with(b"text/plain")) {
            return rejection;
        }
        let (mut head, text) = rejection.into_parts();
        let text = to_bytes(text, REJECTION_BYTES_MAX)
            .await
            .unwrap_or_default();
        let mut problem = Self::new(
            status,
            "rejected",
            Handled::No,
            String::from_utf8_lossy(&text),
        );
        problem.0.is_private = status >= 500;
        let (own, body) = problem.into_response(route).into_parts();
        head.headers.remove(header::CONTENT_LENGTH);
        head.headers.extend(own.headers);
        Response::from_parts(head, body)
    }
}

impl CallEnd {
    /// Returns the JSON of the reply, or the problem that takes its place.
    pub(super) fn into_answer(self) -> Result<String, HttpProblem> {
        Err(match self {
            Self::Value(json) => return Ok(json),
            Self::Error(json) => {
                let why = "the method has returned an error, which is in `error`";
                let mut problem = HttpProblem::new(409, "error", Handled::Yes, why);
                problem.0.error = RawValue::from_string(json).ok();
                problem
            }
            Self::Handler(error) => HttpProblem::returned(&error, Handled::Yes),
            Self::Storage(why, StorageFault::Transient) => HttpProblem::in_doubt(why),
            Self::Storage(why, StorageFault::TooLarge) => {
                HttpProblem::private(413, "too_large", Handled::Yes, why)
            }
            Self::Storage(why, StorageFault::Refused) => HttpProblem::not_saved(Handled::Yes, why),
            Self::Storage(why, StorageFault::Blocked) => {
                HttpProblem::private(503, "unavailable", Handled::Yes, why)
            }
            Self::Storage(why, StorageFault::Unreadable) => {
                HttpProblem::internal(Handled::Yes, why)
            }
            Self::Unprinted(why) => HttpProblem::internal(Handled::Yes, why),
            Self::RefusedArguments => HttpProblem::invalid_input(REFUSED_ARGUMENTS),
            Self::Failed(failed) => failed.into(),
        })
    }
}

impl From<FailedCall> for HttpProblem {
    fn from(failed: FailedCall) -> Self {
        let text = failed.error.to_string();
        match failed.error {
            error if failed.may_have_been_handled => error.into(),
            // A start that has failed may always fail, so this invites no repetition.
            CallError::Exited(ExitReason::Panic { .. } | ExitReason::Error(_)) => {
                Self::internal(Handled::No, text).with_data()
            }
            CallError::Exited(_) => {
                Self::private(503, "unavailable", Handled::No, text).with_data()
            }
            error => error.into(),
        }
    }
}

impl From<CallError> for HttpProblem {
    fn from(error: CallError) -> Self {
        use Handled::{Maybe, No, Yes};
        let text = error.to_string();
        match error {
            CallError::KeyReused => {
                let why = "an earlier request with this key has been handled, and had another route or other arguments";
                Self::new(422, "key_reused", No, why)
            }
            CallError::TooManyKeys => {
                let why = "the actor has too many idempotency keys; try again later";
                Self::new(429, "too_many_keys", No, why)
            }
            CallError::AlreadyHandled => {
                let why = "the request was handled before, and its reply was not kept";
                Self::new(409, "already_handled", Yes, why)
            }
            CallError::NotFound => Self::new(404, "not_found", No, "the key does not exist"),
            CallError::TooLong { .. } | CallError::NotSaved(SaveError::TooLarge(_)) => {
                Self::new(413, "too_large", No, text)
            }
            CallError::NotSaved(SaveError::Refused(_)) => Self::not_saved(No, text),
            CallError::NotSaved(SaveError::Incomplete(_)) => Self::not_saved(Yes, text),
            CallError::NotSaved(SaveError::Blocked(_)) => {
                Self::private(503, "unavailable", No, text).with_data()
            }
            CallError::Busy | CallError::Full => Self::new(503, "unavailable", No, text),
            _ if !error.may_have_been_handled() => Self::private(503, "unavailable", No, text),
            CallError::Exited(ExitReason::Panic { .. } | ExitReason::Error(_)) => {
                Self::internal(Maybe, text)
            }
            CallError::Timeout
            | CallError::Deadlock { .. }
            | CallError::Exited(_)
            | CallError::Overloaded
            | CallError::NodeDown
            | CallError::LeaseExpired
            | CallError::NotSaved(_) => Self::in_doubt(text),
            _ => Self::internal(Maybe, text),
        }
    }
}

impl From<SubscriptionError> for HttpProblem {
    fn from(error: SubscriptionError) -> Self {
        match error {
            SubscriptionError::Pruned { .. } => {
                Self::new(410, "pruned", Handled::Yes, error.to_string())
            }
            SubscriptionError::Replaced => {
                Self::new(410, "replaced", Handled::Yes, error.to_string())
            }
            SubscriptionError::Failed(error) => error.into(),
            error => Self::returned(&error.into(), Handled::Yes),
        }
    }
}

impl From<JsonError> for HttpProblem {
    fn from(error: JsonError) -> Self {
        let mut problem = if error.is_too_large {
            Self::new(413, "too_large", Handled::No, error.to_string())
        } else {
            Self::invalid_input(error.to_string())
        };
        problem.0.pointer = Some(error.pointer);
        problem
    }
}

pub(super) fn with_media_type(text: String, media_type: &'static str) -> Response {
    let mut response = Response::new(Body::from(text));
    let media_type = HeaderValue::from_static(media_type);
    (response.headers_mut()).insert(header::CONTENT_TYPE, media_type);
    response
}

fn status_code(status: u16) -> StatusCode {
    StatusCode::from_u16(status).unwrap_or(StatusCode::INTERNAL_SERVER_ERROR)
}
