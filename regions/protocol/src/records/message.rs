//! The requests about records that a region answers. Each may be lost, late or repeated.
//!
//! `docs/internals/record-protocol.md` defines the terms *fence*, *label*, *floor*, *tombstone* and
//! *source*, and has the rules that comments cite, such as K1. A *head* describes a row without its
//! record.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};

use crate::id::{Ballot, Epoch, ResourceId};
use crate::lease::{Binding, Refusal, SaveLabel};

use super::range::KeyRange;
use super::record::{
    Agenda, BucketSet, BucketSummary, Head, Record, ShardTotals, Versioned, WallTime,
};

/// The most keys or shards in one page of a list.
pub const PAGE_KEYS_MAX: usize = 1_024;
/// A page takes no further key once its keys and records have this size.
pub(crate) const PAGE_BYTES_MAX: usize = 256 << 10;
/// The most tombstones that one sweep drops, so that its log entry is applied quickly.
pub(super) const SWEPT_MAX: usize = 256;
/// An upper bound for the encoding of an operation, without its key and its record.
const OP_BYTES: usize = 512;
/// An upper bound for the encoding of one key's part of a page, without the key and its record.
const ROW_BYTES: usize = 128;
/// The number of changed rows that count as one operation in a log entry.
const ROWS_PER_OP: usize = 8;

/// Up to [`OPS_MAX`](crate::lease::OPS_MAX) operations for one region.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct RecordRequest {
    /// The group and the configuration that the request is for.
    pub binding: Binding,
    /// The operations. Each has a reply of its own.
    pub ops: Vec<RecordOp>,
}

impl RecordRequest {
    /// Returns whether the request needs a log entry. Otherwise any replica may answer it.
    pub fn is_write(&self) -> bool {
        self.ops.iter().any(RecordOp::is_write)
    }
}

/// One operation of a request.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub enum RecordOp {
    /// Lists the shards after this one. The page is empty after the last shard.
    Shards(Option<ResourceId>),
    /// Reads a shard. With an epoch, only a replica whose fence is this epoch answers (K1).
    Read(ResourceId, Option<Epoch>, ShardRead),
    /// Changes a shard, and raises its fence to this epoch (K1).
    Write(ResourceId, Epoch, ShardOp),
    /// Changes nothing, but passes through the log. So the position in its answer is later than
    /// everything that the region has answered before.
    Barrier,
    /// Orders some more entries of tables by their keys (K22). The reply is `Postponed` while any
    /// are left. Only a leader that writes format 7 proposes this.
    OrderEntries,
}

impl RecordOp {
    /// Returns whether the operation needs a log entry.
    pub fn is_write(&self) -> bool {
        matches!(self, Self::Write(..) | Self::Barrier | Self::OrderEntries)
    }

    /// Returns the number of operations that this one counts for in a log entry. This bounds the
    /// time that applying an entry takes, during which the renewals of leases must wait.
    pub fn weight(&self) -> usize {
        1 + match self {
            Self::Write(_, _, ShardOp::SaveMany(saves)) => saves.len() / ROWS_PER_OP,
            Self::Write(_, _, ShardOp::Sweep { .. }) => SWEPT_MAX / ROWS_PER_OP / 2,
            _ => 0,
        }
    }

    /// Returns an upper bound for the size of the operation's encoding.
    pub fn size(&self) -> usize {
        let row = |key: &str, record: Option<&Record>| key.len() + record.map_or(0, Record::size);
        OP_BYTES
            + match self {
                Self::Write(_, _, ShardOp::Save { key, record, .. }) => row(key, record.as_ref()),
                Self::Write(_, _, ShardOp::Import(key, it)) => row(key, it.record.as_ref()),
                Self::Write(_, _, ShardOp::SaveMany(saves)) => saves
                    .iter()
                    .map(|it| ROW_BYTES + row(&it.key, it.record.as_ref()))
                    .sum(),
                Self::Read(_, _, ShardRead::LoadMany(keys)) => {
                    keys.iter().map(|key| ROW_BYTES + key.len()).sum()
                }
                Self::Read(_, _, ShardRead::Range(range)) => range.from.len() + range.to.len(),
                _ => 4 * OP_BYTES,
            }
    }
}

/// A change of a shard.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub enum ShardOp {
    /// Raises the fence, and refuses saves below this version from now on. The reply is the shard's
    /// summary (K3).
    Open(u64),
    /// Saves a record, unless the key has a later label (K2).
    Save {
        /// The key.
        key: String,
        /// The version of the label, which is unique in the shard and the epoch.
        version: u64,
        /// `None` saves a tombstone.
        record: Option<Record>,
    },
    /// Raises the floor of some buckets, and drops the tombstones up to it (K11).
    Sweep {
        /// The buckets of which the region is a source.
        buckets: BucketSet,
        /// The version of the new floor.
        version: u64,
        /// The region's generation, as the holder knows it. A region that has recovered since then
        /// has another generation, and refuses the sweep because it is no longer a source.
        generation: Ballot,
    },
    /// Adds a row of another region, unless the key has a later label. Only a region that recovers
    /// (K5), or that settles after a change of the regions (K6), accepts it.
    Import(String, Versioned),
    /// Raises the floors of buckets, after all their rows are imported. Without floors, it raises
    /// only the fence. Only a region that recovers (K5) or settles (K6) accepts it.
    ImportFloors(BTreeMap<u8, SaveLabel>),
    /// Saves up to [`PAGE_KEYS_MAX`] records, each as by `Save`.
    SaveMany(Vec<KeySave>),
}

/// The save of one key in a page.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct KeySave {
    /// The key.
    pub key: String,
    /// The version of the label, which is unique in the shard and the epoch.
    pub version: u64,
    /// `None` saves a tombstone.
    pub record: Option<Record>,
}

/// A question about a shard.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub enum ShardRead {
    /// Asks for the summary.
    Summary,
    /// Asks for the record of a key.
    Load(String),
    /// Asks for heads in this order, from this key on, up to this number.
    Heads(Order, Option<String>, u16),
    /// Asks for the entries of an agenda that follow this entry, up to this number.
    Due(Agenda, Option<(WallTime, String)>, u16),
    /// Asks for the totals, and for the numbers of reminders that are due and that are late.
    Usage {
        /// The present time.
        due_by: WallTime,
        /// An earlier time, by which reminders count as late.
        late_by: WallTime,
    },
    /// Asks for the records of these keys.
    LoadMany(Vec<String>),
    /// Asks for the first rows of a range.
    Range(KeyRange),
    /// Asks whether the region was added and still imports its records.
    IsNew,
}

/// The order of a list of heads.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub enum Order {
    /// All keys, in byte order.
    Keys,
    /// The keys of these buckets, bucket by bucket.
    Buckets(BucketSet),
}

/// The point of a region's history that a replica has applied. Later points are greater (K10).
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct LogPosition {
    /// The lowest ballot that the region accepts. Each recovery raises it, so positions keep
    /// growing even if a recovery has lowered the index.
    pub generation: Ballot,
    /// The index of the last applied entry.
    pub index: u64,
}

/// The answer of a region.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct RecordAnswer {
    /// The position in the log from which the replica has answered.
    pub position: LogPosition,
    /// Whether the region recovers, and so may lack records.
    pub is_recovering: bool,
    /// Whether the region's disks are so full that records should not grow. The store sets this.
    pub lacks_room: bool,
    /// The replies in the order of the operations, or the reason why the binding is wrong.
    pub replies: Result<Vec<RecordReply>, Refusal>,
}

impl RecordAnswer {
    /// Returns the answer to each operation, in their order.
    ///
    /// # Errors
    ///
    /// The reason why the binding is wrong.
    pub fn split(self) -> Result<impl Iterator<Item = OpAnswer>, Refusal> {
        Ok(self.replies?.into_iter().map(move |reply| OpAnswer {
            position: self.position,
            is_recovering: self.is_recovering,
            lacks_room: self.lacks_room,
            reply,
        }))
    }
}

/// The part of a [`RecordAnswer`] that concerns one operation.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct OpAnswer {
    /// The position in the log from which the replica has answered.
    pub position: LogPosition,
    /// Whether the region may lack records.
    pub is_recovering: bool,
    /// Whether records should not grow.
    pub lacks_room: bool,
    /// The reply.
    pub reply: RecordReply,
}

/// The result of one operation.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub enum RecordReply {
    /// This change, or a later change of the same key, is applied.
    Done,
    /// Nothing has changed, for example because the epoch is below the fence or the region
    /// recovers.
    Refused,
    /// The answer had no room for this reply. The sender asks again.
    Postponed,
    /// The reply to [`RecordOp::Shards`].
    Shards(Vec<ResourceId>),
    /// The reply to [`ShardOp::Open`] and [`ShardRead::Summary`].
    Summary(ShardSummary),
    /// The reply to [`ShardRead::Load`].
    Loaded(Versioned),
    /// The reply to [`ShardRead::Heads`].
    Heads(HeadPage),
    /// The reply to [`ShardRead::Due`].
    Due(DuePage),
    /// The reply to [`ShardRead::Usage`].
    Usage(ShardUsage),
    /// The reply to [`ShardRead::LoadMany`]: the rows of as many of the first keys as fill a page.
    LoadedMany(Vec<Versioned>),
    /// The reply to [`ShardRead::Range`].
    Range(RangePage),
    /// The reply to [`ShardRead::IsNew`].
    IsNew(bool),
}

/// The first rows of a range in one region.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct RangePage {
    /// The records and the tombstones, in the order of the range.
    pub rows: Vec<(String, Versioned)>,
    /// The floors of the buckets that have one.
    pub floors: BTreeMap<u8, SaveLabel>,
    /// Whether more rows follow. Then `rows` is not empty.
    pub has_more: bool,
}

/// The summary of one shard in one region.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct ShardSummary {
    /// The highest epoch that has written here.
    pub fence: Option<Epoch>,
    /// The numbers and the size of the shard's records.
    pub totals: ShardTotals,
    /// The buckets that were ever written.
    pub buckets: BTreeMap<u8, BucketSummary>,
}

/// A part of a list of heads.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct HeadPage {
    /// The keys that have a row.
    pub heads: Vec<(String, Head)>,
    /// The floors of the buckets that have one.
    pub floors: BTreeMap<u8, SaveLabel>,
    /// The first key of the next page.
    pub next: Option<String>,
}

/// A part of an agenda.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct DuePage {
    /// The times and the keys, in this order.
    pub entries: Vec<(WallTime, String)>,
    /// Whether more entries follow. Then `entries` is not empty.
    pub has_more: bool,
}

/// The usage figures of one shard, for an operator.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct ShardUsage {
    /// The numbers and the size of the shard's records.
    pub totals: ShardTotals,
    /// The keys with a reminder that is due. Counting ends at [`PAGE_KEYS_MAX`].
    pub due: u64,
    /// The part of `due` that is late.
    pub late: u64,
}
