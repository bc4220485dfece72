//! [`Route`]: takes a request apart, and gives it to the handler of its operation. Nothing here is
//! generic, so each listed method compiles only its handler.

use std::sync::Arc;
use std::time::Duration;

use axum::RequestExt as _;
use axum::body::Bytes;
use axum::extract::{Query, RawPathParams, Request};
use axum::http::{HeaderMap, HeaderValue, header};
use axum::response::Response;
use percent_encoding::percent_decode_str;
use quorate::System;
use quorate::host::{Body, EncodeError, JsonStyle, Layout, SuppliedArguments, with_short_wait};
use quorate::streams::Position;
use serde_json::Value;
use tokio::time::Instant;

use super::memory::MemoryBudget;
use super::metrics::RouteMetrics;
use super::operation::{Operation, OperationKind, RouteAnswer};
use super::problem::{Handled, HttpProblem, LoggedRoute, with_media_type};
use super::target::RouteUser;
use super::upgrade::NodeFormat;
use super::{body, events};
use crate::json_reply::{CallEnd, ReplyForm};
use crate::node::Stopping;

/// The query parameter for a token (RFC 6750), which the gateway leaves to the program's extractor.
/// It is needed because an `EventSource` cannot send headers.
const TOKEN_PARAMETER: &str = "access_token";
/// The parameter in which the common polyfills of `EventSource` send the header `Last-Event-ID`.
const LAST_ID_PARAMETER: &str = "lastEventId";

/// An operation on a running node.
pub(super) struct Route {
    pub(super) operation: Operation,
    pub(super) arguments: &'static Layout,
    pub(super) logged: LoggedRoute,
    pub(super) metrics: RouteMetrics,
    pub(super) memory: MemoryBudget,
    pub(super) system: System,
    pub(super) format: NodeFormat,
    pub(super) stopping: Stopping,
    pub(super) timeout: Duration,
    pub(super) style: JsonStyle,
}

/// A request whose user is known, and whose headers are checked.
pub(super) struct RouteCall {
    pub(super) route: Arc<Route>,
    pub(super) user: RouteUser,
    pub(super) input: RouteInput,
    /// The idempotency key to pass to the actor.
    pub(super) idempotency_key: Option<String>,
    /// The arguments that the actor does not compare when the key is repeated.
    pub(super) supplied: SuppliedArguments,
    /// The position after which a subscription begins.
    pub(super) after: Position,
}

/// The JSON from the client, and the JSON of each argument that the program supplies.
#[derive(Clone)]
pub(super) struct RouteInput {
    json: Bytes,
    pub(super) supplied: Vec<(&'static str, String)>,
}

impl Route {
    pub(super) async fn answer(
        self: Arc<Self>,
        user: Result<RouteUser, Response>,
        request: Request,
        began: Instant,
    ) -> Response {
        let mut response = match user {
            Ok(user) => {
                let answer = self.handle(user, request).await;
                answer.unwrap_or_else(|problem| problem.into_response(&self.logged))
            }
            Err(rejection) => HttpProblem::of_rejection(rejection, &self.logged).await,
        };
        self.metrics.note_answer(response.status(), began.elapsed());
        if self.operation.kind == OperationKind::Events {
            response = events::for_event_source(response);
        }
        let no_store = HeaderValue::from_static("no-store");
        (response.headers_mut()).insert(header::CACHE_CONTROL, no_store);
        response
    }

    async fn handle(self: &Arc<Self>, user: RouteUser, mut request: Request) -> RouteAnswer {
        let sent_key = self.sent_key(request.headers())?;
        let idempotency_key = sent_key.map(|it| user.target.idempotency_key(&it));
        let uncompared = match idempotency_key {
            Some(_) => self.uncompared(&mut request).await,
            None => SuppliedArguments::default(),
        };
        let (json, after, body_memory) = if self.operation.kind.is_get() {
            let (json, after) = self.read_query(&request)?;
            (json, after, None)
        } else {
            let (json, memory) = body::read(request, &self.memory).await?;
            (json, Position::NOW, memory)
        };
        let memory = self.memory.reserve_decoded(&json).await?;
        drop(body_memory);
        let supplied = self.operation.supplied.iter().map(|it| {
            let archive = (it.value)(&*user.extracted).map_err(|it| it.to_string())?;
            let json = it.layout.json_as(archive.as_bytes(), JsonStyle::default());
            Ok((it.name, json.map_err(|it| it.to_string())?))
        });
        let supplied = supplied.collect::<Result<_, String>>();
        let call = RouteCall {
            route: Arc::clone(self),
            input: RouteInput {
                json,
                supplied: supplied.map_err(HttpProblem::mistake)?,
            },
            user,
            idempotency_key,
            supplied: uncompared,
            after,
        };
        let Some(memory) = memory else {
            return with_short_wait((self.operation.handler)(call)).await;
        };
        // The decoded request outlasts a disconnection, so a task keeps its memory reserved.
        let route = Arc::clone(self);
        let task = tokio::spawn(quorate::host::erased(async move {
            let _memory = memory;
            with_short_wait((route.operation.handler)(call)).await
        }));
        (task.await).map_err(|it| HttpProblem::internal(Handled::Maybe, it.to_string()))?
    }

    /// Returns the arguments of `set`. Their values may come from the parameters of the path, and a
    /// request with other parameters is no repetition. So the actor compares those instead. They
    /// are sent without any `set` too, because the first request may have met a program with one.
    async fn uncompared(&self, request: &mut Request) -> SuppliedArguments {
        let indexes = self.operation.supplied_indexes();
        let parameters = request.extract_parts::<RawPathParams>().await;
        let values: Vec<_> = parameters.iter().flatten().map(|it| it.1).collect();
        let origin = values.join("\0");
        if (indexes.is_empty() && origin.is_empty()) || !self.format.may_skip_supplied() {
            return SuppliedArguments::default();
        }
        SuppliedArguments { indexes, origin }
    }

    /// Returns the `Idempotency-Key` without its quotes, if the operation takes one.
    fn sent_key(&self, headers: &HeaderMap) -> Result<Option<Vec<u8>>, HttpProblem> {
        let mut all = headers.get_all("idempotency-key").iter();
        let why = match (self.operation.kind, all.next().map(unquoted), all.next()) {
            (OperationKind::PostOnce, Some(key), None) if !key.is_empty() => return Ok(Some(key)),
            (OperationKind::PostOnce, None, _) if self.operation.allows_missing_key => {
                return Ok(None);
            }
            (OperationKind::PostOnce, ..) => {
                "this request needs one header `Idempotency-Key`, with a new text such as a UUID; keep that text when you repeat the request"
            }
            (OperationKind::Post, Some(_), _) => {
                "this request would run again if it were repeated, so it takes no header `Idempotency-Key`"
            }
            _ => return Ok(None),
        };
        Err(HttpProblem::new(
            400,
            "invalid_idempotency_key",
            Handled::No,
            why,
        ))
    }

    /// Returns the parameters as an object of strings, and the position of a subscription.
    fn read_query(&self, request: &Request) -> Result<(Bytes, Position), HttpProblem> {
        let is_events = self.operation.kind == OperationKind::Events;
        if self.operation.is_function || (request.uri().query().is_none() && !is_events) {
            return Ok((Bytes::from_static(b"{}"), Position::NOW));
        }
        // The parser below would replace such bytes, and so make different texts equal.
        let decoded = percent_decode_str(request.uri().query().unwrap_or_default()).decode_utf8();
        decoded.map_err(|_| HttpProblem::invalid_input("the query must be encoded as UTF-8"))?;
        let query = Query::<Vec<(String, String)>>::try_from_uri(request.uri());
        let Query(parameters) = query.map_err(|it| HttpProblem::invalid_input(it.body_text()))?;
        let is_argument = |name| self.operation.open_arguments().any(|it| it.0 == name);
        let (mut members, mut after, mut last_id) = (Vec::new(), None, None);
        for (name, text) in parameters {
            if is_events && name == "after" {
                after = Some(text);
            } else if is_events && name == LAST_ID_PARAMETER && !is_argument(LAST_ID_PARAMETER) {
                last_id = Some(text).filter(|it| !it.is_empty());
            } else if name != TOKEN_PARAMETER || is_argument(TOKEN_PARAMETER) {
                members.push(format!("{}:{}", Value::from(name), Value::from(text)));
            }
        }
        let header = request.headers().get("last-event-id");
        let header = header.filter(|it| is_events && !it.is_empty());
        let header = header.map(|it| String::from_utf8_lossy(it.as_bytes()).into_owned());
        let after = header
            .or(last_id)
            .or(after)
            .map_or(Ok(Position::NOW), |it| it.parse());
        let after = after.map_err(|it| HttpProblem::invalid_input(it.to_string()))?;
        Ok((format!("{{{}}}", members.join(",")).into(), after))
    }

    pub(super) fn read(&self, input: &RouteInput) -> Result<Body, HttpProblem> {
        Ok(self.arguments.read_json(&input.json, &input.supplied)?)
    }

    pub(super) fn print(&self, form: &ReplyForm, archive: Result<Body, EncodeError>) -> CallEnd {
        match archive {
            Ok(archive) => form.print(&archive, self.style),
            Err(error) => CallEnd::Unprinted(error.to_string()),
        }
    }

    /// Answers with the JSON of a reply, which is given in its rkyv encoding.
    pub(super) fn reply(&self, archive: Result<Body, EncodeError>) -> RouteAnswer {
        respond(self.print(&self.operation.reply, archive))
    }
}

pub(super) fn respond(end: CallEnd) -> RouteAnswer {
    Ok(with_media_type(end.into_answer()?, "application/json"))
}

/// Removes the quotes and escapes of an RFC 9651 string. An unquoted value is returned unchanged.
fn unquoted(value: &HeaderValue) -> Vec<u8> {
    let [b'"', content @ .., b'"'] = value.as_bytes() else {
        return value.as_bytes().to_vec();
    };
    let mut bytes = content.iter().copied();
    let next = || match bytes.next()? {
        b'\\' => bytes.next().or(Some(b'\\')),
        byte => Some(byte),
    };
    std::iter::from_fn(next).collect()
}
