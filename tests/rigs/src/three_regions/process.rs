//! A process of the run: a node or the ledger, started by the driver.
//!
//! The driver gets the lines that the process writes to stdout, and its end. The log of the process
//! goes to a file. Real signals kill and pause it. The kernel kills it when the driver ends, for
//! whatever reason, so that no process is left behind.

use std::fs::{File, OpenOptions};
use std::io;
use std::path::Path;
use std::process::{ExitStatus, Stdio};

use rustix::process::{Pid, Signal, kill_process};
use serde::Serialize;
use serde::de::DeserializeOwned;
use tokio::io::{AsyncBufReadExt, AsyncReadExt, AsyncWriteExt, BufReader};
use tokio::process::{Child, ChildStdin, ChildStdout, Command};
use tokio::sync::mpsc;

use super::clock::now_ns;
use super::protocol::{self, LINE_BYTES_MAX, Line};

/// The bound on lines that wait for the driver. Processes wait for room.
pub const EVENTS_MAX: usize = 1024;

/// Whether nodes have a guard on this system.
pub const HAS_GUARDS: bool = cfg!(all(target_os = "linux", not(quorate_portable)));

/// The type of the lines that the processes of a rig write.
pub trait ProcessLine: DeserializeOwned + Send + 'static {
    /// Returns the value that stands for a line that cannot be read.
    fn unreadable(why: String) -> Self;
}

impl ProcessLine for Line {
    fn unreadable(why: String) -> Self {
        Self::Failed(why)
    }
}

/// A line or the end of a process.
#[derive(Debug)]
pub struct Event<L = Line> {
    /// The name of the process.
    pub process: String,
    /// The number of this run of the process, from 1.
    pub run: u32,
    /// The line; `None` when stdout has ended.
    pub line: Option<L>,
}

/// A running process.
#[derive(Debug)]
pub struct Process {
    name: String,
    run: u32,
    child: Child,
    pid: Pid,
    stdin: ChildStdin,
}

impl Process {
    /// Starts this program with `arguments`, and appends its log to `log`. When `via` is not empty,
    /// its program starts this one in its own process, as `nsenter` does.
    ///
    /// Call it on the thread that lives as long as the driver: the kernel kills the process when
    /// the thread that started it ends.
    ///
    /// # Errors
    ///
    /// The system cannot start the process.
    pub fn start(
        name: &str,
        run: u32,
        via: &[String],
        arguments: &[String],
        log: &Path,
        events: mpsc::Sender<Event<impl ProcessLine>>,
    ) -> io::Result<Self> {
        let program = std::env::current_exe()?;
        let mut command = match via {
            [] => Command::new(program),
            [first, more @ ..] => {
                let mut command = Command::new(first);
                command.args(more).arg(program);
                command
            }
        };
        let mut child = command
            .args(arguments)
            .stdin(Stdio::piped())
            .stdout(Stdio::piped())
            .stderr(log_end(log)?)
            // Takes the process out of the terminal's foreground. So ctrl-c reaches only the
            // driver, which then stops the others.
            .process_group(0)
            .kill_on_drop(true)
            .spawn()?;
        let gone = || io::Error::other("the process ended at once");
        let id = child.id().ok_or_else(gone)?;
        let pid = i32::try_from(id)
            .ok()
            .and_then(Pid::from_raw)
            .ok_or_else(gone)?;
        let stdin = child.stdin.take().ok_or_else(gone)?;
        let stdout = child.stdout.take().ok_or_else(gone)?;
        tokio::spawn(forward(name.to_owned(), run, stdout, events));
        Ok(Self {
            name: name.to_owned(),
            run,
            child,
            pid,
            stdin,
        })
    }

    /// The name of the process.
    pub fn name(&self) -> &str {
        &self.name
    }

    /// The number of this run of the process, from 1.
    pub fn run(&self) -> u32 {
        self.run
    }

    /// Sends an order.
    ///
    /// # Errors
    ///
    /// The process is gone.
    pub async fn order(&mut self, order: &impl Serialize) -> io::Result<()> {
        self.stdin
            .write_all(protocol::encode(order).as_bytes())
            .await?;
        self.stdin.flush().await
    }

    /// Sends SIGKILL, as the loss of the machine would. A guard dies first, so it releases nothing.
    /// Returns the time just before, on CLOCK_MONOTONIC.
    pub fn kill(&self) -> u64 {
        signal(self.pid, Signal::KILL)
    }

    /// Sends SIGKILL to the node, but not to its guard. Returns the time just before.
    pub fn crash(&self) -> u64 {
        signal(self.node(), Signal::KILL)
    }

    /// Sends SIGSTOP. Returns the time just before.
    pub fn pause(&self) -> u64 {
        signal(self.node(), Signal::STOP)
    }

    /// Sends SIGCONT. Returns the time just before.
    pub fn resume(&self) -> u64 {
        signal(self.node(), Signal::CONT)
    }

    /// Returns the id of the node: that of the guard's child, if the process has a guard.
    pub fn node(&self) -> Pid {
        let threads = format!("/proc/{}/task", self.pid);
        let threads = std::fs::read_dir(threads).into_iter().flatten().flatten();
        let children = threads.filter_map(|thread| {
            let children = std::fs::read_to_string(thread.path().join("children")).ok()?;
            Pid::from_raw(children.split_whitespace().next()?.parse().ok()?)
        });
        { children }.next().unwrap_or(self.pid)
    }

    /// Waits until the process is gone.
    ///
    /// # Errors
    ///
    /// The system cannot wait for it.
    pub async fn gone(&mut self) -> io::Result<ExitStatus> {
        self.child.wait().await
    }
}

fn signal(process: Pid, signal: Signal) -> u64 {
    let at_ns = now_ns();
    // The process has not been waited for, so no other one can have its id. A process that is gone
    // needs no signal.
    let _gone = kill_process(process, signal);
    at_ns
}

/// Asks the kernel to kill this process when the main thread of its parent ends. Only Linux can do
/// that, so a thread watches the parent on other systems.
///
/// # Errors
///
/// The system refuses, or the parent is gone already.
pub fn die_with_the_parent() -> io::Result<()> {
    let parent = rustix::process::getppid();
    #[cfg(all(target_os = "linux", not(quorate_portable)))]
    rustix::process::set_parent_process_death_signal(Some(Signal::KILL))?;
    #[cfg(any(quorate_portable, not(target_os = "linux")))]
    std::thread::spawn(move || {
        while rustix::process::getppid() == parent {
            std::thread::sleep(std::time::Duration::from_millis(100));
        }
        signal(rustix::process::getpid(), Signal::KILL);
    });
    // The parent may have gone before the kernel was asked.
    if rustix::process::getppid() == parent && parent != Some(Pid::INIT) {
        Ok(())
    } else {
        Err(io::Error::other("the driver is gone"))
    }
}

fn log_end(path: &Path) -> io::Result<File> {
    OpenOptions::new().create(true).append(true).open(path)
}

/// Forwards the lines of a process, until its stdout ends.
async fn forward(
    process: String,
    run: u32,
    stdout: ChildStdout,
    events: mpsc::Sender<Event<impl ProcessLine>>,
) {
    let mut stdout = BufReader::new(stdout);
    loop {
        let line = next_line(&mut stdout).await;
        let ended = line.is_none();
        let event = Event {
            process: process.clone(),
            run,
            line,
        };
        if events.send(event).await.is_err() || ended {
            return;
        }
    }
}

/// Returns `None` at the end. A line that cannot be read counts as a failure of the process.
async fn next_line<L: ProcessLine>(stdout: &mut BufReader<ChildStdout>) -> Option<L> {
    let mut text = Vec::new();
    let length = stdout
        .take(LINE_BYTES_MAX)
        .read_until(b'\n', &mut text)
        .await
        .ok()?;
    if length == 0 {
        return None;
    }
    let text = String::from_utf8_lossy(&text);
    let line = protocol::decode(&text);
    Some(
        line.unwrap_or_else(|error| {
            L::unreadable(format!("it said {:?}: {error}", text.trim_end()))
        }),
    )
}
