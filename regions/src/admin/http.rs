//! The paths of the HTTP server.

use axum::Router;
use axum::extract::{Query, State};
use axum::http::{StatusCode, header};
use axum::response::{IntoResponse, Response};
use axum::routing::{MethodRouter, get, post};
use quorate::{ActorRef, CallError};
use serde::Deserialize;

use crate::config::AdminConfig;

use super::inspector::{self, Inspector};
use super::node::{ASK_TIMEOUT, AdminNode, AdminReply, DRAIN_TIMEOUT, metrics, no_answer};
use super::state::StateRequest;

/// The live page: its path, its type and its text.
const PAGE: [(&str, &str, &str); 3] = [
    ("/", "text/html", include_str!("page/index.html")),
    ("/page.css", "text/css", include_str!("page/page.css")),
    ("/page.js", "text/javascript", include_str!("page/page.js")),
];
/// Lets the live page ask this node only.
const PAGE_POLICY: &str = "default-src 'self'; img-src 'self' data:; frame-ancestors 'none'";
const JSON: &str = "application/json";
const TEXT: &str = "text/plain; charset=utf-8";
const METRICS: &str = "text/plain; version=0.0.4; charset=utf-8";

/// The node that a request has reached.
type Asked = State<AdminNode>;

/// Returns the paths that anybody may ask, and the others.
pub(super) fn routes(config: &AdminConfig) -> (Router<AdminNode>, Router<AdminNode>) {
    let ready = async |node: Asked| respond(TEXT, node.ready());
    let mut open = Router::new()
        .route("/live", get("live\n"))
        .route("/ready", get(ready));
    for (path, kind, text) in PAGE {
        let headers = [
            (header::CONTENT_TYPE, kind),
            (header::CONTENT_SECURITY_POLICY, PAGE_POLICY),
            (header::CACHE_CONTROL, "no-cache"),
        ];
        open = open.route(path, get(move || async move { (headers, text) }));
    }
    let mut guarded = questions();
    for (path, change) in changes() {
        guarded = guarded.route(
            path,
            if config.write {
                change
            } else {
                post(read_only)
            },
        );
    }
    // States are users' data. Neither a local process without a token nor a monitoring system with
    // a read-only token may see them.
    let shows_states = config.write && config.token_file.is_some();
    let lookup = if shows_states {
        get(state)
    } else {
        get(no_states)
    };
    (open, guarded.route("/state", lookup))
}

async fn state(node: Asked, Query(NamedKey { name, key }): Query<NamedKey>) -> Response {
    let answer = respond(
        JSON,
        node.state(&name, key.as_deref(), StateRequest::Show).await,
    );
    ([(header::CACHE_CONTROL, "no-store")], answer).into_response()
}

/// Returns the paths that change nothing.
fn questions() -> Router<AdminNode> {
    Router::new()
        .route(
            "/may-stop",
            get(async |node: Asked| respond(TEXT, node.may_stop().await)),
        )
        .route(
            "/status",
            get(async |node: Asked| respond(JSON, node.status().await)),
        )
        .route(
            "/records",
            get(async |node: Asked| respond(JSON, node.records().await)),
        )
        .route(
            "/moves",
            get(async |node: Asked, Query(Named { name })| respond(JSON, node.moves(name).await)),
        )
        .route(
            "/plan",
            get(async |node: Asked, Query(Lost { without })| {
                respond(JSON, node.plan(without).await)
            }),
        )
        .route(
            "/tree",
            get(async |node: Asked, about: Query<About>| {
                let other = async |it: ActorRef<Inspector>| it.tree().timeout(ASK_TIMEOUT).await;
                respond(JSON, about.ask(&node, node.tree(), other).await)
            }),
        )
        .route(
            "/metrics",
            get(async |node: Asked, about: Query<About>| {
                let other = async |it: ActorRef<Inspector>| it.metrics().timeout(ASK_TIMEOUT).await;
                respond(METRICS, about.ask(&node, async { metrics() }, other).await)
            }),
        )
}

/// Returns the paths that need `write = true`.
fn changes() -> Vec<(&'static str, MethodRouter<AdminNode>)> {
    vec![
        (
            "/drain",
            post(
                async |node: Asked, about: Query<About>, Query(Forced { force })| {
                    let other = async move |it| inspector::drain(&it, force, DRAIN_TIMEOUT).await;
                    respond(TEXT, about.ask(&node, node.drain(force), other).await)
                },
            ),
        ),
        (
            "/hand-off",
            post(async |node: Asked, Query(Transfer { name, region })| {
                respond(TEXT, node.hand_off(name, region.unwrap_or_default()).await)
            }),
        ),
        (
            "/retire",
            post(async |node: Asked, Query(Named { name })| {
                respond(TEXT, node.retire(name.unwrap_or_default()).await)
            }),
        ),
    ]
}

fn respond(kind: &'static str, answer: AdminReply) -> Response {
    match answer {
        Ok(text) => ([(header::CONTENT_TYPE, kind)], text).into_response(),
        Err((code, why)) => {
            let code = StatusCode::from_u16(code).unwrap_or(StatusCode::BAD_GATEWAY);
            (code, why + "\n").into_response()
        }
    }
}

/// The name of a singleton.
#[derive(Deserialize)]
struct Named {
    name: Option<String>,
}

/// A keyed actor, a child of a cluster supervisor, or a singleton.
#[derive(Deserialize)]
struct NamedKey {
    name: String,
    key: Option<String>,
}

/// A region or a node that would be lost.
#[derive(Deserialize)]
struct Lost {
    without: String,
}

/// The node that a request is about; by default the one that is asked.
#[derive(Deserialize)]
struct About {
    node: Option<String>,
}

impl About {
    /// Awaits the `own` answer of the asked node, unless the request is about an `other` one.
    async fn ask(
        &self,
        asked: &AdminNode,
        own: impl Future<Output = AdminReply>,
        other: impl AsyncFnOnce(ActorRef<Inspector>) -> Result<AdminReply, CallError>,
    ) -> AdminReply {
        if let Some(node) = &self.node
            && let Some(inspector) = asked.inspector_of(node).await?
        {
            return other(inspector).await.map_err(|error| no_answer(&error))?;
        }
        own.await
    }
}

/// Whether a drain may end singletons.
#[derive(Deserialize)]
struct Forced {
    #[serde(default)]
    force: bool,
}

/// A singleton that is handed over, and its new region; by default the first home region.
#[derive(Deserialize)]
struct Transfer {
    name: String,
    region: Option<String>,
}

async fn read_only() -> (StatusCode, &'static str) {
    let why = "this node answers questions only; write `write = true` and a token_file in [admin] to allow changes\n";
    (StatusCode::FORBIDDEN, why)
}

async fn no_states() -> (StatusCode, &'static str) {
    let why = "this node shows no saved states over HTTP; use `quorate state`, or set `write = true` and a token_file in [admin]\n";
    (StatusCode::FORBIDDEN, why)
}
