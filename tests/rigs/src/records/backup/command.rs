//! Runs the command `quorate` as a process of its own.
//!
//! This program is that command when it is started under its name, which saves building another.

use std::path::{Path, PathBuf};
use std::process::{ExitCode, Stdio};
use std::time::{Duration, Instant};

use tokio::io::AsyncWriteExt as _;
use tokio::process::Command;

use crate::Outcome;
use crate::records::testbed::Testbed;
use crate::testbed::process::die_with_the_parent;

const NAME: &str = "quorate";
/// The field of `/proc/self/status` with the peak of the resident memory, in KiB.
pub(super) const PEAK_MEMORY: &str = "VmHWM:";

/// The command for one cluster.
pub(super) struct Quorate {
    /// The working directory, which has the backups.
    dir: PathBuf,
    config: PathBuf,
}

/// A run of the command that has succeeded.
pub(super) struct Finished {
    pub(super) stdout: String,
    stderr: String,
    pub(super) took: Duration,
}

/// Returns whether this process was started as the command.
pub fn is_command() -> bool {
    std::env::args_os().next().is_some_and(|it| it == NAME)
}

/// Runs the command, and then prints its peak memory if the system knows that.
pub fn run_command() -> Outcome<ExitCode> {
    die_with_the_parent()?;
    let exit = quorate_regions::cli::main();
    let status = std::fs::read_to_string("/proc/self/status").unwrap_or_default();
    if let Some(line) = status.lines().find(|it| it.starts_with(PEAK_MEMORY)) {
        eprintln!("{line}");
    }
    Ok(exit)
}

impl Quorate {
    pub(super) fn new(dir: &Path, testbed: &Testbed) -> Self {
        Self {
            dir: dir.to_owned(),
            config: testbed.data(0).with_extension("toml"),
        }
    }

    pub(super) async fn run(&self, line: &str) -> Outcome<Finished> {
        self.pipe("", line).await
    }

    /// Runs a command line, with `input` in a pipe as its standard input.
    pub(super) async fn pipe(&self, input: &str, line: &str) -> Outcome<Finished> {
        let mut command = Command::new(std::env::current_exe()?);
        command.arg0(NAME).arg("--config").arg(&self.config);
        command.args(line.split(' ')).current_dir(&self.dir);
        command.stdout(Stdio::piped()).stderr(Stdio::piped());
        let begun = Instant::now();
        let mut child = command.stdin(Stdio::piped()).kill_on_drop(true).spawn()?;
        let mut stdin = child.stdin.take().ok_or("the command has no stdin")?;
        let writing = async move { stdin.write_all(input.as_bytes()).await };
        let (written, output) = tokio::join!(writing, child.wait_with_output());
        let (output, took) = (output?, begun.elapsed());
        let stdout = String::from_utf8(output.stdout)?;
        let stderr = String::from_utf8(output.stderr)?;
        if !output.status.success() {
            return Err(format!("`quorate {line}` has failed: {stderr}{stdout}").into());
        }
        written?;
        Ok(Finished {
            stdout,
            stderr,
            took,
        })
    }

    /// Verifies a backup, and returns the value of `epochs_after` for a new cluster.
    pub(super) async fn verify(&self, file: &str) -> Outcome<i64> {
        let verified = self.run(&format!("verify {file}")).await?;
        Ok(verified.number_after("epochs_after =")?.try_into()?)
    }
}

impl Finished {
    /// Returns the number that the command has printed after these words.
    pub(super) fn number_after(&self, words: &str) -> Outcome<u64> {
        let text = format!("{}{}", self.stderr, self.stdout);
        let rest = text.split_once(words).map(|(_, rest)| rest);
        let number = rest.and_then(|it| it.split_whitespace().next()?.parse().ok());
        Ok(number.ok_or_else(|| format!("no number follows {words:?} in: {text}"))?)
    }
}
