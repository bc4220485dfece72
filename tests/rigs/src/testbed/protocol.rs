//! The lines between a driver and its processes: one JSON value a line, on stdin and stdout.
//!
//! A driver writes pairs of an [`OrderId`] and an order, and a process writes [`Output`]s. These
//! have no part in the cluster, whose nodes talk over Quorate's own sessions.

use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};
use tokio::io::{AsyncBufRead, AsyncBufReadExt, AsyncReadExt};

/// The longest line that is read, in bytes.
const LINE_BYTES_MAX: usize = 64 * 1024;

/// The number of an order. No two orders of a testbed have the same.
pub type OrderId = u64;

/// A line of a process.
#[derive(Debug, Serialize, Deserialize)]
pub enum Output<R> {
    /// The process takes orders. A node has joined its cluster by then.
    Ready,
    /// The process has carried out this order. Only a driver that waits for orders needs this.
    Done(OrderId),
    /// The process has failed, which ends the run.
    Failed(String),
    /// A report that only its rig understands.
    Report(R),
}

/// Writes a value as one line, with the line break.
pub fn encode(value: &impl Serialize) -> String {
    serde_json::to_string(value).expect("no order or report has a field that fails") + "\n"
}

/// Reads a line. Returns `None` at the end, and for the last line of a killed writer if that line
/// is cut off.
pub(super) async fn read<T: DeserializeOwned>(
    reader: impl AsyncBufRead + Unpin,
) -> Option<Result<T, String>> {
    let (mut reader, mut line) = (reader.take(LINE_BYTES_MAX as u64), Vec::new());
    reader.read_until(b'\n', &mut line).await.ok()?;
    let text = String::from_utf8_lossy(&line);
    let unreadable = |error| format!("cannot read the line {:?}: {error}", text.trim_end());
    let is_cut_off = !text.ends_with('\n') && line.len() < LINE_BYTES_MAX;
    (!is_cut_off).then(|| serde_json::from_str(&text).map_err(unreadable))
}
