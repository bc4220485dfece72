//! The newest saves of a node, which it keeps in memory for `quorate archive run` and for backups.
//! The rules H1 to H9 are in `docs/internals/archive.md`.
//!
//! A *tick* is a logical time, usually a whole second. A *note* is one version of a record, row or
//! effect, with the tick at which its save was confirmed. A *part* is a shard or a singleton, and a
//! *base* is the archive's full copy of a part.
//!
//! - `node`: the journal of a node, with its current tick. `lease` is the handle for one lease.
//! - `log`: the notes of each tick, within a bound.                                       (pure)
//! - `item`: the records, rows and effects that the notes and the archive consist of.     (pure)
//! - `ticks`: sets of ticks, and the ticks for which a lease has all its notes.           (pure)
//! - `age`: the newest moment of each archive, for the status.                            (pure)

mod age;
mod item;
mod lease;
mod log;
mod node;
mod ticks;

pub(crate) use self::age::ArchiveReport;
pub(crate) use self::item::{ArchiveItem, ItemId, ItemSlot, ItemValue};
pub(crate) use self::lease::LeaseJournal;
pub(crate) use self::log::{JournalPage, JournalRequest};
pub(crate) use self::node::NodeJournal;
pub(crate) use self::ticks::Tick;
#[cfg(feature = "cli")]
pub(crate) use self::ticks::{LeaseCover, LeaseId, Predecessor, TickSet};
