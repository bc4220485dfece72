//! [`RouteMetrics`]: counts the answers of one route by their status, and records their times.

use std::sync::Arc;
use std::time::Duration;

use axum::http::StatusCode;
use metrics::{Label, counter, describe_counter, describe_histogram, histogram};

use super::operation::Operation;

const REQUESTS: &str = "quorate_gateway_requests_total";
const DURATION: &str = "quorate_gateway_request_seconds";

pub(super) struct RouteMetrics {
    /// The path as the program has listed it, so that no client can add a series.
    route: Label,
    method: Label,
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
        }
    }

    pub(super) fn note_answer(&self, status: StatusCode, time: Duration) {
        let Self { route, method } = self;
        let status = Label::new("status", status.as_str().to_owned());
        counter!(REQUESTS, vec![route.clone(), method.clone(), status]).increment(1);
        histogram!(DURATION, vec![route.clone(), method.clone()]).record(time);
    }
}
