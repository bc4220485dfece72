//! [`IndexRead`]: the request by which a node reads or counts the rows of all its shards (X6).
//! Nodes exchange these types, so their fields must stay as they are.

use futures_util::future::try_join_all;
use quorate::message;
use serde::{Deserialize, Serialize};

use super::encoding::split_values;
use super::merge::Merge;
use super::pages::{IndexRange, IndexedPage};
use crate::records::PAGE_KEYS_MAX;

/// The size at which an answer takes no further row.
const ANSWER_BYTES_MAX: usize = 4 << 20;
/// Each shard is first asked for four times its even share of the limit, plus this many rows.
const SPARE_ROWS: usize = 6;
/// The least size of the later pages, in which recently deleted rows count too.
const LATER_PAGE_ROWS_MIN: usize = PAGE_KEYS_MAX / 8;
/// The most pages of each shard that one request counts, so that its answer comes in time.
const COUNTED_PAGES_MAX: usize = 16;

/// A read of one range in several shards.
#[message]
#[derive(Clone)]
pub(crate) struct IndexRead {
    /// The range. Its own limit is ignored.
    pub(crate) range: IndexRange,
    pub(crate) shards: Vec<u8>,
    pub(crate) limit: u64,
    pub(crate) only_counts: bool,
}

/// The answer for those of the shards that a node holds.
#[derive(Default, Serialize, Deserialize)]
pub(crate) struct IndexAnswer {
    pub(crate) shards: Vec<u8>,
    /// The page has no rows if they were only counted.
    pub(crate) page: IndexedPage,
    pub(crate) count: u64,
}

/// The reasons why a read ends early.
pub(crate) enum Interruption<E> {
    Incomplete,
    Failed(E),
}

impl IndexRead {
    /// Answers from the pages of single shards, which `page_of` reads. `None` stands for an index
    /// that is not complete, in a page as in the answer.
    pub(crate) async fn answer<E, F>(
        self,
        page_of: impl Fn(u8, IndexRange) -> F,
    ) -> Result<Option<IndexAnswer>, E>
    where
        F: Future<Output = Result<Option<IndexedPage>, E>>,
    {
        let page_of = |shard, range: IndexRange, rows: usize| {
            let limit = rows.min(PAGE_KEYS_MAX) as u16;
            let page = page_of(shard, IndexRange { limit, ..range });
            async move {
                let page = page.await.map_err(Interruption::Failed)?;
                Ok((vec![shard], page.ok_or(Interruption::Incomplete)?))
            }
        };
        let answer = if self.only_counts {
            self.count(page_of).await
        } else {
            self.read(page_of).await
        };
        match answer {
            Ok(answer) => Ok(Some(answer)),
            Err(Interruption::Incomplete) => Ok(None),
            Err(Interruption::Failed(error)) => Err(error),
        }
    }

    async fn read<E, F>(
        self,
        page_of: impl Fn(u8, IndexRange, usize) -> F,
    ) -> Result<IndexAnswer, E>
    where
        F: Future<Output = Result<(Vec<u8>, IndexedPage), E>>,
    {
        let (limit, mut rows) = (self.limit(), self.first_page_rows());
        let mut merge = Merge::new(self.range, self.shards.clone(), limit, ANSWER_BYTES_MAX);
        loop {
            let mut pages = Vec::new();
            for (shards, range) in merge.take_requests() {
                pages.extend(
                    shards
                        .into_iter()
                        .map(|it| page_of(it, range.clone(), rows)),
                );
            }
            if pages.is_empty() {
                return Ok(IndexAnswer {
                    shards: self.shards,
                    page: merge.into_page(),
                    count: 0,
                });
            }
            merge.handle_pages(try_join_all(pages).await?);
            rows = limit.max(LATER_PAGE_ROWS_MIN);
        }
    }

    /// Counts in rounds. Each ends where the shortest unfinished page ends, so that the next round
    /// or request begins at one position in all shards.
    async fn count<E, F>(
        self,
        page_of: impl Fn(u8, IndexRange, usize) -> F,
    ) -> Result<IndexAnswer, E>
    where
        F: Future<Output = Result<(Vec<u8>, IndexedPage), E>>,
    {
        let (mut range, mut answer) = (self.range.clone(), IndexAnswer::default());
        let rows = self.first_page_rows().max(LATER_PAGE_ROWS_MIN);
        for _ in 0..COUNTED_PAGES_MAX {
            let pages = self
                .shards
                .iter()
                .map(|it| page_of(*it, range.clone(), rows));
            let pages = try_join_all(pages.collect::<Vec<_>>()).await?;
            let ends = pages.iter().filter_map(|(_, page)| page.last.as_ref());
            let end = ends.min_by(|a, b| range.order(a, b));
            for (position, values) in pages.iter().flat_map(|(_, page)| &page.rows) {
                if end.is_none_or(|end| range.order(position, end).is_le()) {
                    answer.count += split_values(values).map_or(1, |it| it.len() as u64);
                }
            }
            answer.page.last = end.filter(|_| answer.count < self.limit).cloned();
            match &answer.page.last {
                Some(last) => range = range.after(last.clone()),
                None => break,
            }
        }
        answer.shards = self.shards;
        Ok(answer)
    }

    fn limit(&self) -> usize {
        usize::try_from(self.limit).unwrap_or(usize::MAX)
    }

    fn first_page_rows(&self) -> usize {
        let share = self.limit().div_ceil(self.shards.len().max(1));
        4 * share.min(PAGE_KEYS_MAX) + SPARE_ROWS
    }
}
