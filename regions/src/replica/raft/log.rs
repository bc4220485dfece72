//! The Raft log and vote: on disk, with a copy of the newest entries in memory.
//!
//! Older entries are read from disk, and are needed only at a start and for a replica that lags. An
//! entry can be read as soon as it is appended, and is acknowledged when it is on disk. A vote is
//! on disk before [`RaftLogStorage::save_vote`] returns.
//!
//! The committed index is written along with the next entries, not by itself. After a crash it may
//! be out of date; the leader then sends the right one.

use std::collections::VecDeque;
use std::fmt::Debug;
use std::io;
use std::ops::{Bound, Range, RangeBounds};
use std::sync::{Arc, MutexGuard};
use std::time::{Duration, Instant};

use futures_util::{Stream, TryStreamExt as _, stream};
use openraft::storage::{IOFlushed, LogState, RaftLogStorage};
use openraft::{OptionalSend, RaftLogReader};
use quorate::host::Mutex;

use super::super::disk::{DiskKey, LogWrite, Write, Writer};
use super::super::transport::RPC_BYTES_MAX;
use super::gathering::Gathering;
use super::learners::UrgentEntries;
use super::{LogEntry, LogId, Types, Vote, encoded};

/// The most bytes of entries in one message between replicas, unless a single entry is larger.
const APPEND_BYTES_MAX: u64 = RPC_BYTES_MAX as u64 / 2;
/// The most bytes of entries that stay in memory.
const CACHED_BYTES_MAX: u64 = 8 << 20;
/// How long an entry stays in memory: twice the longest interval between messages to learners.
/// `CACHED_BYTES_MAX` alone is not enough, because it counts encoded bytes. The lease renewals that
/// fill the log of an idle node take several times as many bytes in memory.
const CACHED_FOR: Duration = Duration::from_secs(4);

/// The log of one replica. Clones share the same log.
#[derive(Clone)]
pub(in super::super) struct Log {
    cache: Arc<Mutex<LogCache>>,
    writer: Writer,
    urgent: UrgentEntries,
    gathering: Gathering,
}

struct LogCache {
    vote: Option<Vote>,
    committed: Option<LogId>,
    purged: Option<LogId>,
    /// All entries, in order.
    entries: VecDeque<LoggedEntry>,
}

struct LoggedEntry {
    id: LogId,
    /// The range that this entry would occupy if all encoded entries were concatenated. The size of
    /// any part of the log is thus a subtraction.
    bytes: Range<u64>,
    /// The entry and the time of its arrival. `None` if the entry is only on disk, in which case
    /// all earlier entries are only on disk too.
    entry: Option<Box<(LogEntry, Instant)>>,
}

impl LogCache {
    /// Returns the number of entries before `index`.
    fn before(&self, index: u64) -> usize {
        self.entries.partition_point(|it| it.id.index < index)
    }

    fn between(&self, indexes: Range<u64>) -> impl Iterator<Item = &LoggedEntry> {
        let entries = self.entries.range(self.before(indexes.start)..);
        entries.take_while(move |it| it.id.index < indexes.end)
    }

    /// Returns how many of the oldest entries must be removed so that at most `bytes` stay.
    fn beyond(&self, bytes: u64) -> usize {
        let start = self.end().saturating_sub(bytes);
        self.entries.partition_point(|it| it.bytes.start < start)
    }

    /// Returns the size of the entries from `index` on.
    fn bytes_from(&self, index: u64) -> u64 {
        let first = self.entries.get(self.before(index));
        first.map_or(0, |first| self.end() - first.bytes.start)
    }

    fn end(&self) -> u64 {
        self.entries.back().map_or(0, |last| last.bytes.end)
    }

    fn push(&mut self, id: LogId, size: usize, entry: Option<Box<(LogEntry, Instant)>>) {
        self.truncate_from(id.index);
        let bytes = self.end()..self.end() + size as u64;
        self.entries.push_back(LoggedEntry { id, bytes, entry });
    }

    fn truncate_from(&mut self, index: u64) {
        self.entries.truncate(self.before(index));
    }

    /// Drops old entries from memory. Their writes must already be queued, so that a later read
    /// from disk finds them.
    fn evict(&mut self, now: Instant) {
        let is_old = |it: &LoggedEntry| it.entry.as_ref().is_none_or(|it| it.1 + CACHED_FOR < now);
        let old = self.entries.partition_point(is_old);
        let evicted = old.max(self.beyond(CACHED_BYTES_MAX));
        for logged in self.entries.range_mut(..evicted).rev() {
            if logged.entry.take().is_none() {
                break;
            }
        }
    }
}

impl Log {
    /// Creates the log of a file whose entries have these ids and sizes.
    pub(in super::super) fn new(
        vote: Option<Vote>,
        committed: Option<LogId>,
        purged: Option<LogId>,
        entries: Vec<(LogId, usize)>,
        writer: Writer,
    ) -> Self {
        let mut cache = LogCache {
            vote,
            committed,
            purged,
            entries: VecDeque::new(),
        };
        for (id, size) in entries {
            cache.push(id, size, None);
        }
        Self {
            cache: Arc::new(Mutex::new(cache)),
            writer,
            urgent: UrgentEntries::default(),
            gathering: Gathering::default(),
        }
    }

    pub(in super::super) fn urgent(&self) -> UrgentEntries {
        self.urgent.clone()
    }

    pub(in super::super) fn gathering(&self) -> Gathering {
        self.gathering.clone()
    }

    /// Returns the id of the entry at `index`; `None` if it was purged or does not exist.
    pub(super) fn id_at(&self, index: u64) -> Option<LogId> {
        let cache = self.cache();
        let next = cache.entries.get(cache.before(index)).map(|it| it.id);
        next.into_iter()
            .chain(cache.purged)
            .find(|id| id.index == index)
    }

    pub(super) fn first_index(&self) -> Option<u64> {
        self.cache().entries.front().map(|first| first.id.index)
    }

    /// Returns the size of all entries.
    pub(super) fn bytes(&self) -> u64 {
        self.cache().bytes_from(0)
    }

    /// Returns the size of the committed entries after `applied`.
    pub(super) fn unapplied_bytes(&self, applied: Option<LogId>) -> u64 {
        let cache = self.cache();
        let after = |id: Option<LogId>| cache.bytes_from(id.map_or(0, |id| id.index + 1));
        after(applied).saturating_sub(after(cache.committed))
    }

    /// Returns the index up to which entries must be removed so that at most `bytes` stay.
    pub(super) fn last_beyond(&self, bytes: u64) -> Option<u64> {
        let cache = self.cache();
        Some(cache.entries[cache.beyond(bytes).checked_sub(1)?].id.index)
    }

    /// Returns entries from the start of `indexes`: as many as fit into `bytes`, but at least one.
    async fn read(&self, indexes: Range<u64>, bytes: u64) -> io::Result<Vec<LogEntry>> {
        let (mut on_disk, mut cached, mut size) = (None, Vec::new(), 0);
        for (at, logged) in self.cache().between(indexes).enumerate() {
            size += logged.bytes.end - logged.bytes.start;
            match &logged.entry {
                _ if at > 0 && size > bytes => break,
                Some(entry) => cached.push(entry.0.clone()),
                None => on_disk.get_or_insert((logged.id.index, 0)).1 = logged.id.index,
            }
        }
        let Some((first, last)) = on_disk else {
            return Ok(cached);
        };
        let mut entries = self.writer.read(first..=last).await?;
        entries.append(&mut cached);
        Ok(entries)
    }

    /// Returns the newest vote of this replica.
    pub(super) fn vote(&self) -> Option<Vote> {
        self.cache().vote
    }

    fn cache(&self) -> MutexGuard<'_, LogCache> {
        // Each change of the cache is one step, so the cache is consistent even after a panic.
        self.cache.lock()
    }
}

impl RaftLogReader<Types> for Log {
    async fn try_get_log_entries<R>(&mut self, range: R) -> Result<Vec<LogEntry>, io::Error>
    where
        R: RangeBounds<u64> + Clone + Debug + OptionalSend,
    {
        self.read(half_open(&range), u64::MAX).await
    }

    /// Reads page by page, so that no single read of the disk is long. openraft still collects the
    /// whole stream, so only the limit on unapplied entries in `rpc_server` bounds the memory.
    async fn entries_stream<R>(
        &mut self,
        range: R,
    ) -> impl Stream<Item = io::Result<LogEntry>> + OptionalSend
    where
        R: RangeBounds<u64> + Clone + Debug + OptionalSend,
    {
        let start = (self.clone(), half_open(&range));
        let pages = stream::try_unfold(start, |(log, left)| async move {
            let page = log.read(left.clone(), APPEND_BYTES_MAX).await?;
            let left = page.last().map(|last| last.log_id.index + 1..left.end);
            let page = stream::iter(page.into_iter().map(Ok));
            io::Result::Ok(left.map(|left| (page, (log, left))))
        });
        pages.try_flatten()
    }

    /// Returns as many entries as fit into one message, and at least one.
    async fn limited_get_log_entries(
        &mut self,
        start: u64,
        end: u64,
    ) -> Result<Vec<LogEntry>, io::Error> {
        self.read(start..end, APPEND_BYTES_MAX).await
    }

    async fn read_vote(&mut self) -> Result<Option<Vote>, io::Error> {
        Ok(self.cache().vote)
    }
}

impl RaftLogStorage<Types> for Log {
    type LogReader = Self;

    async fn get_log_state(&mut self) -> Result<LogState<Types>, io::Error> {
        let cache = self.cache();
        let last = cache.entries.back().map(|last| last.id);
        Ok(LogState {
            last_purged_log_id: cache.purged,
            last_log_id: last.or(cache.purged),
        })
    }

    async fn get_log_reader(&mut self) -> Self {
        self.clone()
    }

    async fn save_vote(&mut self, vote: &Vote) -> Result<(), io::Error> {
        let write = self
            .writer
            .put(DiskKey::Vote, &encoded::Vote::from(*vote))?;
        self.writer.write(vec![write]).await?;
        self.cache().vote = Some(*vote);
        Ok(())
    }

    async fn save_committed(&mut self, committed: Option<LogId>) -> Result<(), io::Error> {
        self.cache().committed = committed;
        Ok(())
    }

    async fn read_committed(&mut self) -> Result<Option<LogId>, io::Error> {
        Ok(self.cache().committed)
    }

    async fn append<I>(&mut self, entries: I, callback: IOFlushed<Types>) -> Result<(), io::Error>
    where
        I: IntoIterator<Item = LogEntry> + OptionalSend,
        I::IntoIter: OptionalSend,
    {
        let (mut writes, now) = (Vec::new(), Instant::now());
        {
            let mut cache = self.cache();
            if let Some(committed) = cache.committed.map(encoded::LogId::from) {
                writes.push(LogWrite::Committed(self.writer.encode(&committed)?));
            }
            for entry in entries {
                let (write, end) = (self.writer.entry(&entry)?, cache.end());
                self.urgent.note(&entry, end..end + write.bytes() as u64);
                self.gathering.note(&entry);
                cache.push(entry.log_id, write.bytes(), Some(Box::new((entry, now))));
                writes.push(write);
            }
        }
        self.writer
            .submit(writes, move |result| callback.io_completed(result))
            .await?;
        self.cache().evict(now);
        Ok(())
    }

    async fn truncate_after(&mut self, last: Option<LogId>) -> Result<(), io::Error> {
        let first = last.map_or(0, |last| last.index + 1);
        self.cache().truncate_from(first);
        self.writer
            .append(vec![LogWrite::TruncateFrom(first)])
            .await
    }

    async fn purge(&mut self, last: LogId) -> Result<(), io::Error> {
        {
            let mut cache = self.cache();
            cache.purged = Some(last);
            let purged = cache.before(last.index + 1);
            cache.entries.drain(..purged);
        }
        let id = self.writer.encode(&encoded::LogId::from(last))?;
        self.writer.write(vec![Write::Purge(last.index, id)]).await
    }
}

fn half_open(indexes: &impl RangeBounds<u64>) -> Range<u64> {
    let start = match indexes.start_bound() {
        Bound::Included(first) => *first,
        Bound::Excluded(before) => before.saturating_add(1),
        Bound::Unbounded => 0,
    };
    match indexes.end_bound() {
        Bound::Included(last) => start..last.saturating_add(1),
        Bound::Excluded(end) => start..*end,
        Bound::Unbounded => start..u64::MAX,
    }
}

#[cfg(test)]
mod tests {
    use openraft::EntryPayload;

    use super::*;
    use crate::id::RaftId;

    #[test]
    fn only_the_entries_of_the_last_seconds_stay_in_memory() {
        let mut cache = LogCache {
            vote: None,
            committed: None,
            purged: None,
            entries: VecDeque::new(),
        };
        let start = Instant::now();
        for index in 0..100 {
            let log_id = openraft::testing::log_id::<Types>(1, RaftId(1), index);
            let (payload, now) = (EntryPayload::Blank, start + Duration::from_secs(index));
            cache.push(
                log_id,
                10,
                Some(Box::new((LogEntry { log_id, payload }, now))),
            );
            cache.evict(now);
        }
        let cached = cache.entries.iter().filter(|it| it.entry.is_some());
        assert!(cached.map(|it| it.id.index).eq(95..100));
        assert_eq!(cache.entries.len(), 100);
    }
}
