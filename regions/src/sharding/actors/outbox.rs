//! Changes the record of a key whose actor does not run. The key's *outbox*, its unfinished durable
//! messages and effects, survives these changes (D8).
//!
//! The caller of each method has the lock of the key, unless the method says otherwise.

use std::sync::Arc;
use std::time::Duration;

use quorate::durable::{SaveError, StateStore, StoredState, Storing};
use quorate::host::{
    RecordFormat, RestoreHold, RowStore, StateIndexes, WaitingWork, WallClock, drop_unsent,
};

use crate::lease::{STATE_BYTES_MAX, State};
use crate::mutations::Mutation;
use crate::persistence::{KeyIndexes, is_blank, record_of, stored};
use crate::records::Record;
use crate::sharding::key_store::DueTimes;
use crate::sharding::readers::ShardData;
use crate::sharding::shard::Refused;

use super::ShardActors;

/// The store of a key without an actor. Its saves keep the lifetime and the arguments.
struct OutboxStore {
    data: Arc<ShardData>,
    key: String,
    lifetime: Option<Duration>,
    arguments: Option<State>,
    /// False for the state that a stopped child has left, whose reminders must not become due.
    has_due_reminders: bool,
    indexes: Option<Box<KeyIndexes>>,
}

impl ShardActors {
    /// Deletes a record, except for the part that durable sends still need, which `rest` selects.
    pub(in crate::sharding) async fn delete(
        self: &Arc<Self>,
        key: &str,
        rest: fn(StoredState) -> Option<StoredState>,
    ) -> Result<(), SaveError> {
        let records = &self.data.records;
        let last = records.last(key).await?.unwrap_or_default();
        let is_indexed = records.has_index_rows(&last) && !Mutation::IndexesForgotten.is_planted();
        let mut rest = record_of(last.state.map(stored).and_then(rest), None);
        if is_indexed {
            rest = records.with_index_change(rest);
        }
        if is_blank(&rest) {
            return records.delete(key).await;
        }
        let has_outbox = DueTimes::of(&rest).has_outbox;
        if has_outbox {
            self.deliver_outbox(key);
        }
        records.save_rest(key, rest).await?;
        self.data.store.problems.table().note_deletion(key);
        if !has_outbox {
            // If this fails, the agenda of expiries finds the remaining part later.
            self.expire(key).await;
        }
        Ok(())
    }

    /// Deletes the parts of a record whose time has passed. Returns false if the store has failed.
    /// The caller need not have the lock of the key.
    pub(in crate::sharding) async fn expire(&self, key: &str) -> bool {
        if self.has(key) {
            return true;
        }
        let Ok(loaded) = self.data.records.load(key).await else {
            return false;
        };
        if let Some(record) = &loaded.record {
            self.note_asleep(DueTimes::of(record));
        }
        true
    }

    /// Deletes the arguments of a child, and keeps its state for the next child with this id.
    pub(in crate::sharding) async fn delete_arguments(
        self: &Arc<Self>,
        id: &str,
    ) -> Result<(), SaveError> {
        let record = self.data.records.load(id).await?.record.unwrap_or_default();
        let kept = without_child(record);
        if kept.remind_at.is_some() {
            self.deliver_outbox(id);
        }
        self.data.records.save(id, kept, None).await.map(drop)
    }

    /// Stops the actor of a key, and drops unsent messages. Returns how many were still waiting.
    pub(in crate::sharding) async fn drop_messages(
        self: &Arc<Self>,
        key: &str,
        numbers: Vec<u64>,
    ) -> Result<usize, Refused> {
        self.force_stop(key).await?;
        self.deliver_outbox(key);
        let store = self.outbox_store(key, &self.data.record(key).await?);
        store.note_undelivered(None);
        Ok(drop_unsent(store, numbers).await?)
    }

    pub(in crate::sharding) fn outbox_store(
        &self,
        key: &str,
        record: &Record,
    ) -> Arc<dyn StateStore> {
        // Take the lifetime from the record and not from the spec, because the user's function that
        // makes the spec may panic.
        let lifetime = record
            .expires_at
            .map(|end| end.0.saturating_sub(record.saved_at.0));
        let is_keyed = self.asleep.is_some();
        Arc::new(OutboxStore {
            data: Arc::clone(&self.data),
            key: key.to_owned(),
            lifetime: lifetime.map(Duration::from_millis),
            arguments: record.arguments.clone(),
            has_due_reminders: is_keyed || record.arguments.is_some(),
            indexes: KeyIndexes::of(&self.data.records, key),
        })
    }
}

/// Returns a child's record as it is kept while no child has this id: without arguments, and on the
/// agenda of reminders only if it has an outbox.
pub(super) fn without_child(record: Record) -> Record {
    Record {
        arguments: None,
        remind_at: record
            .remind_at
            .filter(|_| DueTimes::of(&record).has_outbox),
        ..record
    }
}

impl StateStore for OutboxStore {
    fn load(&self) -> Storing<Option<StoredState>> {
        let (data, key) = (Arc::clone(&self.data), self.key.clone());
        Box::pin(async move {
            let record = data.records.load(&key).await?.record;
            let state = record.and_then(|it| it.state).map(stored);
            data.store.problems.note_unattended(&key, state.as_ref());
            Ok(state)
        })
    }

    fn save(&self, state: Option<StoredState>) -> Storing<()> {
        (self.data.store.problems).note_unattended(&self.key, state.as_ref());
        let mut record = record_of(state, self.arguments.clone());
        if !self.has_due_reminders {
            record = without_child(record);
        }
        let (data, key, lifetime) = (Arc::clone(&self.data), self.key.clone(), self.lifetime);
        Box::pin(async move { data.records.save(&key, record, lifetime).await.map(drop) })
    }

    fn bytes_max(&self) -> usize {
        STATE_BYTES_MAX.saturating_sub(self.arguments.as_ref().map_or(0, |it| it.bytes.len()))
    }

    fn rows(&self) -> Option<Arc<dyn RowStore>> {
        Some(self.data.records.rows_of(&self.key))
    }

    fn clock(&self) -> Arc<dyn WallClock> {
        self.data.store.clock()
    }

    fn indexes(&self) -> Option<&dyn StateIndexes> {
        Some(self.indexes.as_deref()?)
    }

    fn record_format(&self) -> RecordFormat {
        self.data.store.format.get()
    }

    fn restore_hold(&self) -> Option<&RestoreHold> {
        self.data.store.restore_hold()
    }

    fn note_undelivered(&self, problem: Option<&str>) -> bool {
        (self.data.store.problems).note_undelivered(&self.key, problem);
        true
    }

    fn sealed_key(&self) -> Option<Storing<String>> {
        self.data.records.sealed_key(&self.key)
    }

    fn note_waiting(&self, work: Vec<WaitingWork>) {
        self.data.store.problems.note_waiting(&self.key, work);
    }
}
