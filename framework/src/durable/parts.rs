//! [`Durable`]: the parts that an incarnation has only if its actor has a store, and the operations
//! that involve several of those parts.
//!
//! The actor's record, which is its saved data, changes only here. That guarantees three things for
//! every write. It includes the *receipt*, the proof that the present message was handled. It knows
//! which reminder is running. And subscribers get its events.

use std::sync::Arc;
use std::time::Duration;

use tokio::time::Instant;

use super::autosave::{Autosave, FieldOrigin, Staged};
use super::events::Feeds;
use super::field::AnyField;
use super::reminders::{Alarm, ErasedReader, ReminderRunner, alarm_causes};
use super::turn::{DeliveryKind, TurnRecord};
use crate::actor::outputs::{self, GateWriter, Pipeline};
use crate::actor::start::watch::HookWatch;
use crate::header::exit::ExitReason;
use crate::storage::{
    AttemptAnswer, Change, Contents, OpenRecord, Receipts, ReceivedAttempt, RecordWrite, SaveError,
    StoreClaim, StoredState,
};

/// The parts of an incarnation that has a store.
pub(crate) struct Durable {
    record: OpenRecord,
    receipts: Receipts,
    reminders: ReminderRunner,
    feeds: Feeds,
    turn: TurnRecord,
    watch: HookWatch,
    /// `None` from the beginning of the actor's end.
    writer: Option<GateWriter>,
    autosave: Autosave,
    /// The lifetime of the saved state, and the time of the last write or of the start.
    lifetime: Option<(Duration, Instant)>,
    /// Whether the `#[init]` runs.
    pub(crate) is_starting: bool,
    /// Whether this incarnation has deleted its state, and has saved none since.
    pub(super) has_forgotten: bool,
    /// Keeps other actors from using the store.
    claim: Option<StoreClaim>,
}

impl Durable {
    pub(crate) fn new(record: OpenRecord, reader: ErasedReader) -> Self {
        Self {
            record,
            receipts: Receipts::default(),
            reminders: ReminderRunner::new(reader),
            feeds: Feeds::default(),
            turn: TurnRecord::default(),
            watch: HookWatch::default(),
            writer: None,
            autosave: Autosave::default(),
            lifetime: None,
            is_starting: false,
            has_forgotten: false,
            claim: None,
        }
    }

    /// Reads the store, and returns the actor's own state.
    pub(crate) async fn load(&mut self) -> Result<Option<StoredState>, ExitReason> {
        if self.claim.is_none()
            && let Some(claiming) = self.record.store().claim()
        {
            self.claim = Some(claiming.await.map_err(ExitReason::error)?);
        }
        self.feeds = Feeds::default();
        self.record.load().await?;
        self.receipts.close();
        Ok(self.record.state().cloned())
    }

    /// Loads the state for an `#[init]`.
    pub(super) async fn begin_start(
        &mut self,
        autosave: Autosave,
    ) -> Result<Option<StoredState>, ExitReason> {
        self.turn.begin(DeliveryKind::Call, 0);
        (self.autosave, self.is_starting) = (autosave, true);
        self.load().await
    }

    /// Writes these changes together with the receipt, which proves that the present message was
    /// handled. Within the gate, the write is only queued, and a separate task carries it out.
    pub(super) fn write(&mut self, mut changes: Vec<Change>) -> RecordWrite {
        changes.extend(self.receipts.receipt());
        self.write_without_receipt(changes)
    }

    pub(super) fn write_without_receipt(&mut self, changes: Vec<Change>) -> RecordWrite {
        self.feeds.collect(&changes);
        if let Some((_, state)) = Change::last_state(&changes) {
            self.autosave.origin = state.map_or(FieldOrigin::Forgotten, |_| FieldOrigin::Record);
            (self.autosave.has_unsaved_start, self.has_forgotten) = (false, state.is_none());
        }
        if let Some((_, since)) = &mut self.lifetime {
            *since = Instant::now();
        }
        let gate = outputs::running().map(|it| it as _);
        self.record.write(changes, self.reminders.serving(), gate)
    }

    /// Returns whether the actor has `#[create]` methods and no saved state.
    pub(super) fn is_absent(&self) -> bool {
        self.autosave.has_create && self.record.state().is_none()
    }

    /// Returns the state to which an undo returns the field.
    pub(super) fn state_before_turn(&self) -> Option<&StoredState> {
        match &self.autosave.origin {
            FieldOrigin::Init(first) => Some(first),
            FieldOrigin::Record | FieldOrigin::Forgotten => self.record.state(),
        }
    }

    /// Applies the result of a write. Returns whether the reminder timer must be set again.
    pub(super) fn accept(&mut self, saved: Contents) -> bool {
        let causes = alarm_causes(&self.record);
        self.record.accept(saved);
        self.feeds.publish(self.record.history());
        alarm_causes(&self.record) != causes
    }

    pub(crate) fn set_lifetime(&mut self, lifetime: Duration) {
        self.lifetime = Some((lifetime, Instant::now()));
    }

    /// Returns whether the state is due for deletion, which has to wait for the actor's end.
    pub(crate) fn has_outlived_state(&self) -> bool {
        (self.lifetime).is_some_and(|(lifetime, since)| since.elapsed() >= lifetime)
    }

    /// Tries a write, and loads the record again if the write fails. The actor goes on either way:
    /// a full store must not keep a handler from running, because that handler may free room.
    pub(super) async fn try_write(&mut self, change: Change) -> Result<(), ExitReason> {
        let serving = self.reminders.serving();
        match self.record.write(vec![change], serving, None).await {
            Ok(saved) => self.record.accept(saved),
            Err(_) => drop(self.load().await?),
        }
        Ok(())
    }

    /// See [`OpenRecord::note_failed_save`]. The receipt of a durable message is stored as an
    /// entry, so a save with such a receipt counts as having entries.
    pub(super) fn note_failed_save(&mut self, had_entries: bool) {
        self.feeds = Feeds::default();
        let has_mark = self.receipts.is_open() && !self.receipts.is_call();
        self.record.note_failed_save(had_entries || has_mark);
    }

    /// See [`OpenRecord::require_load`].
    pub(super) fn require_load(&mut self) {
        self.record.require_load();
    }

    /// See [`Receipts::expect`].
    pub(crate) fn expect_attempts<'a>(
        &mut self,
        first: &'a ReceivedAttempt,
        others: &mut dyn FnMut() -> Option<&'a ReceivedAttempt>,
    ) {
        self.receipts.expect(&self.record, first, others);
    }

    /// See [`Receipts::begin`].
    pub(crate) async fn begin_attempt(
        &mut self,
        attempt: &ReceivedAttempt,
    ) -> Result<(), AttemptAnswer> {
        self.receipts.begin(&self.record, attempt).await
    }

    /// See [`ReminderRunner::alarm`].
    pub(crate) fn alarm(&self) -> Option<Alarm> {
        self.reminders.alarm(&self.record)
    }

    pub(crate) fn autosave(&mut self) -> &mut Autosave {
        &mut self.autosave
    }

    /// Returns the changes of the running turn.
    pub(crate) fn staged(&self) -> &Staged {
        &self.autosave.staged
    }

    /// Returns the last key of a numbered table, with the appends of the running turn.
    pub(super) fn last_number(&self, table: &str) -> u64 {
        let staged = Change::last_number(&self.staged().changes, table);
        staged.unwrap_or_else(|| self.record.last_number(table))
    }

    /// Sets or removes the writer of the gate. Returns the previous writer.
    pub(crate) fn replace_writer(&mut self, writer: Option<GateWriter>) -> Option<GateWriter> {
        std::mem::replace(&mut self.writer, writer)
    }

    #[inline]
    pub(crate) fn pipeline(&self) -> Option<&Arc<Pipeline>> {
        Some(self.writer.as_ref()?.pipeline())
    }

    pub(crate) fn record(&self) -> &OpenRecord {
        &self.record
    }

    pub(crate) fn receipts(&mut self) -> &mut Receipts {
        &mut self.receipts
    }

    pub(crate) fn reminders(&mut self) -> &mut ReminderRunner {
        &mut self.reminders
    }

    pub(super) fn feeds(&mut self) -> &mut Feeds {
        &mut self.feeds
    }

    pub(crate) fn watch(&mut self) -> &mut HookWatch {
        &mut self.watch
    }

    pub(crate) fn turn(&self) -> &TurnRecord {
        &self.turn
    }

    pub(crate) fn turn_mut(&mut self) -> &mut TurnRecord {
        &mut self.turn
    }
}

/// The steps of a transaction.
impl Durable {
    /// Refuses a state that is too large. This is checked before the state is applied to the
    /// record, because only a load could undo that.
    pub(super) fn check_size(&self, state: &StoredState) -> Result<(), SaveError> {
        let bytes_max = self.record.store().bytes_max();
        if state.bytes.len() > bytes_max {
            return Err(SaveError::TooLarge(bytes_max as u64));
        }
        Ok(())
    }

    pub(super) fn end_of_reminder(&mut self) -> Option<Change> {
        let serving = self.reminders().serving()?;
        self.record().has_reminder(serving).then_some(Change::Done)
    }

    /// Remembers the present value of the field, so that the next turn can detect a change.
    pub(super) fn remember(&mut self, field: &dyn AnyField) {
        let now = field.encode(self.record.state());
        if let Some(now) = now.filter(|it| Some(it) != self.state_before_turn()) {
            self.autosave.origin = FieldOrigin::Init(now);
        }
    }

    pub(super) fn is_unchanged(&self, field: &dyn AnyField, now: &StoredState) -> bool {
        match self.state_before_turn() {
            Some(before) => before == now,
            None => field.encode_default().as_ref() == Some(now),
        }
    }
}
