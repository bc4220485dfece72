//! The driver: starts the processes, disturbs them, and measures what happens. `cut_regions` uses
//! its parts too.
//!
//! ```text
//! scenario    the steps in their order, and the verdict
//! steps       kill, restart, hand off, pause
//! takeover    waits for the next holder, and measures the time without one
//! testbed     the starts of the processes, and the waits for their lines
//! patience    how long the driver waits, and what it says meanwhile
//! reported    what the processes have reported: pure
//! results     the report and the summary at the end
//! ```

mod patience;
pub(crate) mod reported;
pub(crate) mod results;
pub(crate) mod scenario;
pub(crate) mod steps;
pub(crate) mod takeover;
pub(crate) mod testbed;

pub(super) use self::scenario::drive;
