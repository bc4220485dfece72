//! Draining and leaving: hands every singleton to the next node. A node that leaves releases its
//! membership last.

use tokio::sync::oneshot;

use crate::id::ResourceId;
use crate::lease::Time;
use crate::report::MoveCause;

use super::leases::ActorLease;
use super::manager::SingletonManager;

/// The progress of draining or leaving. Regions that do not answer delay it by one lease term at
/// most.
pub(super) struct Draining {
    /// Whether the node also gives up its membership. Otherwise it stays, without singletons.
    leaves: bool,
    /// When to leave without further answers; `None` while an actor still runs. Actors may take as
    /// long as their own shutdown policies allow.
    pub(super) until: Option<Time>,
    done: Vec<oneshot::Sender<()>>,
}

impl Draining {
    fn answer(&mut self) {
        for done in self.done.drain(..) {
            // The requester may have dropped its end.
            let _ = done.send(());
        }
    }
}

impl SingletonManager {
    /// Hands every singleton to another node, and takes no new ones. Then leaves, if asked to.
    pub(super) fn drain(&mut self, now: Time, leaves: bool, done: oneshot::Sender<()>) {
        let draining = self.draining.get_or_insert_with(|| Draining {
            leaves,
            until: None,
            done: Vec::new(),
        });
        draining.leaves |= leaves;
        draining.done.push(done);
        self.membership.drain(now);
        let membership = self.membership.resource.clone();
        for (resource, candidate) in self.candidates.iter_mut() {
            if leaves || *resource != membership {
                candidate.stop(now);
            }
        }
        let held: Vec<_> = self
            .singletons
            .iter()
            .filter(|(_, singleton)| singleton.lease.is_some())
            .map(|(id, _)| id.clone())
            .collect();
        for resource in held {
            self.move_away(now, &resource);
        }
    }

    /// Returns whether this node gives up its membership.
    pub(super) fn is_leaving(&self) -> bool {
        self.draining
            .as_ref()
            .is_some_and(|draining| draining.leaves)
    }

    /// Returns whether this node holds the lease of a singleton.
    fn holds_singletons(&self) -> bool {
        let mut singletons = self.singletons.values();
        singletons.any(|singleton| singleton.lease.is_some())
    }

    /// Hands a singleton to the next node that can run it. If there is none, shuts its actor down.
    fn move_away(&mut self, now: Time, resource: &ResourceId) {
        let is_running = |lease: &ActorLease| lease.has_started && !lease.is_stopping;
        let singleton = self.singletons.get(resource);
        let lease = singleton.and_then(|singleton| singleton.lease.as_ref());
        if lease.is_some_and(is_running) {
            let mut nodes = self.ranked_nodes(now, resource);
            nodes.retain(|(process, _)| *process != self.process);
            self.move_to_first(resource, nodes, MoveCause::Drain);
        } else {
            self.shut_down(resource);
        }
    }

    /// Shuts the actor of a singleton down, unless it is stopping already.
    pub(super) fn shut_down(&mut self, resource: &ResourceId) {
        if let Some(singleton) = self.singletons.get_mut(resource)
            && let Some(lease) = singleton.lease.as_mut().filter(|lease| !lease.is_stopping)
        {
            lease.is_stopping = true;
            let stopped = singleton.host.shut_down();
            self.user.spawn(stopped);
        }
    }

    /// Releases the membership once no other lease is held.
    pub(super) fn end_membership(&mut self, now: Time) {
        if self.holds_singletons() {
            return;
        }
        if let Some(draining) = &mut self.draining {
            draining.until.get_or_insert(now.after(self.timing.term));
            if self.moves.count() > 0 {
                return;
            }
        }
        let membership = self.membership.resource.clone();
        if let Some(validity) = self.holder.validity(&membership) {
            self.holder.release(now, &membership, validity.epoch);
        }
    }

    /// Returns whether this node has left: every lease is released, or the deadline has passed.
    /// Then answers the requests to drain and to leave. The event loop calls this in each pass.
    pub(super) fn has_left(&mut self, now: Time) -> bool {
        if !self.is_leaving() {
            let is_drained =
                self.draining.is_some() && self.moves.count() == 0 && !self.holds_singletons();
            if let Some(drained) = self.draining.as_mut().filter(|_| is_drained) {
                drained.answer();
            }
            return false;
        }
        self.end_membership(now);
        self.run_commands(now);
        let has_left = self.holder.has_released_all() && self.moves.count() == 0;
        let is_over =
            |draining: &mut Draining| has_left || draining.until.is_some_and(|until| until <= now);
        let Some(mut draining) = self.draining.take_if(is_over) else {
            return false;
        };
        draining.answer();
        true
    }
}
