//! The layout of a shard in a replica's table. It is stored data, so a change needs an upgrade.
//!
//! ```text
//! key of the row              value
//! 0                           the number of shards
//! 1 name                      the shard's id, number, fence and totals
//! 2 shard bucket              the bucket's summary
//! 3 shard bucket key          the head, with the record if that is small
//! 4 shard key                 a large record, stored apart so that listing heads skips it
//! 5 shard agenda time key     empty: the key is due at this time
//! 6 shard bucket label key    empty: the key was deleted by the save with this label
//! 7 shard key                 the head of an entry of a table, with the record if that is small
//! 8                           how far the rows of kind 7 are written; see `upgrade`
//! ```
//!
//! The first byte is the kind of the row, and `shard` is the shard's number. An entry has its head
//! twice: by bucket for the comparison of regions, and by key for reads (K22).
//!
//! Numbers are big-endian. The rows that every save changes lie close together, so that a save
//! touches few pages of the file. A *head* describes a record: its label, its size and whether it
//! was imported.

use std::collections::BTreeMap;
use std::{io, iter};

use bytes::Bytes;
use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};

use crate::format::{self, FormatVersion};
use crate::id::{Epoch, ResourceId, mix};
use crate::lease::SaveLabel;

use super::range::KeyRange;
use super::record::{
    Agenda, BucketSummary, Head, Record, ShardTotals, Versioned, WallTime, bucket_of,
};
use super::table::{RowKey, RowTable, RowTableMut};
use super::upgrade::EntryOrder;

const COUNT: u8 = 0;
const SHARD: u8 = 1;
const BUCKET: u8 = 2;
pub(super) const HEAD: u8 = 3;
const LARGE: u8 = 4;
const DUE: u8 = 5;
const TOMBSTONE: u8 = 6;
const ORDERED: u8 = 7;
pub(super) const ENTRY_ORDER: u8 = 8;
/// The first key after all entries of tables, in a shard of rows.
const ENTRIES_END: &str = "\u{4}";
/// A byte that sorts after every bucket number and after every byte of UTF-8 text.
pub(super) const END: &[u8] = &[0xff];
/// The length of a row key's prefix: its kind, its shard number, and its bucket or agenda.
pub(super) const PREFIX_BYTES: usize = 6;
/// The largest record that is stored in the same row as its head.
const SMALL_BYTES_MAX: u32 = 2_048;

/// The row of a shard, through which its other rows are reached.
#[derive(Serialize, Deserialize)]
pub struct ShardRows {
    id: ResourceId,
    /// Stands for the id in keys. A shard that was never written has 0, and no rows.
    number: u32,
    pub(super) fence: Option<Epoch>,
    /// Saves below this label are refused, because the holder has stopped sending them (K3).
    pub(super) oldest: Option<SaveLabel>,
    pub(super) totals: ShardTotals,
    /// `None` if no entry of this shard is ordered.
    #[serde(skip)]
    order: Option<EntryOrder>,
}

impl ShardRows {
    pub(super) fn read(table: &dyn RowTable, id: &ResourceId) -> io::Result<Self> {
        let mut rows = get(table, &shard_key(id))?.unwrap_or_else(|| Self {
            id: id.clone(),
            number: 0,
            fence: None,
            oldest: None,
            totals: ShardTotals::default(),
            order: None,
        });
        if rows.is_of_rows() {
            rows.order = EntryOrder::read(table)?;
        }
        Ok(rows)
    }

    /// Lets `change` write rows of this shard, and stores the shard's own row after it.
    pub(super) fn change<T>(
        mut self,
        table: &mut dyn RowTableMut,
        change: impl FnOnce(&mut Self, &mut dyn RowTableMut) -> io::Result<T>,
    ) -> io::Result<T> {
        if self.number == 0 {
            let count = RowKey::of([&[COUNT][..]]);
            self.number = get::<u32>(table, &count)?.unwrap_or(0) + 1;
            put(table, count, &self.number)?;
        }
        let changed = change(&mut self, table)?;
        put(table, shard_key(&self.id), &self)?;
        Ok(changed)
    }

    /// Returns the ids of the shards that follow `after`.
    pub(super) fn ids<'a>(
        table: &'a dyn RowTable,
        after: Option<&ResourceId>,
    ) -> io::Result<impl Iterator<Item = io::Result<ResourceId>> + use<'a>> {
        let from = after.map_or(vec![SHARD], |id| [&shard_key(id)[..], &[0]].concat());
        let rows = table.range(&from, &[SHARD + 1])?;
        Ok(rows.map(|row| Ok(decode::<Self>(&row?.1)?.id)))
    }

    pub(super) fn buckets(&self, table: &dyn RowTable) -> io::Result<BTreeMap<u8, BucketSummary>> {
        let rows = table.range(&self.key(BUCKET, &[]), &self.key(BUCKET, &[END]))?;
        let bucket =
            |(key, value): (Bytes, Bytes)| Ok((*key.last().ok_or_else(damaged)?, decode(&value)?));
        rows.map(|row| bucket(row?)).collect()
    }

    pub(super) fn bucket(&self, table: &dyn RowTable, bucket: u8) -> io::Result<BucketSummary> {
        Ok(get(table, &self.key(BUCKET, &[&[bucket]]))?.unwrap_or_default())
    }

    pub(super) fn raise_floor(
        &self,
        table: &mut dyn RowTableMut,
        bucket: u8,
        floor: SaveLabel,
    ) -> io::Result<()> {
        let mut summary = self.bucket(table, bucket)?;
        summary.floor = summary.floor.max(Some(floor));
        put(table, self.key(BUCKET, &[&[bucket]]), &summary)
    }

    pub(super) fn load(&self, table: &dyn RowTable, key: &str) -> io::Result<Versioned> {
        let is_ordered = self.has_all_ordered() && is_table_entry(key);
        let (bucket, key) = (bucket_of(key), key.as_bytes());
        let at = if is_ordered {
            self.key(ORDERED, &[key])
        } else {
            self.key(HEAD, &[&[bucket], key])
        };
        let Some(row) = get::<Versioned>(table, &at)? else {
            let head = Head::missing(self.bucket(table, bucket)?.floor);
            return Ok(Versioned { head, record: None });
        };
        self.whole(table, key, row)
    }

    /// Adds the record to a row, if the record is stored apart from that row.
    pub(super) fn whole(
        &self,
        table: &dyn RowTable,
        key: &[u8],
        mut row: Versioned,
    ) -> io::Result<Versioned> {
        if is_large(row.head) {
            row.record = Some(get(table, &self.key(LARGE, &[key]))?.ok_or_else(damaged)?);
        } else if lacks_small_record(&row) {
            row = get(table, &self.key(ORDERED, &[key]))?.ok_or_else(damaged)?;
        }
        Ok(row)
    }

    /// Returns the heads of a bucket from this key on.
    pub(super) fn heads<'a>(
        &self,
        table: &'a dyn RowTable,
        bucket: u8,
        from: &str,
    ) -> io::Result<impl Iterator<Item = io::Result<(String, Head)>> + use<'a>> {
        let at = |key| self.key(HEAD, &[&[bucket], key]);
        let head = |(key, value): (Bytes, Bytes)| {
            Ok((text(&key, PREFIX_BYTES)?, decode::<Versioned>(&value)?.head))
        };
        let rows = table.range(&at(from.as_bytes()), &at(END))?;
        Ok(rows.map(move |row| head(row?)))
    }

    /// Returns whether one seek finds all rows of a range, without its bucket (K22).
    pub(super) fn is_ordered(&self, range: &KeyRange) -> bool {
        self.has_all_ordered() && *range.to <= *ENTRIES_END
    }

    /// Returns the rows in a range, which may lack their records until they are
    /// [whole](Self::whole). `bucket` is `None` for a range that [is ordered](Self::is_ordered).
    pub(super) fn range<'a>(
        &self,
        table: &'a dyn RowTable,
        bucket: Option<u8>,
        range: &KeyRange,
    ) -> io::Result<impl Iterator<Item = io::Result<(String, Versioned)>> + use<'a>> {
        let kind = bucket.map_or(ORDERED, |_| HEAD);
        let at = |key: &str| self.key(kind, &[bucket.as_slice(), key.as_bytes()]);
        let (from, to) = (at(&range.from), at((&range.to).max(&range.from)));
        let start = at("").len();
        let decoded = move |(key, value): (Bytes, Bytes)| Ok((text(&key, start)?, decode(&value)?));
        let rows = table.rows(&from, &to, range.is_reversed)?;
        Ok(rows.map(move |row| decoded(row?)))
    }

    /// Returns the entries of an agenda that follow `after`.
    pub(super) fn due<'a>(
        &self,
        table: &'a dyn RowTable,
        agenda: Agenda,
        after: Option<&(WallTime, String)>,
    ) -> io::Result<impl Iterator<Item = io::Result<(WallTime, String)>> + use<'a>> {
        let from = match after {
            Some((time, key)) => self.due_key(agenda, *time, &format!("{key}\0")),
            None => self.due_key(agenda, WallTime(0), ""),
        };
        let entry = |key: Bytes| {
            let time = key.get(PREFIX_BYTES..).and_then(<[u8]>::first_chunk);
            let time = time.ok_or_else(damaged)?;
            Ok((
                WallTime(u64::from_be_bytes(*time)),
                text(&key, PREFIX_BYTES + time.len())?,
            ))
        };
        let rows = table.range(&from, &self.key(DUE, &[&[agenda as u8 + 1]]))?;
        Ok(rows.map(move |row| entry(row?.0)))
    }

    /// Returns the keys of a bucket whose tombstones have labels up to `upto`.
    pub(super) fn tombstones<'a>(
        &self,
        table: &'a dyn RowTable,
        bucket: u8,
        upto: SaveLabel,
    ) -> io::Result<impl Iterator<Item = io::Result<String>> + use<'a>> {
        let from = self.key(TOMBSTONE, &[&[bucket]]);
        let rows = table.range(&from, &self.tombstone_key(bucket, upto, END))?;
        Ok(rows.map(|row| text(&row?.0, PREFIX_BYTES + 2 * size_of::<u64>())))
    }

    /// Replaces the row of a key, and keeps all summaries and lists in step.
    pub(super) fn replace(
        &mut self,
        table: &mut dyn RowTableMut,
        key: &str,
        old: &Versioned,
        (head, mut record): (Head, Option<&Record>),
    ) -> io::Result<()> {
        let has_state = |record: Option<&Record>| record.is_some_and(|it| it.shape.is_some());
        let is_deletion =
            record.is_none() || (has_state(old.record.as_ref()) && !has_state(record));
        if is_deletion && !self.is_entry(key) {
            table.note_deletion();
        }
        let bucket = bucket_of(key);
        let summary_key = self.key(BUCKET, &[&[bucket]]);
        let mut summary = get(table, &summary_key)?.unwrap_or_default();
        self.count(
            table,
            &mut summary,
            key,
            (old.head, old.record.as_ref()),
            false,
        )?;
        self.count(table, &mut summary, key, (head, record), true)?;
        for counts in [&mut self.totals.states, &mut self.totals.arguments] {
            counts.retain(|_, count| *count > 0);
        }
        put(table, summary_key, &summary)?;
        if let Some(large) = record.take_if(|_| is_large(head)) {
            put(table, self.key(LARGE, &[key.as_bytes()]), &large)?;
        } else if is_large(old.head) {
            table.set(self.key(LARGE, &[key.as_bytes()]), None)?;
        }
        self.set_head(table, key, head, record)
    }

    /// Writes or removes the head of a key, with its record if that is small.
    pub(super) fn set_head(
        &self,
        table: &mut dyn RowTableMut,
        key: &str,
        head: Head,
        mut record: Option<&Record>,
    ) -> io::Result<()> {
        let mut set = |at, record: Option<&Record>| {
            if head.has_row {
                // The pair has the encoding of a `Versioned`, and needs no copy of the record.
                put(table, at, &(head, record))
            } else {
                table.set(at, None)
            }
        };
        if self.order.is_some() && is_table_entry(key) {
            set(self.key(ORDERED, &[key.as_bytes()]), record.take())?;
        }
        set(self.key(HEAD, &[&[bucket_of(key)], key.as_bytes()]), record)
    }

    fn has_all_ordered(&self) -> bool {
        self.order.as_ref().is_some_and(EntryOrder::is_complete)
    }

    /// Returns whether a key is an entry of a table or a row of an index. Removing these is
    /// routine, so their bytes may stay on disk until the replica's weekly erasure of deleted data.
    /// Keys that begin with "d" or "s" are not entries. They describe a whole table, and are
    /// removed when that table is deleted.
    fn is_entry(&self, key: &str) -> bool {
        self.is_of_rows() && !key.starts_with(['d', 's'])
    }

    /// Returns whether this shard has the rows of tables and indexes, and no keys of users.
    pub(super) fn is_of_rows(&self) -> bool {
        let suffix = self.id.name.as_str().rsplit('.').next();
        suffix.is_some_and(|it| it.starts_with("rows-"))
    }

    /// Adds a row to the summaries and lists, or takes it out of them.
    fn count(
        &mut self,
        table: &mut dyn RowTableMut,
        summary: &mut BucketSummary,
        key: &str,
        (head, record): (Head, Option<&Record>),
        is_added: bool,
    ) -> io::Result<()> {
        let Some(label) = head.label.filter(|_| head.has_row) else {
            return Ok(());
        };
        let add = |sum: &mut u64, part: u64| {
            *sum = sum.wrapping_add(if is_added { part } else { part.wrapping_neg() });
        };
        let mut list = |at| table.set(at, is_added.then(Bytes::new));
        // The digest hashes only the label, and not the key's text, which a user has chosen. That
        // is enough, because each label belongs to one key.
        add(&mut summary.digest, mix(mix(label.epoch.0) ^ label.version));
        add(&mut summary.copies, head.is_copy.into());
        let Some(record) = record else {
            add(&mut summary.tombstones, 1);
            return list(self.tombstone_key(bucket_of(key), label, key.as_bytes()));
        };
        for agenda in [Agenda::Children, Agenda::Reminders, Agenda::Expiries] {
            if let Some(time) = record.due(agenda) {
                list(self.due_key(agenda, time, key))?;
            }
        }
        let totals = &mut self.totals;
        add(&mut totals.records, 1);
        add(&mut totals.bytes, (key.len() + record.size()) as u64);
        add(&mut totals.reminded, record.remind_at.is_some().into());
        let arguments = record.arguments.as_ref().map(|it| it.shape);
        for (counts, shape) in [
            (&mut totals.states, record.shape),
            (&mut totals.arguments, arguments),
        ] {
            if let Some(shape) = shape {
                add(counts.entry(shape).or_default(), 1);
            }
        }
        Ok(())
    }

    fn due_key(&self, agenda: Agenda, time: WallTime, key: &str) -> RowKey {
        self.key(
            DUE,
            &[&[agenda as u8], &time.0.to_be_bytes(), key.as_bytes()],
        )
    }

    fn tombstone_key(&self, bucket: u8, label: SaveLabel, key: &[u8]) -> RowKey {
        let (epoch, version) = (label.epoch.0.to_be_bytes(), label.version.to_be_bytes());
        self.key(TOMBSTONE, &[&[bucket], &epoch, &version, key])
    }

    pub(super) fn key(&self, kind: u8, parts: &[&[u8]]) -> RowKey {
        let mut prefix = [kind; 5];
        prefix[1..].copy_from_slice(&self.number.to_be_bytes());
        RowKey::of(iter::once(&prefix[..]).chain(parts.iter().copied()))
    }
}

fn shard_key(id: &ResourceId) -> RowKey {
    let (scope, region) = id.scope.texts();
    let [scope, region, name] = [scope, region, id.name.as_str()].map(str::as_bytes);
    RowKey::of([&[SHARD], scope, region, b"/", name])
}

/// Returns whether a key in a shard of rows is that of an entry, which begins with its space.
pub(super) fn is_table_entry(key: &str) -> bool {
    key < ENTRIES_END
}

/// Returns whether a head by bucket belongs to a record that lies in the ordered row of its key.
pub(super) fn lacks_small_record(row: &Versioned) -> bool {
    row.record.is_none() && row.head.size.is_some() && !is_large(row.head)
}

fn is_large(head: Head) -> bool {
    head.size > Some(SMALL_BYTES_MAX)
}

/// Returns the text at the end of a row key, which begins at the byte `start`.
pub(super) fn text(key: &[u8], start: usize) -> io::Result<String> {
    let bytes = key.get(start..).ok_or_else(damaged)?;
    String::from_utf8(bytes.to_vec()).map_err(|_| damaged())
}

pub(super) fn get<T: DeserializeOwned>(
    table: &dyn RowTable,
    key: &RowKey,
) -> io::Result<Option<T>> {
    let mut found = None;
    table.read(key, &mut |value| found = Some(decode(value)))?;
    found.transpose()
}

pub(super) fn put(
    table: &mut dyn RowTableMut,
    key: RowKey,
    value: &impl Serialize,
) -> io::Result<()> {
    let value = format::encode(FormatVersion::RECORDS, value).map_err(io::Error::other)?;
    table.set(key, Some(value.into()))
}

pub(super) fn decode<T: DeserializeOwned>(value: &[u8]) -> io::Result<T> {
    Ok(format::decode(value).map_err(|_| damaged())?.1)
}

fn damaged() -> io::Error {
    io::Error::new(io::ErrorKind::InvalidData, "a stored record is damaged")
}
