//! Starts an actor when this node wins its lease, and releases the lease when the actor has ended.
//!
//! ```text
//!  acquired ---> starting ---> running ------------------------+
//!                    |     resumed ^ | shut_down, expire       | its supervisor gives up
//!                    |             | v                         |
//!                    +---------> stopping --> ended: Release <-+
//!                                    |          ^
//!                                    +------> stuck ---> the node leaves without a Release
//! ```
//!
//! `shut_down` is a planned stop, and `expire` is the end of the lease. Only a shard can be
//! *resumed*, which means that it abandons a planned stop. An actor is *stuck* if its code keeps
//! running after it was told to stop. If the node leaves meanwhile, the actor's `overrun` setting
//! applies, which aborts the process or logs an alarm.

use std::collections::{BTreeMap, VecDeque};

use crate::id::{Epoch, ResourceId};
use crate::lease::{Time, ValidityPeriod};
use crate::mutations::Mutation;
use crate::report::{ShardEvent, metrics};

use super::context::ManagerContext;
use super::message::HostCommand;
use super::surroundings::Surroundings;

#[derive(Default)]
pub(super) struct Leases {
    held: BTreeMap<ResourceId, ActorLease>,
    /// The times by which the actors of expired leases must have stopped, earliest first.
    stop_deadlines: VecDeque<(Time, ResourceId, Epoch)>,
}

/// A lease that this node holds for an actor.
#[derive(Clone, Copy)]
pub(super) struct ActorLease {
    epoch: Epoch,
    has_started: bool,
    stop: Option<Stop>,
}

/// The progress of an actor that was asked to stop.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Stop {
    /// The actor is shutting down according to its own shutdown policy.
    Planned,
    /// The actor has no valid lease any more, and is dropped.
    Aborted,
    /// The code of the actor does not yield.
    Stuck,
}

impl ActorLease {
    pub(super) fn epoch(self) -> Epoch {
        self.epoch
    }

    pub(super) fn has_started(self) -> bool {
        self.has_started
    }

    /// Returns whether the actor was asked to stop.
    pub(super) fn is_stopping(self) -> bool {
        self.stop.is_some()
    }

    pub(super) fn is_stuck(self) -> bool {
        self.stop == Some(Stop::Stuck)
    }

    pub(super) fn is_running(self) -> bool {
        self.has_started && !self.is_stopping()
    }
}

impl Leases {
    pub(super) fn get(&self, resource: &ResourceId) -> Option<ActorLease> {
        self.held.get(resource).copied()
    }

    /// Returns the lease of this epoch, if this node still holds it.
    pub(super) fn of(&self, resource: &ResourceId, epoch: Epoch) -> Option<ActorLease> {
        self.get(resource).filter(|it| it.epoch == epoch)
    }

    pub(super) fn all(&self) -> impl Iterator<Item = (&ResourceId, ActorLease)> {
        self.held.iter().map(|(resource, lease)| (resource, *lease))
    }

    pub(super) fn is_empty(&self) -> bool {
        self.held.is_empty()
    }

    /// Starts the actor of a lease that this node has just won, and returns true. A node that
    /// drains releases the lease instead (M5).
    pub(super) fn acquired(
        &mut self,
        cx: &mut ManagerContext,
        around: &Surroundings,
        resource: &ResourceId,
        validity: ValidityPeriod,
    ) -> bool {
        let (now, epoch) = (cx.now(), validity.epoch);
        if around.is_draining() && !Mutation::StartsWhileDraining.is_planted() {
            cx.host(resource, HostCommand::ClearRef);
            cx.holder_mut().release(now, resource, epoch);
            return false;
        }
        if around.is_shard(resource) {
            tracing::debug!(%resource, %epoch, "this node won the lease of a shard");
        } else {
            tracing::info!(%resource, %epoch, "this node won the lease and starts the actor");
        }
        let lease = ActorLease {
            epoch,
            has_started: false,
            stop: None,
        };
        self.held.insert(resource.clone(), lease);
        cx.host(resource, HostCommand::Start(validity));
        true
    }

    /// Handles the start of an actor. Returns whether the actor runs now.
    pub(super) fn started(
        &mut self,
        cx: &mut ManagerContext,
        resource: &ResourceId,
        epoch: Epoch,
    ) -> bool {
        let Some(lease) = self.held.get_mut(resource).filter(|it| it.epoch == epoch) else {
            return false;
        };
        lease.has_started = true;
        if lease.is_stopping() {
            // The request to stop may have come before there was an actor.
            cx.host(resource, HostCommand::Expire);
        }
        lease.is_running()
    }

    /// Stops an actor according to its own shutdown policy, unless it is stopping already.
    pub(super) fn shut_down(
        &mut self,
        cx: &mut ManagerContext,
        around: &Surroundings,
        resource: &ResourceId,
    ) {
        if let Some(lease) = self.held.get_mut(resource).filter(|it| !it.is_stopping()) {
            lease.stop = Some(Stop::Planned);
            let may_stay = lease.has_started && around.is_shard(resource) && !around.is_leaving();
            cx.host(resource, HostCommand::ShutDown { may_stay });
            if Mutation::ReleasesAtShutDown.is_planted() {
                let now = cx.now();
                cx.holder_mut().release(now, resource, lease.epoch);
            }
        }
    }

    /// Drops an actor at once.
    pub(super) fn abort(&mut self, cx: &mut ManagerContext, resource: &ResourceId) {
        if let Some(lease) = self.held.get_mut(resource) {
            lease.stop = lease
                .stop
                .filter(|it| *it == Stop::Stuck)
                .or(Some(Stop::Aborted));
            cx.host(resource, HostCommand::Expire);
        }
    }

    /// Cancels the planned stop of a shard. Returns false if the shard's lease has ended meanwhile,
    /// or if its stop can no longer be cancelled.
    pub(super) fn resumed(&mut self, resource: &ResourceId, epoch: Epoch) -> bool {
        let lease = self.held.get_mut(resource).filter(|it| it.epoch == epoch);
        let planned = lease.and_then(|it| it.stop.take_if(|stop| *stop == Stop::Planned));
        planned.is_some()
    }

    /// Notes that an actor's code keeps running although the actor was told to stop. Its lease is
    /// still renewed, because a lease is released only when its actor has ended (M2). Returns false
    /// if the actor has ended meanwhile.
    pub(super) fn stuck(&mut self, resource: &ResourceId, epoch: Epoch) -> bool {
        let Some(lease) = self.held.get_mut(resource).filter(|it| it.epoch == epoch) else {
            return false;
        };
        lease.stop = Some(Stop::Stuck);
        true
    }

    /// If all remaining actors are stuck, applies each actor's `overrun` setting (abort the
    /// process, or log an alarm) and forgets the leases. The leases are never released, and expire
    /// when this node has left (M11).
    pub(super) fn abandon_stuck(&mut self, cx: &mut ManagerContext, around: &Surroundings) {
        if !self.held.values().all(|it| it.is_stuck()) {
            return;
        }
        for (resource, lease) in std::mem::take(&mut self.held) {
            cx.host(&resource, HostCommand::Expire);
            if let Some(singleton) = around.singleton(&resource) {
                cx.host(&resource, HostCommand::CheckStopped(singleton.overrun));
            }
            if Mutation::ReleasesWhenStuck.is_planted() {
                let now = cx.now();
                cx.holder_mut().release(now, &resource, lease.epoch);
            }
        }
    }

    /// Drops the actor of a lease that has expired. Returns false if the actor had ended before.
    pub(super) fn expired(
        &mut self,
        cx: &mut ManagerContext,
        around: &Surroundings,
        resource: &ResourceId,
        epoch: Epoch,
    ) -> bool {
        if self.of(resource, epoch).is_none() {
            return false;
        }
        metrics::expired(resource);
        if around.is_shard(resource) {
            cx.log_shard(resource, ShardEvent::Expired, "not renewed in time");
        } else {
            tracing::warn!(%resource, %epoch, "the lease expired because it was not renewed in time; the actor is stopped");
        }
        self.abort(cx, resource);
        let deadline = cx.now().after(around.timing().stop_budget);
        self.stop_deadlines
            .push_back((deadline, resource.clone(), epoch));
        true
    }

    /// Releases the lease of an actor that has ended (M2). After a `failure`, this node leaves the
    /// singleton to others for a while (L18).
    pub(super) fn release(
        &mut self,
        cx: &mut ManagerContext,
        around: &Surroundings,
        resource: &ResourceId,
        failure: Option<&str>,
    ) {
        let Some(ActorLease { epoch, .. }) = self.held.remove(resource) else {
            return;
        };
        cx.host(resource, HostCommand::Close);
        let now = cx.now();
        let Some(reason) = failure else {
            return cx.holder_mut().release(now, resource, epoch);
        };
        if around.is_shard(resource) {
            cx.log_shard(resource, ShardEvent::Failed, reason);
        } else {
            tracing::error!(%resource, %epoch, "{}; the lease is released for other nodes", crate::report::printable(reason));
        }
        cx.holder_mut().give_up(now, resource, epoch);
    }

    pub(super) fn next_deadline(&self) -> Option<Time> {
        self.stop_deadlines.front().map(|(at, ..)| *at)
    }

    /// Checks the actors that have not ended within their stop budget. Another node may already run
    /// the same singleton.
    pub(super) fn handle_timeout(&mut self, cx: &mut ManagerContext, around: &Surroundings) {
        let now = cx.now();
        while let Some((_, resource, epoch)) = self.stop_deadlines.pop_front_if(|it| it.0 <= now) {
            if let Some(singleton) = self.of(&resource, epoch).and(around.singleton(&resource)) {
                cx.host(&resource, HostCommand::CheckStopped(singleton.overrun));
            }
        }
    }
}
