//! Routes the inputs that move singletons away: a drain, a hand-off, and new member tables. Also
//! routes the news of an actor that does not end for its move.

use crate::id::{Epoch, RegionName, ResourceId};
use crate::report::{HandOffError, HandOffTarget};

use super::super::message::{HandOffResult, ManagerCommand, Responder};
use super::SingletonManager;

impl SingletonManager {
    pub(super) fn drain(&mut self, leaves: bool, done: Option<Responder<()>>) {
        let (cx, around) = (&mut self.cx, &mut self.around);
        around.drain(leaves);
        self.membership.record_changed(cx.now());
        self.trying.drain(cx.now(), around);
        self.moving
            .drain(cx, around, &self.saves, &mut self.leases, done);
    }

    /// Routes a request for a hand-off to the holder, which may be this node.
    pub(super) fn hand_off(
        &mut self,
        resource: ResourceId,
        target: HandOffTarget,
        may_forward: bool,
        done: Responder<HandOffResult>,
    ) {
        let (cx, around) = (&mut self.cx, &self.around);
        if around.singleton(&resource).is_none() {
            cx.respond(done, Err(HandOffError::Unknown(resource.name.into())));
        } else if let Some(lease) = self.leases.get(&resource) {
            self.moving
                .hand_off(cx, around, &self.saves, (resource, lease), &target, done);
        } else if let Some((_, at)) = self.refs.locate(cx, around, &self.campaign, &resource)
            && may_forward
            && at != around.own().address
        {
            cx.command(ManagerCommand::Forward(at, resource, target, done));
        } else {
            cx.respond(done, Err(HandOffError::NotHeld));
        }
    }

    /// Begins the moves that no request asks for, when this region has named its members.
    pub(super) fn begin_due_moves(&mut self, region: &RegionName) {
        let (cx, around) = (&mut self.cx, &self.around);
        let (moving, saves, leases) = (&mut self.moving, &self.saves, &self.leases);
        // Shards without a holder need the regions more than those with a worse one.
        if *region == around.own().name.region
            && !around.is_draining()
            && !self.campaign.has_attempts()
        {
            moving.spread(cx, around, saves, leases, &self.handover);
        }
        moving.drain_again(cx, around, saves, leases);
        moving.fail_back(cx, around, saves, leases);
    }

    /// Handles a shard that has given its move up, and runs on under the same epoch (M10).
    pub(super) fn resumed(&mut self, lease: (ResourceId, Epoch)) {
        if self.leases.resumed(&lease.0, lease.1) {
            self.handover.give_up(&mut self.cx, &lease);
            self.refs.set_local(&mut self.cx, &lease.0, lease.1);
            self.moving.resumed(&mut self.cx, &self.around, lease);
        }
    }

    /// Handles an actor whose code runs on after its stop.
    pub(super) fn stuck(&mut self, lease: &(ResourceId, Epoch)) {
        if self.leases.stuck(&lease.0, lease.1) {
            self.handover.give_up(&mut self.cx, lease);
        }
    }
}
