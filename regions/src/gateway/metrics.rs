//! [`RouteMetrics`]: counts the answers of one route by their status, and records their times.

use std::sync::{Arc, OnceLock};
use std::time::Duration;

use axum::http::StatusCode;
use metrics::{
    Counter, Histogram, Label, counter, describe_counter, describe_histogram, histogram,
};

use super::operation::Operation;

const REQUESTS: &str = "quorate_gateway_requests_total";
const DURATION: &str = "quorate_gateway_request_seconds";

pub(super) struct RouteMetrics {
    /// The path as the program has listed it, so that no client can add a series.
    route: Label,
    method: Label,
    /// The handles are looked up at their first use, so that an unused route has no series.
    successes: OnceLock<Counter>,
    durations: OnceLock<Histogram>,
}

impl RouteMetrics {
    pub(super) fn new(operation: &Operation) -> Self {
        describe_counter!(
            REQUESTS,
            "Requests that this route has answered with this status."
        );
        describe_histogram!(
            DURATION,
            "Time from a request to the beginning of its answer."
        );
        Self {
            route: Label::new("route", Arc::<str>::from(&*operation.path)),
            method: Label::new("method", operation.kind.verb()),
            successes: OnceLock::new(),
            durations: OnceLock::new(),
        }
    }

    pub(super) fn note_answer(&self, status: StatusCode, time: Duration) {
        let labels = || vec![self.route.clone(), self.method.clone()];
        let answers = || {
            let mut labels = labels();
            labels.push(Label::new("status", status.as_str().to_owned()));
            counter!(REQUESTS, labels)
        };
        match status {
            StatusCode::OK => self.successes.get_or_init(answers).increment(1),
            _ => answers().increment(1),
        }
        let durations = self
            .durations
            .get_or_init(|| histogram!(DURATION, labels()));
        durations.record(time);
    }
}
