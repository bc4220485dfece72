//! The calls that the caller in another region made, collected by the driver.
//!
//! Pure: it takes one entry for each call, and answers the questions of the driver.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};

use super::report::Calls;

/// A call that has ended, as the caller reports it.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Call {
    /// Numbers the calls from 0, in the order in which they were made.
    pub seq: u64,
    /// The time at which it was made, in nanoseconds on CLOCK_MONOTONIC.
    pub sent_ns: u64,
    /// The time at which it ended.
    pub done_ns: u64,
    /// How it ended.
    pub outcome: Outcome,
}

/// How a call ended.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Outcome {
    /// It was answered.
    Answered {
        /// The epoch of the instance that answered.
        epoch: u64,
        /// The node of that instance.
        node: String,
    },
    /// It failed, for this reason.
    Failed(String),
}

/// The answers that came under one epoch.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct HolderAnswers {
    /// The epoch.
    pub epoch: u64,
    /// The node that answered.
    pub node: String,
    /// The time of the first answer.
    pub first_ns: u64,
    /// The time of the last answer so far.
    pub last_ns: u64,
}

/// All calls that the caller has reported.
#[derive(Debug, Default)]
pub struct CallLog {
    totals: Calls,
    holders: BTreeMap<u64, HolderAnswers>,
    /// Failed calls: the times at which they were made and ended, and their errors.
    failures: Vec<(u64, u64, String)>,
    /// Calls that ended before an earlier one: their number, and when they were made. Bounded by
    /// the calls in flight.
    ahead: BTreeMap<u64, u64>,
    /// Every call below this number has ended.
    ended_below: u64,
    /// The time at which the last of these was made.
    ended_sent_ns: Option<u64>,
    contradiction: Option<String>,
}

impl CallLog {
    /// Adds a call that has ended.
    pub fn record(&mut self, call: Call) {
        self.ahead.insert(call.seq, call.sent_ns);
        while let Some(sent_ns) = self.ahead.remove(&self.ended_below) {
            self.ended_below += 1;
            self.ended_sent_ns = Some(sent_ns);
        }
        match call.outcome {
            Outcome::Answered { epoch, node } => {
                self.totals.ok += 1;
                let took_ms = call.done_ns.saturating_sub(call.sent_ns) / 1_000_000;
                self.totals.max_ms = self.totals.max_ms.max(took_ms);
                self.answer(epoch, &node, call.done_ns);
            }
            Outcome::Failed(error) => {
                self.totals.failed += 1;
                self.failures.push((call.sent_ns, call.done_ns, error));
            }
        }
    }

    fn answer(&mut self, epoch: u64, node: &str, at_ns: u64) {
        let newer = self
            .holders
            .range(epoch.saturating_add(1)..)
            .map(|(_, it)| it);
        if let Some(newer) = newer
            .filter(|it| it.first_ns < at_ns)
            .max_by_key(|it| it.epoch)
        {
            self.contradiction = Some(format!(
                "{node} answered under epoch {epoch} after {} had answered under epoch {}",
                newer.node, newer.epoch
            ));
        }
        let holder = self.holders.entry(epoch).or_insert_with(|| HolderAnswers {
            epoch,
            node: node.to_owned(),
            first_ns: at_ns,
            last_ns: at_ns,
        });
        holder.first_ns = holder.first_ns.min(at_ns);
        holder.last_ns = holder.last_ns.max(at_ns);
        if holder.node != node {
            self.contradiction = Some(format!(
                "{} and {node} both answered under epoch {epoch}",
                holder.node
            ));
        }
    }

    /// The totals for the report.
    pub fn totals(&self) -> Calls {
        self.totals
    }

    /// The answers under the highest epoch.
    pub fn newest(&self) -> Option<&HolderAnswers> {
        self.holders.last_key_value().map(|(_, holder)| holder)
    }

    /// The answers under this epoch.
    pub fn holder(&self, epoch: u64) -> Option<&HolderAnswers> {
        self.holders.get(&epoch)
    }

    /// The answers under each epoch above this one, the lowest first.
    pub fn after(&self, epoch: u64) -> impl Iterator<Item = &HolderAnswers> {
        let newer = self.holders.range(epoch.saturating_add(1)..);
        newer.map(|(_, holder)| holder)
    }

    /// Counts the calls that failed after `from_ns` and were made before `to_ns`.
    pub fn failed_between(&self, from_ns: u64, to_ns: u64) -> u64 {
        self.errors_between(from_ns, to_ns).count() as u64
    }

    /// Returns the errors of the calls that [`failed_between`](Self::failed_between) counts.
    pub fn errors_between(&self, from_ns: u64, to_ns: u64) -> impl Iterator<Item = &str> {
        self.failures
            .iter()
            .filter(move |(sent_ns, done_ns, _)| *done_ns >= from_ns && *sent_ns <= to_ns)
            .map(|(.., error)| error.as_str())
    }

    /// Returns whether all calls made up to `at_ns` have ended, and a later one too.
    pub fn ended_until(&self, at_ns: u64) -> bool {
        self.ended_sent_ns.is_some_and(|sent_ns| sent_ns > at_ns)
    }

    /// The reason of the last failed call.
    pub fn last_error(&self) -> Option<&str> {
        self.failures.last().map(|(.., error)| error.as_str())
    }

    /// Describes an answer that a singleton cannot give: an older epoch after a newer one, or two
    /// nodes under one epoch.
    pub fn contradiction(&self) -> Option<&str> {
        self.contradiction.as_deref()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const MS: u64 = 1_000_000;

    fn answered(seq: u64, sent_ms: u64, done_ms: u64, epoch: u64, node: &str) -> Call {
        let node = node.to_owned();
        Call {
            seq,
            sent_ns: sent_ms * MS,
            done_ns: done_ms * MS,
            outcome: Outcome::Answered { epoch, node },
        }
    }

    fn failed(seq: u64, sent_ms: u64, done_ms: u64) -> Call {
        Call {
            seq,
            sent_ns: sent_ms * MS,
            done_ns: done_ms * MS,
            outcome: Outcome::Failed("timeout".to_owned()),
        }
    }

    fn log(calls: impl IntoIterator<Item = Call>) -> CallLog {
        let mut log = CallLog::default();
        calls.into_iter().for_each(|call| log.record(call));
        log
    }

    #[test]
    fn a_move_is_seen_from_the_last_answer_to_the_first() {
        let log = log([
            answered(0, 0, 1, 5, "a"),
            answered(1, 20, 22, 5, "a"),
            failed(2, 40, 540),
            answered(3, 600, 603, 6, "b"),
            answered(4, 620, 621, 6, "b"),
        ]);
        assert_eq!(
            log.holder(5).map(|it| (it.first_ns, it.last_ns)),
            Some((MS, 22 * MS))
        );
        let new = log.after(5).next().unwrap();
        assert_eq!(
            (new.epoch, &*new.node, new.first_ns, new.last_ns),
            (6, "b", 603 * MS, 621 * MS)
        );
        assert_eq!(log.newest(), Some(new));
        assert_eq!(log.after(6).next(), None);
        let expected = Calls {
            ok: 4,
            failed: 1,
            max_ms: 3,
        };
        assert_eq!(log.totals(), expected);
        assert_eq!(log.contradiction(), None);
    }

    #[test]
    fn failures_belong_to_the_move_in_which_they_were_made_or_ended() {
        let log = log([
            failed(0, 0, 500),
            failed(1, 400, 900),
            failed(2, 1000, 1500),
        ]);
        assert_eq!(log.failed_between(450 * MS, 1000 * MS), 3);
        assert_eq!(log.failed_between(600 * MS, 999 * MS), 1);
        assert!(log.errors_between(600 * MS, 999 * MS).eq(["timeout"]));
        assert_eq!(log.failed_between(2000 * MS, 3000 * MS), 0);
    }

    #[test]
    fn calls_have_ended_when_no_earlier_one_is_missing() {
        let mut log = log([answered(0, 0, 1, 5, "a"), answered(2, 40, 41, 5, "a")]);
        assert!(!log.ended_until(10 * MS), "call 1 is in flight");
        log.record(failed(1, 20, 520));
        assert!(log.ended_until(10 * MS));
        assert!(
            !log.ended_until(40 * MS),
            "nothing later than that was made"
        );
    }

    #[test]
    fn an_older_epoch_after_a_newer_one_is_a_contradiction() {
        let log = log([answered(0, 0, 10, 6, "b"), answered(1, 0, 11, 5, "a")]);
        assert!(log.contradiction().unwrap().contains("epoch 5 after b"));
    }

    #[test]
    fn an_older_epoch_that_was_only_reported_later_is_no_contradiction() {
        let log = log([answered(1, 0, 10, 6, "b"), answered(0, 0, 9, 5, "a")]);
        assert_eq!(log.contradiction(), None);
    }

    #[test]
    fn two_nodes_under_one_epoch_are_a_contradiction() {
        let log = log([answered(0, 0, 10, 6, "a"), answered(1, 0, 11, 6, "b")]);
        assert!(log.contradiction().unwrap().contains("a and b"));
    }
}
