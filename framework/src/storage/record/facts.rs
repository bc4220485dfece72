//! The reminders of a stored state as an operator sees and cancels them, without the actor.

use std::time::SystemTime;

use super::answers::ANSWER_NAME;
use super::key_receipts::ReplyFacts;
use super::packed::{Contents, Extras};
use super::reminder::Reminder;
use crate::storage::{StoredState, time_of};

/// The facts about one saved reminder.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ReminderFacts {
    /// The name that the actor has given the reminder.
    pub name: String,
    /// The method that handles the reminder.
    pub method: String,
    /// The time of the next attempt.
    pub due: SystemTime,
    /// The attempts in a row that have failed, or have never ended.
    pub failures: u32,
    /// Whether the program that made the last attempt could not decode the message.
    pub is_unreadable: bool,
    /// Whether the last attempt is suspected to have taken its process down.
    pub is_suspect: bool,
    /// Whether the reminder delivers the answer of an effect.
    pub is_answer: bool,
}

impl ReminderFacts {
    /// Returns whether Quorate has set the reminder: for the answer of an effect, for entries that
    /// expire, or for a workflow.
    pub fn is_built_in(&self) -> bool {
        Self::is_built_in_name(&self.name)
    }

    /// Returns whether a reminder with this name is [built in](Self::is_built_in).
    pub fn is_built_in_name(name: &str) -> bool {
        let starts = [ANSWER_NAME, "quorate.expiry.", "quorate.workflow."];
        starts.iter().any(|it| name.starts_with(it))
    }
}

impl From<Reminder> for ReminderFacts {
    fn from(reminder: Reminder) -> Self {
        // The newest of the unfinished attempts may still run, and end well.
        let lost = reminder.unfinished_attempts().saturating_sub(1);
        Self {
            due: time_of(reminder.next_attempt()),
            failures: reminder.failures.saturating_add(lost),
            is_unreadable: reminder.is_stuck,
            is_suspect: lost > 0,
            is_answer: reminder.is_answer(),
            name: reminder.name,
            method: reminder.message.method,
        }
    }
}

#[doc(hidden)]
impl StoredState {
    /// Lists the reminders. Returns an empty list for a damaged record.
    pub fn reminder_facts(&self) -> Vec<ReminderFacts> {
        let facts = |it: Extras| it.reminders.into_iter().map(ReminderFacts::from).collect();
        self.extras().map(facts).unwrap_or_default()
    }

    /// Lists the idempotency keys that lie in the record itself, and not among its entries.
    pub fn reply_facts(&self) -> Vec<ReplyFacts> {
        let receipts = self.extras().unwrap_or_default().receipts;
        receipts
            .handled
            .iter()
            .map(|it| receipts.facts(it))
            .collect()
    }

    /// As [`next_reminder`](Self::next_reminder), but unsent messages do not count.
    pub fn next_own_reminder(&self) -> Option<SystemTime> {
        self.extras()?
            .reminders
            .iter()
            .map(|it| time_of(it.due))
            .min()
    }

    /// Returns this state without the reminder of this name; `None` if nothing else is left.
    /// Damaged bytes stay as they are.
    pub fn without_reminder(self, name: &str) -> Option<Self> {
        let Some(mut contents) = Contents::unpack(Some(self.clone())) else {
            return Some(self);
        };
        contents.extras.reminders.retain(|it| it.name != name);
        contents.pack()
    }
}
