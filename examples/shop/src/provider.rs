//! The provider that takes payments and ships orders: an effect over HTTP, and a stand-in for it.

use std::collections::BTreeSet;
use std::sync::{Arc, Mutex};

use axum::extract::{Path, State};
use axum::http::{HeaderMap, StatusCode};
use axum::routing::post;
use axum::{Json, Router};
use quorate::durable::{Effect, EffectAttempt, EffectError};
use quorate_regions::prelude::*;
use tokio::net::TcpListener;

/// Asks for one step of an order. The answer has the order, and whether the provider has agreed.
pub static STEP: Effect<Step, (u64, bool)> = Effect::new("step").timeout(Duration::from_secs(10));

#[message]
pub struct Step {
    pub order: u64,
    pub path: String,
    pub items: Vec<String>,
}

#[derive(Clone)]
pub struct Provider {
    client: reqwest::Client,
    url: String,
}

/// The paths and the idempotency keys of the requests that the stand-in has carried out.
pub type Ledger = Arc<Mutex<BTreeSet<String>>>;

impl Provider {
    pub fn at(url: String) -> Self {
        let client = reqwest::Client::new();
        Self { client, url }
    }

    /// Makes one attempt. After any error, the step is tried again with the same key.
    pub async fn ask(self, attempt: EffectAttempt, step: Step) -> Result<(u64, bool), EffectError> {
        let request = self.client.post(format!("{}/{}", self.url, step.path));
        let request = request.header("Idempotency-Key", attempt.key());
        let response = request.json(&step.items).send().await?;
        // A refund or a recall is tried until it succeeds, and the status names it meanwhile.
        let is_refused = response.status() == StatusCode::UNPROCESSABLE_ENTITY
            && matches!(&*step.path, "payments" | "shipments");
        if !is_refused {
            response.error_for_status()?;
        }
        Ok((step.order, !is_refused))
    }

    /// Starts a provider in this process, which refuses to ship glass.
    pub async fn stand_in(ledger: Ledger) -> std::io::Result<Self> {
        let listener = TcpListener::bind("127.0.0.1:0").await?;
        let url = format!("http://{}", listener.local_addr()?);
        let routes = Router::new().route("/{path}", post(carry_out));
        tokio::spawn(axum::serve(listener, routes.with_state(ledger)).into_future());
        Ok(Self::at(url))
    }
}

async fn carry_out(
    ledger: State<Ledger>,
    Path(path): Path<String>,
    headers: HeaderMap,
    items: Json<Vec<String>>,
) -> StatusCode {
    let Some(key) = headers.get("Idempotency-Key") else {
        return StatusCode::BAD_REQUEST;
    };
    if path == "shipments" && items.iter().any(|it| it == "glass") {
        return StatusCode::UNPROCESSABLE_ENTITY;
    }
    let key = format!("{path} {}", String::from_utf8_lossy(key.as_bytes()));
    ledger.lock().expect("no holder panics").insert(key);
    StatusCode::OK
}
