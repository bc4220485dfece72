//! The times that a run measured, each beside the longest that is usual on a quiet machine.
//!
//! They depend on the machine, so they break no promise. Pure.

use std::fmt;

use super::report::{Cause, Report};
use super::timeline::Millis;
use crate::testbed::process::HAS_GUARDS;

/// The longest usual fail-over after the loss of a node or a region, with a lease of 4 s.
const FAIL_OVER_MS: u64 = 6_000;
/// The longest usual median after the death of a process with a guard. Without optimisation, nine
/// nodes keep two cores busy meanwhile.
const PROCESS_KILLED_MS: u64 = if cfg!(debug_assertions) { 1_200 } else { 600 };
/// The longest usual hand-off.
const HAND_OFF_MS: u64 = 1_000;
/// The longest usual time without work of an importer: a lease term and 2 s, and the second between
/// two items.
const IMPORTER_MS: u64 = 7_000;

/// A time that a run measured.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Measured {
    /// The event, in kebab-case.
    pub event: &'static str,
    /// The time without the actor.
    pub ms: u64,
    /// The longest time that is usual.
    pub usual_ms: u64,
    /// The calls that failed, or what else belongs to the time.
    pub note: String,
}

impl Measured {
    /// Returns whether the time was longer than usual.
    pub fn is_slow(&self) -> bool {
        self.ms > self.usual_ms
    }
}

impl fmt::Display for Measured {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let time = Millis(self.ms).to_string();
        write!(f, "{:<14} {time:>8}   {}", self.event, self.note)?;
        if self.is_slow() {
            let usual = Millis(self.usual_ms);
            write!(f, "; slower than usual, which is {usual} at most")?;
        }
        Ok(())
    }
}

/// The number of failed calls, in words.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Failed(pub(crate) u64);

impl fmt::Display for Failed {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self.0 {
            0 => f.write_str("no call failed"),
            1 => f.write_str("1 call failed"),
            many => write!(f, "{many} calls failed"),
        }
    }
}

/// All times of a run. Those of the killed processes with a guard count as one, their median.
pub fn times(report: &Report) -> Vec<Measured> {
    let (crashes, fail_overs): (Vec<_>, Vec<_>) =
        (report.fail_overs.iter()).partition(|it| HAS_GUARDS && it.cause == Cause::ProcessKilled);
    let fail_overs = fail_overs.into_iter().map(|it| Measured {
        event: it.cause.as_str(),
        ms: it.unavailable_ms,
        usual_ms: FAIL_OVER_MS,
        note: Failed(it.calls_failed).to_string(),
    });
    let hand_offs = report.hand_offs.iter().map(|it| Measured {
        event: "hand-off",
        ms: it.unavailable_ms,
        usual_ms: HAND_OFF_MS,
        note: Failed(it.calls_failed).to_string(),
    });
    let mut crashes: Vec<u64> = crashes.iter().map(|it| it.unavailable_ms).collect();
    crashes.sort_unstable();
    let crash = (!crashes.is_empty()).then(|| Measured {
        event: Cause::ProcessKilled.as_str(),
        ms: median(&crashes),
        usual_ms: PROCESS_KILLED_MS,
        note: format!("median of {}, with a guard", crashes.len()),
    });
    let importer = Measured {
        event: "importer",
        ms: report.work.away_ms,
        usual_ms: IMPORTER_MS,
        note: "the longest pause of any importer".to_owned(),
    };
    let times = fail_overs.chain(hand_offs).chain(crash);
    times.chain([importer]).collect()
}

/// Returns the median of sorted values, rounded down; 0 if there are none.
pub(crate) fn median(sorted: &[u64]) -> u64 {
    let middle = sorted.len() / 2;
    match sorted {
        [] => 0,
        _ if sorted.len() % 2 == 1 => sorted[middle],
        _ => u64::midpoint(sorted[middle - 1], sorted[middle]),
    }
}

#[cfg(test)]
mod tests {
    use super::super::promises::tests::good;
    use super::*;

    #[test]
    fn a_time_that_is_longer_than_usual_says_so() {
        let mut report = good();
        assert!(!times(&report).iter().any(Measured::is_slow));
        report.fail_overs[1].unavailable_ms = 9_000;
        report.hand_offs[0].unavailable_ms = 1_001;
        let slow: Vec<_> = times(&report)
            .into_iter()
            .filter(Measured::is_slow)
            .collect();
        let lines: Vec<_> = slow.iter().map(ToString::to_string).collect();
        let expected = [
            "region-killed     9.0 s   200 calls failed; slower than usual, which is 6.0 s at most",
            "hand-off          1.0 s   no call failed; slower than usual, which is 1.0 s at most",
        ];
        assert_eq!(lines, expected);
    }

    #[test]
    fn the_median_is_the_middle() {
        let table: [(&[u64], u64); 4] = [(&[], 0), (&[7], 7), (&[1, 4], 2), (&[1, 4, 90], 4)];
        for (sorted, expected) in table {
            assert_eq!(median(sorted), expected, "{sorted:?}");
        }
    }
}
