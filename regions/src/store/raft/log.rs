//! The Raft log and vote: on disk, with a copy in memory that serves all reads.
//!
//! The copy stays small because snapshots shorten the log. An entry can be read as soon as it is
//! appended, and is acknowledged when it is on disk. A vote is on disk before
//! [`RaftLogStorage::save_vote`] returns.
//!
//! The committed index is written along with the next entries, not by itself. After a crash it may
//! be out of date; the leader then sends the right one.

use std::collections::BTreeMap;
use std::fmt::Debug;
use std::io;
use std::ops::{Bound, RangeBounds};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

use openraft::storage::{IOFlushed, LogState, RaftLogStorage};
use openraft::{OptionalSend, RaftLogReader};

use crate::format::{self, FormatVersion};

use super::super::disk::{DiskKey, Write, Writer};
use super::super::transport::RPC_BYTES_MAX;
use super::{LogEntry, LogId, Types, Vote};

/// The most bytes of entries in one message between replicas, unless a single entry is larger.
const APPEND_BYTES_MAX: usize = RPC_BYTES_MAX / 2;

/// The log of one replica. Clones share the same log.
#[derive(Clone)]
pub(in super::super) struct Log {
    cache: Arc<Mutex<LogCache>>,
    writer: Writer,
}

struct LogCache {
    vote: Option<Vote>,
    committed: Option<LogId>,
    purged: Option<LogId>,
    entries: BTreeMap<u64, LoggedEntry>,
    /// The size of all entries.
    bytes: usize,
}

fn size_of_all(entries: &BTreeMap<u64, LoggedEntry>) -> usize {
    entries.values().map(|logged| logged.bytes).sum()
}

/// An entry with the size of its encoding.
struct LoggedEntry {
    entry: LogEntry,
    bytes: usize,
}

impl Log {
    pub(in super::super) fn new(
        vote: Option<Vote>,
        committed: Option<LogId>,
        purged: Option<LogId>,
        entries: BTreeMap<u64, LogEntry>,
        writer: Writer,
    ) -> Self {
        let bytes = |entry: &LogEntry| format::encode(FormatVersion::newest(), entry);
        let logged = |(index, entry): (u64, LogEntry)| {
            let bytes = bytes(&entry).map_or(0, |bytes| bytes.len());
            (index, LoggedEntry { entry, bytes })
        };
        let entries = entries.into_iter().map(logged).collect();
        Self {
            cache: Arc::new(Mutex::new(LogCache {
                vote,
                committed,
                purged,
                bytes: size_of_all(&entries),
                entries,
            })),
            writer,
        }
    }

    /// Returns the id of the entry at `index`; `None` if it was purged or does not exist.
    pub(super) fn id_at(&self, index: u64) -> Option<LogId> {
        let cache = self.cache();
        let entry = cache.entries.get(&index);
        let entry = entry.map(|logged| logged.entry.log_id);
        entry.or(cache.purged.filter(|purged| purged.index == index))
    }

    /// Returns the index of the last entry that must go, so that at most `bytes` stay.
    pub(super) fn last_beyond(&self, bytes: usize) -> Option<u64> {
        let cache = self.cache();
        let mut left = cache.bytes;
        let beyond = cache.entries.iter().take_while(|(_, logged)| {
            let must_go = left > bytes;
            left -= logged.bytes;
            must_go
        });
        beyond.last().map(|(index, _)| *index)
    }

    /// Returns the newest vote of this replica.
    pub(super) fn vote(&self) -> Option<Vote> {
        self.cache().vote
    }

    fn cache(&self) -> MutexGuard<'_, LogCache> {
        // Each change of the copy is one step, so the copy is complete even after a panic.
        self.cache.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

impl RaftLogReader<Types> for Log {
    async fn try_get_log_entries<R>(&mut self, range: R) -> Result<Vec<LogEntry>, io::Error>
    where
        R: RangeBounds<u64> + Clone + Debug + OptionalSend,
    {
        let cache = self.cache();
        // A map would panic for a range whose end lies before its start.
        let entries = cache
            .entries
            .range((range.start_bound(), Bound::Included(&u64::MAX)));
        let entries = entries.take_while(|(index, _)| range.contains(index));
        Ok(entries.map(|(_, logged)| logged.entry.clone()).collect())
    }

    /// Returns as many entries as fit into one message, and at least one.
    async fn limited_get_log_entries(
        &mut self,
        start: u64,
        end: u64,
    ) -> Result<Vec<LogEntry>, io::Error> {
        let cache = self.cache();
        let mut bytes = 0;
        let fits = |(_, logged): &(&u64, &LoggedEntry)| {
            let is_first = bytes == 0;
            bytes += logged.bytes;
            is_first || bytes <= APPEND_BYTES_MAX
        };
        let entries = cache.entries.range(start..end).take_while(fits);
        Ok(entries.map(|(_, logged)| logged.entry.clone()).collect())
    }

    async fn read_vote(&mut self) -> Result<Option<Vote>, io::Error> {
        Ok(self.cache().vote)
    }
}

impl RaftLogStorage<Types> for Log {
    type LogReader = Self;

    async fn get_log_state(&mut self) -> Result<LogState<Types>, io::Error> {
        let cache = self.cache();
        let last = cache.entries.values().next_back();
        let last = last.map(|logged| logged.entry.log_id);
        Ok(LogState {
            last_purged_log_id: cache.purged,
            last_log_id: last.or(cache.purged),
        })
    }

    async fn get_log_reader(&mut self) -> Self {
        self.clone()
    }

    async fn save_vote(&mut self, vote: &Vote) -> Result<(), io::Error> {
        self.writer
            .write(vec![self.writer.put(DiskKey::Vote, vote)?])
            .await?;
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
        let mut writes = Vec::new();
        {
            let mut cache = self.cache();
            if let Some(committed) = &cache.committed {
                writes.push(self.writer.put(DiskKey::Committed, committed)?);
            }
            for entry in entries {
                let index = entry.log_id.index;
                let write = self.writer.entry(index, &entry)?;
                let bytes = write.bytes();
                writes.push(write);
                let replaced = cache.entries.insert(index, LoggedEntry { entry, bytes });
                cache.bytes = cache.bytes + bytes - replaced.map_or(0, |logged| logged.bytes);
            }
        }
        self.writer
            .submit(writes, move |result| callback.io_completed(result))
            .await
    }

    async fn truncate_after(&mut self, last: Option<LogId>) -> Result<(), io::Error> {
        let first = last.map_or(0, |last| last.index + 1);
        {
            let mut cache = self.cache();
            drop(cache.entries.split_off(&first));
            cache.bytes = size_of_all(&cache.entries);
        }
        self.writer.write(vec![Write::TruncateFrom(first)]).await
    }

    async fn purge(&mut self, last: LogId) -> Result<(), io::Error> {
        {
            let mut cache = self.cache();
            cache.purged = Some(last);
            cache.entries = cache.entries.split_off(&(last.index + 1));
            cache.bytes = size_of_all(&cache.entries);
        }
        self.writer
            .write(vec![
                self.writer.put(DiskKey::Purged, &last)?,
                Write::PurgeUpTo(last.index),
            ])
            .await
    }
}
