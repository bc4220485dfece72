//! The record of a key, and the summaries by which regions are compared.
//!
//! A *label* is the epoch and the version of a save. A *tombstone* is the row of a deleted key. The
//! *floor* of a bucket is a label: every key without a row counts as deleted by a save with that
//! label. A *shape* is a number that identifies a saved type.

use std::collections::{BTreeMap, BTreeSet};
use std::time::{Duration, SystemTime};

use serde::{Deserialize, Serialize};

use crate::id::{SHARDS, hash};
use crate::lease::{SaveLabel, State};

/// The number of buckets of a shard. Regions are compared bucket by bucket. It never changes.
pub const BUCKETS: u8 = 64;

/// The shape of a shard's *marker*: its own saved state, which names the store that has the records
/// of its keys (K14). It never changes.
pub const MARKER_SHAPE: u64 = u64::from_be_bytes(*b"Qrecords");

/// Returns the bucket of a key. It uses other bits of the hash than the key's shard.
pub fn bucket_of(key: &str) -> u8 {
    (hash(&[key]) / SHARDS % u64::from(BUCKETS)) as u8
}

/// Milliseconds since 1970 in UTC, by the clocks of the regions.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct WallTime(pub u64);

impl WallTime {
    /// Adds a duration, saturating at the latest time.
    #[must_use]
    pub fn after(self, time: Duration) -> Self {
        Self(
            self.0
                .saturating_add(u64::try_from(time.as_millis()).unwrap_or(u64::MAX)),
        )
    }

    /// Subtracts a duration, saturating at 0.
    #[must_use]
    pub fn before(self, time: Duration) -> Self {
        Self(self.0.saturating_sub(Self(0).after(time).0))
    }
}

impl From<SystemTime> for WallTime {
    fn from(time: SystemTime) -> Self {
        let since = time.duration_since(SystemTime::UNIX_EPOCH);
        Self(u64::try_from(since.unwrap_or_default().as_millis()).unwrap_or(u64::MAX))
    }
}

impl From<WallTime> for SystemTime {
    fn from(time: WallTime) -> Self {
        Self::UNIX_EPOCH + Duration::from_millis(time.0)
    }
}

/// All data that is saved for one key. It is written as a whole.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Record {
    /// The actor's state with its reminders, as the actor has saved them.
    pub state: Option<State>,
    /// The shape of the state without its reminders. A node can run the actor only if it can decode
    /// this shape.
    pub shape: Option<u64>,
    /// The arguments of a supervised child.
    pub arguments: Option<State>,
    /// The time of the last save.
    pub saved_at: WallTime,
    /// The time of the first reminder.
    pub remind_at: Option<WallTime>,
    /// The end of the lifetime.
    pub expires_at: Option<WallTime>,
}

impl Record {
    /// Returns the size of the state and the arguments in bytes, at most
    /// [`STATE_BYTES_MAX`](crate::lease::STATE_BYTES_MAX).
    pub fn size(&self) -> usize {
        let parts = self.state.iter().chain(&self.arguments);
        parts.map(|part| part.bytes.len()).sum()
    }

    /// Returns the time under which an agenda lists this record.
    pub fn due(&self, agenda: Agenda) -> Option<WallTime> {
        match agenda {
            Agenda::Children => self.arguments.as_ref().map(|_| WallTime(0)),
            Agenda::Reminders => self.remind_at,
            Agenda::Expiries => self.expires_at.filter(|_| self.remind_at.is_none()),
        }
    }
}

/// A list of the keys for which the holder must act without a message, in the order of time.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub enum Agenda {
    /// Supervised children, which always run. Their time is 0.
    Children,
    /// Keys with a reminder.
    Reminders,
    /// Keys with a lifetime and without a reminder.
    Expiries,
}

/// The description of a key's record in one region.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Head {
    /// The label of the save. A key without a row has the floor of its bucket (K11).
    pub label: Option<SaveLabel>,
    /// Whether the region has a row for the key: a record or a tombstone.
    pub has_row: bool,
    /// Whether the row was imported without the proof that a majority had it (K4).
    pub is_copy: bool,
    /// The size of the record; `None` if the key has none.
    pub size: Option<u32>,
}

impl Head {
    /// Returns a value that is greatest for the latest head. If labels are equal, a floor beats a
    /// row, because the floor deletes the rows up to and including its label.
    pub(super) fn rank(self) -> (Option<SaveLabel>, bool) {
        (self.label, !self.has_row)
    }

    pub(super) fn bytes(self) -> Option<usize> {
        self.size.map(|it| it as usize)
    }

    /// Returns the head of a key without a row.
    pub(super) fn missing(floor: Option<SaveLabel>) -> Self {
        Self {
            label: floor,
            ..Self::default()
        }
    }
}

/// A key's record in one region, with its head.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Versioned {
    /// The description of the record.
    pub head: Head,
    /// `None` if the key was deleted or never saved.
    pub record: Option<Record>,
}

/// A set of buckets, with one bit for each.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct BucketSet(u64);

impl BucketSet {
    /// All buckets.
    pub const ALL: Self = Self(u64::MAX);

    /// Returns the buckets that meet a condition.
    pub fn of(is_member: impl Fn(u8) -> bool) -> Self {
        let members = (0..BUCKETS).filter(|bucket| is_member(*bucket));
        Self(members.map(|bucket| 1 << bucket).sum())
    }

    pub(super) fn has(self, bucket: u8) -> bool {
        self.0 >> bucket & 1 == 1
    }

    pub(super) fn only(bucket: u8) -> Self {
        Self(1 << bucket)
    }

    pub(super) fn of_key(key: &str) -> Self {
        Self::only(bucket_of(key))
    }

    pub(super) fn of_keys<'a>(keys: impl Iterator<Item = &'a String>) -> Self {
        Self(keys.fold(0, |set, key| set | 1 << bucket_of(key)))
    }

    pub(super) fn is_empty(self) -> bool {
        self.0 == 0
    }

    pub(super) fn union(self, other: Self) -> Self {
        Self(self.0 | other.0)
    }

    pub(super) fn intersection(self, other: Self) -> Self {
        Self(self.0 & other.0)
    }

    pub(super) fn without(self, other: Self) -> Self {
        Self(self.0 & !other.0)
    }

    pub(super) fn insert(&mut self, bucket: u8) {
        self.0 |= 1 << bucket;
    }

    pub(super) fn remove(&mut self, bucket: u8) {
        self.0 &= !(1 << bucket);
    }

    pub(super) fn iter(self) -> impl Iterator<Item = u8> {
        (0..BUCKETS).filter(move |bucket| self.has(*bucket))
    }
}

/// The summary of one bucket in one region.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct BucketSummary {
    /// The sum of the hashes of all rows' labels, tombstones included (K3).
    pub digest: u64,
    /// The label up to which a key without a row counts as deleted (K11).
    pub floor: Option<SaveLabel>,
    /// The number of tombstones.
    pub tombstones: u64,
    /// The number of rows that were imported without proof that a majority has them (K4).
    pub copies: u64,
}

/// The numbers and the size of one shard's records in one region.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct ShardTotals {
    /// The number of records.
    pub records: u64,
    /// The size of their keys, states and arguments.
    pub bytes: u64,
    /// The number of records with a reminder.
    pub reminded: u64,
    /// The number of states of each shape.
    pub states: BTreeMap<u64, u64>,
    /// The number of children's arguments of each shape.
    pub arguments: BTreeMap<u64, u64>,
}

/// The shapes in the records of a shard.
#[derive(Debug, Clone, Default)]
pub struct SavedShapes {
    /// The shapes of the states.
    pub states: BTreeSet<u64>,
    /// The shapes of children's arguments.
    pub arguments: BTreeSet<u64>,
}

impl SavedShapes {
    pub fn add_record(&mut self, record: &Record) {
        self.states.extend(record.shape);
        let arguments = record.arguments.as_ref();
        self.arguments.extend(arguments.map(|it| it.shape));
    }

    pub(crate) fn add_totals(&mut self, totals: &ShardTotals) {
        self.states.extend(totals.states.keys());
        self.arguments.extend(totals.arguments.keys());
    }
}
