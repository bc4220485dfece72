//! This program as a child of itself: starts it, passes signals on, and knows when it is dead.

use std::io;
use std::os::unix::process::CommandExt;
use std::process::Command;
use std::time::{Duration, Instant};

use quorate::host::erased;
use rustix::io::Errno;
use rustix::process::{
    Pid, Signal, WaitOptions, WaitStatus, getpid, getppid, kill_process, waitpid,
};
use tokio::runtime::{Builder, Runtime};
use tokio::signal::unix::{SignalKind, signal};

use super::platform::{set_child_subreaper, set_parent_process_death_signal};
use super::signals::is_ignored;

/// The signals that the parent passes on.
const PASSED_ON: [Signal; 6] = [
    Signal::TERM,
    Signal::INT,
    Signal::HUP,
    Signal::QUIT,
    Signal::USR1,
    Signal::USR2,
];
/// How long killed processes may take to end. One that waits for a broken disk takes longer.
const END_MAX: Duration = Duration::from_secs(2);
/// Time between two looks at processes that are ending.
const LOOK_INTERVAL: Duration = Duration::from_millis(1);

/// How the child ended.
pub(crate) struct ChildEnd {
    /// The exit status with which this process should end too.
    pub(crate) status: i32,
    /// Whether the child and all that it had started are gone.
    pub(crate) is_certain: bool,
}

/// Returns the id of this process, as its child sees it.
pub(crate) fn own_id() -> i32 {
    getpid().as_raw_pid()
}

/// Whether the parent of this process has this id. Then the kernel kills this process when its
/// parent dies.
pub(crate) fn follow_parent(parent: i32) -> bool {
    // The signal is requested first, because the parent may die between the two steps.
    let follows = set_parent_process_death_signal(Some(Signal::KILL)).is_ok();
    let is_child = getppid().is_some_and(|found| found.as_raw_pid() == parent);
    if !is_child {
        // Fails only if the request above has failed.
        let _ = set_parent_process_death_signal(None);
    }
    follows && is_child
}

/// Starts this program again with the same arguments and one more variable, and returns when the
/// child has ended. Meanwhile it passes signals on, and removes dead processes that have lost their
/// parent. It then kills whatever the child had started.
///
/// # Errors
///
/// The program could not be started. Nothing runs.
pub(crate) fn run_as_child(variable: &str, value: &str) -> io::Result<ChildEnd> {
    // Orphans of the child become children of this process, so it knows when they are dead.
    set_child_subreaper(Some(getpid()))?;
    // A child inherits that a signal is ignored only while its parent has no handler for it.
    let (ignored, others) = PASSED_ON.into_iter().partition(|it| is_ignored(*it));
    let mut signals = ForwardedSignals::new()?;
    signals.receive(others)?;
    let mut arguments = std::env::args_os();
    let mut command = Command::new(std::env::current_exe()?);
    if let Some(name) = arguments.next() {
        command.arg0(name);
    }
    let child = command.args(arguments).env(variable, value).spawn()?;
    let child = Pid::from_child(&child);
    // The child may set handlers of its own. After an error, these signals stay ignored.
    drop(signals.receive(ignored));
    std::thread::spawn(move || signals.pass_on(child));
    let status = loop {
        match waitpid(None, WaitOptions::empty()) {
            Ok(Some((dead, status))) if dead == child => break exit_status(status),
            Ok(_) | Err(Errno::INTR) => {}
            // There is no child any more, and its status is lost: SIGCHLD is ignored.
            Err(_) => break 1,
        }
    };
    Ok(ChildEnd {
        status,
        is_certain: kill_descendants(),
    })
}

/// Returns the status as shells report it: a signal counts from 128.
fn exit_status(status: WaitStatus) -> i32 {
    let signal = status.terminating_signal().map(|signal| 128 + signal);
    status.exit_status().or(signal).unwrap_or(1)
}

/// The signals that the child gets too.
struct ForwardedSignals {
    runtime: Runtime,
    received: Vec<(tokio::signal::unix::Signal, Signal)>,
}

impl ForwardedSignals {
    fn new() -> io::Result<Self> {
        Ok(Self {
            runtime: Builder::new_current_thread().enable_all().build()?,
            received: Vec::new(),
        })
    }

    /// Begins to receive these signals. From now on they do not end this process.
    fn receive(&mut self, signals: Vec<Signal>) -> io::Result<()> {
        let _entered = self.runtime.enter();
        for passed in signals {
            let received = signal(SignalKind::from_raw(passed.as_raw()))?;
            self.received.push((received, passed));
        }
        Ok(())
    }

    /// Passes them on to the child for ever.
    fn pass_on(self, child: Pid) {
        for (mut received, passed) in self.received {
            self.runtime.spawn(erased(async move {
                while received.recv().await.is_some() {
                    // Fails only if the child is dead.
                    let _ = kill_process(child, passed);
                }
            }));
        }
        self.runtime.block_on(std::future::pending::<()>());
    }
}

/// Kills all children of this process, and those that become its children meanwhile. Returns
/// whether none is left.
fn kill_descendants() -> bool {
    let began = Instant::now();
    while began.elapsed() < END_MAX {
        match waitpid(None, WaitOptions::NOHANG) {
            Err(Errno::CHILD) => return true,
            Ok(Some(_)) => continue,
            Ok(None) | Err(_) => {}
        }
        for child in children() {
            let _ = kill_process(child, Signal::KILL);
        }
        std::thread::sleep(LOOK_INTERVAL);
    }
    false
}

/// Returns the children of this process.
fn children() -> Vec<Pid> {
    let own = own_id().to_string();
    let processes = std::fs::read_dir("/proc").into_iter().flatten().flatten();
    let child = |process: std::fs::DirEntry| {
        let id = process.file_name().to_str()?.parse().ok()?;
        let stat = std::fs::read_to_string(process.path().join("stat")).ok()?;
        // The name of the program, in parentheses, may contain anything.
        let (_, fields) = stat.rsplit_once(')')?;
        let parent = fields.split_whitespace().nth(1)?;
        (parent == own).then(|| Pid::from_raw(id)).flatten()
    };
    processes.filter_map(child).collect()
}
