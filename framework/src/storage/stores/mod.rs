//! [`StateStore`], and the stores that need no cluster.
//!
//! ```text
//! rows        the part of a store that keeps entries outside of the record
//! memory      the store for tests
//! file        the store on the disk of this machine
//! file_claim  keeps a second actor from using the same file
//! checksum    the bytes of a `FileStore`'s state file
//! row_folder  a `FileStore`'s folder, with one file for each space (set of entries)
//! space_file  the rows in such a file
//! save_number tells whether a state file is older than its rows
//! ```

mod checksum;
mod file;
mod file_claim;
mod memory;
mod row_folder;
mod rows;
mod save_number;
mod space_file;

use std::any::Any;
use std::pin::Pin;
use std::sync::Arc;

pub use self::file::FileStore;
pub use self::memory::MemoryStore;
pub use self::rows::{ROW_KEY_BYTES_MAX, RowKey, RowPage, RowRange, RowSpace, RowStore, SpaceId};
use super::SaveError;
use super::clock::{MachineClock, WallClock};
use super::restore_hold::RestoreHold;
use super::stored::StoredState;
use crate::runtime::erased::BoxFuture;
use crate::storage::{RecordFormat, WaitingWork};

/// The future that a method of a [`StateStore`] returns.
pub type Storing<T> = Pin<Box<dyn Future<Output = Result<T, SaveError>> + Send>>;

/// The result of [`StateStore::claim`].
pub(crate) type StoreClaim = Box<dyn Send + Sync>;

/// Keeps the saved state of one actor. Implemented by [`MemoryStore`], by [`FileStore`], and by
/// code that runs actors on several nodes.
pub trait StateStore: Any + Send + Sync {
    /// Returns the state for an instance that starts, or after a failed save;
    /// `None` if there is none.
    fn load(&self) -> Storing<Option<StoredState>>;

    /// Saves a state; `None` deletes it. After `Ok`, every later [`load`](Self::load) returns this
    /// state or a later one. After an error it may return this one or the one before.
    fn save(&self, state: Option<StoredState>) -> Storing<()>;

    /// Begins a save. The actor begins its next save when the outer
    /// future has completed, and the inner future has the result. The default completes only after
    /// [`save`](Self::save), so that the store gets one save at a time.
    ///
    /// A store that accepts several saves at once completes the outer future as soon as the order
    /// of this save is fixed. From then on, the save must never overwrite a later save, nor be
    /// applied after a later [`load`](Self::load), even if its future is dropped. The inner futures
    /// are awaited one after the other, so the save should make progress without being polled.
    fn begin_save(&self, state: Option<StoredState>) -> Storing<Storing<()>> {
        let saving = self.save(state);
        Box::pin(async move {
            saving
                .await
                .map(|()| Box::pin(std::future::ready(Ok(()))) as _)
        })
    }

    /// Returns the size of the largest state that the store takes. A turn that saves more is
    /// undone with [`SaveError::TooLarge`], and no other call fails for it.
    fn bytes_max(&self) -> usize {
        usize::MAX
    }

    /// Notes that a handler has dropped a save before its end, and may keep running. A store for an
    /// actor with a lease then ends the lease, so that no reply is sent that depends on this state.
    fn abandon(&self) {}

    /// Returns the clock by which reminders are due. The default is that of this machine.
    fn clock(&self) -> Arc<dyn WallClock> {
        Arc::new(MachineClock)
    }

    /// Returns whether the owner of the store starts the actor when its next reminder is due. If
    /// not, an actor that has a reminder is never stopped for being idle.
    #[doc(hidden)]
    fn wakes_actor(&self) -> bool {
        false
    }

    /// Returns whether other machines cannot reach the saved state, so that an actor which moves
    /// would start empty.
    #[doc(hidden)]
    fn is_local(&self) -> bool {
        false
    }

    /// Reserves the store for one incarnation, until the result is dropped. Returns `None` if the
    /// store needs no reservation, for example because a lease excludes other actors.
    #[doc(hidden)]
    fn claim(&self) -> Option<Storing<StoreClaim>> {
        None
    }

    /// Returns the store for the actor's entries. Without one, all entries stay in the actor's
    /// record.
    #[doc(hidden)]
    fn rows(&self) -> Option<Arc<dyn RowStore>> {
        None
    }

    /// Returns the indexes that follow the actor's state, if it has any.
    #[doc(hidden)]
    fn indexes(&self) -> Option<&dyn StateIndexes> {
        None
    }

    /// Returns the hold by which a restore keeps the actor's messages and reminders back. It must
    /// be up to date once a [`load`](Self::load) has succeeded.
    #[doc(hidden)]
    fn restore_hold(&self) -> Option<&RestoreHold> {
        None
    }

    /// Returns the newest format that all possible readers of the record and its messages know.
    #[doc(hidden)]
    fn record_format(&self) -> RecordFormat {
        RecordFormat::default()
    }

    /// Returns whether a restore holds this actor in order to overwrite it.
    #[doc(hidden)]
    fn is_being_replaced(&self) -> bool {
        false
    }

    /// Notes why a durable message of the actor does not arrive; `None` when that is over. Returns
    /// whether the store tells the operator. Otherwise the problem is logged.
    #[doc(hidden)]
    fn note_undelivered(&self, _problem: Option<&str>) -> bool {
        false
    }

    /// Returns a stand-in for the actor's key, if the key must not rest at the receivers of the
    /// actor's durable calls (J7).
    #[doc(hidden)]
    fn sealed_key(&self) -> Option<Storing<String>> {
        None
    }

    /// Notes that the actor was to stop as expected, but fails because its last write has failed.
    #[doc(hidden)]
    fn note_unsaved_end(&self) {}

    /// Reports all work that waits in the outbox. The report is valid until the next report, or
    /// until a record without an outbox is saved.
    #[doc(hidden)]
    fn note_waiting(&self, _work: Vec<WaitingWork>) {}

    /// Returns the time without a save after which the store's owner deletes the state.
    #[doc(hidden)]
    fn lifetime(&self) -> Option<std::time::Duration> {
        None
    }
}

/// The indexes of one actor, which the owner of its store keeps.
pub trait StateIndexes: Send + Sync {
    /// Returns whether two states have different rows in any index.
    fn differ(&self, old: Option<&StoredState>, new: Option<&StoredState>) -> bool;

    /// Completes when the indexes show the last confirmed state, or a later one. Retries until
    /// then.
    fn update(&self) -> BoxFuture<'_, ()>;
}
