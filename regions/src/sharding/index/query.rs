//! [`IndexQuery`]: reads the rows of an index by key or by range, from the nodes that hold its
//! shards.

use std::borrow::Borrow;
use std::fmt;
use std::marker::PhantomData;
use std::ops::{Bound, RangeBounds};

use futures_util::future::{BoxFuture, try_join_all};
use quorate::durable::TableKey;
use quorate::host::{BorrowedKey, decode_key, decode_value, encode_key};
use quorate::message::Storable;
use quorate::{Actor, System};

use super::Index;
use crate::persistence::{
    IndexId, IndexRange, IndexRead, IndexedPage, Interruption, Merge, key_start, split_position,
    split_values,
};
use crate::sharding::caller::{KeyedActors, NamedRecords, ReadError};

/// The most rows that one read returns.
const ROWS_MAX: usize = 65_536;
/// A position that sorts after the position of every row.
const END: &str = "\u{100}";

/// A read of an [`Index`], which runs when it is awaited. [`KeyedActors::index`] returns it.
///
/// Rows come in the order of their keys, and then of their actors' keys. A result is not a
/// snapshot: an actor whose row is just changing may be in it with the old row, the new one, both
/// or neither.
///
/// A read asks each node that holds a shard of the name, and waits up to 30 s for a shard that
/// moves.
#[must_use = "an index is read by `.await`"]
pub struct IndexQuery<K, V> {
    query: UntypedQuery,
    rows: PhantomData<fn(K) -> (K, V)>,
}

struct UntypedQuery {
    source: Result<(NamedRecords, System), String>,
    range: IndexRange,
    limit: usize,
    after: Option<String>,
    /// The only shard that is read, if not all are.
    shard: Option<usize>,
}

/// One row of an [`Index`].
#[quorate::message]
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct IndexRow<K, V> {
    /// The key that the index's function has given.
    pub key: K,
    /// The key of the actor whose state has this row.
    pub actor: String,
    /// The value that the index's function has given.
    pub value: V,
}

/// Reasons why an index was not read. Nothing has changed.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[non_exhaustive]
pub enum IndexError {
    /// Rows may be missing. The index is being filled, or its function fails for some state, or a
    /// node runs a program without this version of it. `quorate status` reports the first two
    /// causes.
    #[error(
        "the index is not complete; `quorate status` tells whether it is being filled or fails \
         for a state; otherwise check that each node which runs these actors registers this \
         version of the index"
    )]
    Incomplete,
    /// The range has more than 65,536 rows. Read it in pages.
    #[error("the range has more than {ROWS_MAX} rows; read it by `limit` and `after`")]
    TooManyRows,
    /// A shard did not answer, for this reason.
    #[error("the index was not read: {0}")]
    Unavailable(ReadError),
}

impl IndexError {
    fn of(interruption: Interruption<ReadError>) -> Self {
        match interruption {
            Interruption::Incomplete => Self::Incomplete,
            Interruption::Failed(error) => Self::Unavailable(error),
        }
    }
}

impl<A: Actor> KeyedActors<A> {
    /// Returns a read of all rows of an index, which its methods narrow. The reader need not have
    /// registered the index. A name with places has an index in each, so call [`at`](Self::at)
    /// first.
    pub fn index<K: TableKey, V: Storable>(&self, index: Index<K, V>) -> IndexQuery<K, V> {
        let query = UntypedQuery {
            source: (self.registered()).map(|it| (it.records.clone(), it.system.clone())),
            range: IndexRange {
                index: index.id().0,
                from: String::new(),
                to: END.to_owned(),
                is_reversed: false,
                limit: 0,
                needs_complete: true,
            },
            limit: usize::MAX,
            after: None,
            shard: None,
        };
        IndexQuery {
            query,
            rows: PhantomData,
        }
    }
}

impl<K: TableKey, V: Storable> IndexQuery<K, V> {
    /// Reads only the rows with this key.
    pub fn get<Q: BorrowedKey + ?Sized>(mut self, key: &Q) -> Self
    where
        K: Borrow<Q>,
    {
        let key = Bound::Included(encode_key(key));
        self.query.narrow(key.clone(), key);
        self
    }

    /// Reads only the rows whose keys are in this range.
    pub fn range(mut self, keys: impl RangeBounds<K>) -> Self {
        let [start, end] = [keys.start_bound(), keys.end_bound()].map(|it| it.map(encode_key));
        self.query.narrow(start, end);
        self
    }

    /// Reverses the order, so that the highest key comes first.
    pub fn rev(mut self) -> Self {
        self.query.range.is_reversed ^= true;
        self
    }

    /// Ends the read after this many rows. A page with fewer rows is the last page. The rows of one
    /// actor with the same key count as one row, so that a page never ends between them.
    pub fn limit(mut self, rows: usize) -> Self {
        self.query.limit = rows;
        self
    }

    /// Begins after the row with this key and actor, which is the last row of the page before. That
    /// row need not exist any more.
    pub fn after<Q: BorrowedKey + ?Sized>(mut self, key: &Q, actor: &str) -> Self
    where
        K: Borrow<Q>,
    {
        let index = IndexId(self.query.range.index);
        self.query.after = Some(index.position(&encode_key(key), actor));
        self
    }

    /// Returns the rows that can be had now, instead of failing with [`IndexError::Incomplete`] or
    /// waiting for a lost node. Some of them may be out of date. The rows of a node that is silent
    /// for a second are left out.
    pub fn even_if_incomplete(mut self) -> Self {
        self.query.range.needs_complete = false;
        self
    }

    /// Returns the number of rows, up to the [`limit`](Self::limit) if there is one. The nodes
    /// count the rows without sending them, so there may be more than 65,536. The time grows with
    /// the result.
    ///
    /// # Errors
    ///
    /// Those of a read, except for [`IndexError::TooManyRows`].
    pub async fn count(self) -> Result<u64, IndexError> {
        self.query.count().await
    }

    /// Reads only the rows of one shard.
    #[cfg(feature = "workflows")]
    pub(crate) fn in_shard(mut self, shard: usize) -> Self {
        self.query.shard = Some(shard);
        self
    }
}

impl<K: TableKey, V: Storable> IntoFuture for IndexQuery<K, V> {
    type Output = Result<Vec<IndexRow<K, V>>, IndexError>;
    type IntoFuture = BoxFuture<'static, Self::Output>;

    fn into_future(self) -> Self::IntoFuture {
        let reading = self.query.read();
        Box::pin(async move {
            let (rows, system) = reading.await?;
            let decode = |position: &str, archive: &[u8]| {
                let (key, actor) = split_position(position, decode_key)?;
                let value = decode_value(&system, archive.to_vec())?;
                Some(IndexRow { key, actor, value })
            };
            let decode_all = || {
                let mut decoded = Vec::new();
                for (position, values) in &rows {
                    for archive in split_values(values)? {
                        decoded.push(decode(position, archive)?);
                    }
                }
                Some(decoded)
            };
            let damaged = || ReadError::Damaged("a row of the index cannot be decoded".to_owned());
            decode_all().ok_or_else(|| IndexError::Unavailable(damaged()))
        })
    }
}

/// The positions and values of some rows, and the system for which they are decoded.
type EncodedRows = (Vec<(String, Vec<u8>)>, System);

impl UntypedQuery {
    fn narrow(&mut self, start: Bound<Vec<u8>>, end: Bound<Vec<u8>>) {
        let beyond = |key: &[u8]| {
            key_start(key)
                .strip_suffix('\0')
                .unwrap_or_default()
                .to_owned()
                + "\u{1}"
        };
        match start {
            Bound::Included(key) => self.begin_at(key_start(&key)),
            Bound::Excluded(key) => self.begin_at(beyond(&key)),
            Bound::Unbounded => {}
        }
        match end {
            Bound::Included(key) => self.end_before(beyond(&key)),
            Bound::Excluded(key) => self.end_before(key_start(&key)),
            Bound::Unbounded => {}
        }
    }

    fn begin_at(&mut self, position: String) {
        self.range.from = position.max(std::mem::take(&mut self.range.from));
    }

    fn end_before(&mut self, position: String) {
        self.range.to = position.min(std::mem::take(&mut self.range.to));
    }

    fn read(self) -> BoxFuture<'static, Result<EncodedRows, IndexError>> {
        Box::pin(async move {
            let (page, _, system) = self.ask(false).await?;
            let rows = Some(page.rows).filter(|it| it.len() <= ROWS_MAX);
            Ok((rows.ok_or(IndexError::TooManyRows)?, system))
        })
    }

    fn count(self) -> BoxFuture<'static, Result<u64, IndexError>> {
        Box::pin(async move { Ok(self.ask(true).await?.1) })
    }

    /// Asks the nodes until none has a further row within the limit. Returns the rows, or else
    /// their number.
    async fn ask(self, only_counts: bool) -> Result<(IndexedPage, u64, System), IndexError> {
        let unregistered = |why| IndexError::Unavailable(ReadError::Store(why));
        let (records, system) = self.source.map_err(unregistered)?;
        let range = self.after.into_iter().fold(self.range, IndexRange::after);
        let limit = if only_counts {
            self.limit
        } else {
            self.limit.min(ROWS_MAX + 1)
        };
        let shards = self
            .shard
            .map_or(0..records.holders().len(), |it| it..it + 1);
        let shards = shards.map(|it| it as u8).collect();
        let (mut merge, mut count) = (Merge::new(range, shards, limit, usize::MAX), 0);
        let limit = limit as u64;
        while count < limit {
            let mut reads = Vec::new();
            for (shards, range) in merge.take_requests() {
                reads.push(records.read_index(IndexRead {
                    range,
                    shards,
                    limit,
                    only_counts,
                }));
            }
            if reads.is_empty() {
                break;
            }
            let answers = try_join_all(reads).await.map_err(IndexError::of)?;
            let answers: Vec<_> = answers.into_iter().flatten().collect();
            count += answers.iter().map(|it| it.count).sum::<u64>();
            merge.handle_pages(answers.into_iter().map(|it| (it.shards, it.page)));
        }
        Ok((merge.into_page(), count.min(limit), system))
    }
}

impl<K, V> fmt::Debug for IndexQuery<K, V> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("IndexQuery")
    }
}
