//! Refs to keyed actors, which find their actor by its key.

use std::fmt;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, Mutex, OnceLock, PoisonError};
use std::time::{Duration, Instant};

use quorate::__private::{CastLimits, is_in_actor, is_in_stopping_actor};
use quorate::{Actor, ActorRef, CallError, ExitReason, Redirector, System};
use tokio::runtime::Handle;

use crate::hosting::{KEY_BYTES_MAX, KeyAddress, NamedRecords, Opened, Shard, too_long};
use crate::id::shard_of;

use super::known_keys::KnownKeys;
use super::ref_names::RefNames;

/// Time limit for one request to a shard. It includes the start of the actor.
const OPEN_TIMEOUT: Duration = Duration::from_secs(10);
/// The pause after a request to a shard that had no result.
const OPEN_RETRY: Duration = Duration::from_millis(50);

/// The actors of one type, one for each key. [`Cluster::keyed`](super::Cluster::keyed) returns it.
/// A clone costs one reference count.
pub struct KeyedActors<A: Actor>(Result<Arc<KeyedName<A>>, Arc<str>>);

/// A name of keyed actors or of children that this node has registered.
pub(super) struct KeyedName<A: Actor> {
    name: &'static str,
    pub(super) names: RefNames,
    pub(super) records: NamedRecords,
    pub(super) system: System,
    runtime: Handle,
    /// One table for each shard, so that callers seldom wait for each other.
    known: Vec<Mutex<KnownKeys<A>>>,
    /// Not set for the children of a supervisor, which no message starts.
    cast_limits: OnceLock<Arc<CastLimits>>,
}

impl<A: Actor> KeyedActors<A> {
    /// # Panics
    ///
    /// Outside of a tokio runtime.
    pub(super) fn new(
        name: &'static str,
        names: RefNames,
        records: NamedRecords,
        system: System,
    ) -> Self {
        let table = |_| Mutex::new(KnownKeys::new(Instant::now()));
        let known = records.shards().iter().map(table).collect();
        let inner = Arc::new(KeyedName {
            name,
            names,
            records,
            system,
            runtime: Handle::current(),
            known,
            cast_limits: OnceLock::new(),
        });
        let get = |inner, key: &str| Some(Self(Ok(inner)).get(key));
        inner.names.follow(&inner.system, &inner, get);
        Self(Ok(inner))
    }

    /// Creates a handle all of whose requests fail for this reason.
    pub(super) fn unregistered(why: &str) -> Self {
        Self(Err(why.into()))
    }

    /// Returns the name, or the reason why it is not registered.
    pub(super) fn registered(&self) -> Result<&KeyedName<A>, String> {
        self.0.as_deref().map_err(ToString::to_string)
    }

    /// Lets a cast start its actor.
    pub(super) fn started_by_casts(self) -> Self {
        if let Ok(name) = &self.0 {
            let limits = || Arc::new(CastLimits::new(name.system.clone()));
            name.cast_limits.get_or_init(limits);
        }
        self
    }

    /// Returns the ref to the actor of a key. It follows the actor from node to node.
    ///
    /// The first call starts the actor, on the node that holds the key's shard, and waits for that
    /// within its deadline. If the start fails, the calls that wait for it end in
    /// [`CallError::Exited`] with the reason, and the next call tries again. Calls of a key with
    /// more than 1,024 bytes always fail in this way.
    ///
    /// A cast starts the actor too. It waits on this node meanwhile, and later casts and calls wait
    /// behind it. At most 16,384 casts wait for one key, and 65,536 for all keys. Another 16,384
    /// are reserved for keys with fewer than 64. Further casts are refused.
    ///
    /// An accepted cast is lost in these cases:
    ///
    /// - The start fails, the actor is not found within 30 s, or the cast is too long for another
    ///   node. `#[undelivered]` gets it on this node.
    /// - The actor ends, also by idleness, while the cast is on its way or in the mailbox. This
    ///   node hears of an end on another node half a round trip after the actor's `#[stopped]`.
    /// - The mailbox stays full, and one of the two nodes has a release without flow control.
    /// - One of the two nodes ends, or their connection.
    ///
    /// [`ActorRef::send`] is for actors of this process, and starts none. Use the methods instead.
    pub fn get(&self, key: &str) -> ActorRef<A> {
        match &self.0 {
            Ok(name) => name.find(key).actor(),
            Err(why) => failing(why).actor(),
        }
    }
}

/// Returns the redirector of a ref whose calls end in [`CallError::Exited`] with this reason.
pub(super) fn failing<A: Actor>(why: &str) -> Redirector<A> {
    let why = ExitReason::error(why);
    ActorRef::located_by(move |redirector: Redirector<A>| redirector.fail(why.clone())).0
}

impl<A: Actor> KeyedName<A> {
    /// Returns the redirector of the ref to a key's actor.
    pub(super) fn find(&self, key: &str) -> Redirector<A> {
        if key.len() > KEY_BYTES_MAX {
            return failing(&too_long(key));
        }
        let known = self.known[shard_of(key)].lock();
        let mut known = known.unwrap_or_else(PoisonError::into_inner);
        known.get(key, Instant::now(), || self.redirector(key))
    }

    /// Creates the redirector of a ref that looks for a key's actor.
    fn redirector(&self, key: &str) -> Redirector<A> {
        let lookup = Arc::new(KeyLookup {
            name: self.name,
            key: key.to_owned(),
            shard: self.shard(key).clone(),
            system: self.system.clone(),
            is_running: AtomicBool::new(false),
            is_for_actor: AtomicBool::new(false),
            is_for_stopping: AtomicBool::new(false),
        });
        let runtime = self.runtime.clone();
        let (redirector, actor) = ActorRef::located_by(move |redirector: Redirector<A>| {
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
        self.names.of(key).give_to(&actor);
        redirector.move_with(self.shard(key));
        if let Some(limits) = self.cast_limits.get() {
            redirector.hold_casts(limits);
        }
        redirector
    }

    /// Returns the ref to the actor of a key that runs at `location`.
    pub(super) fn found(&self, key: &str, location: KeyAddress) -> ActorRef<A> {
        let redirector = self.find(key);
        if let Some(at) = location.actor.into_ref(&self.system) {
            redirector.set(&at, location.epoch);
        }
        redirector.actor()
    }

    /// Returns the shard of a key.
    pub(super) fn shard(&self, key: &str) -> &ActorRef<Shard> {
        &self.records.holders()[shard_of(key)]
    }
}

impl<A: Actor> Clone for KeyedActors<A> {
    fn clone(&self) -> Self {
        Self(self.0.clone())
    }
}

impl<A: Actor> fmt::Debug for KeyedActors<A> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let name = self.registered().map_or("", |it| it.name);
        write!(f, "KeyedActors({name:?})")
    }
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
