//! One record for each key of a shard, on a majority of the regions. Pure code; the page
//! `docs/internals/record-protocol.md` has the rules, which comments cite as `K1`.
//!
//! - `record`, `message`: the stored values, and the requests to a region; `merge` joins answers.
//! - `table`, `rows`: the ordered table in which a replica keeps them, and its layout.
//! - `region`: the answers of one region; `reads` has those that change nothing.
//! - `range`: pages of keys.
//! - `clustered`: keys that share a bucket, so that a range of them is cheap.
//! - `holder`: loads, saves, lists and repairs, for the node that has the lease of a shard.
//! - `import`, `shard_import`: copies all records into a region that recovers from a loss of data,
//!   or that settles after the set of regions has changed.
//! - `upgrade`: orders the entries that earlier formats have stored only by bucket.

mod clustered;
mod holder;
mod import;
mod merge;
mod message;
mod range;
mod reads;
mod record;
mod region;
mod rows;
mod shard_import;
mod table;
mod upgrade;

pub use clustered::{CLUSTERED_END_BYTES, clustered};
pub use holder::{
    ListedKey, OpTag, RecordFailure, RecordOutcome, RecordTicket, RepairBudget, ShardCommand,
    ShardHolder,
};
pub use import::{ImportAnswer, ImportRequest, ImportTag, RecordImport};
pub use merge::agendas as merge_agendas;
pub use message::{
    DuePage, HeadPage, KeySave, LogPosition, OpAnswer, Order, PAGE_KEYS_MAX, RangePage,
    RecordAnswer, RecordOp, RecordReply, RecordRequest, ShardOp, ShardRead, ShardSummary,
    ShardUsage,
};
pub use range::PageRoom;
pub use range::{KeyRange, RecordPage};
pub use record::{
    Agenda, BUCKETS, BucketSet, BucketSummary, Head, MARKER_SHAPE, Record, SavedShapes,
    ShardTotals, Versioned, WallTime, bucket_of,
};
pub use region::RecordRegion;
pub use rows::ShardRows;
pub use table::directed;
pub use table::{MemoryTable, RowIter, RowKey, RowTable, RowTableMut};
pub use upgrade::EntryOrder;
