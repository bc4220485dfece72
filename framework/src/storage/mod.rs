//! The saved data of one actor: its bytes, its stores, and the tasks that keep it in order.
//!
//! Each save writes one value, the *record*: the actor's state with its reminders and receipts. A
//! *receipt* is the saved proof that a message was handled. Data that can grow without bound, such
//! as a table, consists of *entries*, each a key and a value. A set of entries is stored under a
//! random id, its *space*. Changed entries are first saved in the record, as its *tail*, and are
//! later *written back*: stored as *rows* outside of the record.
//!
//! This module does not depend on actors, contexts or systems. `durable/` gives actors their
//! methods for this data, and calls [`OpenRecord`] and [`Receipts`].
//!
//! ```text
//! open_record    the record of one actor from its load on, and the writes that change it
//! receipts       decides whether a repeated call, or a durable message, runs
//! record/        the contents of a record, their changes and their bytes
//! entries/       the entries: first in the record's tail, then in rows
//! tables/        the keys and values of users' tables as entries
//! outbox/        messages that must arrive, and the task that delivers them
//! stores/        the trait of a store, and the stores that need no cluster
//! stored         a value with its schema
//! any_value      a value with its schema, as a field of another value
//! types/         converts stored values to the types of this program
//! format         recognises stored values that have another byte order
//! clock, pauses  a store's time of day; the pauses between the attempts of a reminder
//! unattended     changes of a record whose actor does not run
//! inspect        the entries of a record, for operators
//! backup         a record and its entries, as a backup keeps them
//! archive        a record and its entries, as the archive of a cluster keeps them
//! restore_hold   keeps messages and reminders back during a restore
//! error          the reasons why a save fails
//! ```

mod any_value;
mod archive;
mod backup;
mod clock;
mod entries;
mod error;
pub(crate) mod format;
mod inspect;
mod open_record;
mod outbox;
pub(crate) mod pauses;
mod receipts;
mod record;
mod restore_hold;
mod stored;
mod stores;
mod tables;
mod types;
mod unattended;
mod upgrade;

pub use self::any_value::{AnyAnswer, AnyValue};
pub use self::archive::{SpaceEntries, SplitRecord};
pub use self::backup::{EntryContent, EntryReader, RestoredRecord};
pub use self::clock::{ClockFuture, WallClock};
pub(crate) use self::clock::{ClockReading, millis, millis_of, time_of};
pub(crate) use self::entries::{
    ActorEntries, EntryChange, PAGE_ROWS_MAX, SaveGate, UnconfirmedSave, UnwrittenRecord,
};
pub use self::error::SaveError;
pub use self::inspect::{EntryFacts, SavedEntries, UnsentFacts};
pub use self::open_record::REMINDERS_MAX;
pub(crate) use self::open_record::{MakeCourier, OpenRecord, RecordWrite};
pub(crate) use self::outbox::{
    BatchFailure, BatchFault, BatchResult, Courier, CourierPauses, Destination, DurableReceiver,
    EffectJob, EffectOutcome, ItemBatch, ItemRefusal, Mark, Receivers, SUPERSEDED, SavedEffect,
    SendBatch, UnsentMessage, saved_at,
};
pub use self::outbox::{
    CourierActivity, CourierPause, DurableAttempt, EFFECT_RECEIVER, GaveUp, MarkHolder, MarkQuery,
    Released, WaitingKind, WaitingWork,
};
pub(crate) use self::pauses::backoff;
pub use self::pauses::pause_after_death;
pub(crate) use self::receipts::{Receipts, ReceivedAttempt};
pub use self::record::SuppliedArguments;
pub(crate) use self::record::{
    AnswerForm, AttemptAnswer, Callback, Change, Contents, DueTime, IDEMPOTENCY_KEY_BYTES_MAX,
    MessageKind, ReceivedCall, Reminder, Risk, SavedMessage, digest,
};
pub use self::record::{RecordFormat, ReminderFacts, ReplyFacts, SavedTrace};
pub use self::restore_hold::RestoreHold;
pub use self::stored::StoredState;
pub(crate) use self::stored::archive_of;
pub(crate) use self::stores::StoreClaim;
pub use self::stores::{
    FileStore, MemoryStore, ROW_KEY_BYTES_MAX, RowKey, RowPage, RowRange, RowSpace, RowStore,
    SpaceId, StateIndexes, StateStore, Storing,
};
pub use self::tables::TableKey;
pub(crate) use self::tables::{StoredTable, Sweep, expiry_of, sealed, value_head};
pub(crate) use self::types::UsedTables;
pub use self::types::{Readability, StoredTypes};
pub(crate) use self::unattended::empty_outbox;
pub use self::unattended::{EffectResults, drop_unsent, read_mark, release_mark};
