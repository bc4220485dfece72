//! Tests that run again as a process of their own: nodes that other tests kill or upgrade, and
//! tests that need a whole process.

use std::any::type_name;
use std::process::{ExitStatus, Stdio};
use std::{env, fs, thread};

use rustix::process::{Pid, kill_process};
use tokio::io::{AsyncBufReadExt, AsyncReadExt, BufReader, Lines};
use tokio::process::{Child, ChildStdout, Command};

use crate::PATIENCE;

pub use rustix::process::Signal;

/// Sends a signal to the process with this id.
///
/// # Panics
///
/// When there is no such process.
pub fn signal(process: u32, signal: Signal) {
    let process = Pid::from_raw(process.cast_signed()).expect("the id of a process");
    kill_process(process, signal).expect("it runs");
}

/// Names the test that [`run_alone`] has started in this process.
const ALONE_VAR: &str = "TEST_RUNS_ALONE";

/// Runs a test in a process of its own: one that replaces what the whole process shares, such as
/// the subscriber of `tracing`, or that measures it. The test begins with
/// `if run_alone(this_test) { return; }`.
///
/// Returns `false` in the new process, and `true` in the calling one when the test has passed.
///
/// # Panics
///
/// When the test fails. The message has the output of the new process.
#[must_use]
pub fn run_alone<Test: Fn()>(_test: Test) -> bool {
    let name = test_name::<Test>();
    if env::var(ALONE_VAR).is_ok_and(|alone| alone == name) {
        wait_for_harness();
        return false;
    }
    let output = command(name).env(ALONE_VAR, name).output();
    let output = output.expect("this test runs again");
    let text = String::from_utf8_lossy(&output.stdout);
    let errors = String::from_utf8_lossy(&output.stderr);
    let has_run = text.contains("test result: ok. 1 passed");
    assert!(output.status.success() && has_run, "{text}{errors}");
    print!("{text}{errors}");
    true
}

/// Waits until the main thread of the test harness sleeps, where the system tells. It allocates
/// when it begins to wait for the test, which on a busy machine would fall into a measurement.
fn wait_for_harness() {
    let is_awake = || fs::read_to_string("/proc/self/stat").is_ok_and(|it| !it.contains(") S "));
    while thread::current().name() != Some("main") && is_awake() {
        thread::yield_now();
    }
}

/// Asserts that [`run_alone`] or a simulation has started this process.
pub(crate) fn assert_alone() {
    let is_alone = env::var_os(ALONE_VAR).is_some() || quorate::host::is_simulated();
    assert!(is_alone, "this test must call `run_alone` first");
}

/// Returns the name of a test for the test harness: its path without the crate.
fn test_name<Test: Fn()>() -> &'static str {
    let path = type_name::<Test>();
    path.split_once("::").map_or(path, |(_crate, name)| name)
}

/// Returns the command that runs one test of this program.
fn command(test_name: &str) -> std::process::Command {
    let program = env::current_exe().expect("this program");
    let mut command = std::process::Command::new(program);
    command.args([
        "--exact",
        test_name,
        "--nocapture",
        "--include-ignored",
        "--test-threads=1",
    ]);
    command
}

/// A running process.
#[derive(Debug)]
pub struct TestProcess {
    child: Child,
    lines: Lines<BufReader<ChildStdout>>,
}

impl TestProcess {
    /// Starts a test of this program again, with these environment variables. The test must do
    /// nothing without them.
    ///
    /// # Panics
    ///
    /// When the process cannot be started.
    pub fn start<Test: Fn()>(test: Test, variables: &[(&str, &str)]) -> Self {
        Self::start_by(&[], test, variables)
    }

    /// As [`start`](Self::start), by a program such as `nohup`, which `launcher` names with its
    /// arguments.
    pub fn start_by<Test: Fn()>(
        launcher: &[&str],
        _test: Test,
        variables: &[(&str, &str)],
    ) -> Self {
        let test = command(test_name::<Test>());
        let launcher = launcher.iter().map(AsRef::as_ref);
        let mut words = launcher.chain([test.get_program()]).chain(test.get_args());
        let mut child = Command::new(words.next().expect("a program"))
            .args(words)
            .envs(variables.iter().copied())
            .env("RUST_BACKTRACE", "0")
            .stdout(Stdio::piped())
            .stderr(Stdio::piped())
            .kill_on_drop(true)
            .spawn()
            .expect("this test runs again");
        let stdout = child.stdout.take().expect("a pipe");
        let lines = BufReader::new(stdout).lines();
        Self { child, lines }
    }

    /// Returns the id of the process.
    ///
    /// # Panics
    ///
    /// When it has ended.
    pub fn id(&self) -> u32 {
        self.child.id().expect("it runs")
    }

    /// Kills the process, and waits until it is gone.
    ///
    /// # Panics
    ///
    /// When it cannot be waited for.
    pub async fn kill(mut self) {
        self.child.kill().await.expect("it ends");
    }

    /// Returns the next line of its output.
    ///
    /// # Panics
    ///
    /// When the output has ended, or no line comes in time.
    pub async fn next_line(&mut self) -> String {
        let line = tokio::time::timeout(PATIENCE, self.lines.next_line()).await;
        let line = line.expect("a line in time").expect("text");
        line.expect("the process goes on running")
    }

    /// Sends SIGTERM. Returns the lines that the process has written before its end, and its exit
    /// status.
    ///
    /// # Panics
    ///
    /// When the process does not end in time.
    pub async fn terminate(mut self) -> (Vec<String>, ExitStatus) {
        signal(self.id(), Signal::TERM);
        let mut lines = Vec::new();
        while let Some(line) = self.lines.next_line().await.expect("text") {
            lines.push(line);
        }
        (lines, self.ended().await.0)
    }

    /// Waits for the end of the process. Returns what it wrote to stderr, too.
    ///
    /// # Panics
    ///
    /// When the process does not end in time.
    pub async fn ended(mut self) -> (ExitStatus, String) {
        let mut errors = String::new();
        let mut stderr = self.child.stderr.take().expect("a pipe");
        let ended = async {
            stderr.read_to_string(&mut errors).await.expect("text");
            self.child.wait().await.expect("it can be waited for")
        };
        let status = tokio::time::timeout(PATIENCE, ended).await;
        (status.expect("it ends in time"), errors)
    }
}
