//! Lets any actor of a node reach the names that its program has registered, and join groups.

use std::any::Any;
use std::collections::BTreeMap;
use std::sync::Arc;

use quorate::host::Addressable;
use quorate::message::Storable;
use quorate::{Actor, ActorRef, ChildSpec, Context, Name, System};

use crate::groups::{Group, GroupName, NodeGroups};
use crate::sharding::{ClusterSupervisor, KeyedActors, Places, RefNames, failing};
#[cfg(feature = "workflows")]
use crate::workflow::{Workflow, Workflows};

/// The ref to a singleton, and for a regional one also the ref to each region's instance.
pub(super) type SingletonRefs<A> = Arc<Places<Arc<ActorRef<A>>>>;

/// Returns the ref to the singleton's instance in `region`. If there is no such instance, returns a
/// ref whose calls fail with the reason.
pub(super) fn instance_in<A: Actor>(refs: &SingletonRefs<A>, region: &str) -> ActorRef<A> {
    match refs.in_region(region) {
        Ok(actor) => ActorRef::clone(actor),
        Err(why) => failing(&why).actor(),
    }
}

/// The handles of all names that a node's program has registered. The node's system has only a weak
/// reference to this struct.
pub(crate) struct NodeNames {
    /// The `SingletonRefs<A>`, `KeyedActors<A>` or `ClusterSupervisor<A, T>` of each name.
    pub(super) typed: BTreeMap<&'static str, Box<dyn Any + Send + Sync>>,
    pub(super) groups: Arc<NodeGroups>,
}

/// Each method's error is a message that tells the programmer what to add.
impl NodeNames {
    pub(crate) fn of(system: &System) -> Result<Arc<Self>, String> {
        system.owning_cluster().ok_or_else(|| {
            let name = system.name();
            format!("the system {name:?} belongs to no running cluster; spawn the actor by `cluster.system().spawn(..)`")
        })
    }

    pub(super) fn singleton<A: Actor>(&self, name: Name<A>) -> Result<ActorRef<A>, String> {
        Ok(ActorRef::clone(self.singleton_refs(name)?.get(None)?))
    }

    pub(super) fn singleton_at<A: Actor>(
        &self,
        name: Name<A>,
        region: &str,
    ) -> Result<ActorRef<A>, String> {
        Ok(instance_in(&self.singleton_refs(name)?, region))
    }

    pub(crate) fn singleton_refs<A: Actor>(
        &self,
        name: Name<A>,
    ) -> Result<SingletonRefs<A>, String> {
        self.get(name.as_str()).ok_or_else(|| {
            format!("no singleton \"{name}\" of this type is registered; add it with `ClusterBuilder::singleton` or `follow`")
        })
    }

    pub(crate) fn keyed<A: Actor>(&self, name: Name<A>) -> Result<KeyedActors<A>, String> {
        self.get(name.as_str()).ok_or_else(|| {
            format!("no keyed actors \"{name}\" of this type are registered; add them with `ClusterBuilder::keyed` or `follow_keyed`")
        })
    }

    pub(super) fn supervisor<A: Actor, T: Storable>(
        &self,
        name: Name<ClusterSupervisor<A, T>>,
    ) -> Result<ClusterSupervisor<A, T>, String> {
        self.get(name.as_str()).ok_or_else(|| {
            format!("no cluster supervisor \"{name}\" of this type is registered; add it with `ClusterBuilder::supervisor` or `follow_supervisor`")
        })
    }

    fn get<T: Any + Clone>(&self, name: &str) -> Option<T> {
        self.typed.get(name)?.downcast_ref().cloned()
    }
}

/// Gives a [`Context`] or a [`System`] the methods by which a [`Cluster`](crate::Cluster) finds its
/// actors.
///
/// The methods work from `#[init]` on. Take the refs there, but call the actors later: a call in
/// `#[init]` waits for the start of the other actor, which may be waiting for this one.
///
/// None of the methods panics. Without a cluster, or for a name that is not registered, each
/// request through the returned handle fails with a text that says what to add.
///
/// ```
/// use quorate_regions::prelude::*;
///
/// static STOCK: Name<Stock> = Name::new("stock");
/// # #[actor] pub struct Stock;
/// # #[actor] impl Stock { pub fn reserve(&mut self) -> bool { true } }
///
/// #[actor]
/// #[derive(Default)]
/// pub struct Cart;
///
/// #[actor]
/// impl Cart {
///     pub async fn add(&mut self, item: String, cx: &mut Context<Self>) -> bool {
///         cx.keyed(STOCK).get(&item).reserve().await == Ok(true)
///     }
/// }
/// ```
pub trait InCluster: sealed::HasSystem {
    /// Returns a ref to a singleton, as [`Cluster::singleton`](crate::Cluster::singleton) does.
    fn singleton<A: Actor>(&self, name: Name<A>) -> ActorRef<A> {
        let found = NodeNames::of(self.own_system()).and_then(|it| it.singleton(name));
        found.unwrap_or_else(|why| failing(&why).actor())
    }

    /// Returns a ref to a regional singleton of any region, as
    /// [`Cluster::singleton_at`](crate::Cluster::singleton_at) does.
    fn singleton_at<A: Actor>(&self, name: Name<A>, region: &str) -> ActorRef<A> {
        let found = NodeNames::of(self.own_system()).and_then(|it| it.singleton_at(name, region));
        found.unwrap_or_else(|why| failing(&why).actor())
    }

    /// Returns the keyed actors of a name, as [`Cluster::keyed`](crate::Cluster::keyed) does.
    fn keyed<A: Actor>(&self, name: Name<A>) -> KeyedActors<A> {
        let found = NodeNames::of(self.own_system()).and_then(|it| it.keyed(name));
        found.unwrap_or_else(|why| KeyedActors::unregistered(&why))
    }

    /// Returns a supervisor, as [`Cluster::supervisor`](crate::Cluster::supervisor) does.
    fn supervisor<A: Actor, T: Storable>(
        &self,
        name: Name<ClusterSupervisor<A, T>>,
    ) -> ClusterSupervisor<A, T> {
        let found = NodeNames::of(self.own_system()).and_then(|it| it.supervisor(name));
        found.unwrap_or_else(|why| ClusterSupervisor::new(KeyedActors::unregistered(&why)))
    }

    /// Returns a group, as [`Cluster::group`](crate::Cluster::group) does.
    fn group<A: Addressable>(&self, name: GroupName<A>) -> Group<A> {
        let groups = NodeNames::of(self.own_system()).map(|it| Arc::clone(&it.groups));
        Group::new(name, groups, self.own_system())
    }

    /// Returns the [workflows](crate::workflows) of a kind. If it is not registered, each of their
    /// requests fails.
    #[cfg(feature = "workflows")]
    fn workflows<I: Storable, O: Storable, E: Storable>(
        &self,
        kind: Workflow<I, O, E>,
    ) -> Workflows<I, O, E> {
        Workflows::new(kind, self.keyed(kind.name()))
    }
}

impl InCluster for System {}
impl<A: Actor> InCluster for Context<A> {}

/// Gives a [`Context`] the method `place`.
pub trait InPlace: sealed::HasSystem {
    /// Returns the [place](KeyedActors::at) in this actor's address, wherever the actor runs now.
    /// For an actor of a regional name this is its region, and for all others `None`.
    fn place(&self) -> Option<&str>;
}

impl<A: Actor> InPlace for Context<A> {
    fn place(&self) -> Option<&str> {
        RefNames::place_of(self)
    }
}

/// Gives a [`ChildSpec`] the method `group`.
pub trait InGroup<A>: sealed::IsSpec {
    /// Makes the actor a member of a [`Group`], from its first start until it is gone. It stays a
    /// member across restarts. An actor may be in several groups. Without a cluster this does
    /// nothing.
    #[must_use = "a spec does nothing until it is spawned or given to a supervisor"]
    fn group(self, name: GroupName<A>) -> Self;
}

impl<A: Addressable> InGroup<A> for ChildSpec<A> {
    fn group(self, name: GroupName<A>) -> Self {
        self.after_init(move |cx| {
            if let Ok(names) = NodeNames::of(cx.system()) {
                names.groups.join(name, cx.me());
            }
        })
    }
}

mod sealed {
    use quorate::{Actor, ChildSpec, Context, System};

    pub trait HasSystem {
        fn own_system(&self) -> &System;
    }

    impl HasSystem for System {
        fn own_system(&self) -> &System {
            self
        }
    }

    impl<A: Actor> HasSystem for Context<A> {
        fn own_system(&self) -> &System {
            self.system()
        }
    }

    #[cfg(feature = "workflows")]
    impl HasSystem for crate::workflow::Steps {
        fn own_system(&self) -> &System {
            self.system()
        }
    }

    pub trait IsSpec {}

    impl<A: Actor> IsSpec for ChildSpec<A> {}
}
