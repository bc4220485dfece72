//! The indexes of one shard: rows that follow the states of its keys, beside the rows of tables.
//!
//! - `encoding`: the keys and records of these rows, and the writes from one list to another.
//! - `update`: brings the rows of some keys up to date.
//! - `fill`: does that for all keys, and knows which indexes are complete.
//! - `pages`: reads a range of one index.
//!
//! The rules X1 to X6 are in `docs/internals/indexes.md`.

mod encoding;
mod fill;
mod pages;
mod update;

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use quorate::host::Mutex;
use quorate::{SaveError, StoredState};
use tokio::sync::{Notify, Semaphore, watch};

pub(crate) use self::encoding::{IndexId, key_start, push_value, split_position, split_values};
use self::fill::Fill;
pub(crate) use self::pages::{IndexRange, IndexedPage};
pub(crate) use self::update::KeyIndexes;
use super::rows::RowHost;
use super::{KeyLocks, ShardRecords, record_of, stored};
use crate::records::Record;

/// The most keys of a shard whose changes are written at once.
const UPDATES_MAX: usize = 256;
/// The most rows of one actor in one index, their most bytes, and the longest encoded key.
const ROWS_MAX: usize = 256;
const ROW_BYTES_MAX: usize = 32 << 10;
const KEY_BYTES_MAX: usize = 528;

/// The encoded keys and values that one state has in one index.
type Rows = BTreeMap<Vec<u8>, Vec<u8>>;

type MakeRows = dyn Fn(&StoredState) -> Result<Rows, String> + Send + Sync;

/// One index of a name, without its types.
#[derive(Clone)]
pub(crate) struct IndexFunction {
    pub(crate) name: &'static str,
    pub(crate) id: IndexId,
    /// Stand for the earlier types of the state that this program converts (X5).
    pub(crate) conversions: Vec<IndexId>,
    pub(crate) rows: Arc<MakeRows>,
}

/// The knowledge of one holder about the indexes of its shard.
pub(super) struct IndexProgress {
    /// Lets one update at a time change the rows of a key.
    locks: KeyLocks,
    updates: Semaphore,
    /// The indexes that have the rows of all keys; `None` until that is known.
    filled: watch::Sender<Option<BTreeSet<IndexId>>>,
    /// `None` until the fill record is read. Locked while that is written.
    fill: tokio::sync::Mutex<Option<Fill>>,
    /// Some keys for which the function of an index fails.
    failing: Mutex<BTreeSet<String>>,
    /// Tells that a pass is needed, or may now succeed.
    pass_wanted: Notify,
    /// Tells that a record has got a change which neither an actor nor a courier knows of.
    unattended: Notify,
}

impl Default for IndexProgress {
    fn default() -> Self {
        Self {
            locks: KeyLocks::default(),
            updates: Semaphore::new(UPDATES_MAX),
            filled: watch::Sender::default(),
            fill: tokio::sync::Mutex::default(),
            failing: Mutex::default(),
            pass_wanted: Notify::new(),
            unattended: Notify::new(),
        }
    }
}

impl IndexProgress {
    pub(super) fn note_unattended(&self) {
        self.unattended.notify_one();
    }
}

impl IndexFunction {
    /// Returns the rows of a state. The error continues a sentence about the index.
    fn rows_of(&self, state: Option<&StoredState>) -> Result<Rows, String> {
        let rows = state.map_or_else(|| Ok(Rows::new()), &*self.rows)?;
        let bytes: usize = rows.iter().map(|(key, it)| key.len() + it.len()).sum();
        if rows.keys().any(|it| it.len() > KEY_BYTES_MAX) {
            return Err("gets a key of more than 256 bytes".to_owned());
        }
        if rows.len() > ROWS_MAX || bytes > ROW_BYTES_MAX {
            return Err(format!(
                "gets more than {ROWS_MAX} rows or 32 KiB from one state"
            ));
        }
        Ok(rows)
    }
}

impl ShardRecords {
    pub(crate) fn has_indexes(&self) -> bool {
        !self.backend.indexes().is_empty()
    }

    /// Returns whether the deletion of a record would change an index.
    pub(crate) fn has_index_rows(&self, record: &Record) -> bool {
        self.has_indexes() && self.rows_differ(state_of(record).as_ref(), None)
    }

    /// Returns a record that is saved without its actor, such that the indexes follow it (X1). The
    /// caller must have its outbox delivered.
    pub(crate) fn with_index_change(&self, record: Record) -> Record {
        if !self.has_indexes() {
            return record;
        }
        let now = self.backend.rows().earliest_time();
        let state = StoredState::with_index_change(record.state.map(stored), now.0);
        Record {
            saved_at: record.saved_at,
            expires_at: record.expires_at,
            ..record_of(state, record.arguments)
        }
    }

    /// Completes when the end of a lifetime has left a change that needs a courier.
    pub(crate) async fn unattended_index_change(&self) {
        self.indexes.unattended.notified().await;
    }

    /// Returns the store of the rows, once each later holder can read its marker (K18).
    fn index_rows(&self) -> Result<&dyn RowHost, SaveError> {
        let waits = || SaveError::Failed("indexes wait until all nodes are upgraded".to_owned());
        self.backend
            .rows()
            .is_ready()
            .then_some(self as _)
            .ok_or_else(waits)
    }

    /// A function that fails counts as a change, so that the update reports it.
    fn rows_differ(&self, old: Option<&StoredState>, new: Option<&StoredState>) -> bool {
        let differs = |it: &IndexFunction| match (it.rows_of(old), it.rows_of(new)) {
            (Ok(old), Ok(new)) => old != new,
            _ => true,
        };
        old != new && self.backend.indexes().iter().any(differs)
    }
}

/// Returns the actor's own state in a record.
fn state_of(record: &Record) -> Option<StoredState> {
    stored(record.state.clone()?).into_parts().0
}
