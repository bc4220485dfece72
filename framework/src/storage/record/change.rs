//! [`Change`]: one part of a write, and how it changes the saved contents. Times are milliseconds
//! by the clock of the store.

use std::time::Duration;

use super::key_receipts::KeyReceipt;
use super::message::SavedMessage;
use super::packed::{Contents, Extras};
use super::reminder::{Period, Reminder, Unfinished};
use super::risk::Risk;
use crate::message::schema::OwnMethod;
use crate::storage::clock::ClockReading;
use crate::storage::{EntryChange, StoredState, millis};

/// A part of one write.
pub(crate) enum Change {
    State(StoredState),
    Forget,
    Remind(String, SavedMessage, DueTime),
    Cancel(String),
    /// Gives a reminder another name, and keeps its times.
    Rename {
        from: String,
        to: String,
    },
    /// Removes the reminder whose handler runs, or reschedules it if it is periodic.
    Done,
    /// Postpones the reminder whose handler has just failed.
    Postpone {
        pause: Duration,
        is_stuck: bool,
    },
    /// Counts an attempt of the reminder with this number before it begins.
    CountAttempt {
        number: u64,
        /// The pause before the next attempt, in case the process dies during this attempt.
        pause: Duration,
    },
    /// Notes that the process has outlived the counted attempt of the reminder with this number.
    Survived(u64),
    Receipt(KeyReceipt, OwnMethod),
    /// Sets the last key of a table that numbers its own entries.
    Number(&'static str, u64),
    Entry(EntryChange),
}

#[derive(Clone, Copy)]
pub(crate) enum DueTime {
    At(u64),
    After(Duration),
    /// The length of a period, at least 1.
    Every(u64),
}

impl Change {
    pub(crate) fn remind(name: &str, message: SavedMessage, due: DueTime) -> Self {
        let message = match due {
            // A periodic reminder gets no trace. The trace would never end, and each start of the
            // actor would have to save the reminder again, with a new trace.
            DueTime::Every(_) => message,
            DueTime::At(_) | DueTime::After(_) => message.traced(),
        };
        Self::Remind(name.to_owned(), message, due)
    }

    /// Returns the position of the last change of the state, and the state that it leaves.
    pub(crate) fn last_state(changes: &[Self]) -> Option<(usize, Option<&StoredState>)> {
        (changes.iter().enumerate().rev()).find_map(|(at, change)| match change {
            Self::State(state) => Some((at, Some(state))),
            Self::Forget => Some((at, None)),
            _ => None,
        })
    }

    /// Returns the last key of a numbered table after these changes, if they affect it.
    pub(crate) fn last_number(changes: &[Self], table: &str) -> Option<u64> {
        changes.iter().rev().find_map(|change| match change {
            Self::Number(name, last) if *name == table => Some(*last),
            Self::Forget => Some(0),
            _ => None,
        })
    }

    pub(crate) fn needs_time(&self, saved: &Contents) -> bool {
        match self {
            Self::Remind(.., DueTime::After(_) | DueTime::Every(_))
            | Self::Postpone { .. }
            | Self::CountAttempt { .. } => true,
            Self::Done => saved.extras.reminders.iter().any(|it| it.period.is_some()),
            _ => false,
        }
    }

    /// If this sets a periodic reminder that is saved only under another name, returns the change
    /// that renames the saved one.
    pub(crate) fn renaming(&self, saved: &Extras) -> Option<Self> {
        let Self::Remind(name, message, DueTime::Every(length)) = self else {
            return None;
        };
        let mut reminders = saved.reminders.iter();
        if reminders.clone().any(|it| it.name == *name) {
            return None;
        }
        let same = reminders.find(|it| it.has_period(*length) && it.message == *message)?;
        let (from, to) = (same.name.clone(), name.clone());
        Some(Self::Rename { from, to })
    }

    /// Returns whether this sets a periodic reminder that is saved already.
    pub(crate) fn is_in(&self, saved: &Extras) -> bool {
        let Self::Remind(name, message, DueTime::Every(length)) = self else {
            return false;
        };
        let mut reminders = saved.reminders.iter();
        reminders.any(|it| it.name == *name && it.has_period(*length) && it.message == *message)
    }

    /// Applies this change to `to`. `serving` is the number of the reminder whose handler runs.
    ///
    /// The next run of a reminder that was due is counted from `now.passed`, the lower bound of the
    /// time. Otherwise a single clock that is ahead could delay the reminder by its whole error.
    pub(crate) fn apply(self, to: &mut Contents, now: ClockReading, serving: Option<u64>) {
        let reminders = &mut to.extras.reminders;
        match self {
            Self::State(state) => to.state = Some(state),
            Self::Forget => to.forget(),
            Self::Number(table, last) => to.extras.numbers.set(table, last),
            Self::Entry(_) => unreachable!("a write with entries has a draft"),
            Self::Receipt(receipt, method) => to.extras.receipts.insert(receipt, &method),
            Self::Remind(name, message, DueTime::At(due)) => {
                set(reminders, serving, Reminder::new(name, message, due, None));
            }
            Self::Remind(name, message, DueTime::After(delay)) => {
                let due = now.latest.saturating_add(millis(delay));
                set(reminders, serving, Reminder::new(name, message, due, None));
            }
            Self::Remind(name, message, DueTime::Every(length)) => {
                let mut first = now.latest.saturating_add(length);
                match reminders.iter_mut().find(|it| it.name == name) {
                    Some(old) if old.has_period(length) => return old.message = message,
                    Some(old) if Some(old.number) != serving => first = first.min(old.due),
                    _ => {}
                }
                let period = Some(Period { first, length });
                set(
                    reminders,
                    serving,
                    Reminder::new(name, message, first, period),
                );
            }
            Self::Cancel(name) => reminders.retain(|it| it.name != name),
            Self::Rename { from, to } => {
                if let Some(renamed) = reminders.iter_mut().find(|it| it.name == from) {
                    renamed.name = to;
                }
            }
            Self::Done => {
                let served = |it: &mut Reminder| Some(it.number) == serving;
                let done = reminders.extract_if(.., served).next();
                if let Some(done) = done
                    && let Some(period) = done.period
                {
                    let due = period.next_after(now.passed.max(done.due));
                    let next = Reminder::new(done.name, done.message, due, Some(period));
                    set(reminders, serving, next);
                }
            }
            Self::Postpone { pause, is_stuck } => {
                if let Some(failed) = reminders.iter_mut().find(|it| Some(it.number) == serving) {
                    failed.due = now.passed.saturating_add(millis(pause));
                    let attempts = failed.unfinished.take().map_or(1, |it| it.attempts);
                    failed.failures = failed.failures.saturating_add(attempts);
                    (failed.is_stuck, failed.risk) = (is_stuck, Risk::Ordinary);
                }
            }
            Self::CountAttempt { number, pause } => {
                if let Some(risky) = reminders.iter_mut().find(|it| it.number == number) {
                    risky.unfinished = Some(Unfinished {
                        attempts: risky.unfinished_attempts().saturating_add(1),
                        retry_at: now.passed.saturating_add(millis(pause)),
                    });
                    risky.risk = Risk::Counted;
                }
            }
            Self::Survived(number) => {
                if let Some(counted) = reminders.iter_mut().find(|it| it.number == number) {
                    counted.unfinished = None;
                }
            }
        }
    }
}

/// Numbers a reminder, and puts it in the place of one with the same name.
pub(super) fn set(reminders: &mut Vec<Reminder>, serving: Option<u64>, mut new: Reminder) {
    // The running reminder may already have been removed, but its number must not be reused.
    let highest = reminders.iter().map(|it| it.number).chain(serving).max();
    new.number = highest.unwrap_or(0).wrapping_add(1);
    reminders.retain(|it| it.name != new.name);
    reminders.push(new);
}
