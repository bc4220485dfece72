//! A range of the keys of a shard, and a page of its records.

use std::cmp::Ordering;

use serde::{Deserialize, Serialize};

use super::message::{PAGE_BYTES_MAX, PAGE_KEYS_MAX};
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
    /// The most records in the page, from 1 to 1,024. A page also takes no further record once it
    /// has 256 KiB in the regions, or 1 MiB in a database.
    pub limit: u16,
}

impl KeyRange {
    /// Compares two keys in the order of the range.
    pub fn order(&self, a: &str, b: &str) -> Ordering {
        if self.is_reversed { b.cmp(a) } else { a.cmp(b) }
    }
}

/// The first records of a [`KeyRange`].
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct RecordPage {
    /// The keys and records, in the order of the range. There may be none although more follow.
    pub records: Vec<(String, Record)>,
    /// The last key that the page covers, which has or had a record. `None` if the page covers the
    /// whole range.
    pub last: Option<String>,
    /// Whether the page is complete for every copy of the store: no copy has further records among
    /// the covered keys, or can still get any from an earlier save (T8).
    pub is_everywhere: bool,
}

/// The room that is left in a page. The first key always fits.
pub struct PageRoom {
    keys: usize,
    records: usize,
    bytes: usize,
}

impl PageRoom {
    /// The room of a page that has no limit of its own.
    pub const WHOLE: Self = Self {
        keys: PAGE_KEYS_MAX,
        records: PAGE_KEYS_MAX,
        bytes: PAGE_BYTES_MAX,
    };

    /// Returns the room of a page with up to `records` records. Tombstones do not count as records.
    pub(super) fn limited(records: u16) -> Self {
        Self {
            records: records.max(1).into(),
            ..Self::WHOLE
        }
    }

    /// Adds a key and the size of its record. Returns false, and adds nothing, if the page is full.
    pub fn take(&mut self, key: &str, size: Option<usize>) -> bool {
        let has_room = self.keys > 0 && self.records > 0 && self.bytes > 0;
        if has_room {
            self.keys -= 1;
            self.records -= usize::from(size.is_some());
            self.bytes = self.bytes.saturating_sub(key.len() + size.unwrap_or(0));
        }
        has_room
    }
}
