//! Repairs some buckets: compares the regions' rows page by page, and saves each key again on which
//! the regions differ (K7).
//!
//! A *head* describes a row without its record, and has its *label*: the epoch and the version of
//! its save. The repaired regions become *sources* of the buckets, which may answer loads alone.
//!
//! ```text
//!  Listing heads --> Loading the latest records --> Saving them --> the buckets are finished
//!     ^                 ^--- more keys differ ---------+    |
//!     '------------------ more heads follow ----------------'
//! ```
//!
//! Several repairs of a large shard run side by side, each with buckets of its own.

use std::collections::{BTreeMap, BTreeSet};

use crate::lease::Time;
use crate::mutations::Mutation;
use crate::records::merge::{self, MergedHeads};
use crate::records::message::{Order, PAGE_KEYS_MAX, RecordOp, RecordReply, ShardRead};
use crate::records::range::PageRoom;
use crate::records::record::{BUCKETS, BucketSet, Head, Record, bucket_of};

use super::ShardHolder;
use super::budget::RepairPermit;
use super::rounds::{Round, RoundPurpose};

/// The repair of some buckets.
#[derive(Debug)]
pub(super) struct Repair {
    /// The buckets that are not finished.
    buckets: BucketSet,
    stage: RepairStage,
    /// The keys whose saves have ended while the heads were read. Their heads may be outdated.
    saved: BTreeSet<String>,
    /// The keys of the page that must still be saved, each with its latest head and the index of
    /// the region that has this head.
    differing: BTreeMap<String, (usize, Head)>,
    /// The first key of the next page.
    next: Option<String>,
    _permit: RepairPermit,
}

/// The stages of a repair, with the number of its round or the version of its page.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum RepairStage {
    Listing(u64),
    Loading(u64),
    Saving(u64),
}

impl ShardHolder {
    pub(super) fn begin_repair(&mut self, now: Time, buckets: BucketSet, permit: RepairPermit) {
        let stage = self.list_heads(now, buckets, None);
        self.comparison.repairs.push(Repair {
            buckets,
            stage,
            saved: BTreeSet::new(),
            differing: BTreeMap::new(),
            next: None,
            _permit: permit,
        });
    }

    /// Notes that a save of a key has ended, so that a repair does not overwrite it with a record
    /// that was read earlier.
    pub(super) fn note_saved(&mut self, key: &str) {
        if self.comparison.repairs.is_empty() || Mutation::RepairsSavedKeys.is_planted() {
            return;
        }
        let (bucket, mut repairs) = (bucket_of(key), self.comparison.repairs.iter_mut());
        if let Some(repair) = repairs.find(|it| it.buckets.has(bucket)) {
            repair.differing.remove(key);
            if let RepairStage::Listing(_) = repair.stage {
                repair.saved.insert(key.to_owned());
            }
        }
    }

    /// Finds the keys of a page about which the regions differ.
    pub(super) fn advance_heads(&mut self, now: Time, number: u64) {
        if !self.has_all_answers(number) {
            return;
        }
        let (Some(round), Some(mut repair)) = (
            self.rounds.remove(&number),
            self.take_repair(RepairStage::Listing(number)),
        ) else {
            return;
        };
        let pages = round.replies().map(|(region, reply)| match reply {
            RecordReply::Heads(page) => Some((region, page)),
            _ => None,
        });
        let Some((regions, pages)) = pages.collect::<Option<(Vec<_>, Vec<_>)>>() else {
            return self.end_comparison(now);
        };
        let MergedHeads { rows, next } = merge::heads(Order::Buckets(repair.buckets), &pages);
        let (saved, near) = (std::mem::take(&mut repair.saved), self.near_region());
        for (key, heads) in rows {
            if heads.iter().any(|it| it.is_copy || *it != heads[0]) && !saved.contains(&key) {
                let heads = regions.iter().copied().zip(heads);
                let latest = heads.max_by_key(|(region, it)| (it.rank(), Some(*region) == near));
                repair.differing.extend(latest.map(|it| (key, it)));
            }
        }
        repair.next = next;
        self.continue_repair(now, repair);
    }

    /// Takes the records that a region has returned for a repair, and saves them again.
    pub(super) fn advance_repair_load(&mut self, now: Time, number: u64) {
        if self.rounds[&number].replies().next().is_none() {
            return;
        }
        let round = self.rounds.remove(&number).map(Round::into_replies);
        let (
            Some((
                RecordOp::Read(_, _, ShardRead::LoadMany(keys)),
                Some((_, RecordReply::LoadedMany(rows))),
            )),
            Some(mut repair),
        ) = (
            round.map(|(op, mut replies)| (op, replies.next())),
            self.take_repair(RepairStage::Loading(number)),
        )
        else {
            return self.end_comparison(now);
        };
        let mut records = Vec::new();
        for (key, row) in keys.into_iter().zip(rows) {
            match repair.differing.remove(&key) {
                // The label may be later than the listed one, if this holder has saved the key or
                // the region has imported it meanwhile (K6).
                Some((_, head)) if row.head.label >= head.label => records.push((key, row.record)),
                Some(_) => return self.end_comparison(now),
                None => {}
            }
        }
        if self.save_again(now, &mut repair, records) {
            self.comparison.repairs.push(repair);
        } else {
            self.continue_repair(now, repair);
        }
    }

    /// Goes on with the repair that has waited for this page, if there is one.
    pub(super) fn end_repair(&mut self, now: Time, page: u64) {
        if let Some(repair) = self.take_repair(RepairStage::Saving(page)) {
            self.continue_repair(now, repair);
        }
    }

    /// Repairs further keys of the page. After the last one, reads the next page.
    fn continue_repair(&mut self, now: Time, mut repair: Repair) {
        let deleted = repair
            .differing
            .extract_if(.., |_, (_, head)| head.size.is_none());
        let deleted = deleted
            .take(PAGE_KEYS_MAX)
            .map(|(key, _)| (key, None))
            .collect();
        if self.save_again(now, &mut repair, deleted) || self.load_differing(now, &mut repair) {
            return self.comparison.repairs.push(repair);
        }
        let unfinished = repair.next.as_deref().map_or(BUCKETS, bucket_of);
        self.finish_buckets(BucketSet::of(|it| {
            repair.buckets.has(it) && it < unfinished
        }));
        let useful = self.scanned_buckets();
        repair.buckets = repair.buckets.intersection(useful);
        if repair.buckets.is_empty() {
            drop(repair);
            return self.continue_scan(now);
        }
        repair.stage = self.list_heads(now, repair.buckets, repair.next.take());
        self.comparison.repairs.push(repair);
    }

    fn list_heads(&mut self, now: Time, buckets: BucketSet, from: Option<String>) -> RepairStage {
        let question = ShardRead::Heads(Order::Buckets(buckets), from, PAGE_KEYS_MAX as u16);
        RepairStage::Listing(self.begin_round(now, RoundPurpose::Heads, self.read_op(question)))
    }

    /// Asks one region for a page of the differing keys. Returns false if no key is left.
    fn load_differing(&mut self, now: Time, repair: &mut Repair) -> bool {
        let Some(&(region, _)) = repair.differing.values().next() else {
            return false;
        };
        let mut room = PageRoom::WHOLE;
        let keys = repair.differing.iter().filter(|(_, it)| it.0 == region);
        let keys = keys.take_while(|(key, (_, head))| room.take(key, head.bytes()));
        let op = self.read_op(ShardRead::LoadMany(
            keys.map(|(key, _)| key.clone()).collect(),
        ));
        let round = self.begin_round(now, RoundPurpose::RepairLoad(region), op);
        repair.stage = RepairStage::Loading(round);
        true
    }

    /// Saves the latest records of keys. Returns false if the repair need not wait for a page.
    fn save_again(
        &mut self,
        now: Time,
        repair: &mut Repair,
        records: Vec<(String, Option<Record>)>,
    ) -> bool {
        let (mut page, mut room) = (Vec::new(), PageRoom::WHOLE);
        for (key, latest) in records {
            if self.saving(&key).is_some() {
                continue;
            }
            // A key that is in use keeps the record on which its actor is based (K9). A key that is
            // being loaded is saved alone, so that the load returns the repaired record.
            let (record, is_loading) = match self.keys.get(&*key) {
                Some(entry) if entry.is_loading() => (latest, true),
                Some(entry) => (entry.record.clone(), false),
                None => (latest, false),
            };
            if is_loading {
                self.begin_save(now, &key, record);
                continue;
            }
            // The records may need more than one page, because the record of a key in use may be
            // larger than the one that the repair has loaded.
            while !room.take(&key, record.as_ref().map(Record::size)) {
                self.begin_page(now, None, std::mem::take(&mut page));
                room = PageRoom::WHOLE;
            }
            page.push((key, record));
        }
        let must_wait = !page.is_empty();
        if must_wait {
            repair.stage = RepairStage::Saving(self.begin_page(now, None, page));
        }
        must_wait
    }

    fn take_repair(&mut self, stage: RepairStage) -> Option<Repair> {
        let repairs = &mut self.comparison.repairs;
        let found = repairs.iter().position(|it| it.stage == stage);
        found.map(|at| repairs.swap_remove(at))
    }
}
