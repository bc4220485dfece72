//! The promises of every store of records.

use std::any::Any;
use std::sync::Arc;

use quorate::durable::{SaveError, Storing};

use crate::id::{Epoch, ResourceId};
use crate::records::{Agenda, DuePage, KeyRange, Record, RecordPage, SavedShapes, WallTime};

use super::stores::WriteCounter;

/// A store for the records of any number of shards.
pub(crate) trait RecordStore: Send + Sync + 'static {
    /// Opens a shard for the holder of this epoch. Its requests wait until older epochs are fenced.
    fn open(&self, shard: &ResourceId, epoch: Epoch) -> Arc<dyn ShardStore>;

    /// Reads a record from the nearest copy, without the holder. It may lack newer saves.
    fn load_nearby(&self, shard: &ResourceId, key: &str) -> Storing<Option<Record>>;

    /// Lists up to `limit` keys of that copy. Some of them may have no record.
    fn first_keys_nearby(&self, shard: &ResourceId, limit: u16) -> Storing<Vec<String>>;
}

/// The records of one shard under one lease.
///
/// A result counts only if the lease is valid when it arrives; the caller checks that. A save that
/// an earlier holder left in doubt may appear at any later load, until the key is saved again.
pub(crate) trait ShardStore: Send + Sync + 'static {
    /// Returns the last confirmed record of a key, or a later one that cannot be lost any more.
    fn load(&self, key: &str) -> Storing<LoadedRecord>;

    /// Saves a record; `None` deletes it. Saves of one key are applied in the order of the calls,
    /// even if their futures are dropped. After `InDoubt`, the caller loads the key again.
    fn save(&self, key: &str, record: Option<Record>) -> Storing<()>;

    /// Saves a record that has grown only by notes that entries, such as those of a table, are to
    /// be removed. Unlike [`save`](Self::save), this works in a nearly full store, so that the
    /// store can be emptied (T10).
    fn save_removals(&self, key: &str, record: Record) -> Storing<()> {
        self.save(key, Some(record))
    }

    /// Saves or deletes the records of any number of distinct keys, each in the order of the calls
    /// as with [`save`](Self::save). After an error, each record may be changed or not.
    fn save_many(&self, _records: Vec<(String, Option<Record>)>) -> Storing<()> {
        no_pages()
    }

    /// Returns the records of any number of keys, in the same order. It waits for no save, so a key
    /// may have its last confirmed record or that of any later save, which can still be lost (T3).
    fn load_many(&self, _keys: Vec<String>) -> Storing<Vec<Option<Record>>> {
        no_pages()
    }

    /// Returns the first records of a range, each as from [`load_many`](Self::load_many).
    fn range(&self, _range: KeyRange) -> Storing<RecordPage> {
        no_pages()
    }

    /// Returns the record that the store is still trying to save for a key. Loads of the key wait
    /// until that save is confirmed (K9).
    fn unconfirmed(&self, _key: &str) -> Option<Record> {
        None
    }

    /// Returns whether a save of a key may begin while earlier saves are under way. If so, a load
    /// must return the record of the last save.
    fn overlaps_saves(&self) -> bool {
        false
    }

    /// Lists up to `limit` keys that have a record, in byte order, from the key `from` on.
    fn keys(&self, from: &str, limit: u16) -> Storing<KeyPage>;

    /// Lists about `limit` entries of an *agenda*, a list of keys by the time at which they are
    /// due. The entries follow `after`, and include those not yet due. The list reflects every save
    /// confirmed before the call, but may also have outdated entries.
    fn due(
        &self,
        agenda: Agenda,
        after: Option<(WallTime, String)>,
        limit: u16,
    ) -> Storing<DuePage>;

    /// Returns the shapes of all records, and perhaps more, once the shard is open. It never waits.
    fn shapes(&self) -> SavedShapes;

    /// Returns the highest write counter that the store has confirmed, if it is a database.
    fn written(&self) -> WriteCounter {
        WriteCounter::default()
    }

    /// Lets the next holder go on with what a database has left, if the database has lost writes of
    /// the shard. In that case, this closes the store, and returns true.
    fn accept_loss(&self) -> Storing<bool> {
        Box::pin(async { Ok(false) })
    }

    /// Ends all requests with `InDoubt`, and stops all background work, as dropping the store does.
    fn close(&self);
}

fn no_pages<T>() -> Storing<T> {
    Box::pin(async { Err(SaveError::Failed("this store cannot keep rows".into())) })
}

/// The record of a key, as it was loaded.
pub(crate) struct LoadedRecord {
    pub(crate) record: Option<Record>,
    /// While this value lives, only the caller's saves change the record. An actor keeps the pin,
    /// so that a repair of regions that differ cannot replace the record from which the actor has
    /// started (K9).
    pub(crate) pin: Box<dyn Any + Send + Sync>,
}

/// A part of the keys of a shard.
#[derive(Debug, Default)]
pub(crate) struct KeyPage {
    /// The keys. There may be none although more follow.
    pub(crate) keys: Vec<String>,
    /// The key with which the next page begins.
    pub(crate) next: Option<String>,
}
