//! Collects the reports of the processes, for the steps to read. Pure.

use std::collections::{BTreeMap, BTreeSet};

use crate::testbed::process::Event;
use crate::three_regions::calls::{Call, CallLog};
use crate::three_regions::layout::CALLER;
use crate::three_regions::promises::BrokenPromise;
use crate::three_regions::protocol::{Holder, Line};

/// One run of a process: its name, and the number of the run from 1.
pub(super) type ProcessRun = (String, u32);

/// All that the processes have reported.
#[derive(Debug, Default)]
pub(crate) struct Reported {
    /// The calls of the measured caller.
    pub(super) calls: CallLog,
    /// All calls of the singleton, by the node that made them, in the order of their ends.
    pub(crate) billing_calls: BTreeMap<String, Vec<Call>>,
    /// All calls of a till, in the same way.
    pub(crate) till_calls: BTreeMap<String, Vec<Call>>,
    /// Processes that are ready.
    pub(super) ready: BTreeSet<ProcessRun>,
    /// Processes whose stdout has ended.
    pub(super) ended: BTreeSet<ProcessRun>,
    /// Processes that may end, because they were killed or told to leave.
    pub(super) may_end: BTreeSet<ProcessRun>,
    /// The last status of each node.
    pub(super) status: BTreeMap<String, String>,
    /// The answer to the last request for a hand-off.
    pub(super) hand_off: Option<Result<Holder, String>>,
    /// The deadline of the calls, in milliseconds, that the caller has confirmed.
    pub(super) deadline_ms: u64,
    /// How many instances of the singleton kept their saved total, and how many lost it.
    pub(super) totals: (u32, u32),
    /// The caller has stopped.
    pub(super) calls_ended: bool,
    /// The failure that ends the run.
    pub(super) fatal: Option<BrokenPromise>,
    /// The process whose log explains that failure.
    pub(super) suspect: Option<String>,
}

impl Reported {
    /// Takes a line or the end of a process.
    pub(super) fn take(&mut self, event: Event) {
        let Event { process, run, line } = event;
        match line {
            None => {
                let run = (process, run);
                if !self.may_end.contains(&run) {
                    self.fail(&run.0, format!("{} ended by itself", run.0));
                }
                self.ended.insert(run);
            }
            Some(Line::Ready) => drop(self.ready.insert((process, run))),
            Some(Line::Failed(why)) => self.fail(&process, format!("{process}: {why}")),
            Some(Line::Status(status)) => drop(self.status.insert(process, status)),
            Some(Line::HandOff(outcome)) => self.hand_off = Some(outcome),
            Some(Line::DeadlineSet(ms)) => self.deadline_ms = ms,
            Some(Line::Call(call)) => {
                if process == CALLER {
                    self.calls.record(call.clone());
                }
                self.billing_calls.entry(process).or_default().push(call);
            }
            Some(Line::TillCall(call)) => self.till_calls.entry(process).or_default().push(call),
            Some(Line::CallsEnded) => self.calls_ended = true,
            Some(Line::Totals { kept, lost }) => self.totals = (kept, lost),
        }
    }

    fn fail(&mut self, process: &str, sentence: String) {
        // Keeps the first failure only: it is the cause of the others.
        if self.suspect.is_none() {
            self.suspect = Some(process.to_owned());
            self.fatal = Some(BrokenPromise::new("processes-live", sentence));
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn event(process: &str, line: Option<Line>) -> Event {
        Event {
            process: process.to_owned(),
            run: 1,
            line,
        }
    }

    #[test]
    fn a_process_that_ends_by_itself_is_fatal() {
        let mut seen = Reported::default();
        seen.take(event("us-east-1", Some(Line::Ready)));
        assert!(seen.ready.contains(&("us-east-1".to_owned(), 1)));
        seen.take(event("us-east-1", None));
        assert!(
            seen.fatal
                .unwrap()
                .sentence
                .contains("us-east-1 ended by itself")
        );
    }

    #[test]
    fn a_process_that_was_killed_may_end() {
        let mut seen = Reported::default();
        seen.may_end.insert(("us-east-1".to_owned(), 1));
        seen.take(event("us-east-1", None));
        assert_eq!(seen.fatal, None);
        assert!(seen.ended.contains(&("us-east-1".to_owned(), 1)));
    }

    #[test]
    fn the_first_failure_is_kept() {
        let mut seen = Reported::default();
        seen.take(event("us-east-1", Some(Line::Failed("no port".to_owned()))));
        seen.take(event("us-east-1", None));
        assert_eq!(seen.fatal.unwrap().sentence, "us-east-1: no port");
    }
}
