//! Names and keys by which actors find each other on one node.
//!
//! - A [`Name`](crate::Name) is static and belongs to the spec of an actor. It is unique in its
//!   system, and kept across restarts.
//! - A key of a [`Registry`] belongs to the incarnation that registered it (Elixir: `Registry`). It
//!   vanishes when the incarnation ends. The next incarnation registers itself again, usually in
//!   its `#[init]`.
//!
//! ```text
//! table      the registrations of a registry, in partitions
//! listener   bounded queues of events for those that watch a registry
//! error      the errors of registering and updating
//! ```
//! The rules R34 to R37 of [supervision][rules] are about the registry.
//!
//! [rules]: https://docs.rs/crate/quorate/latest/source/docs/internals/supervision-rules.md

mod error;
mod listener;
mod table;

use std::fmt;
use std::hash::Hash;
use std::marker::PhantomData;
use std::num::NonZeroUsize;
use std::sync::Arc;

pub use self::error::{RegisterError, UpdateError};
pub use self::listener::{LISTENER_MAX, RegistryEvent, RegistryListener};
use self::table::RegistryTable;
use crate::actor::Actor;
use crate::actor::cell::exit_hooks::IncarnationId;
use crate::actor::context::Context;
use crate::actor::refs::actor_ref::ActorRef;
use crate::runtime::machine::parallelism;

/// The kind of a [`Registry`]: [`Unique`] or [`Duplicate`] keys.
pub trait Keys: sealed::Sealed + 'static {}

/// A key has one owner at most.
#[derive(Clone, Copy, Debug)]
pub enum Unique {}

/// A key has any number of owners. One actor may also register under it several times.
#[derive(Clone, Copy, Debug)]
pub enum Duplicate {}

impl Keys for Unique {}
impl Keys for Duplicate {}

pub(crate) mod sealed {
    pub trait Sealed {}
    impl Sealed for super::Unique {}
    impl Sealed for super::Duplicate {}
}

/// A registration: the actor and its value.
pub struct Entry<A: Actor, V> {
    /// A ref that is pinned to the incarnation that registered itself, as by [`ActorRef::pin`].
    /// When that incarnation has ended, the ref answers `Gone`. Look the key up again to find the
    /// next incarnation.
    pub actor: ActorRef<A>,
    /// The value at the time of the look-up.
    pub value: V,
}

/// Keys under which actors of type `A` register themselves, each with a value (Elixir: `Registry`).
///
/// Clones are cheap, and share one registry.
///
/// ```
/// use quorate::prelude::*;
///
/// /// The cart of one user.
/// #[actor]
/// pub struct Cart {}
///
/// #[actor(local)]
/// impl Cart {
///     #[init]
///     async fn new(
///         user: u64,
///         carts: Registry<Cart, u64>,
///         cx: &mut Context<Self>,
///     ) -> Result<Self, String> {
///         carts.register(cx, user, ()).map_err(|error| error.to_string())?;
///         Ok(Self {})
///     }
///
///     /// Answers when the actor runs.
///     pub fn ping(&mut self) {}
/// }
///
/// # #[tokio::main(flavor = "current_thread")]
/// # async fn main() -> Result<(), quorate::Error> {
/// let system = System::new("shop");
/// let carts = Registry::unique();
/// system.spawn(Cart::spec(7, carts.clone())).await?;
/// if let Some(cart) = carts.lookup(&7) {
///     cart.actor.ping().await?;
/// }
/// # system.shutdown().await
/// # }
/// ```
///
/// # Guarantees
///
/// - A key of a [`Unique`] registry has one running owner at most.
/// - The keys of an actor are removed before its monitors fire, in whatever way it ends. An actor
///   that was just looked up may still end at any time. Then its ref answers `Gone`.
/// - An actor that is stuck, because it has survived a kill, is not found by look-ups, and does not
///   keep another actor from registering its keys.
/// - No user code runs under a lock, except `Eq`, `Hash` and `Clone` of keys and values.
/// - A refused registration changes nothing.
///
/// Keys are spread over partitions by their hash. Operations on different partitions do not wait
/// for each other.
pub struct Registry<A: Actor, K, V = (), U: Keys = Unique> {
    table: Arc<RegistryTable<A, K, V>>,
    keys: PhantomData<fn() -> U>,
}

impl<A, K, V> Registry<A, K, V, Unique>
where
    A: Actor,
    K: Eq + Hash + Clone + Send + Sync + 'static,
    V: Clone + Send + Sync + 'static,
{
    /// Creates a registry of unique keys, with one partition for each hardware thread.
    pub fn unique() -> Self {
        Self::with_partitions(parallelism())
    }

    /// Registers the actor under a key.
    ///
    /// # Errors
    /// [`RegisterError::AlreadyRegistered`] when a running actor owns the key, even if it is this
    /// actor, and [`RegisterError::LeaseExpired`] when the actor's lease has expired. The error
    /// contains the key and the value.
    pub fn register(
        &self,
        cx: &mut Context<A>,
        key: K,
        value: V,
    ) -> Result<(), RegisterError<A, K, V>> {
        self.table.insert(cx, key, value, true)
    }

    /// Returns the owner of a key.
    pub fn lookup(&self, key: &K) -> Option<Entry<A, V>> {
        self.table.entries(key).pop()
    }

    /// Replaces the value of a key that this actor owns, and returns the old value.
    ///
    /// # Errors
    /// [`UpdateError`]. The value is unchanged.
    pub fn update_value(
        &self,
        cx: &mut Context<A>,
        key: &K,
        update: impl FnOnce(V) -> V,
    ) -> Result<V, UpdateError> {
        self.table.update(cx, key, update)
    }
}

impl<A, K, V> Registry<A, K, V, Duplicate>
where
    A: Actor,
    K: Eq + Hash + Clone + Send + Sync + 'static,
    V: Clone + Send + Sync + 'static,
{
    /// Creates a registry of duplicate keys, with one partition for each hardware thread.
    pub fn duplicate() -> Self {
        Self::with_partitions(parallelism())
    }

    /// Registers the actor under a key, even if it is registered there already.
    ///
    /// # Errors
    /// [`RegisterError::LeaseExpired`] when the actor's lease has expired. The error contains the
    /// key and the value.
    pub fn register(
        &self,
        cx: &mut Context<A>,
        key: K,
        value: V,
    ) -> Result<(), RegisterError<A, K, V>> {
        self.table.insert(cx, key, value, false)
    }

    /// Returns all owners of a key, in the order of their registration.
    pub fn lookup(&self, key: &K) -> Vec<Entry<A, V>> {
        self.table.entries(key)
    }

    /// Calls `send` once with all owners of a key, in the order of their registration, and returns
    /// their number. Does not call `send` when there is none.
    ///
    /// `send` runs in this thread and without a lock, so it may register and dispatch too.
    pub fn dispatch(&self, key: &K, send: impl FnOnce(&[Entry<A, V>])) -> usize {
        let entries = self.table.entries(key);
        if !entries.is_empty() {
            send(&entries);
        }
        entries.len()
    }
}

impl<A, K, V, U> Registry<A, K, V, U>
where
    A: Actor,
    K: Eq + Hash + Clone + Send + Sync + 'static,
    V: Clone + Send + Sync + 'static,
    U: Keys,
{
    /// Creates a registry with this number of partitions.
    pub fn with_partitions(partitions: NonZeroUsize) -> Self {
        Self {
            table: RegistryTable::new(partitions),
            keys: PhantomData,
        }
    }

    /// Removes all registrations of this actor under a key. Returns whether there were any.
    pub fn unregister(&self, cx: &mut Context<A>, key: &K) -> bool {
        self.table.remove(cx.incarnation(), key)
    }

    /// Returns the keys of an actor, each once and in no order. An actor that has ended has none,
    /// and neither has an actor of another node.
    pub fn keys(&self, actor: &ActorRef<A>) -> Vec<K> {
        match IncarnationId::behind(actor) {
            Some(owner) if ActorRef::is_alive(actor) => self.table.keys(owner),
            _ => Vec::new(),
        }
    }

    /// Counts the registrations. An actor that is just ending may still count.
    pub fn count(&self) -> usize {
        self.table.count()
    }

    /// Calls `choose` with every registration, in no order, and returns its results.
    ///
    /// It works on a copy of one partition after another, without a lock. So it may miss an actor
    /// that registers in the meantime.
    pub fn select<T>(&self, mut choose: impl FnMut(&K, &Entry<A, V>) -> Option<T>) -> Vec<T> {
        let mut chosen = Vec::new();
        self.for_each(|key, entry| chosen.extend(choose(key, entry)));
        chosen
    }

    /// Calls `each` with every registration. Like [`select`](Self::select), it may miss an actor
    /// that registers in the meantime.
    pub fn for_each(&self, each: impl FnMut(&K, &Entry<A, V>)) {
        self.table.for_each(each);
    }

    /// Returns a listener that is told of each later registration, and of each removal of one. See
    /// [`RegistryListener`] for the bound of its queue.
    pub fn listen(&self) -> RegistryListener<A, K, V> {
        self.table.listen()
    }
}

impl<A: Actor, V: Clone> Clone for Entry<A, V> {
    fn clone(&self) -> Self {
        Self {
            actor: self.actor.clone(),
            value: self.value.clone(),
        }
    }
}

impl<A: Actor, V: fmt::Debug> fmt::Debug for Entry<A, V> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Entry")
            .field("actor", &self.actor)
            .field("value", &self.value)
            .finish()
    }
}

impl<A: Actor, K, V, U: Keys> Clone for Registry<A, K, V, U> {
    fn clone(&self) -> Self {
        Self {
            table: Arc::clone(&self.table),
            keys: PhantomData,
        }
    }
}

impl<A: Actor, K, V, U: Keys> fmt::Debug for Registry<A, K, V, U> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "Registry({})", A::NAME)
    }
}
