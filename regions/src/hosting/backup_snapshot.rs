//! [`BackupSnapshot`]: the old values of all that a lease has changed since one moment (B2).
//!
//! A writer puts the old value here before its first write. A reader asks the store, and then lays
//! the old values over the answer. A snapshot that cannot keep a value breaks, and the write goes
//! on.

use std::collections::BTreeMap;
use std::sync::{Arc, MutexGuard, Weak};

use bytes::Bytes;
use quorate::host::{Mutex, RowKey, RowPage, RowRange, SpaceId};
use tokio::sync::{OwnedSemaphorePermit, Semaphore, watch};

use crate::records::{PageRoom, Record, RecordPage, WallTime};

/// The most bytes that all snapshots of a node keep.
pub(crate) const KEPT_BYTES_MAX: usize = 256 << 20;

/// The memory of a kept value beside its key and its bytes, roughly.
const VALUE_BYTES: usize = 128;

/// The data of one lease as it was at one moment. Dropping the snapshot ends its cost.
pub(crate) struct BackupSnapshot {
    /// The time that had passed at that moment.
    pub(crate) passed: WallTime,
    /// The bytes that the snapshots of the node may still keep.
    room: Arc<Semaphore>,
    kept: Mutex<Result<KeptValues, String>>,
    /// Whether saves of records wait (B4).
    freezes_saves: watch::Sender<bool>,
}

#[derive(Default)]
struct KeptValues {
    /// The first key that may still be read.
    from: String,
    is_one_key: bool,
    actors: BTreeMap<String, KeptActor>,
}

#[derive(Default)]
struct KeptActor {
    /// A key that had no record has a blank one here.
    record: Option<Record>,
    rows: BTreeMap<RowKey, Option<Bytes>>,
    room: Option<OwnedSemaphorePermit>,
}

/// The open snapshots of one lease.
#[derive(Default)]
pub(crate) struct BackupSnapshots(Mutex<Vec<Weak<BackupSnapshot>>>);

impl BackupSnapshot {
    pub(crate) fn freeze_saves(&self, is_frozen: bool) {
        self.freezes_saves.send_replace(is_frozen);
    }

    /// Gives up the keys before this one, and perhaps those after it.
    pub(crate) fn narrow(&self, from: &str, is_one_key: bool) {
        if let Ok(kept) = &mut *self.kept.lock()
            && *kept.from <= *from
        {
            kept.actors = kept.actors.split_off(from);
            if is_one_key {
                kept.actors.retain(|key, _| key == from);
            }
            (kept.from, kept.is_one_key) = (from.to_owned(), is_one_key);
        }
    }

    /// Turns a page that was just read from this key on into one of the snapshot.
    pub(crate) fn correct_records(&self, from: &str, page: &mut RecordPage) -> Result<(), String> {
        self.read(from, |kept| {
            let old = kept
                .actors
                .range(from.to_owned()..)
                .filter_map(|(key, it)| Some((key, Some(it.record.as_ref()?))));
            lay_over(&mut page.records, &mut page.last, old, Record::size);
        })
    }

    /// Turns a page of an ascending range that was just read into one of the snapshot.
    pub(crate) fn correct_rows(
        &self,
        owner: &str,
        space: SpaceId,
        range: RowRange,
        page: &mut RowPage,
    ) -> Result<(), String> {
        self.read(owner, |kept| {
            if let Some(actor) = kept.actors.get(owner) {
                let old = actor
                    .rows
                    .range((space, range.from)..(space, range.to))
                    .map(|((_, key), it)| (key, it.as_ref()));
                lay_over(&mut page.rows, &mut page.last, old, Bytes::len);
            }
        })
    }

    /// Keeps a record, unless an older one is kept.
    pub(crate) fn keep_record(&self, key: &str, record: &Record) {
        if self.lacks(key, None) {
            self.keep(key, key.len() + record.size(), |it| {
                it.record.get_or_insert_with(|| record.clone());
            });
        }
    }

    /// Keeps the record with which a reader has begun an actor, in place of any other. The store
    /// might later show an expired one, or a save that an earlier holder left in doubt.
    pub(crate) fn pin_record(&self, key: &str, record: Record) {
        self.keep(key, key.len() + record.size(), |it| {
            it.record = Some(record);
        });
    }

    /// Keeps a row, unless an older one is kept.
    pub(crate) fn keep_row(&self, owner: &str, key: &RowKey, value: Option<&Bytes>) {
        if self.lacks(owner, Some(key)) {
            let bytes = key.1.len() + value.map_or(0, Bytes::len);
            self.keep(owner, bytes, |it| {
                it.rows.entry(key.clone()).or_insert_with(|| value.cloned());
            });
        }
    }

    /// Lets all further reads fail for this reason.
    pub(crate) fn give_up(&self, why: String) {
        *self.kept.lock() = Err(why);
    }

    fn lacks(&self, key: &str, row: Option<&RowKey>) -> bool {
        let is_kept =
            |it: &KeptActor| row.map_or(it.record.is_some(), |row| it.rows.contains_key(row));
        self.kept
            .lock()
            .as_ref()
            .is_ok_and(|it| it.covers(key) && !it.actors.get(key).is_some_and(is_kept))
    }

    fn keep(&self, key: &str, bytes: usize, add: impl FnOnce(&mut KeptActor)) {
        let Ok(room) = Arc::clone(&self.room).try_acquire_many_owned((bytes + VALUE_BYTES) as u32)
        else {
            return self.give_up(format!("more than {} MiB have changed on its node before they were read; let the backup write faster, or take it at a quieter time", KEPT_BYTES_MAX >> 20));
        };
        if let Ok(kept) = &mut *self.kept.lock() {
            let actor = kept.actors.entry(key.to_owned()).or_default();
            add(actor);
            match &mut actor.room {
                Some(own) => own.merge(room),
                none => *none = Some(room),
            }
        }
    }

    fn read<T>(&self, key: &str, read: impl FnOnce(&KeptValues) -> T) -> Result<T, String> {
        match &*self.kept.lock() {
            Ok(kept) if kept.covers(key) => Ok(read(kept)),
            Ok(_) => Err("a later request has passed this key".to_owned()),
            Err(why) => Err(why.clone()),
        }
    }
}

impl KeptValues {
    fn covers(&self, key: &str) -> bool {
        *self.from == *key || (*self.from < *key && !self.is_one_key)
    }
}

impl BackupSnapshots {
    /// Marks a snapshot at this moment.
    pub(crate) fn mark(&self, passed: WallTime, room: Arc<Semaphore>) -> Arc<BackupSnapshot> {
        let snapshot = Arc::new(BackupSnapshot {
            passed,
            room,
            kept: Mutex::new(Ok(KeptValues::default())),
            freezes_saves: watch::Sender::default(),
        });
        self.list().push(Arc::downgrade(&snapshot));
        snapshot
    }

    pub(crate) fn open(&self) -> Vec<Arc<BackupSnapshot>> {
        self.list().iter().filter_map(Weak::upgrade).collect()
    }

    /// Returns whether a snapshot needs the old value of a record, or of one of its rows.
    pub(crate) fn lack(&self, key: &str, row: Option<&RowKey>) -> bool {
        self.open().iter().any(|it| it.lacks(key, row))
    }

    /// Waits until no snapshot holds the saves of records back.
    pub(crate) async fn saves_allowed(&self) {
        while let Some(mut holds) = self.watches().into_iter().find(|it| *it.borrow()) {
            let _ = holds.wait_for(|it| !it).await;
        }
    }

    /// Waits for the end of the snapshots that are open now.
    pub(crate) async fn ended(&self) {
        for mut snapshot in self.watches() {
            while snapshot.changed().await.is_ok() {}
        }
    }

    fn watches(&self) -> Vec<watch::Receiver<bool>> {
        self.open()
            .iter()
            .map(|it| it.freezes_saves.subscribe())
            .collect()
    }

    fn list(&self) -> MutexGuard<'_, Vec<Weak<BackupSnapshot>>> {
        let mut list = self.0.lock();
        list.retain(|it| it.strong_count() > 0);
        list
    }
}

/// Lays old values over a page that covers the keys up to `last`. At most a page of them is added,
/// so the result may end earlier.
fn lay_over<'a, K: Ord + Clone + 'a, V: Clone + 'a>(
    page: &mut Vec<(K, V)>,
    last: &mut Option<K>,
    old: impl Iterator<Item = (&'a K, Option<&'a V>)>,
    size: fn(&V) -> usize,
) {
    let (mut values, mut room) = (BTreeMap::from_iter(std::mem::take(page)), PageRoom::WHOLE);
    for (key, value) in old {
        if last.as_ref().is_some_and(|last| key > last) {
            break;
        }
        match value {
            Some(value) => values.insert(key.clone(), value.clone()),
            None => values.remove(key),
        };
        if !room.take("", value.map(size)) {
            values.retain(|other, _| other <= key);
            *last = Some(key.clone());
        }
    }
    page.extend(values);
}
