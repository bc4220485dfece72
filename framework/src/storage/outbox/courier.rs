//! [`Courier`]: drives an [`Outbox`], outside of its sender's turn.

use std::future::poll_fn;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, MutexGuard};
use std::time::Duration;

use tokio::sync::Notify;
use tokio::task::JoinSet;
use tokio::time::{Instant, sleep_until, timeout_at};

use super::first_attempts::AttemptStage;
use super::lane::SendBatch;
use super::queue::{CATCH_UP_TIME, Outbox};
use super::receivers::{EffectJob, EffectOutcome, Receivers};
use super::unsent::{ATTEMPT_LASTS, Mark, UnsentMessage, saved_at};
use crate::header::panics;
use crate::lease::Lease;
use crate::mutations::ActorMutation;
use crate::runtime::erased::erased;
use crate::runtime::lock::Mutex;
use crate::runtime::log_limiter::LogLimiter;
use crate::storage::entries::{SpaceKind, Spaces};
use crate::storage::pauses::random_share;
use crate::storage::{
    ActorEntries, BatchFailure, BatchFault, BatchResult, DurableAttempt, MarkQuery, Released,
    RestoreHold, SaveError, StateStore, StoredState, millis_of,
};

/// The most batches of one sender that are under way, each for another receiver. Effects do not
/// count, because they may wait long for their turn. The room of the outbox bounds them.
const BATCHES_MAX: usize = 1_024;

/// The outbox of an actor, with the means to wait for it.
pub(crate) struct SharedOutbox {
    outbox: Mutex<Outbox>,
    origin: Instant,
    /// Wakes the courier.
    confirmed: Notify,
    /// Wakes the task that updates the indexes.
    index_confirmed: Notify,
    /// Wakes the actor.
    progress: Notify,
    has_asked_for_write: AtomicBool,
}

/// The sender on whose behalf messages are delivered.
#[derive(Clone)]
pub(crate) struct Courier {
    receivers: Arc<dyn Receivers>,
    lease: Option<Lease>,
    /// Whether the sender does not run (D9).
    is_unattended: bool,
}

impl Default for SharedOutbox {
    fn default() -> Self {
        Self {
            outbox: Mutex::default(),
            origin: Instant::now(),
            confirmed: Notify::new(),
            index_confirmed: Notify::new(),
            progress: Notify::new(),
            has_asked_for_write: AtomicBool::new(false),
        }
    }
}

impl SharedOutbox {
    /// Takes the messages of a loaded record. `now` is the time by the clock of the store.
    pub(crate) fn load(
        &self,
        all: Vec<(UnsentMessage, bool)>,
        now: u64,
        courier: Option<&Courier>,
    ) {
        self.lock().is_unattended = courier.is_some_and(|it| it.is_unattended);
        let mut interrupted = Vec::new();
        for (unsent, is_confirmed) in all {
            let age = Duration::from_millis(now.saturating_sub(saved_at(unsent.mark.number)));
            let pause = |first: &UnsentMessage, longest: Duration| {
                let mut at = self.origin + longest.mul_f64(random_share());
                if let Some(courier) = courier.filter(|_| age >= CATCH_UP_TIME) {
                    let was_interrupted;
                    (at, was_interrupted) = courier.receivers.pauses().first_attempts.plan(
                        (first, is_confirmed),
                        courier.is_unattended,
                        at,
                    );
                    interrupted.extend(was_interrupted.then(|| first.to.clone()));
                }
                at.saturating_duration_since(self.origin)
            };
            self.lock().load(unsent, is_confirmed, age, pause);
        }
        for to in &interrupted {
            self.lock().note_interrupted(to);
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
    }

    /// Notes that the indexes may not show the save with this number.
    pub(crate) fn note_index_change(&self, save: u64) {
        self.lock().index.note_change(save);
    }

    /// Has the indexes updated after each confirmed change, until the future is dropped.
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
            self.progress.notify_waiters();
        }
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

    /// Waits for the batches of the next moment. Returns whether there is progress to save.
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

    /// An attempt that an earlier courier has begun may have had more effects than this batch.
    fn result_of(
        &self,
        batch: &SendBatch,
        outcome: EffectOutcome,
    ) -> (BatchResult, Option<StoredState>) {
        match outcome {
            Ok((last, answer)) => (
                (self.lock().count_up_to(&batch.to, last), None),
                Some(answer),
            ),
            Err(failure) => ((0, Some(failure)), None),
        }
    }

    pub(crate) fn lock(&self) -> MutexGuard<'_, Outbox> {
        self.outbox.lock()
    }
}

impl ActorEntries {
    /// Returns the messages in the outbox of a record, and whether each is confirmed.
    pub(crate) async fn read_outbox(
        &self,
        spaces: &Spaces,
    ) -> Result<Vec<(UnsentMessage, bool)>, SaveError> {
        for space in &spaces.0 {
            if let SpaceKind::Outbox { life, .. } = space.kind {
                let entries = self.all_below(space.id, &[0xff; 10]).await?;
                let damaged = || SaveError::Failed("its unsent messages are damaged".to_owned());
                return UnsentMessage::decode_all(life, &entries).ok_or_else(damaged);
            }
        }
        Ok(Vec::new())
    }
}

impl Courier {
    /// Creates the courier of an actor that runs.
    pub(crate) fn attended(receivers: Arc<dyn Receivers>, lease: Option<Lease>) -> Self {
        Self {
            receivers,
            lease,
            is_unattended: false,
        }
    }

    /// Creates the courier of an actor that does not run.
    pub(crate) fn unattended(receivers: Arc<dyn Receivers>, lease: Lease) -> Self {
        Self {
            receivers,
            lease: Some(lease),
            is_unattended: true,
        }
    }

    /// Sends messages until the future is dropped.
    pub(crate) async fn run(&self, shared: &SharedOutbox, store: &dyn StateStore) {
        let (mut under_way, mut effects) = (JoinSet::new(), JoinSet::new());
        let origin = shared.origin;
        let mut had_problem = false;
        let mut report = |problem: Option<&str>| {
            let is_reported = store.note_undelivered(problem);
            if let Some(problem) = problem.filter(|_| !had_problem && !is_reported) {
                Self::log(problem);
            }
            had_problem = problem.is_some();
        };
        if let problem @ Some(_) = shared.lock().problem() {
            report(problem);
        }
        let begun = if self.is_unattended {
            AttemptStage::Unattended
        } else {
            AttemptStage::Attended
        };
        let hold = store.restore_hold();
        loop {
            let closed = hold.filter(|it| !it.lets_send());
            while closed.is_none() && under_way.len() < BATCHES_MAX {
                let Some(batch) = shared.lock().poll_batch(origin.elapsed()) else {
                    break;
                };
                let (courier, now) = (self.clone(), millis_of(store.clock().now().await));
                let (hold, first_attempts) =
                    (hold.cloned(), &self.receivers.pauses().first_attempts);
                if batch.has_effects() {
                    // The attempt outlives this courier, so the next one should join it at once.
                    first_attempts.note(&batch, AttemptStage::Unattended);
                    effects.spawn(erased(courier.run_effects(batch, now, hold)));
                } else {
                    first_attempts.note(&batch, begun);
                    under_way.spawn(async move {
                        let sent = until_held(hold, courier.send(&batch, now)).await;
                        (sent.unwrap_or_else(|failure| (0, Some(failure))), batch)
                    });
                }
            }
            let next = shared
                .lock()
                .next_deadline()
                .filter(|_| closed.is_none() && under_way.len() < BATCHES_MAX);
            let (retries, paused) = (
                &self.receivers.pauses().retries,
                shared.lock().paused_life(),
            );
            let mut finish = |batch: &SendBatch, result| {
                (self.receivers.pauses().first_attempts).note(batch, AttemptStage::Made);
                let mut outbox = shared.lock();
                outbox.handle_result(origin.elapsed(), batch, result, random_share());
                shared.progress.notify_waiters();
                if outbox.problem().is_some() || !outbox.has_suspects() {
                    report(outbox.problem());
                }
            };
            tokio::select! {
                biased;
                Some(Ok((result, batch))) = under_way.join_next() => finish(&batch, (result, None)),
                Some(Ok((outcome, batch))) = effects.join_next() => {
                    finish(&batch, shared.result_of(&batch, outcome));
                }
                () = shared.confirmed.notified() => {}
                Some(()) = when_some(closed.map(RestoreHold::sending_resumed)) => {}
                () = sleep_until(origin + next.unwrap_or_default()), if next.is_some() => {}
                () = retries.requested(paused.unwrap_or_default()), if paused.is_some() => {
                    shared.lock().retry();
                }
            }
        }
    }

    async fn run_effects(
        self,
        batch: SendBatch,
        now: u64,
        hold: Option<RestoreHold>,
    ) -> (EffectOutcome, Arc<SendBatch>) {
        let batch = Arc::new(batch);
        let job = EffectJob {
            batch: Arc::clone(&batch),
            lease: self.lease,
            now,
        };
        let outcome = until_held(hold, async { self.receivers.run_effects(job).await }).await;
        (outcome.flatten(), batch)
    }

    /// Sends one batch. `now` was read before the lease is checked (D7).
    async fn send(&self, batch: &SendBatch, now: u64) -> BatchResult {
        let refused = |why: &str| (0, Some(BatchFault::Refusal.because(why)));
        let Some(receiver) = self.receivers.named(&batch.to) else {
            return refused("the sender's node has not registered the name of the receiver");
        };
        let mut previous = 0;
        let attempt = |unsent: &Arc<UnsentMessage>| DurableAttempt {
            life: unsent.mark.life,
            number: unsent.mark.number,
            previous: std::mem::replace(&mut previous, unsent.mark.number),
            valid_until: now + ATTEMPT_LASTS,
            is_release: batch.is_release,
            method: unsent.message.method.clone(),
            shape: unsent.message.arguments.shape,
            arguments: unsent.message.arguments.bytes.clone(),
        };
        let attempts: Vec<_> = batch.messages.iter().map(attempt).collect();
        if let Some(result) = self.release_by_holder(batch, &attempts).await {
            return result;
        }
        // A receiver in this process decodes on this task, perhaps with a `From` of the user.
        let mut delivering = receiver.deliver(&attempts, self.lease.as_ref());
        let delivered = poll_fn(|task| panics::poll_caught(delivering.as_mut(), task)).await;
        match delivered.unwrap_or_else(|panic| refused(&format!("reading it {panic}"))) {
            (confirmed, Some(failure)) if failure.fault == BatchFault::Refusal => {
                let confirmed = confirmed.max(self.ask_holder(batch).await.unwrap_or(0));
                (
                    confirmed,
                    Some(failure).filter(|_| confirmed < attempts.len()),
                )
            }
            result => result,
        }
    }

    /// Gives a release to the holder of its receiver, which starts no actor for it (D6). `None` if
    /// the batch must go to the receiver itself.
    async fn release_by_holder(
        &self,
        batch: &SendBatch,
        attempts: &[DurableAttempt],
    ) -> Option<BatchResult> {
        let release = attempts.first().filter(|it| it.is_release)?.clone();
        let (holder, key) = (self.receivers.holder(&batch.to)?, batch.to.parts().1);
        // No status shows the cause for a release.
        match holder.release(key, release).await {
            Released::Done => Some((1, None)),
            Released::Refused => Some((0, Some(BatchFault::Refusal.because("")))),
            Released::Later => Some((0, Some(BatchFault::Transient.because("")))),
            Released::AskReceiver => None,
        }
    }

    /// Returns the number of messages in a batch that a receiver has handled before its end (D8).
    async fn ask_holder(&self, batch: &SendBatch) -> Option<usize> {
        let Mark { life, number } = batch.messages.first()?.mark;
        let released = batch.is_release.then_some(number);
        let (holder, key) = (self.receivers.holder(&batch.to)?, batch.to.parts().1);
        let done = holder.mark(key, MarkQuery { life, released }).await?;
        Some(batch.messages.partition_point(|it| it.mark.number <= done))
    }

    /// Logs the problem of a sender whose store has no status.
    fn log(problem: &str) {
        static LIMITER: LogLimiter = LogLimiter::new();
        if let Some(last_10s) = LIMITER.count() {
            tracing::warn!(target: "quorate::dead_letter", last_10s, problem, "a durable message or an effect is kept for later; check its receiver or its function");
        }
    }
}

/// Gives a batch up when a restore begins, because its search could end much later (B13).
async fn until_held<T>(
    hold: Option<RestoreHold>,
    sending: impl Future<Output = T>,
) -> Result<T, BatchFailure> {
    tokio::select! {
        biased;
        Some(()) = when_some(hold.as_ref().map(RestoreHold::sending_stopped)) => {
            Err(BatchFault::Transient.because("a restore has held it back"))
        }
        result = sending => Ok(result),
    }
}

/// Awaits an event. Without one, the `None` disables its branch of a `select!`.
async fn when_some<T>(event: Option<impl Future<Output = T>>) -> Option<T> {
    Some(event?.await)
}
