//! The metrics of this process in the text format of Prometheus.

use std::sync::OnceLock;
use std::time::Duration;

use metrics_exporter_prometheus::{Matcher, PrometheusBuilder, PrometheusHandle};

/// The upper bounds of the buckets for times, in seconds.
const SECONDS: [f64; 13] = [
    0.000_001, 0.000_01, 0.000_1, 0.001, 0.005, 0.01, 0.025, 0.05, 0.1, 0.25, 1.0, 5.0, 30.0,
];
/// The upper bounds of the buckets for numbers of messages.
const MESSAGES: [f64; 6] = [0.0, 1.0, 10.0, 100.0, 1_000.0, 10_000.0];

/// The interval at which the recorder sums up its samples and frees their memory.
const CLEAN_EVERY: Duration = Duration::from_secs(5);

/// The recorder of this process; `None` when the program has another one.
static RECORDER: OnceLock<Option<PrometheusHandle>> = OnceLock::new();

/// Records the metrics of this process, unless its program has a recorder of its own.
pub(crate) fn install() {
    // Not in a simulation: the recorder needs a thread, and measures the real clock at its start.
    if quorate::host::is_simulated() {
        return;
    }
    RECORDER.get_or_init(|| {
        let times = Matcher::Suffix("_seconds".to_owned());
        let messages = Matcher::Suffix("_messages".to_owned());
        let builder = PrometheusBuilder::new()
            .set_buckets_for_metric(times, &SECONDS)
            .and_then(|builder| builder.set_buckets_for_metric(messages, &MESSAGES));
        let recorder = builder.and_then(PrometheusBuilder::install_recorder).ok()?;
        let cleaned = recorder.clone();
        // A thread, because the recorder outlives each node and its runtime.
        let clean = move || {
            loop {
                std::thread::sleep(CLEAN_EVERY);
                cleaned.run_upkeep();
            }
        };
        let thread = std::thread::Builder::new().name("quorate-metrics".to_owned());
        if let Err(error) = thread.spawn(clean) {
            tracing::warn!(
                error = error.to_string(),
                "metrics take ever more memory, unless /metrics is asked often"
            );
        }
        Some(recorder)
    });
}

/// Returns all metrics; `None` when the program has a recorder of its own.
pub(super) fn render() -> Option<String> {
    RECORDER.get()?.as_ref().map(PrometheusHandle::render)
}
