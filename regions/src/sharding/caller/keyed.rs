//! Refs to keyed actors, which find their actor by its key.

use std::fmt;
use std::marker::PhantomData;
use std::sync::{Arc, OnceLock};
use std::time::Instant;

#[cfg(doc)]
use quorate::CallError;
use quorate::host::{CastLimits, Mutex, RetryBudget, Throttle};
use quorate::sending::Redirector;
use quorate::{Actor, ActorRef, ExitReason, System};
use tokio::runtime::Handle;

use crate::id::shard_of;
use crate::persistence::is_sealed;
use crate::sharding::caller::records::NamedRecords;
use crate::sharding::shard::{KEY_BYTES_MAX, KeyAddress, Shard};

use super::key_lookup::key_redirector;
use super::key_redirector::KeyRedirector as _;
use super::known_keys::KnownKeys;
use super::places::{PlacedName, Places};
use super::ref_names::RefNames;

/// The actors of one type, one for each key. [`Cluster::keyed`](crate::Cluster::keyed) returns it.
/// A clone costs one reference count.
pub struct KeyedActors<A: Actor> {
    /// The error is the reason why all requests fail.
    places: Result<Arc<KeyedPlaces>, Arc<str>>,
    /// The index of the place that `at` has chosen.
    place: Option<usize>,
    actor: PhantomData<fn(A) -> A>,
}

type KeyedPlaces = Places<Arc<KeyedName>>;

/// A name of keyed actors or of children that this node has registered, in one place.
pub(crate) struct KeyedName {
    name: &'static str,
    pub(crate) names: RefNames,
    pub(crate) records: NamedRecords,
    pub(crate) system: System,
    runtime: Handle,
    /// One table for each shard, so that callers seldom wait for each other.
    known: Vec<Mutex<KnownKeys>>,
    /// Not set for the children of a supervisor, which no message starts.
    cast_limits: OnceLock<Arc<CastLimits>>,
    retries: Arc<RetryBudget>,
    /// The throttle of each shard. A shard runs on one node, so the overload of another node does
    /// not throttle the calls to this shard.
    throttles: Vec<Arc<Throttle>>,
}

impl<A: Actor> KeyedActors<A> {
    /// Creates the handle, and lets the system decode refs to its actors in messages and saved
    /// states.
    pub(crate) fn new(places: KeyedPlaces) -> Self {
        for name in places.values() {
            let get = |name: Arc<KeyedName>, key: &str| Some(name.find::<A>(key).actor());
            name.names.follow(&name.system, name, get);
        }
        Self {
            places: Ok(Arc::new(places)),
            place: None,
            actor: PhantomData,
        }
    }

    /// Creates a handle all of whose requests fail for this reason.
    pub(crate) fn unregistered(why: &str) -> Self {
        Self {
            places: Err(why.into()),
            place: None,
            actor: PhantomData,
        }
    }

    /// Returns the name, or the reason why it is not registered.
    pub(crate) fn registered(&self) -> Result<&KeyedName, String> {
        let places = self.places.as_ref().map_err(ToString::to_string)?;
        places.get(self.place).map(Arc::as_ref)
    }

    /// Returns the places of the name, or the reason why it is not registered.
    #[cfg(feature = "gateway")]
    pub(crate) fn all_places(&self) -> Result<&KeyedPlaces, String> {
        self.places.as_deref().map_err(ToString::to_string)
    }

    /// Lets a cast start its actor.
    pub(crate) fn started_by_casts(self) -> Self {
        self.holding_casts(CastLimits::new)
    }

    /// Lets casts wait for their actors. Each place has its own limits on waiting casts, so that a
    /// lost region does not cause casts to other places to be refused.
    pub(crate) fn holding_casts(self, limits: fn(System) -> CastLimits) -> Self {
        for name in self.places.iter().flat_map(|places| places.values()) {
            (name.cast_limits).get_or_init(|| Arc::new(limits(name.system.clone())));
        }
        self
    }

    /// Returns the actors of this name in one [place][distance]. It costs about as much as a clone,
    /// and sends nothing.
    ///
    /// [distance]: https://docs.rs/crate/quorate/latest/source/docs/how-to/distance.md
    ///
    /// The place is a part of an actor's address: `at("eu").get("ann")` and `at("us").get("ann")`
    /// are two actors. The places are the entries of `places` in `[singletons.NAME]`, or the home
    /// regions of a name with `scope = "region"`. With any other place, each request of the result
    /// fails with a text that says what to add to the file.
    #[must_use = "this returns the actors of the place, and changes nothing"]
    pub fn at(&self, place: &str) -> Self {
        match self.places.as_ref().map(|it| it.find(place)) {
            Ok(Ok(index)) => Self {
                places: self.places.clone(),
                place: Some(index),
                actor: PhantomData,
            },
            Ok(Err(why)) => Self::unregistered(&why),
            Err(_) => self.clone(),
        }
    }

    /// Returns the place in whose list of regions this node's region comes earliest. Ties go to the
    /// first place by name. Returns `None` if no place lists the region.
    ///
    /// Use it to choose the place of a new key, and keep the place with the key: other nodes give
    /// other answers.
    pub fn own_place(&self) -> Option<&str> {
        self.places.as_ref().ok()?.own()
    }

    /// Returns the places that [`at`](Self::at) accepts.
    pub fn places(&self) -> impl Iterator<Item = &str> {
        self.places.iter().flat_map(|it| it.names())
    }

    /// Returns the ref to the actor of a key. It follows the actor from node to node.
    ///
    /// The first call starts the actor, on the node that holds the key's shard, and waits for that
    /// within its deadline. If the start fails, the calls that wait for it end in
    /// [`CallError::Exited`] with the reason, and the next call tries again. Calls of a key with
    /// more than 1,024 bytes fail with [`CallError::KeyTooLong`].
    ///
    /// A name with `places` needs [`at`](Self::at) first, unless it has `unplaced = true`.
    ///
    /// A cast starts the actor too. It waits on this node meanwhile, and later casts and calls wait
    /// behind it. At most 16,384 casts wait for one key, and 65,536 for all keys. Room for another
    /// 16,384 casts is reserved for keys that have fewer than 64 waiting. Further casts are
    /// refused.
    ///
    /// An accepted cast is lost in these cases:
    ///
    /// - The start fails, the actor is not found within 30 s, or the cast is too long for another
    ///   node. `#[undelivered]` gets it on this node.
    /// - The actor fails while the cast is on its way or in the mailbox, or its
    ///   `shutdown` time ends before it has come to the cast.
    /// - One of the two nodes ends, or their connection is lost.
    ///
    /// [`ActorRef::send`] works only for actors of this process, and does not start a keyed actor.
    /// Use the actor's methods instead.
    pub fn get(&self, key: &str) -> ActorRef<A> {
        match self.registered() {
            Ok(name) => name.find(key).actor(),
            Err(why) => failing(&why).actor(),
        }
    }
}

/// Returns the redirector of a ref whose calls end in [`CallError::Exited`] with this reason.
pub(crate) fn failing<A: Actor>(why: &str) -> Redirector<A> {
    let why = ExitReason::error(why);
    ended_by(move |it| it.fail(why.clone()))
}

/// Returns a redirector whose calls all get the failure that `end` sets.
fn ended_by<A: Actor>(
    end: impl Fn(Redirector<A>) + Clone + Send + Sync + 'static,
) -> Redirector<A> {
    let (redirector, _) = ActorRef::located_by(end.clone());
    // Set the failure right away, because a durable send reads it without making a call.
    end(redirector.clone());
    redirector
}

impl KeyedName {
    /// # Panics
    ///
    /// Outside of a tokio runtime.
    pub(crate) fn new(name: &PlacedName, records: NamedRecords, system: System) -> Arc<Self> {
        let table = |_| Mutex::new(KnownKeys::new(Instant::now()));
        let known = records.shards().iter().map(table).collect();
        let throttles = records.shards().iter().map(|_| Arc::default()).collect();
        let keyed = Arc::new(Self {
            name: name.label,
            names: name.refs.clone(),
            records,
            system,
            runtime: Handle::current(),
            known,
            cast_limits: OnceLock::new(),
            retries: Arc::default(),
            throttles,
        });
        keyed.names.follow_marks(&keyed);
        keyed
    }

    /// Returns the redirector of the ref to a key's actor, which has the type of this name.
    pub(crate) fn find<A: Actor>(&self, key: &str) -> Redirector<A> {
        // A sealed key is longer than the key that it stands for.
        if key.len() > KEY_BYTES_MAX * (1 + usize::from(is_sealed(key))) {
            return ended_by(|it| it.refuse_long_key());
        }
        let mut known = self.known[shard_of(key)].lock();
        known.get(key, Instant::now(), || self.redirector(key))
    }

    /// Creates the redirector of a ref that looks for a key's actor.
    fn redirector<A: Actor>(&self, key: &str) -> Redirector<A> {
        let redirector =
            key_redirector(self.name, key, self.shard(key), &self.system, &self.runtime);
        let actor = redirector.actor();
        self.names.of(key).give_to(&actor);
        Arc::clone(&self.throttles[shard_of(key)]).apply_to(&actor);
        redirector.share_retries(&self.retries);
        if let Some(limits) = self.cast_limits.get() {
            redirector.hold_casts(limits);
        }
        redirector
    }

    /// Returns the ref to the actor of a key that runs at `location`.
    pub(crate) fn found<A: Actor>(&self, key: &str, location: KeyAddress) -> ActorRef<A> {
        let redirector = self.find(key);
        redirector.set_address(location, &self.system);
        redirector.actor()
    }

    /// Returns the shard of a key.
    pub(crate) fn shard(&self, key: &str) -> &ActorRef<Shard> {
        &self.records.holders()[shard_of(key)]
    }
}

impl<A: Actor> Clone for KeyedActors<A> {
    fn clone(&self) -> Self {
        Self {
            places: self.places.clone(),
            place: self.place,
            actor: PhantomData,
        }
    }
}

impl<A: Actor> fmt::Debug for KeyedActors<A> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let name = self.registered().map_or("", |it| it.name);
        write!(f, "KeyedActors({name:?})")
    }
}
