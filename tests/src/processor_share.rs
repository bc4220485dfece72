//! Limits the processor time of a process, as a small or busy machine does.

use std::fs;
use std::io::{self, Write as _};
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicU32, Ordering};
use std::thread::{self, JoinHandle};
use std::time::{Duration, Instant};

use crate::test_process::{Signal, signal};

/// The time after which a limited process runs again. It is short, so that the process is slow and
/// does not stand still for long.
const PERIOD: Duration = Duration::from_millis(20);
/// The shortest time for which a process runs at a time. Linux accepts no shorter one.
const RUN_MIN: Duration = Duration::from_millis(1);

/// The share of one processor core that a process gets, until this is dropped.
#[derive(Debug)]
pub struct ProcessorShare(Limit);

#[derive(Debug)]
enum Limit {
    /// A control group of the kernel.
    Group(ControlGroup),
    /// Signals that stop and continue the process.
    Signals(Pulse),
}

impl ProcessorShare {
    /// Limits the process to this share, in percent. It uses a control group if this program may
    /// make one, or else stops and continues the process.
    pub fn new(process: u32, percent: u32) -> Self {
        let group = ControlGroup::new(process).and_then(|group| {
            group.limit(percent)?;
            Ok(group)
        });
        Self(match group {
            Ok(group) => Limit::Group(group),
            Err(_) => Limit::Signals(Pulse::new(process, percent)),
        })
    }

    /// Changes the share.
    ///
    /// # Panics
    ///
    /// When the kernel refuses the new limit.
    pub fn set(&self, percent: u32) {
        match &self.0 {
            Limit::Group(group) => group.limit(percent).expect("the group takes a limit"),
            Limit::Signals(pulse) => pulse.percent.store(percent, Ordering::Relaxed),
        }
    }

    /// Returns how the process is limited, for the output of a test.
    pub fn method(&self) -> &'static str {
        match &self.0 {
            Limit::Group(_) => "control groups",
            Limit::Signals(_) => "SIGSTOP and SIGCONT",
        }
    }
}

/// Returns for how long a process runs in a period, and the length of that period.
fn times(percent: u32) -> (Duration, Duration) {
    let run = PERIOD * percent / 100;
    if run >= RUN_MIN {
        (run, PERIOD)
    } else {
        (RUN_MIN, RUN_MIN * 100 / percent.max(1))
    }
}

/// A control group with one process, in version 1 or 2 of the kernel's interface.
#[derive(Debug)]
struct ControlGroup {
    path: PathBuf,
    is_version_2: bool,
}

impl ControlGroup {
    fn new(process: u32) -> io::Result<Self> {
        let roots = [
            ("/sys/fs/cgroup/cpu", false),
            ("/sys/fs/cgroup", true),
            ("/sys/fs/cgroup/unified", true),
        ];
        let has_cpu = |root: &str, is_version_2: bool| {
            let controllers = fs::read_to_string(Path::new(root).join("cgroup.controllers"));
            let named = controllers.unwrap_or_default();
            named.split_whitespace().any(|it| it == "cpu")
                || (!is_version_2 && Path::new(root).join("cpu.cfs_quota_us").exists())
        };
        let mut found = roots
            .into_iter()
            .filter(|(root, is_2)| has_cpu(root, *is_2));
        let (root, is_version_2) = found.next().ok_or(io::ErrorKind::NotFound)?;
        let path = Path::new(root).join(format!("quorate-test-{process}"));
        if is_version_2 {
            // Already so in most systems.
            drop(write(Path::new(root), "cgroup.subtree_control", "+cpu"));
        }
        fs::create_dir(&path)?;
        let group = Self { path, is_version_2 };
        write(&group.path, "cgroup.procs", &process.to_string())?;
        Ok(group)
    }

    fn limit(&self, percent: u32) -> io::Result<()> {
        let (run, period) = times(percent);
        let (run, period) = (run.as_micros(), period.as_micros());
        if self.is_version_2 {
            return write(&self.path, "cpu.max", &format!("{run} {period}"));
        }
        // Without the old quota, each new pair of values is valid.
        write(&self.path, "cpu.cfs_quota_us", "-1")?;
        write(&self.path, "cpu.cfs_period_us", &period.to_string())?;
        write(&self.path, "cpu.cfs_quota_us", &run.to_string())
    }
}

impl Drop for ControlGroup {
    fn drop(&mut self) {
        let parent = self.path.parent().unwrap_or(Path::new("/"));
        if let Ok(processes) = fs::read_to_string(self.path.join("cgroup.procs")) {
            for process in processes.lines() {
                drop(write(parent, "cgroup.procs", process));
            }
        }
        drop(fs::remove_dir(&self.path));
    }
}

/// Writes one value in one call, as the kernel demands.
fn write(group: &Path, file: &str, value: &str) -> io::Result<()> {
    let mut file = fs::File::options().write(true).open(group.join(file))?;
    file.write_all(value.as_bytes())
}

/// A thread that stops and continues a process.
#[derive(Debug)]
struct Pulse {
    percent: Arc<AtomicU32>,
    is_over: Arc<AtomicBool>,
    thread: Option<JoinHandle<()>>,
}

impl Pulse {
    fn new(process: u32, percent: u32) -> Self {
        let percent = Arc::new(AtomicU32::new(percent));
        let is_over = Arc::new(AtomicBool::new(false));
        let (share, end) = (Arc::clone(&percent), Arc::clone(&is_over));
        let thread = thread::spawn(move || {
            while !end.load(Ordering::Relaxed) {
                let (run, period) = times(share.load(Ordering::Relaxed));
                let continued = Instant::now();
                signal(process, Signal::CONT);
                thread::sleep(run);
                signal(process, Signal::STOP);
                // On a busy machine this thread is late, and the process has run longer.
                let stretch = continued.elapsed().div_duration_f64(run);
                thread::sleep(period.saturating_sub(run).mul_f64(stretch));
            }
            signal(process, Signal::CONT);
        });
        Self {
            percent,
            is_over,
            thread: Some(thread),
        }
    }
}

impl Drop for Pulse {
    fn drop(&mut self) {
        self.is_over.store(true, Ordering::Relaxed);
        if let Some(thread) = self.thread.take() {
            // It ends early only when the process is gone.
            drop(thread.join());
        }
    }
}
