//! [`RefName`]: the name by which a ref follows its actor, on other nodes and in a saved state.
//!
//! The code that places actors in a cluster names their specs and their redirected refs. It also
//! gives each system a resolver, which returns that system's own ref for a name. Such a ref travels
//! with its name and with the address that the sender knows (rule W41).

use std::any::Any;
use std::collections::HashMap;
use std::fmt::Write as _;
use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::{Arc, PoisonError, RwLock};

use crate::actor::Actor;
use crate::actor::actor_ref::ActorRef;
use crate::actor::raw_ref::{RawRef, To};
use crate::actor::redirect::RedirectTarget;
use crate::system::System;

/// Ends the name of a node, and the name of a ref. A key may contain it.
pub(crate) const SEPARATOR: char = '\0';
/// Stands between the rank and the name.
const RANK_END: char = 'n';

/// The name and the key of an actor that may move, such as a singleton. Both are the same on all
/// nodes, and for ever: they are a part of saved states.
#[doc(hidden)]
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct RefName(Arc<str>);

impl RefName {
    /// Creates the name of one actor. `name` has no zero byte. The key of a singleton is empty.
    pub fn new(name: &str, key: &str) -> Self {
        Self(format!("{name}{SEPARATOR}{key}").into())
    }

    /// Names a [redirected](ActorRef::redirected) ref. Does nothing for any other ref, or for one
    /// that has a name.
    pub fn give_to<A: Actor>(self, actor: &ActorRef<A>) {
        if let To::Redirected(target) = &ActorRef::raw(actor).to {
            let _ = target.name.set(self);
        }
    }

    /// Returns the name and the key.
    pub(crate) fn parts(&self) -> (&str, &str) {
        self.0.split_once(SEPARATOR).unwrap_or((&self.0, ""))
    }
}

/// The place of an instance among all instances of its name. It tells which of two addresses is
/// out of date, without a request to the actor's node.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(crate) struct Rank {
    /// The epoch of the instance's lease.
    pub(crate) epoch: u64,
    /// Orders the instances of one epoch, which all run in one process. 0 when it is not known.
    serial: u64,
}

impl Rank {
    /// Returns the rank of a new instance.
    pub(crate) fn next(epoch: u64) -> Self {
        static NEXT: AtomicU64 = AtomicU64::new(1);
        let serial = NEXT.fetch_add(1, Ordering::Relaxed);
        Self { epoch, serial }
    }

    /// Returns the rank of the instance `at`, whose lease has this epoch.
    pub(crate) fn of<A: Actor>(at: &RawRef<A>, epoch: u64) -> Self {
        let serial = Named::of_instance(at).map_or(0, |named| named.rank.serial);
        Self { epoch, serial }
    }

    /// Returns whether this instance is known to have started after the other one.
    pub(crate) fn is_after(self, other: Self) -> bool {
        self.epoch > other.epoch
            || (self.epoch == other.epoch && other.serial != 0 && self.serial > other.serial)
    }

    fn parse(text: &str) -> Option<Self> {
        let (epoch, serial) = text.split_once('.')?;
        let (epoch, serial) = (epoch.parse().ok()?, serial.parse().ok()?);
        Some(Self { epoch, serial })
    }
}

/// The name of an actor, and the rank of one of its instances.
#[derive(Clone, Debug)]
pub(crate) struct Named {
    pub(crate) name: RefName,
    pub(crate) rank: Rank,
}

impl Named {
    /// Returns the name of a ref, and the ref to the ranked instance. A pinned ref has no name, as
    /// it must not follow its actor.
    pub(crate) fn of<A: Actor>(actor: &RawRef<A>) -> Option<(Self, RawRef<A>)> {
        let To::Redirected(target) = &actor.to else {
            let named = Self::of_instance(actor).filter(|_| actor.incarnation == 0)?;
            return Some((named.clone(), actor.clone()));
        };
        let name = target.name.get()?.clone();
        let (at, rank) = target
            .newest()
            .unwrap_or_else(|| (actor.clone(), Rank::default()));
        Some((Self { name, rank }, at))
    }

    fn of_instance<A: Actor>(at: &RawRef<A>) -> Option<&Self> {
        match &at.to {
            To::Local(cell) => cell.header.named(),
            To::Remote(remote) => remote.named.as_ref(),
            To::Redirected(_) => None,
        }
    }

    /// Appends this to the name of a node. An empty name stands for no instance, and gets no rank.
    pub(crate) fn append_to(&self, node: &mut String) {
        let has_instance = !node.is_empty();
        node.push(SEPARATOR);
        if has_instance {
            let _ = write!(node, "{}.{}", self.rank.epoch, self.rank.serial);
        }
        node.push(RANK_END);
        node.push_str(&self.name.0);
    }

    /// Takes off what [`append_to`](Self::append_to) has appended.
    pub(crate) fn take_from(node: &mut String) -> Option<Self> {
        let (own, rest) = node.split_once(SEPARATOR)?;
        let named = rest.split_once(RANK_END).map(|(rank, name)| Self {
            name: RefName(name.into()),
            rank: Rank::parse(rank).unwrap_or_default(),
        });
        node.truncate(own.len());
        named
    }
}

type Resolver<A> = Box<dyn Fn(&str) -> Option<ActorRef<A>> + Send + Sync>;

/// The [`Resolver`] of each name that a system follows.
#[derive(Default)]
pub(crate) struct Resolvers(RwLock<HashMap<String, Arc<dyn Any + Send + Sync>>>);

impl Resolvers {
    /// Returns the target of the system's own ref. `None` if it has none of this name and type.
    pub(crate) fn resolve<A: Actor>(&self, name: &RefName) -> Option<Arc<RedirectTarget<A>>> {
        let (name, key) = name.parts();
        let resolvers = self.0.read().unwrap_or_else(PoisonError::into_inner);
        let resolver = Arc::clone(resolvers.get(name)?);
        drop(resolvers);
        let actor = resolver.downcast_ref::<Resolver<A>>()?(key)?;
        match &ActorRef::raw(&actor).to {
            To::Redirected(target) => Some(Arc::clone(target)),
            To::Local(_) | To::Remote(_) => None,
        }
    }
}

impl System {
    /// Makes refs with this [name](RefName) follow their actors when they are read here. `resolve`
    /// takes a key, and returns a redirected ref. It must not block, nor keep this system alive.
    #[doc(hidden)]
    pub fn resolve_refs_by<A: Actor>(
        &self,
        name: &str,
        resolve: impl Fn(&str) -> Option<ActorRef<A>> + Send + Sync + 'static,
    ) {
        let resolver: Resolver<A> = Box::new(resolve);
        let resolvers = self.nodes().resolvers.0.write();
        let mut resolvers = resolvers.unwrap_or_else(PoisonError::into_inner);
        resolvers.insert(name.to_owned(), Arc::new(resolver));
    }
}
