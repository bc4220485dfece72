//! [`HeldData`]: the saved data under one lease, as a backup reads it and a restore writes it.

use std::any::Any;
use std::collections::BTreeSet;
use std::sync::Arc;

use quorate::durable::{Lease, SaveError, StoredState, Storing};
use quorate::host::{RowStore, SpaceId};
use tokio::sync::Semaphore;

use crate::records::{Record, RecordPage, WallTime};

use super::backup_snapshot::BackupSnapshot;
use super::shapes::RecordTypes;
use super::store::{LeaseStore, Task, stored};

/// The saved data of a shard or a singleton whose lease this node holds. A singleton has only one
/// key, the empty string.
#[derive(Clone)]
pub(crate) struct HeldData {
    pub(crate) lease: Lease,
    /// The store of the lease's own state. It also has the lease's validity and the restore's hold.
    pub(crate) state: Arc<LeaseStore>,
    pub(crate) types: RecordTypes,
    pub(crate) store: Arc<dyn BackupSource>,
    pub(crate) actors: Arc<dyn RestoreTarget>,
}

/// Read access to the records and rows of one lease. A blank record means that a key has no record.
pub(crate) trait BackupSource: Send + Sync {
    /// Takes a snapshot, whose memory counts against the budget `room`.
    fn mark_snapshot(&self, room: Arc<Semaphore>) -> Arc<BackupSnapshot>;

    /// Returns a page of the present records, starting at the key `from`. Leaves out the states
    /// whose lifetimes have ended by the time `passed`.
    fn records_from(self: Arc<Self>, from: String, passed: WallTime) -> Storing<RecordPage>;

    fn record_of_key(self: Arc<Self>, key: String) -> Storing<Record>;

    fn rows_of_key(self: Arc<Self>, key: &str) -> Arc<dyn RowStore>;

    /// Returns whether this is a shard whose records may be stored only in certain regions,
    /// according to the shard's own saved state (its *marker*).
    fn is_confined(self: Arc<Self>) -> Storing<bool> {
        Box::pin(std::future::ready(Ok(false)))
    }

    /// Protects `spaces` until the result is dropped (B7). A *space* is the number under which one
    /// set of an actor's entries is stored, and the *cleaner* deletes each space that no record
    /// names. A restore writes the entries before their record, so the cleaner would otherwise
    /// delete them.
    fn reserve_spaces(
        self: Arc<Self>,
        key: &str,
        spaces: BTreeSet<SpaceId>,
    ) -> Box<dyn Any + Send + Sync>;
}

/// The result of a restore for one key: true if it was restored, false if it has kept its record.
pub(crate) type KeyResult = (String, Result<bool, SaveError>);

/// The actors under one lease, as a restore sees them.
pub(crate) trait RestoreTarget: Send + Sync {
    /// Stops the actor of each key, and saves the given record for it (B7). The keys must be
    /// distinct.
    fn restore(
        self: Arc<Self>,
        records: Vec<(String, Record)>,
        replaces: bool,
    ) -> Task<Vec<KeyResult>>;

    /// Returns a key whose actor is in a handler or a hook.
    fn busy_key(&self) -> Option<String> {
        None
    }
}

/// Returns whether a restore without `--replace` may overwrite `present` with `restored` (B8). The
/// present record must have no data and no outbox. After its state was deleted, it may still have
/// idempotency keys, or marks that say which durable messages were handled. Only a restored record
/// that has data may overwrite those.
pub(crate) fn is_vacant_for(present: &Record, restored: &Record) -> bool {
    let has = |record: &Record, part: fn(&StoredState) -> bool| {
        record.state.clone().is_some_and(|it| part(&stored(it)))
    };
    let has_data = |it: &Record| it.arguments.is_some() || has(it, StoredState::has_own_data);
    !has_data(present)
        && !has(present, StoredState::has_outbox)
        && (present.state.is_none() || has_data(restored))
}
