//! Streams and subscriptions as server-sent events.

use std::convert::Infallible;
use std::future::ready;
use std::sync::Arc;
use std::time::Duration;

use axum::http::{HeaderValue, header};
use axum::response::sse::{Event, KeepAlive, Sse};
use axum::response::{IntoResponse as _, Response};
use futures_util::future::{BoxFuture, select};
use futures_util::stream::{self, BoxStream, StreamExt as _};
use quorate::host::{Body, EncodeError};
use quorate::message::Encodable;
use quorate::streams::{Position, ReplyStream, StreamError, SubscriptionError};
use quorate::{CallError, ExitReason};

use super::operation::RouteAnswer;
use super::problem::{Handled, HttpProblem, with_media_type};
use super::route::Route;
use super::write_timeout::with_write_timeout;
use crate::node::Stopping;

pub(super) const MEDIA_TYPE: &str = "text/event-stream";
/// The time after which a subscription ends, so that the extractor checks its user again.
const SUBSCRIPTION_MAX: Duration = Duration::from_mins(5);
/// The pause of an `EventSource` before it connects again.
const RETRY: Duration = Duration::from_secs(1);

/// An item of a stream or an event of a subscription, encoded with rkyv.
pub(super) type ItemArchive = Result<Body, EncodeError>;
pub(super) type StreamItems = BoxStream<'static, Result<ItemArchive, StreamError>>;
pub(super) type SubscribedEvents =
    BoxStream<'static, Result<(Position, ItemArchive), SubscriptionError>>;

/// The reply of a method that [`Routes::stream`](super::Routes::stream) can list: a
/// [`ReplyStream`], or a `Result` of one. Programs do not implement this trait.
#[diagnostic::on_unimplemented(
    message = "the method replies with `{Self}`, which is no stream",
    label = "list this method by `get`, `post` or `events`"
)]
pub trait StreamReply: Sized {
    #[doc(hidden)]
    type Item: Encodable;
    /// The reply without its stream.
    #[doc(hidden)]
    type Rest: Encodable;

    #[doc(hidden)]
    fn split(self) -> Result<ReplyStream<Self::Item>, Self::Rest>;
}

impl<T: Encodable> StreamReply for ReplyStream<T> {
    type Item = T;
    type Rest = ();

    fn split(self) -> Result<Self, ()> {
        Ok(self)
    }
}

impl<T: Encodable, E: Encodable> StreamReply for Result<ReplyStream<T>, E> {
    type Item = T;
    type Rest = Result<(), E>;

    fn split(self) -> Result<ReplyStream<T>, Self::Rest> {
        self.map_err(Err)
    }
}

/// Answers with an event for each item. The last event is `end` or `problem`.
pub(super) fn stream(route: Arc<Route>, items: StreamItems) -> Response {
    let stopping = route.stopping.clone();
    let items = items.take_until(stopping.clone());
    let events = stream::unfold(Some((route, items)), async |open| {
        let (route, mut items) = open?;
        let json = match items.next().await {
            Some(item) => item
                .map_err(|it| cut_off(&it))
                .and_then(|it| route.item(it)),
            None if items.take_result().is_some() => {
                let why = "the stream is cut off, because its node stops";
                Err(HttpProblem::new(503, "unavailable", Handled::Yes, why))
            }
            None => return Some((Event::default().event("end").data("null"), None)),
        };
        Some(match json {
            Ok(json) => (Event::default().data(json), Some((route, items))),
            Err(problem) => (route.problem_event(problem), None),
        })
    });
    respond(events.boxed(), stopping)
}

/// Answers with the events of a subscription, once that has begun.
pub(super) async fn subscription(
    route: Arc<Route>,
    begin: BoxFuture<'_, Result<(Position, SubscribedEvents), SubscriptionError>>,
) -> RouteAnswer {
    let (position, events) = tokio::select! {
        biased;
        () = route.stopping.clone() => return Ok(try_again(RETRY)),
        begun = tokio::time::timeout(route.timeout, begin) => begun.map_err(|_| CallError::Timeout)??,
    };
    // Send the starting position as an id. Otherwise a client that reconnects before its first
    // event would start at a later position, and miss events.
    let first = Event::default().event("begin").id(position.to_string());
    let first = first.retry(RETRY).data(format!("\"{position}\""));
    let stopping = route.stopping.clone();
    let end = select(
        stopping.clone(),
        Box::pin(tokio::time::sleep(SUBSCRIPTION_MAX)),
    );
    let events = stream::unfold(Some((route, events)), async |open| {
        let (route, mut events) = open?;
        let event = events.next().await?.map_err(HttpProblem::from);
        Some(
            match event.and_then(|(position, it)| Ok((position, route.item(it)?))) {
                Ok((position, json)) => {
                    let event = Event::default().id(position.to_string()).data(json);
                    (event, Some((route, events)))
                }
                Err(problem) => (route.problem_event(problem), None),
            },
        )
    });
    Ok(respond(
        stream::once(ready(first))
            .chain(events.take_until(end))
            .boxed(),
        stopping,
    ))
}

/// Turns a temporary failure into an empty event stream that asks the client to reconnect. After an
/// error status, an `EventSource` would give up for ever.
pub(super) fn for_event_source(response: Response) -> Response {
    if !matches!(response.status().as_u16(), 429 | 503 | 504) {
        return response;
    }
    let pause = response.headers().get(header::RETRY_AFTER);
    let seconds = pause.and_then(|it| it.to_str().ok()?.parse::<u32>().ok());
    try_again(RETRY.max(Duration::from_secs(seconds.unwrap_or(0).into())))
}

fn try_again(pause: Duration) -> Response {
    with_media_type(format!("retry: {}\n\n", pause.as_millis()), MEDIA_TYPE)
}

fn respond(events: BoxStream<'static, Event>, stopping: Stopping) -> Response {
    let events = Sse::new(events.map(Ok::<_, Infallible>));
    let mut response = events.keep_alive(KeepAlive::default()).into_response();
    let headers = response.headers_mut();
    // Without this header, nginx holds events back until its buffer is full.
    headers.insert("x-accel-buffering", HeaderValue::from_static("no"));
    // A client that has stopped reading would otherwise keep an idle connection after the end.
    headers.insert(header::CONNECTION, HeaderValue::from_static("close"));
    response.map(|body| with_write_timeout(body, stopping))
}

fn cut_off(error: &StreamError) -> HttpProblem {
    match error {
        StreamError::TooMany => {
            HttpProblem::new(503, "unavailable", Handled::Yes, error.to_string())
        }
        StreamError::Failed(_) | StreamError::Interrupted(ExitReason::Panic { .. }) => {
            HttpProblem::internal(Handled::Yes, error.to_string())
        }
        _ => HttpProblem::in_doubt(error.to_string()),
    }
}

impl Route {
    fn item(&self, archive: ItemArchive) -> Result<String, HttpProblem> {
        let form = self.operation.item.as_ref();
        let form = form.expect("each operation with events has their type");
        self.print(form, archive).into_answer()
    }

    fn problem_event(&self, problem: HttpProblem) -> Event {
        let json = problem.into_json(&self.logged);
        Event::default().event("problem").data(json)
    }
}
