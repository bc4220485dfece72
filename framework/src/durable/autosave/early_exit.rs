//! [`EarlyExit`]: notices that a method has left by `?`, which its reply of `None` does not show.
//!
//! The macro puts a guard into each message method that has a `?` and returns no `Result`, and
//! turns each `value?` into `passed(tried(value)?)`.

use std::cell::Cell;

use crate::actor::Actor;
use crate::actor::context::Context;

thread_local! {
    /// Whether the last guarded method that has ended on this thread has left by `?`. Generated
    /// code reads this right after the method, before any other method can run.
    static HAS_LEFT_EARLY: Cell<bool> = const { Cell::new(false) };
}

/// The guard of one run of a method.
#[derive(Debug, Default)]
pub struct EarlyExit {
    is_trying: bool,
}

impl EarlyExit {
    /// Passes the operand of a `?`. The guard comes second, so that the operand may use it too.
    #[inline]
    pub fn tried<T>(operand: T, guard: &mut Self) -> T {
        guard.is_trying = true;
        operand
    }

    /// Passes the value of a `?` that has not left the method.
    #[inline]
    pub fn passed<T>(value: T, guard: &mut Self) -> T {
        guard.is_trying = false;
        value
    }

    /// Tells the turn how its guarded method has ended.
    #[inline]
    pub fn report<A: Actor>(cx: &mut Context<A>) {
        if HAS_LEFT_EARLY.take()
            && let Some(durable) = cx.durable()
        {
            durable.autosave().turn.has_left_early = true;
        }
    }
}

impl Drop for EarlyExit {
    #[inline]
    fn drop(&mut self) {
        HAS_LEFT_EARLY.set(self.is_trying);
    }
}
