//! The steps that the nodes report to the driver.

use std::fmt;

use serde::{Deserialize, Serialize};

/// A step of an instance that writes to the database.
#[derive(Debug, Serialize, Deserialize)]
pub(super) struct Report {
    /// The node of the instance.
    pub(super) node: String,
    /// The epoch of the instance.
    pub(super) epoch: i64,
    /// The number of items that it writes.
    pub(super) items: i64,
    pub(super) step: Step,
}

#[derive(Debug, Serialize, Deserialize)]
pub(super) enum Step {
    /// The write comes next, as soon as the process has been paused and goes on.
    Paused,
    Written,
    /// The database has refused the write, because it has seen a higher epoch.
    Refused,
    /// The database has failed, with this error.
    Failed(String),
}

impl fmt::Display for Report {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let items = self.items;
        write!(f, "{}, epoch {}: ", self.node, self.epoch)?;
        match &self.step {
            Step::Paused => write!(f, "paused before it writes {items}"),
            Step::Written => write!(f, "has written {items}"),
            Step::Refused => write!(f, "the database has refused its write of {items}"),
            Step::Failed(error) => write!(f, "cannot write {items}: {error}"),
        }
    }
}
