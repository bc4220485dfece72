//! [`SharedOutbox`]: an [`Outbox`] under a lock, with notifications. The actor shares it with its
//! courier (the task that delivers the messages), and with the tasks that update its indexes and
//! report its waiting work.

use std::collections::BTreeMap;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, MutexGuard};
use std::time::Duration;

use tokio::sync::Notify;
use tokio::time::{Instant, sleep, sleep_until, timeout_at};

use super::courier::{Courier, CourierActivity, CourierPause};
use super::items::ItemBatch;
use super::lane::SendBatch;
use super::queue::{CATCH_UP_TIME, Outbox};
use super::receivers::EffectOutcome;
use super::unsent::{UnsentMessage, saved_at};
use crate::mutations::ActorMutation;
use crate::runtime::lock::Mutex;
use crate::storage::entries::{SpaceKind, Spaces};
use crate::storage::pauses::random_share;
use crate::storage::{
    ActorEntries, AnyValue, BatchResult, SaveError, StateStore, StoredState, millis_of,
};

/// The shortest time between two reports of waiting work. Most work ends before it is reported.
const REPORT_PAUSE: Duration = Duration::from_secs(1);
/// The shortest pause for which a courier is worth ending and loading again.
const LONG_PAUSE: Duration = Duration::from_secs(2);

/// The messages in the outbox of a record, whether each is confirmed, and the items of its effects.
type LoadedOutbox = (Vec<(UnsentMessage, bool)>, Vec<ItemBatch>);

/// The outbox of an actor, with the means to wait for it.
pub(crate) struct SharedOutbox {
    outbox: Mutex<Outbox>,
    pub(super) origin: Instant,
    /// Wakes the courier.
    pub(super) confirmed: Notify,
    /// Wakes the task that updates the indexes.
    index_confirmed: Notify,
    /// Wakes the actor.
    progress: Notify,
    /// Wakes the task that reports the work that waits.
    changed: Notify,
    has_asked_for_write: AtomicBool,
}

impl Default for SharedOutbox {
    fn default() -> Self {
        Self {
            outbox: Mutex::default(),
            origin: Instant::now(),
            confirmed: Notify::new(),
            index_confirmed: Notify::new(),
            progress: Notify::new(),
            changed: Notify::new(),
            has_asked_for_write: AtomicBool::new(false),
        }
    }
}

impl SharedOutbox {
    /// Takes the messages of a loaded record. `now` is the time by the clock of the store.
    pub(crate) fn load(&self, (all, batches): LoadedOutbox, now: u64, courier: Option<&Courier>) {
        self.lock().is_unattended = courier.is_some_and(Courier::is_unattended);
        let (mut interrupted, mut last_batches) = (Vec::new(), BTreeMap::new());
        last_batches.extend(batches.iter().map(|it| (it.effect.number, it.saved_at)));
        for (unsent, is_confirmed) in all {
            // For an effect that has reported items, the age counts from its last saved batch.
            let since = last_batches.get(&unsent.mark.number).copied();
            let since = since.unwrap_or(saved_at(unsent.mark.number));
            let age = Duration::from_millis(now.saturating_sub(since));
            let pause = |first: &UnsentMessage, longest: Duration| {
                let mut at = self.origin + longest.mul_f64(random_share());
                if let Some(courier) = courier.filter(|_| age >= CATCH_UP_TIME) {
                    let was_interrupted;
                    (at, was_interrupted) = courier.receivers.pauses().first_attempts.plan(
                        (first, is_confirmed),
                        courier.is_unattended(),
                        at,
                    );
                    interrupted.extend(was_interrupted.then(|| first.to.clone()));
                }
                at.saturating_duration_since(self.origin)
            };
            self.lock().load(unsent, is_confirmed, age, pause);
        }
        for batch in &batches {
            self.lock().items.add(0, batch);
        }
        for to in &interrupted {
            self.lock().note_interrupted(to);
        }
        if let Some(pause) = courier.and_then(|it| it.resumes) {
            self.lock().resume(pause.has_failed);
        }
    }

    /// See [`Outbox::add`].
    pub(crate) fn add(
        &self,
        save: u64,
        unsent: UnsentMessage,
        drains: bool,
    ) -> Result<(), SaveError> {
        self.lock().add(save, unsent, drains)?;
        if ActorMutation::SendsEarly.is_planted() {
            self.confirm(save);
        }
        Ok(())
    }

    /// See [`Outbox::add_items`].
    pub(crate) fn add_items(&self, save: u64, batch: &ItemBatch) -> bool {
        let mut outbox = self.lock();
        let had_problem = outbox.problem().is_some();
        let is_added = outbox.add_items(self.origin.elapsed(), save, batch);
        if had_problem {
            self.confirmed.notify_one();
        }
        is_added
    }

    /// See [`Outbox::cancel`].
    pub(crate) fn cancel(&self, save: u64, name: &str) -> bool {
        let has_ended = self.lock().cancel(self.origin.elapsed(), save, name);
        self.confirmed.notify_one();
        self.changed.notify_one();
        has_ended
    }

    /// See [`Outbox::withdraw`].
    pub(crate) fn withdraw(&self, value: &AnyValue) -> Option<Arc<UnsentMessage>> {
        let effect = self.lock().withdraw(value);
        self.confirmed.notify_one();
        effect
    }

    /// See [`Outbox::confirm`].
    pub(crate) fn confirm(&self, save: u64) {
        let mut outbox = self.lock();
        if outbox.confirm(self.origin.elapsed(), save) {
            self.confirmed.notify_one();
        }
        outbox.index.confirm(save);
        if outbox.index.is_pending() {
            self.index_confirmed.notify_one();
        }
        if !outbox.is_empty() {
            self.changed.notify_one();
        }
    }

    /// Notes that the indexes may not show the save with this number.
    pub(crate) fn note_index_change(&self, save: u64) {
        self.lock().index.note_change(self.origin.elapsed(), save);
    }

    /// Updates the indexes after each confirmed change, until the future is dropped.
    pub(crate) async fn update_indexes(&self, store: &dyn StateStore) {
        loop {
            let next = self.lock().index.next_update();
            let Some(save) = next else {
                self.index_confirmed.notified().await;
                continue;
            };
            if let Some(indexes) = store.indexes() {
                indexes.update().await;
            }
            self.lock().index.note_update(self.origin.elapsed(), save);
            self.note_progress();
        }
    }

    /// Tells the store of the work that waits, until the future is dropped (F11).
    pub(crate) async fn report_waiting(&self, store: &dyn StateStore) {
        let mut has_news = !self.lock().is_empty();
        while !ActorMutation::WaitsInSilence.is_planted() {
            if has_news {
                let now = (
                    self.origin.elapsed(),
                    millis_of(store.clock().now_at_once()),
                );
                let work = self.lock().waiting(now);
                store.note_waiting(work);
            }
            self.changed.notified().await;
            sleep(REPORT_PAUSE).await;
            has_news = true;
        }
    }

    /// Returns the courier's present activity, and the pause to pass on if the courier ends now.
    pub(crate) fn activity(&self, courier: &Courier) -> (CourierActivity, CourierPause) {
        let (outbox, now) = (self.lock(), self.origin.elapsed());
        let until = outbox.idle_until(now).filter(|it| *it >= now + LONG_PAUSE);
        let pause = CourierPause {
            until: self.origin + until.unwrap_or(now),
            life: outbox.life().unwrap_or_default(),
            has_failed: outbox.has_failed(),
        };
        let has_results = outbox.write_at().is_some();
        drop(outbox);
        let activity = match until {
            Some(_) => CourierActivity::Paused,
            None if has_results || courier.has_attempt(pause.life) => CourierActivity::Attempting,
            None => CourierActivity::Waiting,
        };
        (activity, pause)
    }

    pub(super) fn note_progress(&self) {
        self.progress.notify_waiters();
        self.changed.notify_one();
    }

    /// Completes when the courier's progress needs a write of its own.
    pub(crate) async fn needs_write(&self) {
        loop {
            let progress = self.progress.notified();
            let write_at = self.lock().write_at();
            match write_at {
                Some(at) if at <= self.origin.elapsed() => break,
                Some(at) => sleep_until(self.origin + at).await,
                None => progress.await,
            }
        }
        self.has_asked_for_write.store(true, Ordering::Relaxed);
    }

    /// Waits for the batches that are in flight or due soon, for at most `CATCH_UP_TIME`. Returns
    /// whether there is progress to save.
    pub(crate) async fn catch_up(&self) -> bool {
        let end = self.origin.elapsed() + CATCH_UP_TIME;
        loop {
            let progress = self.progress.notified();
            let has_batch = self.lock().has_batch_before(end);
            if !has_batch || timeout_at(self.origin + end, progress).await.is_err() {
                return self.lock().write_at().is_some();
            }
        }
    }

    /// Returns true once after [`needs_write`](Self::needs_write) has completed.
    pub(crate) fn take_write_request(&self) -> bool {
        self.has_asked_for_write.swap(false, Ordering::Relaxed)
    }

    /// Converts the outcome of an attempt of effects to the result of a batch. The ended effects
    /// are counted in the lane, not in the batch, because an attempt that an earlier courier began
    /// may have included more effects than this batch.
    pub(super) fn result_of(
        &self,
        batch: &SendBatch,
        outcome: EffectOutcome,
    ) -> (BatchResult, Option<StoredState>) {
        match outcome {
            Ok((last, answer)) => ((self.lock().count_up_to(batch, last), None), Some(answer)),
            Err(failure) => ((0, Some(failure)), None),
        }
    }

    pub(crate) fn lock(&self) -> MutexGuard<'_, Outbox> {
        self.outbox.lock()
    }
}

impl ActorEntries {
    pub(crate) async fn read_outbox(&self, spaces: &Spaces) -> Result<LoadedOutbox, SaveError> {
        for space in &spaces.0 {
            if let SpaceKind::Outbox { life, .. } = space.kind {
                let entries = self.all_below(space.id, &[0xff; 10]).await?;
                let damaged = || SaveError::Failed("its unsent messages are damaged".to_owned());
                let unsent = UnsentMessage::decode_all(life, &entries).ok_or_else(damaged)?;
                let batches = entries.iter().filter_map(|it| ItemBatch::decode(life, it));
                return Ok((unsent, batches.collect()));
            }
        }
        Ok(LoadedOutbox::default())
    }
}
