//! A node of the cluster, started by the driver.

use std::fs::File;
use std::path::{Path, PathBuf};

use quorate::CallError;
use quorate_regions::config::ConfigError;
use quorate_regions::{Cluster, Config};
use rustix::process::Signal;
use tokio::runtime::Handle;
use tokio::signal::unix::{SignalKind, signal};
use tokio::task::block_in_place;

use super::report::{Report, Step};
use super::{CALLER, DatabaseError, SALES};
use crate::testbed::protocol::{Output, encode};

/// A node of the cluster.
#[derive(Clone, Debug)]
pub struct Node {
    name: String,
    dir: PathBuf,
    config: String,
}

impl Node {
    pub(super) fn new(name: &str, dir: &str, config: &str) -> Self {
        Self {
            name: name.to_owned(),
            dir: dir.into(),
            config: config.to_owned(),
        }
    }

    /// Returns a directory that all processes of the example share.
    pub fn dir(&self) -> &Path {
        &self.dir
    }

    /// Returns the configuration of the node. Other programs load it from a file.
    ///
    /// # Errors
    ///
    /// The configuration has mistakes.
    pub fn config(&self) -> Result<Config, ConfigError> {
        Config::parse(&self.config, "regions.toml")
    }

    /// Runs the node until the driver kills it. One of the nodes calls `sell` until it has sold two
    /// items: after an error it calls again, and so reaches the next instance.
    ///
    /// # Errors
    ///
    /// The node was asked to leave its cluster, and could not.
    pub async fn run<E>(
        &self,
        cluster: Cluster,
        sell: impl AsyncFn() -> Result<Result<i64, E>, CallError>,
    ) -> Result<(), quorate::Error> {
        let sales = if self.name == CALLER { SALES } else { 0 };
        for _ in 0..sales {
            while !matches!(sell().await, Ok(Ok(_))) {}
        }
        cluster.run().await
    }

    /// Carries out a write of an instance and reports it to the driver. Before the first write of
    /// all, it waits until this process has been paused and goes on.
    ///
    /// # Errors
    ///
    /// Those of the write.
    pub async fn write<E: DatabaseError>(
        &self,
        epoch: i64,
        items: i64,
        write: impl Future<Output = Result<(), E>>,
    ) -> Result<(), E> {
        let report = |step| {
            let node = self.name.clone();
            let report = Report {
                node,
                epoch,
                items,
                step,
            };
            print!("{}", encode(&Output::Report(report)));
        };
        // Creates the file only once, so this is true in one process only.
        let is_first = File::create_new(self.dir.join("paused")).is_ok();
        let result = if is_first {
            let paused_write = async {
                let resumed = SignalKind::from_raw(Signal::CONT.as_raw());
                let mut resumed = signal(resumed).expect("SIGCONT can be caught");
                report(Step::Paused);
                resumed.recv().await;
                write.await
            };
            // Blocks this thread. When a lease has ended, the framework drops the handler at its
            // next await, and the write would not be sent.
            block_in_place(|| Handle::current().block_on(paused_write))
        } else {
            write.await
        };
        report(match &result {
            Ok(()) => Step::Written,
            Err(error) if error.is_refusal() => Step::Refused,
            Err(error) => Step::Failed(error.to_string()),
        });
        result
    }
}
