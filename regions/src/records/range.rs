//! A range of the keys of a shard, and a page of its records.

use serde::{Deserialize, Serialize};

use super::record::Record;

/// A request for the first records between two keys, in byte order.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct KeyRange {
    /// The lowest key of the range.
    pub from: String,
    /// The first key beyond the range.
    pub to: String,
    /// Whether the highest key comes first.
    pub is_reversed: bool,
    /// The most records of the page, from 1 to 1,024. A page also ends at about 1 MiB.
    pub limit: u16,
}

/// The first records of a [`KeyRange`].
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct RecordPage {
    /// The keys and records, in the order of the range. There may be none although more follow.
    pub records: Vec<(String, Record)>,
    /// The last key that the page covers, which has or had a record. `None` if it covers the range.
    pub last: Option<String>,
    /// Whether no copy of the store has further records in the covered keys, or can get any from an
    /// earlier save (T8).
    pub is_everywhere: bool,
}
