//! Reads and changes the entries of an actor without running the actor, on behalf of its cluster or
//! of an operator.
//!
//! A *mark* is the highest message number that a receiver has handled from one outbox. The sender
//! *releases* the mark when it will repeat no message, and the mark may then expire.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

use tokio::sync::watch;
use tokio::time::{Instant, timeout_at};

use super::entries::EntryChange;
use super::record::PackedInput;
use super::{
    Change, Courier, CourierActivity, CourierPause, Destination, EffectOutcome, GaveUp, Mark,
    MarkQuery, OpenRecord, SaveError, StateStore, StoredState, UnsentMessage,
};

/// The interval at which `empty_outbox` asks whether its courier must end to make room for others.
const YIELD_CHECK: Duration = Duration::from_secs(1);

/// The results of some effects of one actor. The key is the outbox's life (its random id), the lane
/// (the queue within the outbox) and the number of the first effect. Each result is read only when
/// it is saved, because a restore may withdraw it until then (F14).
#[derive(Debug, Default)]
pub struct EffectResults(
    BTreeMap<(u128, Destination, u64), watch::Receiver<Option<EffectOutcome>>>,
);

/// See [`deliver_unsent`](crate::host::deliver_unsent).
pub(crate) async fn empty_outbox(
    courier: Courier,
    store: Arc<dyn StateStore>,
    yields: &mut (dyn FnMut(CourierActivity) -> bool + Send),
) -> Result<Option<CourierPause>, SaveError> {
    let own = courier.clone();
    let make = Box::new(move || Some(own.clone()));
    let mut record = load(OpenRecord::new(store, Some(make))).await?;
    let reminders = record.extras().reminders.len();
    let mut check_at = Instant::now() + YIELD_CHECK;
    while let Some(entries) = record.sending()
        && record.extras().reminders.len() == reminders
    {
        if Instant::now() >= check_at {
            let (activity, pause) = entries.outbox.activity(&courier);
            if yields(activity) {
                return Ok(Some(pause));
            }
            check_at = Instant::now() + YIELD_CHECK;
        }
        if timeout_at(check_at, entries.outbox.needs_write())
            .await
            .is_ok()
        {
            save(&mut record, EntryChange::Deliveries).await?;
        }
    }
    Ok(None)
}

/// Drops the messages with these numbers from the outbox, and returns how many were dropped. An
/// effect stays if its actor has no room for the answer. No actor or courier may use the store
/// meanwhile.
///
/// # Errors
/// The store has failed. Some of the messages may be dropped.
pub async fn drop_unsent(
    store: Arc<dyn StateStore>,
    numbers: Vec<u64>,
) -> Result<usize, SaveError> {
    let numbers: BTreeSet<_> = numbers.into_iter().collect();
    let chosen = |it: &UnsentMessage| numbers.contains(&it.mark.number);
    let (count, unsaved) = end_unsent(store, &chosen, &GaveUp::answer_for_dropped).await?;
    Ok(count - unsaved)
}

impl EffectResults {
    pub(crate) fn add(
        &mut self,
        lane: Destination,
        (life, first): (u128, u64),
        outcome: watch::Receiver<Option<EffectOutcome>>,
    ) {
        self.0.insert((life, lane, first), outcome);
    }

    /// Saves those results whose effects are still in the outbox, while no actor or courier uses
    /// the store.
    ///
    /// The store has failed, or the record has no room for the answers. The effects that remain in
    /// the outbox will run again.
    pub async fn save(self, store: Arc<dyn StateStore>) -> Result<(), SaveError> {
        // `has_changed` fails once the node has dropped a result.
        let results: BTreeMap<_, _> = (self.0.into_iter())
            .map(|(place, it)| (place, (it.has_changed().is_ok(), it.borrow().clone())))
            .collect();
        let answer = |it: &UnsentMessage| {
            let place = |number| (it.mark.life, it.to.clone(), number);
            let (_, (is_kept, outcome)) = results
                .range(place(0)..=place(it.mark.number))
                .next_back()?;
            let (last, answer) = outcome.clone()?.ok()?;
            // A restore cannot withdraw a result that the node has already dropped. Such a result
            // is therefore not used for an effect that reports items, which a restore may undo.
            (it.mark.number <= last && (*is_kept || it.items().is_none())).then_some(answer)
        };
        match end_unsent(store, &|it| answer(it).is_some(), &answer).await? {
            (_, 0) => Ok(()),
            (_, unsaved) => Err(SaveError::Failed(format!(
                "the record of an actor has no room for {unsaved} answers"
            ))),
        }
    }
}

/// Ends the chosen messages. Returns how many were chosen, and how many answers of effects could
/// not be saved for lack of room.
async fn end_unsent(
    store: Arc<dyn StateStore>,
    chosen: &(dyn Fn(&UnsentMessage) -> bool + Sync),
    answer: &(dyn Fn(&UnsentMessage) -> Option<StoredState> + Sync),
) -> Result<(usize, usize), SaveError> {
    let mut record = load(OpenRecord::new(store, None)).await?;
    let Some(entries) = record.sending().cloned() else {
        return Ok((0, 0));
    };
    let count = entries.outbox.lock().end_all(chosen, answer);
    while entries.outbox.lock().write_at().is_some() {
        save(&mut record, EntryChange::Deliveries).await?;
    }
    Ok((count, entries.outbox.lock().unsaved_answers()))
}

/// Returns the number up to which the receiver has handled the messages of the queried outbox, or
/// for a release, the released number. Returns `None` if the mark still has to be released, which
/// the caller must do with [`release_mark`]. Other code may use the store meanwhile.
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

/// Releases a mark, and returns the number in the release. No other code may use the store
/// meanwhile.
///
/// A released mark normally stays for a while, so that late attempts are still recognised. It is
/// removed at once if the receiver has no state, and no attempt would start it (`starts` is false).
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

/// Returns the mark for the queried outbox. Its number is 0 if it is missing or already released.
async fn saved_mark(
    record: &OpenRecord,
    MarkQuery { life, .. }: MarkQuery,
) -> Result<Mark, SaveError> {
    let mut mark = Mark { life, number: 0 };
    if let Some((entries, space)) = record.entries().zip(record.extras().spaces.marks())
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
