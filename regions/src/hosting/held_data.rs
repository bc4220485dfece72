//! [`HeldData`]: the saved data under one lease, as a backup reads it and a restore writes it.

use std::any::Any;
use std::collections::BTreeSet;
use std::sync::Arc;

use quorate::host::{RowStore, SpaceId};
use quorate::{Lease, SaveError, StoredState, Storing};
use tokio::sync::Semaphore;

use crate::records::{Record, RecordPage, WallTime};

use super::backup_snapshot::BackupSnapshot;
use super::shapes::RecordTypes;
use super::store::{LeaseStore, Task, stored};

/// A shard or a singleton that this node holds. The key of a singleton is empty.
#[derive(Clone)]
pub(crate) struct HeldData {
    pub(crate) lease: Lease,
    /// The state of the lease, which has its validity and its hold.
    pub(crate) state: Arc<LeaseStore>,
    pub(crate) types: RecordTypes,
    pub(crate) store: Arc<dyn BackupSource>,
    pub(crate) actors: Arc<dyn RestoreTarget>,
}

/// The records and rows of one lease. A blank record stands for none.
pub(crate) trait BackupSource: Send + Sync {
    /// Marks a snapshot that takes its memory from `room`.
    fn mark_snapshot(&self, room: Arc<Semaphore>) -> Arc<BackupSnapshot>;

    /// Returns the present records from a key on, without the states that have ended by `passed`.
    fn records_from(self: Arc<Self>, from: String, passed: WallTime) -> Storing<RecordPage>;

    fn record_of_key(self: Arc<Self>, key: String) -> Storing<Record>;

    fn rows_of_key(self: Arc<Self>, key: &str) -> Arc<dyn RowStore>;

    /// Returns whether the marker of a shard confines its records.
    fn is_confined(self: Arc<Self>) -> Storing<bool> {
        Box::pin(std::future::ready(Ok(false)))
    }

    /// Keeps the cleaner from spaces that no record names yet, until the result is dropped (B7).
    fn reserve_spaces(
        self: Arc<Self>,
        key: &str,
        spaces: BTreeSet<SpaceId>,
    ) -> Box<dyn Any + Send + Sync>;
}

/// A key, and whether it was restored rather than left with its own record.
pub(crate) type KeyResult = (String, Result<bool, SaveError>);

/// The actors of one lease.
pub(crate) trait RestoreTarget: Send + Sync {
    /// Stops the actors of distinct keys, and saves their records (B7).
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

/// Returns whether a restore may write a record without being told to replace (B8). Keys and marks
/// that have outlived their state give way to a state.
pub(crate) fn is_vacant_for(present: &Record, restored: &Record) -> bool {
    let has = |record: &Record, part: fn(&StoredState) -> bool| {
        record.state.clone().is_some_and(|it| part(&stored(it)))
    };
    let has_data = |it: &Record| it.arguments.is_some() || has(it, StoredState::has_own_data);
    !has_data(present)
        && !has(present, StoredState::has_outbox)
        && (present.state.is_none() || has_data(restored))
}
