//! The store of one keyed actor or supervised child: the record of its key.

use std::any::Any;
use std::future::poll_fn;
use std::pin::pin;
use std::sync::Arc;
use std::task::Poll;
use std::time::Duration;

use quorate::durable::{SaveError, StateStore, StoredState, Storing};
use quorate::host::{
    AdmissionQueue, Mutex, RecordFormat, RestoreHold, RowStore, SlotKind, StateIndexes, StoreSlot,
    WaitingWork, WallClock,
};
use tokio::sync::oneshot;

use crate::hosting::{LeaseHold, LeaseStore, OwnFormat};
use crate::lease::{STATE_BYTES_MAX, State};
use crate::mutations::Mutation;
use crate::persistence::{KeyIndexes, LastRecord, RunningKey, ShardRecords, record_of, stored};
use crate::records::{Record, WallTime};
use crate::sharding::lease::KeyValidity;
use crate::sharding::observed::Observed;

/// The store of one actor, for all its incarnations.
pub(crate) struct KeyStore {
    shared: Arc<Shared>,
    clock: Arc<dyn WallClock>,
    hold: Arc<LeaseHold>,
    format: OwnFormat,
    /// Ends the actor's lease if the actor drops a save before its result is known.
    validity: Arc<KeyValidity>,
    is_keyed: bool,
    indexes: Option<Box<KeyIndexes>>,
}

struct Shared {
    key: Arc<str>,
    records: Arc<ShardRecords>,
    queue: Arc<AdmissionQueue>,
    lifetime: Option<Duration>,
    loaded: Mutex<Loaded>,
    due: Observed<Option<DueTimes>>,
}

#[derive(Default)]
struct Loaded {
    /// The arguments of a child, which each save writes again.
    arguments: Option<State>,
    pin: Option<Box<dyn Any + Send + Sync>>,
    /// Set by the first load, and keeps the record from expiring. It stays set across restarts and
    /// failed saves.
    running: Option<RunningKey>,
    last: LastRecord,
    /// The slot that admission has given to the actor's start. The first load takes it.
    first_slot: Option<StoreSlot>,
    /// Whether the actor has failed only because its last write has.
    has_unsaved_end: bool,
}

/// The times at which the holder must act for a key whose actor does not run.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub(crate) struct DueTimes {
    /// The time under which the agenda of reminders lists the key. For a key with an outbox, this
    /// time is in the past, so that the outbox is found at once (D2).
    pub(crate) remind_at: Option<WallTime>,
    /// The time of the actor's first reminder.
    pub(crate) wake_at: Option<WallTime>,
    pub(crate) has_outbox: bool,
    pub(crate) expires_at: Option<WallTime>,
}

impl DueTimes {
    pub(crate) fn of(record: &Record) -> Self {
        let listed = record.remind_at.and_then(|_| record.state.clone());
        let sender = listed.map(stored).filter(StoredState::has_outbox);
        Self {
            remind_at: record.remind_at,
            has_outbox: sender.is_some(),
            wake_at: sender.map_or(record.remind_at, |it| {
                it.next_own_reminder().map(WallTime::from)
            }),
            expires_at: record.expires_at,
        }
    }
}

impl KeyStore {
    pub(super) fn new(
        key: &Arc<str>,
        records: Arc<ShardRecords>,
        lifetime: Option<Duration>,
        shard: &LeaseStore,
        validity: Arc<KeyValidity>,
        is_keyed: bool,
    ) -> Self {
        let indexes = KeyIndexes::of(&records, key);
        let shared = Arc::new(Shared {
            key: Arc::clone(key),
            records,
            queue: Arc::clone(&shard.queue),
            lifetime,
            loaded: Mutex::default(),
            due: Observed::default(),
        });
        Self {
            shared,
            clock: shard.clock(),
            hold: Arc::clone(&shard.hold),
            format: shard.format.clone(),
            validity,
            is_keyed,
            indexes,
        }
    }

    /// Returns the due times as of the last load or confirmed save; `None` before the first load.
    pub(super) fn due(&self) -> &Observed<Option<DueTimes>> {
        &self.shared.due
    }

    /// Returns whether the actor was to stop as expected, but its last write has failed.
    pub(crate) fn has_unsaved_end(&self) -> bool {
        self.shared.loaded.lock().has_unsaved_end
    }

    /// Notes or clears problems that only the actor knows of.
    #[cfg(feature = "workflows")]
    pub(crate) fn note_problems(
        &self,
        problems: impl IntoIterator<Item = (crate::report::ActorProblem, Option<String>)>,
    ) {
        let mut table = self.shared.records.lease_problems().table();
        for (kind, detail) in problems {
            table.set(kind, &self.shared.key, detail);
        }
    }

    /// Notes that the actor has refused a call because of an overload.
    #[cfg(feature = "workflows")]
    pub(crate) fn note_overload(&self) {
        let problems = self.shared.records.lease_problems();
        problems.note_failure(crate::report::ActorProblem::Overloaded, "", String::new());
    }

    pub(crate) fn set_first_slot(&self, slot: Option<StoreSlot>) {
        self.shared.loaded.lock().first_slot = slot;
    }

    /// Frees the loaded record when the actor has ended. Dropping the store would be too late,
    /// because a ref to the actor may keep the store alive for long.
    pub(crate) fn release(&self) {
        *self.shared.loaded.lock() = Loaded::default();
    }
}

impl Shared {
    async fn save(
        self: Arc<Self>,
        state: Option<StoredState>,
        ordered: Option<oneshot::Sender<()>>,
    ) -> Result<(), SaveError> {
        self.records
            .lease_problems()
            .note_reminders(&self.key, state.as_ref());
        let facts = self.loaded.lock().last.replace(state.as_ref());
        let record = record_of(state, self.loaded.lock().arguments.clone());
        let mut due = DueTimes::of(&record);
        let slot = self.queue.store_slot(SlotKind::Save);
        let saving =
            pin!((self.records).save_in_order(&self.key, record, self.lifetime, facts, ordered));
        due.expires_at = self.records.in_slot(slot, saving).await?;
        self.due.change(|it| *it = Some(due));
        Ok(())
    }
}

impl StateStore for KeyStore {
    fn load(&self) -> Storing<Option<StoredState>> {
        let own = Arc::clone(&self.shared);
        Box::pin(async move {
            let is_running = own.loaded.lock().running.is_some();
            let slot = own.loaded.lock().first_slot.take();
            let slot = slot.unwrap_or_else(|| own.queue.store_slot(SlotKind::Load));
            let found = if is_running {
                own.records
                    .in_slot(slot, pin!(own.records.load(&own.key)))
                    .await?
            } else {
                let loading = pin!(own.records.load_for_start(&own.key));
                let (found, running) = own.records.in_slot(slot, loading).await?;
                own.loaded.lock().running = Some(running);
                found
            };
            let record = found.record.unwrap_or_default();
            let due = DueTimes::of(&record);
            own.due.change(|it| *it = Some(due));
            let state = record.state.map(stored);
            own.records
                .lease_problems()
                .note_reminders(&own.key, state.as_ref());
            let mut loaded = own.loaded.lock();
            loaded.last.replace(state.as_ref());
            (loaded.arguments, loaded.pin) = (record.arguments, Some(found.pin));
            Ok(state)
        })
    }

    fn save(&self, state: Option<StoredState>) -> Storing<()> {
        Box::pin(Arc::clone(&self.shared).save(state, None))
    }

    fn begin_save(&self, state: Option<StoredState>) -> Storing<Storing<()>> {
        let (ordered, mut is_ordered) = oneshot::channel();
        let mut saving: Storing<()> = Box::pin(Arc::clone(&self.shared).save(state, Some(ordered)));
        Box::pin(async move {
            let early_end = poll_fn(|cx| match saving.as_mut().poll(cx) {
                Poll::Pending if is_ordered.try_recv().is_ok() => Poll::Ready(None),
                polled => polled.map(Some),
            });
            match early_end.await {
                None => Ok(confirmation(saving)),
                Some(saved) => saved.map(|()| Box::pin(std::future::ready(Ok(()))) as _),
            }
        })
    }

    fn bytes_max(&self) -> usize {
        let arguments = self
            .shared
            .loaded
            .lock()
            .arguments
            .as_ref()
            .map_or(0, |it| it.bytes.len());
        STATE_BYTES_MAX.saturating_sub(arguments)
    }

    fn rows(&self) -> Option<Arc<dyn RowStore>> {
        Some(self.shared.records.rows_of(&self.shared.key))
    }

    fn note_undelivered(&self, problem: Option<&str>) -> bool {
        let Shared { records, key, .. } = &*self.shared;
        records.lease_problems().note_undelivered(key, problem);
        true
    }

    fn sealed_key(&self) -> Option<Storing<String>> {
        self.shared.records.sealed_key(&self.shared.key)
    }

    fn note_unsaved_end(&self) {
        self.shared.loaded.lock().has_unsaved_end = true;
    }

    fn note_waiting(&self, work: Vec<WaitingWork>) {
        let Shared { records, key, .. } = &*self.shared;
        records.lease_problems().note_waiting(key, work);
    }

    fn lifetime(&self) -> Option<Duration> {
        self.shared.lifetime
    }

    fn indexes(&self) -> Option<&dyn StateIndexes> {
        Some(self.indexes.as_deref()?)
    }

    fn restore_hold(&self) -> Option<&RestoreHold> {
        Some(&self.hold.actors)
    }

    fn record_format(&self) -> RecordFormat {
        self.format.get()
    }

    fn is_being_replaced(&self) -> bool {
        self.hold.replaces(&self.shared.key)
    }

    fn abandon(&self) {
        self.validity.end();
    }

    fn clock(&self) -> Arc<dyn WallClock> {
        Arc::clone(&self.clock)
    }

    fn wakes_actor(&self) -> bool {
        self.is_keyed
    }
}

/// Returns the future that confirms a save which is under way.
fn confirmation(saving: Storing<()>) -> Storing<()> {
    if Mutation::RepliesBeforeSave.is_planted() {
        tokio::spawn(saving);
        return Box::pin(std::future::ready(Ok(())));
    }
    saving
}
