//! The time at which a value expires, and [`Sweep`]: the reminder that removes such values (T12).
//! Pure code. Times are milliseconds since 1970.
//!
//! ```text
//! value    shape:u64 schema:u64 [MAGIC expires:u64] archive
//! ```
//! Nothing in an archive points to the bytes before it, so a reader need not know of them.

use std::ops::Bound;

use bytes::Bytes;

use super::StoredTable;
use crate::mutations::ActorMutation;
use crate::storage::record::PackedInput;
use crate::storage::{Change, Contents, DueTime, EntryChange, RowRange, SavedMessage, StoredState};

const HEAD_BYTES: usize = 16;
const MAGIC: &[u8] = b"\xffQexpire";
const NEVER: u64 = u64::MAX;
/// The method of each sweep, which no actor can have. Its reminder adds the name of the table.
const METHOD: &str = "quorate.expiry";
/// The most sweeps within the time for which entries are kept, and their shortest pause.
const SWEEPS_MAX: u64 = 4;
const PAUSE_MIN: u64 = 60_000;
/// The entries that a pass reads for each put during the pass, so that removals keep up with puts.
const READS_PER_PUT: u64 = 4;
/// The most entries that one turn reads to catch up. Callers wait meanwhile.
const OWED_MAX: u64 = 16_384;

/// The progress of the removals in one table.
pub(crate) struct Sweep {
    table: String,
    /// The shortest time from the end of one pass to the next.
    pause: u64,
    /// The first expiry among the entries before `from`.
    earliest: u64,
    /// The key at which the pass goes on; empty between two passes.
    from: Vec<u8>,
    /// The number of entries that the pass must read before the next message.
    owed: u64,
}

/// Returns the bytes between the head of a value and its archive, with no time yet.
pub(super) fn expiry_block(expires: bool, archive: &[u8]) -> Vec<u8> {
    if expires || archive.starts_with(MAGIC) {
        [MAGIC, &NEVER.to_le_bytes()].concat()
    } else {
        Vec::new()
    }
}

/// Returns a copy of a value with this time of expiry. The value must have an [`expiry_block`].
pub(crate) fn with_expiry(value: &[u8], expires: u64) -> Bytes {
    let (start, rest) = value.split_at(HEAD_BYTES + MAGIC.len());
    let time = expires.to_le_bytes();
    [start, &time, &rest[time.len()..]].concat().into()
}

/// Returns the time from which a stored value is gone, if it has one.
pub(crate) fn expiry_of(value: &[u8]) -> Option<u64> {
    let rest = value.get(HEAD_BYTES..)?.strip_prefix(MAGIC)?;
    PackedInput(rest).number().filter(|it| *it != NEVER)
}

impl Sweep {
    /// Returns the sweep that a reminder stands for, unless it is one of the actor's own.
    pub(crate) fn of(message: &SavedMessage) -> Option<Self> {
        let arguments = (message.method == METHOD).then_some(&message.arguments)?;
        let (table, pause, earliest, from, owed) = arguments.read()?.ok()?;
        Some(Self {
            table,
            pause,
            earliest,
            from,
            owed,
        })
    }

    /// Makes sure that a sweep comes for an entry that is kept for the time `kept`.
    pub(crate) fn plan(to: &mut Contents, table: &str, expires: u64, kept: u64) -> Option<Change> {
        let mut sweep = Self {
            table: table.to_owned(),
            pause: PAUSE_MIN.max(kept / SWEEPS_MAX),
            earliest: NEVER,
            from: Vec::new(),
            owed: 0,
        };
        let (name, due) = (
            sweep.name(),
            expires.saturating_add(sweep.pause.saturating_sub(kept)),
        );
        let Some(planned) = to.extras.reminders.iter_mut().find(|it| it.name == name) else {
            return Some(sweep.remind_at(due));
        };
        planned.due = planned.due.min(due);
        // A pass that is under way may have left the key of this entry behind.
        if let Some(old) = Self::of(&planned.message).filter(|it| !it.from.is_empty()) {
            (sweep.earliest, sweep.from) = (old.earliest, old.from);
            sweep.owed = OWED_MAX.min(old.owed.saturating_add(READS_PER_PUT));
            if !ActorMutation::SweepMissesPuts.is_planted() {
                sweep.earliest = sweep.earliest.min(expires);
            }
        }
        planned.message = sweep.message();
        None
    }

    /// Returns the keys that this pass has not seen.
    pub(crate) fn rest(&self) -> Option<RowRange> {
        let from = Some(self.from.clone()).filter(|it| !it.is_empty());
        let from = from.map_or(Bound::Unbounded, |it| Bound::Included(it.into()));
        StoredTable(&self.table).range(from, Bound::Unbounded)
    }

    /// Returns the write for one page of the rest. `next` is the first key of the following page.
    pub(crate) fn advance(
        &mut self,
        page: Vec<(Bytes, Bytes)>,
        next: Option<Bytes>,
        passed: u64,
    ) -> Vec<Change> {
        let mut changes = Vec::new();
        self.owed = next
            .as_ref()
            .map_or(0, |_| self.owed.saturating_sub(page.len() as u64 + 1));
        for (key, value) in page {
            match expiry_of(&value) {
                Some(expires) if expires <= passed => {
                    changes.push(Change::Entry(EntryChange::Remove(key)));
                }
                Some(expires) => self.earliest = self.earliest.min(expires),
                None => {}
            }
        }
        self.from = next.map_or_else(Vec::new, Vec::from);
        changes.push(if !self.from.is_empty() {
            self.remind_at(passed)
        } else if self.earliest == NEVER {
            Change::Cancel(self.name())
        } else {
            let earliest = std::mem::replace(&mut self.earliest, NEVER);
            self.remind_at(earliest.max(passed.saturating_add(self.pause)))
        });
        changes
    }

    /// Returns whether the next page belongs to the same turn.
    pub(crate) fn is_behind(&self) -> bool {
        self.owed > 0
    }

    fn remind_at(&self, due: u64) -> Change {
        Change::Remind(self.name(), self.message(), DueTime::At(due))
    }

    fn name(&self) -> String {
        format!("{METHOD}.{}", self.table)
    }

    fn message(&self) -> SavedMessage {
        let arguments = (
            self.table.clone(),
            self.pause,
            self.earliest,
            self.from.clone(),
            self.owed,
        );
        SavedMessage::new(METHOD, StoredState::of(&arguments))
    }
}
