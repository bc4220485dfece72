//! [`EntryCache`]: the entries that the actors of a node have read lately (T15).
//!
//! Only the holder of a lease writes its rows, so a cached value is right until the holder's next
//! write of that row has ended. Until then the actor's tail lies over the value (T3).

use std::collections::HashMap;
use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::{Arc, MutexGuard};

use bytes::Bytes;
use quorate::host::Mutex;

use crate::id::{hash, mix};
use crate::mutations::Mutation;

/// The most memory for the entries of all leases.
const BYTES_MAX: usize = 16 << 20;
/// The number of parts, each with its own lock.
const PARTS: usize = 16;
const GENERATION_BYTES_MAX: usize = BYTES_MAX / PARTS / 2;
/// The memory of an entry in addition to its key and value.
const ENTRY_BYTES: usize = 160;

/// The cache of one node.
#[derive(Default)]
pub(in crate::persistence) struct EntryCache {
    parts: [Mutex<Part>; PARTS],
    /// The source of the numbers of leases and reads.
    numbers: AtomicU64,
}

/// The entries of one lease in the cache. Those of an ended lease are never found again.
pub(super) struct LeaseCache {
    cache: Arc<EntryCache>,
    lease: u64,
}

/// A read of the store, whose result may enter the cache unless a write of the row ends meanwhile.
#[derive(Clone, Copy)]
pub(super) struct CacheMiss {
    slot: u64,
    read: u64,
}

/// Removes the rows of a write from the cache when the write ends, fails or is dropped.
pub(super) struct CachedWrite<'a> {
    cache: &'a LeaseCache,
    slots: Vec<u64>,
}

/// Two generations of entries, by their slots. A read moves an entry to the young one. When that is
/// full, it replaces the old one.
#[derive(Default)]
struct Part {
    young: HashMap<u64, Entry>,
    old: HashMap<u64, Entry>,
    young_bytes: usize,
}

enum Entry {
    Reading(u64),
    Known {
        lease: u64,
        key: String,
        value: Bytes,
    },
}

impl LeaseCache {
    pub(super) fn new(cache: Arc<EntryCache>) -> Self {
        let lease = cache.numbers.fetch_add(1, Ordering::Relaxed);
        Self { cache, lease }
    }

    /// Returns the value of a row. After a miss, the caller reads the store.
    pub(super) fn get(&self, key: &str) -> Result<Bytes, CacheMiss> {
        let slot = self.slot(key);
        let mut part = self.part(slot);
        if let Some(entry) = part.old.remove(&slot) {
            part.insert(slot, entry);
        }
        match part.young.get(&slot) {
            // Different rows may share a slot.
            Some(Entry::Known {
                lease,
                key: known,
                value,
            }) if *lease == self.lease && known == key => Ok(value.clone()),
            _ => {
                let read = self.cache.numbers.fetch_add(1, Ordering::Relaxed);
                part.insert(slot, Entry::Reading(read));
                Err(CacheMiss { slot, read })
            }
        }
    }

    /// Notes the result of a read of the store. A missing row is not kept, because most reads of
    /// one are for a new idempotency key, and are not repeated.
    pub(super) fn fill(
        &self,
        CacheMiss { slot, read }: CacheMiss,
        key: String,
        value: Option<&Bytes>,
    ) {
        let mut part = self.part(slot);
        let entry = part.young.get(&slot).or_else(|| part.old.get(&slot));
        if !matches!(entry, Some(Entry::Reading(it)) if *it == read) {
            return;
        }
        part.remove(slot);
        if let Some(value) = value {
            // A copy, because the value may be a part of a larger buffer.
            let (lease, value) = (self.lease, Bytes::copy_from_slice(value));
            part.insert(slot, Entry::Known { lease, key, value });
        }
    }

    pub(super) fn begin_write<'a>(&self, keys: impl Iterator<Item = &'a str>) -> CachedWrite<'_> {
        let slots = keys.map(|it| self.slot(it)).collect();
        CachedWrite { cache: self, slots }
    }

    fn slot(&self, key: &str) -> u64 {
        mix(hash(&[key]) ^ mix(self.lease))
    }

    fn part(&self, slot: u64) -> MutexGuard<'_, Part> {
        self.cache.parts[slot as usize % PARTS].lock()
    }
}

impl Drop for CachedWrite<'_> {
    fn drop(&mut self) {
        if Mutation::KeepsCachedEntries.is_planted() {
            return;
        }
        for slot in &self.slots {
            self.cache.part(*slot).remove(*slot);
        }
    }
}

impl Part {
    fn insert(&mut self, slot: u64, entry: Entry) {
        let bytes = entry.bytes();
        self.remove(slot);
        if self.young_bytes + bytes > GENERATION_BYTES_MAX {
            (self.old, self.young_bytes) = (std::mem::take(&mut self.young), 0);
        }
        self.young_bytes += bytes;
        self.young.insert(slot, entry);
    }

    fn remove(&mut self, slot: u64) {
        self.old.remove(&slot);
        if let Some(entry) = self.young.remove(&slot) {
            self.young_bytes -= entry.bytes();
        }
    }
}

impl Entry {
    fn bytes(&self) -> usize {
        match self {
            Self::Reading(_) => ENTRY_BYTES,
            Self::Known { key, value, .. } => ENTRY_BYTES + key.len() + value.len(),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn read(cache: &LeaseCache, key: &str, stored: &Bytes) -> Bytes {
        cache.get(key).unwrap_or_else(|miss| {
            cache.fill(miss, key.to_owned(), Some(stored));
            stored.clone()
        })
    }

    #[test]
    fn no_value_from_before_a_write_or_from_another_lease_is_returned() {
        let (node, [old, new]) = (Arc::default(), ["old", "new"].map(Bytes::from));
        let cache = LeaseCache::new(Arc::clone(&node));
        let write = cache.begin_write(["a", "b"].into_iter());
        assert_eq!(
            [read(&cache, "a", &old), read(&cache, "a", &new)],
            [&old; 2]
        );
        assert_eq!(read(&LeaseCache::new(node), "a", &new), new);
        let slow_read = cache.get("b").unwrap_err();
        drop(write);
        cache.fill(slow_read, "b".to_owned(), Some(&old));
        assert_eq!(
            [read(&cache, "a", &new), read(&cache, "b", &new)],
            [&new; 2]
        );
    }

    #[test]
    fn a_crawl_stays_within_the_bound_and_spares_an_entry_that_is_in_use() {
        let (cache, value) = (
            LeaseCache::new(Arc::default()),
            Bytes::from(vec![0; 10_000]),
        );
        read(&cache, "used", &value);
        for key in 0..4_000 {
            read(&cache, &key.to_string(), &value);
            assert!(cache.get("used").is_ok());
        }
        let bytes = |part: &Mutex<Part>| {
            let part = part.lock();
            part.young
                .values()
                .chain(part.old.values())
                .map(Entry::bytes)
                .sum::<usize>()
        };
        let total: usize = cache.cache.parts.iter().map(bytes).sum();
        assert!((BYTES_MAX / 2..=BYTES_MAX).contains(&total), "{total}");
    }
}
