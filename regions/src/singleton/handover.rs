//! Both ends of a move, once its target node has been chosen: passing a lease to another node, and
//! taking a lease over from another node.
//!
//! ```text
//!   holder                                           target
//!   1 shuts the actor down, and waits for its end      |
//!   2 Release ----------> all regions                  |
//!     Notice::Released -> the other members            |
//!     Notice::Passed --------------------------------> | sends Accept (L43), starts the actor
//!   3 TakeOver, once a majority has released --------> | tries again, if it has not won yet
//!     <--------------------------------- the new epoch |
//! ```
//!
//! `Notice::Passed` lets the target ask the regions for the lease at once, by an Accept without the
//! usual Probe and Prepare. The target answers `TakeOver` with the new epoch once its actor runs.
//!
//! The notices only affect which node tries first. If the target fails, the next node in rank wins
//! the lease in the usual way (L15).

use std::collections::BTreeMap;
use std::time::Duration;

use crate::id::{Epoch, HostPort, ResourceId};
use crate::lease::Time;
use crate::mutations::Mutation;
use crate::placement::Campaign;
use crate::report::{HandOffError, MoveCause, ShardEvent};

use super::context::ManagerContext;
use super::leases::{ActorLease, Leases};
use super::message::{HandOffResult, ManagerCommand, Notice, Responder};
use super::surroundings::Surroundings;

/// Time limit for the release of the lease, from the end of the actor.
const RELEASE_TIMEOUT: Duration = Duration::from_secs(30);
/// The time for which the target tries for the lease without the delay of its rank.
pub(super) const FIRST_FOR: Duration = Duration::from_secs(3);
/// The time for which the other nodes let the target try first.
pub(super) const YIELD_FOR: Duration = Duration::from_secs(1);

#[derive(Default)]
pub(super) struct Handover {
    /// The moves from this node, by the lease that they end.
    outgoing: BTreeMap<(ResourceId, Epoch), Outgoing>,
    incoming: BTreeMap<ResourceId, Incoming>,
}

struct Outgoing {
    to: HostPort,
    cause: MoveCause,
    done: Option<Responder<HandOffResult>>,
    /// The deadline of the release, while that is under way.
    until: Option<Time>,
}

/// A move to this node. It ends when the actor runs here, or the lease is not won in time.
struct Incoming {
    after: Epoch,
    cause: MoveCause,
    done: Responder<HandOffResult>,
    until: Time,
}

impl Handover {
    /// Returns the number of singletons that are on their way from this node to others.
    pub(super) fn outgoing(&self) -> usize {
        self.outgoing.len()
    }

    /// Begins a move. The caller shuts the actor down.
    pub(super) fn begin(
        &mut self,
        around: &Surroundings,
        (resource, epoch): (ResourceId, Epoch),
        to: HostPort,
        cause: MoveCause,
        done: Option<Responder<HandOffResult>>,
    ) {
        if !around.is_shard(&resource) {
            tracing::info!(%resource, %epoch, %to, "a hand-off begins: the actor is shut down");
        }
        let outgoing = Outgoing {
            to,
            cause,
            done,
            until: None,
        };
        self.outgoing.insert((resource, epoch), outgoing);
    }

    /// Abandons a move because its actor does not end. No other node has been told of the move yet.
    pub(super) fn give_up(&mut self, cx: &mut ManagerContext, lease: &(ResourceId, Epoch)) {
        if let Some(done) = self.outgoing.remove(lease).and_then(|it| it.done) {
            cx.respond(done, Err(HandOffError::Stuck));
        }
    }

    /// Tells the other nodes why this node releases a lease, and returns that cause. Returns
    /// `None`, and tells nothing, for a lease that has merely expired.
    pub(super) fn releasing(
        &mut self,
        cx: &mut ManagerContext,
        around: &Surroundings,
        campaign: &mut Campaign,
        resource: &ResourceId,
        epoch: Epoch,
        has_failed: bool,
    ) -> Option<MoveCause> {
        let (cause, target) = match self.outgoing.get_mut(&(resource.clone(), epoch)) {
            Some(outgoing) => {
                if around.is_shard(resource) {
                    cx.log_shard(resource, ShardEvent::HandedOff, outgoing.cause.label());
                }
                outgoing.until = Some(cx.now().after(RELEASE_TIMEOUT));
                campaign.yield_to_others(cx.now(), resource, around.timing().term);
                (outgoing.cause, Some(&outgoing.to))
            }
            None if has_failed => (MoveCause::Failed, None),
            None if around.is_draining() => (MoveCause::Drain, None),
            None => return None,
        };
        let has_target = target.is_some();
        let notice = Notice::Released { cause, has_target };
        around.notify(cx, resource, epoch, &notice, target);
        if let Some(to) = target.filter(|_| resource.scope.region().is_none()) {
            cx.command(ManagerCommand::Notify(
                to.clone(),
                resource.clone(),
                epoch,
                Notice::Passed { cause },
            ));
        }
        Some(cause)
    }

    /// Asks the target to take over. A majority of regions has released the lease, so the target
    /// can win the next one.
    pub(super) fn released(
        &mut self,
        cx: &mut ManagerContext,
        around: &Surroundings,
        campaign: &mut Campaign,
        resource: ResourceId,
        epoch: Epoch,
    ) {
        if let Some(outgoing) = self.outgoing.get_mut(&(resource.clone(), epoch)) {
            outgoing.until = None;
            // This node must not win the lease back before the target or another node has tried.
            campaign.yield_to_others(cx.now(), &resource, around.timing().term);
            let (to, cause) = (outgoing.to.clone(), outgoing.cause);
            cx.command(ManagerCommand::TakeOver(to, resource, epoch, cause));
        }
    }

    /// Ends a move with the response of its target.
    pub(super) fn taken_over(
        &mut self,
        cx: &mut ManagerContext,
        lease: &(ResourceId, Epoch),
        mut result: HandOffResult,
    ) {
        // The actor has already stopped, but the target's errors would tell the requester that
        // nothing has changed. So they all become `Unconfirmed` (M3).
        if result.is_err() && !Mutation::PassesRefusalOn.is_planted() {
            result = Err(HandOffError::Unconfirmed);
        }
        if let Some(done) = self.outgoing.remove(lease).and_then(|it| it.done) {
            cx.respond(done, result);
        }
    }

    /// Handles a request of the previous holder, whose epoch was `after`, that this node win the
    /// next lease. Returns the new epoch if this node has won that lease already.
    pub(super) fn take_over(
        &mut self,
        cx: &mut ManagerContext,
        around: &Surroundings,
        campaign: &mut Campaign,
        leases: &Leases,
        (resource, after): (&ResourceId, Epoch),
        (cause, done): (MoveCause, Responder<HandOffResult>),
    ) -> Option<Epoch> {
        if !around.can_run(resource) {
            let refusal = match around.singleton(resource) {
                Some(_) => HandOffError::NoTarget(around.own().name.region.to_string()),
                None => HandOffError::Unknown(resource.name.to_string()),
            };
            cx.respond(done, Err(refusal));
            return None;
        }
        let lease = leases.get(resource).filter(|it| it.epoch() > after);
        if let Some(lease) =
            lease.filter(|it| it.has_started() || Mutation::ConfirmsBeforeStart.is_planted())
        {
            cx.respond(done, Ok(around.handed_here(lease.epoch())));
            return Some(lease.epoch());
        }
        campaign.try_first(cx.now(), resource, FIRST_FOR);
        let until = cx.now().after(FIRST_FOR + around.timing().term);
        let incoming = Incoming {
            after,
            cause,
            done,
            until,
        };
        self.incoming.insert(resource.clone(), incoming);
        lease.map(ActorLease::epoch)
    }

    /// Returns the cause of the move, if the last holder is handing this singleton to this node.
    pub(super) fn incoming_cause(&self, resource: &ResourceId) -> Option<MoveCause> {
        Some(self.incoming.get(resource)?.cause)
    }

    /// Confirms to the last holder that the actor runs here, under `epoch` (M4).
    pub(super) fn started(
        &mut self,
        cx: &mut ManagerContext,
        around: &Surroundings,
        resource: &ResourceId,
        epoch: Epoch,
    ) {
        if let Some(incoming) = self.incoming.remove(resource).filter(|it| it.after < epoch) {
            cx.respond(incoming.done, Ok(around.handed_here(epoch)));
        }
    }

    /// Drops the moves whose deadline has passed, unless their actor is starting here. Their
    /// requesters see `Unconfirmed`. These deadlines need no timer of their own, because the
    /// manager's other deadlines call this method often enough.
    pub(super) fn handle_timeout(&mut self, now: Time, leases: &Leases) {
        self.incoming.retain(|resource, incoming| {
            incoming.until > now || leases.get(resource).is_some_and(|it| !it.has_started())
        });
        self.outgoing
            .retain(|_, it| it.until.is_none_or(|until| until > now));
    }
}
