//! Gives a key the record of a backup (B7, B8). The caller of each method has the lock of the key.

use std::sync::Arc;
use std::time::Duration;

use quorate::durable::SaveError;
use quorate::host::reset_streaming_effects;

use crate::hosting::{is_vacant_for, stored};
use crate::records::Record;
use crate::sharding::key_store::DueTimes;

use super::ShardActors;
use super::outbox::without_child;

impl ShardActors {
    /// Stops the actor of a key for a restore. Returns false if the key keeps its own record.
    pub(in crate::sharding) async fn make_way(
        self: &Arc<Self>,
        key: &str,
        record: &Record,
        replaces: bool,
    ) -> Result<bool, SaveError> {
        loop {
            // The actor may save until it has ended, so the record is checked again after its end.
            let has_actor = self.has(key);
            if !replaces
                && !is_vacant_for(
                    &self
                        .data
                        .records
                        .load(key)
                        .await?
                        .record
                        .unwrap_or_default(),
                    record,
                )
            {
                return Ok(false);
            }
            if !has_actor {
                return Ok(true);
            }
            self.force_stop(key)
                .await
                .map_err(|why| SaveError::Failed(format!("the key {key:?}: {why}")))?;
        }
    }

    /// Saves the record of a key whose actor does not run.
    pub(in crate::sharding) async fn save_restored(
        &self,
        key: &str,
        mut record: Record,
        lifetime: Option<Duration>,
    ) -> Result<(), SaveError> {
        if self.asleep.is_none() && record.arguments.is_none() {
            record = without_child(record);
        }
        self.reset_effects(&record);
        let due = DueTimes::of(&record);
        let expires_at = self.data.records.save(key, record, lifetime).await?;
        self.note_restored(key, DueTimes { expires_at, ..due });
        Ok(())
    }

    /// See [`reset_streaming_effects`].
    pub(in crate::sharding) fn reset_effects(&self, record: &Record) {
        if let Some(state) = record.state.clone() {
            reset_streaming_effects(&self.system, &stored(state));
        }
    }

    /// Tells the table of problems and the agendas that a record was restored.
    pub(in crate::sharding) fn note_restored(&self, key: &str, due: DueTimes) {
        self.data.store.problems.table().note_deletion(key);
        self.note_asleep(due);
        if due.has_outbox && !self.name.is_paused {
            self.find_outboxes();
        }
    }

    /// Returns a key whose actor is in a handler or a hook. This needs no lock.
    pub(in crate::sharding) fn busy_key(&self) -> Option<String> {
        let known = self.known.lock();
        known
            .actors
            .iter()
            .filter(|(_, it)| it.actor.is_busy())
            .map(|(key, _)| key)
            .min()
            .map(ToString::to_string)
    }
}
