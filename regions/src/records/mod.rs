//! One record for each key of a shard, on a majority of the regions. Pure code; the page
//! `record_protocol` has the rules, which comments cite as `K1`.
//!
//! - `record`, `message`: the stored values, and the requests to a region.
//! - `table`, `rows`: the ordered table in which a replica keeps them, and its layout.
//! - `region`: the answers of one region.

mod message;
mod record;
mod region;
mod rows;
mod table;

pub use message::{
    DuePage, HeadPage, LogPosition, Order, PAGE_KEYS_MAX, RecordAnswer, RecordOp, RecordReply,
    RecordRequest, ShardOp, ShardRead, ShardSummary, ShardUsage,
};
pub use record::{
    Agenda, BUCKETS, BucketSet, BucketSummary, Head, MARKER_SHAPE, Record, ShardTotals, Versioned,
    WallTime, bucket_of,
};
pub use region::RecordRegion;
#[cfg(test)]
pub(crate) use rows::ShardRows;
pub use table::{MemoryTable, RowIter, RowTable, RowTableMut};
