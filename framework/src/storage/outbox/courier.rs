//! [`Courier`]: drives an outbox, outside of its sender's turn.

use std::future::poll_fn;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};

use tokio::task::JoinSet;
use tokio::time::{Instant, sleep_until, timeout_at};

use super::first_attempts::AttemptStage;
use super::lane::SendBatch;
use super::receivers::{CourierPauses, DurableReceiver, EffectJob, EffectOutcome, Receivers};
use super::shared::SharedOutbox;
use super::unsent::{ATTEMPT_LASTS, Mark, UnsentMessage};
use crate::header::{HeaderRef, WeakHeaderRef, panics};
use crate::lease::Lease;
use crate::runtime::erased::erased;
use crate::runtime::log_limiter::LogLimiter;
use crate::storage::pauses::random_share;
use crate::storage::{
    BatchFailure, BatchFault, BatchResult, DurableAttempt, MarkQuery, Released, RestoreHold,
    StateStore, millis_of,
};

/// The most batches of one sender that are under way, each for another receiver. Effects do not
/// count, because they may wait long for a worker. The room of the outbox bounds them.
const BATCHES_MAX: usize = 1_024;

/// The sender on whose behalf messages are delivered.
#[derive(Clone)]
pub(crate) struct Courier {
    pub(super) receivers: Arc<dyn Receivers>,
    lease: Option<Lease>,
    /// `None` if the sender does not run (D9).
    sender: Option<WeakHeaderRef>,
    /// The way to a sender without a name, for the items of its effects.
    unnamed_sender: Option<Arc<dyn DurableReceiver>>,
    /// The pause of the courier before this one, which is over.
    pub(super) resumes: Option<CourierPause>,
}

/// The rest of a courier that has ended to make room for others, for the one that goes on (D9).
#[derive(Clone, Copy, Debug)]
pub struct CourierPause {
    pub(super) until: Instant,
    pub(super) life: u128,
    pub(super) has_failed: bool,
}

/// The present work of a courier, by which its host decides whether it may stay.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum CourierActivity {
    /// It has nothing to do for a while.
    Paused,
    /// It waits for a receiver or a worker, and its successor would lose nothing.
    Waiting,
    /// An attempt of an effect runs, or a result is not saved. Its successor may repeat that work.
    Attempting,
}

impl CourierPause {
    pub(crate) async fn ended(self, pauses: &CourierPauses) {
        let requested = pauses.retries.requested(self.life);
        drop(timeout_at(self.until, requested).await);
    }
}

impl Courier {
    /// Creates the courier of an actor that runs.
    pub(crate) fn attended(
        receivers: Arc<dyn Receivers>,
        sender: &HeaderRef,
        unnamed_sender: Option<Arc<dyn DurableReceiver>>,
    ) -> Self {
        Self {
            receivers,
            unnamed_sender,
            lease: sender.lease().cloned(),
            sender: Some(sender.downgrade()),
            resumes: None,
        }
    }

    /// Creates the courier of an actor that does not run.
    pub(crate) fn unattended(
        receivers: Arc<dyn Receivers>,
        lease: Lease,
        resumes: Option<CourierPause>,
    ) -> Self {
        Self {
            receivers,
            lease: Some(lease),
            sender: None,
            unnamed_sender: None,
            resumes,
        }
    }

    /// Returns whether an attempt runs for the outbox with this life.
    pub(crate) fn has_attempt(&self, life: u128) -> bool {
        self.receivers.has_attempt(life)
    }

    pub(super) fn is_unattended(&self) -> bool {
        self.sender.is_none()
    }

    /// Sends messages until the future is dropped.
    pub(crate) async fn run(&self, shared: &SharedOutbox, store: &dyn StateStore) {
        let (mut under_way, mut effects) = (JoinSet::new(), JoinSet::new());
        let origin = shared.origin;
        let had_problem = AtomicBool::new(false);
        let report = |problem: Option<&str>| {
            let had_problem = had_problem.swap(problem.is_some(), Ordering::Relaxed);
            let is_reported = store.note_undelivered(problem);
            if let Some(problem) = problem.filter(|_| !had_problem && !is_reported) {
                Self::log(problem);
            }
        };
        if let problem @ Some(_) = shared.lock().problem() {
            report(problem);
        }
        let begun = if self.is_unattended() {
            AttemptStage::Unattended
        } else {
            AttemptStage::Attended
        };
        let hold = store.restore_hold();
        loop {
            let cancelled = std::mem::take(&mut shared.lock().cancelled);
            for effect in &cancelled {
                self.receivers.drop_attempt(*effect);
            }
            // A cancellation, or an item of an effect, ends a problem without the end of a batch.
            if (had_problem.load(Ordering::Relaxed) || !cancelled.is_empty())
                && shared.lock().has_no_problem()
            {
                report(None);
            }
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
            let finish = |batch: &SendBatch, result| {
                (self.receivers.pauses().first_attempts).note(batch, AttemptStage::Made);
                let mut outbox = shared.lock();
                outbox.handle_result(origin.elapsed(), batch, result, random_share());
                shared.note_progress();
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
            sender: self.sender,
            unnamed_sender: self.unnamed_sender,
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
            method: unsent.message.saved_method().into_owned(),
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
