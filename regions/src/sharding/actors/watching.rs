//! Notes the result of each start, and removes the actors that have ended from their shard.
//!
//! A task waits for the start, and another one for the end. Between the two, the actor has only a
//! callback, because a waiting task would take a tenth of an idle actor's memory.

use std::sync::Arc;

use quorate::host::erased;
use quorate::lifecycle::Starting;
use quorate::{ExitReason, StartError};
use tokio::time::timeout;

use super::{Running, ShardActors};
use crate::hosting::START_MAX;
use crate::sharding::eviction::Place;
use crate::sharding::observed::Observed;
use crate::sharding::start_filter::Life;

/// The values that stay with an actor until it is removed.
pub(super) struct Watched {
    pub(super) key: Arc<str>,
    pub(super) place: Option<Place>,
    pub(super) removal: RemovalGuard,
    /// Whether the actor's supervisor restarts it. If so, its final end is reported as a problem.
    pub(super) is_restarted: bool,
}

/// Marks an actor as removed when this value is dropped, even if its task is dropped unfinished.
#[derive(Default)]
pub(super) struct RemovalGuard(Arc<Observed<Life>>);

impl RemovalGuard {
    pub(super) fn life(&self) -> Arc<Observed<Life>> {
        Arc::clone(&self.0)
    }
}

impl Drop for RemovalGuard {
    fn drop(&mut self) {
        self.0.change(|it| it.is_removed = true);
    }
}

impl ShardActors {
    /// Waits for the start of an actor, and arranges for the actor's removal.
    pub(super) async fn watch_start(
        self: Arc<Self>,
        watched: Watched,
        running: Running,
        starting: Starting,
    ) {
        let (key, actor) = (&watched.key, &running.actor);
        let result = timeout(START_MAX, starting.finished()).await;
        if result.is_err() && !actor.terminate(&self.system).await {
            self.note_blocking(key, actor.id());
        }
        let too_slow = || format!("its start took longer than {START_MAX:?}");
        let result =
            result.unwrap_or_else(|_| Err(StartError::Failed(ExitReason::error(too_slow()))));
        let has_started = result.is_ok();
        running.store.set_first_slot(None);
        if result != Err(StartError::Ignored) {
            self.data.count_start(has_started);
        }
        self.data.store.problems.note_start(key, &result);
        running.life.change(|it| it.started = Some(result));
        // The shard owns the actor, which owns this callback. A strong reference would keep all
        // three alive if the runtime ended before the actor.
        let actors = Arc::downgrade(&self);
        actor.on_exit(Box::new(move || {
            if let Some(actors) = actors.upgrade() {
                let runtime = actors.runtime.clone();
                runtime.spawn(erased(actors.watch_end(watched, has_started)));
            }
        }));
    }

    /// Waits until an actor has ended and is not restarted, and removes it.
    async fn watch_end(self: Arc<Self>, watched: Watched, has_started: bool) {
        let Watched {
            key,
            place,
            removal,
            is_restarted,
        } = watched;
        let Some(Running { actor, store, .. }) = self.known.lock().actors.get(&key).cloned() else {
            return;
        };
        let (reason, problems) = (actor.gone().await, &self.data.store.problems);
        drop(place);
        if has_started && is_restarted {
            problems.note_crash(&key, &reason);
        }
        {
            // Clear the key's problems under the lock. Otherwise this could clear problems that the
            // key's next actor has already reported.
            let mut known = self.known.lock();
            problems.table().note_end(&key);
            known.actors.remove(&key);
        }
        store.release();
        // Skip this after a failed start. Otherwise a due reminder would at once cause the next
        // start, which would fail again.
        if let Some(due) = store.due().get().filter(|_| has_started) {
            self.note_asleep(due);
        }
        if store.due().get().is_some_and(|it| it.has_outbox) {
            self.deliver_outbox(&key);
        }
        drop(removal);
    }
}
