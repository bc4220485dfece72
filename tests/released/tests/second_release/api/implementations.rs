//! Traits that a program implements, and routes of axum. `data/format_3.rs` has a `WallClock`.

use axum::Router;
use axum::extract::State;
use axum::response::IntoResponse;
use axum::routing::get;
use quorate::trace::{TraceParent, Tracer};
use quorate_regions::prelude::*;
use released::Worker;

static WORKERS: Name<Worker> = Name::new("workers");

/// A tracer with all methods.
struct Vendor;

impl Tracer for Vendor {
    fn current(&self) -> Option<TraceParent> {
        None
    }

    fn continue_in(&self, _span: &tracing::Span, _parent: TraceParent) {}

    fn state(&self) -> Option<String> {
        None
    }

    fn continue_with_state(&self, _span: &tracing::Span, _parent: TraceParent, _state: &str) {}
}

async fn echo(node: State<System>, key: String) -> Result<String, HandlerError> {
    let number = node.keyed(WORKERS).get("ann").echo(1).once(key).await?;
    Ok(number.to_string())
}

fn routes(cluster: &Cluster) -> Router {
    let ready = async |node: State<Readiness>| node.check();
    Router::new()
        .route("/echo", get(echo).with_state(cluster.system().clone()))
        .route("/ready", get(ready).with_state(cluster.readiness()))
}

#[test]
fn an_error_of_a_handler_is_an_answer_with_its_status() {
    let own = HandlerError::new(404, "no such cart");
    assert_eq!(own.into_response().status(), 404);
    let failed = HandlerError::from(CallError::Timeout);
    assert_eq!(failed.into_response().status(), 503);
}
