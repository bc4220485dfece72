//! [`ItemRoute`]: delivers the items of a streaming effect's attempt to its actor, one batch at a
//! time (F12).

use std::sync::Arc;
use std::time::Duration;

use tokio::sync::Notify;
use tokio::time::sleep;

use super::EffectError;
use super::function::unreadable;
use crate::actor::system::System;
use crate::id::random;
use crate::lease::Lease;
use crate::message::Body;
use crate::message::schema::{Schema, Subject};
use crate::storage::{
    BatchFault, Callback, DurableAttempt, DurableReceiver, EffectJob, Mark, Receivers as _,
    SendBatch, StoredState, StoredTypes,
};

/// The pause before a batch is sent again to an actor that is busy or is restarting.
const RETRY_PAUSE: Duration = Duration::from_millis(100);

/// The route from one attempt to its actor. The actor accepts the attempt's items only while the
/// route exists.
pub(super) struct ItemRoute {
    system: System,
    attempt: u64,
    effect: Mark,
    callback: Callback,
    actor: Arc<dyn DurableReceiver>,
    lease: Option<Lease>,
    batch: Arc<SendBatch>,
    /// The number of batches that the actor has saved for this effect, in all attempts together.
    count: u64,
    /// Notified after each batch, so that the timeout begins anew.
    progress: Arc<Notify>,
}

impl ItemRoute {
    /// Returns the route for the first effect of a job, or `None` if that effect streams no items.
    pub(super) fn of(system: &System, job: &EffectJob, progress: &Arc<Notify>) -> Option<Self> {
        let effect = job.batch.messages.first()?;
        let callback = effect.items()?.clone();
        let named = callback.actor.as_ref().and_then(|it| system.named(it));
        let actor = job.unnamed_sender.clone().or(named.map(Arc::from))?;
        let attempt = random() | 1;
        system.effects().reporting.lock().insert(attempt);
        Some(Self {
            system: system.clone(),
            attempt,
            effect: effect.mark,
            callback,
            actor,
            lease: job.lease.clone(),
            batch: Arc::clone(&job.batch),
            count: job.batch.saved_items.len() as u64,
            progress: Arc::clone(progress),
        })
    }

    /// Returns the batches of earlier attempts, as archives of the type with this schema.
    pub(super) fn saved(
        &self,
        schema: &'static Schema,
    ) -> impl Iterator<Item = Result<Body, EffectError>> {
        let types = StoredTypes::new(Subject::new("items", ""), &[schema]);
        self.batch.saved_items.iter().map(move |it| {
            let data = it
                .data()
                .ok_or_else(|| unreadable("its items are damaged"))?;
            Ok(types.convert(data).map_err(unreadable)?.1)
        })
    }

    /// Sends a batch, and waits until the actor has saved it.
    pub(super) async fn send(&mut self, items: StoredState) -> Result<(), EffectError> {
        let message = self.callback.message(items, self.attempt);
        let attempts = [DurableAttempt::of_items(self.effect, self.count, &message)];
        while let (_, Some(failure)) = self.actor.deliver(&attempts, self.lease.as_ref()).await {
            if failure.lacks_room {
                return Err(EffectError::permanent(
                    "its items were not saved: the open effects of its actor have reported 16 MiB",
                ));
            }
            let why = format!("its items were not saved: {}", failure.why);
            let has_lease = self.lease.as_ref().is_none_or(Lease::is_valid);
            if failure.fault == BatchFault::Refusal || !has_lease {
                return Err(EffectError::transient(why));
            }
            sleep(RETRY_PAUSE).await;
        }
        self.count += 1;
        self.progress.notify_one();
        Ok(())
    }
}

impl Drop for ItemRoute {
    fn drop(&mut self) {
        self.system.effects().reporting.lock().remove(&self.attempt);
    }
}
