//! The processor time, the writes and the sleeps of some servers, as Linux counts them.

use std::fs;
use std::ops::Sub;
use std::os::unix::fs::MetadataExt as _;
use std::path::PathBuf;
use std::time::Duration;

use rustix::fs::{major, minor};
use tokio::time::sleep;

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

/// The counters of some servers, or their growth.
#[derive(Clone, Copy)]
pub(super) struct Usage {
    /// The microseconds of processor time.
    pub(super) micros: f64,
    /// The bytes written to disk.
    pub(super) bytes: f64,
    /// The times that a living thread has waited.
    pub(super) sleeps: f64,
    /// The flushes of the disk with the temporary folder, by all processes. Syncs at the same time
    /// may share a flush, and a disk without a cache has none.
    pub(super) syncs: f64,
}

impl Servers {
    /// Returns the usage once checkpoints and slow replicas have finished their work.
    pub(super) async fn usage_at_rest(&self) -> Usage {
        let mut last = self.usage();
        for _ in 0..50 {
            sleep(Duration::from_millis(300)).await;
            let before = std::mem::replace(&mut last, self.usage());
            if (last - before).micros <= 2.0 * TICK_MICROS {
                break;
            }
        }
        last
    }

    /// Returns the usage so far.
    pub(super) fn usage(&self) -> Usage {
        let pids = match self {
            Self::Processes(pids) => pids.clone(),
            Self::Named(name) => processes(|pid| read(*pid, "comm").trim() == *name),
            Self::In(folder) => processes(|pid| {
                fs::read_link(format!("/proc/{pid}/cwd")).is_ok_and(|it| it == *folder)
            }),
        };
        let sum = |of: fn(i32) -> f64| pids.iter().copied().map(of).sum::<f64>();
        Usage {
            micros: TICK_MICROS * sum(ticks),
            bytes: sum(|pid| field(&read(pid, "io"), "\nwrite_bytes:")),
            sleeps: sum(sleeps),
            syncs: flushes().unwrap_or(0.0),
        }
    }
}

impl Sub for Usage {
    type Output = Self;

    fn sub(self, earlier: Self) -> Self {
        Self {
            micros: self.micros - earlier.micros,
            bytes: self.bytes - earlier.bytes,
            sleeps: self.sleeps - earlier.sleeps,
            syncs: self.syncs - earlier.syncs,
        }
    }
}

fn ticks(pid: i32) -> f64 {
    let stat = read(pid, "stat");
    let words = stat
        .rsplit_once(") ")
        .unwrap_or_default()
        .1
        .split_whitespace();
    words
        .skip(11)
        .take(4)
        .filter_map(|it| it.parse::<f64>().ok())
        .sum()
}

fn sleeps(pid: i32) -> f64 {
    let threads = fs::read_dir(format!("/proc/{pid}/task"))
        .into_iter()
        .flatten()
        .flatten();
    let statuses = threads.filter_map(|it| fs::read_to_string(it.path().join("status")).ok());
    statuses
        .map(|it| field(&it, "\nvoluntary_ctxt_switches:"))
        .sum()
}

fn flushes() -> Option<f64> {
    let device = std::env::temp_dir().metadata().ok()?.dev();
    let mut folder = PathBuf::from(format!(
        "/sys/dev/block/{}:{}",
        major(device),
        minor(device)
    ));
    if folder.join("partition").exists() {
        folder.push("..");
    }
    let counters = fs::read_to_string(folder.join("stat")).ok()?;
    counters.split_whitespace().nth(15)?.parse().ok()
}

/// Returns the number that follows `name`, or 0 for a process that has ended.
fn field(text: &str, name: &str) -> f64 {
    let number = text
        .split_once(name)
        .and_then(|it| it.1.split_whitespace().next());
    number.and_then(|it| it.parse().ok()).unwrap_or(0.0)
}

fn read(pid: i32, file: &str) -> String {
    fs::read_to_string(format!("/proc/{pid}/{file}")).unwrap_or_default()
}

fn processes(is_wanted: impl Fn(&i32) -> bool) -> Vec<i32> {
    let all = fs::read_dir("/proc").into_iter().flatten().flatten();
    let all = all.filter_map(|it| it.file_name().to_str()?.parse().ok());
    all.filter(is_wanted).collect()
}
