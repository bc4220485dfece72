//! [`OpenRecord`]: the in-memory copy of one actor's record, and the writes that change it.
//!
//! The *record* is the value that each save writes. Its *tail* contains the changed entries (of
//! tables, for example) that are not yet stored as separate rows. The *courier* is the task that
//! delivers the messages in the actor's outbox.

use std::sync::{Arc, LazyLock};

use super::clock::{ClockReading, millis_of};
use super::entries::{ActorEntries, Draft, SMALL_BYTES_MAX, ScopedTask, Tail, UnwrittenRecord};
use super::record::{Extras, KeyReceipt, TableNumbers, risk};
use super::{
    Change, Contents, Courier, EntryChange, RecordFormat, Reminder, RestoreHold, SaveError,
    SaveGate, SpaceId, StateStore, StoredState, StoredTable, Storing,
};
use crate::header::exit::ExitReason;
use crate::mutations::ActorMutation;
use crate::runtime::memory::pooled_future::PooledFuture;

/// The greatest number of reminders of one actor. Each save writes all of them.
pub const REMINDERS_MAX: usize = 1_024;

/// Creates the courier when the record first needs one, which most records never do.
pub(crate) type MakeCourier = Box<dyn Fn() -> Option<Courier> + Send + Sync>;

static NO_EXTRAS: LazyLock<Extras> = LazyLock::new(Extras::default);

/// A write of a record, which returns the new contents.
pub(crate) type RecordWrite = PooledFuture<'static, Result<Contents, SaveError>>;

/// A store, and the contents of the last record that the store has confirmed.
pub(crate) struct OpenRecord {
    store: Arc<dyn StateStore>,
    /// A write that changes only reminders must repeat the state, so the state is kept too.
    /// Later turns see the saves here before those are confirmed.
    state: Option<StoredState>,
    /// The rest of those contents. `None` if it is empty, as it is for most actors.
    extras: Option<Box<Extras>>,
    /// The number of the write that has made those contents.
    number: u64,
    /// The format of those contents. No write goes back behind it.
    format: RecordFormat,
    /// The entries, and the task that writes rows and sends messages. Created on first use.
    entries: Option<(Arc<ActorEntries>, ScopedTask)>,
    /// `None` if the outbox must not be delivered.
    courier: Option<MakeCourier>,
    /// Whether other code may use the store at the same time, so that no row may be written.
    is_shared: bool,
    /// Set after a failure that may have left the entries in memory out of step with the contents.
    /// The record must then be loaded again (T1).
    needs_load: bool,
}

impl OpenRecord {
    /// Creates a record that is empty until it is [loaded](Self::load).
    pub(crate) fn new(store: Arc<dyn StateStore>, courier: Option<MakeCourier>) -> Self {
        Self {
            store,
            state: None,
            extras: None,
            number: 0,
            format: RecordFormat::default(),
            entries: None,
            courier,
            is_shared: false,
            needs_load: false,
        }
    }

    /// Creates a record that is only read, while other code may use the store.
    pub(super) fn shared(store: Arc<dyn StateStore>) -> Self {
        Self {
            is_shared: true,
            ..Self::new(store, None)
        }
    }

    /// Loads the record from the store, and discards all changes that are only in memory.
    pub(crate) async fn load(&mut self) -> Result<(), ExitReason> {
        self.needs_load |= self.entries.take().is_some();
        let stored = self.store.load().await.map_err(ExitReason::error)?;
        let mut saved = Contents::unpack(stored).ok_or_else(|| damaged("reminders"))?;
        if !saved.extras.spaces.is_empty() {
            let (tail, spaces) = (std::mem::take(&mut saved.extras.tail), &saved.extras.spaces);
            let tail = Tail::decode(&tail, spaces).ok_or_else(|| damaged("entries"))?;
            let entries = ActorEntries::new(self.store.rows(), tail);
            let unsent = entries
                .read_outbox(spaces)
                .await
                .map_err(ExitReason::error)?;
            let now = millis_of(self.store.clock().now_at_once());
            // An outbox without messages stands for a pending index update. That update must be
            // completed even if this program has no indexes, or the outbox would never end.
            if spaces.outbox().is_some()
                && (self.store.indexes().is_some() || unsent.0.is_empty())
                && !ActorMutation::ForgetsIndexChange.is_planted()
            {
                entries.outbox.note_index_change(0);
            }
            entries.outbox.load(unsent, now, self.courier().as_ref());
            self.start(entries);
        }
        risk::assess(&mut saved.extras.reminders, &*self.store);
        self.accept(saved);
        self.needs_load = false;
        Ok(())
    }

    /// Writes these changes to the store. With a `gate`, only hands
    /// the save to the gate, which writes it later. The future returns the new contents, to be
    /// passed to [`accept`](Self::accept). `serving` is the number of the reminder whose handler is
    /// running.
    pub(crate) fn write(
        &mut self,
        changes: Vec<Change>,
        serving: Option<u64>,
        gate: Option<Arc<dyn SaveGate>>,
    ) -> RecordWrite {
        // The free list takes each of these two futures, but they are too large for it as one.
        let applying = PooledFuture::new(self.apply(changes, serving));
        let (store, entries) = (Arc::clone(&self.store), self.entries().cloned());
        PooledFuture::new(async move {
            let (next, adds_value) = applying.await?;
            let record = UnwrittenRecord::new(&next, entries.clone());
            if let Some(entries) = entries {
                entries
                    .wait_for_room(&record, store.bytes_max(), adds_value, gate.as_ref())
                    .await?;
            }
            if let Some(gate) = gate {
                gate.save(record, store.bytes_max())?;
            } else {
                let (record, save) = record.finish();
                store.save(record).await?;
                save.confirm();
            }
            Ok(next)
        })
    }

    /// Makes the result of a write the present contents.
    pub(crate) fn accept(&mut self, saved: Contents) {
        (self.state, self.number, self.format) = (saved.state, saved.number, saved.format);
        self.extras = (saved.extras != *NO_EXTRAS).then(|| Box::new(saved.extras));
    }

    /// Returns the contents after these changes, and whether the changes add a value to the tail.
    fn apply(
        &mut self,
        mut changes: Vec<Change>,
        serving: Option<u64>,
    ) -> impl Future<Output = Result<(Contents, bool), SaveError>> + use<> {
        let new_state = Change::last_state(&changes);
        let keeps_state = new_state.is_none();
        if let (Some((at, new)), Some(indexes)) = (new_state, self.store.indexes())
            && indexes.differ(self.state(), new)
        {
            changes.insert(at + 1, Change::Entry(EntryChange::Indexes));
        }
        let mut next = Contents {
            state: self.state.as_ref().filter(|_| keeps_state).cloned(),
            extras: self.extras().clone(),
            number: self.number + 1,
            format: self.format(),
        };
        let moves_receipts = self.moves_receipts(&changes);
        if self.entries.is_none()
            && (moves_receipts || changes.iter().any(|it| matches!(it, Change::Entry(_))))
        {
            self.start(ActorEntries::new(self.store.rows(), Tail::default()));
        }
        let needs_time = self.entries.is_some()
            || !next.extras.receipts.is_empty()
            || next.extras.effects.end().is_some()
            || changes.iter().any(|it| it.needs_time(&next));
        let clock = needs_time.then(|| self.store.clock());
        let entries = (self.entries()).map(|it| (Arc::clone(it), self.store.bytes_max()));
        let needs_load = self.needs_load;
        let first_appends = self.first_appends(&changes);
        async move {
            if needs_load {
                return Err(SaveError::InDoubt);
            }
            if let Some(check) = first_appends {
                check.await?;
            }
            let (mut now, mut adds_value) = (ClockReading::default(), false);
            if let Some(clock) = clock {
                now = ClockReading::of(&*clock).await;
                next.extras.receipts.drop_expired(now.passed);
            }
            if let Some((entries, bytes_max)) = entries {
                adds_value = Draft::new(&entries, &mut next, now, bytes_max).apply_all(
                    changes,
                    serving,
                    moves_receipts,
                )?;
            } else {
                for change in changes {
                    change.apply(&mut next, now, serving);
                }
            }
            next.end_effects(now);
            next.extras.order_answers();
            let reminders = next.extras.reminders.iter();
            if reminders.filter(|it| !it.is_answer()).count() > REMINDERS_MAX {
                return Err(SaveError::Refused(format!(
                    "an actor has at most {REMINDERS_MAX} reminders; keep the list in its state, \
                     and one reminder for the earliest entry"
                )));
            }
            Ok((next, adds_value))
        }
    }

    /// Returns a future that checks that each table is still empty when it gets its first `append`,
    /// which could otherwise replace an entry (T14). Returns `None` if there is nothing to check.
    fn first_appends(&self, changes: &[Change]) -> Option<Storing<()>> {
        let mut lives = changes.split(|it| matches!(it, Change::Forget));
        if let Some(table) = lives.find_map(TableNumbers::put_before_append) {
            return Some(Box::pin(
                async move { Err(TableNumbers::mixed_keys(table)) },
            ));
        }
        let (entries, space) = self.tables()?;
        let before_forget = changes
            .iter()
            .take_while(|it| !matches!(it, Change::Forget));
        let tables = before_forget.filter_map(|change| match change {
            Change::Number(table, 1) => Some(StoredTable(table)),
            _ => None,
        });
        let tables = Some(tables.collect::<Vec<_>>()).filter(|it| !it.is_empty())?;
        let entries = Arc::clone(entries);
        Some(Box::pin(async move {
            for table in tables {
                if table.has_entries(&entries, space).await? {
                    return Err(TableNumbers::mixed_keys(table.0));
                }
            }
            Ok(())
        }))
    }

    /// Returns the last key of a table that numbers its own entries, or 0.
    pub(crate) fn last_number(&self, table: &str) -> u64 {
        self.extras().numbers.last(table).unwrap_or(0)
    }

    /// Returns whether this write must move the idempotency keys from the record's own list into
    /// entries, because they have outgrown that list now or earlier (T9).
    fn moves_receipts(&self, changes: &[Change]) -> bool {
        let new = changes.iter().filter_map(|change| match change {
            Change::Receipt(receipt, _) => Some(receipt),
            _ => None,
        });
        let extras = self.extras();
        let bytes: usize = extras
            .receipts
            .handled
            .iter()
            .chain(new)
            .map(KeyReceipt::size)
            .sum();
        extras.spaces.expiring(0).any(|it| it.has_rows)
            || (bytes > SMALL_BYTES_MAX && self.may_get_rows())
    }

    /// Notes that a save has failed, and requires a new load if entries may be affected. Otherwise
    /// a later save of the same handler could write the failed save's state without its entries,
    /// such as a debit without the message that goes with it (T1).
    pub(crate) fn note_failed_save(&mut self, had_entries: bool) {
        let spaces = &self.extras().spaces;
        self.needs_load |= had_entries || spaces.expiring(0).count() < spaces.0.len();
        // The indexes may already show the state of the failed save. But a later save updates them
        // only if its state differs from the last confirmed state, so without a load they could
        // stay wrong.
        self.needs_load |= self.store.indexes().is_some();
        if let Some(entries) = self.entries() {
            entries.discard_after(self.number);
        }
    }

    /// Returns whether each read of entries and each write fails until the next load.
    pub(crate) fn needs_load(&self) -> bool {
        self.needs_load
    }

    /// Makes each read of entries and each write fail until the next load.
    pub(crate) fn require_load(&mut self) {
        self.needs_load = true;
    }

    fn start(&mut self, entries: ActorEntries) {
        let entries = Arc::new(entries);
        let (shared, store, courier) = (
            Arc::clone(&entries),
            Arc::clone(&self.store),
            self.courier(),
        );
        let is_shared = self.is_shared;
        let task = ScopedTask::spawn(async move {
            let clock = store.clock();
            if let Some(courier) = courier {
                tokio::join!(
                    shared.write_back(&*clock),
                    courier.run(&shared.outbox, &*store),
                    shared.outbox.update_indexes(&*store),
                    shared.outbox.report_waiting(&*store)
                );
            } else if !is_shared {
                shared.write_back(&*clock).await;
            }
        });
        self.entries = Some((entries, task));
    }

    /// Returns the format of the next write.
    pub(crate) fn format(&self) -> RecordFormat {
        self.format.max(self.store.record_format())
    }

    pub(crate) fn store(&self) -> &Arc<dyn StateStore> {
        &self.store
    }

    /// Returns the actor's own state.
    pub(crate) fn state(&self) -> Option<&StoredState> {
        self.state.as_ref()
    }

    pub(super) fn extras(&self) -> &Extras {
        self.extras.as_deref().unwrap_or(&NO_EXTRAS)
    }

    fn courier(&self) -> Option<Courier> {
        self.courier.as_ref().and_then(|make| make())
    }

    /// Returns whether a write of these changes would change nothing.
    pub(crate) fn has_all(&self, changes: &[Change]) -> bool {
        changes.iter().all(|it| it.is_in(self.extras()))
    }

    pub(super) fn entries(&self) -> Option<&Arc<ActorEntries>> {
        self.entries.as_ref().map(|(entries, _)| entries)
    }

    /// Returns the entries and the space of the tables, if the record has one.
    pub(crate) fn tables(&self) -> Option<(&Arc<ActorEntries>, SpaceId)> {
        self.entries().zip(self.extras().spaces.tables())
    }

    /// Returns the id of the actor's history. It changes when the tables are forgotten or restored.
    pub(crate) fn history(&self) -> u64 {
        let tables = self.extras().spaces.tables();
        tables.map_or(0, |space| (space.0 >> 64) as u64 | 1)
    }

    /// Returns the entries, if the record has an outbox.
    pub(crate) fn sending(&self) -> Option<&Arc<ActorEntries>> {
        self.extras().spaces.outbox().and(self.entries())
    }

    pub(super) fn may_get_rows(&self) -> bool {
        self.store.rows().is_some()
    }

    /// Returns the reminder whose attempt comes first.
    pub(crate) fn next_reminder(&self) -> Option<&Reminder> {
        self.extras().next()
    }

    pub(crate) fn has_reminder(&self, number: u64) -> bool {
        let reminders = &self.extras().reminders;
        reminders.iter().any(|it| it.number == number)
    }

    /// As [`Change::renaming`].
    pub(crate) fn renaming(&self, change: &Change) -> Option<Change> {
        change.renaming(self.extras())
    }

    pub(crate) fn has_reminder_named(&self, name: &str) -> bool {
        self.extras().reminders.iter().any(|it| it.name == name)
    }

    /// Returns whether a restore keeps the reminders back (B13).
    pub(crate) fn is_held(&self) -> bool {
        (self.store.restore_hold()).is_some_and(RestoreHold::keeps_reminders)
    }
}

fn damaged(part: &str) -> ExitReason {
    ExitReason::error(format_args!(
        "its saved {part} are damaged, or of a later release of quorate; the saved state was not \
         changed"
    ))
}
