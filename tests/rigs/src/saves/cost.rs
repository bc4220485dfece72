//! Callers that each wait for their last call, and the cost of their calls for the servers.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::{Duration, Instant};

use tokio::task::JoinSet;

use super::usage::Servers;
use crate::Outcome;
use crate::figures::{Grouped, figure, time, whole};

pub(super) const KEYS: u64 = 20_000;
pub(super) const VALUE_BYTES: usize = 500;
pub(super) const MANY_CALLERS: Load = Load::new(64, 5 * KEYS);
pub(super) const ALL_LOADS: Workload = Workload {
    keys: KEYS,
    value_bytes: VALUE_BYTES,
    loads: &[
        Load::new(1_000, 5 * KEYS),
        MANY_CALLERS,
        Load::new(8, 2 * KEYS),
        Load::new(1, KEYS),
    ],
};
pub(super) const HEAVY_LOADS: Workload = Workload {
    loads: ALL_LOADS.loads.split_at(2).0,
    ..ALL_LOADS
};

/// The saves of several measurements.
#[derive(Clone, Copy)]
pub(super) struct Workload {
    pub(super) keys: u64,
    pub(super) value_bytes: usize,
    /// The loads with the most callers come first. They give a log the size that it keeps.
    pub(super) loads: &'static [Load],
}

/// One measurement.
#[derive(Clone, Copy)]
pub(super) struct Load {
    pub(super) callers: u64,
    pub(super) calls: u64,
}

/// The costs of a save for some servers.
pub(super) struct Costs {
    pub(super) name: String,
    /// The microseconds of processor time, by the number of callers.
    pub(super) micros: BTreeMap<u64, f64>,
}

impl Costs {
    /// Lets `save` write each key once, and measures further saves.
    pub(super) async fn measure<F>(
        name: &str,
        servers: &Servers,
        Workload {
            keys,
            value_bytes,
            loads,
        }: Workload,
        save: impl Fn(u64, Vec<u8>) -> F + Clone + Send + 'static,
    ) -> Outcome<Self>
    where
        F: Future<Output = Outcome> + Send,
    {
        let save = move |number| save(number % keys, random_bytes(number, value_bytes));
        call_all(keys, 1_000, save.clone()).await?;
        let (name, mut micros, mut first) = (name.to_owned(), BTreeMap::new(), keys);
        for load in loads {
            // Each save has a new number, because an actor does not write an equal state again.
            let save = save.clone();
            let saves = load.run(move |number| save(first + number));
            micros.insert(load.callers, load.print_cost(&name, servers, saves).await?);
            first += load.calls;
        }
        Ok(Self { name, micros })
    }

    pub(super) fn print_ratio(&self, other: &Self) {
        let row = format!("{} … relative to {}", self.name, other.name);
        for (callers, other) in &other.micros {
            let ratio = self.micros[callers] / other;
            figure(&row, column(*callers), format!("{ratio:.2}"));
        }
    }
}

impl Load {
    pub(super) const fn new(callers: u64, calls: u64) -> Self {
        Self { callers, calls }
    }

    /// Makes a call for each number below `calls`, and returns the time of each. The first error
    /// ends all calls.
    pub(super) async fn run<F>(
        self,
        call: impl Fn(u64) -> F + Clone + Send + 'static,
    ) -> Outcome<Vec<Duration>>
    where
        F: Future<Output = Outcome> + Send,
    {
        let (next, mut tasks) = (Arc::new(AtomicU64::new(0)), JoinSet::new());
        for _ in 0..self.callers {
            let (next, call) = (Arc::clone(&next), call.clone());
            tasks.spawn(async move {
                let mut times = Vec::new();
                while let number = next.fetch_add(1, Ordering::Relaxed)
                    && number < self.calls
                {
                    let began = Instant::now();
                    call(number).await?;
                    times.push(began.elapsed());
                }
                Outcome::Ok(times)
            });
        }
        let mut times = Vec::new();
        while let Some(ended) = tasks.join_next().await {
            times.extend(ended??);
        }
        Ok(times)
    }

    /// Awaits the calls of this load, which return their times if those are known. Prints the cost
    /// of one call, and returns its microseconds of processor time.
    pub(super) async fn print_cost(
        self,
        name: &str,
        servers: &Servers,
        calls: impl Future<Output = Outcome<Vec<Duration>>>,
    ) -> Outcome<f64> {
        let (before, began) = (servers.usage_at_rest().await, Instant::now());
        let (mut times, count) = (calls.await?, self.calls as f64);
        let rate = count / began.elapsed().as_secs_f64();
        let used = servers.usage_at_rest().await - before;
        let column = column(self.callers);
        let detail = |row: &str, value: String| figure(format!("{name} … {row}"), &column, value);
        figure(name, &column, format!("{:.0} µs", used.micros / count));
        detail(
            "written to disk",
            format!("{:.1} kB", used.bytes / count / 1e3),
        );
        detail("syncs", format!("{:.2}", used.syncs / count));
        detail("sleeps of threads", format!("{:.1}", used.sleeps / count));
        detail("calls a second", whole(rate).to_string());
        times.sort_unstable();
        for (row, percent) in [("median time", 50), ("99th percentile", 99)] {
            if let Some(at) = times.get(times.len() * percent / 100) {
                detail(row, time(*at));
            }
        }
        Ok(used.micros / count)
    }
}

pub(super) fn column(callers: u64) -> String {
    match callers {
        1 => "1 caller".to_owned(),
        _ => format!("{} callers", Grouped(callers)),
    }
}

/// Makes a call for each number below `calls`. The first error ends all calls.
pub(super) async fn call_all<F>(
    calls: u64,
    callers: u64,
    call: impl Fn(u64) -> F + Clone + Send + 'static,
) -> Outcome
where
    F: Future<Output = Outcome> + Send,
{
    Load { callers, calls }.run(call).await.map(drop)
}

pub(super) fn value(seed: u64) -> Vec<u8> {
    random_bytes(seed, VALUE_BYTES)
}

/// Returns bytes that no store can compress.
fn random_bytes(mut seed: u64, count: usize) -> Vec<u8> {
    let next = |_| {
        seed = seed.wrapping_mul(6_364_136_223_846_793_005).wrapping_add(1);
        (seed >> 56) as u8
    };
    (0..count).map(next).collect()
}
