//! [`Counters`]: records the counters among the metrics. The exporter for Prometheus would wait for
//! a real clock.

use std::collections::BTreeMap;
use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::{Arc, Mutex};

use metrics::{Counter, Gauge, Histogram, Key, KeyName, Metadata, Recorder, SharedString, Unit};

#[derive(Default)]
pub(crate) struct Counters(Mutex<BTreeMap<Key, Arc<AtomicU64>>>);

impl Counters {
    /// Returns the sum of a counter over all its labels.
    pub(crate) fn sum(&self, name: &str) -> u64 {
        self.sum_where(|key| key.name() == name)
    }

    /// Returns the sum of a counter over those of its series that have a label with this value.
    pub(crate) fn sum_with(&self, name: &str, value: &str) -> u64 {
        self.sum_where(|key| key.name() == name && key.labels().any(|it| it.value() == value))
    }

    fn sum_where(&self, is_wanted: impl Fn(&Key) -> bool) -> u64 {
        let counters = self.0.lock().unwrap();
        let wanted = counters.iter().filter(|(key, _)| is_wanted(key));
        wanted.map(|(_, it)| it.load(Ordering::Relaxed)).sum()
    }
}

impl Recorder for Counters {
    fn describe_counter(&self, _: KeyName, _: Option<Unit>, _: SharedString) {}
    fn describe_gauge(&self, _: KeyName, _: Option<Unit>, _: SharedString) {}
    fn describe_histogram(&self, _: KeyName, _: Option<Unit>, _: SharedString) {}

    fn register_counter(&self, key: &Key, _: &Metadata<'_>) -> Counter {
        let mut counters = self.0.lock().unwrap();
        Counter::from_arc(counters.entry(key.clone()).or_default().clone())
    }

    fn register_gauge(&self, _: &Key, _: &Metadata<'_>) -> Gauge {
        Gauge::noop()
    }

    fn register_histogram(&self, _: &Key, _: &Metadata<'_>) -> Histogram {
        Histogram::noop()
    }
}
