//! The report of a seed that has failed.

use std::fmt;

/// The greatest number of lines of the time line that a failure shows, unless `QUORATE_SEED` is
/// set.
const SHOWN_LINES_MAX: usize = 60;

/// A seed of a [`Simulation`](super::Simulation) that has failed. Its text has the seed, the reason
/// and the end of the time line.
#[derive(Clone, Debug, thiserror::Error)]
pub struct SimulationFailure {
    pub(super) seed: u64,
    pub(super) reason: String,
    pub(super) time_line: String,
}

impl SimulationFailure {
    /// Returns the seed, which the variable `QUORATE_SEED` plays again.
    pub fn seed(&self) -> u64 {
        self.seed
    }

    /// Returns the error of the test, or the message of its panic.
    pub fn reason(&self) -> &str {
        &self.reason
    }

    /// Returns all that the run has printed: faults, notes and the log, with their times.
    pub fn time_line(&self) -> &str {
        &self.time_line
    }
}

impl fmt::Display for SimulationFailure {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Self {
            seed,
            reason,
            time_line,
        } = self;
        writeln!(f, "the time line of seed {seed}:")?;
        let shown = super::variable("QUORATE_SEED").map_or(SHOWN_LINES_MAX, |_| usize::MAX);
        let hidden = time_line.lines().count().saturating_sub(shown);
        if hidden > 0 {
            writeln!(f, "     ({hidden} earlier lines)")?;
        }
        for line in time_line.lines().skip(hidden) {
            writeln!(f, "{line}")?;
        }
        writeln!(f, "\nseed {seed} has failed: {reason}")?;
        write!(
            f,
            "Repeat it with QUORATE_SEED={seed}. Add QUORATE_LOG=info for the log of the nodes."
        )
    }
}
