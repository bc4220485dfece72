//! [`Risk`]: whether the attempt of a reminder may take its process down, and so must be counted
//! before it begins.

use super::reminder::Reminder;
use crate::storage::{StateStore, millis_of};

/// The knowledge of one incarnation about the next attempt of a reminder.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Risk {
    Ordinary,
    /// An earlier process may have died of this reminder.
    Risky,
    /// This incarnation has saved that the attempt begins.
    Counted,
}

/// Marks the just-loaded reminders that may have crashed an earlier process: those that were due
/// before this process took over, and those with an unfinished attempt.
pub(crate) fn assess(reminders: &mut [Reminder], store: &dyn StateStore) {
    if reminders.is_empty() {
        return;
    }
    let taken_over_at = millis_of(store.clock().taken_over_at());
    for reminder in reminders {
        if reminder.due < taken_over_at || reminder.unfinished.is_some() {
            reminder.risk = Risk::Risky;
        }
    }
}
