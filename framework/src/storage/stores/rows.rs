//! [`RowStore`]: the part of a store that keeps the entries of an actor outside of its record.

use std::fmt;
use std::time::SystemTime;

use bytes::Bytes;

use super::Storing;

/// The longest key of a row.
pub const ROW_KEY_BYTES_MAX: usize = 600;

/// Keeps the rows of one actor, grouped into *spaces*. The store must also delete a space as soon
/// as the actor's confirmed record no longer [names](crate::durable::StoredState::may_name) it
/// (T8). That deletion must come after all calls of `create` and `write` that preceded the save of
/// that record.
pub trait RowStore: Send + Sync + 'static {
    /// Prepares a space before its first read or write (T7). This may be repeated.
    fn create(&self, space: RowSpace) -> Storing<()>;

    /// Saves or deletes rows with distinct keys, of at most 1 MiB together. After an error, each
    /// row may be changed or not. Once the future has ended or is dropped, this write must never
    /// overwrite one that begins later.
    fn write(&self, rows: Vec<(RowKey, Option<Bytes>)>) -> Storing<()>;

    /// Returns the values of these rows, in the same order. For a row whose last write is not
    /// confirmed, the old or the new value may be returned, because the record still contains that
    /// change and overrides the row (T3).
    fn get(&self, keys: Vec<RowKey>) -> Storing<Vec<Option<Bytes>>>;

    /// Returns the first rows of a range, with values as for [`get`](Self::get).
    fn range(&self, space: SpaceId, range: RowRange) -> Storing<RowPage>;
}

/// The random id of a space, which is one set of rows. No id is used twice.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct SpaceId(pub u128);

/// The space of a row, and its key in that space, which is never empty.
pub type RowKey = (SpaceId, Bytes);

/// A space that may have rows.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct RowSpace {
    /// The number of the space.
    pub id: SpaceId,
    /// The time from which the actor does not use the space, even if its record still names it.
    /// It never changes.
    pub end: Option<SystemTime>,
}

/// A request for the rows between two keys, in byte order.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct RowRange {
    /// The lowest key of the range.
    pub from: Bytes,
    /// The first key beyond the range. It is greater than `from`.
    pub to: Bytes,
    /// Whether the highest key comes first.
    pub is_reversed: bool,
    /// The most rows of the page, from 1 to 1,024. A store also ends a page at about 1 MiB.
    pub limit: u16,
}

/// The first rows of a [`RowRange`].
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct RowPage {
    /// The keys and values, in the order of the range. There may be none although more follow.
    pub rows: Vec<(Bytes, Bytes)>,
    /// The last key that this page covers, whether or not that key has a row. `None` if the page
    /// covers the whole range.
    pub last: Option<Bytes>,
}

impl RowRange {
    /// Returns the part of the range that follows a key, if there is any.
    pub fn after(mut self, last: &Bytes) -> Option<Self> {
        if self.is_reversed {
            self.to = last.clone();
        } else {
            self.from = [last, &[0][..]].concat().into();
        }
        (self.from < self.to).then_some(self)
    }
}

impl fmt::Display for SpaceId {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{:032x}", self.0)
    }
}
