//! The connection of a process to the driver: orders from stdin, lines to stdout, the log to
//! stderr.

use std::io;

use serde::Serialize;
use serde::de::DeserializeOwned;
use tokio::io::{AsyncWriteExt, BufReader, Stdin, stdin, stdout};
use tokio::sync::mpsc;
use tokio::task::JoinHandle;
use tracing_subscriber::filter::Targets;
use tracing_subscriber::layer::SubscriberExt as _;
use tracing_subscriber::util::SubscriberInitExt as _;

use super::protocol::{self, OrderId, Output};

/// The bound on lines that wait to be written. Senders wait for room.
const LINES_MAX: usize = 1024;

/// The log filter unless `RUST_LOG` sets one.
const LOG_DEFAULT: &str = "info,hickory_server=warn";

/// The sender of the lines that a process writes to the driver.
pub type Reports<R> = mpsc::Sender<Output<R>>;

/// Logs to stderr, filtered by `RUST_LOG` or by `LOG_DEFAULT`. A filter names targets and levels,
/// like `info,quorate=debug`.
pub fn log_to_stderr() {
    let filter = std::env::var("RUST_LOG").ok();
    let filter = filter.and_then(|filter| filter.parse::<Targets>().ok());
    let filter = filter.unwrap_or_else(|| LOG_DEFAULT.parse().expect("the default is a filter"));
    let lines = tracing_subscriber::fmt::layer();
    let lines = lines.with_writer(io::stderr).with_ansi(false);
    tracing_subscriber::registry()
        .with(filter)
        .with(lines)
        .init();
}

/// Reads the orders of the driver.
#[derive(Debug)]
pub struct Orders {
    stdin: BufReader<Stdin>,
}

impl Orders {
    /// Starts to read stdin.
    pub fn open() -> Self {
        Self {
            stdin: BufReader::new(stdin()),
        }
    }

    /// Returns the next order. After the end of stdin, or a line that cannot be read, the result is
    /// `None`, and the process must leave.
    ///
    /// # Cancel safety
    ///
    /// When dropped, an order that was read in part is lost.
    pub async fn next<O: DeserializeOwned>(&mut self) -> Option<(OrderId, O)> {
        let order = protocol::read(&mut self.stdin).await?;
        let log = |error: &String| tracing::error!(%error, "this process leaves");
        order.inspect_err(log).ok()
    }
}

/// Writes lines to stdout. The task ends when all senders are dropped and all lines are written.
pub fn open_stdout<R: Serialize + Send + Sync + 'static>() -> (Reports<R>, JoinHandle<()>) {
    let (sender, mut receiver) = mpsc::channel::<Output<R>>(LINES_MAX);
    let task = tokio::spawn(async move {
        let mut stdout = stdout();
        while let Some(line) = receiver.recv().await {
            let written = async {
                stdout.write_all(protocol::encode(&line).as_bytes()).await?;
                stdout.flush().await
            };
            if written.await.is_err() {
                return;
            }
        }
    });
    (sender, task)
}
