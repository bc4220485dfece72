//! [`Draft`]: turns the changes of one save into entries of the tail, and chooses their spaces.
//!
//! The *tail* is the part of the record that contains the changed entries, and a *space* is one set
//! of entries, such as the tables or the outbox. A *mark* is the highest message number that the
//! actor has handled from one *life* of a sender's outbox, which lasts until that outbox is empty.

use std::sync::MutexGuard;

use bytes::Bytes;

use super::spaces::{Space, SpaceKind};
use super::{ActorEntries, KnownEntries};
use crate::mutations::ActorMutation;
use crate::storage::clock::ClockReading;
use crate::storage::outbox::RELEASED_MARK_LASTS;
use crate::storage::tables::{EncodedEntry, StoredTable, Sweep, with_expiry};
use crate::storage::{
    AnyValue, Change, Contents, ItemBatch, Mark, SaveError, SpaceId, UnsentMessage,
};

/// The size up to which the entries of a space, or the idempotency keys, stay in the record.
pub(crate) const SMALL_BYTES_MAX: usize = 4 << 10;

/// An effect's answer that the record cannot take yet is saved in the outbox, and so enters the
/// tail. Such answers may grow the tail only to this size, which is below the size at which saves
/// must wait for room.
const TAIL_WITH_ANSWERS_MAX: usize = 256 << 10;

/// A part of one write that concerns entries.
pub(crate) enum EntryChange {
    Put(EncodedEntry),
    Remove(Bytes),
    /// Adds a message or an effect, which has no number yet, to the outbox.
    Send(Box<UnsentMessage>),
    /// Adds a batch of items to its effect (F12).
    Items(ItemBatch),
    /// Gives up the effects with this name (F13).
    CancelEffect(String),
    /// Withdraws the effect whose answer comes with this value (F16).
    WithdrawEffect(AnyValue),
    /// Raises the mark of a sender. `is_first` says that the mark is new, so that the count of
    /// unreleased marks grows.
    Mark {
        mark: Mark,
        is_first: bool,
    },
    /// Releases a mark: removes it from the unreleased marks, and keeps it only until it expires.
    Release(Mark),
    /// Removes an unreleased mark at once, because its receiver has ended.
    RemoveMark(Mark),
    /// Keeps the outbox open until the indexes show this save.
    Indexes,
    /// Changes nothing itself, but causes a write. Every write saves the progress of the *courier*,
    /// the task that delivers the outbox.
    Deliveries,
}

/// One save while its changes are applied.
pub(crate) struct Draft<'a> {
    entries: &'a ActorEntries,
    known: MutexGuard<'a, KnownEntries>,
    next: &'a mut Contents,
    now: ClockReading,
    /// The size of the largest record that the store takes.
    bytes_max: usize,
    adds_value: bool,
    /// Whether the save handles a durable message.
    drains: bool,
    /// Whether the save ends an effect by a cancellation.
    cancels: bool,
}

impl EntryChange {
    /// Returns the bytes that count towards the limit of one save.
    pub(crate) fn size(&self) -> usize {
        match self {
            Self::Put(entry) => entry.key.len() + entry.value.len(),
            Self::Remove(key) => key.len(),
            Self::Send(unsent) => unsent.size(),
            Self::Mark { .. }
            | Self::Items(_)
            | Self::CancelEffect(_)
            | Self::WithdrawEffect(_)
            | Self::Release(_)
            | Self::RemoveMark(_)
            | Self::Indexes
            | Self::Deliveries => 0,
        }
    }
}

impl<'a> Draft<'a> {
    pub(crate) fn new(
        entries: &'a ActorEntries,
        next: &'a mut Contents,
        now: ClockReading,
        bytes_max: usize,
    ) -> Self {
        Self {
            entries,
            known: entries.known.lock(),
            next,
            now,
            bytes_max,
            adds_value: false,
            drains: false,
            cancels: false,
        }
    }

    /// Returns whether the changes add a value, so that their save must wait for room.
    pub(crate) fn apply_all(
        mut self,
        changes: Vec<Change>,
        serving: Option<u64>,
        moves_receipts: bool,
    ) -> Result<bool, SaveError> {
        self.drains = matches!(changes[..], [.., Change::Entry(EntryChange::Mark { .. })]);
        // Moves the old idempotency keys out first, so that their replies do not count towards the
        // size limit for the new reply.
        if moves_receipts {
            self.move_receipts();
        }
        for change in changes {
            match change {
                Change::Entry(change) => self.apply(change, serving)?,
                change => change.apply(self.next, self.now, serving),
            }
        }
        if moves_receipts {
            self.move_receipts();
        }
        self.take_deliveries(serving);
        if self.cancels && self.entries.outbox.lock().has_unsaved_end() {
            let why = "the ends of the effects that it cancels do not fit into one write; give \
                       fewer effects the same name";
            return Err(SaveError::Refused(why.to_owned()));
        }
        self.settle_spaces();
        Ok(self.adds_value)
    }

    fn apply(&mut self, change: EntryChange, serving: Option<u64>) -> Result<(), SaveError> {
        match change {
            EntryChange::Put(entry) => self.put(entry, serving)?,
            EntryChange::Remove(key) => {
                if let Some(space) = self.next.extras.spaces.tables() {
                    self.set(space, key, None);
                }
            }
            EntryChange::Send(unsent) => self.send(*unsent)?,
            EntryChange::Items(batch) => {
                if let Some(space) = self.next.extras.spaces.outbox()
                    && self.entries.outbox.add_items(self.next.number, &batch)
                {
                    self.add(space, batch.entry());
                }
            }
            EntryChange::CancelEffect(name) => {
                self.cancels |= self.entries.outbox.cancel(self.next.number, &name);
            }
            EntryChange::WithdrawEffect(value) => {
                if let Some(space) = self.next.extras.spaces.outbox()
                    && let Some(effect) = self.entries.outbox.withdraw(&value)
                {
                    let (key, value) = effect.withdrawn_entry(self.next.format);
                    self.set(space, key, Some(value));
                }
            }
            EntryChange::Mark { mark, is_first } => {
                let space = self.count_marks(is_first.into());
                self.add(space, mark.entry());
            }
            EntryChange::Release(mark) => {
                self.remove_mark(mark);
                let (key, value) = mark.entry();
                let space = self
                    .expiring_space(self.now.latest + RELEASED_MARK_LASTS)
                    .id;
                self.set(space, key, Some(value));
            }
            EntryChange::RemoveMark(mark) => self.remove_mark(mark),
            EntryChange::Indexes => {
                let (space, _) = self.next.extras.spaces.advance_outbox(self.now.latest);
                self.known.tail.add_space(space);
                self.entries.outbox.note_index_change(self.next.number);
            }
            EntryChange::Deliveries => {}
        }
        Ok(())
    }

    /// Moves the idempotency keys from the record's own list into entries (T9).
    fn move_receipts(&mut self) {
        // Begins with the newest key, so that its space lasts long enough for the older keys too.
        while let Some(receipt) = self.next.extras.receipts.handled.pop() {
            let space = self.expiring_space(receipt.expires);
            space.has_rows = true;
            let space = space.id;
            self.add(space, receipt.into_entry());
        }
    }

    /// Adds the courier's progress to the save, and removes the outbox if it is empty (D6).
    fn take_deliveries(&mut self, serving: Option<u64>) {
        if let Some(space) = self.next.extras.spaces.outbox() {
            // The entries of a space without rows stay in the record, so their bytes are not
            // available for answers.
            let spaces = self.next.extras.spaces.0.iter();
            let staying = spaces.filter(|it| !it.has_rows && it.id != space);
            let staying: usize = staying.map(|it| self.known.tail.bytes_of(it.id)).sum();
            let room = self.bytes_max.saturating_sub(staying);
            let (mut outbox, format) = (self.entries.outbox.lock(), self.next.format);
            outbox.save_answers(|it, answer| {
                (self.next).take_answer(it, answer, (self.now, serving), room)
            });
            if outbox.has_unsaved_given_up() {
                for (key, value) in outbox.save_given_up(self.room_for_answers(), format) {
                    self.set(space, key, Some(value));
                }
            }
            for (key, value) in outbox.take_unsaved(self.next.number) {
                self.set(space, key, value);
            }
            if outbox.unsaved_answers() > 0 {
                for (key, value) in outbox.keep_answers(self.room_for_answers(), format) {
                    self.set(space, key, Some(value));
                }
            }
            if outbox.is_empty() {
                self.next.extras.spaces.remove(Some(space));
            }
        }
    }

    /// Returns the bytes that this save can spare for answers that must wait in the outbox. Returns
    /// 0 if the store has no rows: the answers would then stay in the record for long, and leave
    /// too little room for the actor's own saves.
    fn room_for_answers(&self) -> usize {
        if !self.entries.may_get_rows() {
            return 0;
        }
        let free = self
            .bytes_max
            .saturating_sub(self.next.bytes_with_reserve());
        (free.min(TAIL_WITH_ANSWERS_MAX)).saturating_sub(self.known.tail.bytes())
    }

    /// Drops the spaces that have ended, and allows rows for spaces that have outgrown the record
    /// (T7).
    fn settle_spaces(&mut self) {
        let (spaces, tail) = (&mut self.next.extras.spaces, &mut self.known.tail);
        spaces.drop_ended(self.now.passed);
        for space in spaces.0.iter_mut().filter(|it| !it.has_rows) {
            space.has_rows =
                tail.bytes_of(space.id) > SMALL_BYTES_MAX && self.entries.may_get_rows();
        }
        tail.drop_others(self.next.number, spaces);
    }

    fn put(&mut self, mut entry: EncodedEntry, serving: Option<u64>) -> Result<(), SaveError> {
        self.next.extras.numbers.check_put(&entry.key)?;
        if let Some((kept, table)) = entry.kept.zip(StoredTable::of_entry(&entry.key)) {
            let expires = self.now.latest.saturating_add(kept);
            entry.value = with_expiry(&entry.value, expires);
            if let Some(reminder) = Sweep::plan(self.next, table.0, expires, kept) {
                reminder.apply(self.next, self.now, serving);
            }
        }
        let present = self.next.extras.spaces.tables();
        if present.is_none() {
            self.known.schemas.clear();
        }
        let space = self.space(present, || SpaceKind::Tables).id;
        // The store may already have this schema, but writing it once more in each incarnation
        // costs less than asking the store.
        if !self.known.schemas.contains_key(&entry.schema.0) {
            self.known.schemas.extend([entry.schema.clone()]);
            self.add(space, entry.schema);
        }
        self.add(space, (entry.key, entry.value));
        Ok(())
    }

    fn send(&mut self, mut unsent: UnsentMessage) -> Result<(), SaveError> {
        let space;
        (space, unsent.mark) = self.next.extras.spaces.advance_outbox(self.now.latest);
        self.next.extras.effects.add(&mut unsent, self.now);
        self.add(space, unsent.entry(self.next.format));
        self.entries
            .outbox
            .add(self.next.number, unsent, self.drains)
    }

    fn remove_mark(&mut self, mark: Mark) {
        let space = self.count_marks(-1);
        self.set(space, mark.key(), None);
    }

    /// Changes the count of marks, and returns their space.
    fn count_marks(&mut self, change: i64) -> SpaceId {
        let space = self.space(self.next.extras.spaces.marks(), || SpaceKind::Marks {
            count: 0,
        });
        if let SpaceKind::Marks { count } = &mut space.kind {
            *count = count.saturating_add_signed(change);
        }
        space.id
    }

    /// Returns the space for a key that must stay until `expires`.
    fn expiring_space(&mut self, expires: u64) -> &mut Space {
        let lasts = |kind| matches!(kind, SpaceKind::Expiring { end, .. } if end >= expires);
        let end = expires.saturating_add(expires.saturating_sub(self.now.latest) / 2);
        let space = self.space(self.next.extras.spaces.find(lasts), || {
            SpaceKind::Expiring { end, last: 0 }
        });
        if let SpaceKind::Expiring { last, .. } = &mut space.kind {
            *last = expires.max(*last);
        }
        space
    }

    /// Returns the space with this id, or else a new one.
    fn space(&mut self, id: Option<SpaceId>, new: impl FnOnce() -> SpaceKind) -> &mut Space {
        self.next.extras.spaces.get_or_add(id, new)
    }

    fn add(&mut self, space: SpaceId, (key, value): (Bytes, Bytes)) {
        self.adds_value = true;
        self.set(space, key, Some(value));
    }

    fn set(&mut self, space: SpaceId, key: Bytes, value: Option<Bytes>) {
        let key = (space, key);
        if !ActorMutation::KeepsLookups.is_planted() {
            self.known.read_ahead.remove(&key);
        }
        self.known.tail.set(self.next.number, key, value);
    }
}
