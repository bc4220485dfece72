//! Work on the entries of an actor without that actor: for its cluster, and for operators.

use std::sync::Arc;

use super::entries::EntryChange;
use super::record::PackedInput;
use super::{Change, Courier, GaveUp, Mark, MarkQuery, OpenRecord, SaveError, StateStore};

/// Delivers the outbox in a store. Completes when it is empty, or when the answer of an effect is
/// saved, for which the actor must start.
pub(crate) async fn empty_outbox(
    courier: Courier,
    store: Arc<dyn StateStore>,
) -> Result<(), SaveError> {
    let mut record = load(OpenRecord::new(store, Some(courier))).await?;
    let reminders = record.contents().extras.reminders.len();
    while let Some(entries) = record.sending()
        && record.contents().extras.reminders.len() == reminders
    {
        entries.outbox.needs_write().await;
        save(&mut record, EntryChange::Deliveries).await?;
    }
    Ok(())
}

/// Drops the messages with these numbers, while no actor or courier uses the store. Returns how
/// many of them were still waiting. An effect stays if its actor has no room for the answer.
///
/// # Errors
/// The store has failed. Some of the messages may be dropped.
pub async fn drop_unsent(
    store: Arc<dyn StateStore>,
    numbers: Vec<u64>,
) -> Result<usize, SaveError> {
    let mut record = load(OpenRecord::new(store, None)).await?;
    let Some(entries) = record.sending().cloned() else {
        return Ok(0);
    };
    let count = entries
        .outbox
        .lock()
        .drop_all(&numbers.into_iter().collect(), GaveUp::answer_for_dropped);
    while entries.outbox.lock().write_at().is_some() {
        save(&mut record, EntryChange::Deliveries).await?;
    }
    Ok(count - entries.outbox.lock().unsaved_answers())
}

/// Returns the number up to which a receiver has handled the batch of a query; `None` if
/// [`release_mark`] must follow. Other code may use the store meanwhile.
///
/// # Errors
/// The store has failed.
pub async fn read_mark(
    store: Arc<dyn StateStore>,
    query: MarkQuery,
) -> Result<Option<u64>, SaveError> {
    let mark = saved_mark(&load(OpenRecord::shared(store)).await?, query).await?;
    Ok((!query.releases(mark)).then(|| query.released.unwrap_or(mark.number)))
}

/// Releases a mark, while no other code uses the store. Returns the number of the release. The mark
/// of a receiver that has no state, and that no attempt `starts`, need not stay for late attempts.
///
/// # Errors
/// The store has failed.
pub async fn release_mark(
    store: Arc<dyn StateStore>,
    query: MarkQuery,
    starts: bool,
) -> Result<Option<u64>, SaveError> {
    let mut record = load(OpenRecord::new(store, None)).await?;
    let mark = saved_mark(&record, query).await?;
    if query.releases(mark) {
        let change = if starts || record.state().is_some() {
            EntryChange::Release(mark)
        } else {
            EntryChange::RemoveMark(mark)
        };
        save(&mut record, change).await?;
    }
    Ok(query.released)
}

/// Returns the mark that is not released. Its number is 0 if there is none.
async fn saved_mark(
    record: &OpenRecord,
    MarkQuery { life, .. }: MarkQuery,
) -> Result<Mark, SaveError> {
    let mut mark = Mark { life, number: 0 };
    if let Some((entries, space)) = record
        .entries()
        .zip(record.contents().extras.spaces.marks())
        && let Some(value) = entries.get((space, mark.key())).await?
    {
        mark.number = PackedInput(&value).number().unwrap_or(0);
    }
    Ok(mark)
}

impl MarkQuery {
    fn releases(self, mark: Mark) -> bool {
        (1..=self.released.unwrap_or(0)).contains(&mark.number)
    }
}

async fn load(mut record: OpenRecord) -> Result<OpenRecord, SaveError> {
    record
        .load()
        .await
        .map_err(|it| SaveError::Failed(it.to_string()))?;
    Ok(record)
}

async fn save(record: &mut OpenRecord, change: EntryChange) -> Result<(), SaveError> {
    let saved = record
        .write(vec![Change::Entry(change)], None, None)
        .await?;
    record.accept(saved);
    Ok(())
}
