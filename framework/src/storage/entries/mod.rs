//! The entries of an actor: its tables, its idempotency keys, its outbox and its marks.
//!
//! An *entry* is a key and a value, and a *space* is a set of entries under a random id. A save
//! puts its changed entries into the record itself, as the *tail*. Once the save is confirmed, a
//! background task *writes them back*: it stores them as separate *rows*, and they leave the tail.
//! A *mark* is the highest number of a durable message that the actor has handled from one outbox.
//!
//! ```text
//! spaces      the list of spaces in a record                                        (pure)
//! tail        the changes that are not written back yet                             (pure)
//! draft       turns the changes of one save into entries
//! row_writer  saves confirmed changes as rows, and lets a save wait for room
//! reads       reads entries by merging the tail with the rows
//! task        runs the row writer and delivers the outbox, for exactly one incarnation
//! record      inspects or reduces the entries of a stored record, for its store
//! ```
//! The rules T1 to T10 are in `docs/internals/tables.md`.

mod draft;
mod reads;
mod record;
mod row_writer;
mod spaces;
mod tail;
mod task;

use std::any::TypeId;
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use bytes::Bytes;
use tokio::sync::Notify;

pub(crate) use self::draft::EntryChange;
pub(super) use self::draft::{Draft, SMALL_BYTES_MAX};
pub(crate) use self::reads::PAGE_ROWS_MAX;
pub(super) use self::spaces::{Space, SpaceKind, Spaces};
pub(super) use self::tail::{StoredTail, Tail};
pub(super) use self::task::ScopedTask;
use super::outbox::SharedOutbox;
use super::record::{Contents, TAG_BYTES, append_tail};
use super::stored::StoredState;
use super::stores::{RowKey, RowStore};
use super::{SaveError, Storing};
use crate::runtime::lock::Mutex;

/// The entries of one actor, valid until its record is loaded again. The actor shares them with its
/// background tasks.
pub(crate) struct ActorEntries {
    rows: Option<Arc<dyn RowStore>>,
    known: Mutex<KnownEntries>,
    /// Wakes the row writer.
    confirmed: Notify,
    /// Wakes a save that waits for room.
    written_back: Notify,
    pub(crate) outbox: SharedOutbox,
}

#[derive(Default)]
struct KnownEntries {
    tail: Tail,
    /// The receipts that were prefetched for messages which still wait in the mailbox (T9).
    read_ahead: BTreeMap<RowKey, Option<Bytes>>,
    /// The schemas that the tables are known to have, by the keys of their entries.
    schemas: BTreeMap<Bytes, Bytes>,
    /// The pairs of table and key type that have been checked: the table's first and last keys
    /// decode as that type.
    key_types: BTreeSet<(&'static str, TypeId)>,
}

/// The record of one save. Its tail is encoded only when its write begins.
pub(crate) struct UnwrittenRecord {
    without_tail: Option<StoredState>,
    save: UnconfirmedSave,
}

/// A save that the store has not confirmed: the actor's entries, the number of the save, and its
/// spaces. `None` if the actor has no entries.
pub(crate) struct UnconfirmedSave(Option<(Arc<ActorEntries>, u64, Spaces)>);

/// Takes the saves of an actor's turns in place of the store, and writes them later.
pub(crate) trait SaveGate: Send + Sync {
    /// Queues a save. `bytes_max` is the size of the largest record that the store accepts.
    fn save(&self, record: UnwrittenRecord, bytes_max: usize) -> Result<(), SaveError>;

    /// Waits until all collected saves are confirmed.
    fn flush(self: Arc<Self>) -> Storing<()>;
}

impl ActorEntries {
    pub(super) fn new(rows: Option<Arc<dyn RowStore>>, tail: Tail) -> Self {
        Self {
            rows,
            known: Mutex::new(KnownEntries {
                tail,
                ..KnownEntries::default()
            }),
            confirmed: Notify::new(),
            written_back: Notify::new(),
            outbox: SharedOutbox::default(),
        }
    }

    /// Discards the changes of all saves after the save with this number, because one has failed.
    pub(super) fn discard_after(&self, number: u64) {
        self.known.lock().tail.discard_after(number);
    }

    fn may_get_rows(&self) -> bool {
        self.rows.is_some()
    }
}

impl UnwrittenRecord {
    pub(super) fn new(contents: &Contents, entries: Option<Arc<ActorEntries>>) -> Self {
        let save = entries.map(|it| (it, contents.number, contents.extras.spaces.clone()));
        Self {
            without_tail: contents.pack(),
            save: UnconfirmedSave(save),
        }
    }

    /// Returns an upper bound for the size of the record. Valid only until the next save changes
    /// the tail.
    pub(crate) fn bytes(&self) -> usize {
        let save = self.save.0.as_ref();
        let tail = save.map_or(0, |(entries, ..)| {
            TAG_BYTES + entries.known.lock().tail.bytes()
        });
        self.without_tail.as_ref().map_or(0, |it| it.bytes.len()) + tail
    }

    /// Returns the record for the store; `None` deletes it.
    pub(crate) fn finish(self) -> (Option<StoredState>, UnconfirmedSave) {
        let Self {
            without_tail: mut record,
            save,
        } = self;
        if let (Some(record), Some((entries, number, spaces))) = (&mut record, &save.0) {
            append_tail(
                &mut record.bytes,
                &entries.known.lock().tail.encode(*number, spaces),
            );
        }
        (record, save)
    }
}

impl UnconfirmedSave {
    /// Lets the entries of this save be written back, and its messages be sent.
    pub(crate) fn confirm(self) {
        if let Some((entries, number, spaces)) = self.0 {
            entries.known.lock().tail.confirm(number, &spaces);
            entries.confirmed.notify_one();
            entries.outbox.confirm(number);
        }
    }
}
