//! Calls in JSON: the gateway, whose router is asked without a socket, and `quorate call`.
//!
//! - `program`: the actors and the routes.
//! - `requests`, `events`, `workflows`: the answers of the gateway; `faults` disturbs them.
//! - `clients`: clients of other ages and languages; `load`: large requests, and floods of logs.
//! - `floods`: more requests than the actors can answer; `metrics`: the counts of the answers.
//! - `supplied`: values of `set` that change; `unsaved`: turns that can never be saved.
//! - `missing_keys`: the answers for a key that was not created.
//! - `document`: the OpenAPI document, and the mistakes in a list of routes.
//! - `commands`: `quorate methods` and `quorate call`.
//! - `clusters`: both kinds of calls in clusters that are distant, full, confined or changing.

mod clients;
#[cfg(feature = "slow")]
mod clusters;
mod commands;
mod document;
mod events;
#[cfg(feature = "slow")]
mod faults;
mod floods;
mod load;
mod metrics;
mod missing_keys;
pub(crate) mod program;
mod requests;
mod supplied;
mod unsaved;
mod workflows;

use axum::Router;
use axum::body::{Body, BodyDataStream, to_bytes};
use axum::http::Request;
use axum::response::Response;
use futures_util::StreamExt as _;
use quorate_regions::testing::{TestCluster, TestNode};
use serde_json::Value;
use tower_service::Service as _;

/// A user's client for the gateway of one node.
#[derive(Clone)]
struct Browser {
    router: Router,
    user: &'static str,
}

/// Reads server-sent events.
struct EventReader {
    frames: BodyDataStream,
    /// The id with which an `EventSource` would connect again.
    last_id: String,
}

async fn start(regions: &[(&str, usize)]) -> TestCluster {
    let cluster = TestCluster::start(regions, program::actors).await;
    let cluster = cluster.expect("it starts");
    cluster.settle().await.expect("it settles");
    cluster
}

/// Returns a cluster of one node, and Ann's client.
async fn one_node() -> (TestCluster, Browser) {
    let cluster = start(&[("east", 1)]).await;
    let ann = Browser::at(cluster.node("east", 0), "ann");
    (cluster, ann)
}

impl Browser {
    fn at(node: &TestNode, user: &'static str) -> Self {
        let router = program::gateway().router(&node.cluster());
        let router = router.expect("the routes are valid");
        Self { router, user }
    }

    fn of(&self, user: &'static str) -> Self {
        let router = self.router.clone();
        Self { router, user }
    }

    /// Sends a request such as `GET /wallet/total`, with the user's header and these.
    async fn send(&self, line: &str, headers: &[(&str, &str)], body: &str) -> Response {
        let (verb, path) = line.split_once(' ').expect("a verb and a path");
        let request = Request::builder().method(verb).uri(path);
        let headers = headers
            .iter()
            .copied()
            .chain([("authorization", self.user)]);
        let request = headers.fold(request, |it, (name, value)| it.header(name, value));
        let request = request.body(Body::from(body.to_owned())).unwrap();
        self.router.clone().call(request).await.unwrap()
    }

    async fn get(&self, path: &str) -> (u16, Value) {
        read(self.send(&format!("GET {path}"), &[], "").await).await
    }

    /// Posts JSON, with an `Idempotency-Key` unless that is empty.
    async fn post(&self, path: &str, key: &str, json: &str) -> (u16, Value) {
        let headers = [
            ("content-type", "application/json"),
            ("idempotency-key", key),
        ];
        let headers = &headers[..if key.is_empty() { 1 } else { 2 }];
        read(self.send(&format!("POST {path}"), headers, json).await).await
    }

    async fn subscribe(&self, query: &str, last_id: &str) -> EventReader {
        let (line, id) = (
            format!("GET /wallet/payments{query}"),
            [("last-event-id", last_id)],
        );
        EventReader {
            last_id: last_id.to_owned(),
            ..EventReader::new(self.send(&line, &id, "").await)
        }
    }
}

/// Returns the status and the JSON of an answer, and checks what holds for all answers.
async fn read(response: Response) -> (u16, Value) {
    let (head, body) = response.into_parts();
    let (status, body) = (
        head.status.as_u16(),
        to_bytes(body, usize::MAX).await.unwrap(),
    );
    let json: Value = serde_json::from_slice(&body).expect("each answer is JSON");
    let media_type = ["application/problem+json", "application/json"][usize::from(status == 200)];
    assert_eq!(head.headers["content-type"], media_type);
    assert_eq!(head.headers["cache-control"], "no-store");
    assert!(status == 200 || json["status"] == status, "{json}");
    let may_quote = status < 500 && json["code"] == "refused";
    assert!(may_quote || !json.to_string().contains("secret"), "{json}");
    (status, json)
}

/// Returns the status, the code and the member `handled` of a problem, as in `409 error yes`.
fn problem((status, json): (u16, Value)) -> String {
    format!("{status} {} {}", json["code"], json["handled"]).replace('"', "")
}

impl EventReader {
    fn new(response: Response) -> Self {
        assert_eq!(response.status(), 200);
        assert_eq!(response.headers()["content-type"], "text/event-stream");
        Self {
            frames: response.into_body().into_data_stream(),
            last_id: String::new(),
        }
    }

    /// Returns the name and the data of the next event, or `None` at the end.
    async fn next(&mut self) -> Option<(String, Value)> {
        loop {
            let frame = self.frames.next().await?.unwrap();
            let lines = || str::from_utf8(&frame).unwrap().lines();
            let field = |name| {
                lines()
                    .find_map(|it| it.strip_prefix(name))
                    .map(str::to_owned)
            };
            if let Some(id) = field("id: ") {
                self.last_id = id;
            }
            if let Some(data) = field("data: ") {
                assert!(!data.contains("secret"), "{data}");
                let name = field("event: ").unwrap_or_default();
                return Some((name, serde_json::from_str(&data).unwrap()));
            }
        }
    }
}
