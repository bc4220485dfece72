//! Leads the ref of one key to its actor, by asking the key's shard.

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use quorate::__private::{is_in_actor, is_in_stopping_actor};
use quorate::{Actor, ActorRef, CallError, ExitReason, Redirector, System};
use tokio::runtime::Handle;

use crate::hosting::{KeyAddress, Opened, Shard};

/// Time limit for one request to a shard. It includes the start of the actor.
const OPEN_TIMEOUT: Duration = Duration::from_secs(10);
/// The pause after a request to a shard that had no result.
const OPEN_RETRY: Duration = Duration::from_millis(50);

/// Creates the redirector of a ref that looks for a key's actor.
pub(super) fn key_redirector<A: Actor>(
    name: &'static str,
    key: &str,
    shard: &ActorRef<Shard>,
    system: &System,
    runtime: &Handle,
) -> Redirector<A> {
    let lookup = Arc::new(KeyLookup {
        name,
        key: key.to_owned(),
        shard: shard.clone(),
        system: system.clone(),
        is_running: AtomicBool::new(false),
        is_for_actor: AtomicBool::new(false),
        is_for_stopping: AtomicBool::new(false),
    });
    let runtime = runtime.clone();
    let (redirector, _) = ActorRef::located_by(move |redirector: Redirector<A>| {
        // The waiting call runs this function, so the current actor is the caller.
        if is_in_actor() {
            lookup.is_for_actor.store(true, Ordering::SeqCst);
        }
        if is_in_stopping_actor() {
            lookup.is_for_stopping.store(true, Ordering::SeqCst);
        }
        if !lookup.is_running.swap(true, Ordering::SeqCst) {
            runtime.spawn(Arc::clone(&lookup).run(redirector));
        }
    });
    redirector.move_with(shard);
    redirector
}

/// Looks for the actor of one key: once, and again while calls or casts wait for it.
struct KeyLookup {
    name: &'static str,
    key: String,
    shard: ActorRef<Shard>,
    system: System,
    is_running: AtomicBool,
    /// Whether an actor has waited since the last answer. A shard that moves may wait for it.
    is_for_actor: AtomicBool,
    /// Whether such an actor was told to end.
    is_for_stopping: AtomicBool,
}

impl KeyLookup {
    async fn run<A: Actor>(self: Arc<Self>, redirector: Redirector<A>) {
        loop {
            if let Some(found) = self.ask().await {
                self.is_for_actor.store(false, Ordering::SeqCst);
                self.is_for_stopping.store(false, Ordering::SeqCst);
                // Before the calls go on: one that is refused there begins the next lookup.
                self.is_running.store(false, Ordering::SeqCst);
                return match found {
                    Ok((actor, epoch)) => redirector.set(&actor, epoch),
                    Err(reason) => redirector.fail(reason),
                };
            }
            tokio::time::sleep(OPEN_RETRY).await;
            self.is_running.store(false, Ordering::SeqCst);
            // A call that came before the line above has begun no lookup, so this one goes on.
            if !redirector.is_awaited() || self.is_running.swap(true, Ordering::SeqCst) {
                return;
            }
        }
    }

    /// Asks the shard once. `None` when it should be asked again.
    async fn ask<A: Actor>(&self) -> Option<Result<(ActorRef<A>, u64), ExitReason>> {
        let failed = match self.open().await {
            Ok(Opened::Running(KeyAddress { actor, epoch })) => {
                let actor = actor.into_ref(&self.system);
                let other = || ExitReason::error("the key's actor has another type on its node");
                return Some(actor.map(|actor| (actor, epoch)).ok_or_else(other));
            }
            Ok(Opened::Failed(why)) => why,
            Err(error @ (CallError::UnknownMessage { .. } | CallError::SchemaMismatch { .. })) => {
                error.to_string()
            }
            Ok(Opened::Moving) | Err(_) => return None,
        };
        tracing::debug!(
            name = self.name,
            key = self.key,
            reason = failed,
            "an actor could not be reached by its key"
        );
        Some(Err(ExitReason::error(failed)))
    }

    async fn open(&self) -> Result<Opened, CallError> {
        let (shard, key) = (&self.shard, || self.key.clone());
        let opened = shard.open(key()).timeout(OPEN_TIMEOUT).await?;
        if !matches!(opened, Opened::Moving) || !self.is_for_actor.load(Ordering::SeqCst) {
            return Ok(opened);
        }
        // A holder of an older release does not know this message, and is asked again later.
        let again = shard.open_for_actor(key(), self.is_for_stopping.load(Ordering::SeqCst));
        Ok(again.timeout(OPEN_TIMEOUT).await.unwrap_or(Opened::Moving))
    }
}
