//! The children that an incarnation owns, and that never outlive it.
//!
//! An owned child is a temporary child of the root supervisor. The root treats it like any other
//! child: it starts the child, kills it after its `shutdown` time, and detects when it is stuck.
//! The owner only monitors the child, and asks the root to stop it.

use std::collections::BTreeMap;
use std::pin::pin;
use std::sync::Arc;

use tokio::sync::oneshot;
use tokio::time::sleep;

use super::{Context, Owned};
use crate::actor::Actor;
use crate::actor::outputs;
use crate::actor::refs::actor_ref::ActorRef;
use crate::actor::start::child::Child;
use crate::actor::start::spec::Spec;
use crate::actor::start::start_error::StartError;
use crate::actor::system::{Starting, System};
use crate::header::deadlock::Callee;
use crate::header::link::Drainable;
use crate::header::monitor::{MonitorId, Watcher};
use crate::header::policy::{Restart, Shutdown};
use crate::header::signals::Signal;
use crate::header::{Header, HeaderRef, Owner, Parent, current};
use crate::mutations::ActorMutation;
use crate::runtime::lock::Mutex;

/// The longest chain of owners above an actor. It is bounded because paths, trees and the pinning
/// of requests to an incarnation all walk the whole chain.
const OWNERS_MAX: usize = 256;

impl<A: Actor> Context<A> {
    /// Starts an actor or a supervisor that this incarnation owns, and waits until it has started.
    ///
    /// The child is never restarted, whatever its spec says, and its failure does not end this
    /// actor. For restarts, make the child a supervisor. When the child ends, the `#[down]` hook
    /// gets a [`Down`](crate::lifecycle::Down) with its true reason, however early that is.
    ///
    /// The child starts at once, without waiting for the write of this turn. If the turn is undone
    /// or its write fails, the child is stopped, and no `Down` follows.
    ///
    /// The child never outlives this incarnation. All children are stopped at the same time, when
    /// this actor ends or is reinitialised. That happens after its `#[stopped]`, which can still
    /// call them, and before its next `#[init]`. Each child gets its own `shutdown` time, but no
    /// more than that of this actor. A kill of this actor kills its children. Children do not keep
    /// this actor from ending as idle.
    ///
    /// The requests of a child never reach a successor of this incarnation. Once this actor is
    /// ending, they fail instead of waiting for it. The child's `#[init]` can cast to this actor,
    /// but a call would be a deadlock.
    ///
    /// # Errors
    /// The child did not start, and no `Down` follows. See [`StartError`]: an actor with a lease
    /// gets [`OwnerHasLease`](StartError::OwnerHasLease), and all get
    /// [`SystemDown`](StartError::SystemDown) once a shutdown has begun.
    ///
    /// # Cancel safety
    /// When this future is dropped, the child may start nevertheless, and is then owned.
    pub async fn spawn_child<S: Spec>(
        &mut self,
        mut spec: S,
    ) -> Result<ActorRef<S::Actor>, StartError> {
        if self.cell.header.lease().is_some() {
            return Err(StartError::OwnerHasLease);
        }
        outputs::supervisor_request()
            .await
            .map_err(StartError::not_saved)?;
        if self.children().parent.depth() > OWNERS_MAX {
            return Err(StartError::TooManyOwners);
        }
        if spec.policy().restart != Restart::Temporary {
            spec.policy_mut().restart = Restart::Temporary;
        }
        let (actor, child) = spec.build(self.system(), None)?.into_parts();
        // Record the wait, so that a call from the child's `#[init]` to this actor is reported as a
        // deadlock.
        let _edge = current::wait_for(|| Callee::Local(child.header_ref()), "init");
        let (monitor, starting) = self.start_child(OwnedChild {
            child,
            drainable: ActorRef::raw(&actor).drainable(),
            is_undone: false,
        });
        let started = starting.finished().await;
        if started.is_err() {
            self.take_monitor(monitor);
        }
        started.map(|()| actor)
    }

    fn start_child(&mut self, owned: OwnedChild) -> (MonitorId, Starting) {
        let (system, monitor) = (self.system().clone(), MonitorId::next());
        let header = owned.child.header();
        header.monitor_before_start(self.watcher(monitor, header.id).awaiting_end());
        let (header, children) = (owned.child.header_ref(), self.children());
        let starting = children.start(monitor, owned, &system);
        outputs::child(|| {
            let (all, stop) = (Arc::clone(&children.children), system.stopper(header));
            move || {
                all.lock()
                    .entry(monitor)
                    .and_modify(|it| it.is_undone = true);
                stop();
            }
        });
        (monitor, starting)
    }

    fn children(&mut self) -> &OwnedChildren {
        let cell = Arc::clone(&self.cell);
        let make = || OwnedChildren::new(&cell.header_ref(), cell.policy().shutdown);
        self.dependents().children.get_or_insert_with(make)
    }

    /// Returns the `Owner` that stands for this actor in its children. `None` if the actor has
    /// spawned no child since its last start or reinitialisation.
    pub(crate) fn as_owner(&self) -> Option<&Owner> {
        owner_in(self.owned.as_deref())
    }
}

fn owner_in(owned: Option<&Owned>) -> Option<&Owner> {
    Some(&owned?.dependents.as_ref()?.children.as_ref()?.owner)
}

struct OwnedChild {
    child: Arc<dyn Child>,
    /// `None` for a supervisor.
    drainable: Option<Drainable>,
    /// Whether the turn that has started the child was undone, so that its `Down` is dropped.
    is_undone: bool,
}

/// The children of one incarnation.
pub(super) struct OwnedChildren {
    /// The children whose `Down` the owner has not handled, by their monitors.
    children: Arc<Mutex<BTreeMap<MonitorId, OwnedChild>>>,
    /// A monitor on the owner itself. It kills the children if the owner ends without stopping
    /// them, as when the owner is given up as stuck or is dropped with its runtime.
    last_resort: MonitorId,
    parent: Arc<Parent>,
    owner: Arc<Owner>,
    /// The `shutdown` setting of the owner.
    shutdown: Shutdown,
}

impl OwnedChildren {
    fn new(header: &HeaderRef, shutdown: Shutdown) -> Self {
        let (parent, owner) = Parent::owning(header);
        let children = Arc::new(Mutex::new(BTreeMap::<_, OwnedChild>::new()));
        let (last_resort, left) = (MonitorId::next(), Arc::clone(&children));
        let kill = move |_| {
            let left = std::mem::take(&mut *left.lock());
            for OwnedChild { child, .. } in left.values() {
                child.signal(Signal::Kill);
            }
        };
        header.monitor(Watcher::new(last_resort, kill).awaiting_end());
        Self {
            children,
            last_resort,
            parent,
            owner,
            shutdown,
        }
    }

    fn start(&self, monitor: MonitorId, owned: OwnedChild, system: &System) -> Starting {
        let (reply, answer) = oneshot::channel();
        let child = Arc::clone(&owned.child);
        self.children.lock().insert(monitor, owned);
        (system.root()).add_owned(Arc::clone(&child), &self.parent, reply);
        Starting::new(system, child, answer)
    }

    pub(super) fn drainable(&self) -> Vec<Drainable> {
        let children = self.children.lock();
        (children.values().filter_map(|it| it.drainable.clone())).collect()
    }

    /// Forgets the child of this monitor. Returns whether its owner must get the `Down`.
    pub(super) fn remove(&self, monitor: MonitorId) -> bool {
        let removed = self.children.lock().remove(&monitor);
        removed.is_some_and(|it| !it.is_undone)
    }

    /// Stops all children, and waits until each has ended or is given up as stuck.
    pub(super) async fn end(&self, owner: &Header, system: &System) {
        self.owner.end();
        let mut headers = Vec::new();
        for (monitor, OwnedChild { child, .. }) in &*self.children.lock() {
            child.header().demonitor(*monitor);
            headers.push(child.header_ref());
        }
        if ActorMutation::LeavesChildren.is_planted() {
            return;
        }
        let is_killed = owner.signals.signal() == Some(Signal::Kill);
        let mut must_kill = is_killed || self.shutdown == Shutdown::Kill;
        if !must_kill {
            let ended = pin!(system.root().stop_owned(&headers, Signal::Shutdown));
            must_kill = tokio::select! {
                biased;
                () = ended => false,
                _ = owner.signals.wait(Signal::Kill) => true,
                () = time_is_over(self.shutdown) => true,
            };
        }
        if must_kill {
            system.root().stop_owned(&headers, Signal::Kill).await;
        }
        owner.demonitor(self.last_resort);
    }
}

async fn time_is_over(shutdown: Shutdown) {
    match shutdown {
        Shutdown::After(time) => sleep(time).await,
        Shutdown::Kill => {}
        Shutdown::Infinity => std::future::pending().await,
    }
}
