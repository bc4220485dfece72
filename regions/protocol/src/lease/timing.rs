//! Durations of the protocol. All of them are derived from the lease term, except the *stop
//! budget*, which is the time allowed for aborting an actor.

use std::time::Duration;

use serde::{Deserialize, Serialize};

use super::region_set::RegionSet;

/// Lease term and stop budget of a holder.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct Timing {
    /// `D`: how long a grant lasts from each renewal on.
    pub term: Duration,
    /// `S`: the time allowed for aborting an actor. It need not cover the run time of a handler,
    /// because the handler is dropped at its next await.
    pub stop_budget: Duration,
}

/// Reason why a timing cannot work.
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
#[non_exhaustive]
pub enum TimingError {
    /// The term is above the configuration's `D_max`.
    #[error("a lease term of {term:?} is above the {term_max:?} that the regions agreed on")]
    TermAboveMax {
        /// The term.
        term: Duration,
        /// The maximum, `D_max`.
        term_max: Duration,
    },
    /// The stop budget is above a quarter of the term. Then one lost renewal could end the lease.
    #[error(
        "a stop budget of {stop_budget:?} is above a quarter of the lease term, {stop_budget_max:?}"
    )]
    StopBudgetTooLong {
        /// The stop budget.
        stop_budget: Duration,
        /// The maximum for this term.
        stop_budget_max: Duration,
    },
}

impl Timing {
    /// A term of 4 s and a stop budget of 400 ms.
    pub const DEFAULT: Self = Self {
        term: Duration::from_secs(4),
        stop_budget: Duration::from_millis(400),
    };

    /// Checks the timing against the configuration that all regions agreed on.
    ///
    /// # Errors
    ///
    /// [`TimingError`] says which of the two durations is too long.
    pub fn check(&self, config: &RegionSet) -> Result<(), TimingError> {
        let (term, term_max) = (self.term, config.term_max);
        if term > term_max {
            return Err(TimingError::TermAboveMax { term, term_max });
        }
        let (stop_budget, stop_budget_max) = (self.stop_budget, term / 4);
        if stop_budget > stop_budget_max {
            Err(TimingError::StopBudgetTooLong {
                stop_budget,
                stop_budget_max,
            })
        } else {
            Ok(())
        }
    }

    /// Time between two renewals in one region (L12).
    pub fn renew_interval(&self) -> Duration {
        self.term / 4
    }

    /// Time without an answer after which a region is asked more often.
    pub fn answer_timeout(&self) -> Duration {
        self.term / 2
    }

    /// Time between two requests to a region that does not answer.
    pub fn retry_interval(&self) -> Duration {
        self.term / 16
    }

    /// Maximum duration of an attempt, counted from its Prepare (L10).
    pub fn attempt_timeout(&self) -> Duration {
        self.term / 2
    }
}

impl Default for Timing {
    fn default() -> Self {
        Self::DEFAULT
    }
}

#[cfg(test)]
mod tests {
    use crate::id::{RaftGroupId, RegionName};

    use super::super::time::Drift;
    use super::*;

    #[test]
    fn a_timing_that_cannot_work_is_refused() {
        let region = RegionName::new("east").unwrap();
        let config = RegionSet::local(
            region,
            RaftGroupId(1),
            Drift::DEFAULT,
            Duration::from_secs(4),
        );
        assert_eq!(Timing::DEFAULT.check(&config), Ok(()));
        let long = Timing {
            term: Duration::from_secs(5),
            ..Timing::DEFAULT
        };
        assert!(matches!(
            long.check(&config),
            Err(TimingError::TermAboveMax { .. })
        ));
        let lazy = Timing {
            stop_budget: Duration::from_secs(2),
            ..Timing::DEFAULT
        };
        assert!(matches!(
            lazy.check(&config),
            Err(TimingError::StopBudgetTooLong { .. })
        ));
    }
}
