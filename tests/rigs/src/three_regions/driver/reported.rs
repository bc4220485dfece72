//! Collects the reports of the processes, for the steps to read. Pure.

use std::collections::BTreeMap;

use crate::three_regions::calls::{Call, CallLog};
use crate::three_regions::layout::CALLER;
use crate::three_regions::protocol::{Holder, Line};

/// All that the processes have reported.
#[derive(Debug, Default)]
pub(crate) struct Reported {
    /// The calls of the measured caller.
    pub(super) calls: CallLog,
    /// All calls of the singleton, by the node that made them, in the order of their ends.
    pub(crate) billing_calls: BTreeMap<String, Vec<Call>>,
    /// All calls of a till, in the same way.
    pub(crate) till_calls: BTreeMap<String, Vec<Call>>,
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
}

impl Reported {
    /// Takes a line of a process.
    pub(super) fn take(&mut self, process: String, line: Line) {
        match line {
            Line::Status(status) => drop(self.status.insert(process, status)),
            Line::HandOff(outcome) => self.hand_off = Some(outcome),
            Line::DeadlineSet(ms) => self.deadline_ms = ms,
            Line::Call(call) => {
                if process == CALLER {
                    self.calls.record(call.clone());
                }
                self.billing_calls.entry(process).or_default().push(call);
            }
            Line::TillCall(call) => self.till_calls.entry(process).or_default().push(call),
            Line::CallsEnded => self.calls_ended = true,
            Line::Totals { kept, lost } => self.totals = (kept, lost),
        }
    }
}
