//! [`Courier`]: the task that delivers the messages and effects of an outbox, outside of the
//! sender's turns.
//!
//! A courier is *attended* if its sender is running, and *unattended* otherwise. A *release* tells
//! a receiver that no message will be repeated. The *holder* of a receiver is the node that has its
//! lease, and can read its saved data without starting it.

use std::borrow::Cow;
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
use crate::header::ref_name::RefName;
use crate::header::{HeaderRef, WeakHeaderRef, panics};
use crate::lease::Lease;
use crate::runtime::erased::erased;
use crate::runtime::log_limiter::LogLimiter;
use crate::storage::pauses::random_share;
use crate::storage::{
    BatchFailure, BatchFault, BatchResult, DurableAttempt, MarkQuery, RecordFormat, Released,
    RestoreHold, SavedMessage, StateStore, Storing, millis_of,
};

/// The most batches that one sender has in flight, each for a different receiver. Batches of
/// effects do not count, because they may wait long for a worker. The outbox's size limit bounds
/// those.
const BATCHES_MAX: usize = 1_024;

/// The sender on whose behalf messages are delivered.
#[derive(Clone)]
pub(crate) struct Courier {
    pub(super) receivers: Arc<dyn Receivers>,
    lease: Option<Lease>,
    /// `None` if the sender does not run (D9).
    sender: Option<WeakHeaderRef>,
    /// Delivers the items that effects report to the sender, if the sender has no name.
    unnamed_sender: Option<Arc<dyn DurableReceiver>>,
    /// The pause with which the previous courier of this outbox ended. It has already elapsed.
    pub(super) resumes: Option<CourierPause>,
}

/// The state that a courier leaves for the next courier of its outbox (D9). A courier leaves it
/// when it is ended to make room for the couriers of other outboxes. It has the end of the pause
/// between attempts, the id of the outbox, and whether the last batch for some receiver has failed.
#[derive(Clone, Copy, Debug)]
pub struct CourierPause {
    pub(super) until: Instant,
    pub(super) life: u128,
    pub(super) has_failed: bool,
}

/// The present activity of a courier, by which its host decides whether to end it.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum CourierActivity {
    /// It has nothing to do for a while.
    Paused,
    /// The courier waits for a receiver or a worker. Replacing it would lose no work.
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

    /// Returns whether an attempt of an effect is running for the outbox with this life (its id).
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
        let is_harmless = |effect| self.receivers.take_harmless(effect, self.lease.as_ref());
        loop {
            if shared.lock().end_withdrawn(origin.elapsed(), &is_harmless) {
                shared.note_progress();
            }
            let cancelled = std::mem::take(&mut shared.lock().cancelled);
            for effect in &cancelled {
                self.receivers.drop_attempt(*effect);
            }
            // A cancellation, or an item that an effect reports, can solve a problem although no
            // batch has ended, so `finish` below would not report that.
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
                    // An effect's attempt outlives this courier. If the sender starts meanwhile, it
                    // gets a new courier, and the stage `Unattended` lets that courier join the
                    // attempt at once, without a pause.
                    first_attempts.note(&batch, AttemptStage::Unattended);
                    effects.spawn(erased(courier.run_effects(batch, now, hold)));
                } else {
                    first_attempts.note(&batch, begun);
                    let sealed = batch.has_calls().then(|| store.sealed_key()).flatten();
                    let format = store.record_format();
                    under_way.spawn(async move {
                        let sending = courier.send(&batch, now, sealed, format);
                        let sent = until_held(hold, sending).await;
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
                // No operator could see or drop an effect that such a store keeps (F15).
                if outbox.given_up.needs_write && !store.note_undelivered(outbox.problem()) {
                    outbox.drop_given_up(origin.elapsed(), &|_| true);
                }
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

    /// Sends one batch. `now` must have been read before the lease is checked, so that an attempt
    /// cannot get a deadline that was computed after the lease was lost (D7).
    async fn send(
        &self,
        batch: &SendBatch,
        now: u64,
        sealed_key: Option<Storing<String>>,
        format: RecordFormat,
    ) -> BatchResult {
        let refused = |why: &str| (0, Some(BatchFault::Refusal.because(why)));
        let Some(receiver) = batch.to.actor().and_then(|it| self.receivers.named(it)) else {
            return refused("the sender's node has not registered the name of the receiver");
        };
        let sealed_key = match sealed_key {
            None => None,
            Some(sealing) => match sealing.await {
                Ok(key) => Some(key),
                Err(error) => return (0, Some(BatchFault::Transient.because(error.to_string()))),
            },
        };
        let mut previous = 0;
        let attempt = |unsent: &Arc<UnsentMessage>| {
            let message = with_sender_key(&unsent.message, sealed_key.as_deref());
            let (method, arguments) = format.sent(&message);
            DurableAttempt {
                life: unsent.mark.life,
                number: unsent.mark.number,
                previous: std::mem::replace(&mut previous, unsent.mark.number),
                valid_until: now + ATTEMPT_LASTS,
                is_release: batch.is_release,
                method,
                shape: arguments.shape,
                arguments: arguments.bytes,
            }
        };
        let attempts: Vec<_> = batch.messages.iter().map(attempt).collect();
        if let Some(result) = self.release_by_holder(batch, &attempts).await {
            return result;
        }
        // A receiver in this process decodes the message on this task. That may run a user's `From`
        // conversion, so panics are caught.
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

    /// Sends a release to the receiver's holder, which handles it without starting the actor (D6).
    /// Returns `None` if the batch must go to the receiver itself.
    async fn release_by_holder(
        &self,
        batch: &SendBatch,
        attempts: &[DurableAttempt],
    ) -> Option<BatchResult> {
        let release = attempts.first().filter(|it| it.is_release)?.clone();
        let to = batch.to.actor()?;
        let (holder, key) = (self.receivers.holder(to)?, to.parts().1);
        // The reasons are empty because the status never shows why a release has failed.
        match holder.release(key, release).await {
            Released::Done => Some((1, None)),
            Released::Refused => Some((0, Some(BatchFault::Refusal.because("")))),
            Released::Later => Some((0, Some(BatchFault::Transient.because("")))),
            Released::AskReceiver => None,
        }
    }

    /// Asks the holder of a receiver that has refused a batch, perhaps because it has ended, how
    /// many of the batch's messages the receiver had handled earlier (D8).
    async fn ask_holder(&self, batch: &SendBatch) -> Option<usize> {
        let Mark { life, number } = batch.messages.first()?.mark;
        let released = batch.is_release.then_some(number);
        let to = batch.to.actor()?;
        let (holder, key) = (self.receivers.holder(to)?, to.parts().1);
        let done = holder.mark(key, MarkQuery { life, released }).await?;
        Some(batch.messages.partition_point(|it| it.mark.number <= done))
    }

    /// Logs a delivery problem that the sender's store does not report to the operator.
    fn log(problem: &str) {
        static LIMITER: LogLimiter = LogLimiter::new();
        if let Some(last_10s) = LIMITER.count() {
            tracing::warn!(target: "quorate::dead_letter", last_10s, problem, "a durable message or an effect is kept for later; check its receiver or its function");
        }
    }
}

/// Returns a message whose return address, if it has one, has this key.
fn with_sender_key<'a>(message: &'a SavedMessage, key: Option<&str>) -> Cow<'a, SavedMessage> {
    let mut message = Cow::Borrowed(message);
    if let Some(key) = key
        && let Some(Some(sender)) = message.to_mut().caller_mut()
    {
        *sender = RefName::new(sender.parts().0, key);
    }
    message
}

/// Runs `sending`, but gives up when a restore's hold begins. Otherwise a batch that is still
/// looking for its receiver could be delivered much later (B13).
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

/// Awaits `event` if there is one. Otherwise returns `None`, which disables a `select!` branch.
async fn when_some<T>(event: Option<impl Future<Output = T>>) -> Option<T> {
    Some(event?.await)
}
