//! Reads many keys, or a range of keys, in one round (K16).
//!
//! Unlike a load of one key, these reads keep no record in memory, never save a record again, and
//! wait for no save. So they may return a record that can still be lost, but never a record that is
//! older than the last confirmed one.
//!
//! A *source* is a region that is known to be up to date in a bucket, except for saves that are
//! under way.

use std::collections::BTreeMap;
use std::sync::Arc;

use crate::lease::Time;
use crate::mutations::Mutation;
use crate::records::merge;
use crate::records::message::{RecordOp, RecordReply, ShardRead};
use crate::records::range::{KeyRange, PageRoom, RecordPage};
use crate::records::record::{BucketSet, Record, Versioned};
use crate::records::table::directed;

use super::rounds::{Round, RoundPurpose};
use super::{RecordFailure, RecordOutcome, RecordTicket, ShardHolder};

/// A read of many keys, with the saves that were under way when its round began.
#[derive(Debug)]
pub(super) struct PageRead {
    pub(super) ticket: RecordTicket,
    /// The buckets of which a region must be a source to answer alone.
    pub(super) buckets: BucketSet,
    /// The records that were being saved, which even a source may lack. They override the answers.
    saving: BTreeMap<String, Option<Record>>,
    /// Set if the saves in a range did not all fit into `saving`: the last key that it covers.
    last: Option<String>,
}

impl ShardHolder {
    /// Reads the records of one page of keys. The result may cover only the first keys.
    pub fn load_many(&mut self, now: Time, ticket: RecordTicket, keys: Vec<String>) {
        if self.check_room(ticket) {
            self.begin_read(now, ticket, self.read_op(ShardRead::LoadMany(keys)));
        }
    }

    /// Reads the first records of a range.
    pub fn range(&mut self, now: Time, ticket: RecordTicket, range: KeyRange) {
        if self.check_room(ticket) {
            self.begin_read(now, ticket, self.read_op(ShardRead::Range(range)));
        }
    }

    pub(super) fn begin_read(&mut self, now: Time, ticket: RecordTicket, op: RecordOp) {
        let mut read = PageRead {
            ticket,
            buckets: BucketSet::ALL,
            saving: BTreeMap::new(),
            last: None,
        };
        match &op {
            _ if Mutation::ReadsPastSaves.is_planted() => {}
            RecordOp::Read(_, _, ShardRead::LoadMany(keys)) => {
                read.buckets = BucketSet::of_keys(keys.iter());
                let saving = |key: &String| self.saving(key).map(|it| (key.clone(), it.clone()));
                read.saving.extend(keys.iter().filter_map(saving));
            }
            RecordOp::Read(_, _, ShardRead::Range(range)) if range.from < range.to => {
                self.note_saves_in(range, &mut read);
            }
            _ => {}
        }
        self.begin_round(now, RoundPurpose::ReadPage(Arc::new(read)), op);
    }

    /// Returns the last record of a key, if a source may still lack it.
    pub fn saving(&self, key: &str) -> Option<&Option<Record>> {
        let in_page = self.pages.latest.get(key).map(|(_, record)| record);
        in_page.or_else(|| self.keys.get(key)?.written())
    }

    fn note_saves_in(&self, range: &KeyRange, read: &mut PageRead) {
        let single = self.written_keys(|key| *range.from <= *key && *key < *range.to);
        (read.saving).extend(single.map(|(key, record)| (key.to_owned(), record.clone())));
        let (mut room, mut last) = (PageRoom::limited(range.limit), None::<&String>);
        let in_pages = self.pages.latest.range::<String, _>(&range.from..&range.to);
        for (key, (_, record)) in directed(in_pages, range.is_reversed) {
            if !room.take(key, record.as_ref().map(Record::size)) {
                read.last = last.cloned();
                break;
            }
            read.saving.insert(key.clone(), record.clone());
            last = Some(key);
        }
    }

    pub(super) fn advance_read(&mut self, number: u64, read: &PageRead) {
        let round = &self.rounds[&number];
        let is_source = |region| self.is_source(round, region, read.buckets);
        let trusts_all = Mutation::ReadsAnyRegion.is_planted();
        let source = round
            .replies()
            .find(|(region, reply)| (is_source(*region) || trusts_all) && !has_copy(reply));
        let source = source.map(|(region, _)| region);
        if source.is_none() && round.replies().count() < self.quorum() {
            return self.ask(number, false);
        }
        let is_everywhere = (read.saving.is_empty() && (0..self.regions.len()).all(is_source))
            || Mutation::RangeIsEverywhere.is_planted();
        let Some((op, replies)) = self.rounds.remove(&number).map(Round::into_replies) else {
            return;
        };
        let counted = replies.filter(|(region, _)| source.is_none_or(|it| it == *region));
        let replies = counted.map(|(_, reply)| reply);
        let outcome = match op {
            RecordOp::Read(_, _, ShardRead::LoadMany(keys)) => records_of(&keys, read, replies),
            RecordOp::Read(_, _, ShardRead::Range(range)) => {
                let page = Self::page_of(&range, read, replies);
                page.map(|page| {
                    RecordOutcome::Range(RecordPage {
                        is_everywhere,
                        ..page
                    })
                })
            }
            _ => None,
        };
        self.complete(read.ticket, outcome.ok_or(RecordFailure::Unconfirmed));
    }

    /// Joins the replies to a range. Returns `None` if one of them is of another kind.
    fn page_of(
        range: &KeyRange,
        read: &PageRead,
        replies: impl Iterator<Item = RecordReply>,
    ) -> Option<RecordPage> {
        let pages = replies.map(|reply| match reply {
            RecordReply::Range(page) => Some(page),
            _ => None,
        });
        let pages: Vec<_> = pages.collect::<Option<_>>()?;
        let passes_end = Mutation::RangePassesEnd.is_planted() && pages.len() > 1;
        let unfinished = pages.iter().filter(|it| it.has_more && !passes_end);
        let ends = unfinished.filter_map(|it| Some(&it.rows.last()?.0));
        let mut page = RecordPage {
            last: ends
                .chain(&read.last)
                .min_by(|a, b| range.order(a, b))
                .cloned(),
            ..RecordPage::default()
        };
        let rows = merge::ranges(pages).into_iter();
        let mut records: BTreeMap<_, _> = rows.map(|(key, row)| (key, row.record)).collect();
        records.extend(read.saving.clone());
        let present = records.into_iter().filter_map(|(key, it)| Some((key, it?)));
        let mut room = PageRoom::limited(range.limit);
        for (key, record) in directed(present, range.is_reversed) {
            if page.last.iter().any(|last| range.order(&key, last).is_gt()) {
                break;
            }
            if !room.take(&key, Some(record.size())) {
                page.last = page.records.last().map(|(key, _)| key.clone());
                break;
            }
            page.records.push((key, record));
        }
        Some(page)
    }
}

/// Joins the replies to a load of many keys. Returns `None` if they cover no key.
fn records_of(
    keys: &[String],
    read: &PageRead,
    replies: impl Iterator<Item = RecordReply>,
) -> Option<RecordOutcome> {
    let lists = replies.map(|reply| match reply {
        RecordReply::LoadedMany(rows) => rows,
        _ => Vec::new(),
    });
    let later = |(a, b)| std::cmp::max_by_key(a, b, |it: &Versioned| it.head.rank());
    let rows = lists.reduce(|a, b| a.into_iter().zip(b).map(later).collect());
    let rows = keys.iter().zip(rows.filter(|it| !it.is_empty())?);
    let records = rows.map(|(key, row)| read.saving.get(key).cloned().unwrap_or(row.record));
    Some(RecordOutcome::LoadedMany(records.collect()))
}

/// Returns whether a reply has a *copy*: a row that its region has imported without proof that a
/// majority has stored it (K6).
fn has_copy(reply: &RecordReply) -> bool {
    match reply {
        RecordReply::LoadedMany(rows) => rows.iter().any(|it| it.head.is_copy),
        RecordReply::Range(page) => page.rows.iter().any(|(_, it)| it.head.is_copy),
        _ => false,
    }
}
