//! The stop of a singleton for a planned move, which waits for the attempts of its effects (F10).

use std::sync::Arc;
use std::time::Duration;

use quorate::host::MovingEffects;
use quorate::{Lease, SaveError};
use tokio::time::timeout;

use super::{HostedSingleton, Obstacle};
use crate::hosting::{LeaseStore, Task};

/// The longest time for which a move waits for the saves of its results.
const SAVE_TIMEOUT: Duration = Duration::from_secs(10);

impl HostedSingleton {
    /// Stops an actor that has a store, and saves the results that it has left.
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
        // The end of the actor is reported, and the lease released, only after this lock.
        let _moving = self.moving.lock().await;
        if store.cell.was_ended() {
            // The actor has ended with its lease, and that of a later lease must not be stopped.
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

/// Waits for the save of the results that actors have left, and logs its failure.
pub(crate) async fn save_results(name: &str, saving: impl Future<Output = Result<(), SaveError>>) {
    let saved = timeout(SAVE_TIMEOUT, saving).await;
    if let Err(error) = saved.unwrap_or(Err(SaveError::InDoubt)) {
        tracing::warn!(name, %error, "the results of effects were not saved before a planned move, so the next node may run those effects again");
    }
}
