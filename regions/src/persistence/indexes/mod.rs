//! The indexes of one shard: rows that are computed from the states of its actors, and stored
//! beside the rows of tables.
//!
//! - `encoding`: the keys and records of these rows, and the writes that replace an actor's rows.
//! - `update`: brings the rows of some keys up to date.
//! - `fill`: does that for all keys, and knows which indexes are complete.
//! - `pages`: reads a range of one index; `node_read` does so for all shards of a node.
//! - `merge`: puts the pages of shards or nodes in order.
//!
//! # Terms
//!
//! - The *function* of an index computes index keys and values from an actor's state.
//! - The *position* of a row orders it in its index: by the index key, then by the actor's key.
//! - The *list* of an actor records all its index rows, so that an update can find the old ones.
//! - A *pass* updates the rows of all actors of the shard.
//! - An index is *filled*, or complete, when it has the rows of all actors. The shard's *fill
//!   record* stores which indexes are filled, and is *final* when no further pass is needed.
//!
//! The rules X1 to X6 are in `docs/internals/indexes.md`.

mod encoding;
mod fill;
mod merge;
mod node_read;
mod pages;
mod update;

use std::any::TypeId;
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use quorate::durable::StoredState;
use quorate::host::Mutex;
use tokio::sync::{Notify, Semaphore, watch};

pub(crate) use self::encoding::{IndexId, key_start, push_value, split_position, split_values};
use self::fill::Fill;
pub(crate) use self::merge::Merge;
pub(crate) use self::node_read::{IndexAnswer, IndexRead, Interruption};
pub(crate) use self::pages::{IndexRange, IndexedPage};
pub(crate) use self::update::KeyIndexes;
use super::{KeyLocks, ShardRecords, record_of, stored};
use crate::records::Record;

/// The most keys of a shard whose changes are written at once.
const UPDATES_MAX: usize = 256;
/// The limits for one actor in one index: the number of rows, their total size, and the size of an
/// encoded index key.
const ROWS_MAX: usize = 256;
const ROW_BYTES_MAX: usize = 32 << 10;
const KEY_BYTES_MAX: usize = 528;
/// The runs of a function that must agree before it counts as stable. A set of two items has its
/// other order in about every second run.
const STABLE_RUNS: usize = 24;

/// The encoded keys and values that one state has in one index.
type Rows = BTreeMap<Vec<u8>, Vec<u8>>;

type MakeRows = dyn Fn(&StoredState) -> Result<Rows, String> + Send + Sync;

/// One index of a name, without its types.
#[derive(Clone)]
pub(crate) struct IndexFunction {
    pub(crate) name: &'static str,
    pub(crate) id: IndexId,
    /// One id for each earlier type of the state that this program converts (X5).
    pub(crate) conversions: Vec<IndexId>,
    /// Tells the functions of one executable apart.
    pub(crate) code: TypeId,
    pub(crate) rows: Arc<MakeRows>,
}

/// The knowledge of one holder about the indexes of its shard.
pub(super) struct IndexProgress {
    /// Lets one update at a time change the rows of a key.
    locks: KeyLocks,
    updates: Semaphore,
    /// The indexes that have the rows of all keys; `None` until that is known.
    filled: watch::Sender<Option<BTreeSet<IndexId>>>,
    /// `None` until the fill record has been read. Locked while the fill record is written.
    fill: tokio::sync::Mutex<Option<Fill>>,
    /// Some keys for which the function of an index fails.
    failing: Mutex<BTreeSet<String>>,
    /// Notified when a pass is needed, or may now succeed.
    pass_wanted: Notify,
    /// Notified when an expiry has put a change of an index into a record's outbox. No actor or
    /// courier knows of that change yet.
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
    /// Returns the rows of a state. The error is worded to follow the name of the index.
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

    /// Returns whether a state always gets the same bytes. That is not so if the function passes on
    /// the order of a `HashMap`, so a difference then proves no change of the function.
    fn is_stable_for(&self, state: Option<&StoredState>) -> bool {
        let first = self.rows_of(state);
        first.is_err() || (1..STABLE_RUNS).all(|_| self.rows_of(state) == first)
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

    /// Adds a change of the indexes to the outbox of a record that is saved without its actor (X1).
    /// The caller must have the outbox delivered, which updates the rows.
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

    /// Completes when an expiry has put a change of an index into an outbox, so that a courier must
    /// be started to deliver it.
    pub(crate) async fn unattended_index_change(&self) {
        self.indexes.unattended.notified().await;
    }

    /// Returns whether two states have different rows in any index. A function that fails counts as
    /// a difference, so that an update runs and reports the failure.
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
