//! The actions of an operator on one key of keyed actors, or on one child of a cluster supervisor.
//!
//! Each action stops the key's actor first, because a running actor has its own copy of the record
//! and would write that back. An actor that cannot be stopped is never replaced.

use quorate::durable::StoredState;
use quorate::prelude::*;

use crate::persistence::{record_of, stored};
use crate::records::Record;

use super::key_store::DueTimes;
use super::readers::ShardData;
use super::shard::Refused;

/// An operator's order about one key.
#[message]
#[derive(Debug, Clone)]
pub(crate) enum KeyAction {
    /// Stops the actor, and starts it from its saved state.
    Restart,
    /// Removes the reminder of this name.
    CancelReminder(String),
    /// Deletes the record, except for its unsent messages and effects. A child is also removed from
    /// the list of its supervisor.
    Forget,
}

impl ShardData {
    /// Refuses an action that names a reminder which the key lacks, so that a typing error stops no
    /// actor.
    pub(super) async fn check_action(&self, key: &str, action: &KeyAction) -> Result<(), Refused> {
        let KeyAction::CancelReminder(name) = action else {
            return Ok(());
        };
        let state = self.record(key).await?.state.map(stored);
        let mut reminders = state.iter().flat_map(StoredState::reminder_facts);
        if reminders.any(|it| it.name == *name) {
            return Ok(());
        }
        let why = format!("the key has no reminder {name:?}; `quorate state` lists its reminders");
        Err(Refused::NotStarted(why))
    }

    /// Removes a reminder of a key whose actor does not run. Returns the key's new due times.
    pub(super) async fn cancel_reminder(
        &self,
        key: &str,
        name: &str,
        lifetime: Option<Duration>,
    ) -> Result<DueTimes, Refused> {
        let before = self.record(key).await?;
        let state = before.state.map(stored);
        let state = state.and_then(|it| it.without_reminder(name));
        let record = record_of(state.clone(), before.arguments);
        let mut due = DueTimes::of(&record);
        due.expires_at = self.records.save(key, record, lifetime).await?;
        self.store.problems.note_asleep(key, state.as_ref());
        Ok(due)
    }

    pub(super) async fn record(&self, key: &str) -> Result<Record, Refused> {
        let loaded = self.records.load(key).await.map_err(Refused::unread)?;
        Ok(loaded.record.unwrap_or_default())
    }
}
