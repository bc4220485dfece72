//! The planned move of a shard: waits for running attempts of effects before and after the shard's
//! actors are stopped, and saves the results of these attempts (F10).

use futures_util::{StreamExt as _, stream};
use quorate::durable::SaveError;
use quorate::host::{EffectResults, MovingEffects};
use quorate::lifecycle::Shutdown;

use super::ShardActors;
use crate::hosting::{Obstacle, save_results};

/// The most keys of a shard whose results are saved at once.
const SAVES_MAX: usize = 64;

impl ShardActors {
    /// Stops all actors for a move, and closes the shard. `shutdown_of` returns the policy of a key
    /// whose actor does not run.
    ///
    /// # Errors
    ///
    /// As for [`stop_all`](Self::stop_all).
    pub(in crate::sharding) async fn wind_down(
        &self,
        may_stay: bool,
        shutdown_of: &(dyn Fn(&str) -> Option<Shutdown> + Sync),
    ) -> Result<(), Obstacle> {
        let shutdown = |key: &str| {
            let running = self.known.lock().actors.get(key).map(|it| it.stop.shutdown);
            running.or_else(|| shutdown_of(key)).unwrap_or_default()
        };
        let mut effects = MovingEffects::begin(self.system.clone(), self.lease.of_keys());
        // Skip the wait if an actor already blocks the move. The move will be given up, so pausing
        // the shard's effects would gain nothing.
        if !may_stay || self.start_filter().blocking_keys().is_empty() {
            effects.attempts_ended(&shutdown).await;
        }
        let stopped = self.stop_all(may_stay).await;
        if stopped == Err(Obstacle::Resumed) {
            effects.resume();
            return stopped;
        }
        effects.attempts_ended(&shutdown).await;
        let save = |(key, results): (String, _)| async move { self.save(&key, results).await };
        let saves = stream::iter(effects.finish())
            .map(save)
            .buffer_unordered(SAVES_MAX);
        let all = saves.fold(Ok(()), |all, one| std::future::ready(all.and(one)));
        save_results(self.name.name, all).await;
        stopped
    }

    async fn save(&self, key: &str, results: EffectResults) -> Result<(), SaveError> {
        // Save nothing in two cases. A key without a courier task has no unfinished effects. And if
        // the key's actor has failed to stop, the record still belongs to that actor.
        if !self.has_courier(key) || self.has(key) {
            return Ok(());
        }
        let _lock = self.locks.lock(key).await;
        let record = self.data.records.load(key).await?.record;
        let store = self.outbox_store(key, &record.unwrap_or_default());
        results.save(store).await
    }
}
