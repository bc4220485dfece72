//! [`Merge`]: puts the pages of several shards in order, and decides which shards must be asked
//! again (X6). A node merges the pages of its shards, and a reader those of the nodes. Pure code.

use super::pages::{IndexRange, IndexedPage};
use crate::mutations::Mutation;

/// The rows of one read so far.
pub(crate) struct Merge {
    range: IndexRange,
    limit: usize,
    bytes_max: usize,
    /// The first rows that are known, in the order of the read.
    rows: Vec<(String, Vec<u8>)>,
    /// Whether `rows` has reached one of the two limits.
    is_full: bool,
    /// The shards that may have further rows, each with the last position that it has covered.
    open: Vec<(Vec<u8>, Option<String>)>,
}

impl Merge {
    /// Begins a read that ends after `limit` rows, or with the row that reaches `bytes_max`.
    pub(crate) fn new(range: IndexRange, shards: Vec<u8>, limit: usize, bytes_max: usize) -> Self {
        let is_empty = limit == 0 || range.from >= range.to;
        Self {
            range,
            limit,
            bytes_max,
            rows: Vec::new(),
            is_full: false,
            open: Vec::from_iter((!is_empty).then_some((shards, None))),
        }
    }

    /// Returns the shards that may still have a row among the first ones, with the rest of their
    /// range. The read is complete if there are none.
    pub(crate) fn take_requests(&mut self) -> Vec<(Vec<u8>, IndexRange)> {
        let (range, end) = (&self.range, self.rows.last().filter(|_| self.is_full));
        let request = |(shards, last): (_, Option<String>)| match last {
            None => Some((shards, range.clone())),
            Some(_) if Mutation::AsksShardsOnce.is_planted() => None,
            Some(last) if end.is_some_and(|it| range.order(&last, &it.0).is_ge()) => None,
            Some(last) => Some((shards, range.clone().after(last))),
        };
        self.open.drain(..).filter_map(request).collect()
    }

    /// Adds pages, each with the shards that it covers.
    pub(crate) fn handle_pages(&mut self, pages: impl IntoIterator<Item = (Vec<u8>, IndexedPage)>) {
        for (shards, page) in pages {
            self.open.extend(page.last.map(|last| (shards, Some(last))));
            self.rows.extend(page.rows);
        }
        self.rows.sort_by(|a, b| self.range.order(&a.0, &b.0));
        let mut bytes = 0;
        let last = self
            .rows
            .iter()
            .enumerate()
            .position(|(at, (position, values))| {
                bytes += position.len() + values.len();
                at + 1 >= self.limit || bytes >= self.bytes_max
            });
        self.is_full = last.is_some();
        self.rows.truncate(last.map_or(usize::MAX, |it| it + 1));
    }

    pub(crate) fn into_page(self) -> IndexedPage {
        let last = self.rows.last().filter(|_| self.is_full);
        IndexedPage {
            last: last.map(|(position, _)| position.clone()),
            rows: self.rows,
        }
    }
}
