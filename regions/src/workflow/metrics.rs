//! The metrics of workflows, and the report of signals that no wait has taken.

use std::time::Duration;

use metrics::{counter, describe_counter, describe_histogram, histogram};
use quorate::host::LogLimiter;

use super::Stage;

const STARTED: &str = "quorate_workflows_started_total";
const ENDED: &str = "quorate_workflows_ended_total";
const STALLS: &str = "quorate_workflow_stalls_total";
const SIGNALS_LEFT: &str = "quorate_workflow_signals_left_total";
const DURATION: &str = "quorate_workflow_seconds";

/// Creates the counters of a kind with the value 0, so that Prometheus sees their first increase.
pub(super) fn register(kind: &'static str) {
    describe_counter!(STARTED, "Workflows of this kind that have started.");
    describe_counter!(
        ENDED,
        "Workflows of this kind that have ended with this outcome."
    );
    describe_counter!(
        STALLS,
        "Times that a workflow of this kind has begun to stall."
    );
    describe_counter!(
        SIGNALS_LEFT,
        "Signals that no wait of their workflow has taken."
    );
    describe_histogram!(DURATION, "Time from the start of a workflow to its end.");
    for name in [STARTED, STALLS, SIGNALS_LEFT] {
        counter!(name, "workflow" => kind).increment(0);
    }
    for stage in [Stage::Done, Stage::Failed, Stage::Cancelled] {
        counter!(ENDED, "workflow" => kind, "outcome" => stage.word()).increment(0);
    }
}

pub(super) fn started(kind: &'static str) {
    counter!(STARTED, "workflow" => kind).increment(1);
}

pub(super) fn stalled(kind: &'static str) {
    counter!(STALLS, "workflow" => kind).increment(1);
}

pub(super) fn ended(kind: &'static str, stage: Stage, duration: Duration) {
    counter!(ENDED, "workflow" => kind, "outcome" => stage.word()).increment(1);
    histogram!(DURATION, "workflow" => kind).record(duration);
}

/// Counts and logs a signal that no wait has taken, or will take.
pub(super) fn signal_left(kind: &'static str, id: &str, signal: &str, why: &'static str) {
    static LIMITER: LogLimiter = LogLimiter::in_full(100);
    counter!(SIGNALS_LEFT, "workflow" => kind).increment(1);
    if let Some(last_10s) = LIMITER.count() {
        tracing::warn!(target: "quorate::dead_letter", last_10s, workflow = kind, id, signal, why, "a signal was not taken");
    }
}
