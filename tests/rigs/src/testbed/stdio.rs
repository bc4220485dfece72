//! The connection of a process to the driver: orders from stdin, lines to stdout, the log to
//! stderr.

use std::io;

use serde::Serialize;
use serde::de::DeserializeOwned;
use tokio::io::{AsyncBufReadExt, AsyncReadExt, AsyncWriteExt, BufReader, Stdin, stdin, stdout};
use tokio::sync::mpsc;
use tokio::task::JoinHandle;
use tracing_subscriber::filter::Targets;
use tracing_subscriber::layer::SubscriberExt as _;
use tracing_subscriber::util::SubscriberInitExt as _;

use crate::three_regions::protocol::{self, LINE_BYTES_MAX, Order};

/// The bound on lines that wait to be written. Senders wait for room.
const LINES_MAX: usize = 1024;

/// The log filter unless `RUST_LOG` sets one.
const LOG_DEFAULT: &str = "info,hickory_server=warn";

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

    /// Returns the next order. The end of stdin, or a line that cannot be read, is the order to
    /// leave.
    ///
    /// # Cancel safety
    ///
    /// When dropped, an order that was read in part is lost.
    pub async fn next(&mut self) -> Order {
        self.read().await.unwrap_or(Order::Leave)
    }

    /// As [`next`](Self::next), for the orders of any rig. `None` is the order to leave.
    pub async fn read<O: DeserializeOwned>(&mut self) -> Option<O> {
        let mut text = String::new();
        let mut limited = (&mut self.stdin).take(LINE_BYTES_MAX);
        match limited.read_line(&mut text).await {
            Ok(length) if length > 0 => protocol::decode(&text).inspect_err(|error| {
                tracing::error!(%error, order = text.trim_end(), "cannot read an order of the driver; this process leaves");
            }).ok(),
            Ok(_) | Err(_) => None,
        }
    }
}

/// Writes lines to stdout. The task ends when all senders are dropped and all lines are written.
pub fn open_stdout<L: Serialize + Send + Sync + 'static>() -> (mpsc::Sender<L>, JoinHandle<()>) {
    let (sender, mut receiver) = mpsc::channel::<L>(LINES_MAX);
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
