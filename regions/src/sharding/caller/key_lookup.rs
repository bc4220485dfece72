//! Leads the ref of one key to its actor, by asking the key's shard.
//!
//! Calls to a holder in another region travel with that request. Within a region they wait for its
//! answer, which costs little, and lets them outlast the loss of the holder.

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use quorate::host::{EarlyCalls, EarlyRedirector, erased, is_in_actor, is_in_stopping_actor};
use quorate::{Actor, ActorRef, CallError, ExitReason, NodeId, Redirector, System};
use tokio::runtime::Handle;

use crate::id::{MemberName, RegionName};
use crate::sharding::shard::{KeyAddress, OPEN_TIMEOUT, Opened, Shard};

use super::key_redirector::KeyRedirector;

/// The pause after a request to a shard that had no result.
const OPEN_RETRY: Duration = Duration::from_millis(50);

const OTHER_TYPE: &str = "the key's actor has another type on its node";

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
        runtime: runtime.clone(),
        is_running: AtomicBool::new(false),
        is_for_actor: AtomicBool::new(false),
        is_for_stopping: AtomicBool::new(false),
    });
    let (redirector, _) = ActorRef::located_by(move |it: Redirector<A>| lookup.begin(Box::new(it)));
    redirector.move_with(shard);
    redirector
}

/// Looks for the actor of one key: once, and again while calls or casts wait for it.
struct KeyLookup {
    name: &'static str,
    key: String,
    shard: ActorRef<Shard>,
    system: System,
    runtime: Handle,
    is_running: AtomicBool,
    /// Whether an actor has waited since the last answer. A shard that moves may wait for it.
    is_for_actor: AtomicBool,
    /// Whether such an actor was told to end.
    is_for_stopping: AtomicBool,
}

impl KeyLookup {
    fn begin(self: &Arc<Self>, redirector: Box<dyn KeyRedirector>) {
        // The waiting call runs this function, so the current actor is the caller.
        if is_in_actor() {
            self.is_for_actor.store(true, Ordering::SeqCst);
        }
        if is_in_stopping_actor() {
            self.is_for_stopping.store(true, Ordering::SeqCst);
        }
        if !self.is_running.swap(true, Ordering::SeqCst) {
            self.runtime.spawn(erased(Arc::clone(self).run(redirector)));
        }
    }

    async fn run(self: Arc<Self>, redirector: Box<dyn KeyRedirector>) {
        loop {
            let (opened, early_calls) = self.open(redirector.early()).await;
            let is_absent = opened.as_ref().is_ok_and(Opened::is_not_found);
            if let Some(found) = self.found(opened) {
                self.is_for_actor.store(false, Ordering::SeqCst);
                self.is_for_stopping.store(false, Ordering::SeqCst);
                // Before the calls go on: one that is refused there begins the next lookup.
                self.is_running.store(false, Ordering::SeqCst);
                return match found.map(|it| redirector.set_address(it, &self.system)) {
                    Ok(true) => {}
                    Ok(false) => redirector.fail(ExitReason::error(OTHER_TYPE), false),
                    Err(reason) => redirector.fail(reason, is_absent),
                };
            }
            drop(early_calls);
            tokio::time::sleep(OPEN_RETRY).await;
            self.is_running.store(false, Ordering::SeqCst);
            // A call that came before the line above has begun no lookup, so this one goes on.
            if !redirector.is_awaited() || self.is_running.swap(true, Ordering::SeqCst) {
                return;
            }
        }
    }

    /// Reads the answer of the shard. `None` when it should be asked again.
    fn found(&self, opened: Result<Opened, CallError>) -> Option<Result<KeyAddress, ExitReason>> {
        let failed = match opened {
            Ok(Opened::Running(address)) => return Some(Ok(address)),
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

    /// Asks the shard once.
    async fn open(
        &self,
        redirector: EarlyRedirector,
    ) -> (Result<Opened, CallError>, Option<EarlyCalls>) {
        let (shard, key) = (&self.shard, || self.key.clone());
        let is_far = |holder: &NodeId| region_of(holder) != region_of(self.system.node());
        let ahead = redirector.open_key(&self.system, shard, &self.key, is_far);
        // Longer than the holder's own limit, whose answer says what became of the early calls.
        let (opened, early_calls) = match tokio::time::timeout(2 * OPEN_TIMEOUT, ahead).await {
            Ok(Some((answer, early_calls))) => (Ok(answer.into()), Some(early_calls)),
            Ok(None) => (shard.open(key()).timeout(OPEN_TIMEOUT).await, None),
            Err(_) => (Err(CallError::Timeout), None),
        };
        if !matches!(opened, Ok(Opened::Moving)) || !self.is_for_actor.load(Ordering::SeqCst) {
            return (opened, early_calls);
        }
        drop(early_calls);
        // A holder of an older release does not know this message, and is asked again later.
        let again = shard.open_for_actor(key(), self.is_for_stopping.load(Ordering::SeqCst));
        (
            Ok(again.timeout(OPEN_TIMEOUT).await.unwrap_or(Opened::Moving)),
            None,
        )
    }
}

fn region_of(node: &NodeId) -> Option<RegionName> {
    Some(node.name.parse::<MemberName>().ok()?.region)
}
