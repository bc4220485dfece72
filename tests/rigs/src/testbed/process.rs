//! A process that the driver of any rig has started, such as a node or the ledger.
//!
//! Real signals kill and pause the process. The kernel kills it when the driver ends, for whatever
//! reason, so that no process is left behind.

use std::process::{ExitCode, ExitStatus, Stdio};
use std::{fs, io};

use rustix::process::{Pid, Signal, kill_process};
use serde::Serialize;
use tokio::io::AsyncWriteExt;
use tokio::process::{Child, ChildStdin, ChildStdout, Command};

use super::clock::now_ns;
use super::protocol;

/// Whether nodes have a guard on this system.
pub const HAS_GUARDS: bool = cfg!(all(target_os = "linux", not(quorate_portable)));

/// A running process. Dropping this value kills the process.
#[derive(Debug)]
pub struct Process {
    child: Child,
    pid: Pid,
    stdin: ChildStdin,
}

impl Process {
    /// Starts a command with pipes as its stdin and stdout.
    pub(super) fn start(command: &mut Command) -> io::Result<(Self, ChildStdout)> {
        command.stdin(Stdio::piped()).stdout(Stdio::piped());
        // Takes the process out of the terminal's foreground. So ctrl-c reaches only the driver,
        // which then stops the others.
        let mut child = command.process_group(0).kill_on_drop(true).spawn()?;
        let pid = child.id().and_then(|id| Pid::from_raw(id.try_into().ok()?));
        let pid = pid.ok_or_else(|| io::Error::other("the process ended at once"))?;
        let stdin = child.stdin.take().expect("stdin is piped");
        let stdout = child.stdout.take().expect("stdout is piped");
        Ok((Self { child, pid, stdin }, stdout))
    }

    /// Writes a value as one line to the stdin of the process.
    pub(super) async fn write(&mut self, value: &impl Serialize) -> io::Result<()> {
        let line = protocol::encode(value);
        self.stdin.write_all(line.as_bytes()).await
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
        let threads = fs::read_dir(threads).into_iter().flatten().flatten();
        let children = threads.filter_map(|thread| {
            let children = fs::read_to_string(thread.path().join("children")).ok()?;
            Pid::from_raw(children.split_whitespace().next()?.parse().ok()?)
        });
        { children }.next().unwrap_or(self.pid)
    }

    /// Returns a size in bytes from a file of the node in `/proc`, such as `VmHWM:` in `status`.
    pub fn memory(&self, file: &str, field: &str) -> Option<u64> {
        let sizes = fs::read_to_string(format!("/proc/{}/{file}", self.node())).ok()?;
        let line = sizes.lines().find_map(|it| it.strip_prefix(field))?;
        Some(1024 * line.split_whitespace().next()?.parse::<u64>().ok()?)
    }

    /// Waits until the process is gone. Its id may then belong to another process.
    pub(super) async fn gone(mut self) -> io::Result<ExitStatus> {
        self.child.wait().await
    }
}

/// Returns a command that starts this program. When `via` is not empty, its program starts this
/// one in its own process, as `nsenter` does.
pub fn this_program(via: &[String]) -> io::Result<Command> {
    let program = std::env::current_exe()?;
    let [first, more @ ..] = via else {
        return Ok(Command::new(program));
    };
    let mut command = Command::new(first);
    command.args(more).arg(program);
    Ok(command)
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

/// Runs a program on a new runtime, with the program's own future on this thread. The kernel tells
/// child processes when the thread that started them ends, so this thread must live as long as the
/// driver.
pub fn on_this_thread(program: impl Future<Output = ExitCode>) -> ExitCode {
    let runtime = match tokio::runtime::Builder::new_multi_thread()
        .enable_all()
        .build()
    {
        Ok(runtime) => runtime,
        Err(error) => {
            eprintln!("the tokio runtime cannot start: {error}");
            return ExitCode::FAILURE;
        }
    };
    let code = runtime.block_on(program);
    runtime.shutdown_background();
    code
}
