//! Refs to keyed actors, which find their actor by its key.

use std::fmt;
use std::sync::{Arc, Mutex, OnceLock, PoisonError};
use std::time::Instant;

use quorate::__private::CastLimits;
#[cfg(doc)]
use quorate::CallError;
use quorate::{Actor, ActorRef, ExitReason, Redirector, System};
use tokio::runtime::Handle;

use crate::hosting::{KEY_BYTES_MAX, KeyAddress, NamedRecords, Shard, too_long};
use crate::id::shard_of;

use super::key_lookup::key_redirector;
use super::known_keys::KnownKeys;
use super::ref_names::RefNames;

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
        let redirector =
            key_redirector(self.name, key, self.shard(key), &self.system, &self.runtime);
        self.names.of(key).give_to(&redirector.actor());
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
