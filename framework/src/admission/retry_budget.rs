//! [`RetryBudget`]: lets few refused calls try again, so that their retries do not add to a flood.

use std::sync::atomic::{AtomicU32, Ordering};

/// The answered calls that pay for one retry.
const ANSWERS_A_RETRY: u32 = 10;
/// The most retries that can be saved up.
const RETRIES_MAX: u32 = 100;

/// The retries that one node has left for one name, as in gRPC's retry throttling.
#[derive(Debug, Default)]
pub struct RetryBudget {
    /// The answers that earlier retries still have to earn. It guards no other memory.
    debt: AtomicU32,
}

impl RetryBudget {
    pub(crate) fn note_answer(&self) {
        self.change(|debt| debt.checked_sub(1));
    }

    /// Takes one retry, and returns false if there is none.
    pub(crate) fn take(&self) -> bool {
        let debt_max = RETRIES_MAX * ANSWERS_A_RETRY;
        self.change(|debt| Some(debt + ANSWERS_A_RETRY).filter(|it| *it <= debt_max))
    }

    fn change(&self, change: impl FnMut(u32) -> Option<u32>) -> bool {
        (self.debt)
            .fetch_update(Ordering::Relaxed, Ordering::Relaxed, change)
            .is_ok()
    }
}
