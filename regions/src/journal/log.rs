//! [`JournalLog`]: the notes of a node for each tick, and the facts about its leases (H2, H5). Pure
//! code. `journal/mod.rs` defines the terms.
//!
//! Readers change nothing, so any number of them can follow one log. When the log is full, it drops
//! its oldest tick. Later pages begin after that tick, so a reader sees the gap.

use std::collections::btree_map::Entry;
use std::collections::{BTreeMap, BTreeSet};
use std::ops::Bound;

use serde::{Deserialize, Serialize};

use super::item::{ArchiveItem, ItemId, ItemValue};
use super::ticks::{LeaseCover, LeaseId, Predecessor, Tick, TickSet};
use crate::mutations::Mutation;
use crate::records::WallTime;

/// The size from which a page takes no further item.
const PAGE_BYTES: usize = 2 << 20;
/// The memory of the facts about an ended lease, roughly.
const LEASE_BYTES: usize = 256;

/// A reader's request for the next page of the journal.
#[derive(Clone, Serialize, Deserialize)]
pub(crate) struct JournalRequest {
    pub(crate) names: BTreeSet<String>,
    /// The first tick to return, or `None` for the current tick.
    pub(crate) from: Option<Tick>,
    /// The last item of the tick `from` that the reader already has.
    pub(crate) after: Option<ItemId>,
}

/// The notes of some ticks that have ended.
#[derive(Serialize, Deserialize)]
pub(crate) struct JournalPage {
    /// The first tick of the page. It is later than the requested tick if the log has dropped that.
    pub(crate) from: Tick,
    /// The tick with which the next page begins.
    pub(crate) next: Tick,
    /// If this page ends in the middle of the tick `next`, the id of its last item.
    pub(crate) after: Option<ItemId>,
    pub(crate) items: Vec<ArchiveItem>,
    /// The facts about the ticks before `next`.
    pub(crate) leases: Vec<(LeaseId, LeaseCover)>,
    /// An upper bound on the cluster's time when the page was made.
    pub(crate) time: WallTime,
}

pub(super) struct JournalLog {
    ticks: BTreeMap<Tick, TickNotes>,
    leases: BTreeMap<LeaseId, LeaseCover>,
    /// The first tick that has lost no note.
    kept_from: Tick,
    bytes: usize,
    bytes_max: usize,
}

#[derive(Default)]
struct TickNotes {
    items: BTreeMap<ItemId, ItemValue>,
    ended: Vec<(LeaseId, LeaseCover)>,
    bytes: usize,
}

impl JournalLog {
    pub(super) fn new(bytes_max: usize) -> Self {
        Self {
            ticks: BTreeMap::new(),
            leases: BTreeMap::new(),
            kept_from: 0,
            bytes: 0,
            bytes_max,
        }
    }

    pub(super) fn begin(&mut self, tick: Tick, lease: LeaseId) {
        let cover = LeaseCover {
            began: tick,
            noted: TickSet::of(tick, Tick::MAX),
            ..LeaseCover::default()
        };
        self.leases.insert(lease, cover);
    }

    /// Drops all notes, and begins again after this tick.
    pub(super) fn clear(&mut self, tick: Tick) {
        (self.ticks, self.bytes, self.kept_from) = (BTreeMap::new(), 0, tick + 1);
    }

    /// Notes that no earlier tick has all its notes. Returns the first tick that will have them.
    pub(super) fn resume(&mut self, tick: Tick) -> Tick {
        self.kept_from = self.kept_from.max(tick);
        self.kept_from
    }

    /// Drops the facts of a lease of which no reader will ask.
    pub(super) fn forget(&mut self, lease: &LeaseId) {
        self.leases.remove(lease);
    }

    pub(super) fn set_predecessor(&mut self, lease: &LeaseId, predecessor: Predecessor) {
        if let Some(cover) = self.leases.get_mut(lease) {
            cover.predecessor = predecessor;
        }
    }

    /// Records that a lease is still valid in this tick. No later lease can then have begun in an
    /// earlier tick.
    pub(super) fn confirm(&mut self, tick: Tick, lease: &LeaseId) {
        if let Some(cover) = self.leases.get_mut(lease) {
            cover.held_to = last_ended(tick);
        }
    }

    pub(super) fn end(&mut self, tick: Tick, lease: &LeaseId) {
        if let Some(ended) = self.leases.remove_entry(lease) {
            self.ticks.entry(tick).or_default().ended.push(ended);
            self.resize(tick, LEASE_BYTES, 0);
        }
    }

    /// Marks this tick as incomplete for a lease, because its data changes in a way that no note
    /// describes.
    pub(super) fn interrupt(&mut self, tick: Tick, lease: &LeaseId) {
        if let Some(cover) = self.leases.get_mut(lease) {
            let noted = cover.noted.within(self.kept_from, Tick::MAX);
            cover.noted = noted.without(&TickSet::of(tick, tick));
        }
    }

    /// Returns whether a lease has a note for each change in this tick so far.
    pub(super) fn is_whole(&self, tick: Tick, lease: &LeaseId) -> bool {
        (self.leases.get(lease)).is_some_and(|it| it.noted.end_of(tick).is_some())
    }

    /// Adds the items of one record. They replace earlier versions from the same tick.
    pub(super) fn note(&mut self, tick: Tick, lease: &LeaseId, items: Vec<ArchiveItem>) {
        let Some(cover) = self.leases.get_mut(lease) else {
            return;
        };
        cover.last_note = tick;
        let notes = self.ticks.entry(tick).or_default();
        let (mut added, mut removed) = (0, 0);
        for (id, value) in items {
            match notes.items.entry(ItemId {
                tick,
                epoch: lease.1,
                ..id
            }) {
                Entry::Vacant(place) => {
                    added += place.key().size_with(&value);
                    place.insert(value);
                }
                Entry::Occupied(mut place) => {
                    added += value.size();
                    let value = match (place.get(), value) {
                        (ItemValue::Saved(_), ItemValue::Loaded(it)) => ItemValue::Saved(it),
                        (_, value) => value,
                    };
                    removed += place.insert(value).size();
                }
            }
        }
        self.resize(tick, added, removed);
    }

    /// Returns the notes from the requested tick on. `tick` is the present one, which has not
    /// ended.
    pub(super) fn page(&self, tick: Tick, time: WallTime, request: JournalRequest) -> JournalPage {
        let wanted = request.from.unwrap_or(tick);
        let mut page = JournalPage {
            from: wanted.max(self.kept_from),
            next: last_ended(tick).max(wanted.saturating_sub(1)) + 1,
            after: None,
            items: Vec::new(),
            leases: Vec::new(),
            time,
        };
        if Mutation::HidesOverflow.is_planted() {
            page.from = wanted;
        }
        page.next = page.next.max(page.from);
        let (mut after, mut bytes) = (request.after.filter(|_| page.from == wanted), 0);
        'ticks: for (&tick, notes) in self.ticks.range(page.from..page.next) {
            let mut last = after.take();
            let start = last.clone().map_or(Bound::Unbounded, Bound::Excluded);
            let items = notes.items.range((start, Bound::Unbounded));
            for (id, value) in items.filter(|it| request.names.contains(&it.0.part.name)) {
                if bytes >= PAGE_BYTES {
                    (page.next, page.after) = (tick, last);
                    break 'ticks;
                }
                bytes += id.size_with(value);
                page.items.push((id.clone(), value.clone()));
                last = (bytes >= PAGE_BYTES).then(|| id.clone());
            }
        }
        page.leases = self.covers(page.from, page.next, &request.names);
        page
    }

    /// Returns the facts about the leases that have not ended before the tick `from`.
    fn covers(
        &self,
        from: Tick,
        next: Tick,
        names: &BTreeSet<String>,
    ) -> Vec<(LeaseId, LeaseCover)> {
        let ended = self.ticks.range(from..).flat_map(|(&end, notes)| {
            (notes.ended.iter()).map(move |(lease, cover)| (lease, cover, end < next))
        });
        let open = self.leases.iter().map(|(lease, it)| (lease, it, false));
        let wanted = ended.chain(open).filter(|it| names.contains(&it.0.0.name));
        let covers = wanted.map(|(lease, cover, has_ended)| {
            let last = if has_ended {
                Tick::MAX
            } else {
                next.saturating_sub(1)
            };
            let noted = cover.noted.within(from, last);
            (
                lease.clone(),
                LeaseCover {
                    noted,
                    ..cover.clone()
                },
            )
        });
        covers.collect()
    }

    /// Accounts for the bytes added to and removed from a tick. Then drops the oldest ticks until
    /// the log is within its limit.
    fn resize(&mut self, tick: Tick, added: usize, removed: usize) {
        let notes = self.ticks.entry(tick).or_default();
        notes.bytes = notes.bytes + added - removed;
        self.bytes = self.bytes + added - removed;
        while self.bytes > self.bytes_max
            && let Some((oldest, notes)) = self.ticks.pop_first()
        {
            (self.bytes, self.kept_from) = (self.bytes - notes.bytes, oldest + 1);
        }
    }
}

/// Returns the last tick that can get no further note.
fn last_ended(present: Tick) -> Tick {
    present.saturating_sub((!Mutation::ClaimsPresentTick.is_planted()).into())
}
