//! [`EffectMetrics`]: the metrics of one kind of effect, which go to the program's recorder.

use metrics::{
    Counter, Gauge, Histogram, Unit, counter, describe_counter, describe_gauge, describe_histogram,
    gauge, histogram,
};
use tokio::time::Instant;

const ATTEMPTS: &str = "quorate_effect_attempts_total";
const CUT: &str = "quorate_effect_attempts_cut_total";
const RUNNING: &str = "quorate_effect_attempts_running";
const TIME: &str = "quorate_effect_attempt_seconds";

pub(super) struct EffectMetrics {
    /// The counter of each [`AttemptEnd`].
    ends: [Counter; 3],
    running: Gauge,
    time: Histogram,
}

#[derive(Clone, Copy)]
pub(super) enum AttemptEnd {
    Succeeded,
    Failed,
    GaveUp,
}

/// Counts one attempt as running, until it is dropped.
pub(super) struct AttemptTimer<'a>(&'a EffectMetrics, Instant);

impl EffectMetrics {
    pub(super) fn new(effect: &'static str) -> Self {
        describe_counter!(
            ATTEMPTS,
            Unit::Count,
            "Attempts that have ended, by effect and end."
        );
        describe_gauge!(RUNNING, Unit::Count, "Attempts that run, by effect.");
        describe_histogram!(TIME, Unit::Seconds, "Time of each attempt, by effect.");
        describe_counter!(
            CUT,
            Unit::Count,
            "Attempts that have outlasted the wait of a planned move, by effect."
        );
        counter!(CUT, "effect" => effect).increment(0);
        let ends = ["succeeded", "failed", "gave_up"];
        Self {
            ends: ends.map(|end| counter!(ATTEMPTS, "effect" => effect, "end" => end)),
            running: gauge!(RUNNING, "effect" => effect),
            time: histogram!(TIME, "effect" => effect),
        }
    }

    pub(super) fn count_cut(effect: &'static str) {
        counter!(CUT, "effect" => effect).increment(1);
    }

    pub(super) fn begin(&self) -> AttemptTimer<'_> {
        self.running.increment(1);
        AttemptTimer(self, Instant::now())
    }
}

impl AttemptTimer<'_> {
    pub(super) fn end(self, end: AttemptEnd) {
        self.0.ends[end as usize].increment(1);
        self.0.time.record(self.1.elapsed());
    }
}

impl Drop for AttemptTimer<'_> {
    fn drop(&mut self) {
        self.0.running.decrement(1);
    }
}
