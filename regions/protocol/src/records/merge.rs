//! Merges the pages with which several regions or stores have answered the same read.
//!
//! The result ends where the shortest unfinished page ends. Beyond that, entries would be missing.

use std::collections::{BTreeMap, BTreeSet};

use super::message::{DuePage, HeadPage, Order, RangePage};
use super::record::{Head, Versioned, bucket_of};

/// The keys that have a row in at least one of the merged pages.
pub(super) struct MergedHeads {
    /// Each key, with one head for each page.
    pub(super) rows: Vec<(String, Vec<Head>)>,
    /// The first key of the next page.
    pub(super) next: Option<String>,
}

/// Merges lists of *heads*, the descriptions of rows without their records. If a page has no row
/// for a key, the key counts as deleted there, and its head gets the label of its bucket's floor in
/// that page (K11).
pub(super) fn heads<'a>(order: Order, pages: &[&'a HeadPage]) -> MergedHeads {
    let rank = |key: &'a str| match order {
        Order::Keys => (0, key),
        Order::Buckets(_) => (bucket_of(key), key),
    };
    let ends = pages.iter().filter_map(|page| page.next.as_deref());
    let end = ends.map(rank).min();
    let mut rows = BTreeMap::new();
    for (index, page) in pages.iter().enumerate() {
        let heads = page.heads.iter().map(|(key, head)| (rank(key), head));
        for (rank, head) in heads.take_while(|(rank, _)| end.is_none_or(|end| *rank < end)) {
            let missing = || {
                let floor = |page: &&HeadPage| page.floors.get(&bucket_of(rank.1)).copied();
                pages.iter().map(floor).map(Head::missing).collect()
            };
            let heads: &mut Vec<_> = rows.entry(rank).or_insert_with(missing);
            heads[index] = *head;
        }
    }
    let rows = rows.into_iter();
    MergedHeads {
        rows: rows.map(|((_, key), it)| (key.to_owned(), it)).collect(),
        next: end.map(|(_, key)| key.to_owned()),
    }
}

/// Returns the latest row of each key in the pages of a range, unless a floor has deleted the key.
/// The caller must ignore the keys beyond the shortest unfinished page.
pub(super) fn ranges(pages: Vec<RangePage>) -> BTreeMap<String, Versioned> {
    let (count, mut floors) = (pages.len(), Vec::new());
    let mut found = BTreeMap::new();
    for (index, page) in pages.into_iter().enumerate() {
        floors.push(page.floors);
        for (key, row) in page.rows {
            found.entry(key).or_insert_with(|| vec![None; count])[index] = Some(row);
        }
    }
    let latest = |(key, rows): (String, Vec<Option<Versioned>>)| {
        let rows = rows.into_iter().zip(&floors).map(|(row, floors)| {
            row.unwrap_or_else(|| Versioned {
                head: Head::missing(floors.get(&bucket_of(&key)).copied()),
                record: None,
            })
        });
        let row = rows.max_by_key(|it| it.head.rank())?;
        Some((key, row))
    };
    found.into_iter().filter_map(latest).collect()
}

/// Joins pages of an agenda.
pub fn agendas(pages: Vec<DuePage>) -> DuePage {
    let unfinished = pages.iter().filter(|page| page.has_more);
    let last = unfinished.filter_map(|it| it.entries.last()).min().cloned();
    let all: BTreeSet<_> = pages.into_iter().flat_map(|it| it.entries).collect();
    let is_complete = |entry: &_| last.as_ref().is_none_or(|last| entry <= last);
    DuePage {
        entries: all.into_iter().take_while(is_complete).collect(),
        has_more: last.is_some(),
    }
}
