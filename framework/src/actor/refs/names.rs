//! Static names of actors on this node. They are typed, unique in their system, and kept across
//! restarts.
//!
//! A name belongs to an actor cell from the moment when its spec is built until the spec is
//! forgotten. Sessions with other nodes find the same cells as [`Endpoint`]s.

use std::any::Any;
use std::collections::HashMap;
use std::fmt;
use std::marker::PhantomData;
use std::sync::{Arc, Weak};

use crate::actor::Actor;
use crate::actor::cell::ActorCell;
use crate::actor::request::node_link::Endpoint;
use crate::id::ActorId;
use crate::runtime::lock::RwLock;

/// The name of an actor of type `A`.
///
/// ```
/// use quorate::Name;
/// # use quorate::prelude::*;
/// # #[actor]
/// # #[derive(Default)]
/// # pub struct Ledger;
/// # #[actor]
/// # impl Ledger {}
///
/// static LEDGER: Name<Ledger> = Name::new("ledger");
///
/// # #[tokio::main(flavor = "current_thread")]
/// # async fn main() -> Result<(), quorate::Error> {
/// let system = System::new("shop");
/// system.spawn(Ledger::spec().name(LEDGER)).await?;
/// assert!(system.whereis(LEDGER).is_some());
/// # system.shutdown().await
/// # }
/// ```
pub struct Name<A> {
    name: &'static str,
    actor: PhantomData<fn() -> A>,
}

impl<A> Name<A> {
    /// Creates a name. Two actors of one system cannot have the same name, whatever their types.
    pub const fn new(name: &'static str) -> Self {
        Self {
            name,
            actor: PhantomData,
        }
    }

    /// Returns the name as text.
    pub const fn as_str(self) -> &'static str {
        self.name
    }
}

impl<A> Clone for Name<A> {
    fn clone(&self) -> Self {
        *self
    }
}

impl<A> Copy for Name<A> {}

impl<A> AsRef<str> for Name<A> {
    fn as_ref(&self) -> &str {
        self.as_str()
    }
}

impl<A> fmt::Debug for Name<A> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "Name({:?})", self.name)
    }
}

impl<A> fmt::Display for Name<A> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(self.name)
    }
}

struct NamedCell {
    id: ActorId,
    /// An `ActorCell<A>`. Its supervisor keeps it alive.
    cell: Weak<dyn Any + Send + Sync>,
    /// The cell as other nodes reach it. Actors marked `local` have none.
    endpoint: Option<Weak<dyn Endpoint>>,
}

/// The names of one system.
#[derive(Default)]
pub(crate) struct Names {
    names: RwLock<HashMap<&'static str, NamedCell>>,
}

impl Names {
    /// Gives the name to a cell. Returns false when another cell has it.
    pub(crate) fn insert<A: Actor>(&self, name: &'static str, cell: &Arc<ActorCell<A>>) -> bool {
        let mut names = self.names.write();
        if names
            .get(name)
            .is_some_and(|entry| entry.cell.strong_count() > 0)
        {
            return false;
        }
        let endpoint = A::WIRE
            .is_some()
            .then(|| Arc::downgrade(cell) as Weak<dyn Endpoint>);
        names.insert(
            name,
            NamedCell {
                id: cell.header.id,
                cell: Arc::downgrade(cell) as _,
                endpoint,
            },
        );
        true
    }

    /// Frees the name if the cell with this id still has it.
    pub(crate) fn remove(&self, name: &'static str, id: ActorId) {
        let mut names = self.names.write();
        if names.get(name).is_some_and(|entry| entry.id == id) {
            names.remove(name);
        }
    }

    pub(crate) fn get<A: Actor>(&self, name: &str) -> Option<Arc<ActorCell<A>>> {
        self.names.read().get(name)?.cell.upgrade()?.downcast().ok()
    }

    /// Returns the actor of this name for a peer, unless the actor is `local`.
    pub(crate) fn endpoint(&self, name: &str) -> Option<Arc<dyn Endpoint>> {
        self.names.read().get(name)?.endpoint.as_ref()?.upgrade()
    }
}
