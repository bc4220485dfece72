//! Computes a region's replies to reads of one shard. The cost of each reply has a bound that does
//! not depend on the size of the shard.

use std::collections::BTreeMap;
use std::{io, iter};

use crate::lease::SaveLabel;

use super::clustered::sole_bucket;
use super::message::{
    DuePage, HeadPage, Order, PAGE_KEYS_MAX, RangePage, RecordReply, ShardRead, ShardSummary,
    ShardUsage,
};
use super::range::{KeyRange, PageRoom};
use super::record::{Agenda, BucketSummary, Versioned, bucket_of};
use super::rows::ShardRows;
use super::table::RowTable;

/// The approximate size of a listed key in an answer, not counting the key's text.
const ENTRY_BYTES: usize = 64;

/// Answers a read. `is_new` says whether the region was added and is still importing records.
pub(super) fn read(
    table: &dyn RowTable,
    rows: ShardRows,
    question: &ShardRead,
    is_new: bool,
) -> io::Result<RecordReply> {
    let bounded = |limit: &u16| usize::from(*limit).clamp(1, PAGE_KEYS_MAX);
    Ok(match question {
        ShardRead::Summary => summary(table, &rows)?,
        ShardRead::Load(key) => RecordReply::Loaded(rows.load(table, key)?),
        ShardRead::LoadMany(keys) => RecordReply::LoadedMany(load_many(table, &rows, keys)?),
        ShardRead::Range(keys) => RecordReply::Range(range(table, &rows, keys)?),
        ShardRead::IsNew => RecordReply::IsNew(is_new),
        ShardRead::Heads(order, from, limit) => RecordReply::Heads(heads(
            table,
            &rows,
            *order,
            from.as_deref(),
            bounded(limit),
        )?),
        ShardRead::Due(agenda, after, limit) => {
            let mut all = rows.due(table, *agenda, after.as_ref())?;
            let entries = all
                .by_ref()
                .take(bounded(limit))
                .collect::<io::Result<_>>()?;
            let has_more = all.next().is_some();
            RecordReply::Due(DuePage { entries, has_more })
        }
        ShardRead::Usage { due_by, late_by } => {
            let (mut due, mut late) = (0, 0);
            for entry in rows
                .due(table, Agenda::Reminders, None)?
                .take(PAGE_KEYS_MAX)
            {
                let (time, _) = entry?;
                if time > *due_by {
                    break;
                }
                due += 1;
                late += u64::from(time <= *late_by);
            }
            let totals = rows.totals;
            RecordReply::Usage(ShardUsage { totals, due, late })
        }
    })
}

pub(super) fn summary(table: &dyn RowTable, rows: &ShardRows) -> io::Result<RecordReply> {
    Ok(RecordReply::Summary(ShardSummary {
        fence: rows.fence,
        totals: rows.totals.clone(),
        buckets: rows.buckets(table)?,
    }))
}

fn load_many(
    table: &dyn RowTable,
    rows: &ShardRows,
    keys: &[String],
) -> io::Result<Vec<Versioned>> {
    let (mut loaded, mut room) = (Vec::new(), PageRoom::WHOLE);
    for key in keys {
        let row = rows.load(table, key)?;
        if !room.take(key, row.head.bytes()) {
            break;
        }
        loaded.push(row);
    }
    Ok(loaded)
}

fn range(table: &dyn RowTable, rows: &ShardRows, range: &KeyRange) -> io::Result<RangePage> {
    let buckets = match sole_bucket(range).filter(|_| rows.is_of_rows()) {
        Some(bucket) => [(bucket, rows.bucket(table, bucket)?)].into(),
        None => rows.buckets(table)?,
    };
    let mut page = RangePage {
        floors: floors(&buckets),
        ..RangePage::default()
    };
    let mut room = PageRoom::limited(range.limit);
    let in_order: &mut dyn Iterator<Item = io::Result<(String, Versioned)>> =
        if rows.is_ordered(range) {
            &mut rows.range(table, None, range)?
        } else {
            let of_buckets = buckets.keys().map(|it| rows.range(table, Some(*it), range));
            &mut merged(of_buckets, range.is_reversed)?
        };
    for next in in_order {
        let (key, row) = next?;
        if !room.take(&key, row.head.bytes()) {
            page.has_more = true;
            break;
        }
        let row = rows.whole(table, key.as_bytes(), row)?;
        page.rows.push((key, row));
    }
    Ok(page)
}

/// Merges the sorted rows of several buckets.
fn merged<T, I: Iterator<Item = io::Result<(String, T)>>>(
    buckets: impl Iterator<Item = io::Result<I>>,
    is_reversed: bool,
) -> io::Result<impl Iterator<Item = io::Result<(String, T)>>> {
    // The next row of each bucket, with the rest of that bucket.
    let mut fronts = BTreeMap::new();
    let advance = |fronts: &mut BTreeMap<_, _>, mut rest: I| {
        fronts.extend(rest.next().transpose()?.map(|(key, it)| (key, (it, rest))));
        io::Result::Ok(())
    };
    for rest in buckets {
        advance(&mut fronts, rest?)?;
    }
    Ok(iter::from_fn(move || {
        let (key, (row, rest)) = if is_reversed {
            fronts.pop_last()?
        } else {
            fronts.pop_first()?
        };
        Some(advance(&mut fronts, rest).map(|()| (key, row)))
    }))
}

fn heads(
    table: &dyn RowTable,
    rows: &ShardRows,
    order: Order,
    from: Option<&str>,
    limit: usize,
) -> io::Result<HeadPage> {
    let buckets = rows.buckets(table)?;
    let mut heads = Vec::new();
    if let Order::Buckets(wanted) = order {
        let first = from.map_or(0, bucket_of);
        for bucket in wanted.iter().filter(|bucket| *bucket >= first) {
            let from = from.filter(|_| bucket == first).unwrap_or_default();
            for head in rows
                .heads(table, bucket, from)?
                .take(limit + 1 - heads.len())
            {
                heads.push(head?);
            }
        }
    } else {
        let from = from.unwrap_or_default();
        let of_buckets = buckets.keys().map(|it| rows.heads(table, *it, from));
        heads = merged(of_buckets, false)?
            .take(limit + 1)
            .collect::<io::Result<_>>()?;
    }
    let mut room = PageRoom::WHOLE;
    let fits = |(key, _): &&(String, _)| order == Order::Keys || room.take(key, None);
    let limit = heads.iter().take(limit).take_while(fits).count();
    let next = heads.get(limit).map(|(key, _)| key.clone());
    heads.truncate(limit);
    let floors = floors(&buckets);
    Ok(HeadPage {
        heads,
        floors,
        next,
    })
}

fn floors(buckets: &BTreeMap<u8, BucketSummary>) -> BTreeMap<u8, SaveLabel> {
    let floors = buckets.iter().filter_map(|(at, it)| Some((*at, it.floor?)));
    floors.collect()
}

/// Returns the size of a reply, roughly.
pub(super) fn size(reply: &RecordReply) -> usize {
    let listed = |key: &String| key.len() + ENTRY_BYTES;
    let loaded = |row: &Versioned| row.head.bytes().unwrap_or(0);
    match reply {
        RecordReply::Loaded(row) => loaded(row),
        RecordReply::LoadedMany(rows) => rows.iter().map(|it| ENTRY_BYTES + loaded(it)).sum(),
        RecordReply::Range(page) => page
            .rows
            .iter()
            .map(|(key, it)| listed(key) + loaded(it))
            .sum(),
        RecordReply::Heads(page) => page.heads.iter().map(|(key, _)| listed(key)).sum(),
        RecordReply::Due(page) => page.entries.iter().map(|(_, key)| listed(key)).sum(),
        RecordReply::Shards(shards) => shards.len() * ENTRY_BYTES,
        _ => ENTRY_BYTES,
    }
}
