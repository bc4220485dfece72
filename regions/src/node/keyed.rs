//! Refs to keyed actors, which find their actor by its key.

use std::fmt;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, Mutex, OnceLock, PoisonError};
use std::time::{Duration, Instant};

use quorate::__private::CastLimits;
use quorate::remote::RefName;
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
pub struct KeyedActors<A: Actor>(Arc<Inner<A>>);

struct Inner<A: Actor> {
    name: &'static str,
    names: RefNames,
    records: NamedRecords,
    system: System,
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
        let inner = Arc::new(Inner {
            name,
            names,
            records,
            system,
            runtime: Handle::current(),
            known,
            cast_limits: OnceLock::new(),
        });
        let get = |inner, key: &str| Some(Self(inner).get(key));
        inner.names.follow(&inner.system, &inner, get);
        Self(inner)
    }

    /// Lets a cast start its actor.
    pub(super) fn started_by_casts(self) -> Self {
        let limits = || Arc::new(CastLimits::new(self.0.system.clone()));
        self.0.cast_limits.get_or_init(limits);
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
    /// behind it. At most 16,384 casts wait for one key, and 65,536 for all keys; further ones are
    /// refused. An accepted cast is lost in these cases:
    ///
    /// - The start fails, the cast has waited for 30 s, or it is too long for another node.
    ///   `#[undelivered]` gets it on this node.
    /// - The actor ends, also by idleness, while the cast is on its way or in the mailbox. This
    ///   node hears of an end on another node half a round trip after the actor's `#[stopped]`.
    /// - The mailbox on another node stays full.
    /// - One of the two nodes ends, or their connection.
    ///
    /// [`ActorRef::send`] is for actors of this process, and starts none. Use the methods instead.
    pub fn get(&self, key: &str) -> ActorRef<A> {
        self.find(key).actor()
    }

    /// Returns the redirector of the ref to a key's actor.
    pub(super) fn find(&self, key: &str) -> Redirector<A> {
        let is_too_long = key.len() > KEY_BYTES_MAX;
        if is_too_long {
            let why = ExitReason::error(too_long(key));
            let fail = move |redirector: Redirector<A>| redirector.fail(why.clone());
            return ActorRef::located_by(fail).0;
        }
        let known = self.0.known[shard_of(key)].lock();
        let mut known = known.unwrap_or_else(PoisonError::into_inner);
        known.get(key, Instant::now(), || self.redirector(key))
    }

    /// Creates the redirector of a ref that looks for a key's actor.
    fn redirector(&self, key: &str) -> Redirector<A> {
        let lookup = Arc::new(KeyLookup {
            name: self.0.name,
            key: key.to_owned(),
            shard: self.shard(key).clone(),
            system: self.0.system.clone(),
            is_running: AtomicBool::new(false),
        });
        let runtime = self.0.runtime.clone();
        let (redirector, actor) = ActorRef::located_by(move |redirector: Redirector<A>| {
            if !lookup.is_running.swap(true, Ordering::SeqCst) {
                runtime.spawn(Arc::clone(&lookup).run(redirector));
            }
        });
        self.0.names.of(key).give_to(&actor);
        redirector.move_with(self.shard(key));
        if let Some(limits) = self.0.cast_limits.get() {
            redirector.hold_casts(limits);
        }
        redirector
    }

    /// Returns the ref to the actor of a key that runs at `location`.
    pub(super) fn found(&self, key: &str, location: KeyAddress) -> ActorRef<A> {
        let redirector = self.find(key);
        if let Some(at) = location.actor.into_ref(&self.0.system) {
            redirector.set(&at, location.epoch);
        }
        redirector.actor()
    }

    /// Returns the shard of a key.
    pub(super) fn shard(&self, key: &str) -> &ActorRef<Shard> {
        &self.shards()[shard_of(key)]
    }

    /// Returns all shards.
    pub(super) fn shards(&self) -> &[ActorRef<Shard>] {
        self.0.records.holders()
    }

    pub(super) fn records(&self) -> &NamedRecords {
        &self.0.records
    }

    pub(super) fn system(&self) -> &System {
        &self.0.system
    }

    pub(super) fn ref_name(&self, key: &str) -> RefName {
        self.0.names.of(key)
    }
}

impl<A: Actor> Clone for KeyedActors<A> {
    fn clone(&self) -> Self {
        Self(Arc::clone(&self.0))
    }
}

impl<A: Actor> fmt::Debug for KeyedActors<A> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "KeyedActors({:?})", self.0.name)
    }
}

/// Looks for the actor of one key: once, and again while calls or casts wait for it.
struct KeyLookup {
    name: &'static str,
    key: String,
    shard: ActorRef<Shard>,
    system: System,
    is_running: AtomicBool,
}

impl KeyLookup {
    async fn run<A: Actor>(self: Arc<Self>, redirector: Redirector<A>) {
        loop {
            if let Some(found) = self.ask().await {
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
        let opened = self
            .shard
            .open(self.key.clone())
            .timeout(OPEN_TIMEOUT)
            .await;
        let failed = match opened {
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
}
