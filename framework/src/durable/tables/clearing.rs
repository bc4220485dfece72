//! Removes many entries, a page at a time: those of a range, or those that have expired.

use std::ops::RangeBounds;

use bytes::Bytes;

use super::Table;
use super::entries::TableEntries;
use crate::actor::Actor;
use crate::actor::context::{AnyContext, Context};
use crate::durable::autosave::Checkpoint;
use crate::durable::saving::no_store;
use crate::message::Storable;
use crate::storage::{Change, ClockReading, EntryChange, RowRange, SaveError, Sweep, TableKey};

/// The most stored entries in one write. With the longest keys, they take 150 KiB of the record.
const PAGE_ROWS: u16 = 256;

impl<A: Actor> Context<A> {
    /// Removes the entries of a [`Table`] whose keys are in a range; `..` stands for all.
    ///
    /// The removals are staged like other changes, so their keys count towards the 256 KiB of one
    /// write. To remove a larger range, first make a [checkpoint](Self::save). The range is then
    /// removed at once, in as many writes as it needs, and an undo does not bring it back. A
    /// reminder, a durable message and an actor without a state cannot write a checkpoint, and so
    /// remove such a range in parts, one in each turn.
    ///
    /// # Errors
    /// As for [`save`](Self::save). After a checkpoint, the first part of the range may have been
    /// removed.
    ///
    /// # Cancel safety
    /// As for [`save`](Self::save).
    pub async fn remove_range<K: TableKey, V: Storable>(
        &mut self,
        table: Table<K, V>,
        keys: impl RangeBounds<K>,
    ) -> Result<(), SaveError> {
        let table = table.stored();
        let [start, end] =
            [keys.start_bound(), keys.end_bound()].map(|it| it.map(|key| table.key(key)));
        remove_all(&mut self.any(), table.range(start, end)).await
    }
}

async fn remove_all(cx: &mut AnyContext<'_>, range: Option<RowRange>) -> Result<(), SaveError> {
    if (cx.autosave()).is_some_and(|it| matches!(it.turn.checkpoint, Some(Checkpoint::Written))) {
        return write_removals(cx, range).await;
    }
    let mut rest = range;
    while let Some(range) = rest {
        let durable = cx.durable().filter(|it| !it.record().needs_load());
        let durable = durable.ok_or_else(no_store)?;
        let Some(entries) = TableEntries::of(durable.record(), durable.staged()) else {
            break;
        };
        let read = entries
            .page(RowRange {
                limit: PAGE_ROWS,
                ..range
            })
            .await;
        let read = read.inspect_err(|_| durable.turn().note_failed_read());
        rest = read.as_ref().ok().and_then(|it| it.1.clone());
        cx.stage(read.map(|it| removals(it.0)))?;
    }
    Ok(())
}

fn removals(page: Vec<(Bytes, Bytes)>) -> Vec<Change> {
    let remove = |(key, _)| Change::Entry(EntryChange::Remove(key));
    page.into_iter().map(remove).collect()
}

async fn write_removals(
    cx: &mut AnyContext<'_>,
    mut rest: Option<RowRange>,
) -> Result<(), SaveError> {
    if let Some(autosave) = cx.autosave().filter(|it| !it.staged.is_empty()) {
        let why = "after a checkpoint, `remove_range` is written at once, and so must come before the staged changes of its turn";
        return Err(autosave.staged.refuse(SaveError::Refused(why.to_owned())));
    }
    while rest.is_some() {
        let page;
        (page, rest) = next_page(cx, rest).await?;
        if !page.is_empty() {
            cx.write_repeatable(removals(page)).await?;
        }
    }
    Ok(())
}

/// Runs one turn of a sweep, the reminder that removes a table's expired entries (T12). A sweep
/// takes many turns, so that the actor can handle calls in between.
pub(in crate::durable) async fn sweep(
    cx: &mut AnyContext<'_>,
    mut sweep: Sweep,
) -> Result<(), SaveError> {
    let clock = cx.durable().ok_or_else(no_store)?.record().store().clock();
    loop {
        let (page, rest) = next_page(cx, sweep.rest()).await?;
        let passed = ClockReading::of(&*clock).await.passed;
        let changes = sweep.advance(page, rest.map(|it| it.from), passed);
        if !sweep.is_behind() {
            return cx.write_repeatable(changes).await;
        }
        // Skip the write if it would only save the sweep's position, which a later write saves too.
        if changes.len() > 1 {
            cx.write_repeatable(changes).await?;
        }
    }
}

async fn next_page(
    cx: &mut AnyContext<'_>,
    range: Option<RowRange>,
) -> Result<(Vec<(Bytes, Bytes)>, Option<RowRange>), SaveError> {
    let durable = cx.durable().filter(|it| !it.record().needs_load());
    let durable = durable.ok_or_else(no_store)?;
    let Some(((entries, space), range)) = durable.record().tables().zip(range) else {
        return Ok((Vec::new(), None));
    };
    let range = RowRange {
        limit: PAGE_ROWS,
        ..range
    };
    let page = entries.page(space, range).await;
    page.inspect_err(|_| durable.turn().note_failed_read())
}
