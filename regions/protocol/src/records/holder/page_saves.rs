//! Saves many keys in one round (K15).
//!
//! ```text
//!  save --> under way -- a majority has it --> confirmed -- no source lacks it --> ended
//! ```
//!
//! A *page* is a batch of keys that are saved together, and a *source* is a region that is known to
//! be up to date in a bucket. Unlike the round of a single save, the round of a page is never
//! replaced by a later save. So a source has each page that has ended.

use std::collections::BTreeMap;

use crate::lease::Time;
use crate::mutations::Mutation;
use crate::records::message::{KeySave, RecordOp, ShardOp};
use crate::records::record::{BucketSet, Record, bucket_of};

use super::rounds::RoundPurpose;
use super::sweeps::TombstoneCounts;
use super::{RecordFailure, RecordOutcome, RecordTicket, ShardHolder};

/// The most bytes of the pages of one shard that are under way. Further pages are refused.
const SAVING_BYTES_MAX: usize = 64 << 20;
/// The most bytes, and the most pages, that a shard keeps for regions that still lack a confirmed
/// page. Beyond these limits, a page is dropped as soon as it is confirmed.
const LINGERING_BYTES_MAX: usize = SAVING_BYTES_MAX / 2;
const LINGERING_MAX: usize = 8_192;
/// The number of lease terms for which a confirmed page is still sent to a source that lacks it. A
/// page touches most buckets, so a single missed page would cost a comparison of the whole shard.
pub(super) const LINGERING_TERMS: u32 = 3;

/// The pages that are being saved.
#[derive(Debug, Default)]
pub(super) struct PageSaves {
    /// The pages by their versions. A page takes a version of its own, and its keys take the
    /// versions that follow.
    pub(super) all: BTreeMap<u64, PageSave>,
    /// The version and the record of each key whose last save is in one of the pages.
    pub(super) latest: BTreeMap<String, (u64, Option<Record>)>,
    bytes: usize,
}

#[derive(Debug)]
pub(super) struct PageSave {
    /// The caller that still waits, with its deadline. A repair has no caller.
    caller: Option<(RecordTicket, Time)>,
    bytes: usize,
    /// The tombstones that may be swept once this page and all earlier pages have ended.
    pub(super) tombstones: TombstoneCounts,
}

impl ShardHolder {
    /// Saves or deletes the records of one page of distinct keys, each as by [`save`](Self::save).
    pub fn save_many(
        &mut self,
        now: Time,
        ticket: RecordTicket,
        records: Vec<(String, Option<Record>)>,
    ) {
        let mut saved = records.iter().filter_map(|(_, record)| record.as_ref());
        if self.is_full() && saved.any(|it| it.size() > 0) {
            self.complete(ticket, Err(RecordFailure::Full));
            return self.compare_soon(now);
        }
        if self.pages.bytes >= SAVING_BYTES_MAX {
            return self.complete(ticket, Err(RecordFailure::Overloaded));
        }
        if self.check_room(ticket) {
            let in_use = records.iter().filter(|it| self.keys.contains_key(&*it.0));
            let in_use: Vec<_> = in_use.cloned().collect();
            self.begin_page(now, Some(ticket), records);
            // A key that is in use is also saved alone. Its loads are answered from its `KeyEntry`,
            // which a page does not update.
            for (key, record) in in_use {
                self.begin_save(now, &key, record);
            }
        }
    }

    /// Begins to save a page, for a caller or for a repair. Returns the version of the page.
    pub(super) fn begin_page(
        &mut self,
        now: Time,
        ticket: Option<RecordTicket>,
        records: Vec<(String, Option<Record>)>,
    ) -> u64 {
        let page = self.next_version();
        let mut tombstones = TombstoneCounts::new();
        let mut saves = Vec::with_capacity(records.len());
        for (key, record) in records {
            match &record {
                Some(record) => self.shapes.add_record(record),
                None => *tombstones.entry(bucket_of(&key)).or_default() += 1,
            }
            let version = self.next_version();
            self.pages
                .latest
                .insert(key.clone(), (version, record.clone()));
            saves.push(KeySave {
                key,
                version,
                record,
            });
        }
        let op = self.write_op(ShardOp::SaveMany(saves));
        let save = PageSave {
            caller: ticket.map(|it| (it, now.after(self.timing.term))),
            bytes: op.size(),
            tombstones,
        };
        self.pages.bytes += save.bytes;
        self.pages.all.insert(page, save);
        let is_repair = ticket.is_none();
        self.begin_round(now, RoundPurpose::SavePage { page, is_repair }, op);
        page
    }

    pub(super) fn advance_page(&mut self, now: Time, round: u64, page: u64) {
        let found = &self.rounds[&round];
        if found.replies().count() < self.quorum() {
            return;
        }
        let is_awaited = |it| found.expects(it) || (!found.has_answer_of(it) && self.keeps_up(it));
        let has_room =
            self.pages.bytes < LINGERING_BYTES_MAX && self.pages.all.len() < LINGERING_MAX;
        let lingers = has_room && (0..self.regions.len()).any(is_awaited);
        if let Some((ticket, _)) = self
            .pages
            .all
            .get_mut(&page)
            .and_then(|it| it.caller.take())
        {
            self.complete(ticket, Ok(RecordOutcome::Saved));
        }
        if !lingers {
            self.end_page(now, round, page);
        }
    }

    /// Returns whether a region would lose progress by missing a page: it is a source or is being
    /// repaired, and it has disk room.
    pub(super) fn keeps_up(&self, index: usize) -> bool {
        let region = &self.regions[index];
        !region.lacks_room && (!region.sources.is_empty() || self.comparison.scans(index))
    }

    /// Handles the round of a page whose time is over. Without a majority, the page is sent again,
    /// leaving out the keys that were saved since.
    pub(super) fn expire_page(&mut self, now: Time, round: u64, page: u64) {
        if self.rounds[&round].replies().count() >= self.quorum() {
            return self.end_page(now, round, page);
        }
        self.pin_floors();
        if let Some(RecordOp::Write(_, _, ShardOp::SaveMany(saves))) =
            self.rounds.get_mut(&round).map(|it| &mut it.op)
        {
            saves.retain(|it| self.pages.is_latest(it));
            if saves.is_empty() {
                return self.end_page(now, round, page);
            }
        }
        self.restart_round(now, round);
    }

    /// Fails the callers that have waited for as long as a lease lasts.
    pub(super) fn expire_page_callers(&mut self, now: Time) {
        let callers = self.pages.all.values_mut().map(|it| &mut it.caller);
        let late = callers.filter_map(|it| it.take_if(|(_, deadline)| *deadline <= now));
        for (ticket, _) in late.collect::<Vec<_>>() {
            self.complete(ticket, Err(RecordFailure::Unconfirmed));
        }
    }

    /// Returns the record of a key if a page with the key's last save is under way.
    pub(super) fn saving_in_page(&self, key: &str) -> Option<&(u64, Option<Record>)> {
        let is_ignored = Mutation::LoadsPastPages.is_planted();
        self.pages.latest.get(key).filter(|_| !is_ignored)
    }

    /// Ends a page. A region that has not confirmed it stops being a source of the page's buckets
    /// (K10).
    fn end_page(&mut self, now: Time, round: u64, page: u64) {
        let (Some(round), Some(ended)) = (self.rounds.remove(&round), self.pages.all.remove(&page))
        else {
            return;
        };
        self.pages.bytes -= ended.bytes;
        self.count_tombstones(page, ended.tombstones);
        if let RecordOp::Write(_, _, ShardOp::SaveMany(saves)) = &round.op {
            for save in saves {
                if self.pages.is_latest(save) {
                    self.pages.latest.remove(&save.key);
                }
                self.note_saved(&save.key);
            }
            for region in (0..self.regions.len()).filter(|it| !round.has_answer_of(*it)) {
                let buckets = BucketSet::of_keys(saves.iter().map(|it| &it.key));
                self.note_missed_saves(now, region, buckets);
            }
        }
        self.end_repair(now, page);
    }
}

impl PageSaves {
    /// Returns the version of the oldest page.
    pub(super) fn oldest(&self) -> Option<u64> {
        self.all.keys().next().copied()
    }

    fn is_latest(&self, save: &KeySave) -> bool {
        self.latest
            .get(&save.key)
            .is_some_and(|it| it.0 == save.version)
    }
}
