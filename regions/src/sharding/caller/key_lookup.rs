//! Finds the location for the ref of one key, by asking the key's shard to *open* the key: to
//! return the address of its actor, which is started if necessary.
//!
//! If the shard's holder is in another region, calls are sent along with that request as *early
//! calls*. Within a region, calls wait for the answer. That costs little, and lets the calls
//! survive the loss of the holder.

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use quorate::host::{
    EarlyCalls, EarlyRedirector, Mutex, erased, is_in_actor, is_in_stopping_actor,
};
use quorate::sending::Redirector;
use quorate::{Actor, ActorRef, CallError, ExitReason, NodeId, System};
use tokio::runtime::Handle;
use tokio::time::Instant;

use crate::id::{MemberName, RegionName};
use crate::sharding::shard::{KeyAddress, OPEN_TIMEOUT, Opened, Shard};

use super::key_redirector::KeyRedirector;

/// The pause after a request to a shard that had no result.
const OPEN_RETRY: Duration = Duration::from_millis(50);
/// The shortest timeout of a request to the shard. So the ref learns its actor's location even if
/// all of its calls have very short deadlines. A longer time would outlast a short wait (A10).
const OPEN_TIMEOUT_MIN: Duration = Duration::from_millis(750);
/// The time after which work that has begun asks again, with a request that is never refused.
const BEGUN_TIMEOUT: Duration = Duration::from_secs(1);
/// The longest timeout of a request to the shard. Calls with later deadlines ask again.
const OPEN_TIMEOUT_MAX: Duration = Duration::from_mins(1);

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
        demand: Mutex::default(),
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
    demand: Mutex<Demand>,
}

/// A summary of the messages that have waited for the location since the shard's last answer.
#[derive(Clone, Copy, Default)]
struct Demand {
    /// Whether an actor has sent one of the messages. A shard that moves may be waiting for that
    /// actor.
    is_for_actor: bool,
    /// Whether an actor that was told to end has sent one of the messages.
    is_for_stopping: bool,
    /// Whether one of the messages must not be refused under load: a cast, a durable message, or a
    /// call that belongs to work which has already begun.
    insists: bool,
    /// The latest deadline of the messages that may be refused. An overloaded holder uses it to
    /// decide whether the actor can start in time.
    deadline: Option<Instant>,
}

impl Demand {
    /// Returns whether a running handler waits for the lookup. Such a lookup must not queue behind
    /// the starts for new calls.
    fn has_begun(self) -> bool {
        self.insists && self.is_for_actor
    }

    fn timeout(self) -> Duration {
        let left = match self.deadline {
            _ if self.has_begun() => BEGUN_TIMEOUT,
            Some(deadline) if !self.insists => deadline - Instant::now(),
            _ => OPEN_TIMEOUT,
        };
        left.clamp(OPEN_TIMEOUT_MIN, OPEN_TIMEOUT_MAX)
    }
}

impl KeyLookup {
    fn begin(self: &Arc<Self>, redirector: Box<dyn KeyRedirector>) {
        {
            // The waiting call runs this function, so the current actor is the caller.
            let (mut demand, deadline) = (self.demand.lock(), redirector.new_call_deadline());
            demand.is_for_actor |= is_in_actor();
            demand.is_for_stopping |= is_in_stopping_actor();
            demand.insists |= deadline.is_none();
            demand.deadline = demand.deadline.max(deadline);
        }
        if !self.is_running.swap(true, Ordering::SeqCst) {
            self.runtime.spawn(erased(Arc::clone(self).run(redirector)));
        }
    }

    async fn run(self: Arc<Self>, redirector: Box<dyn KeyRedirector>) {
        loop {
            let (opened, early_calls) = self.open(redirector.early()).await;
            if matches!(opened, Err(CallError::Busy)) {
                drop(early_calls);
                self.end();
                return redirector.refuse_new_calls();
            }
            if let Err(CallError::Denied(why)) = opened {
                self.end();
                return redirector.deny(why);
            }
            let is_absent = opened.as_ref().is_ok_and(Opened::is_not_found);
            if let Some(found) = self.found(opened) {
                self.end();
                return match found.map(|it| redirector.set_address(it, &self.system)) {
                    Ok(true) => {}
                    Ok(false) => redirector.fail(ExitReason::error(OTHER_TYPE), false),
                    Err(reason) => redirector.fail(reason, is_absent),
                };
            }
            drop(early_calls);
            tokio::time::sleep(OPEN_RETRY).await;
            self.is_running.store(false, Ordering::SeqCst);
            // A call that arrived before `is_running` was cleared has not begun its own lookup, so
            // this lookup continues for it.
            if !redirector.is_awaited() || self.is_running.swap(true, Ordering::SeqCst) {
                return;
            }
        }
    }

    /// Marks the lookup as ended. This must happen before the waiting messages are released,
    /// because one of them may begin the next lookup.
    fn end(&self) {
        *self.demand.lock() = Demand::default();
        self.is_running.store(false, Ordering::SeqCst);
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
        let is_shown = !quorate::host::hides_keys_of(self.name);
        tracing::debug!(
            name = self.name,
            key = is_shown.then_some(&*self.key),
            reason = is_shown.then_some(&*failed),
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
        let mut timeout = self.demand.lock().timeout();
        let ahead = redirector.open_key(&self.system, shard, (&self.key, timeout), is_far);
        // Wait longer than the holder's own time limit, because only the holder's answer says what
        // became of the early calls.
        let (opened, early_calls) = match tokio::time::timeout(2 * OPEN_TIMEOUT, ahead).await {
            Ok(Some((answer, early_calls))) => {
                timeout = timeout.min(OPEN_TIMEOUT);
                let opened = answer.map(Opened::from).ok_or(CallError::Busy);
                (opened, Some(early_calls))
            }
            Ok(None) => (shard.open(key()).timeout(timeout).await, None),
            Err(_) => (Err(CallError::Timeout), None),
        };
        let demand = *self.demand.lock();
        match opened {
            Ok(Opened::Moving) if demand.is_for_actor => drop(early_calls),
            Err(CallError::Timeout) if demand.has_begun() => drop(early_calls),
            Err(CallError::Busy) if demand.insists => drop(early_calls),
            // A call with a later deadline has arrived since the request was sent, so ask again.
            Err(CallError::Busy) if demand.timeout() > timeout + OPEN_TIMEOUT_MIN => {
                drop(early_calls);
                return (shard.open(key()).timeout(demand.timeout()).await, None);
            }
            _ => return (opened, early_calls),
        }
        // Ask again with `open_for_actor`, which is not refused under load. A holder of an older
        // release does not know that message, so an error counts as `Moving` and is retried later.
        let again = shard.open_for_actor(key(), demand.is_for_stopping);
        (
            Ok(again.timeout(OPEN_TIMEOUT).await.unwrap_or(Opened::Moving)),
            None,
        )
    }
}

fn region_of(node: &NodeId) -> Option<RegionName> {
    Some(node.name.parse::<MemberName>().ok()?.region)
}
