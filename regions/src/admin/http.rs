//! The paths of the HTTP server.

use axum::Router;
use axum::extract::{Query, State};
use axum::http::{StatusCode, header};
use axum::response::{IntoResponse, Response};
use axum::routing::{get, post};
use quorate::{ActorRef, CallError};
use serde::Deserialize;

use super::inspector::{self, Inspector};
use super::node::{self, ASK_TIMEOUT, AdminNode, AdminReply, DRAIN_TIMEOUT, no_answer};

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

/// Returns the paths that anybody may ask, and the others. Requests may change the cluster if they
/// `may_write`.
pub(super) fn routes(may_write: bool) -> (Router<AdminNode>, Router<AdminNode>) {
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
    let guarded = Router::new()
        .route("/may-stop", get(may_stop))
        .route("/status", get(status))
        .route("/moves", get(moves))
        .route("/plan", get(plan))
        .route("/tree", get(tree))
        .route("/metrics", get(metrics));
    let guarded = if may_write {
        guarded
            .route("/drain", post(drain))
            .route("/hand-off", post(hand_off))
            .route("/retire", post(retire))
    } else {
        guarded
            .route("/drain", post(read_only))
            .route("/hand-off", post(read_only))
            .route("/retire", post(read_only))
    };
    (open, guarded)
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

async fn ready(State(node): State<AdminNode>) -> Response {
    respond(TEXT, node.ready())
}

async fn may_stop(State(node): State<AdminNode>) -> Response {
    respond(TEXT, node.may_stop().await)
}

async fn status(State(node): State<AdminNode>) -> Response {
    respond(JSON, node.status().await)
}

/// The name of a singleton.
#[derive(Deserialize)]
struct Named {
    name: Option<String>,
}

async fn moves(State(node): State<AdminNode>, Query(of): Query<Named>) -> Response {
    respond(JSON, node.moves(of.name).await)
}

/// A region or a node that would be lost.
#[derive(Deserialize)]
struct Lost {
    without: String,
}

async fn plan(State(node): State<AdminNode>, Query(lost): Query<Lost>) -> Response {
    respond(JSON, node.plan(lost.without).await)
}

/// The node that a request is about; by default the one that is asked.
#[derive(Deserialize)]
struct About {
    node: Option<String>,
}

impl About {
    /// Asks the other node, if the request is about one.
    async fn ask(
        self,
        asked: &AdminNode,
        question: impl AsyncFnOnce(&ActorRef<Inspector>) -> Result<AdminReply, CallError>,
    ) -> Option<AdminReply> {
        match asked.inspector_of(&self.node?).await {
            Ok(None) => None,
            Ok(Some(other)) => {
                let answer = question(&other).await;
                Some(answer.unwrap_or_else(|error| Err(no_answer(&error))))
            }
            Err(why) => Some(Err(why)),
        }
    }
}

async fn tree(State(node): State<AdminNode>, Query(about): Query<About>) -> Response {
    let other = about.ask(&node, async |it| it.tree().timeout(ASK_TIMEOUT).await);
    let answer = match other.await {
        Some(answer) => answer,
        None => node.tree().await,
    };
    respond(JSON, answer)
}

async fn metrics(State(node): State<AdminNode>, Query(about): Query<About>) -> Response {
    let other = about.ask(&node, async |it| it.metrics().timeout(ASK_TIMEOUT).await);
    respond(METRICS, other.await.unwrap_or_else(node::metrics))
}

/// Whether a drain may end singletons.
#[derive(Deserialize)]
struct Forced {
    #[serde(default)]
    force: bool,
}

async fn drain(
    State(node): State<AdminNode>,
    Query(about): Query<About>,
    Query(Forced { force }): Query<Forced>,
) -> Response {
    let other = about.ask(&node, async move |it| {
        inspector::drain(it, force, DRAIN_TIMEOUT).await
    });
    let answer = match other.await {
        Some(answer) => answer,
        None => node.drain(force).await,
    };
    respond(TEXT, answer)
}

/// A singleton that is handed over, and its new region; by default the first home region.
#[derive(Deserialize)]
struct Transfer {
    name: String,
    region: Option<String>,
}

async fn hand_off(State(node): State<AdminNode>, Query(of): Query<Transfer>) -> Response {
    let region = of.region.unwrap_or_default();
    respond(TEXT, node.hand_off(of.name, region).await)
}

async fn retire(State(node): State<AdminNode>, Query(of): Query<Named>) -> Response {
    respond(TEXT, node.retire(of.name.unwrap_or_default()).await)
}

async fn read_only() -> (StatusCode, &'static str) {
    let why = "this node answers questions only; write `write = true` and a token_file in [admin] to allow changes\n";
    (StatusCode::FORBIDDEN, why)
}
