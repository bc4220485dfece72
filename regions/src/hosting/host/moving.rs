//! Stops a singleton for a planned move. The stop first waits for the running attempts of the
//! singleton's effects, and saves their results, so that the next holder need not repeat them
//! (F10).

use std::sync::Arc;
use std::time::Duration;

use quorate::durable::{Lease, SaveError};
use quorate::host::MovingEffects;
use tokio::time::timeout;

use super::{HostedSingleton, Obstacle};
use crate::hosting::{LeaseStore, Task};

/// The longest time for which a move waits until the results of effects are saved.
const SAVE_TIMEOUT: Duration = Duration::from_secs(10);

impl HostedSingleton {
    /// Waits for the running attempts of effects, and stops the actor. Then saves the results of
    /// effects that the actor has not saved itself.
    pub(super) async fn stop_after_attempts(
        &self,
        (store, lease): (Arc<LeaseStore>, Lease),
    ) -> Result<(), Obstacle> {
        let shutdown = self
            .spec
            .as_ref()
            .map(|it| it.shutdown())
            .unwrap_or_default();
        let mut effects = MovingEffects::begin(self.system.clone(), lease);
        effects.attempts_ended(&|_| shutdown).await;
        // While this lock is held, the end of the actor is not reported, so the lease is not
        // released.
        let _moving = self.moving.lock().await;
        if store.cell.was_ended() {
            // The lease has ended, and its actor with it. An actor that runs now belongs to a later
            // lease, and must not be stopped.
            return Ok(());
        }
        let stopped = self.stop_at_once().await;
        effects.attempts_ended(&|_| shutdown).await;
        if let Some(results) = effects.finish().remove("")
            && stopped.is_ok()
            && !self.has_own_store()
        {
            let _repair = self.repair.lock().await;
            save_results(self.name, results.save(store)).await;
        }
        stopped
    }

    pub(super) fn stop_at_once(&self) -> Task<Result<(), Obstacle>> {
        let (local, system) = (self.local(), self.system.clone());
        self.stops.send_replace(true);
        self.redirector.clear();
        Box::pin(async move {
            match local {
                Some(actor) if !actor.terminate(&system).await => Err(Obstacle::Stuck),
                _ => Ok(()),
            }
        })
    }
}

/// Waits for `saving`, which saves the results of effects for stopped actors, and logs a failure.
pub(crate) async fn save_results(name: &str, saving: impl Future<Output = Result<(), SaveError>>) {
    let saved = timeout(SAVE_TIMEOUT, saving).await;
    if let Err(error) = saved.unwrap_or(Err(SaveError::InDoubt)) {
        tracing::warn!(
            name,
            error = error.to_string(),
            "the results of effects were not saved before a planned move, so the next node may run those effects again"
        );
    }
}
