//! The orders and the reports of this rig. A process leaves when its stdin ends.

use serde::{Deserialize, Serialize};

use super::calls::Call;

/// Sent by the driver to a process.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Order {
    /// Asks for the node's view of the cluster: [`Line::Status`].
    Status,
    /// Asks to hand the singleton to its home region: [`Line::HandOff`].
    HandOff,
    /// Sets the deadline of calls: [`Line::DeadlineSet`].
    Deadline {
        /// The deadline in milliseconds.
        ms: u64,
        /// The bound on calls in flight.
        calls_max: usize,
    },
    /// Ends the calls: [`Line::CallsEnded`] follows when the last one has ended.
    EndCalls,
    /// Leaves the cluster and exits.
    Leave,
}

/// Sent by a process to the driver.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Line {
    /// The node's view of the cluster, as text.
    Status(String),
    /// The new holder after a hand-off, or the reason why the hand-off failed.
    HandOff(Result<Holder, String>),
    /// Calls have this deadline from now on.
    DeadlineSet(u64),
    /// A call of the singleton has ended.
    Call(Call),
    /// A call of the region's till has ended.
    TillCall(Call),
    /// No call is in flight, and no other will be made.
    CallsEnded,
    /// The ledger leaves. So many instances of the singleton went on from their saved total, or
    /// from an earlier one.
    Totals {
        /// Instances that kept the total.
        kept: u32,
        /// Instances that went on from an earlier one.
        lost: u32,
    },
}

/// A holder of the singleton.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Holder {
    pub(crate) node: String,
    pub(crate) region: String,
    pub(crate) epoch: u64,
}

#[cfg(test)]
mod tests {
    use serde_json::from_str as decode;

    use super::super::calls::Outcome;
    use super::*;
    use crate::testbed::protocol::encode;

    #[test]
    fn a_value_is_one_line_and_is_read_back() {
        let lines = [
            Line::Status("us-east\nus-west".to_owned()),
            Line::Call(Call {
                seq: 1,
                sent_ns: u64::MAX,
                done_ns: 3,
                outcome: Outcome::Answered {
                    epoch: (1 << 40) + 1,
                    node: "us-east-1".to_owned(),
                },
            }),
            Line::CallsEnded,
        ];
        for line in lines {
            let text = encode(&line);
            assert_eq!(text.matches('\n').count(), 1, "{text}");
            assert_eq!(decode::<Line>(&text).unwrap(), line);
        }
        for order in [
            Order::Status,
            Order::HandOff,
            Order::Deadline {
                ms: 500,
                calls_max: 8,
            },
            Order::EndCalls,
            Order::Leave,
        ] {
            assert_eq!(decode::<Order>(&encode(&order)).unwrap(), order);
        }
        assert!(decode::<Order>("nonsense").is_err());
    }
}
