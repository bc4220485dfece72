//! The report of a run, as JSON.
//!
//! All `_ms` are whole milliseconds since the start of the driver, on CLOCK_MONOTONIC. The report
//! states what was observed, also when the run failed. [`promises`](super::promises) judges it.

use std::fmt;
use std::fs;
use std::io;
use std::path::Path;

use serde::{Deserialize, Serialize};

use super::overlap::max_concurrent;
use super::work::WorkDone;

/// The version of the format that [`Report`] reads and writes.
pub const SCHEMA: u32 = 2;

/// Everything that a run observed.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Report {
    /// [`SCHEMA`].
    pub schema: u32,
    /// The regions. The first is the singleton's home.
    pub regions: Vec<String>,
    /// The number of node processes at the same time.
    pub nodes: u32,
    /// Every unplanned change of the holder, up to the first answer of the new one.
    pub fail_overs: Vec<FailOver>,
    /// Every planned change of the holder, up to the first answer of the new one.
    pub hand_offs: Vec<HandOff>,
    /// Every instance of the singleton, by the time of its start.
    pub intervals: Vec<Interval>,
    /// The largest number of instances that acted at one instant, computed from their records.
    pub max_concurrent_holders: u32,
    /// The number of writes that were sent to the ledger with an expired epoch.
    pub stale_writes_offered: u32,
    /// The number of these writes that the ledger refused.
    pub fenced_writes_refused: u32,
    /// Instances that went on from the total that the one before had saved, or from a later one.
    pub totals_kept: u32,
    /// Instances that went on from an earlier total.
    pub totals_lost: u32,
    /// The work of the importers and carts.
    pub work: WorkDone,
    /// The calls of the node in another region.
    pub calls: Calls,
    /// The epochs of the instances, in the order of their starts.
    pub epochs: Vec<u64>,
}

/// An unplanned change of the holder.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct FailOver {
    /// The fault of the holder.
    pub cause: Cause,
    /// The time of the signal.
    pub killed_at_ms: u64,
    /// The time from the signal to the first answer that the caller got from the new holder.
    pub unavailable_ms: u64,
    /// The epoch of the old holder.
    pub epoch_before: u64,
    /// The epoch of the new holder.
    pub epoch_after: u64,
    /// The region of the old holder.
    pub region_before: String,
    /// The region of the new holder.
    pub region_after: String,
    /// Calls that failed after the signal and were made before the first answer of the new holder.
    pub calls_failed: u64,
}

/// The reason for an unplanned change of the holder.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Cause {
    /// SIGKILL to the holder's process and its guard, as if the machine was lost.
    NodeKilled,
    /// SIGKILL to every process of the holder's region.
    RegionKilled,
    /// SIGSTOP to the holder's process.
    NodePaused,
    /// SIGKILL to the holder's process, which has a guard.
    ProcessKilled,
}

impl Cause {
    /// The name in the report.
    pub fn as_str(self) -> &'static str {
        match self {
            Self::NodeKilled => "node-killed",
            Self::RegionKilled => "region-killed",
            Self::NodePaused => "node-paused",
            Self::ProcessKilled => "process-killed",
        }
    }
}

impl fmt::Display for Cause {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.pad(self.as_str())
    }
}

/// A planned change of the holder.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct HandOff {
    /// The time from the last answer of the old holder to the first answer of the new one, as the
    /// caller saw them.
    pub unavailable_ms: u64,
    /// The epoch of the old holder.
    pub epoch_before: u64,
    /// The epoch of the new holder.
    pub epoch_after: u64,
    /// The region of the old holder.
    pub region_before: String,
    /// The region of the new holder.
    pub region_after: String,
    /// Calls that failed after the request and were made before the first answer of the new holder.
    pub calls_failed: u64,
    /// The error of the first of those calls. It is left out if none has failed.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub first_error: Option<String>,
}

/// The time in which one instance could act.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Interval {
    /// The node of the instance.
    pub node: String,
    /// The epoch of the instance.
    pub epoch: u64,
    /// The time from which it could handle messages.
    pub from_ms: u64,
    /// The time of its last effect.
    pub to_ms: u64,
    /// How it ended.
    pub end: End,
}

/// How an instance ended.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum End {
    /// Its process was killed.
    Killed,
    /// It was stopped when its node left.
    Stopped,
    /// It was stopped for a planned hand-off.
    HandedOff,
    /// Its lease expired.
    #[serde(rename = "lapsed")]
    LeaseExpired,
}

impl End {
    /// The name in the report.
    pub fn as_str(self) -> &'static str {
        match self {
            Self::Killed => "killed",
            Self::Stopped => "stopped",
            Self::HandedOff => "handed-off",
            Self::LeaseExpired => "lapsed",
        }
    }
}

impl fmt::Display for End {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.pad(self.as_str())
    }
}

/// The totals of the measured caller.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Calls {
    /// Calls that were answered.
    pub ok: u64,
    /// Calls that ended in an error or at their deadline.
    pub failed: u64,
    /// The duration of the slowest answer.
    pub max_ms: u64,
}

impl Report {
    /// Reads a report.
    ///
    /// # Errors
    ///
    /// The file cannot be read, or is no report of this schema.
    pub fn read(path: &Path) -> Result<Self, String> {
        let text = fs::read_to_string(path)
            .map_err(|error| format!("the report cannot be read: {error}"))?;
        serde_json::from_str(&text)
            .map_err(|error| format!("this is no report of schema {SCHEMA}: {error}"))
    }

    /// Writes the report, as JSON on several lines.
    ///
    /// # Errors
    ///
    /// The file system fails; the file may then be missing or incomplete.
    pub fn write(&self, path: &Path) -> io::Result<()> {
        let mut text = serde_json::to_string_pretty(self)?;
        text.push('\n');
        fs::write(path, text)
    }

    /// The largest number of listed intervals that overlap.
    ///
    /// Milliseconds are coarser than the times behind [`Report::max_concurrent_holders`], so this
    /// number may be lower.
    pub fn max_overlap(&self) -> u32 {
        let spans: Vec<(u64, u64)> = self
            .intervals
            .iter()
            .map(|interval| (interval.from_ms, interval.to_ms))
            .collect();
        max_concurrent(&spans)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// The format, as other programs rely on it.
    const EXAMPLE: &str = r#"{"schema": 2, "regions": ["us-east", "us-west", "eu-central"], "nodes": 9,
     "fail_overs": [{"cause": "node-killed", "killed_at_ms": 0, "unavailable_ms": 0, "epoch_before": 1, "epoch_after": 2, "region_before": "us-east", "region_after": "us-east", "calls_failed": 0}],
     "hand_offs": [{"unavailable_ms": 0, "epoch_before": 3, "epoch_after": 4, "region_before": "us-west", "region_after": "us-east", "calls_failed": 0}],
     "intervals": [{"node": "us-east-1", "epoch": 1, "from_ms": 0, "to_ms": 0, "end": "killed"}],
     "max_concurrent_holders": 1, "stale_writes_offered": 4, "fenced_writes_refused": 4,
     "totals_kept": 4, "totals_lost": 0,
     "work": {"keys": 16, "moves": 20, "max_concurrent": 1, "states_lost": 0, "away_ms": 4500},
     "calls": {"ok": 0, "failed": 0, "max_ms": 0}, "epochs": [1, 2, 3, 4]}"#;

    #[test]
    fn the_example_is_read_and_written_as_it_is() {
        let report: Report = serde_json::from_str(EXAMPLE).unwrap();
        assert_eq!(report.fail_overs[0].cause, Cause::NodeKilled);
        assert_eq!(report.intervals[0].end, End::Killed);
        let expected: serde_json::Value = serde_json::from_str(EXAMPLE).unwrap();
        assert_eq!(serde_json::to_value(&report).unwrap(), expected);
    }

    #[test]
    fn an_unknown_key_is_no_report() {
        let text = EXAMPLE.replace("\"schema\": 2", "\"schema\": 2, \"more\": 2");
        assert!(serde_json::from_str::<Report>(&text).is_err());
    }

    #[test]
    fn an_epoch_of_64_bits_keeps_every_bit() {
        let epoch = u64::MAX - 1;
        let text = EXAMPLE.replace("[1, 2, 3, 4]", &format!("[{epoch}]"));
        let report: Report = serde_json::from_str(&text).unwrap();
        assert_eq!(report.epochs, [epoch]);
        assert!(
            serde_json::to_string(&report)
                .unwrap()
                .contains(&epoch.to_string())
        );
    }

    #[test]
    fn causes_and_ends_have_one_name() {
        for cause in [
            Cause::NodeKilled,
            Cause::RegionKilled,
            Cause::NodePaused,
            Cause::ProcessKilled,
        ] {
            assert_eq!(serde_json::to_value(cause).unwrap(), cause.as_str());
        }
        for end in [End::Killed, End::Stopped, End::HandedOff, End::LeaseExpired] {
            assert_eq!(serde_json::to_value(end).unwrap(), end.as_str());
        }
    }
}
