//! [`Counters`]: records the counters among the metrics. The exporter for Prometheus would wait for
//! a real clock.

use std::collections::BTreeMap;
use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::{Arc, Mutex};

use metrics::{
    Counter, CounterFn, Gauge, Histogram, Key, KeyName, Metadata, Recorder, SharedString, Unit,
};

#[derive(Default)]
pub(crate) struct Counters(Mutex<BTreeMap<String, Arc<Tally>>>);

/// One counter, over all its labels.
#[derive(Default)]
struct Tally {
    sum: AtomicU64,
    increments: AtomicU64,
}

impl Counters {
    pub(crate) fn sum(&self, name: &str) -> u64 {
        self.named(name).sum.load(Ordering::Relaxed)
    }

    /// Returns how often a counter was raised, by whatever amounts.
    pub(crate) fn increments(&self, name: &str) -> u64 {
        self.named(name).increments.load(Ordering::Relaxed)
    }

    fn named(&self, name: &str) -> Arc<Tally> {
        Arc::clone(self.0.lock().unwrap().entry(name.to_owned()).or_default())
    }
}

impl CounterFn for Tally {
    fn increment(&self, value: u64) {
        self.sum.increment(value);
        self.increments.increment(1);
    }

    fn absolute(&self, value: u64) {
        self.sum.absolute(value);
    }
}

impl Recorder for Counters {
    fn describe_counter(&self, _: KeyName, _: Option<Unit>, _: SharedString) {}
    fn describe_gauge(&self, _: KeyName, _: Option<Unit>, _: SharedString) {}
    fn describe_histogram(&self, _: KeyName, _: Option<Unit>, _: SharedString) {}

    fn register_counter(&self, key: &Key, _: &Metadata<'_>) -> Counter {
        Counter::from_arc(self.named(key.name()))
    }

    fn register_gauge(&self, _: &Key, _: &Metadata<'_>) -> Gauge {
        Gauge::noop()
    }

    fn register_histogram(&self, _: &Key, _: &Metadata<'_>) -> Histogram {
        Histogram::noop()
    }
}
