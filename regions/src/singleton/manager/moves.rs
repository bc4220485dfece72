//! Routes the requests that move singletons away: a drain, and a hand-off.

use crate::id::ResourceId;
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
}
