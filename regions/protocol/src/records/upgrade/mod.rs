//! Orders the entries of tables by their keys (K22). Formats up to 6 store them only by bucket.
//!
//! ```text
//! no `EntryOrder` -- first step --> Begun -- a step for each page of rows --> Complete
//! ```
//!
//! Each step is a log entry, so all replicas of a region keep equal tables, and a crash loses no
//! progress. From the first step on, each write orders its entry. Reads use the order only once it
//! is complete. This module stays, because a data directory may be of any age.

use std::io;

use serde::{Deserialize, Serialize};

use crate::id::ResourceId;
use crate::mutations::Mutation;

use super::message::RecordReply;
use super::record::Versioned;
use super::rows::{self, END, ENTRY_ORDER, HEAD, PREFIX_BYTES, ShardRows, is_table_entry};
use super::table::{RowKey, RowTable, RowTableMut};

/// The most rows and shards that one step visits, so that its log entry is applied quickly.
const STEP_ROWS: usize = 256;

/// The progress of the ordering in one region.
#[derive(Serialize, Deserialize)]
pub enum EntryOrder {
    /// The next step goes on in this shard, at this key of the replica's table.
    Begun(ResourceId, Vec<u8>),
    /// Each entry is ordered.
    Complete,
}

impl EntryOrder {
    pub(super) fn read(table: &dyn RowTable) -> io::Result<Option<Self>> {
        rows::get(table, &progress_key())
    }

    pub(super) fn is_complete(&self) -> bool {
        matches!(self, Self::Complete) || Mutation::TrustsBegunOrder.is_planted()
    }

    fn at_shard_after(table: &dyn RowTable, shard: Option<&ResourceId>) -> io::Result<Self> {
        let next = ShardRows::ids(table, shard)?.next().transpose()?;
        Ok(next.map_or(Self::Complete, |it| Self::Begun(it, Vec::new())))
    }
}

/// Takes one step.
pub(super) fn order_entries(table: &mut dyn RowTableMut) -> io::Result<RecordReply> {
    let mut order = match EntryOrder::read(table)? {
        Some(order) => order,
        None => EntryOrder::at_shard_after(table, None)?,
    };
    let mut room = STEP_ROWS;
    loop {
        rows::put(table, progress_key(), &order)?;
        order = match order {
            EntryOrder::Complete => return Ok(RecordReply::Done),
            EntryOrder::Begun(..) if room == 0 => return Ok(RecordReply::Postponed),
            EntryOrder::Begun(shard, from) => match order_page(table, &shard, &from, &mut room)? {
                Some(next) => EntryOrder::Begun(shard, next),
                None => EntryOrder::at_shard_after(table, Some(&shard))?,
            },
        };
        room = room.saturating_sub(1);
    }
}

/// Orders the entries among the next `room` rows of a shard. Returns the key of the row after them.
fn order_page(
    table: &mut dyn RowTableMut,
    shard: &ResourceId,
    from: &[u8],
    room: &mut usize,
) -> io::Result<Option<Vec<u8>>> {
    let shard = ShardRows::read(table, shard)?;
    if !shard.is_of_rows() {
        return Ok(None);
    }
    let (first, end) = (shard.key(HEAD, &[]), shard.key(HEAD, &[END]));
    let page = table.range(from.max(&first), &end)?.take(*room + 1);
    let mut page = page.collect::<io::Result<Vec<_>>>()?.into_iter();
    for (at, value) in page.by_ref().take(*room) {
        let (key, row) = (
            rows::text(&at, PREFIX_BYTES)?,
            rows::decode::<Versioned>(&value)?,
        );
        // A write since the first step may have moved the record to the ordered row already.
        if is_table_entry(&key) && !rows::lacks_small_record(&row) {
            shard.set_head(table, &key, row.head, row.record.as_ref())?;
        }
        *room -= 1;
    }
    Ok(page.next().map(|(at, _)| at.to_vec()))
}

fn progress_key() -> RowKey {
    RowKey::of([&[ENTRY_ORDER][..]])
}
