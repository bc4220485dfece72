//! Callers that each wait for their last call, and the cost of their saves for the servers.

use std::fs;
use std::path::PathBuf;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::{Duration, Instant};

use tokio::task::JoinSet;
use tokio::time::sleep;

use crate::Outcome;
use crate::figures::{Grouped, figure, whole};

pub(super) const KEYS: u64 = 20_000;
pub(super) const VALUE_BYTES: usize = 500;
/// The number of saves in each measurement.
pub(super) const SAVES: u64 = 5 * KEYS;
const CALLERS: [u64; 2] = [64, 1_000];
/// The unit of the processor times in `/proc`.
const TICK_MICROS: f64 = 10_000.0;

/// The processes whose work counts.
pub(super) enum Servers {
    Processes(Vec<i32>),
    /// All processes of this name, and their children that have ended.
    Named(&'static str),
    /// The same for the processes with this working directory.
    In(PathBuf),
}

/// The costs of a save for some servers.
pub(super) struct Costs {
    pub(super) name: String,
    /// The microseconds of processor time, with each number of [`CALLERS`].
    pub(super) micros: Vec<f64>,
}

impl Costs {
    /// Lets `save` write each key once, and measures further saves.
    pub(super) async fn measure<F>(
        name: &str,
        servers: &Servers,
        save: impl Fn(u64, Vec<u8>) -> F + Clone + Send + 'static,
    ) -> Outcome<Self>
    where
        F: Future<Output = Outcome> + Send,
    {
        let save = move |number| save(number % KEYS, value(number));
        call_all(KEYS, 1_000, save.clone()).await?;
        let (name, mut micros) = (name.to_owned(), Vec::new());
        // Each save has a new number, because an actor does not write an equal state again.
        for (round, callers) in (1..).zip(CALLERS) {
            let save = save.clone();
            let saves = call_all(SAVES, callers, move |number| save(round * SAVES + number));
            micros.push(servers.cost(&name, callers, saves).await?);
        }
        Ok(Self { name, micros })
    }

    pub(super) fn print_ratio(&self, other: &Self) {
        let row = format!("{} … relative to {}", self.name, other.name);
        for ((own, other), callers) in self.micros.iter().zip(&other.micros).zip(CALLERS) {
            figure(&row, column(callers), format!("{:.2}", own / other));
        }
    }
}

impl Servers {
    /// Runs [`SAVES`] saves, prints their cost, and returns the microseconds of each.
    pub(super) async fn cost(
        &self,
        name: &str,
        callers: u64,
        saves: impl Future<Output = Outcome>,
    ) -> Outcome<f64> {
        let (before, began) = (self.usage_at_rest().await, Instant::now());
        saves.await?;
        let (rate, after) = (
            SAVES as f64 / began.elapsed().as_secs_f64(),
            self.usage_at_rest().await,
        );
        let [micros, bytes] = [0, 1].map(|it| (after[it] - before[it]) / SAVES as f64);
        let (column, disk) = (column(callers), format!("{:.1} kB", bytes / 1e3));
        figure(name, &column, format!("{micros:.0} µs"));
        figure(format!("{name} … written to disk"), &column, disk);
        figure(format!("{name} … saves a second"), &column, whole(rate));
        Ok(micros)
    }

    /// Returns the usage once checkpoints and slow replicas have finished their work.
    pub(super) async fn usage_at_rest(&self) -> [f64; 2] {
        let mut last = self.usage();
        for _ in 0..50 {
            sleep(Duration::from_millis(300)).await;
            if std::mem::replace(&mut last, self.usage())[0] + 2.0 * TICK_MICROS >= last[0] {
                break;
            }
        }
        last
    }

    /// Returns the microseconds of processor time so far, and the bytes written to disk.
    pub(super) fn usage(&self) -> [f64; 2] {
        let read =
            |pid: &i32, file| fs::read_to_string(format!("/proc/{pid}/{file}")).unwrap_or_default();
        let pids = match self {
            Self::Processes(pids) => pids.clone(),
            Self::Named(name) => processes(|pid| read(pid, "comm").trim() == *name),
            Self::In(folder) => processes(|pid| {
                fs::read_link(format!("/proc/{pid}/cwd")).is_ok_and(|it| it == *folder)
            }),
        };
        let sum = |text: Option<(&str, &str)>, skipped, count| {
            let words = text
                .unwrap_or_default()
                .1
                .split_whitespace()
                .skip(skipped)
                .take(count);
            words.filter_map(|it| it.parse::<f64>().ok()).sum::<f64>()
        };
        let ticks = |pid| sum(read(pid, "stat").rsplit_once(") "), 11, 4);
        let bytes = |pid| sum(read(pid, "io").split_once("\nwrite_bytes:"), 0, 1);
        [
            TICK_MICROS * pids.iter().map(ticks).sum::<f64>(),
            pids.iter().map(bytes).sum(),
        ]
    }
}

fn processes(is_wanted: impl Fn(&i32) -> bool) -> Vec<i32> {
    let all = fs::read_dir("/proc").into_iter().flatten().flatten();
    let all = all.filter_map(|it| it.file_name().to_str()?.parse().ok());
    all.filter(is_wanted).collect()
}

fn column(callers: u64) -> String {
    format!("{} callers", Grouped(callers))
}

/// Makes a call for each number below `count`. The first error ends all calls.
pub(super) async fn call_all<F>(
    count: u64,
    callers: u64,
    call: impl Fn(u64) -> F + Clone + Send + 'static,
) -> Outcome
where
    F: Future<Output = Outcome> + Send,
{
    let (next, mut tasks) = (Arc::new(AtomicU64::new(0)), JoinSet::new());
    for _ in 0..callers {
        let (next, call) = (Arc::clone(&next), call.clone());
        tasks.spawn(async move {
            while let number = next.fetch_add(1, Ordering::Relaxed)
                && number < count
            {
                call(number).await?;
            }
            Outcome::Ok(())
        });
    }
    while let Some(ended) = tasks.join_next().await {
        ended??;
    }
    Ok(())
}

/// Returns bytes that no store can compress.
pub(super) fn value(mut seed: u64) -> Vec<u8> {
    let next = |_| {
        seed = seed.wrapping_mul(6_364_136_223_846_793_005).wrapping_add(1);
        (seed >> 56) as u8
    };
    (0..VALUE_BYTES).map(next).collect()
}
